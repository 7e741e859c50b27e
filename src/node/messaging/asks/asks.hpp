// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The questions of one node that wait for an answer (wire.md, Questions).
#include "ask_diagnosis.hpp"
#include "ask_failure.hpp"
#include "awaited_nodes.hpp"
#include "base/actor_arena.hpp"
#include "base/brief_mutex.hpp"
#include "base/shares.hpp"
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <muster/actor_address.hpp>
#include <muster/metrics.hpp>
#include <muster/node/completion.hpp>
#include <muster/node/dispatcher.hpp>
#include <muster/time.hpp>
#include <muster/transport/transport.hpp>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace muster {

Error this_node_stopped(const ActorAddress& asked);

/// Thread-safe; time is passed in. Everything is completed outside of the lock.
class Asks {
public:
    using Asker = std::shared_ptr<detail::Completable<result<Answer>>>;
    /// Pending asks to one node; a further one fails at once. The table has as many places again for the
    /// shares of other nodes.
    static constexpr std::size_t asks_max = 65'536;
    /// Of end_of() and expire(). Each failure posts a completion, which runs ahead of the loop's later reads.
    static constexpr std::size_t failures_per_call_max = 64;

    /// Numbers are below it.
    static constexpr std::uint64_t number_limit = std::uint64_t{1} << 53U;

    /// Set in the number of an ask that was put straight into a queue of this node.
    static constexpr std::uint64_t local_bit = 2 * asks_max;

    /// Learns that an ask of the application has failed, before its asker does. It is not called for asks
    /// that were cancelled, refused by add() or ended by close().
    using FailureObserver = std::function<void(const ActorAddress& to, const Error& why)>;

    /// `first`: random, so that an answer to an earlier incarnation finds nobody. `diagnosis` may be null.
    Asks(Metrics& metrics, std::uint64_t first, std::size_t max = asks_max, FailureObserver observer = {},
         std::shared_ptr<AskDiagnosis> diagnosis = {});
    ~Asks() { close(); }
    Asks(const Asks&) = delete;
    Asks& operator=(const Asks&) = delete;

    /// Who may answer: after a forward, the caller has checked the peer.
    enum class From : std::uint8_t { AskedNode, AnyNode };
    /// The first two are asks of muster's services, which repeat lost messages and count failures themselves.
    enum class Kind : std::uint8_t {
        Plain,
        Movable,         ///< it may be handed to another member, which then answers it
        Application,     ///< of ClusterDaemonHandle::async_ask
        FailFast,        ///< the same with AskOptions::fail_fast
        FailIfSuspected, ///< the same with AskOptions::fail_if_suspected
    };
    // Each of the last three kinds includes the one before it.
    static constexpr bool is_of_application(Kind kind) noexcept { return kind >= Kind::Application; }
    static constexpr bool fails_fast(Kind kind) noexcept { return kind >= Kind::FailFast; }
    /// An Error without its subject.
    struct Cause {
        Errc code;
        const char* advice; ///< a literal
    };
    /// How a node has ended. A Movable ask outlasts a graceful leave.
    enum class End : std::uint8_t {
        Failed,
        Left,
        FailedUnlessLeft, ///< it is gone; that is a failure unless Left was reported before
    };
    /// Lets a reply confirm a numbered message: as the fields of NodeInternals::AskMode.
    struct Receipt {
        std::shared_ptr<std::atomic<std::uint64_t>> last_replied;
        std::uint64_t sequence;
    };
    struct Added {
        std::uint64_t number = 0;
        bool is_next = false; ///< expire() has work sooner than it has said
    };
    /// `uid`: the incarnation that is asked, if known. Nothing, and `asker` is left, when too many wait.
    std::optional<Added> add(const ActorAddress& to, std::optional<Uid> uid, Instant deadline, Asker& asker,
                             Kind kind = Kind::Plain, bool is_local = false, Receipt receipt = {});
    /// Takes an ask back, with its deadline. The asker is null if it has ended.
    std::pair<Asker, Instant> withdraw(std::uint64_t number);
    /// Adds the local asks to node.asks, which add() leaves out because all loops share that counter.
    void count_local();
    /// The ask waits for room. If it fails or is cancelled meanwhile, it is withdrawn, and its error says
    /// that it has not run. At most once for each asker.
    void set_ticket(std::uint64_t number, const WaitTicket& ticket);
    /// False once the ask has ended, or its caller has cancelled it.
    bool is_pending(std::uint64_t number);
    /// Ends a question that was never told.
    void fail(std::uint64_t number, Error why);
    /// An answer has come. It is counted and dropped when nobody waits for it, or another node was asked.
    /// Runtime's thread: who asked may be called back inside this call.
    /// `is_member` checks the sender of an answer to a Movable ask, if that is not the node that was asked.
    void answer(std::uint64_t number, const ReceivedTell& tell, From from = From::AskedNode,
                const std::function<bool()>& is_member = {});
    /// Nobody will answer there any more. `has_successor`: another incarnation lives at the address, so a
    /// question to whoever lives there goes on.
    void end_of(const UniqueAddress& node, bool has_successor, End end = End::Failed);
    /// Fails the asks of the kind `from` and of later ones to the nodes for which `is_lost` holds. It is
    /// called under the lock.
    void fail_fast(const std::function<bool(const Address&)>& is_lost, Cause cause,
                   Kind from = Kind::FailFast);
    /// expire() tells `observer` which nodes are due for a ping (see AwaitedNodes). Before the first ask.
    void on_awaited(std::function<void(std::vector<Address>)> observer) { on_awaited_ = std::move(observer); }
    /// Fails the application's asks to `peer`, with which there will be no further session.
    void end_of_session(const UniqueAddress& peer);
    /// Fails those of `numbers` that are the application's asks to `node`.
    void fail_dropped(const Address& node, std::span<const std::uint64_t> numbers, Cause cause);
    /// Whether the four functions above have left some of their failures to expire().
    bool has_unreported_failures() const;
    /// Ends the questions whose time is up. When to call it again: nothing while none waits.
    std::optional<Instant> expire(Instant now);
    /// Ends all questions; further ones fail.
    void close();

    bool is_closed() const;
    std::size_t waiting() const;
    /// Whether any ask waits that fails_fast().
    bool has_fail_fast() const;

private:
    struct Question {
        ActorAddress to; ///< set by release()
        Instant deadline;
        std::optional<Uid> uid;
        Asker asker;
        Kind kind = Kind::Plain;
        bool has_outlasted_leave = false;
    };
    struct Slot {
        std::uint64_t number = 0;
        /// Of its entry in due_, which is not after the deadline of its question. The entry stays after a
        /// reply, so that an ask with a later deadline leaves the heap alone.
        Instant due = Instant::max();
        ActorAddress to; ///< stays after a reply, so that asks to one target leave its reference count alone
        std::optional<Question> question; ///< nothing: free
        Receipt receipt{};                ///< of the question
    };
    struct Failed {
        Question question;
        Cause cause;
    };
    struct Due {
        Instant when;
        std::size_t place; ///< in slots_
        /// The heap's front is the earliest.
        friend bool operator<(const Due& a, const Due& b) noexcept { return a.when > b.when; }
    };
    // Under mutex_:
    bool is_for(const Slot& slot, const ReceivedTell& tell) noexcept;
    Slot* find(std::uint64_t number) noexcept;
    bool has_room_for(const ActorAddress& to);
    bool reclaim_cancelled(const ActorAddress& to, std::vector<Question>& cancelled);
    Slot& free_slot();
    Question release(Slot& slot, bool needs_target = true) noexcept;
    /// Replaces the entry of `slot` in due_.
    void list(Slot& slot, Instant when);

    template <class Predicate>
    void fail_where(Cause cause, const Predicate& fails);
    void report_failures(std::size_t count_max);
    void observe(const Question& question, const Error& why) const;
    void complete(const Question& question, Error why) const;

    Counter& asked_;
    Counter& timed_out_;
    Counter& refused_;
    Counter& unexpected_;
    const FailureObserver observer_;
    const std::shared_ptr<AskDiagnosis> diagnosis_;
    mutable BriefMutex mutex_;
    const std::size_t max_;
    std::uint64_t sequence_; ///< the upper part of the next number
    std::vector<Slot> slots_;
    std::vector<std::uint32_t> free_;
    /// Pending asks by the node that was asked. Kept only while the table is crowded, so that a usual ask
    /// costs no look-up.
    std::optional<PartyHoldings<const detail::ActorNode*>> by_node_;
    std::vector<Due> due_;          ///< a heap; replaced entries are passed over
    std::deque<Failed> unreported_; ///< their askers do not know yet
    /// The last replier, and an address on its node: replies come in batches.
    UniqueAddress replier_;
    ActorAddress at_replier_;
    std::size_t waiting_fail_fast_ = 0;
    std::size_t looked_at_ = 0;
    std::uint64_t uncounted_ = 0;
    Instant armed_ = Instant::max();
    bool closed_ = false;
    AwaitedNodes awaited_; ///< by FailIfSuspected asks
    std::function<void(std::vector<Address>)> on_awaited_;
};

} // namespace muster

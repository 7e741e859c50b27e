// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Router: sends messages to the owners of their shards. It keeps them until they are confirmed, sends them
/// again after a move, and buffers those of paused shards.
///
/// A shard's messages form one line, in the order in which this node has accepted them:
///  - The *window* holds those that have a number and are not yet *confirmed* by a receipt or a reply. Its
///    newest ones may be *deferred*: a worker has not yet passed them to the transport. The window of a shard
///    on this node is that shard's queue, and defers nothing.
///  - The *buffer* holds accepted messages without a number, while the shard has no running owner or no room.
///  - *Waiting tells* are not accepted yet: their callers wait for room.
///
/// Other entities pass a large ask that waits for room (router_asks.cpp), and an ask that waits for its retry
/// (router_retries.hpp).
///
/// A shard is *busy* from its first message until a *scan* finds its line empty. A *probe* asks the owner of
/// a quiet window for a receipt. Each line is under its shard's mutex. Only the node's loop changes routes.
///
/// The owner must handle a line in order and each message once, wherever the shard moves. So a message gets
/// its number only behind all earlier ones, and a new route begins with an empty window: what the previous
/// owner has not handled returns to the front of the buffer.
#include "base/ask_reserve.hpp"
#include "base/backlog.hpp"
#include "base/brief_mutex.hpp"
#include "base/fork.hpp"
#include "base/waiting_line.hpp"
#include "host_queue.hpp"
#include "mailbox/inbox.hpp"
#include "sent_large_asks.hpp"
#include "transport/route_queues.hpp"
#include "unconfirmed.hpp"
#include <array>
#include <map>
#include <muster/sharding/shard_group.hpp>
#include <set>

namespace muster::sharding {

class Router { // NOLINT(clang-analyzer-optin.performance.Padding): it keeps threads apart
public:
    using Asker = NodeInternals::Asker;
    using Caller = std::shared_ptr<detail::Completable<result<void>>>;
    /// Of the tells that wait for room, with their overhead. Beyond it async_tell fails.
    static constexpr std::size_t waiting_bytes_max = std::size_t{64} << 20;

    /// `wake` asks for a call of tend(), from any thread. `owner` keeps this object and the HostQueues.
    Router(const ClusterDaemonHandle& node, const ShardGroupOptions& options, std::string path,
           std::uint64_t instance, bool asks_follow_keys, bool orders_by_key, std::function<void()> wake,
           std::weak_ptr<void> owner);

    // Any thread.
    TellResult tell(std::size_t shard, std::string_view key, const Tell& message,
                    Margins margins = Margins::No);
    /// An Urgent ask passes the tells that wait for room, and may use a second window's worth.
    enum class Urgency : bool { Ordinary, Urgent };
    void ask(std::size_t shard, std::string_view key, const Tell& question, std::chrono::milliseconds timeout,
             const Asker& asker, Urgency urgency = Urgency::Ordinary, Margins margins = Margins::No);
    /// Replaces the timeout that the payload of an ask names to its host. A lookup starts no turn.
    using Rewrite = void (*)(std::vector<std::byte>& payload, std::chrono::milliseconds timeout,
                             bool is_lookup);
    /// The asker for an ask() with an idempotency key, which is then sent again after a failover.
    Asker with_retries(std::size_t shard, const Asker& caller, Rewrite rewrite);
    /// Waived: the tell waits even if the line is full. Its sender has asked is_line_full_for() earlier.
    enum class LineLimit : bool { Applies, Waived };
    void tell_when_room(std::size_t shard, std::string_view key, const Tell& message,
                        std::chrono::milliseconds timeout, Caller caller, Margins margins = Margins::No,
                        LineLimit line_limit = LineLimit::Applies);
    /// Whether tell_when_room() would fail now, because too many tells wait with those of that shard.
    bool is_line_full_for(std::size_t shard, std::string_view key, const Tell& message) const;
    bool is_too_large(std::string_view key, const Tell& message) const noexcept {
        const Asker none;
        return is_too_large({key, message, none, {}, {}});
    }
    /// Refuses further messages; asks and waiting tells fail with `why`. The first call counts.
    void close(Error why);
    /// On the Runtime's thread. Why every host refuses the stored states, or empty. Timeouts name it.
    void set_misfit(const std::string& why);
    /// After close(). Also forgets the unconfirmed messages. Returns how many buffered ones were dropped.
    std::size_t drop_buffered();
    /// With the large asks that wait for room.
    std::size_t buffered_bytes() const noexcept { return buffered_bytes_ + waiting_ask_bytes_; }
    bool is_closed() const noexcept { return is_closed_ || fork_stamp_.is_orphaned(); }
    bool has_unconfirmed() const;
    bool has_owner(std::size_t shard) const {
        const std::scoped_lock lock{mutex_of(shard)};
        return paths_[shard].owner != nullptr;
    }
    std::size_t unrouted() const;
    /// Tries the local messages again that had to wait.
    void resume(Shard shard) { const Sending sending{*this, shard}; }
    void resume_all();
    /// As confirm(), and false also if `host` does not own the shard. It wakes the node's loop only if
    /// something waits for room.
    bool confirm_from(NodeId host, const Receipt& receipt);

    // The Runtime's thread; as the functions of Port.
    void add_host(const UniqueAddress& node, Duration replies_kept_for);
    void remove_host(NodeId node);
    /// From now on, messages for exactly these hosts stay in the buffer.
    void hold(const std::set<NodeId>& hosts);
    /// `local` is the shard's queue, if its host is this node and runs it on a loop.
    void redirect(Shard shard, const Redirection& to, HostQueue* local);
    bool redirect_if_idle(Shard shard, const Redirection& to, HostQueue* local);
    bool confirm(const Receipt& receipt);
    /// Sends buffered messages, waiting tells and probes, and times out what waits. Returns when it is due.
    Instant tend(Instant now);
    /// After close(): whether the owners have handled all messages, or with `only_routed` those whose shard
    /// has an owner. Poll it.
    bool confirm_all(bool only_routed);

private:
    class LocalWindow;
    class Retries;
    struct HostRoute {
        NodeId node{}; ///< set with `route`
        ActorAddress target;
        Duration replies_kept_for{}; ///< Duration::max() for a proxy
        TellRoute route;             ///< resolved before a shard is routed here; a proxy never needs it
        std::atomic<bool> is_congested{false}; ///< buffered messages wait for room, and get it first
        std::atomic<bool> is_held{false};      ///< see Router::hold()
        /// A tell has waited for the congested lane in vain, and no buffer has been flushed to it since.
        std::atomic<bool> is_stalled{false};
        /// Large asks wait for the transport, and get its room before later ones. By whether they are
        /// fragmented.
        std::array<std::atomic<bool>, 2> is_awaited_by_asks{};
        /// A call of TellRoute::when_room is open. By whether its message is fragmented.
        std::array<std::atomic<bool>, 2> awaits_room{};
        SentLargeAsks::HostBytes unfragmented_ask_bytes; ///< set with `route`
        bool is_turn_of_buffers = false; ///< they alternate with large asks; the Runtime's thread
    };
    /// Holds a shard's mutex, and then lets its loop handle the local messages.
    class Sending {
    public:
        Sending(Router& router, Shard shard) noexcept : router_(router), shard_(shard) {
            router.mutex_of(shard).lock();
        }
        ~Sending();
        Sending(const Sending&) = delete;
        Sending& operator=(const Sending&) = delete;

    private:
        Router& router_;
        const Shard shard_;
    };
    /// The remote shards to which one worker has sent since it last returned to its loop.
    struct alignas(64) UsedShards {
        enum class Use : std::uint8_t { None, Sent, Deferred };
        std::vector<Use> by_shard;
        std::vector<Shard> shards;
    };
    struct Outgoing {
        /// With margins, for which it is copied unless it has them. Empty if the payload is small.
        Slice large_payload() const;

        std::string_view key;
        const Tell& tell;
        const Asker& asker; ///< null for a tell
        Instant now;        ///< of an ask
        Instant deadline;
        Margins margins = Margins::No;
        bool is_urgent = false;
        bool wants_receipt = false;
        std::size_t reserved_bytes = 0; ///< what it counts in Traffic::asks
    };
    struct Waiting {
        explicit Waiting(const Outgoing& out) : Waiting(out, out.large_payload()) {}
        Waiting(const Outgoing& out, const Slice& large);
        /// A large payload waits with margins, so no attempt to send it copies it.
        Margins margins() const noexcept { return Margins{is_large_payload(tell.view().payload)}; }
        std::size_t bytes() const noexcept { return bytes_of(key, tell.view()); }
        KeptTell tell;
        std::string key;
        Asker asker;
        Instant deadline;
        std::size_t reserved_bytes; ///< as in Outgoing
    };
    /// An async_tell that waits for room. Unlike a buffered message, it has not been accepted.
    struct WaitingTell {
        WaitingTell(const Outgoing& out, Caller waits)
            : message(out), caller(std::move(waits)), since(out.now) {}
        std::size_t bytes() const noexcept { return message.bytes(); }
        Waiting message;
        Caller caller;
        Instant since;
    };
    using Buffer = WaitingLine<Waiting>;
    using WaitingTells = WaitingLine<WaitingTell>;
    /// Of one shard.
    struct LargeAsks {
        explicit LargeAsks(std::atomic<std::size_t>& total_bytes) : waiting(total_bytes) {}
        void add(Buffer::Position before, const Outgoing& out);
        Buffer::Items take(Buffer::Position position);

        SentLargeAsks sent;
        Buffer waiting;                   ///< with the later messages to their keys
        PartyHoldings<NamedParty> by_key; ///< how many of `waiting` each key has
        std::size_t tell_bytes = 0;       ///< of the tells among `waiting`
    };
    /// Of a shard that has had messages. Its unconfirmed ones are the oldest, then come the buffered ones,
    /// and then the waiting tells.
    struct Traffic {
        explicit Traffic(Router& router) noexcept
            : sent(router.first_sequence_), buffer(router.buffered_bytes_), tells(router.waiting_bytes_),
              orders_by_key(router.orders_by_key_) {}
        bool is_empty() const noexcept {
            return sent.size() == 0 && buffer.empty() && tells.empty() && !has_waiting_asks();
        }
        bool has_waiting_asks() const noexcept { return large && !large->waiting.empty(); }
        bool has_waiting_ask(std::string_view key) const noexcept {
            return has_waiting_asks() && (!orders_by_key || large->by_key.of(party_named(key)) != 0);
        }

        Unconfirmed sent;
        /// The newest remote ask that has its reply. Made for the first one, and shared with those that wait.
        std::shared_ptr<std::atomic<std::uint64_t>> last_replied;
        std::size_t unasked_messages = 0; ///< since the last that asked for a receipt
        std::size_t unasked_bytes = 0;
        std::size_t charged_bytes = 0;    ///< its share of unconfirmed_bytes_
        std::uint64_t probed = 0;         ///< the number of the last probe
        unsigned quiet_scans = 0;         ///< since the last receipt
        bool is_paused = false;           ///< by the last receipt
        bool is_busy = false;             ///< it is in busy_
        bool is_scheduled = false;        ///< `feed` is going to be served
        std::shared_ptr<mail::Feed> feed; ///< only while it is busy, since that owns the group
        std::size_t deferred_bytes = 0;   ///< the end of `sent`, which the transport has yet to get
        std::size_t accepted_bytes = 0;   ///< the transport has taken a message this large for the owner
        Buffer buffer;
        Instant closes_at = Instant::max(); ///< of a buffer that waits for room
        WaitingTells tells;
        std::uint64_t refused = 0; ///< since the last sample_backlog()
        bool has_probe = false;
        bool orders_by_key;                     ///< otherwise every message follows a waiting ask
        PartyHoldings<NamedParty> tells_by_key; ///< how many of `tells` each key has
        std::unique_ptr<AskReserve> asks; ///< made for the first ask without room; by the numbers of `sent`
        std::unique_ptr<LargeAsks> large; ///< made for the first one
        std::shared_ptr<Retries> retries; ///< made for the first ask with an idempotency key, and then kept
    };
    struct Path {
        HostRoute* owner = nullptr; ///< of the tenure
        HostQueue* local = nullptr; ///< it takes the messages straight from the window
        Stamp stamp{};
        std::unique_ptr<Traffic> traffic;
    };
    struct alignas(64) Stripe {
        mutable BriefMutex mutex;
    };
    enum class Flushed : std::uint8_t { All, UntilWindow, UntilLane, UntilAsks };
    /// What became of a message.
    struct Placed {
        TellResult told = TellResult::Queued;
        const char* counter = nullptr; ///< of a wait, or of a refusal that the transport has not counted
        bool is_lane_full = false;
    };
    static constexpr const char* refused_too_large = "transport.tells.refused.too_large";

    BriefMutex& mutex_of(std::size_t shard) const noexcept {
        return stripes_[shard & (stripes_.size() - 1)].mutex;
    }
    Error error_of(std::size_t shard, Errc code, std::string advice) const;
    /// The timeout of a message that has waited for an owner. Takes mutex_.
    Error no_owner(Shard shard, std::string advice) const;
    /// Errors for a shard or a key outside its range.
    result<void> validate(std::size_t shard, std::string_view key) const;
    Error refusal_of(std::size_t shard, TellResult told) const;
    TellResult submit(Shard shard, const Outgoing& out);
    bool is_too_large(const Outgoing& out) const noexcept;
    /// Otherwise it must reach the transport at once, which refuses it.
    static bool has_valid_texts(const Tell& tell) noexcept {
        return wire::is_utf8(tell.manifest) &&
               (tell.ask.value != 0 || !tell.sender_path || wire::is_utf8(*tell.sender_path));
    }
    static std::size_t bytes_of(std::string_view key, const Tell& tell) noexcept;
    static bool is_fragmented(const Tell& tell) noexcept {
        return tell.payload.size() > transport::unfragmented_bytes_max;
    }
    HostRoute* resolve(NodeId node);
    std::vector<Shard> busy_shards() const;
    /// Says whether buffers or large asks may go on in the next loop iteration.
    bool flush_all(Instant now);
    Flushed flush(Shard shard, Instant now, std::size_t& budget);
    void expire(Instant now);
    void scan(Instant now);
    /// Lets the Runtime's thread send what waits for the shard.
    void flush_soon(Shard shard);
    /// On the shard's loop: handles its oldest message, and says whether more are ready.
    bool serve(Shard shard, HostQueue& queue, const mail::Caller& caller);

    // Shards that stay full (router_backlog.cpp).
    /// A message has found no room, and waits or is refused. The shard's mutex is held.
    void note_full(Shard shard, Traffic& traffic, bool is_refused);
    /// As BacklogMonitor::Probe.
    std::optional<detail::Backlog> sample_backlog(Shard shard);

    // Waiting tells (router_tells.cpp). Their callers are completed without a lock.
    void fail_tell(std::size_t shard, std::string_view key, const Caller& caller, Error error) const;
    Error no_room(Shard shard) const;
    std::vector<Shard> waiting_shards() const;
    /// Returns when some of those that are left go on without new room.
    Instant admit_all(Instant now);
    Instant admit(Shard shard, Instant now, std::size_t budget);
    /// Drops those that have timed out or were cancelled. Returns the next deadline.
    Instant expire_tells(Instant now);
    void fail_tells();
    // The shard's mutex is held for these four.
    static bool waits_for_lane(const Path& path, const Outgoing& out, Duration timeout) noexcept;
    bool may_wait(const Traffic& traffic, std::size_t bytes) const noexcept;
    void enlist(Shard shard, Traffic& traffic, const Outgoing& out, Caller caller);
    void delist_if_empty(Shard shard, const Traffic& traffic);

    // Retries (router_retries.cpp).
    void set_replies_kept_for(Duration time);
    /// Returns when it is due.
    Instant tend_retries(Instant now);
    void close_retries();

    // Large asks (router_asks.cpp).
    /// The hosts that have no room for fragmented asks (true), or for others. Its order has no effect.
    using FullQueues = std::set<std::pair<HostRoute*, bool>>;
    /// The shards take turns. Says whether some were left for the next loop iteration.
    bool send_waiting_asks(Instant now);
    // The shard's mutex is held for the rest.
    /// Whether it is too large for the reserve, and may wait instead.
    static bool is_large_ask(const Path& path, const Outgoing& out) noexcept;
    static bool is_or_follows_large_ask(const Path& path, const Outgoing& out) noexcept {
        return (out.asker && is_large_ask(path, out)) || path.traffic->has_waiting_ask(out.key);
    }
    static bool may_pass_buffer(const Traffic& traffic, std::string_view key) noexcept;
    /// For a message that is or follows a large ask. `is_accepted`: it comes from the buffer.
    Placed send_or_wait(Shard shard, Path& path, const Outgoing& out, bool is_accepted);
    bool has_room_to_wait(const LargeAsks& large, const Outgoing& out, bool is_accepted) const noexcept;
    void add_waiting_ask(Shard shard, LargeAsks& large, Buffer::Position before, const Outgoing& out);
    Placed send_large_ask(Shard shard, Path& path, const Outgoing& out);
    /// False if it has to wait on.
    bool send_oldest_waiting(Shard shard, Path& path, Instant now, FullQueues& full);
    /// Drops those that have timed out or were cancelled. Returns the next deadline.
    Instant expire_waiting_asks(Shard shard, Path& path, Instant now);
    Error no_room_for_ask(Shard shard, const Path& path) const;

    // The shard's mutex is held.
    Path& used_path(Shard shard);
    Placed place(Shard shard, Path& path, const Outgoing& out);
    /// For an ask that has met `refusal`, which is returned unless its key has a share of the reserve.
    Placed place_in_reserve(Shard shard, Path& path, const Outgoing& out, Placed refusal);
    /// After asks have left the middle of the buffer.
    static void recount_reserve(Traffic& traffic);
    std::size_t reserve_bytes(bool is_buffered) const noexcept;
    bool has_window(const Path& path) const noexcept;
    /// For any message but a large ask.
    bool has_room(const Path& path) const noexcept;
    /// A local shard sends no receipt to say that it is paused.
    static void note_pause(Shard shard, Path& path) noexcept;
    /// Every message passes here, in the order of its key.
    TellResult send(Shard shard, Path& path, const Outgoing& out);
    /// Adds it to the window.
    TellResult send_now(Shard shard, Path& path, const Outgoing& out);
    /// Numbers the ask that is going to be the next message of the window. 0 if it has failed.
    std::uint64_t open_ask(Path& path, const Outgoing& out);
    /// Sends or defers the newest message of the window, which counts `bytes` there.
    TellResult transmit(Shard shard, Path& path, const Tell& routed, std::size_t bytes);
    /// Whether the calling worker has sent to the shard before, and so will send what is deferred for it.
    bool may_defer(Shard shard, std::size_t loop);
    /// False if the transport's queue is full. `newer_bytes` of the window follow the deferred ones.
    bool send_deferred(Path& path, std::size_t newer_bytes = 0);
    /// For a message that waits: tend() is called when the lane may have room for it.
    void await_room(HostRoute& host, const Tell& refused);
    Placed buffer(Shard shard, Traffic& traffic, const Outgoing& out, Instant now);
    void note_buffered(Buffer::Added added);
    void note_busy(Shard shard, Traffic& traffic);
    /// False if the receipt is stale.
    bool take_receipt(Path& path, const Receipt& receipt);
    void forget(Traffic& traffic, std::uint64_t sequence);
    /// The owner handles a sender's messages in order, so a reply is a receipt for its ask and all before it.
    void forget_replied(Traffic& traffic);
    void recharge(Traffic& traffic) noexcept;
    void abandon(Traffic& traffic);
    void take_back(Shard shard, Path& path);
    void set_route(Shard shard, HostRoute* owner, const Redirection& to, HostQueue* local);
    void probe(Shard shard, Path& path);
    void flush_later(Shard shard, Path& path);
    /// Invariants (ENSURE) of the shard's line, at the end of an input.
    void check(Shard shard) const;

    const NodeInternals node_;
    const NodeInternals::Messenger messenger_ = node_.messenger();
    const std::string name_;
    const std::string path_;
    const std::size_t buffer_bytes_max_;
    const std::size_t tell_bytes_max_; ///< of this node; an owner may have a lower one
    const std::size_t receipt_bytes_;  ///< a receipt is asked for after so many
    const std::uint64_t first_sequence_;
    const bool asks_follow_keys_;
    const bool orders_by_key_;
    const std::weak_ptr<void> owner_;
    const std::function<void()> wake_;
    std::atomic<bool> is_closed_{false};
    std::atomic<Duration> replies_kept_for_{Duration::max()}; ///< the least among the hosts
    const ForkStamp fork_stamp_{};
    alignas(64) std::atomic<std::size_t> buffered_bytes_{0};
    std::atomic<std::size_t> waiting_bytes_{0};
    std::atomic<std::size_t> waiting_ask_bytes_{0};
    std::atomic<std::size_t> retry_bytes_{0};
    std::atomic<std::size_t> unconfirmed_bytes_{0}; ///< updated with each receipt and request for one

    alignas(64) std::vector<Stripe> stripes_; ///< a power of two
    std::vector<UsedShards> used_by_worker_;  ///< by worker
    std::vector<Path> paths_;                 ///< each under mutex_of() its shard

    mutable std::mutex mutex_; ///< of the next seven; taken after a shard's
    std::set<Shard> busy_;     ///< includes all that have buffered or unconfirmed messages
    std::set<Shard> waiting_;  ///< those that have waiting tells
    /// Includes all that have waiting asks. The one with the lowest number sends next.
    std::map<Shard, std::uint64_t> waiting_asks_;
    std::uint64_t last_ask_turn_ = 0;
    Instant next_deadline_ = Instant::max();
    std::optional<Error> closed_by_;
    std::string misfit_; ///< only the Runtime's thread writes it

    // The Runtime's thread.
    std::map<NodeId, HostRoute> peers_;
    std::set<Shard> flushing_;       ///< their buffer may be ready to be sent
    std::set<HostRoute*> congested_; ///< its order has no effect
    Instant scan_at_ = Instant::max();
    Instant expire_not_before_{};
    Instant retry_not_before_{};
    bool had_waiting_asks_ = false; ///< so a host may still be marked as awaited
};

} // namespace muster::sharding

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// NodeInternals: what the library's own layers, such as sharding, need of a node beyond NodeServices.
#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <muster/log.hpp>
#include <muster/node/daemon.hpp>
#include <muster/node/services.hpp>
#include <muster/sync_function.hpp>
#include <string_view>
#include <vector>

namespace muster {

class Messaging;
struct ClusterId;
namespace detail {
class FailedAsks;
class LeaveSteps;
} // namespace detail
namespace detail::mail {
class BacklogMonitor;
struct CoroutineMailbox;
class CoroutineRecipient;
class Inbox;
struct Origin;
} // namespace detail::mail

/// Copyable, and for any thread unless a function says otherwise.
class NodeInternals : public NodeServices {
public:
    using Asker = std::shared_ptr<detail::Completable<result<Answer>>>;

    explicit NodeInternals(const ClusterDaemonHandle& node) : NodeServices(node) {}

    /// Nothing once the node has ended.
    void log(LogLevel level, std::string_view code, LogFields fields) const;
    /// Valid while the Runtime lives.
    boost::asio::any_io_executor executor() const;
    /// Runs on the calling worker, or else on the Runtime's thread. It may outlive the Runtime, and then runs
    /// nothing.
    boost::asio::any_io_executor current_executor() const;
    const DaemonConfig& config() const noexcept;
    /// Absent until the node has learned it. On the Runtime's thread only.
    std::optional<ClusterId> cluster_id() const;
    /// The factor by which this node stretches its waits because it is late itself (protocol.md §12.9): 1
    /// while it is punctual, and at most 8. Multiply retransmission times by it. On the Runtime's thread
    /// only.
    unsigned patience() const noexcept;

    // As the functions of ClusterDaemonHandle. On a worker they send at once, and keep no order with the
    // tells that it has gathered.
    TellResult tell(const Address& to, const Tell& message) const;
    TellRoute route(const Address& to) const;
    void ask(const ActorAddress& to, const Tell& question, std::chrono::milliseconds timeout,
             Asker asker) const;
    void remove_shutdown_task(ShutdownPhase phase, std::string name) const;

    /// A Delivery for a tell that was kept beyond its handler's call. It can reply, fail and forward.
    /// `tell`, `path` and this object must outlive it.
    Delivery delivery(const ReceivedTell& tell, std::string_view path) const noexcept;
    /// A Responder for an ask that was sent to this node or to another member. `asker` is Delivery::sender()
    /// or Responder::release() there, and must be a member. `path` is the sender of the
    /// reply. Empty if `asker` is not the address of an ask.
    Responder responder(const ActorAddress& asker, std::string_view path) const;
    /// Makes async_leave() complete with `why` although the node leaves. The first call counts.
    void fail_leave(Error why) const;
    bool has_leave_failed() const;
    /// Sets the function with which the service `name` logs what it loses, if the node stops or the process
    /// exits before the service has finished. It runs once, on the Runtime's thread. An empty one removes it.
    void on_exit(const std::string& name, UniqueFunction<void()> report) const;
    /// Runs those functions now, because the process exits without waiting for the node. On the Runtime's
    /// thread only.
    void announce_exit() const;
    /// 1, 2, 3 and so on, per node.
    std::uint64_t next_number() const;

    /// The node's object of this name, which `make` creates if none exists. The node holds it weakly.
    /// Use one type per name. `make` may ask for other names.
    template <class T, class Make>
    std::shared_ptr<T> shared(std::string_view name, Make make) const {
        return std::static_pointer_cast<T>(find_or_make(name, [&] { return std::shared_ptr<T>{make()}; }));
    }
    /// Null if none exists.
    template <class T>
    std::shared_ptr<T> find(std::string_view name) const {
        return std::static_pointer_cast<T>(find_or_make(name, {}));
    }

    /// The node's loops and queues, for any thread. It does not own the node, so what waits in those queues
    /// may keep it. Loop 0 is the node's own, and loop 1 + i is worker i.
    class Messenger {
    public:
        /// False once the loop is closed.
        bool post(std::size_t loop, UniqueFunction<void()> action) const;
        const boost::asio::any_io_executor& executor(std::size_t loop) const noexcept;
        /// It runs the mailboxes of that loop.
        const std::shared_ptr<detail::mail::Inbox>& inbox(std::size_t loop) const noexcept;
        /// It reports the queues that stay full.
        detail::mail::BacklogMonitor& backlogs() const noexcept;
        /// It names the recipients whose plain asks fail.
        detail::FailedAsks& failed_asks() const noexcept;
        /// As NodeInternals::with_runtime.
        bool with_runtime(const SyncFunction<void(net::Runtime&)>& use) const;

        /// Of the transport. For an application's own they are SIZE_MAX and the defaults.
        std::size_t tell_bytes_max() const noexcept;
        std::size_t association_bytes_max() const noexcept;
        std::size_t priority_bytes_max() const noexcept;
        /// As ClusterDaemonHandle::async_tell. `done` may be called inside this call, and is not called once
        /// the node has ended.
        WaitTicket tell_when_room(const Address& to, const Tell& message,
                                  UniqueFunction<void(result<void>)> done) const;
        /// Whether tells to that node are refused because it leaves or has left.
        bool is_leaving(const Address& node) const;

        /// This node, as the sender of local messages. On that loop only.
        const UniqueAddress& self(std::size_t loop) const;

        // On the node's loop only.
        /// Inside the handler of `tell`: it and the following tells that have arrived with it.
        std::span<const ReceivedTell> batch_from(const ReceivedTell& tell) const noexcept;
        /// For Mailbox::put_from_loop. Valid until the next call.
        const detail::mail::Origin& origin_of(const ReceivedTell& tell) const;
        /// Passes a kept tell to the handler of its path again, and logs what that throws.
        void dispatch(const ReceivedTell& tell) const noexcept;

    private:
        friend class NodeInternals;
        explicit Messenger(std::shared_ptr<Delivery::Port> port) noexcept : port_(std::move(port)) {}
        std::shared_ptr<Delivery::Port> port_;
    };
    struct AskMode {
        bool is_movable =
            false;             ///< any member may reply, and the ask outlasts a graceful leave of its target
        bool is_local = false; ///< it stays on this node, and its reply bypasses the node's loop
        /// If not null, a reply that is not a failure raises it to `sequence`.
        std::shared_ptr<std::atomic<std::uint64_t>> last_replied{};
        std::uint64_t sequence = 0;
    };

    Messenger messenger() const noexcept;
    /// Valid while this object lives.
    wire::detail::ShapeCheck& shapes() const noexcept;
    std::span<net::Runtime* const> workers() const noexcept;
    /// That of the calling worker, and 0 on any other thread.
    std::size_t current_loop() const noexcept;
    /// As tell(), but behind the tells that the calling worker has gathered.
    TellResult tell_in_order(const Address& to, const Tell& message) const;
    /// As ask(), but it waits for a full queue.
    void ask_when_room(const ActorAddress& to, const Tell& question, std::chrono::milliseconds timeout,
                       Asker asker) const;
    /// Numbers an ask that the caller sends itself. 0 if it has failed.
    std::uint64_t open_ask(AskMode mode, const ActorAddress& to, Instant deadline, Asker asker) const;
    /// What the sender path of an ask has before its number.
    std::string_view ask_front() const noexcept;
    /// The loop on which the ask completes.
    static std::size_t loop_of_ask(std::uint64_t number) noexcept;
    /// Takes it back, with its deadline. The asker is null if it has ended.
    std::pair<Asker, Instant> withdraw_ask(std::uint64_t number) const;
    void fail_ask(std::uint64_t number, const ActorAddress& to, TellResult refusal) const;
    /// For DaemonConfig::former_cluster of the next incarnation. Null unless this node was downed and nobody
    /// has asked for its end. On the Runtime's thread only.
    std::shared_ptr<const FormerCluster> former_cluster() const;
    /// Whether a down command has named this node or the one that it follows. On the Runtime's thread only.
    bool is_downed_by_operator() const;
    /// The node's leave, in which a service may take part. On the Runtime's thread only.
    detail::LeaveSteps& leave_steps() const noexcept;
    /// The members of other data centers that count as unreachable here although no record says so
    /// (protocol.md §13). Sorted.
    std::vector<UniqueAddress> silent_members() const;
    bool is_silent_member(const UniqueAddress& node) const;
    /// Sets the one function that is called on the Runtime's thread after they have changed.
    void on_silent_members(SyncFunction<void()> callback) const;
    /// As ClusterDaemonHandle::on_session_ended(), but also if only muster's own messages were lost.
    Registration on_session_ended(std::function<void(const SessionEnd&)> callback) const;
    /// Fails with not_supported, and this subject, if the transport carries membership only.
    result<void> require_tells(std::string_view subject) const;
    /// As Dispatcher::make_mailbox, for a coroutine. With neither worker nor executor, it is on the node's
    /// loop.
    result<detail::mail::CoroutineMailbox> make_coroutine_mailbox(std::string name,
                                                                  Dispatcher::CoroutineHandler handler,
                                                                  const MailboxOptions& options) const;
    /// A coroutine that the plain handler of `shared` may call. An open call holds that mailbox.
    std::shared_ptr<detail::mail::CoroutineRecipient>
    add_coroutine(const SinkMailbox& shared, Dispatcher::CoroutineHandler handler) const;
    /// Only the node itself knows this type.
    Messaging& messaging() const noexcept;

private:
    std::shared_ptr<void> find_or_make(std::string_view name,
                                       const std::function<std::shared_ptr<void>()>& make) const;
};

} // namespace muster

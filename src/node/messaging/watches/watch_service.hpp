// SPDX-License-Identifier: Apache-2.0
#pragma once
/// WatchService: connects the watches of nodes and actors to the transport, the handlers and the membership.
#include "actor_watches.hpp"
#include "backlog_progress.hpp"
#include "net/timer_slot.hpp"
#include "node/messaging/sending/send_port.hpp"
#include "pending_watches.hpp"
#include "watch_callbacks.hpp"
#include "watches.hpp"
#include <map>
#include <memory>

namespace muster {

/// The Runtime's thread, except where a comment says otherwise.
class WatchService : public std::enable_shared_from_this<WatchService> {
public:
    /// The ids of watches start at `random`, so that a notice for this process's predecessor matches none of
    /// them.
    WatchService(net::Runtime& runtime, std::shared_ptr<SendPort> port, std::uint64_t random) noexcept
        : runtime_(runtime), port_(std::move(port)), actor_watches_(ActorWatches::watches_max, random / 2) {}

    /// As ClusterDaemonHandle::watch. The callback runs on `loop`, and must not throw. Any thread.
    Registration watch_actor(const ActorAddress& actor, ActorWatch::Callback callback, LoopMessaging& loop);
    /// The actor that this node knows by `id` has ended. Any thread.
    void on_life_ended(std::uint64_t id, std::string reason);
    /// After stop() it may be called on any thread.
    void watch_node(std::shared_ptr<Watch> watch);

    void on_published(const MembershipState& state, std::span<const ClusterEvent> events);
    /// PublishedState::silent() has changed.
    void on_silent_members();
    /// A handshake has named `peer`.
    void on_connected(const UniqueAddress& peer);
    void on_ended(const UniqueAddress& peer) { pending_.on_ended(peer); }
    /// As transport::NodeHooks::on_last_tell_delivered(). The watches end once `node` is removed as well,
    /// and the mailboxes have handled its tells.
    void on_last_tell_delivered(const UniqueAddress& node);
    /// No further tell of this removed incarnation will be delivered. Its watches end once the mailboxes have
    /// handled its tells, or are stuck.
    void end_watches_once_handled(const UniqueAddress& node);
    /// The same, but its watches end now, whatever mailboxes hold.
    void on_removed(const UniqueAddress& node);
    /// False if the tell is malformed or not from a member.
    bool on_watch_tell(const ReceivedTell& tell);
    /// Calls back those who watch this node, and forgets all others.
    void stop();

private:
    /// Any thread.
    template <class Action>
    void post(Action action);
    void add(const std::shared_ptr<ActorWatch>& watch);
    void begin(const std::shared_ptr<ActorWatch>& watch, const MembershipState& state);
    void begin_all(const PendingWatches::Released& watches, const MembershipState& state);
    void follow_leaves(std::span<const ClusterEvent> events);
    void poll_last_tells(const UniqueAddress& node);
    void notify(std::shared_ptr<ActorWatch> watch, ActorFate fate);
    std::optional<std::uint64_t> watched_handler(std::string_view path);
    std::uint64_t id_of(ActorLife& life);
    bool send_watch_message(const UniqueAddress& to, const WatchMessage& message);
    void tend_actor_watches();
    void tell_watchers(std::vector<Watches::Told> told);
    std::shared_ptr<WatchCallbacks> callbacks();

    net::Runtime& runtime_;
    const std::shared_ptr<SendPort> port_;
    bool is_stopped_ = false;
    std::weak_ptr<WatchCallbacks> callbacks_; ///< the loop owns them, so they do not outlive the Runtime
    Watches watches_;
    net::TimerSlot watch_timer_;
    ActorWatches actor_watches_;
    PendingWatches pending_;
    net::TimerSlot pending_timer_;
    std::set<UniqueAddress> stopped_members_; ///< their last tell is delivered, and they await their removal
    std::map<UniqueAddress, BacklogProgress> leavers_; ///< removed, with tells in the mailboxes
    std::uint64_t watched_handlers_ = 0;               ///< the last id of an ActorLife
    bool actor_watch_retries_ = false;                 ///< its timer is set
    bool actor_watch_repeats_ = false;                 ///< its timer is set
};

} // namespace muster

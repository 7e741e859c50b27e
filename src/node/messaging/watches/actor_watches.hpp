// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Both sides of ClusterDaemonHandle::watch, without I/O (wire.md, Watching actors).
#include "wire/watch_path.hpp"
#include <atomic>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <muster/node/daemon.hpp>
#include <muster/sync_function.hpp>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

namespace muster {

struct WatchMessage {
    using Kind = WatchMessageKind;
    Kind kind{};
    std::uint64_t id = 0; ///< chosen by the watcher
    std::string text{};   ///< the path of Watch, or the exit reason of Ended
    /// Not encoded. Replies::waited() when the actor ended; a repeated notice follows the first one anyway.
    std::uint64_t replies_before = 0;

    std::string encode() const;
    static std::optional<WatchMessage> decode(std::span<const std::byte> bytes);
};

/// One watch. Its owner may end it on any thread; everything else belongs to the Runtime's thread.
struct ActorWatch final : Registration::Entry, std::enable_shared_from_this<ActorWatch> {
    using Callback = SyncFunction<void(ActorFate, std::string_view reason)>;

    void end() noexcept override {
        if (!is_over.exchange(true) && cancel) cancel(shared_from_this());
    }
    ActorAddress actor;
    Callback callback;
    std::function<void(std::shared_ptr<ActorWatch>)> cancel; ///< leads to ActorWatches::cancel()
    std::atomic<bool> is_over{false};
    UniqueAddress node; ///< the watched incarnation
    std::uint64_t id = 0;
    std::string reason; ///< set with its notice
};

/// All peers are members, and are forgotten by on_removed().
class ActorWatches {
public:
    /// Of this node's watches, and separately of the watches on its handlers. A further quarter is kept for
    /// the shares of other peers.
    static constexpr std::size_t watches_max = std::size_t{1} << 18;
    /// A reachable peer that has answered no Watch for so many calls of repeat() does not support watches.
    static constexpr unsigned silent_rounds_max = 6;
    using Notices = std::vector<std::pair<std::shared_ptr<ActorWatch>, ActorFate>>;
    /// The number of the handler that serves a path, if there is one. on_handler_ended() must follow.
    using HandlerOf = std::function<std::optional<std::uint64_t>(std::string_view)>;
    /// False if the message has to wait.
    using Send = std::function<bool(const UniqueAddress&, const WatchMessage&)>;

    explicit ActorWatches(std::size_t max = watches_max, std::uint64_t first_id = 1) noexcept
        : max_(max), next_id_(first_id) {}

    void add(const std::shared_ptr<ActorWatch>& watch, const UniqueAddress& node);
    void cancel(const ActorWatch& watch);
    void receive(const UniqueAddress& from, const WatchMessage& message, const HandlerOf& handler_of);
    void on_handler_ended(std::uint64_t handler, const std::string& reason, std::uint64_t replies_before = 0);
    /// Repeats one Watch. The reply opens a session, if an idle one has ended, and only the end of a session
    /// shows that a node's last tell has arrived.
    void on_leaving(const UniqueAddress& node);
    /// No further tell of this incarnation will be delivered.
    void on_removed(const UniqueAddress& node);
    /// Queues the unanswered messages again, since a session that ends loses its tells.
    void repeat(const std::function<bool(const UniqueAddress&)>& is_reachable);

    /// Sends queued messages in order, a bounded number per peer.
    void flush(const Send& send);
    bool has_unsent() const noexcept { return !unsent_.empty(); }
    /// Whether repeat() has work.
    bool has_unanswered() const noexcept { return unanswered_ != 0; }
    Notices take_notices() { return std::exchange(notices_, {}); }
    /// Messages that found their queue full since the last call.
    std::size_t take_dropped() noexcept { return std::exchange(dropped_, 0); }
    bool knows(const UniqueAddress& node) const { return peers_.contains(node); }
    /// Watches of this node and on this node.
    std::size_t size() const noexcept { return watching_ + watched_; }

private:
    using Kind = WatchMessage::Kind;
    struct Peer {
        // This node watches the peer:
        std::map<std::uint64_t, std::shared_ptr<ActorWatch>> watches;
        std::set<std::uint64_t> unconfirmed;
        bool has_answered = false;
        unsigned silent_rounds = 0;
        // The peer watches this node:
        std::map<std::uint64_t, std::uint64_t> handlers; ///< by the watch's id
        std::map<std::uint64_t, std::string> ended;      ///< not acknowledged yet, with the exit reason
    };

    void queue(const UniqueAddress& to, WatchMessage message);
    std::shared_ptr<ActorWatch> take_watch(Peer& peer, std::uint64_t id);
    void finish(Peer& peer, std::uint64_t id, ActorFate fate, std::string_view reason = {});
    void finish_all(Peer& peer, ActorFate fate);
    WatchMessage accept(const UniqueAddress& from, const WatchMessage& watch, const HandlerOf& handler_of);
    void release(const UniqueAddress& from, Peer& peer, std::uint64_t id);

    std::size_t max_;
    std::uint64_t next_id_;
    std::map<UniqueAddress, Peer> peers_;
    std::set<std::tuple<std::uint64_t, UniqueAddress, std::uint64_t>> by_handler_; ///< with peer and id
    std::map<UniqueAddress, std::list<WatchMessage>> unsent_;                      ///< no list is empty
    Notices notices_;
    std::size_t watching_ = 0;
    std::size_t watched_ = 0;
    std::size_t unanswered_ = 0; ///< unconfirmed and ended, over all peers
    std::size_t dropped_ = 0;
};

} // namespace muster

// SPDX-License-Identifier: Apache-2.0
/// ClusterDaemonHandle::watch: connects ActorWatches to the transport, the handlers and the membership.
#include "daemon_impl.hpp"
#include "handler_table.hpp"

namespace muster {

using Daemon = ClusterDaemonHandle::Daemon;

namespace {

constexpr std::chrono::seconds watch_repeat_interval{5};
/// Until the next attempt to send what had to wait.
constexpr std::chrono::milliseconds watch_retry_interval{10};

} // namespace

Registration ClusterDaemonHandle::watch(const ActorAddress& actor, std::function<void(ActorFate)> callback) {
    auto added = std::make_shared<ActorWatch>();
    added->actor = actor;
    added->callback = daemon_->guarded(std::move(callback));
    added->cancel = [weak = std::weak_ptr{daemon_}](std::shared_ptr<ActorWatch> ended) {
        if (const auto daemon = weak.lock())
            daemon->post([ended = std::move(ended)](Daemon& d) { d.unwatch_actor(*ended); });
    };
    daemon_->post([added](Daemon& d) { d.watch_actor(added); });
    return Registration{std::move(added)};
}

void Daemon::watch_actor(const std::shared_ptr<ActorWatch>& watch) {
    if (ended_ || watch->is_over) return;
    if (const auto member = member_at(*core_.state(), watch->actor.node()))
        actor_watches_.add(watch, member->unique_address());
    else if (!watch->is_over.exchange(true))
        watch->callback(ActorFate::NodeRemoved);
    tend_actor_watches();
}

void Daemon::unwatch_actor(const ActorWatch& watch) {
    actor_watches_.cancel(watch);
    tend_actor_watches();
}

std::optional<std::uint64_t> Daemon::watched_handler(std::string_view path) {
    const auto handlers = port_->handlers.lock();
    const auto life = handlers ? handlers->life_of(path) : nullptr;
    if (!life) return std::nullopt;
    if (life->on_end) return life->id;
    life->id = ++watched_handlers_;
    life->on_end = [weak = weak_from_this(), id = life->id] {
        const auto self = weak.lock();
        if (!self) return;
        self->post([id](Daemon& d) {
            d.actor_watches_.on_handler_ended(id);
            d.tend_actor_watches();
        });
    };
    return life->id;
}

bool Daemon::on_watch_tell(const ReceivedTell& tell) {
    if (!tell.from) return false;
    if (tell.manifest == ask_failed_manifest) {
        if (!actor_watches_.on_unsupported(*tell.from)) return false;
    } else {
        const auto message = WatchMessage::decode(tell.payload);
        // A member that leaves still sends notices after its removal, until it is quarantined.
        if (!message || !(is_member(*tell.from) || actor_watches_.knows(*tell.from))) return false;
        actor_watches_.receive(*tell.from, *message,
                               [this](std::string_view path) { return watched_handler(path); });
    }
    tend_actor_watches();
    return true;
}

bool Daemon::send_watch_message(const UniqueAddress& to, const WatchMessage& message) {
    // A small tell may overtake a fragmented one to another path, but Ended must follow the actor's last
    // tell.
    if (message.kind == WatchMessage::Kind::Ended && transport_->traffic(to.address()).has_large_tells)
        return false;
    const std::string payload = message.encode();
    Tell tell{.target_path = watch_path, .manifest = "muster.watch", .payload = payload_of(payload)};
    // No ask has the number 0. A released node reports there that it has no such handler.
    const std::string failures = port_->ask_front + '0';
    if (message.kind == WatchMessage::Kind::Watch) tell.sender_path = failures;
    return transport_->tell(to.address(), tell) != TellResult::Full;
}

/// After every input: sends, calls back and sets the timers.
void Daemon::tend_actor_watches() {
    if (ended_) return;
    if (!actor_watch_retries_) // otherwise every input would try the full queues again
        actor_watches_.flush([this](const UniqueAddress& to, const WatchMessage& message) {
            return send_watch_message(to, message);
        });
    runtime_.metrics().gauge("node.watches").set(static_cast<std::int64_t>(actor_watches_.size()));
    if (const std::size_t dropped = actor_watches_.take_dropped())
        runtime_.metrics().counter("node.watches.messages_dropped").add(dropped);
    if (auto notices = actor_watches_.take_notices(); !notices.empty())
        runtime_.post([notices = std::move(notices)] { // a callback may do anything
            for (const auto& [watch, fate] : notices)
                if (!watch->is_over.exchange(true)) watch->callback(fate);
        });

    if (actor_watches_.has_unsent() && !std::exchange(actor_watch_retries_, true)) {
        auto retry = [this] {
            actor_watch_retries_ = false;
            tend_actor_watches();
        };
        port_->node.call_after(watch_retry_interval, retry).detach();
    }
    if (actor_watches_.has_unanswered() && !std::exchange(actor_watch_repeats_, true)) {
        auto repeat = [this] {
            actor_watch_repeats_ = false;
            actor_watches_.repeat([this](const UniqueAddress& node) {
                return core_.state()->latest().reachability().is_reachable(node);
            });
            tend_actor_watches();
        };
        port_->node.call_after(watch_repeat_interval, repeat).detach();
    }
}

} // namespace muster

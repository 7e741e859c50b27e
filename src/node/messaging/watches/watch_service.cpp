// SPDX-License-Identifier: Apache-2.0
#include "watch_service.hpp"

#include "base/incarnation_path.hpp"
#include "cluster/state/credibility.hpp"
#include "node/common/callbacks.hpp"
#include "node/messaging/sending/outlet.hpp"
#include "transport/route_queues.hpp"

namespace muster {

namespace {

constexpr std::chrono::seconds watch_repeat_interval{5};
/// Until the next attempt to send what had to wait.
constexpr std::chrono::milliseconds watch_retry_interval{10};
/// Mailboxes finish a node's tells on any thread and without notice, which keeps a tell cheap.
constexpr std::chrono::milliseconds last_tells_poll_interval{5};

/// Takes the notice to a worker, behind the tells that the node's loop has delivered.
class WatchOnWorker final : public Registration::Entry, public std::enable_shared_from_this<WatchOnWorker> {
public:
    WatchOnWorker(std::weak_ptr<ActorWatch> watch, std::shared_ptr<LoopMessaging> worker,
                  ActorWatch::Callback callback)
        : watch_(std::move(watch)), worker_(std::move(worker)), callback_(std::move(callback)) {}

    void end() noexcept override {
        is_over_ = true;
        if (const auto watch = watch_.lock()) watch->end();
    }
    void notify(ActorFate fate, std::string_view reason) {
        const auto call = [self = shared_from_this(), fate, kept = std::string{reason}] {
            if (!self->is_over_ && !self->worker_->is_stopped()) self->callback_(fate, kept);
        };
        worker_->inbox()->from_loop().add(nullptr,
                                          mail::make_token([worker = worker_, call] { worker->post(call); }));
    }

private:
    const std::weak_ptr<ActorWatch> watch_;
    const std::shared_ptr<LoopMessaging> worker_;
    const ActorWatch::Callback callback_;
    std::atomic<bool> is_over_{false};
};

} // namespace

template <class Action>
void WatchService::post(Action action) {
    port_->loops.front()->post([weak = weak_from_this(), action = std::move(action)] {
        if (const auto self = weak.lock()) action(*self);
    });
}

// --- watches of nodes

void WatchService::watch_node(std::shared_ptr<Watch> watch) {
    const auto state = port_->published.state();
    if (is_stopped_) { // and so have all watches of others
        if (watch->node == state->self) watch->callback(NodeFate::Removed);
        return;
    }
    std::vector<Watches::Told> told;
    watches_.add(std::move(watch), *state, runtime_.monotonic_now(), told);
    tell_watchers(std::move(told));
}

void WatchService::on_published(const MembershipState& state, std::span<const ClusterEvent> events) {
    begin_all(pending_.on_published(state), state);
    follow_leaves(events);

    if (watches_.size() == 0) return;
    std::vector<Watches::Told> told;
    watches_.on_published(state, events, runtime_.monotonic_now(), told);
    tell_watchers(std::move(told));
}

void WatchService::on_silent_members() {
    watches_.set_silent(port_->published.silent(), *port_->published.state(), runtime_.monotonic_now());
    tell_watchers({});
}

/// Also sets the timer anew, since every input may have changed when it is due.
void WatchService::tell_watchers(std::vector<Watches::Told> told) {
    const Instant next = is_stopped_ ? Instant::max() : watches_.next().value_or(Instant::max());
    watch_timer_.set(runtime_, next, weak_from_this(), [](WatchService& self) {
        std::vector<Watches::Told> due;
        self.watches_.on_time(self.runtime_.monotonic_now(), due);
        self.tell_watchers(std::move(due));
    });
    for (Watches::Told& one : told)
        callbacks()->add([one = std::move(one)] {
            if (const auto& [watch, fate] = one; !watch->is_over()) watch->callback(fate);
        });
}

std::shared_ptr<WatchCallbacks> WatchService::callbacks() {
    if (auto waiting = callbacks_.lock()) return waiting;
    auto made = std::make_shared<WatchCallbacks>(runtime_);
    callbacks_ = made;
    return made;
}

void WatchService::stop() {
    is_stopped_ = true;
    actor_watches_ = ActorWatches{};
    leavers_.clear();
    pending_ = PendingWatches{};
    pending_timer_.cancel(runtime_);
    std::vector<Watches::Told> own;
    watches_.close(port_->published.state()->self, own);
    tell_watchers(std::move(own));
    if (const auto waiting = callbacks_.lock()) waiting->lift_budget();
}

// --- watches of actors

Registration WatchService::watch_actor(const ActorAddress& actor, ActorWatch::Callback callback,
                                       LoopMessaging& loop) {
    auto added = std::make_shared<ActorWatch>();
    added->actor = actor;
    added->cancel = [weak = weak_from_this()](std::shared_ptr<ActorWatch> ended) {
        const auto self = weak.lock();
        if (!self) return;
        self->post([ended = std::move(ended)](WatchService& service) {
            service.actor_watches_.cancel(*ended);
            service.tend_actor_watches();
        });
    };
    std::shared_ptr<Registration::Entry> entry = added;
    if (loop.index() == 0) {
        added->callback = std::move(callback);
    } else {
        auto on_worker = std::make_shared<WatchOnWorker>(added, loop.shared_from_this(), std::move(callback));
        added->callback = [on_worker](ActorFate fate, std::string_view reason) {
            on_worker->notify(fate, reason);
        };
        entry = std::move(on_worker);
    }
    post([added](WatchService& service) { service.add(added); });
    return Registration{std::move(entry)};
}

void WatchService::add(const std::shared_ptr<ActorWatch>& watch) {
    if (is_stopped_ || watch->is_over) return;
    const auto state = port_->published.state();
    if (!pending_.is_unknown(*state, watch->actor) || pending_.is_overdue(watch->actor))
        begin(watch, *state);
    else if (!pending_.add(watch))
        notify(watch, ActorFate::Refused);
    tend_actor_watches();
}

void WatchService::begin(const std::shared_ptr<ActorWatch>& watch, const MembershipState& state) {
    if (watch->is_over) return;
    if (const auto member = member_hosting(state, watch->actor))
        actor_watches_.add(watch, *member);
    else
        notify(watch, ActorFate::NodeRemoved);
}

void WatchService::begin_all(const PendingWatches::Released& watches, const MembershipState& state) {
    for (const auto& watch : watches) begin(watch, state);
    if (!watches.empty()) tend_actor_watches();
}

void WatchService::notify(std::shared_ptr<ActorWatch> watch, ActorFate fate) {
    callbacks()->add([watch = std::move(watch), fate] {
        if (!watch->is_over.exchange(true)) watch->callback(fate, watch->reason);
    });
}

void WatchService::on_connected(const UniqueAddress& peer) {
    pending_.on_connected(*port_->published.state(), peer);
}

void WatchService::follow_leaves(std::span<const ClusterEvent> events) {
    for (const ClusterEvent& event : events) {
        if (const auto* const left = std::get_if<MemberLeft>(&event)) {
            actor_watches_.on_leaving(left->member.unique_address());
            if (actor_watches_.has_unsent()) tend_actor_watches();
        } else if (const auto* const removed = std::get_if<MemberRemoved>(&event)) {
            const UniqueAddress& node = removed->member.unique_address();
            if (stopped_members_.erase(node) != 0) end_watches_once_handled(node);
        }
    }
}

void WatchService::on_last_tell_delivered(const UniqueAddress& node) {
    if (port_->published.state()->latest().has_member(node))
        stopped_members_.insert(node);
    else
        end_watches_once_handled(node);
}

void WatchService::end_watches_once_handled(const UniqueAddress& node) {
    const std::shared_ptr<const NodeHandlers> handlers = port_->handlers.lock(); // the node keeps them
    if (!handlers || !actor_watches_.knows(node)) return;
    const std::vector lists{&handlers->mailboxes_on_loops, &handlers->mailboxes_on_executors};
    if (leavers_.try_emplace(node, lists, runtime_.monotonic_now()).second) poll_last_tells(node);
}

void WatchService::poll_last_tells(const UniqueAddress& node) {
    const auto found = leavers_.find(node);
    if (found == leavers_.end()) return;
    if (!port_->has_unhandled_tells(node) || found->second.is_stuck(runtime_.monotonic_now()))
        return on_removed(node);
    port_->node.call_after(last_tells_poll_interval, [this, node] { poll_last_tells(node); }).detach();
}

void WatchService::on_removed(const UniqueAddress& node) {
    leavers_.erase(node);
    if (!actor_watches_.knows(node)) return;
    actor_watches_.on_removed(node);
    tend_actor_watches();
}

std::optional<std::uint64_t> WatchService::watched_handler(std::string_view path) {
    const auto handlers = port_->handlers.lock();
    std::shared_ptr<ActorLife> life;
    try {
        if (handlers) life = handlers->life_of(path);
    } catch (...) {
        note_thrown(*port_->node.gate, std::current_exception());
    }
    return life ? std::optional{id_of(*life)} : std::nullopt;
}

/// on_life_ended() follows, also for a life that has ended already.
std::uint64_t WatchService::id_of(ActorLife& life) {
    std::unique_lock lock{life.mutex_};
    if (life.reason_) {
        lock.unlock(); // the reason never changes again
        on_life_ended(++watched_handlers_, *life.reason_);
        return watched_handlers_;
    }
    std::erase_if(life.watched_, [](const ActorLife::Watched& one) { return one.service.expired(); });
    const auto self = weak_from_this();
    for (const auto& [service, id] : life.watched_)
        if (!service.owner_before(self) && !self.owner_before(service)) return id;
    life.watched_.push_back({self, ++watched_handlers_});
    return watched_handlers_;
}

void WatchService::on_life_ended(std::uint64_t id, std::string reason) {
    const mail::Token notice = mail::make_token([weak = weak_from_this(), id, reason = std::move(reason)] {
        const auto self = weak.lock();
        if (!self) return;
        self->post([id, reason](WatchService& service) {
            service.actor_watches_.on_handler_ended(id, reason, service.port_->replies->waited());
            service.tend_actor_watches();
        });
    });
    // The notice must follow the tells that a worker has gathered. This call may come from inside its Outlet.
    port_->node.pass([&](net::Runtime&, const Sender& sender) {
        if (Outlet* const outlet = sender.outlet())
            outlet->loop().post(
                [outlet = outlet->shared_from_this(), notice] { outlet->keep_until_sent(notice); });
    });
}

bool WatchService::on_watch_tell(const ReceivedTell& tell) {
    if (!tell.from) return false;
    const auto message = WatchMessage::decode(tell.payload);
    // A member that leaves still sends notices after its removal, until it is quarantined.
    if (!message || !(port_->is_member(*tell.from) || actor_watches_.knows(*tell.from))) return false;
    actor_watches_.receive(*tell.from, *message,
                           [this](std::string_view path) { return watched_handler(path); });
    tend_actor_watches();
    return true;
}

bool WatchService::send_watch_message(const UniqueAddress& to, const WatchMessage& message) {
    // Ended must follow the actor's last tells. The transport sees to that for those that have reached it.
    if (message.kind == WatchMessage::Kind::Ended &&
        port_->replies->holds_back(to.address(), message.replies_before))
        return false;
    const std::string payload = message.encode();
    const std::string path = incarnation_path(to.uid(), watch_path);
    const Tell tell{.target_path = path, .manifest = "muster.watch", .payload = payload_of(payload)};
    return port_->node.transport->tell(to.address(), tell) != TellResult::Full;
}

/// After every input: sends, calls back and sets the timers.
void WatchService::tend_actor_watches() {
    if (is_stopped_) return;
    if (!actor_watch_retries_) // otherwise every input would try the full queues again
        actor_watches_.flush([this](const UniqueAddress& to, const WatchMessage& message) {
            return send_watch_message(to, message);
        });
    runtime_.metrics()
        .gauge("node.watches")
        .set(static_cast<std::int64_t>(actor_watches_.size() + pending_.size()));
    if (const std::size_t dropped = actor_watches_.take_dropped())
        runtime_.metrics().counter("node.watches.messages_dropped").add(dropped);
    for (auto& [watch, fate] : actor_watches_.take_notices()) notify(std::move(watch), fate);

    if (pending_.needs_ticks() && !pending_timer_.is_set()) {
        const Instant due = runtime_.monotonic_now() + PendingWatches::tick_interval;
        pending_timer_.set(runtime_, due, weak_from_this(), [](WatchService& self) {
            self.begin_all(self.pending_.tick(), *self.port_->published.state());
            self.tend_actor_watches();
        });
    }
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
                return !is_credibly_accused(*port_->published.state(), node) &&
                       !port_->published.is_silent(node) &&
                       !transport::has_waiting_watch_messages(port_->node.transport->route(node.address()));
            });
            tend_actor_watches();
        };
        port_->node.call_after(watch_repeat_interval, repeat).detach();
    }
}

} // namespace muster

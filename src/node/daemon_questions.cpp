// SPDX-License-Identifier: Apache-2.0
/// Questions to other nodes (async_ask), and who wants to know of a node's end (watch_node).
#include "base/setting_limits.hpp"
#include "daemon_impl.hpp"
#include "ownership/service.hpp"
#include "via_path.hpp"
#include "wire/ask_path.hpp"
#include <algorithm>
#include <array>
#include <muster/net/runtime.hpp>
#include <muster/wire/frame.hpp>

namespace muster {

using Daemon = ClusterDaemonHandle::Daemon;

bool Daemon::bind_dispatcher() {
    const auto later = [gate = gate_, daemon = this](Duration delay, std::function<void()> callback) {
        auto call = std::make_shared<LaterCall>(std::move(callback));
        // The daemon lives while its gate is open.
        gate->pass(
            [&](net::Runtime&) { daemon->post([call, delay](Daemon& d) { d.call_after(delay, call); }); });
        return Registration{std::move(call)};
    };
    const NodeAccess access{gate_, transport_.get(), later};
    auto sender = std::make_shared<Replies>(access, runtime_.metrics(), config_.reply_timeout,
                                            config_.waiting_reply_bytes_max);
    auto port = std::make_shared<Delivery::Port>(access, std::move(sender), runtime_.metrics());
    port->membership = [gate = gate_, daemon = this] {
        std::shared_ptr<const MembershipState> state;
        gate->pass([&](net::Runtime&) { state = daemon->snapshot().state; });
        return state;
    };
    port->on_answer = [this](std::uint64_t number, const ReceivedTell& tell) { on_answer(number, tell); };
    port->on_watch_tell = [this](const ReceivedTell& tell) { return on_watch_tell(tell); };
    if (!dispatcher_->bind(port.get())) return false;
    port_ = std::move(port);
    return true;
}

namespace {

/// The path to which the answer goes, written without allocation.
class AskPath {
public:
    AskPath(std::string_view front, std::uint64_t number) noexcept {
        char* const out = std::copy_n(front.data(), front.size(), text_.data());
        number_ = {out, number};
        end_ = wire::put_ask_digits(out, number);
    }
    std::string_view text() const noexcept { return {text_.data(), end_}; }
    const detail::AskNumber& number() const noexcept { return number_; }

private:
    static constexpr std::size_t address_bytes_max = 3 * wire::name_bytes_max + 16;
    std::array<char, address_bytes_max + wire::ask_path_front.size() + wire::ask_digits_max> text_;
    char* end_ = nullptr;
    detail::AskNumber number_;
};

} // namespace

void Daemon::ask(const ActorAddress& to, const Tell& question, std::chrono::milliseconds limit, Asker asker) {
    if (to.is_nobody())
        return asker->complete(Error{
            Errc::invalid_argument, "the target of the ask", "give it a path like \"/user/greeter\"", {}});
    const auto timeout =
        std::clamp(limit, std::chrono::milliseconds(0), std::chrono::milliseconds(setting_duration_max));
    const bool runs = with_transport([&](ClusterTransport& transport) {
        std::optional<Uid> uid;
        {
            const std::lock_guard lock(snapshot_mutex_);
            uid = asks_.uid_of(snapshot_.state, to);
        }
        const auto added = asks_.add(to, uid, runtime_.monotonic_now() + timeout, asker);
        if (!added) {
            if (asks_.is_closed()) return asker->complete(this_node_stopped(to));
            return asker->complete(
                Error{Errc::limit_reached, to.to_string(), "too many asks are pending on this node", {}});
        }
        if (added->is_next)
            runtime_.post([weak = weak_from_this()] {
                if (const auto self = weak.lock()) self->expire_asks();
            });
        const AskPath sender{port_->ask_front, added->number};
        Tell tell = question;
        tell.target_path = to.path();
        tell.sender_path = sender.text();
        tell.ask = sender.number();
        const TellResult told = transport.tell_actor(to, tell);
        if (told != TellResult::Queued) asks_.fail(added->number, tell_error(told, to.to_string()));
    });
    if (!runs) asker->complete(this_node_stopped(to));
}

void Daemon::on_answer(std::uint64_t number, const ReceivedTell& tell) {
    if (number == 0 && tell.manifest == ownership::manifest) return ownership_->on_tell(tell);
    if (number == 0 && tell.manifest == ask_failed_manifest && on_watch_tell(tell)) return;
    if ((number & forwarded_ask_bit) != 0 && tell.from && port_->may_forward(*tell.from))
        return asks_.answer(number & ~forwarded_ask_bit, tell, Asks::From::AnyNode);
    asks_.answer(number, tell);
}

void Daemon::expire_asks() {
    if (ended_) return;
    const std::optional<Instant> next = asks_.expire(runtime_.monotonic_now());
    if (ask_timer_ != net::TimerId::None) runtime_.cancel(std::exchange(ask_timer_, net::TimerId::None));
    if (!next) return;
    ask_timer_ = runtime_.schedule(*next, [weak = weak_from_this()] {
        const auto self = weak.lock();
        if (!self) return;
        self->ask_timer_ = net::TimerId::None;
        self->expire_asks();
    });
}

void Daemon::end_asks_to(const UniqueAddress& node) {
    if (asks_.waiting() == 0) return;
    const std::optional<Member> there = member_at(*core_.state(), node.address());
    asks_.end_of(node, there && there->unique_address() != node);
}

void Daemon::on_published(const effect::Publish& published) {
    if (core_.is_stopped()) return; // it withdraws all members, which says nothing of them
    if (watches_.size() == 0) return;
    std::vector<Watches::Told> told;
    watches_.on_published(*published.state, published.events, runtime_.monotonic_now(), told);
    tell_watchers(std::move(told));
}

void Daemon::watch(std::shared_ptr<Watch> watch) {
    if (ended_) { // and so have all watches of others
        if (watch->node == core_.self()) watch->callback(NodeFate::Removed);
        return;
    }
    std::vector<Watches::Told> told;
    watches_.add(std::move(watch), *core_.state(), runtime_.monotonic_now(), told);
    tell_watchers(std::move(told));
}

/// Also sets the timer anew, since every input may have changed when it is due.
void Daemon::tell_watchers(std::vector<Watches::Told> told) {
    if (watch_timer_ != net::TimerId::None) runtime_.cancel(std::exchange(watch_timer_, net::TimerId::None));
    if (const auto next = ended_ ? std::nullopt : watches_.next())
        watch_timer_ = runtime_.schedule(*next, [weak = weak_from_this()] {
            const auto self = weak.lock();
            if (!self) return;
            self->watch_timer_ = net::TimerId::None;
            std::vector<Watches::Told> due;
            self->watches_.on_time(self->runtime_.monotonic_now(), due);
            self->tell_watchers(std::move(due));
        });
    if (told.empty()) return;
    // Behind what is going on: a callback may do anything.
    runtime_.post([told = std::move(told)] {
        for (const auto& [watch, fate] : told)
            if (!watch->is_over()) watch->callback(fate);
    });
}

void Daemon::call_after(Duration delay, std::shared_ptr<LaterCall> call) {
    if (ended_) return;
    later_calls_.add(runtime_.monotonic_now() + delay, std::move(call));
    make_later_calls();
}

/// Makes those that are due, and sets the timer for the next one.
void Daemon::make_later_calls() {
    const auto due = later_calls_.take_due(runtime_.monotonic_now());
    if (later_timer_ != net::TimerId::None) runtime_.cancel(std::exchange(later_timer_, net::TimerId::None));
    if (const auto next = later_calls_.next())
        later_timer_ = runtime_.schedule(*next, [weak = weak_from_this()] {
            const auto self = weak.lock();
            if (!self) return;
            self->later_timer_ = net::TimerId::None;
            self->make_later_calls();
        });
    for (const auto& call : due)
        if (!call->is_over.exchange(true)) call->callback();
}

bool Daemon::are_removals_settled() {
    bool settled = true;
    const DaemonSnapshot now = snapshot();
    with_transport([&](ClusterTransport&) { settled = now.are_removals_settled(runtime_.monotonic_now()); });
    return settled;
}

void Daemon::end_questions() {
    ownership_->close();
    asks_.close();
    if (port_) dispatcher_->bind(nullptr); // other threads may still read port_
}

} // namespace muster

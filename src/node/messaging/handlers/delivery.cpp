// SPDX-License-Identifier: Apache-2.0
/// Delivery: a handler's ways to reply.
#include "wire/report_paths.hpp"
#include <muster/node/dispatcher.hpp>

#include "base/actor_access.hpp"
#include "base/ask_verdict.hpp"
#include "base/sender_cache.hpp"
#include "base/setting_limits.hpp"
#include "base/split_mix64.hpp"
#include "delivery_port.hpp"
#include "forwarding.hpp"
#include "handler_mailbox.hpp"
#include "node/messaging/sending/outlet.hpp"
#include "responder_state.hpp"
#include "wire/ask_path.hpp"
#include "wire/shared_payloads.hpp"
#include <algorithm>

namespace muster {
namespace {

/// Tokens pass the tells that a pause skips, so a Drain has to know of it. The mailbox resumes first.
struct CountedPause {
    std::shared_ptr<Delivery::Port> port;
    OpenCount::Entry entry;
    std::shared_ptr<void> pause;
};

/// Stops further requests from `peer` while a reply waits. A gate without a session has one lane, which
/// the peer's own replies need.
Replies::Holds pause_requests(const Address& peer, DeliveryGate* gate, mail::Mailbox* mailbox,
                              Delivery::Port* port) {
    Replies::Holds holds;
    if (gate && gate->has_session()) holds.lane = gate->hold();
    if (mailbox)
        holds.mailbox = std::make_shared<CountedPause>(
            CountedPause{port->shared_from_this(), port->mailbox_pauses.open(), mailbox->pause(peer)});
    return holds;
}

/// The handler that forwarded the ask has run, whatever this node says.
std::string failure_after_forward(std::string_view payload) {
    const Error why = read_ask_failure(payload, {});
    return says_not_run(why.advice) ? ask_failure_payload(weaken_verdict(why)) : std::string{payload};
}

} // namespace

boost::asio::any_io_executor Delivery::Port::current_executor() const {
    const LoopMessaging* loop = loops.front().get();
    node.pass([&](const net::Runtime&, const Sender& sender) {
        if (const Outlet* const outlet = sender.outlet()) loop = &outlet->loop();
    });
    return loop->lasting_executor();
}

/// In a simulation, a busy worker's clock is ahead of its node's.
std::optional<Instant> Delivery::Port::now() const {
    std::optional<Instant> time;
    node.pass_as_leaf([&](const net::Runtime& runtime) {
        const Outlet* const outlet = node.sender->outlet();
        time = outlet ? outlet->now() : runtime.monotonic_now();
    });
    return time;
}

std::optional<std::chrono::milliseconds> Delivery::Port::time_left(const detail::AskTime& time) const {
    if (!time) return std::nullopt;
    const Duration left = time.deadline - now().value_or(time.deadline);
    return std::chrono::floor<std::chrono::milliseconds>(std::max(left, Duration{}));
}

namespace {

/// A shard's host or a topic makes an Origin for each tell that it puts into a mailbox. Tells come in runs,
/// so each thread remembers its last sender, and takes the lock of `tells` only for another one.
std::shared_ptr<mail::RunCount> count_of_sender(const std::shared_ptr<Delivery::Port>& node,
                                                mail::UnhandledTells& tells, const UniqueAddress& sender) {
    thread_local bool is_thread_ending = false; // a node may still run in the destructor of a static object
    struct LastSender {
        ~LastSender() { is_thread_ending = true; }

        std::weak_ptr<Delivery::Port> port;
        UniqueAddress address;
        std::shared_ptr<mail::RunCount> runs;
    };
    if (is_thread_ending) return tells.count_of(sender);
    thread_local LastSender last;
    if (last.port.owner_before(node) || node.owner_before(last.port) || last.address != sender) {
        last.runs = tells.count_of(sender);
        last.address = sender;
        last.port = node;
    }
    return last.runs;
}

} // namespace

std::shared_ptr<const mail::Origin> Delivery::Port::make_origin(const ReceivedTell& tell, Port* port) {
    if (!port) return mail::origin_of(tell, nullptr, nullptr);
    auto node = port->shared_from_this();
    auto runs = tell.from ? count_of_sender(node, port->unhandled_tells_, *tell.from) : nullptr;
    return mail::origin_of(tell, std::move(node), std::move(runs));
}

void Delivery::Port::find_origin(const ReceivedTell& tell) {
    const auto gate = reinterpret_cast<std::uintptr_t>(tell.gate ? tell.gate->get() : nullptr);
    auto& origin = origins_[SplitMix64(gate)() % origins_.size()];
    if (!origin || !origin->is_of(tell)) origin = make_origin(tell, this);
    last_origin_ = origin.get();
}

void Delivery::Port::forget_origins() noexcept {
    last_origin_ = nullptr;
    origins_ = {};
}

ActorAddress Delivery::sender() const {
    if (!tell_.sender_path) return {};
    const auto or_nobody = [](result<ActorAddress> made) { return made ? *std::move(made) : ActorAddress{}; };
    if (!tell_.from) return or_nobody(ActorAddress::parse(*tell_.sender_path));

    const SenderCache::Key key{*tell_.from, *tell_.sender_path};
    const bool is_used_once = wire::ends_with_number(key.text, tell_.ask);
    SenderCache* const cache = is_used_once ? nullptr : SenderCache::of_this_thread();
    if (const ActorAddress* const known = cache ? cache->find(key) : nullptr) return *known;

    const ReplyTarget target{tell_, port_};
    if (target.is_forwarded()) return or_nobody(ActorAddress::of(target.node(), target.path()));
    ActorAddress sender = detail::ActorAccess::of_or_nobody(*tell_.from, target.path());
    // What a via path means depends on whether the peer is a member, which changes.
    if (cache && !target.path().starts_with(via_path_front)) cache->offer(key, sender);
    return sender;
}

bool Delivery::is_question() const noexcept {
    return tell_.sender_path && awaits_answer(sender_path_of(tell_), tell_.ask);
}

std::optional<std::chrono::milliseconds> Delivery::time_left() const {
    return port_ ? port_->time_left(tell_.time) : std::nullopt;
}

TellResult Delivery::reply(std::string_view manifest, std::span<const std::byte> payload) const {
    return reply(Tell{.manifest = manifest, .payload = payload});
}

TellResult Delivery::reply(Tell answer) const {
    const ReplyTarget target{tell_, port_};
    if (!port_ || !target) return TellResult::NoRoute;
    answer.sender_path = path_;
    if (is_report(answer)) [[unlikely]]
        port_->count_answered_report();
    else if (wire::ask_number(target.path(), tell_.ask))
        answer.sender_path.reset(); // an asker reads it only to count reports
    answer.target_path = target.path();
    answer.ask = tell_.ask;
    std::string failure;
    if (target.is_forwarded() && answer.manifest == ask_failed_manifest) [[unlikely]] {
        failure = failure_after_forward(
            {reinterpret_cast<const char*>(answer.payload.data()), answer.payload.size()});
        answer.payload = payload_of(failure);
        answer.payload_owner = {};
    }
    wire::share_payload(tell_, answer);
    const auto pause = [this] {
        return pause_requests(tell_.from->address(), tell_.gate ? tell_.gate->get() : nullptr,
                              call_ ? call_->mailbox : nullptr, port_);
    };
    return port_->replies->send(target.node(), answer, {.pause = pause},
                                target.is_forwarded() ? nullptr : tell_.from);
}

void Delivery::fail(std::string_view why) const {
    if (!is_question()) return;
    const std::string said = ask_failure_payload(AskFailure::Failed, weaken_verdict(std::string{why}));
    static_cast<void>(reply(ask_failed_manifest, payload_of(said)));
}

void Delivery::fail_with(const Error& why) const {
    if (!is_question()) return;
    const std::string said = ask_failure_payload(why);
    static_cast<void>(reply(ask_failed_manifest, payload_of(said)));
}

Responder Delivery::responder() const {
    return port_ && is_question() ? Responder::State::of(tell_, path_, *port_) : Responder{};
}

detail::StartReply Delivery::start_reply() const {
    detail::StartReply start;
    if (call_) start.fallback = *call_->executor;
    if (port_)
        port_->node.pass([&](net::Runtime&, const Sender& sender) {
            const Outlet* const outlet = sender.outlet();
            const LoopMessaging& loop = outlet ? outlet->loop() : *port_->loops.front();
            if (!call_ || start.fallback == loop.executor()) start.fallback = loop.lasting_executor();
        });
    if (!start.fallback) start.fallback = boost::asio::system_executor{}; // a Dispatcher without a node

    const ReplyTarget target{tell_, port_};
    if (!port_ || !target) return start;
    detail::ReplyRoute route{port_->replies, target.node(), std::string{target.path()}, std::string{path_},
                             tell_.from->address()};
    if (tell_.gate) route.gate = *tell_.gate;
    if (call_) {
        route.mailbox = call_->mailbox->weak_from_this();
        route.port = port_->shared_from_this();
    }
    start.route = std::make_shared<detail::ReplyRoute>(std::move(route));
    return start;
}

void detail::StartReply::start(const Tell& answer, std::chrono::milliseconds timeout,
                               const Error& encoding_error, const Replies::Caller& caller) const {
    if (!route) return caller->complete(Error{Errc::not_found, "reply", "the tell has no sender", {}});
    if (encoding_error.code != Errc{}) {
        if (awaits_answer(route->target_path))
            route->replies->reject(route->to, route->target_path, AskFailure::Failed,
                                   encoding_error.message());
        return caller->complete(encoding_error);
    }
    Tell reply = answer;
    reply.target_path = route->target_path;
    reply.sender_path = route->sender_path;
    const auto pause = [this] {
        return pause_requests(route->peer, route->gate.get(), route->mailbox.lock().get(), route->port.get());
    };
    const Duration wait = std::clamp<std::chrono::milliseconds>(timeout, {}, setting_duration_max);
    route->replies->send(route->to, reply, {.timeout = wait, .pause = pause, .caller = caller});
}

} // namespace muster

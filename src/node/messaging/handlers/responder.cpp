// SPDX-License-Identifier: Apache-2.0
#include "responder_state.hpp"

#include "forwarding.hpp"
#include "node/messaging/sending/outlet.hpp"
#include "wire/report_paths.hpp"
#include <exception>

namespace muster {
namespace {

/// A Responder that an exception destroys waits this long, so that the asker gets the exception's text from
/// whoever catches it.
constexpr std::chrono::milliseconds unwinding_grace{50};

OpenCount::Entry count_if_of_handler(std::string_view path, Delivery::Port& port) noexcept {
    if (path.starts_with(shard_path_front) || is_service_path(path)) return nullptr;
    return port.handler_responders.open();
}

} // namespace

Responder Responder::State::of(const ReceivedTell& tell, std::string_view path, Delivery::Port& port) {
    if (!tell.from) {
        const auto asker = ActorAddress::parse(tell.sender_path.value_or(""));
        return asker ? of(*asker, path, port) : Responder{};
    }
    const ReplyTarget target{tell, &port};
    if (!target) return {};
    auto state = std::make_unique<State>();
    state->port = port.shared_from_this();
    state->entry = port.responders.open();
    state->handler_entry = count_if_of_handler(path, port);
    if (target.is_forwarded())
        state->origin = target.node();
    else
        state->peer = *tell.from;
    state->ask_path = target.path();
    state->time = tell.time;
    state->own_path = path;
    return Responder{state.release()};
}

Responder Responder::State::of(const ActorAddress& asker, std::string_view path, Delivery::Port& port) {
    if (!awaits_answer(asker.path())) return {};
    auto state = std::make_unique<State>();
    state->port = port.shared_from_this();
    state->entry = port.responders.open();
    state->handler_entry = count_if_of_handler(path, port);
    state->origin = asker.node();
    // As after a forward, the asker then accepts the reply from any member.
    const auto number = wire::ask_number(asker.path());
    state->ask_path = number ? std::string{wire::ask_path_front} + std::to_string(*number | forwarded_ask_bit)
                             : std::string{asker.path()};
    state->own_path = path;
    return Responder{state.release()};
}

TellResult Responder::State::reply(Tell answer) const {
    answer.target_path = ask_path;
    answer.sender_path = own_path.empty() ? std::nullopt : std::optional<std::string_view>{own_path};
    answer.ask = {};
    if (is_report(answer)) [[unlikely]]
        port->count_answered_report();
    return port->replies->send(node(), answer, {}, peer ? &*peer : nullptr);
}

void Responder::State::fail(const std::string& payload) const {
    static_cast<void>(reply({.manifest = ask_failed_manifest, .payload = payload_of(payload)}));
}

TellResult Responder::reply(const Tell& answer) {
    const std::unique_ptr<State> state{state_.exchange(nullptr)};
    return state ? state->reply(answer) : TellResult::NoRoute;
}

void Responder::fail(const Error& why) {
    if (const std::unique_ptr<State> state{state_.exchange(nullptr)}) state->fail(ask_failure_payload(why));
}

ActorAddress Responder::release() {
    const std::unique_ptr<State> state{state_.exchange(nullptr)};
    if (!state) return {};
    auto asker = ActorAddress::of(state->node(), state->ask_path);
    return asker ? *std::move(asker) : ActorAddress{};
}

std::optional<std::chrono::milliseconds> Responder::time_left() const {
    const State* const state = state_.load(std::memory_order_acquire);
    return state ? state->port->time_left(state->time) : std::nullopt;
}

void Responder::abandon(State* state) noexcept try {
    const std::shared_ptr<const State> owned{state};
    const auto fail = [owned] {
        owned->fail(ask_failure_payload(AskFailure::Failed, "its Responder was destroyed without a reply"));
    };
    const Delivery::Port& port = *owned->port;
    port.node.pass([&](net::Runtime& runtime, const Sender& sender) {
        runtime.metrics().counter("node.replies.abandoned").add();
        if (std::uncaught_exceptions() == 0) return fail();
        const Outlet* const outlet = sender.outlet();
        (outlet ? outlet->loop() : *port.loops.front()).call_after(unwinding_grace, fail).detach();
    });
} catch (const std::bad_alloc&) {
    return; // the ask times out
}

} // namespace muster

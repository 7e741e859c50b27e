// SPDX-License-Identifier: Apache-2.0
#include "forwarding.hpp"

#include "node/common/callbacks.hpp"
#include "wire/shared_payloads.hpp"
#include <algorithm>
#include <fmt/format.h>
#include <iterator>
#include <string>

namespace muster {
namespace {

Tell same_content(const ReceivedTell& tell) noexcept {
    return {.manifest = tell.manifest, .payload = tell.payload, .trace_context = tell.trace_context};
}

using ViaText = fmt::basic_memory_buffer<char, 512>;

/// Declares the shape of `tell` for the next node, if `message` has its content. Error: limit_reached.
result<std::uint8_t> relay_shape(const ReceivedTell& tell, const Tell& message, Delivery::Port& port) {
    const bool has_same_payload =
        (message.payload.data() == tell.payload.data() && message.payload.size() == tell.payload.size()) ||
        std::ranges::equal(message.payload, tell.payload);
    if (!tell.from || message.manifest != tell.manifest || !has_same_payload)
        return wire::detail::MessageSource::unknown_relay;
    return port.shapes->relay(tell.manifest, {tell.from, relay_of(tell)});
}

/// The relay travels as zeros before the hops, because a tell has no field for it.
void write_via_front(ViaText& text, std::uint8_t relay, std::uint32_t hops, const Delivery::Port& port) {
    const std::size_t zeros = relay == wire::detail::MessageSource::unknown_relay ? 0 : relay;
    fmt::format_to(std::back_inserter(text), "{}{}{:0>{}}{}/", port.self, via_path_front, "", zeros, hops);
}

void write_via_origin(ViaText& text, const ReceivedTell& tell, const ReplyTarget& origin,
                      const Delivery::Port& port) {
    const auto out = std::back_inserter(text);
    if (!origin || !origin.path().starts_with('/')) return; // other text would extend the address
    if (origin.is_forwarded()) {
        fmt::format_to(out, "{}", parse_via_path(wire::path_of(*tell.sender_path))->origin);
        return;
    }
    const auto ask = wire::ask_number(origin.path());
    // A non-member cannot check that an answer from a third node comes from a member.
    const bool is_direct = ask && port.is_member(*tell.from);
    if (!is_direct && awaits_answer(origin.path())) fmt::format_to(out, "{}{}0/", port.self, via_path_front);
    fmt::format_to(out, "{}", origin.node().to_string());
    if (is_direct)
        fmt::format_to(out, "{}{}", wire::ask_path_front, *ask | forwarded_ask_bit);
    else
        fmt::format_to(out, "{}", origin.path());
}

/// Counts a forward that was not sent. It fails an ask, and logs a tell, whose sender is not told.
Error drop_forward(const ReplyTarget& origin, const Delivery::Port& port, Counter& counter, Error why) {
    const bool is_ask = origin && awaits_answer(origin.path());
    port.node.pass([&](net::Runtime& runtime, const Sender&) {
        counter.add();
        if (!is_ask) runtime.log().warning("node.forward.dropped", {}, {{"error", why.message()}});
    });
    if (!is_ask) return why;

    AskFailure failure = AskFailure::Failed;
    if (why.code == Errc::limit_reached) failure = AskFailure::LimitReached;
    if (why.code == Errc::too_large) failure = AskFailure::TooLarge;
    port.replies->reject(origin.node(), origin.path(), failure, "cannot forward to " + why.message());
    return why;
}

result<void> send_forward(const Delivery& delivery, const ActorAddress& to, Tell message,
                          Delivery::Port& port) {
    const ReplyTarget origin{delivery.raw(), &port};
    if (origin.hops() >= forward_hops_max) {
        show_dead_letter_later(delivery, port);
        return drop_forward(origin, port, port.forwards_looped,
                            {Errc::limit_reached, to.to_string(),
                             fmt::format("the tell has reached the limit of {} hops", forward_hops_max)});
    }
    const auto relay = relay_shape(delivery.raw(), message, port);
    if (!relay)
        return drop_forward(origin, port, port.forwards_failed,
                            {relay.error().code, to.to_string(), relay.error().advice});
    ViaText sender;
    write_via_front(sender, *relay, origin.hops() + 1, port);
    write_via_origin(sender, delivery.raw(), origin, port);
    if (sender.size() - port.self.size() > ActorAddress::path_bytes_max)
        return drop_forward(
            origin, port, port.forwards_failed,
            {Errc::too_large, to.to_string(), "the sender's path is too long to be forwarded"});
    message.target_path = to.path();
    message.sender_path = std::string_view{sender.data(), sender.size()};
    message.time = delivery.raw().time;
    wire::share_payload(delivery.raw(), message);
    TellResult told = TellResult::NoRoute;
    port.node.pass([&](net::Runtime&, const Sender& transport) {
        told = transport.tell_actor(to, message);
        if (told == TellResult::Queued) port.forwards.add();
    });
    if (told == TellResult::Queued) return {};
    return drop_forward(origin, port, port.forwards_failed, tell_error(told, to.to_string()));
}

/// The via path keeps the asker from taking the reply for one that this node has written.
void relay_reply(const ReceivedTell& tell, const Address& to, Tell message, Delivery::Port& port) {
    const auto relay = relay_shape(tell, message, port);
    if (!relay)
        return port.replies->reject(to, message.target_path, AskFailure::LimitReached,
                                    "cannot forward the reply: " + relay.error().advice);
    ViaText sender;
    write_via_front(sender, *relay, 1, port);
    message.sender_path = std::string_view{sender.data(), sender.size()};
    port.replies->send(to, message, {});
}

} // namespace

/// The hook runs on the Runtime's thread, which a handler with a mailbox is not on.
void show_dead_letter_later(const Delivery& lost, Delivery::Port& port) {
    Tell borrowed = same_content(lost.raw());
    borrowed.target_path = lost.path();
    borrowed.sender_path = lost.raw().sender_path;
    const KeptTell view{borrowed};
    const UniqueAddress* const peer = lost.from();
    auto show = [node = port.shared_from_this(), kept = std::make_shared<const KeptTell>(view),
                 from = peer ? std::optional{*peer} : std::nullopt] {
        const Tell& tell = kept->view();
        const ReceivedTell received{.target_path = tell.target_path,
                                    .manifest = tell.manifest,
                                    .sender_path = tell.sender_path,
                                    .payload = tell.payload,
                                    .payload_owner = tell.payload_owner,
                                    .from = from ? &*from : nullptr,
                                    .trace_context = tell.trace_context};
        try {
            if (const auto handlers = node->handlers.lock())
                handlers->show_dead_letter(Delivery{received, tell.target_path, node.get()});
        } catch (...) {
            note_thrown(*node->node.gate, std::current_exception());
        }
    };
    port.node.call_after({}, std::move(show)).detach();
}

ReplyTarget::ReplyTarget(const ReceivedTell& tell, const Delivery::Port* port)
    : peer_(tell.from), path_(sender_path_of(tell)) {
    const auto via = parse_via_path(path_);
    if (!via) [[likely]]
        return;
    hops_ = via->hops;
    if (!peer_ || !port || !port->may_forward(*peer_)) return; // the claim has no effect
    path_ = wire::path_of(via->origin);
    auto address = Address::parse(via->origin.substr(0, via->origin.size() - path_.size()));
    if (address && !address->is_local())
        origin_ = *std::move(address);
    else
        path_ = {};
}

bool forward_to_origin(const ViaPath& target, const ReceivedTell& tell, Delivery::Port& port) {
    if (!tell.from || !port.may_forward(*tell.from)) return false;
    const auto to = ActorAddress::parse(target.origin);
    if (!to) return false;
    Tell message = same_content(tell);
    message.target_path = to->path();
    wire::share_payload(tell, message);
    // Both count their failures.
    if (awaits_answer(to->path()))
        relay_reply(tell, to->node(), message, port);
    else
        static_cast<void>(
            send_forward(Delivery{tell, port.own_path(tell.target_path), &port}, *to, message, port));
    return true;
}

result<void> Delivery::forward(const ActorAddress& to) const { return forward(to, same_content(tell_)); }

result<void> Delivery::forward(const ActorAddress& to, const Tell& message) const {
    const auto state = port_ ? port_->membership() : nullptr;
    if (!state) return Error{Errc::closed, to.to_string(), "no running node has received this tell"};
    const auto refuse = [&](Errc code, const char* advice) {
        return drop_forward(ReplyTarget{tell_, port_}, *port_, port_->forwards_failed,
                            {code, to.to_string(), advice});
    };
    if (!state->latest().has_member(state->self))
        return refuse(Errc::permission_denied, "only members may forward, and this node is not one");
    if (state->latest().find_all(to.node()).empty())
        return refuse(Errc::not_found, "no member has that address");
    return send_forward(*this, to, message, *port_);
}

} // namespace muster

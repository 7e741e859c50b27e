// SPDX-License-Identifier: Apache-2.0
#include "message_routes.hpp"

#include "association.hpp"
#include "cluster/protocol/bootstrap_messages.hpp"
#include <array>
#include <string>
#include <utility>

namespace muster::transport {

namespace {

constexpr bool is_answer(MessageLane lane) noexcept {
    return lane == MessageLane::Answer || lane == MessageLane::HeartbeatReply;
}

Dialling::Purpose purpose_of(const ClusterMessage& message) noexcept {
    if (std::holds_alternative<InitJoin>(message)) return Dialling::Purpose::Join;
    const auto* const probe = std::get_if<ClusterProbe>(&message);
    if (probe == nullptr) return Dialling::Purpose::Other;
    return probe->query && probe->query->wants_side ? Dialling::Purpose::SideProbe
                                                    : Dialling::Purpose::SeedContact;
}

LateMessage service_message(const wire::ServiceFrame& type, std::span<const std::byte> fields) {
    std::array<std::byte, wire::frame_header_bytes + 1> head{};
    *wire::put_frame_length(head.data(), 1 + fields.size()) = type.number;
    wire::EncodedMessage frame{.head = Slice::copy_of(head), .body = Slice::copy_of(fields)};
    auto encode_late = [frame = std::move(frame)](const wire::Agreement&) { return std::optional{frame}; };
    return {{.features = type.feature}, std::move(encode_late)};
}

} // namespace

std::shared_ptr<Association> MessageRoutes::way_to(const Destination& to, MessageLane lane,
                                                   std::string_view name, const ClusterMessage* answer) {
    Counters& counters = context_.counters;
    if (context_.stopping) {
        counters.messages_shutdown.add();
        return nullptr;
    }
    if (to.address ==
        context_.identity.address()) { // meant for a former incarnation: nothing is said to oneself
        counters.messages_other_incarnation.add();
        return nullptr;
    }
    const AnswerRoute route = is_answer(lane) ? answer_route(to.address) : AnswerRoute::Send;
    if (route == AnswerRoute::Later && answer) {
        wait_for_place(to, *answer);
        return nullptr;
    }
    if (route != AnswerRoute::Send && route != AnswerRoute::DialOnce) {
        counters.messages_stranger.add();
        return nullptr;
    }
    auto association = table_.get(to.address);
    if (!association) {
        counters.messages_no_route.add();
        context_.log().warning("transport.message.no_route", to.address.to_string(),
                               {{"message", std::string{name}}});
    }
    return association;
}

/// If the answer needs a new connection, this also tells the association to make only one attempt to
/// connect.
AnswerRoute MessageRoutes::answer_route(const Address& to) {
    std::shared_ptr<Association> there = table_.find(to);
    StrangerDials::Asked asked;
    asked.connected = there && there->state() != Association::State::Idle;
    asked.acquainted = asked.connected || context_.reporter.acquainted(to);
    asked.asking = asked.acquainted || acceptor_.hears_from(to);
    const AnswerRoute route = context_.stranger_dials.route(asked);
    if (route == AnswerRoute::DialOnce) {
        if (!there) there = table_.get(to);
        if (there) there->dial_once();
    }
    return route;
}

void MessageRoutes::wait_for_place(const Destination& to, const ClusterMessage& answer) {
    const Instant now = context_.now();
    while (!waiting_.empty() && waiting_.front().expires <= now) {
        waiting_.pop_front();
        context_.counters.messages_stranger.add();
    }
    if (waiting_.size() == waiting_max)
        context_.counters.messages_stranger.add();
    else
        waiting_.push_back({to, answer, now + waiting_time_max});
}

void MessageRoutes::stranger_dial_ended() {
    context_.stranger_dials.end();
    if (waiting_.empty() || std::exchange(resumes_, true)) return;
    // Posted, since the association that calls this is about to change its state.
    context_.runtime.post([weak = context_.weak_from_this(), this] {
        if (const auto context = weak.lock()) send_waiting();
    });
}

void MessageRoutes::send_waiting() {
    resumes_ = false;
    while (!waiting_.empty() && (context_.stranger_dials.has_place() || context_.stopping)) {
        const Waiting next = std::move(waiting_.front());
        waiting_.pop_front();
        if (next.expires > context_.now())
            send(next.to, next.answer);
        else
            context_.counters.messages_stranger.add();
    }
}

std::optional<wire::EncodedMessage>
MessageRoutes::encode(const ClusterMessage& message, const wire::Agreement& agreement, const Address& to) {
    auto encoded = wire::encode_message(message, envelopes_, context_.options.frame_bytes_max, agreement);
    if (encoded) return std::move(*encoded);
    context_.counters.messages_encoding.add();
    context_.log().error("transport.message.not_encoded", to.to_string(),
                         {{"message", std::string{name_of(message)}}, {"error", encoded.error().message()}});
    return std::nullopt;
}

void MessageRoutes::send(const Destination& to, const ClusterMessage& message) {
    const MessageLane lane = lane_of(message);
    const auto association = way_to(to, lane, name_of(message), &message);
    if (!association) return;
    association->dial_for(purpose_of(message));
    if (!wire::has_brief_form(message) && wire::agreed_by_all.meets(wire::needs_of(message))) {
        // The peer is not known yet, and need not be when all peers get the same bytes.
        auto encoded = encode(message, wire::agreed_by_all, to.address);
        if (!encoded) return;
        if (encoded->same_for_all) return association->send(to.uid, lane, std::move(*encoded));
    }
    auto encode_late = [this, message, at = to.address](const wire::Agreement& agreement) {
        return encode(message, agreement, at);
    };
    association->send(to.uid, lane, LateMessage{wire::needs_of(message), std::move(encode_late)});
}

void MessageRoutes::send(const Destination& to, MessageLane lane, std::string_view name,
                         LateMessage message) {
    if (const auto association = way_to(to, lane, name, nullptr))
        association->send(to.uid, lane, std::move(message));
}

bool MessageRoutes::has_open_link(const UniqueAddress& peer, std::uint64_t feature) {
    const std::shared_ptr<Association> association = table_.find(peer.address());
    LiveLink* const link = association ? association->dialler().link().get() : nullptr;
    return link != nullptr && link->is_open() && link->peer() == peer &&
           link->link().about().agreement.meets({.features = feature});
}

bool MessageRoutes::send_frame(const wire::ServiceFrame& frame, const UniqueAddress& to,
                               std::span<const std::byte> fields) {
    if (!frame.may_dial && !has_open_link(to, frame.feature)) return false;
    const bool can_wait = frame.queue == wire::ServiceFrame::Queue::Background;
    send(to, can_wait ? MessageLane::Background : MessageLane::Membership, frame.name,
         service_message(frame, fields));
    return true;
}

} // namespace muster::transport

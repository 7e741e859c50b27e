// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The way of this node's membership messages to the associations.
#include "association_table.hpp"
#include "transport/connecting/acceptor.hpp"
#include "transport/link/answer_route.hpp"
#include "transport/link/message_queue.hpp"
#include "wire/envelope.hpp"
#include "wire/service_frames.hpp"
#include <chrono>
#include <deque>
#include <memory>
#include <muster/cluster/protocol/messages.hpp>
#include <muster/time.hpp>
#include <optional>
#include <string_view>

namespace muster::transport {

/// Decides whether and through which association a message goes out, and encodes it. Counts dropped messages.
/// Answers to strangers wait for one of the limited connections for these. So of a hundred nodes that join at
/// once each gets its answer, and none has to ask again after its time-out. Runtime's thread.
class MessageRoutes {
public:
    MessageRoutes(Context& context, AssociationTable& table, const Acceptor& acceptor) noexcept
        : context_(context), table_(table), acceptor_(acceptor) {}

    void send(const Destination& to, const ClusterMessage& message);
    /// Sends a message that is encoded only once the peer is connected, for the version agreed with it.
    void send(const Destination& to, MessageLane lane, std::string_view name, LateMessage message);
    /// As TransportControl::send_frame(), and the result is final.
    bool send_frame(const wire::ServiceFrame& frame, const UniqueAddress& to,
                    std::span<const std::byte> fields);
    /// A connection for an answer to a stranger has been made or has failed, so the next one may begin.
    void stranger_dial_ended();

private:
    struct Waiting {
        Destination to;
        ClusterMessage answer;
        Instant expires;
    };
    static constexpr std::size_t waiting_max = 4096;
    /// After that time a joiner has asked again.
    static constexpr std::chrono::milliseconds waiting_time_max{2000};

    void wait_for_place(const Destination& to, const ClusterMessage& answer);
    void send_waiting();
    /// Null when nothing may be sent there now. `answer`: the message, which may wait if it is an answer.
    std::shared_ptr<Association> way_to(const Destination& to, MessageLane lane, std::string_view name,
                                        const ClusterMessage* answer);
    bool has_open_link(const UniqueAddress& peer, std::uint64_t feature);
    AnswerRoute answer_route(const Address& to);
    std::optional<wire::EncodedMessage> encode(const ClusterMessage& message,
                                               const wire::Agreement& agreement, const Address& to);

    Context& context_;
    AssociationTable& table_;
    const Acceptor& acceptor_;
    wire::EnvelopeEncoder envelopes_;
    std::deque<Waiting> waiting_;
    bool resumes_ = false; // send_waiting() is posted
};

} // namespace muster::transport

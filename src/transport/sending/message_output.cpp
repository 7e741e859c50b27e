// SPDX-License-Identifier: Apache-2.0
#include "message_output.hpp"

#include "base/mutants.hpp"

namespace muster::transport {
namespace {

/// Keeps the parts of one send below the system's limit (IOV_MAX).
constexpr std::size_t messages_per_send_max = 256;

std::optional<wire::EncodedMessage> encoded_for(const wire::Agreement& agreement, OutgoingMessage message,
                                                const UniqueAddress& peer, Context& context) {
    if (auto* encoded = std::get_if<wire::EncodedMessage>(&message)) return std::move(*encoded);
    auto& late = std::get<LateMessage>(message);
    if (agreement.meets(late.needs)) return late.encode(agreement);
    context.counters.messages_unknown_to_peer.add();
    context.reporter.report(event::FeaturesMissing{peer, late.needs.features & ~agreement.features});
    return std::nullopt;
}

} // namespace

std::size_t collect_messages(Context& context, MessageQueue& messages, const UniqueAddress& peer,
                             const wire::Agreement& agreement, SendBatch& batch) {
    if (messages.empty()) return 0;
    context.counters.messages_expired.add(messages.expire(context.now()));
    std::size_t count = 0;
    while (count < messages_per_send_max) {
        std::optional<QueuedMessage> message = messages.pop();
        if (!message) break;
        if (message->to && *message->to != peer.uid() && !MUSTER_MUTANT(uid_not_compared)) {
            context.counters.messages_other_incarnation.add();
            continue;
        }
        auto encoded = encoded_for(agreement, std::move(message->message), peer, context);
        if (!encoded) continue;
        ++count;
        batch.add(std::move(encoded->head));
        batch.add(std::move(encoded->body));
    }
    return count;
}

} // namespace muster::transport

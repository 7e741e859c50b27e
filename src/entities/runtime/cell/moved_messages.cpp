// SPDX-License-Identifier: Apache-2.0
#include "moved_messages.hpp"

#include "wire/declaration.hpp"
#include <fmt/format.h>
#include <muster/node/dispatcher.hpp>
#include <string>

namespace muster::sharding {
namespace {

/// Empty for a message that has no handler, such as muster's own.
std::string mark_of_this_host(const ActorContext& context, std::string_view manifest, bool is_ask) {
    const detail::ActorHandler* const handler = context.find(manifest);
    if (!handler) return {};
    const UniqueAddress self = context.node.snapshot().self();
    return encode_record(MovedFrom{self.address().to_string(), self.uid().value,
                                   context.message_shapes.of_message(*handler),
                                   is_ask ? context.message_shapes.of_reply(*handler) : std::string{}});
}

/// `misfit` is about `type`, and has the field as its subject.
void refuse_moved(const ActorContext& context, std::string_view key, const EntityLetter& letter,
                  const MovedFrom& mark, const wire::detail::MessageType& type, const Error& misfit) {
    const auto address = Address::parse(mark.host);
    const UniqueAddress first_host = address ? UniqueAddress{*address, Uid{mark.uid}} : UniqueAddress{};
    const Error why{Errc::mismatch,
                    {},
                    fmt::format("{} ({} moved from {}, read on {}): {}", misfit.subject,
                                wire::Declaration::name_of(type), first_host.address().host_port(),
                                context.node.snapshot().self().address().host_port(), misfit.advice)};
    context.report(Trouble::Rejected, key, letter.manifest, why);

    const ReceivedTell lost{.target_path = context.message_path,
                            .manifest = letter.manifest,
                            .payload = payload_of(letter.payload),
                            .from = &first_host,
                            .trace_context = payload_of(letter.trace_context)};
    detail::DeliveryShapes::refuse(context.node.delivery(lost, context.message_path),
                                   context.responder(letter.asker), why);
}

} // namespace

void mark_as_moved(const ActorContext& context, EntityLetter& letter) {
    if (letter.source == EntityLetter::Source::Sender && letter.moved_from.empty())
        letter.moved_from = mark_of_this_host(context, letter.manifest, !letter.asker.empty());
}

void mark_as_moved(const ActorContext& context, TimerRecord& timer) {
    if (timer.moved_from.empty()) timer.moved_from = mark_of_this_host(context, timer.manifest, false);
}

bool admits_moved(const ActorContext& context, std::string_view key, const detail::ActorHandler& handler,
                  const EntityLetter& letter) {
    const auto mark = decode_record<MovedFrom>(letter.moved_from);
    if (!mark) return true; // as a shape that cannot be parsed
    const detail::ActorMessageType& types = context.type.messages[context.index_of(handler)];
    if (const auto fit = context.message_shapes.fit_of_message(handler, mark->shape); !fit) {
        refuse_moved(context, key, letter, *mark, *types.message, fit.error());
        return false;
    }
    if (const auto fit = context.message_shapes.fit_of_reply(handler, mark->reply_shape); !fit) {
        refuse_moved(context, key, letter, *mark, *types.reply, fit.error());
        return false;
    }
    return true;
}

} // namespace muster::sharding

// SPDX-License-Identifier: Apache-2.0
#include "declared_messages.hpp"

#include <utility>

namespace muster::sharding {
namespace {

/// No manifest has this byte, which is not UTF-8.
constexpr char declared_key_separator = '\xff';

} // namespace

DeclaredMessages::DeclaredMessages(wire::detail::ShapeCheck& shapes, std::string_view type_name,
                                   std::span<const detail::ActorMessageType> messages)
    : shapes_(shapes) {
    uses_.reserve(messages.size());
    for (const detail::ActorMessageType& one : messages) {
        std::string key{type_name};
        key.append(1, declared_key_separator).append(one.manifest);
        Uses& uses = uses_.emplace_back();
        uses.message = make_use(*one.message, key, one.manifest, false);
        if (one.reply) uses.reply = make_use(*one.reply, key + declared_key_separator, "reply", true);
    }
}

wire::detail::MessageUse DeclaredMessages::make_use(const wire::detail::MessageType& type, std::string key,
                                                    std::string_view root, bool is_reply) {
    const std::string& kept = keys_.emplace_back(std::move(key));
    return {.type = &shapes_.alias(type, kept), .key = kept, .root = root, .is_read_by_peer = is_reply};
}

result<void> DeclaredMessages::declare() const {
    for (const Uses& uses : uses_) {
        if (auto declared = shapes_.declare(uses.message); !declared) return declared;
        if (!uses.reply.type) continue;
        if (auto declared = shapes_.declare(uses.reply); !declared) return declared;
    }
    return {};
}

} // namespace muster::sharding

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// DeclaredMessages checks the messages of one type of Actors against their senders' shapes
/// (internals/actors.md, Shapes).
///
/// Each host and proxy declares all messages and replies of the type when it starts. A host also checks its
/// reply against the asker's declaration, so an ask whose reply could not be read does not run.
#include <deque>
#include <muster/node/dispatcher.hpp>
#include <muster/sharding/actor/base.hpp>
#include <muster/wire/detail/shape_check.hpp>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace muster::sharding {

/// Any thread.
class DeclaredMessages {
public:
    /// `shapes` must outlive it.
    DeclaredMessages(wire::detail::ShapeCheck& shapes, std::string_view type_name,
                     std::span<const detail::ActorMessageType> messages);
    DeclaredMessages(const DeclaredMessages&) = delete;
    DeclaredMessages& operator=(const DeclaredMessages&) = delete;

    /// Error: limit_reached.
    result<void> declare() const;
    /// `handler` is the index of the message. After false, it is a dead letter and its ask has failed.
    bool admits(std::size_t handler, const Delivery& message, bool is_ask) const {
        const Uses& uses = uses_[handler];
        return admits(uses.message, message) && (!is_ask || !uses.reply.type || admits(uses.reply, message));
    }

private:
    struct Uses {
        wire::detail::MessageUse message;
        wire::detail::MessageUse reply; ///< has no type if the reply is void
    };

    bool admits(const wire::detail::MessageUse& use, const Delivery& message) const {
        return shapes_.fits_all(*use.type, use.naming) || detail::DeliveryShapes::admit(message, use);
    }
    wire::detail::MessageUse make_use(const wire::detail::MessageType& type, std::string key,
                                      std::string_view root, bool is_reply);

    wire::detail::ShapeCheck& shapes_;
    std::deque<std::string> keys_;
    std::vector<Uses> uses_;
};

} // namespace muster::sharding

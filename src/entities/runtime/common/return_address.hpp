// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ReturnAddress: where the reply to a waiting ask goes. It becomes a text only when the ask moves.
#include "node/node_internals.hpp"
#include "wire/ask_path_text.hpp"

namespace muster::sharding {

struct ReturnAddress {
    static ReturnAddress of(const Delivery& ask) {
        const ReceivedTell& tell = ask.raw();
        const auto number = wire::ask_number(wire::path_of(*tell.sender_path, tell.ask), tell.ask);
        if (!number || !ask.from()) return {ask.sender().to_string()};
        return {{}, *ask.from(), *number};
    }

    /// True for a tell.
    bool empty() const noexcept { return !peer && text.empty(); }
    std::size_t size() const noexcept { return text.size(); }
    /// Calls `use` with a Delivery to `path` that stands for the ask. Needs `peer`.
    template <class Use>
    auto as_delivery(const NodeInternals& node, std::string_view path, Use use) const {
        wire::AskPathText sender;
        const ReceivedTell ask{.sender_path = sender.write(wire::ask_path_front, number),
                               .from = &*peer,
                               .ask = sender.number()};
        return use(node.delivery(ask, path));
    }
    /// In a record it is a string.
    template <class Archive>
    friend void serialize_field(Archive& archive, ReturnAddress& address) {
        std::string printed;
        if (address.peer)
            printed = address.peer->address().to_string().append(wire::ask_path_front) +
                      std::to_string(address.number);
        archive&(address.peer ? printed : address.text);
    }

    std::string text{}; ///< of an ActorAddress, if there is no `peer`
    std::optional<UniqueAddress> peer{};
    std::uint64_t number = 0;
};

} // namespace muster::sharding

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What a Responder keeps of its ask.
#include "delivery_port.hpp"
#include <optional>
#include <string>

namespace muster {

struct Responder::State {
    /// As Delivery::responder(). `tell` is an ask.
    static Responder of(const ReceivedTell& tell, std::string_view path, Delivery::Port& port);
    /// As NodeInternals::responder().
    static Responder of(const ActorAddress& asker, std::string_view path, Delivery::Port& port);

    const Address& node() const noexcept { return peer ? peer->address() : origin; }
    TellResult reply(Tell answer) const;
    void fail(const std::string& payload) const;

    std::shared_ptr<Delivery::Port> port;
    OpenCount::Entry entry;            ///< in port->responders
    OpenCount::Entry handler_entry;    ///< in port->handler_responders, or null
    std::optional<UniqueAddress> peer; ///< the asking node, if the ask came straight from it
    Address origin;                    ///< the asking node otherwise
    std::string ask_path;
    std::string own_path;
    detail::AskTime time;
};

} // namespace muster

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// How CAF's nodes, actors, messages and exit reasons appear to muster.
#include <caf/actor_system.hpp>
#include <caf/mailbox_element.hpp>
#include <caf/node_id.hpp>
#include <muster/actor_address.hpp>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace caf_bridge {

/// A tell to an actor. Its payload is an Envelope.
inline constexpr std::string_view message_manifest = "caf.message";
/// A tell to an actor. Its payload is the id of an actor of the sending node, in decimal.
inline constexpr std::string_view link_manifest = "caf.link";
inline constexpr std::string_view unlink_manifest = "caf.unlink";
/// An ask whose payload is a published name. The reply is the actor's id in decimal, or empty.
inline constexpr std::string_view names_path = "/caf/names";

/// A URI with the incarnation's address and uid. CAF writes it into each actor handle that it serializes, so
/// a handle can be used on any member.
caf::node_id node_id_of(const muster::UniqueAddress& node);
/// Nothing for an id that node_id_of() has not made.
std::optional<muster::UniqueAddress> incarnation_of(const caf::node_id& node);

/// "/caf/ID" on that incarnation. CAF numbers actors anew in each process, so the uid is essential.
muster::ActorAddress address_of(const muster::UniqueAddress& node, caf::actor_id actor);
/// The inverse for a plain path. 0, which no actor has, for other paths.
caf::actor_id actor_id_of(std::string_view path) noexcept;
/// 0 if `decimal` is not a number.
caf::actor_id parse_actor_id(std::string_view decimal) noexcept;

/// A mailbox element as it travels.
struct Envelope {
    caf::message_id id;
    /// An actor of the sending node. If 0, `sender` is an actor of another node, or null.
    caf::actor_id sender_id = 0;
    caf::strong_actor_ptr sender;
    caf::mailbox_element::forwarding_stack stages;
    caf::message content;
};

/// Replaces the content of `bytes`.
caf::error encode_envelope(caf::actor_system& system, caf::mailbox_element& element,
                           std::vector<char>& bytes);
/// `unit` provides the proxies. After an error `envelope` has what could be read.
caf::error decode_envelope(caf::execution_unit& unit, std::span<const std::byte> bytes, Envelope& envelope);

/// Leaves out the reason's context if that cannot be serialized, or is too large for muster::ActorLife.
std::string encode_exit_reason(caf::actor_system& system, const caf::error& reason);
/// remote_link_unreachable for no bytes, and unknown for malformed ones.
caf::error decode_exit_reason(caf::execution_unit& unit, std::string_view bytes);

} // namespace caf_bridge

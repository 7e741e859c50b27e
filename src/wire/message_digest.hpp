// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The digest that tells a retry from another message. It is a stored format (internals/actors.md, Kept
/// replies).
///
/// Two builds may send the same request, and two builds may compare it. So a digest leaves out whatever they
/// can disagree on: the fields that only one of them has, the order of a set, map or hash table, and the
/// bytes of a specialised Serializer.
#include "shape.hpp"
#include <muster/wire/archive.hpp>

namespace muster::wire {

/// What this build knows of a message's type.
struct MessageReader {
    const Shape* shape = nullptr;      ///< never null
    void (*load)(IArchive&) = nullptr; ///< detail::load_and_discard; null if the shape is unknown
};

/// 16 bytes and 8 for each field, up to 512 KiB. Empty if the shape does not describe the message.
std::string digest_of_message(MessageReader reader, std::string_view message);

/// True only if `message` is certainly not the one that has `digest`. Either build may have made that.
bool is_other_message(std::string_view digest, MessageReader reader, std::string_view message);

} // namespace muster::wire

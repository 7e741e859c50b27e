// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The digest that tells a retry from another message. It is a stored format (internals/actors.md, Kept
/// replies).
///
/// Two builds may send the same request, and two builds may compare it. So a digest leaves out whatever they
/// can disagree on: the fields that only one of them has, and the order of a set, map or hash table. The
/// bytes of a specialised Serializer cannot be taken apart, so all of them count.
#include "shape.hpp"
#include <muster/wire/archive.hpp>

namespace muster::wire {

/// What this build knows of a message's type.
struct MessageReader {
    const Shape* shape = nullptr;      ///< never null
    void (*load)(IArchive&) = nullptr; ///< detail::load_and_discard; null if the shape is unknown
};

/// 16 bytes and 8 for each field, up to 512 KiB.
std::string digest_of_message(MessageReader reader, std::string_view message);

/// True if `message` differs from the one that has `digest` in anything that counts. Either build may have
/// made that digest.
bool is_other_message(std::string_view digest, MessageReader reader, std::string_view message);

} // namespace muster::wire

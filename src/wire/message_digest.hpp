// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The digest that tells a retry from another message. It is a stored format (internals/actors.md, Kept
/// replies).
///
/// Two builds may send the same request, and two builds may compare it. So a digest leaves out whatever they
/// can disagree on: the fields that only one of them has, the order of any container, and the bytes of a
/// specialised Serializer.
#include "shape.hpp"

namespace muster::wire {

/// `shape` is the reader's. At most 208 bytes, and empty if the shape does not describe the message.
/// `is_flat`: the message has a serialize(), holds no other object, and has no field that the reader lacks.
std::string digest_of_message(const Shape& shape, std::string_view message, bool is_flat);

/// True only if `message` is certainly not the one that has `digest`. Either build may have made that.
bool is_other_message(std::string_view digest, const Shape& shape, std::string_view message, bool is_flat);

} // namespace muster::wire

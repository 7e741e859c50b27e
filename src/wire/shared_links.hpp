// SPDX-License-Identifier: Apache-2.0
#pragma once
/// SharedLinks: which shared_ptrs of a state point to one object, and their place in its bytes
/// (internals/wire.md, Links).
#include "shape.hpp"
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace muster::wire {

/// The shared_ptrs that are not null are numbered from 0, in the order in which their bytes end.
struct SharedLinks {
    std::uint64_t pointers = 0;
    /// Each pointer to a shared object, and the first pointer to that object. Ascending. A reader may only
    /// compare the first pointers with each other, because links_of_field() leaves further bits in them.
    std::vector<std::pair<std::uint64_t, std::uint64_t>> firsts{};
    /// The value ends with fields that its writer has only kept, so a reader may find further pointers there.
    bool may_more_follow = false;
    /// Sums a hash of each linked pointer's number and *place*, which counts the optionals and pointers with
    /// a value that begin before it. A release that makes one of those a shared_ptr keeps the places. 0 if
    /// unknown.
    std::uint32_t places = 0;
};

/// Encodes the links of the value `bytes`.
std::string field_of_links(std::string_view bytes, const SharedLinks& links);
/// Nothing if `field` is malformed, and no links if it belongs to other bytes.
std::optional<SharedLinks> links_of_field(std::string_view bytes, std::string_view field);

/// Appends them to `bytes`, as a field that any reader skips. Nothing unless the root of `shape` is an
/// object.
std::optional<std::string> with_links(const Shape& shape, std::string_view bytes, const SharedLinks& links);

struct UnlinkedValue {
    std::string bytes{};
    SharedLinks links{}; ///< none if a node that does not know them has changed the value
};
/// Undoes with_links(). Nothing if `bytes` have no links.
std::optional<UnlinkedValue> without_links(const Shape& shape, std::string_view bytes);

} // namespace muster::wire

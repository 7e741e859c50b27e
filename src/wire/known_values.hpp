// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Compares encoded values by what a reader's shape knows of them (internals/actors.md, Unknown fields).
#include "value_parts.hpp"
#include <muster/hash.hpp>
#include <vector>

namespace muster::wire {

/// All that ValueParts reads of a value.
struct SplitValue {
    std::uint32_t version = 0;
    std::string_view head{};
    std::vector<ValuePart> parts{}; ///< of a map, its keys and values in turn
    std::string_view rest{};
};

/// Whether it is a number, an enum or a string, or a sequence of those. Such a value cannot gain fields.
bool is_plain(const Shape& shape, const Shape::Node& node) noexcept;

/// Nothing for a value that is plain, cannot be taken apart, or lies at Shape::depth_max.
std::optional<SplitValue> split_value(const Shape& shape, const Shape::Node& node, std::string_view bytes,
                                      std::size_t depth);

/// Leaves out the fields that a struct's shape lacks, and the order of sets and maps.
Hash128 known_digest(const Shape& shape, const Shape::Node& node, std::string_view bytes);

} // namespace muster::wire

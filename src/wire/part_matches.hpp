// SPDX-License-Identifier: Apache-2.0
#pragma once
/// PartMatches: which parts of two values of one node stand for each other (internals/actors.md, Unknown
/// fields).
#include "known_values.hpp"

namespace muster::wire {

struct PartMatches {
    static constexpr std::size_t none = SIZE_MAX;

    /// Each part stands for the one in its place.
    static PartMatches in_order(std::size_t parts);
    /// Fields go by their place, the entries of a map by their key, and other elements by their
    /// known_digest(). Equal elements of a sequence are told apart by their neighbours. O(n log n).
    static PartMatches of(const Shape& shape, const Shape::Node& node, const SplitValue& before,
                          const SplitValue& after);

    std::vector<std::size_t> sources{}; ///< for each later part, an earlier one or `none`
    /// Groups of equal earlier elements of which only some remain. Nothing tells which ones those are.
    std::vector<std::vector<std::size_t>> thinned{};
    /// The earlier elements of a sequence that are gone, and between whose neighbours stands a new one.
    /// Ascending.
    std::vector<std::size_t> replaced{};
};

} // namespace muster::wire

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What one node of the model knows about the members.
#include <cstddef>
#include <cstdint>

namespace muster::vote_model {

inline constexpr std::size_t nodes_max = 5;

/// A set of nodes. Node 0 has the lowest address and is printed as "a".
using Mask = std::uint8_t;
constexpr Mask only(std::size_t node) noexcept { return static_cast<Mask>(1U << node); }
constexpr bool has(unsigned nodes, std::size_t node) noexcept { return (nodes >> node & 1U) != 0; }

enum class Status : std::uint8_t {
    Unknown,
    Joining, ///< or WeaklyUp
    Up,
    Leaving,
    Exiting,
    Down,    ///< or removed and still counted
    Settled, ///< removed and no longer counted
};

/// For each status after Unknown, the nodes that are known to have reached it. A merge is the bitwise or.
using View = std::uint32_t;

constexpr unsigned shift_of(Status status) noexcept {
    return (static_cast<unsigned>(status) - 1) * nodes_max;
}
constexpr View reached(unsigned nodes, Status status) noexcept { return nodes << shift_of(status); }
constexpr bool includes(View view, View part) noexcept { return (view | part) == view; }

/// `view` with `nodes` advanced to at least `status`. Down implies no earlier status, so that the view still
/// shows which version it came from.
constexpr View with(View view, unsigned nodes, Status status) noexcept {
    if (status == Status::Down) return view | reached(nodes, status);
    for (unsigned shift = 0; shift <= shift_of(status); shift += nodes_max) view |= nodes << shift;
    return view;
}

/// The nodes with a status from `first` to `last`.
constexpr Mask between(View view, Status first, Status last) noexcept {
    constexpr unsigned all = (1U << nodes_max) - 1;
    const auto at_least = [&](unsigned status) {
        if (status == 0) return all;
        const unsigned shift = shift_of(static_cast<Status>(status));
        return (view >> shift | (shift < shift_of(Status::Down) ? view >> shift_of(Status::Down) : 0)) & all;
    };
    return static_cast<Mask>(at_least(static_cast<unsigned>(first)) &
                             ~at_least(static_cast<unsigned>(last) + 1));
}
constexpr Mask having(View view, Status status) noexcept { return between(view, status, status); }
constexpr Mask downed(View view) noexcept { return between(view, Status::Down, Status::Settled); }
constexpr Mask staying(View view) noexcept { return between(view, Status::Joining, Status::Up); }
constexpr Mask downable(View view) noexcept { return between(view, Status::Joining, Status::Leaving); }

constexpr Status status_of(View view, std::size_t node) noexcept {
    unsigned status = static_cast<unsigned>(Status::Settled);
    while (status > 0 && !has(view >> shift_of(static_cast<Status>(status)), node)) --status;
    return static_cast<Status>(status);
}

/// Calls `visit` with every subset of `nodes`, the empty one included.
template <class Visit>
void for_each_subset(Mask nodes, Visit visit) {
    for (Mask subset = 0;; subset = static_cast<Mask>((subset - nodes) & nodes)) {
        visit(subset);
        if (subset == nodes) return;
    }
}

} // namespace muster::vote_model

// SPDX-License-Identifier: Apache-2.0
#include "vertex_cover.hpp"

#include <algorithm>
#include <bit>
#include <cstdint>
#include <utility>

namespace muster {
namespace {

using VertexSet = std::uint32_t;

/// Branch and bound for the largest independent set, which is the complement of a minimum cover.
VertexSet largest_independent_set(const std::vector<VertexSet>& neighbours, VertexSet best) {
    struct Branch {
        VertexSet taken;
        VertexSet open;
    };
    std::vector<Branch> branches{{0, (VertexSet{1} << neighbours.size()) - 1}};
    while (!branches.empty()) {
        const auto [taken, open] = branches.back();
        branches.pop_back();
        if (std::popcount(taken | open) <= std::popcount(best)) continue;
        if (open == 0) {
            best = taken;
            continue;
        }
        const auto vertex = static_cast<std::size_t>(std::countr_zero(open));
        const VertexSet bit = VertexSet{1} << vertex;
        // Leaving out a vertex with at most one open neighbour never gives a larger set.
        if (std::popcount(neighbours[vertex] & open) > 1) branches.push_back({taken, open & ~bit});
        branches.push_back({taken | bit, open & ~bit & ~neighbours[vertex]});
    }
    return best;
}

} // namespace

std::vector<bool> shrink_vertex_cover(const std::vector<std::vector<std::size_t>>& neighbours,
                                      std::vector<bool> cover) {
    for (std::size_t v = 0; v < cover.size(); ++v)
        if (std::ranges::all_of(neighbours[v], [&](std::size_t other) -> bool { return cover[other]; }))
            cover[v] = false;
    if (cover.size() > exact_cover_vertices_max) return cover;

    std::vector<VertexSet> masks(cover.size());
    VertexSet kept = 0;
    for (std::size_t v = 0; v < cover.size(); ++v) {
        for (const std::size_t other : neighbours[v]) masks[v] |= VertexSet{1} << other;
        if (!cover[v]) kept |= VertexSet{1} << v;
    }
    kept = largest_independent_set(masks, kept);
    for (std::size_t v = 0; v < cover.size(); ++v) cover[v] = ((kept >> v) & 1U) == 0;
    return cover;
}

} // namespace muster

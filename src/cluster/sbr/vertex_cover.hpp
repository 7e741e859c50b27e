// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Shrinks the set of members that are downed for broken links (protocol.md §15.4).
#include <cstddef>
#include <vector>

namespace muster {

/// Graphs up to this size are solved exactly.
inline constexpr std::size_t exact_cover_vertices_max = 24;

/// `neighbours[v]` lists the vertices that share an edge with v, and `cover` marks an end of every edge.
/// Returns a subset of `cover` from which no vertex can be dropped, or a minimum cover if that is smaller.
/// Ties leave out the vertices with the lowest numbers.
std::vector<bool> shrink_vertex_cover(const std::vector<std::vector<std::size_t>>& neighbours,
                                      std::vector<bool> cover);

} // namespace muster

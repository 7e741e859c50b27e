// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The refusal of a peer whose release is too old (protocol.md §5.9).
#include <cstdint>
#include <muster/wire/handshake.hpp>
#include <string>
#include <string_view>

namespace muster::wire {

constexpr bool is_old_release(std::uint64_t features) noexcept {
    return (features & features_required) != features_required;
}

/// What the operator of either node reads. `old_node` begins the sentence.
inline std::string old_release_advice(std::string_view old_node) {
    return std::string{old_node} +
           " runs a release before 0.15.0: upgrade every such node to 0.15.0 first, or restart the whole "
           "cluster";
}

} // namespace muster::wire

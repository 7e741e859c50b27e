// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The rules of valid metadata, and its text on the wire. *Pairs* are lines of `KEY=VALUE` in ascending order
/// of keys. An empty value removes its key.
#include <muster/error.hpp>
#include <muster/node/metadata.hpp>
#include <string>
#include <string_view>

namespace muster::metadata {

/// Of the pairs that lead from one valid state to another: all keys are replaced.
inline constexpr std::size_t pairs_bytes_max = 2 * (metadata_bytes_max + 2 * metadata_keys_max);

/// Errors: invalid_argument for a key or value, too_large beyond a limit.
result<void> check(const MemberMetadata& metadata);

/// The keys that differ. With an empty `before`, all of `after`.
std::string pairs_between(const MemberMetadata& before, const MemberMetadata& after);
/// Whether the syntax, the order, and each key and value are right.
bool are_valid_pairs(std::string_view pairs) noexcept;
/// `pairs` are valid. False, and nothing changes, if the result would exceed a limit.
[[nodiscard]] bool apply_pairs(std::string_view pairs, MemberMetadata& metadata);

} // namespace muster::metadata

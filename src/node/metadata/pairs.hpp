// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The rules of valid metadata, and its text on the wire. *Pairs* are lines of `KEY=VALUE` in ascending order
/// of keys. An empty value removes its key.
///
/// A node also stores metadata in this form, which is one block of memory where a map has two for each key.
/// A `state` is the pairs of all keys of valid metadata.
#include <muster/error.hpp>
#include <muster/node/metadata.hpp>
#include <string>
#include <string_view>

namespace muster::metadata {

/// Of the pairs that lead from one valid state to another: all keys are replaced.
inline constexpr std::size_t pairs_bytes_max = 2 * (metadata_bytes_max + 2 * metadata_keys_max);

/// Errors: invalid_argument for a key or value, too_large beyond a limit.
result<void> check(const MemberMetadata& metadata);

/// What the application gets as a MetadataChanged.
struct MemberState {
    UniqueAddress member;
    std::string state;
};

std::string to_pairs(const MemberMetadata& metadata);
MemberMetadata to_map(std::string_view state);
/// As to_map(), but reuses the memory of the keys that `metadata` already has.
void assign_state(MemberMetadata& metadata, std::string_view state);

/// The keys that differ between two states.
std::string pairs_between(std::string_view before, std::string_view after);
/// Whether the syntax, the order, and each key and value are right.
bool are_valid_pairs(std::string_view pairs) noexcept;
/// `pairs` are valid. False, and nothing changes, if the result would exceed a limit.
[[nodiscard]] bool apply_pairs(std::string_view pairs, std::string& state);
/// Applies the argument of set_metadata(). The errors are those of check(), and change nothing.
result<void> apply_changes(const MemberMetadata& changes, std::string& state);

} // namespace muster::metadata

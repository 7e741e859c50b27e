// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Member metadata: a few keys and values that a member shows to all others (guide/membership.md, Metadata).
#include <cstddef>
#include <functional>
#include <map>
#include <muster/address.hpp>
#include <string>

namespace muster {

/// A key has ASCII letters, digits and `.`, `_`, `-` or `/`. A value is UTF-8 without control characters.
/// Neither is empty.
using MemberMetadata = std::map<std::string, std::string, std::less<>>;

inline constexpr std::size_t metadata_keys_max = 32;
/// Of all keys and values of one member together.
inline constexpr std::size_t metadata_bytes_max = 1024;

/// The event of ClusterDaemonHandle::on_metadata.
struct MetadataChanged {
    UniqueAddress member;
    MemberMetadata metadata; ///< all that it has now; empty after its removal
};

} // namespace muster

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The bytes of the file electors.note (wire.md, Stored formats).
#include "cluster/protocol/elector_note.hpp"
#include <cstddef>
#include <cstdint>
#include <muster/error.hpp>
#include <span>
#include <vector>

namespace muster::wire {

/// Tells a file or folder from a copy of it. It lacks the device number, which may change at a reboot.
struct InodeIdentity {
    std::uint64_t number = 0;
    std::uint64_t birth_ns = 0; ///< since 1970; 0 on a file system without birth times

    bool operator==(const InodeIdentity&) const = default;
};

struct StoredNote {
    static constexpr std::size_t bytes_max = 16 * 1024 * 1024;

    InodeIdentity folder{};
    InodeIdentity file{}; ///< shows a note that was restored into its own folder
    ElectorNote note{};

    bool operator==(const StoredNote&) const = default;
};

std::vector<std::byte> encode_stored_note(const StoredNote& stored);
/// Errors have no subject: malformed, and not_supported for the format of a later release.
result<StoredNote> decode_stored_note(std::span<const std::byte> bytes);

} // namespace muster::wire

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What a voter keeps on disk about the electorate (protocol.md §5.15). It has no address and no ballot, and
/// is read only to bootstrap.
#include <cstddef>
#include <cstdint>
#include <muster/address.hpp>
#include <muster/cluster/protocol/messages.hpp>
#include <span>
#include <vector>

namespace muster {

struct ElectorNote {
    /// A node that accepts more decrees in one version goes on without a note.
    static constexpr std::size_t sets_max = 16;

    ClusterId cluster;
    std::uint64_t version = 0; ///< of the electorate
    /// The electors of that version, and those that each decree would leave which the node has accepted in
    /// it. There is at least one set, and each is sorted and not empty.
    std::vector<std::vector<Uid>> sets{};
    /// The uids in `sets` of the processes that have run with this note's folder; sorted.
    std::vector<Uid> own{};

    bool operator==(const ElectorNote&) const = default;
};

/// What the notes of the waiting nodes show about the cluster that most of them name.
struct NoteCount {
    ClusterId cluster{};
    std::size_t notes = 0;
    /// The electors of the newest notes that none of the notes owns. Empty if they own more than half of
    /// each set.
    std::vector<Uid> missing{};

    /// Whether that cluster cannot have gone on elsewhere, and no other can have been formed by `machines`.
    bool permits_bootstrap(std::size_t machines) const noexcept {
        return 2 * notes > machines && missing.empty();
    }
};

/// `notes` are those of different nodes.
NoteCount count_notes(std::span<const ElectorNote* const> notes);

} // namespace muster

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// One state of the search over restarts: the machines, their notes, and the versions that they refer to.
///
/// It has no uids. A version says of each elector whether it is the process that now runs on its machine, and
/// else whether that machine's note has its uid. So the states are finite, although histories are not.
#include "cluster/protocol/elector_note.hpp"
#include "deployment.hpp"
#include <array>
#include <cstdint>
#include <utility>

namespace muster::electorate_model {

struct Machines {
    static constexpr std::size_t size_max = 5;
    static constexpr std::size_t versions_max = 3;

    /// An index of `versions`.
    using Position = unsigned;
    static constexpr Position nowhere = 7;

    struct Version {
        unsigned cluster = 0;
        NodeSet electors = 0;
        NodeSet running = 0;  ///< the electors that have not ended
        NodeSet owned = 0;    ///< the ended electors whose uid is in their machine's note
        NodeSet accepted = 0; ///< the members that still hold this version, and have accepted the next
        bool is_chair_bound = false;
    };

    /// By cluster, and oldest first. A step may add one before forget_unused() runs.
    std::array<Version, versions_max + 1> versions{};
    Position count = 0;
    /// The version of each machine's member. A node without one waits for a cluster.
    std::array<Position, size_max> held{nowhere, nowhere, nowhere, nowhere, nowhere};
    /// The version of each machine's note.
    std::array<Position, size_max> noted{nowhere, nowhere, nowhere, nowhere, nowhere};
    NodeSet notes_next = 0; ///< the note also has the electors of the next version
    NodeSet named = 0;      ///< the note is on disk, and has the uid of the running process

    bool are_of_one_cluster(Position a, Position b) const noexcept {
        return a < count && b < count && versions[a].cluster == versions[b].cluster;
    }
    bool is_latest(Position version) const noexcept { return !are_of_one_cluster(version, version + 1); }
    /// Those of `machines` whose member holds `version`. With `nowhere`, those that wait.
    NodeSet holders(Position version, NodeSet machines) const;

    /// The process ends for any reason, and its successor waits.
    void restart(std::size_t machine);
    void delete_note(std::size_t machine);
    /// What the folder of a waiting node holds. It must have a note.
    ElectorNote note_of(std::size_t machine) const;
    static Uid uid_of(Position version, std::size_t machine) noexcept;

    void insert(Position position, const Version& version);
    /// Keeps the versions that a member or a note refers to, and the latest of each cluster with members.
    void forget_unused(NodeSet machines, bool has_folders);

    /// Equal only for equal states, of at most versions_max versions.
    using Key = std::pair<std::uint64_t, std::uint64_t>;
    Key key() const noexcept;
};

} // namespace muster::electorate_model

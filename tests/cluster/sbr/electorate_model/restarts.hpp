// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Visits every state that restarts, cuts, disk faults and bootstraps lead to (protocol.md §19.1).
///
/// A history has any length. Each version is one instance of Paxos, which chain.hpp checks, so a decree is
/// one step here. It may make any change, and nobody need learn of it. A restart stands for every end of a
/// process, also after a leave. A cut, a pause and a hung disk are steps that are not taken. Quorums, the
/// end of a quorum and the count of notes are the production code.
#include "deployment.hpp"
#include <cstdint>

namespace muster::electorate_model {

/// The rule that a search leaves out, to show that it is needed.
enum class RestartRule : std::uint8_t {
    None,
    RestStops,            ///< no unanimity if the electors that have ended may have decided
    ChairWaits,           ///< it decides alone only when its promise has run out, or its partner has ended
    PromiseExpires,       ///< the partner outlives the chair only while that promise lasts
    PromiseIsForVersion,  ///< the chair promises only for the version that it holds
    NoteBeforeAccept,     ///< while the note on disk has the uid of the running process
    LateNoteHasDecree,    ///< a note also has the decree that the node has accepted without waiting
    NoteNeverGoesBack,    ///< to an older version of its cluster
    NoEmptyNote,          ///< a version without electors is not noted
    NewestNoteCounts,     ///< the waiting nodes must own the electors of that note
    TieIsNotEnough,       ///< they must own more than half of them
    UidsCount,            ///< to run at an elector's address is not to own it
    NoteIsUsedOnce,       ///< it is erased before any bootstrap
    MostMachines,         ///< more than half of all machines have notes of one cluster
    OperatorDeletesNotes, ///< of the others, if at most half of the machines are made to bootstrap
};

struct RestartBounds {
    std::size_t machines = 3; ///< at most five
    std::size_t versions = 2; ///< to which members and notes refer at one time; at most three
    bool has_folders = false; ///< a machine without one is like one whose folder is emptied at each start
};

struct RestartResult {
    std::size_t states = 0;
    std::size_t unanimous_votes = 0;
    std::size_t bootstraps_beside_members = 0; ///< by notes, while a member of the old cluster runs
    /// The shortest way to a version with two successors, or to two clusters that can both go on. Empty if
    /// there is none.
    std::string counterexample;
};

RestartResult explore_restarts(const Deployment& deployment, const RestartBounds& bounds,
                               RestartRule dropped = RestartRule::None);

} // namespace muster::electorate_model

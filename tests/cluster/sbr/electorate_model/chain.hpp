// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Visits every state of the chain of versions, within bounds (protocol.md §19.1).
///
/// Any node may propose any verdict, join or leave, so no gossip is needed: the proposals include those of
/// every view, however old. Each phase of a vote is one step that reaches any set of nodes. Quorums,
/// acceptors and the application of a decree are the production code. Unanimity may stand in for any quorum,
/// as after an operator's Downs. restarts.hpp checks when it may do so without an operator.
#include "deployment.hpp"

namespace muster::electorate_model {

/// The rule or assumption that a search leaves out, to show that it is needed.
enum class Dropped : std::uint8_t {
    Nothing,
    SameVersion,        ///< a request counts only in its version
    QuorumBeforeDecree, ///< the electors before a decree choose it, not those after it
    CompleteFoundDecree,
    KeepPromise,
    FirstBallotIsAuthors,
    FirstBallotOnce,
    DownIsFinal,
    UnanimityAsksJoiners,
    LearnNothingFromEnded,
    NoOperatorDownsRunningNode,
};

struct ChainBounds {
    std::size_t electors = 3;
    std::size_t joiners = 0; ///< at most five nodes in all
    std::uint8_t votes = 2;
    std::uint8_t changes = 0;  ///< proposals of a join or leave, each of which may also drop a silent elector
    std::uint8_t ends = 0;     ///< members that unanimity no longer asks: restarted, Down or Exiting
    bool interleaves = false;  ///< other steps may come between the two phases of a vote
    bool ended_run_on = false; ///< an operator has downed them; only the others must then agree
};

struct ChainResult {
    std::size_t states = 0;
    std::uint64_t version_max = 0;
    /// The shortest way to two decrees for one version, or to two nodes that have downed each other. Empty if
    /// there is none.
    std::string counterexample;
};

ChainResult explore_chain(const Deployment& deployment, const ChainBounds& bounds,
                          Dropped dropped = Dropped::Nothing);

} // namespace muster::electorate_model

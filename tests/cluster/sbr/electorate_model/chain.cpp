// SPDX-License-Identifier: Apache-2.0
#include "chain.hpp"

#include "cluster/sbr/paxos.hpp"
#include "versions.hpp"
#include <algorithm>
#include <array>
#include <boost/unordered/unordered_flat_set.hpp>
#include <string_view>

namespace muster::electorate_model {
namespace {

constexpr std::uint8_t authors_ballot = 1;

struct Voter {
    VersionNumber version = 0;
    VersionNumber decree = 0; ///< accepted
    VersionNumber found = 0;  ///< by this node's phase 1
    std::uint8_t promised = 0;
    std::uint8_t accepted = 0;
    std::uint8_t ballot = 0;    ///< not 0: this node has completed phase 1
    std::uint8_t unanimous = 0; ///< the nodes that must all accept that ballot, in place of a quorum

    bool operator==(const Voter&) const = default;
};

struct ChainState {
    std::array<Voter, chain_nodes_max> voters{};
    std::uint8_t votes = 0;
    std::uint8_t changes = 0;
    std::uint8_t ended = 0;   ///< the nodes that are Down or Exiting in a gossip that all others have seen
    std::uint8_t stopped = 0; ///< those of them that no longer run; their messages may still arrive

    bool operator==(const ChainState&) const = default;
};
static_assert(std::has_unique_object_representations_v<ChainState>);

struct ChainStateHash {
    std::size_t operator()(const ChainState* state) const noexcept {
        return std::hash<std::string_view>{}({reinterpret_cast<const char*>(state), sizeof(ChainState)});
    }
};
struct ChainStateEqual {
    bool operator()(const ChainState* a, const ChainState* b) const noexcept { return *a == *b; }
};

/// A breadth-first search.
class ChainExplorer {
public:
    ChainExplorer(const Deployment& deployment, const ChainBounds& bounds, Dropped dropped)
        : bounds_(bounds), dropped_(dropped), nodes_(first_nodes(bounds.electors + bounds.joiners)),
          versions_(deployment, first_nodes(bounds.electors)) {}

    ChainResult run() && {
        visit({});
        for (; current_ < states_.size() && result_.counterexample.empty(); ++current_) {
            const ChainState& state = states_[current_];
            for (const std::size_t node : each_of(nodes_ & ~NodeSet{state.stopped})) {
                learn(state, node);
                end(state, node);
                if (state.votes < bounds_.votes) begin_vote(state, node);
                if (state.voters[node].ballot != 0) propose(state, node);
            }
        }
        result_.states = states_.size();
        return std::move(result_);
    }

private:
    bool drops(Dropped rule) const noexcept { return dropped_ == rule; }

    // --- steps

    void learn(const ChainState& state, std::size_t node) {
        const bool hears_ended = has(state.ended, node) || drops(Dropped::LearnNothingFromEnded);
        const ElectorateId& own = versions_[state.voters[node].version].electorate->id;
        for (const std::size_t from : each_of(hears_ended ? nodes_ : nodes_ & ~NodeSet{state.ended})) {
            // An announcement of any earlier version may still be in flight.
            for (VersionNumber sent = state.voters[from].version; versions_[sent].electorate->id > own;
                 sent = versions_[sent].parent) {
                ChainState next = state;
                next.voters[node] = {.version = sent};
                visit(next);
            }
        }
    }

    /// A node ends while it runs only after a decree has said so.
    void end(const ChainState& state, std::size_t node) {
        if (has(state.ended, node) || each_of(state.ended).size() == bounds_.ends) return;
        const bool is_decreed = std::ranges::any_of(state.voters, [&](const Voter& voter) {
            return has(versions_[voter.version].down | versions_[voter.version].leaving, node);
        });
        ChainState next = state;
        next.ended |= static_cast<std::uint8_t>(only(node));
        if (!is_decreed && !bounds_.ended_run_on && !drops(Dropped::NoOperatorDownsRunningNode)) {
            next.stopped |= static_cast<std::uint8_t>(only(node));
            next.voters[node] = {.version = state.voters[node].version};
        }
        visit(next);
    }

    void begin_vote(ChainState state, std::size_t proposer) {
        ++state.votes;
        Voter& self = state.voters[proposer];
        self.found = 0;
        self.unanimous = 0;
        prepare(state, proposer);
        const bool may_lack_quorum = bounds_.ends != 0 || versions_[self.version].quorums.none();
        if (!may_lack_quorum || has(state.ended, proposer)) return;

        const NodeSet asked = drops(Dropped::UnanimityAsksJoiners) ? versions_[self.version].voting : nodes_;
        self.unanimous = static_cast<std::uint8_t>((asked | only(proposer)) & ~NodeSet{state.ended});
        prepare(state, proposer);
    }

    /// A promise that completes no phase 1 only makes its acceptor refuse, which is like a lost message.
    void prepare(const ChainState& state, std::size_t proposer) {
        const Voter& self = state.voters[proposer];
        const bool is_author =
            versions_[self.version].author == proposer || drops(Dropped::FirstBallotIsAuthors);
        if (is_author && (self.promised == 0 || drops(Dropped::FirstBallotOnce))) {
            ChainState next = state;
            next.voters[proposer].ballot = authors_ballot;
            propose(next, proposer);
        }
        const auto ballot = static_cast<std::uint8_t>(authors_ballot + state.votes);
        for (const NodeSet others : subsets_of(listeners(state, proposer))) {
            if (!suffice(self, others | only(proposer), self.version)) continue;
            ChainState next = state;
            next.voters[proposer].found = promise(next, others | only(proposer), ballot);
            next.voters[proposer].ballot = ballot;
            bounds_.interleaves ? visit(next) : propose(next, proposer);
        }
    }

    void propose(ChainState state, std::size_t proposer) {
        const Voter& self = state.voters[proposer];
        if (self.found != 0 && !drops(Dropped::CompleteFoundDecree))
            return send_accept(state, proposer, self.found);

        const Version& version = versions_[self.version];
        const auto send = [&](ElectorStatus status, NodeSet nodes, NodeSet erased) {
            send_accept(state, proposer, versions_.after(self.version, {proposer, status, nodes, erased}));
        };
        for (const NodeSet victims : subsets_of(nodes_ & ~version.down & ~only(proposer)))
            if (victims != 0) send(ElectorStatus::Down, victims, 0);

        if (state.changes++ == bounds_.changes) return;
        const NodeSet released = version.leaving | (drops(Dropped::DownIsFinal) ? 0 : version.down);
        for (const std::size_t node : each_of(nodes_ & ~released)) {
            const ElectorStatus status =
                has(version.voting, node) ? ElectorStatus::Leaving : ElectorStatus::Voting;
            send(status, only(node), 0);
            for (const std::size_t silent : each_of(version.voting & ~only(node) & ~only(proposer)))
                send(status, only(node), only(silent));
        }
    }

    void send_accept(ChainState state, std::size_t proposer, VersionNumber decree) {
        const NodeSet asked = listeners(state, proposer);
        Voter& self = state.voters[proposer];
        const Voter proposal = self;
        self.found = self.ballot = self.unanimous = 0;
        if (!accept(self, proposal.ballot, decree)) return;

        for (const NodeSet others : subsets_of(asked)) {
            ChainState next = state;
            const auto accepts = [&](std::size_t node) {
                return accept(next.voters[node], proposal.ballot, decree);
            };
            if (!std::ranges::all_of(each_of(others), accepts)) continue;
            visit(next); // the replies are lost

            const VersionNumber counted = drops(Dropped::QuorumBeforeDecree) ? decree : proposal.version;
            if (!suffice(proposal, others | only(proposer), counted)) continue;
            next.voters[proposer] = {.version = decree};
            visit(next);
        }
    }

    // --- rules

    /// The other nodes that `proposer` asks, and that would answer it.
    NodeSet listeners(const ChainState& state, std::size_t proposer) const {
        const Voter& self = state.voters[proposer];
        if (has(versions_[self.version].down, proposer)) return 0;
        NodeSet asked = self.unanimous != 0 ? self.unanimous : versions_[self.version].voting;
        asked &= ~only(proposer) & ~NodeSet{state.stopped};
        if (has(state.ended, proposer)) asked &= state.ended;
        for (const std::size_t node : each_of(asked))
            if (state.voters[node].version != self.version && !drops(Dropped::SameVersion))
                asked &= ~only(node);
        return asked;
    }

    bool suffice(const Voter& proposer, NodeSet voters, VersionNumber version) const {
        return proposer.unanimous != 0 ? voters == proposer.unanimous : versions_[version].quorums[voters];
    }

    /// Returns the accepted decree with the highest ballot.
    static VersionNumber promise(ChainState& state, NodeSet nodes, std::uint8_t ballot) {
        Voter highest;
        for (const std::size_t node : each_of(nodes)) {
            Voter& voter = state.voters[node];
            Acceptor acceptor{.promised = {voter.promised, 0}};
            acceptor.prepare({ballot, 0});
            voter.promised = static_cast<std::uint8_t>(acceptor.promised.round);
            if (voter.accepted > highest.accepted) highest = voter;
        }
        return highest.decree;
    }

    bool accept(Voter& voter, std::uint8_t ballot, VersionNumber decree) const {
        Acceptor acceptor{.promised = {drops(Dropped::KeepPromise) ? 0U : voter.promised, 0}};
        if (!acceptor.accept({ballot, 0}, {})) return false;
        voter.promised = static_cast<std::uint8_t>(acceptor.promised.round);
        voter.accepted = static_cast<std::uint8_t>(acceptor.accepted.round);
        voter.decree = decree;
        return true;
    }

    // --- the search

    /// After the last vote only the versions matter, so many states are one.
    void forget_finished_votes(ChainState& state) const {
        if (state.votes < bounds_.votes || std::ranges::any_of(state.voters, &Voter::ballot)) return;
        state.changes = 0;
        for (Voter& voter : state.voters) voter = {.version = voter.version};
    }

    void visit(ChainState state) {
        forget_finished_votes(state);
        if (known_.contains(&state)) return;
        known_.insert(&states_.emplace_back(state));
        parents_.push_back(current_);

        for (const Voter& voter : state.voters)
            result_.version_max =
                std::max(result_.version_max, versions_[voter.version].electorate->id.version);
        if (const std::string_view broken = violation(state);
            !broken.empty() && result_.counterexample.empty())
            result_.counterexample = std::string(broken) + path_to(states_.size() - 1);
    }

    std::string_view violation(const ChainState& state) const {
        const NodeSet staying =
            drops(Dropped::NoOperatorDownsRunningNode) ? nodes_ : nodes_ & ~NodeSet{state.ended};
        for (const std::size_t a : each_of(staying)) {
            for (const std::size_t b : each_of(staying & first_nodes(a))) {
                const VersionNumber at_a = state.voters[a].version;
                const VersionNumber at_b = state.voters[b].version;
                if (!versions_.are_on_one_chain(at_a, at_b)) return "two decrees";
                const NodeSet both = only(a) | only(b);
                if ((versions_[at_a].down & both) == only(b) && (versions_[at_b].down & both) == only(a))
                    return "mutual Downs";
            }
        }
        return {};
    }

    std::string path_to(std::size_t position) const {
        std::string path;
        for (; position != 0; position = parents_[position]) {
            const ChainState& state = states_[position];
            std::string line = "\n  ended=" + names_of(state.ended);
            for (const std::size_t node : each_of(nodes_)) {
                const Voter& voter = state.voters[node];
                line += "; " + names_of(only(node)) + " " + versions_.describe(voter.version);
                if (voter.decree != 0) line += " accepted " + versions_.describe(voter.decree);
            }
            path.insert(0, line);
        }
        return path;
    }

    ChainBounds bounds_;
    Dropped dropped_;
    NodeSet nodes_;
    Versions versions_;
    std::deque<ChainState> states_;
    std::vector<std::size_t> parents_; ///< positions in states_
    boost::unordered_flat_set<const ChainState*, ChainStateHash, ChainStateEqual> known_;
    std::size_t current_ = 0;
    ChainResult result_;
};

} // namespace

ChainResult explore_chain(const Deployment& deployment, const ChainBounds& bounds, Dropped dropped) {
    return ChainExplorer{deployment, bounds, dropped}.run();
}

} // namespace muster::electorate_model

// SPDX-License-Identifier: Apache-2.0
#include "restarts.hpp"

#include "base/ensure.hpp"
#include "cluster/sbr/electorate.hpp"
#include "machines.hpp"
#include <algorithm>
#include <bitset>
#include <boost/unordered/unordered_flat_set.hpp>
#include <deque>

namespace muster::electorate_model {
namespace {

using Position = Machines::Position;

/// What the production rules say about one set of electors. The bits are indexed by a NodeSet.
struct ElectorRules {
    std::bitset<only(Machines::size_max)> is_quorum;
    std::bitset<only(Machines::size_max)> may_have_decided;
    NodeSet chair = 0; ///< of two electors, the one that is a quorum alone
    NodeSet partner = 0;
};

ElectorRules rules_of(NodeSet electors, const Deployment& deployment) {
    ElectorRules rules;
    if (electors == 0) return rules;
    SbrModel model{address_of(A), "default"};
    model.count_downed();
    model.set_electorate(electorate_of(electors, A));
    for (const NodeSet some : subsets_of(electors)) {
        rules.is_quorum[some] = is_quorum_of(model.electorate(), some, deployment);
        rules.may_have_decided[some] = may_have_decided(*deployment.strategy, model, addresses_of(some));
        if (rules.is_quorum[some] && each_of(some).size() == 1 && each_of(electors).size() == 2)
            rules.chair = some;
    }
    if (rules.chair != 0) rules.partner = electors & ~rules.chair;
    return rules;
}

/// A breadth-first search.
class RestartExplorer {
public:
    RestartExplorer(const Deployment& deployment, const RestartBounds& bounds, RestartRule dropped)
        : bounds_(bounds), dropped_(dropped), all_(first_nodes(bounds.machines)) {
        MUSTER_ENSURE(bounds.machines <= Machines::size_max && bounds.versions <= Machines::versions_max,
                      "a state fits its key");
        for (const NodeSet electors : subsets_of(all_)) rules_.push_back(rules_of(electors, deployment));
    }

    RestartResult run() && {
        visit({}, {});
        for (; !open_.empty() && result_.counterexample.empty(); open_.pop_front(), ++current_) {
            const Machines& state = open_.front();
            const NodeSet waiting = state.holders(Machines::nowhere, all_);
            for (const std::size_t machine : each_of(all_ & ~waiting)) act_as_member(state, machine);
            for (const std::size_t machine : each_of(waiting)) act_while_waiting(state, machine);
            for (Position version = 0; version < state.count; ++version) {
                promise(state, version);
                vote(state, version);
            }
            for (const NodeSet some : subsets_of(waiting))
                if (some != 0) bootstrap(state, some, waiting);
        }
        result_.states = steps_.size();
        return std::move(result_);
    }

private:
    struct Step {
        NodeSet subject = 0;
        const char* verb = "";
        NodeSet object = 0;
        std::uint32_t previous = 0; ///< an index of steps_
    };

    bool drops(RestartRule rule) const noexcept { return dropped_ == rule; }

    // --- single machines

    void act_as_member(const Machines& state, std::size_t machine) {
        const Position held = state.held[machine];
        Machines next = state;
        next.restart(machine);
        visit(next, {only(machine), "restarts"});

        if (!state.is_latest(held)) {
            next = state;
            next.versions[held].accepted &= ~only(machine);
            ++next.held[machine];
            visit(next, {only(machine), "learns of", state.versions[held + 1].electors});
        }
        if (!bounds_.has_folders) return;

        next = state;
        write_note(next, machine);
        visit(next, {only(machine), "notes", state.versions[held].electors});

        // The first write of a process omits its uid. A full disk erases all of the note, but the next write
        // brings it back. If the process ends before that, its successor takes the step of losing the note.
        if (!has(state.named, machine)) return;
        next = state;
        next.named &= ~only(machine);
        visit(next, {only(machine), "has no note on disk with its uid"});
    }

    void act_while_waiting(const Machines& state, std::size_t machine) {
        for (Position version = 0; version < state.count; ++version) {
            if (state.holders(version, all_) == 0) continue;
            Machines next = state;
            next.held[machine] = version;
            visit(next, {only(machine), "joins", state.holders(version, all_)});
        }
        if (state.noted[machine] == Machines::nowhere) return;
        Machines next = state;
        next.delete_note(machine);
        visit(next, {only(machine), "loses its note"});
    }

    void write_note(Machines& state, std::size_t machine) const {
        const Position held = state.held[machine];
        const Machines::Version& version = state.versions[held];
        if (version.electors == 0 && !drops(RestartRule::NoEmptyNote)) return;
        if (!state.are_of_one_cluster(state.noted[machine], held)) state.delete_note(machine);
        const bool goes_back = state.noted[machine] != Machines::nowhere && state.noted[machine] > held;
        if (goes_back && !drops(RestartRule::NoteNeverGoesBack)) return;

        if (std::exchange(state.noted[machine], held) != held) state.notes_next &= ~only(machine);
        if (!drops(RestartRule::LateNoteHasDecree) || has(state.named, machine))
            state.notes_next |= version.accepted & only(machine);

        // A note keeps only the uids that are in its sets. Versions before it no longer count.
        const Machines::Version& last = state.versions[held + (has(state.notes_next, machine) ? 1 : 0)];
        state.named &= ~only(machine);
        state.named |= (version.running | last.running) & only(machine);
        for (Position other = 0; other < state.count; ++other)
            if (!has(version.owned | last.owned, machine) ||
                (other < held && !drops(RestartRule::NewestNoteCounts)))
                state.versions[other].owned &= ~only(machine);
    }

    // --- votes

    void promise(const Machines& state, Position position) {
        const Machines::Version& version = state.versions[position];
        const ElectorRules& rules = rules_[version.electors];
        if (rules.chair == 0) return;
        Machines next = state;
        next.versions[position].is_chair_bound = !version.is_chair_bound;
        if (version.is_chair_bound) return visit(next, {rules.chair, "is no longer bound"});

        // A chair that has chosen a decree alone holds the next version at once.
        const bool is_in_version = state.holders(position, rules.chair) != 0 &&
                                   (state.is_latest(position) || (version.accepted & rules.partner) != 0);
        if (version.running == version.electors && state.holders(position, rules.partner) != 0 &&
            (is_in_version || drops(RestartRule::PromiseIsForVersion)))
            visit(next, {rules.chair, "promises to wait for", rules.partner});
    }

    void vote(const Machines& state, Position position) {
        const Machines::Version& version = state.versions[position];
        const NodeSet holders = state.holders(position, all_);
        if (state.is_latest(position))
            for (const NodeSet voters : subsets_of(holders & version.running))
                if (are_just_enough(version, voters)) choose(state, position, voters, "choose");

        // Unanimity needs each running elector, but no joiner: the proposer may not know of it. A decree that
        // an elector has accepted would be completed instead.
        const bool lacks_quorum = !rules_[version.electors].is_quorum[version.running];
        if (holders == 0 || (version.running & ~holders) != 0 || version.accepted != 0 || !lacks_quorum ||
            !permits_unanimity(version))
            return;
        ++result_.unanimous_votes;
        const NodeSet voters = version.running != 0 ? version.running : holders;
        if (state.is_latest(position)) return choose(state, position, voters, "choose by unanimity");
        fail("two decrees", {voters, "replace by unanimity the successor of", version.electors});
    }

    /// Further voters would only know more.
    bool are_just_enough(const Machines::Version& version, NodeSet voters) const {
        if (version.is_chair_bound && version.running == version.electors && !drops(RestartRule::ChairWaits))
            return voters == version.electors;
        const ElectorRules& rules = rules_[version.electors];
        return rules.is_quorum[voters] && std::ranges::none_of(each_of(voters), [&](std::size_t voter) {
                   return rules.is_quorum[voters & ~only(voter)];
               });
    }

    bool permits_unanimity(const Machines::Version& version) const {
        if (drops(RestartRule::RestStops)) return true;
        const ElectorRules& rules = rules_[version.electors];
        if (rules.chair != 0 && version.running == rules.partner &&
            (version.is_chair_bound || drops(RestartRule::PromiseExpires)))
            return true;
        return version.electors != 0 && !rules.may_have_decided[version.electors & ~version.running];
    }

    /// A successor may take the place of the elector at its address in one decree.
    void choose(const Machines& state, Position position, NodeSet voters, const char* verb) {
        const Machines::Version& version = state.versions[position];
        NodeSet members = 0;
        for (const std::size_t machine : each_of(all_))
            if (state.are_of_one_cluster(state.held[machine], position)) members |= only(machine);

        for (const NodeSet kept : subsets_of(version.electors)) {
            for (const NodeSet added : subsets_of(members & ~version.running & ~kept)) {
                if (kept == version.electors && added == 0) continue;
                Machines next = state;
                next.insert(position + 1, {.cluster = version.cluster,
                                           .electors = kept | added,
                                           .running = (kept & version.running) | added,
                                           .owned = kept & version.owned});
                next.versions[position].accepted = voters;
                if (!drops(RestartRule::NoteBeforeAccept))
                    for (const std::size_t voter : each_of(voters & state.named)) write_note(next, voter);
                visit(next, {voters, verb, kept | added});
            }
        }
    }

    // --- bootstraps

    /// An operator makes `some` bootstrap only while no member runs. All machines together need no operator.
    void bootstrap(Machines state, NodeSet some, NodeSet waiting) {
        const bool is_by_notes = permit_bootstrap(state, some);
        if (!is_by_notes && waiting != all_) return;
        if (waiting != all_) ++result_.bootstraps_beside_members;

        NodeSet without_note = drops(RestartRule::NoteIsUsedOnce) ? 0 : some;
        if (!is_by_notes && 2 * each_of(some).size() <= bounds_.machines &&
            !drops(RestartRule::OperatorDeletesNotes))
            without_note = all_;
        for (const std::size_t machine : each_of(without_note)) state.delete_note(machine);

        const unsigned cluster = state.count == 0 ? 0 : state.versions[state.count - 1].cluster + 1;
        for (const std::size_t first : each_of(some)) {
            Machines next = state;
            next.insert(state.count, {.cluster = cluster, .electors = only(first), .running = only(first)});
            next.held[first] = state.count;
            visit(next, {some, is_by_notes ? "bootstrap by their notes on" : "bootstrap on", only(first)});
        }
    }

    /// A dropped rule falsifies the notes, so that the production code can still count them.
    bool permit_bootstrap(Machines state, NodeSet some) const {
        if (drops(RestartRule::UidsCount))
            for (Machines::Version& version : state.versions) version.owned = version.electors;

        std::vector<ElectorNote> notes;
        for (const std::size_t machine : each_of(some)) {
            if (state.noted[machine] == Machines::nowhere) continue;
            ElectorNote& note = notes.emplace_back(state.note_of(machine));
            if (drops(RestartRule::NewestNoteCounts)) note.version = state.count - note.version;
            // The chair of two electors wins the tie if its partner does not count.
            for (std::vector<Uid>& set : note.sets)
                if (drops(RestartRule::TieIsNotEnough) && set.size() == 2) set.pop_back();
        }
        std::vector<const ElectorNote*> handed(notes.size());
        std::ranges::transform(notes, handed.begin(), [](const ElectorNote& note) { return &note; });
        return count_notes(handed).permits_bootstrap(drops(RestartRule::MostMachines) ? 1 : bounds_.machines);
    }

    // --- the search

    void visit(Machines state, Step step) {
        state.forget_unused(all_, bounds_.has_folders);
        if (clusters_that_can_go_on(state) > 1) return fail("two clusters", step);
        if (state.count > bounds_.versions || !known_.insert(state.key()).second) return;
        step.previous = current_;
        steps_.push_back(step);
        open_.push_back(state);
    }

    std::size_t clusters_that_can_go_on(const Machines& state) const {
        std::size_t found = 0;
        for (Position position = 0; position < state.count; ++position) {
            const Machines::Version& version = state.versions[position];
            if (!state.is_latest(position) || version.running == 0) continue;
            if (rules_[version.electors].is_quorum[version.running] || permits_unanimity(version)) ++found;
        }
        return found;
    }

    void fail(const std::string& violation, const Step& last) {
        if (!result_.counterexample.empty()) return;
        const auto line_of = [](const Step& step) {
            return "\n  " + names_of(step.subject) + " " + step.verb + " " + names_of(step.object);
        };
        std::string path = line_of(last);
        for (std::uint32_t index = current_; index != 0; index = steps_[index].previous)
            path.insert(0, line_of(steps_[index]));
        result_.counterexample = violation + path;
    }

    RestartBounds bounds_;
    RestartRule dropped_;
    NodeSet all_;
    std::vector<ElectorRules> rules_; ///< by the electors
    boost::unordered_flat_set<Machines::Key> known_;
    std::deque<Step> steps_; ///< the one that first led to each state
    std::deque<Machines> open_;
    std::uint32_t current_ = 0; ///< the index in steps_ of the first open state
    RestartResult result_;
};

} // namespace

RestartResult explore_restarts(const Deployment& deployment, const RestartBounds& bounds,
                               RestartRule dropped) {
    return RestartExplorer{deployment, bounds, dropped}.run();
}

} // namespace muster::electorate_model

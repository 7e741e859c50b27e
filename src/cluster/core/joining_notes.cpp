// SPDX-License-Identifier: Apache-2.0
// The part of Joining that acts on the survey of notes (protocol.md §5.15).
#include "joining.hpp"

#include "base/sorted_vector.hpp"
#include "listed.hpp"
#include <algorithm>
#include <string>
#include <utility>

namespace muster {
namespace {

/// After an attempt by notes that has failed.
constexpr Duration attempt_by_notes_interval = std::chrono::seconds{5};
/// Every node asks the collector, which sends a note with more electors only to a node that collects too.
constexpr std::size_t small_note_max = 16;

} // namespace

void Joining::keep_notes(std::shared_ptr<NoteKeeper> notes) noexcept {
    notes_ = std::move(notes);
    quorum_.keep_notes(notes_.get());
}

bool Joining::takes_part_in_survey() const {
    const ClusterSettings& settings = core_.settings();
    return settings.voting && settings.bootstrap && needs_quorum() && is_disk_ready();
}

std::size_t Joining::machines(Instant now) const {
    return expects_all() ? survey_->listed_voters(now) : core_.settings().bootstrap_expect.value_or(0);
}

bool Joining::withholds_commit(Instant now) const {
    return !is_disk_ready() || is_held(now) || (!expects_all() && discovery_veto() != nullptr);
}

bool Joining::could_bootstrap_without_notes(Instant now) const {
    if (withholds_commit(now)) return false;
    if (expects_all()) return survey_->do_all_wait(nodes_that_must_confirm(now), now);
    const bool do_seeds_wait = survey_->do_all_wait(listed_nodes_, now);
    // A node that is no seed collects only beside seeds of 0.15.0, and does not hear of the other nodes.
    if (do_seeds_wait && !sorted_contains(listed_nodes_, core_.self().address())) return true;
    const bool has_proposer = process_->kind() == SeedChoice::FirstSeed || do_seeds_wait ||
                              survey_->do_all_wait(process_->nodes_at({seeds_.addresses.data(), 1}), now);
    return has_proposer && survey_->waiting_voters(now) >= machines(now);
}

void Joining::tick_notes(Instant now, Effects& out) {
    if (!survey_->is_wanted(now) || !takes_part_in_survey() || listed_nodes_.empty()) return;
    survey_->set_listed(listed_nodes_, now);
    if (forced_) next_attempt_by_notes_ = now + attempt_by_notes_interval;
    const bool is_free = survey_->is_collector(now) && !forced_ && !quorum_.supports(BootstrapRule::Forced);
    const bool erases = is_free && could_bootstrap_without_notes(now);
    survey_->ask(seeds_.deployment, erases, now, out);
    if (erases && notes_) notes_->discard();
    if (!is_free || erases || now < next_attempt_by_notes_ || discovery_veto() != nullptr || !may_force() ||
        !survey_->count(true, now).permits_bootstrap(machines(now)))
        return;
    noted_nodes_ = survey_->nodes_with_notes(now);
    begin_forced(survey_->silent_nodes(now), {.takes_voters = false, .machines = machines(now)}, now);
}

void Joining::on_note_query(const ClusterProbe& m, Instant now) {
    const NoteQuery query = m.query ? m.query->notes : NoteQuery::None;
    if (m.claim.deployment != seeds_.deployment && query == NoteQuery::Erase &&
        !process_->is_seed(m.from.address()))
        return;
    if (query == NoteQuery::Collect) {
        survey_->on_wanted(now);
        survey_->on_candidate(m.from.address(), now);
    }
    // A forced attempt may count on the note.
    if (query == NoteQuery::Erase && notes_ && !forced_ && !quorum_.supports(BootstrapRule::Forced))
        notes_->discard();
}

void Joining::add_note_report(const ClusterProbe& m, ClusterInfoDetail& detail) const {
    if (m.query->notes == NoteQuery::None || !process_) return;
    // It would not commit to an ordinary attempt, so the others must keep their notes.
    if (withholds_commit(driven_at_) && detail.standing == JoinStanding::Waiting)
        detail.standing = JoinStanding::JoinsOnly;
    if (!takes_part_in_survey() || discovery_veto() != nullptr) return;

    const std::shared_ptr<const ElectorNote> note = notes_ ? notes_->note_for(m.from) : nullptr;
    const bool is_sent =
        note && (m.query->notes == NoteQuery::Report || note->sets.front().size() <= small_note_max);
    detail.notes = is_sent ? NoteReport{*note, notes_->has_waited()} : NoteReport{};
}

void Joining::explain_notes(JoinWait& wait, Instant now) const {
    if (notes_ && notes_->is_stuck()) {
        wait.reason = "this node cannot read or erase its note, so it joins a cluster but forms none";
        wait.advice = "repair the disk of state-directory; cluster.note.failed in the log has the cause";
        return;
    }
    const bool lacks_nodes = wait.cause == JoinWaitCause::TooFewNodes ||
                             std::ranges::any_of(wait.nodes, &BootstrapHold::is_silent);
    if (!lacks_nodes || !survey_->is_wanted(now)) return;
    const NoteCount notes = survey_->count(false, now);
    if (notes.permits_bootstrap(machines(now))) {
        wait.reason += "; the notes of a majority permit a cluster once each of those nodes has waited";
        if (notes_) wait.reason += " for " + std::to_string(notes_->wait() / std::chrono::seconds{1}) + " s";
        wait.advice.clear();
    } else if (2 * notes.notes > machines(now)) {
        wait.reason += "; by the newest note a silent node may hold the deciding vote (uid " +
                       listed(notes.missing, [](Uid uid) { return std::to_string(uid.value); }) + ')';
    }
}

} // namespace muster

// SPDX-License-Identifier: Apache-2.0
#include "note_keeper.hpp"

#include "base/ensure.hpp"
#include "base/sorted_vector.hpp"
#include <algorithm>
#include <string>
#include <utility>

namespace muster {
namespace {

constexpr Duration note_erase_interval = std::chrono::seconds{1};
constexpr Duration note_rewrite_interval = std::chrono::seconds{10};
constexpr Duration note_job_hangs_after = std::chrono::seconds{5};
/// A bootstrap that needs this node waits so long for the read.
constexpr Duration note_read_max = std::chrono::seconds{30};

std::vector<Uid> elector_uids(const SbrElectorate& electorate) {
    std::vector<Uid> uids;
    for (const ElectorateEntry& entry : electorate.entries)
        if (entry.status == ElectorStatus::Voting) uids.push_back(entry.node.uid());
    return sorted_unique(std::move(uids));
}

} // namespace

// --- the disk

NoteKeeper::Job NoteKeeper::next_job(Instant now, Effects& out) {
    started_at_ = started_at_.value_or(now);
    has_waited_ = now - *started_at_ >= options_.wait;
    if (job_ != Job::None) {
        if (now - job_began_ < note_job_hangs_after) return Job::None;
        warn("the disk does not answer", now, out);
        is_read_overdue_ = job_ == Job::Read && now - job_began_ >= note_read_max;
        return Job::None;
    }

    job_began_ = now;
    if (!is_read_)
        job_ = Job::Read;
    else if (must_erase_ || (may_be_on_disk_ && (!note_ || handed_to_)))
        job_ = now >= next_erase_ ? Job::Erase : Job::None;
    else if (is_dirty_ && note_ && !handed_to_ && now >= next_write_)
        job_ = begin_write();
    return job_;
}

NoteKeeper::Job NoteKeeper::begin_write() {
    written_ = *note_;
    const bool owns_self = sorted_contains(written_.own, self_);
    if (!is_disk_proven_) sorted_erase(written_.own, self_);
    is_dirty_ = owns_self && !is_disk_proven_;
    may_be_on_disk_ = true;
    may_own_self_ = may_own_self_ || (owns_self && is_disk_proven_);
    return Job::Write;
}

void NoteKeeper::on_read(result<std::optional<ElectorNote>> read, Instant now, Effects& out) {
    MUSTER_ENSURE(std::exchange(job_, Job::None) == Job::Read, "a note is read once, before any other job");
    is_read_ = true;
    has_trouble_ = is_read_overdue_ = false;
    if (!read) warn(read.error().message(), now, out);
    is_unreadable_ = is_unreadable_ || !read;
    may_be_on_disk_ = !read || read->has_value();
    must_erase_ = may_be_on_disk_ && is_unreadable_;
    if (!may_be_on_disk_ || is_unreadable_ || !options_.keeps_note) return;
    // It is written again, so that no other node erases its note for a bootstrap that this disk would block.
    replace_note(std::make_shared<const ElectorNote>(std::move(**read)));
    update();
}

void NoteKeeper::on_stored(const result<void>& stored, Instant now, Effects& out) {
    const Job ended = std::exchange(job_, Job::None);
    MUSTER_ENSURE(ended == Job::Write || ended == Job::Erase, "only a job that has begun ends");
    if (stored) {
        is_disk_proven_ = ended == Job::Write;
        may_be_on_disk_ = ended == Job::Write;
        may_own_self_ = ended == Job::Write && sorted_contains(written_.own, self_);
        must_erase_ = has_trouble_ = is_unreadable_ = was_bypassed_ = false;
        return bypassed_at_.reset();
    }

    warn(stored.error().message(), now, out);
    is_disk_proven_ = false;
    is_dirty_ = true;
    must_erase_ = may_be_on_disk_;
    if (ended == Job::Write)
        next_write_ = now + note_rewrite_interval;
    else
        next_erase_ = now + note_erase_interval;
}

void NoteKeeper::warn(std::string cause, Instant now, Effects& out) {
    has_trouble_ = true;
    if (now < next_warning_) return;
    next_warning_ = now + std::chrono::minutes{1};
    const char* const effect = may_own_self_
                                   ? "this node accepts no decree until its note is written or erased"
                                   : "this node may be missing from a bootstrap by notes";
    out.emplace_back(effect::Log{
        LogLevel::Warning, "cluster.note.failed", {}, {{"reason", std::move(cause)}, {"effect", effect}}});
}

// --- a member

void NoteKeeper::on_member(Uid self, ClusterId cluster) {
    if (cluster_ || cluster == ClusterId{}) return;
    self_ = self;
    cluster_ = cluster;
    if (std::exchange(handed_to_, std::nullopt)) replace_note(nullptr);
    update();
}

void NoteKeeper::stop_keeping() {
    options_.keeps_note = false;
    replace_note(nullptr);
}

void NoteKeeper::on_version(SbrElectoratePtr electorate) {
    was_bypassed_ = was_bypassed_ || holds_up_vote();
    electorate_ = std::move(electorate);
    accepted_.clear();
    may_be_suspended_ = has_refused_ = false;
    update();
}

bool NoteKeeper::may_accept(const SbrDecree& decree) {
    const std::vector<Uid> electors = elector_uids(electorate_->after(decree));
    if (!electors.empty() && accepted_.size() <= ElectorNote::sets_max) sorted_insert(accepted_, electors);
    may_be_suspended_ = may_be_suspended_ || !decree.is_in_force;
    update();
    has_refused_ = is_behind();
    return !has_refused_;
}

bool NoteKeeper::take_defeat(Instant now) noexcept {
    if (!was_bypassed_) return false;
    bypassed_at_ = bypassed_at_.value_or(now);
    if (now - *bypassed_at_ < options_.patience) return false;
    was_bypassed_ = false;
    bypassed_at_.reset();
    return true;
}

void NoteKeeper::update() {
    if (!options_.keeps_note || !cluster_ || !electorate_) return;
    // Without an electorate, quorums follow from statuses, of which a note knows nothing.
    if (may_be_suspended_ || (!electorate_->is_in_force && electorate_->id.version != 0))
        return replace_note(nullptr);

    ElectorNote next{*cluster_, electorate_->id.version, accepted_, {self_}};
    if (const std::vector<Uid> electors = elector_uids(*electorate_); !electors.empty())
        sorted_insert(next.sets, electors);
    if (next.sets.empty()) return;
    if (note_ && note_->cluster == next.cluster) {
        if (note_->version > next.version) return;
        if (note_->version == next.version)
            for (const std::vector<Uid>& electors : note_->sets) sorted_insert(next.sets, electors);
        for (const Uid uid : note_->own) sorted_insert(next.own, uid);
    }
    if (next.sets.size() > ElectorNote::sets_max) return replace_note(nullptr);

    std::erase_if(next.own, [&](Uid uid) {
        return std::ranges::none_of(next.sets, [uid](const auto& set) { return sorted_contains(set, uid); });
    });
    if (!note_ || *note_ != next) replace_note(std::make_shared<const ElectorNote>(std::move(next)));
}

void NoteKeeper::replace_note(std::shared_ptr<const ElectorNote> note) {
    is_dirty_ = is_dirty_ || note != note_;
    note_ = std::move(note);
}

// --- a node that is in no cluster

std::shared_ptr<const ElectorNote> NoteKeeper::note_for(const UniqueAddress& proposer) const {
    return !handed_to_ || *handed_to_ == proposer ? note_ : nullptr;
}

bool NoteKeeper::hand_over(const UniqueAddress& proposer) {
    is_unreadable_ = is_unreadable_ || is_read_overdue_;
    if (!is_read_ && !is_unreadable_) return false;
    // The earlier proposer may have used the note, and this one may succeed without it.
    if (!note_for(proposer)) replace_note(nullptr);
    handed_to_ = proposer;
    return is_disk_empty();
}

void NoteKeeper::discard() {
    is_unreadable_ = is_unreadable_ || is_read_overdue_;
    replace_note(nullptr);
}

} // namespace muster

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// NoteKeeper decides what a node's note on disk says, and what has to wait for the disk (protocol.md §5.15).
/// It does no I/O: its driver carries out one job at a time.
///
/// Two invariants keep a bootstrap by notes from forming a second cluster:
/// - While a note on disk may own the running uid, the node accepts only decrees whose electors it has.
/// - The node takes part in a bootstrap only with no note on disk, and hands that note to one proposer.
#include "elector_note.hpp"
#include "electorate.hpp"
#include <cstdint>
#include <memory>
#include <muster/cluster/protocol/effects.hpp>
#include <muster/error.hpp>
#include <muster/time.hpp>
#include <optional>
#include <vector>

namespace muster {

class NoteKeeper {
public:
    struct Options {
        bool keeps_note = true; ///< otherwise it only erases a note that it finds
        Duration wait{};        ///< from the start, until the note counts for a bootstrap
        Duration patience{};    ///< with a disk that has kept this node from accepting a chosen decree
    };
    enum class Job : std::uint8_t { None, Read, Write, Erase };

    explicit NoteKeeper(Options options) noexcept : options_(options) {}

    // --- the disk
    /// Call it after each input of the node. The driver begins the job that it returns.
    Job next_job(Instant now, Effects& out);
    /// For Job::Write.
    const ElectorNote& written() const noexcept { return written_; }
    void on_read(result<std::optional<ElectorNote>> read, Instant now, Effects& out);
    /// The end of a write or an erase.
    void on_stored(const result<void>& stored, Instant now, Effects& out);

    // --- a member
    void on_member(Uid self, ClusterId cluster);
    /// Ends the note for good, as in a cluster with several data centers.
    void stop_keeping();
    void on_version(SbrElectoratePtr electorate);
    /// Adds `decree` of the present version to the note. False: ask again when a job has ended.
    bool may_accept(const SbrDecree& decree);
    /// Whether may_accept() has refused, and the disk is still behind.
    bool holds_up_vote() const noexcept { return has_refused_ && is_behind(); }
    /// True once, when this node has to make way for an incarnation that can vote.
    bool take_defeat(Instant now) noexcept;

    // --- a node that is in no cluster
    /// Whether this node has a note, or may have one on disk. It then supports only forced attempts.
    bool holds_back_bootstrap() const noexcept { return note_ != nullptr || !is_disk_empty(); }
    /// Whether the disk has no note, has shown that it could erase one, or has not answered for too long.
    bool can_bootstrap() const noexcept {
        return is_disk_empty() || is_read_overdue_ || (is_disk_proven_ && !has_trouble_);
    }
    /// Whether a disk that fails or hangs keeps this node out of every bootstrap.
    bool is_stuck() const noexcept { return has_trouble_ && !can_bootstrap(); }
    /// Null without a note, or if another proposer has got it.
    std::shared_ptr<const ElectorNote> note_for(const UniqueAddress& proposer) const;
    bool has_waited() const noexcept { return has_waited_; }
    Duration wait() const noexcept { return options_.wait; }
    /// Erases the note for the last round of a forced attempt. False: ask again later.
    bool hand_over(const UniqueAddress& proposer);
    /// Erases the note, so that this node can take part in an ordinary bootstrap.
    void discard();

private:
    bool is_disk_empty() const noexcept { return is_unreadable_ || (is_read_ && !may_be_on_disk_); }
    bool is_behind() const noexcept { return may_own_self_ && (is_dirty_ || job_ != Job::None); }
    void update();
    void replace_note(std::shared_ptr<const ElectorNote> note);
    Job begin_write();
    void warn(std::string cause, Instant now, Effects& out);

    Options options_;
    std::shared_ptr<const ElectorNote> note_; ///< what belongs on disk, unless it is handed over
    std::optional<UniqueAddress> handed_to_;
    std::optional<Instant> started_at_;
    bool has_waited_ = false;

    Uid self_;
    std::optional<ClusterId> cluster_;
    SbrElectoratePtr electorate_;
    std::vector<std::vector<Uid>> accepted_; ///< the electors that the decrees of electorate_ would leave
    bool may_be_suspended_ = false;          ///< by one of those decrees
    bool has_refused_ = false;               ///< in this version
    bool was_bypassed_ = false;              ///< and no job has succeeded since
    std::optional<Instant> bypassed_at_;

    Job job_ = Job::None;
    Instant job_began_{};
    ElectorNote written_;
    bool is_read_ = false;
    bool is_read_overdue_ = false; ///< and has not ended
    /// The read has failed, or a bootstrap has gone ahead of it. The node counts as having no note, and
    /// erases what there is when it can.
    bool is_unreadable_ = false;
    bool may_be_on_disk_ = false; ///< any note
    bool may_own_self_ = false;   ///< a note on disk
    bool is_dirty_ = false;       ///< the disk lacks a change of note_ that no job has taken
    /// A write has succeeded. Until then a note omits the running uid, so that a bad disk holds up no vote.
    bool is_disk_proven_ = false;
    bool must_erase_ = false; ///< after a failure, before the next write
    bool has_trouble_ = false;
    Instant next_erase_ = Instant::min();
    Instant next_write_ = Instant::min();
    Instant next_warning_ = Instant::min();
};

} // namespace muster

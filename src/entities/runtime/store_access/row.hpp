// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A Row is one activation's claim on its key in the store. The activation's calls to the store go through
/// the Row and carry the claim's fence, so the store can refuse a former owner.
#include "entity_port.hpp"
#include "storage.hpp"
#include <functional>

namespace muster::sharding {

/// The coroutines run in turns of the key, and throw ErrorException. A fenced call ends the entity.
class Row {
public:
    /// After a failed attempt of a commit: the pause before the next one, or the error that ends the commit.
    using Retry = std::function<result<Duration>(const Error&)>;

    explicit Row(EntityPort& entity) noexcept : entity_(entity) {}

    /// Claims the row. `known_version` is that of a handed-over state.
    boost::asio::awaitable<StoredEntityRow> load(std::uint64_t known_version);
    /// Of the last write that was attempted.
    std::uint64_t version() const noexcept { return version_; }
    /// The row has at least this one.
    std::uint64_t acknowledged_version() const noexcept { return acknowledged_version_; }
    const KeyFence& fence() const noexcept { return fence_; }
    /// Removes the row of a passivated entity that was never written, and reports that of an erased one.
    void release_if_unused() const;

    /// The load has not succeeded in time, or a later call has not reached the store.
    bool is_unavailable() const noexcept { return is_unavailable_; }
    void note_available() noexcept { is_unavailable_ = false; }

    /// Whether a second cluster may have claimed the row, or the database may have lost a write, since the
    /// last load() or verify().
    bool is_in_doubt() const noexcept;
    /// Whether this host has found a second cluster or a loss since then, and not only reconnected.
    bool has_newer_findings() const noexcept;
    /// Whether this host has a higher generation than the claim.
    bool is_outdated() const noexcept;
    /// False if the claim is fenced, or if the row is behind or gone. The doubt may remain.
    boost::asio::awaitable<bool> verify();

    /// Without a state it erases.
    boost::asio::awaitable<void> write(std::optional<std::string> state);
    /// The same, but it waits while too many calls wait for the store, as when all entities stop at once.
    /// False if another write has begun meanwhile, which this older state then does not replace.
    boost::asio::awaitable<bool> write_when_room(std::string state);
    /// Waits in the same way. It adds the base version and the shape. A row that is behind is a failure.
    /// All attempts have one version, so at most one takes effect.
    boost::asio::awaitable<CommitVerdict> commit(CheckedTurnChanges changes, Retry retry = {});
    boost::asio::awaitable<void> write_reminder(ReminderChange change);

    /// The time for kept replies.
    TimeBounds time_bounds() const;

    boost::asio::awaitable<WaitingRowPage> read_waiting_rows(WaitingRowQuery query);
    boost::asio::awaitable<WaitingRowCounts> count_waiting_rows();
    boost::asio::awaitable<std::vector<StoredReminder>> read_recent_replies();
    boost::asio::awaitable<std::vector<StoredReminder>> find_archived_replies(std::vector<std::string> names);

private:
    /// What a verification has found.
    enum class Standing : std::uint8_t {
        Current,
        Overtaken, ///< by an acknowledged commit, whose loss only a further verification can show
        Behind,    ///< the database has lost acknowledged commits
        Gone,      ///< the claim is missing, which shows no loss
    };

    template <class T, class Start>
    boost::asio::awaitable<T> call(Start start);
    boost::asio::awaitable<result<StoredEntityRow>> read_state();
    bool rise_above_own_floor();
    boost::asio::awaitable<result<Standing>> check_claim();
    boost::asio::awaitable<result<Standing>> repeat_claim();
    /// Of a row that has this claim, and at least this version.
    Standing standing_at(std::uint64_t version) const noexcept;
    boost::asio::awaitable<result<bool>> is_below_floor();
    boost::asio::awaitable<CommitVerdict> attempt_commit(std::uint64_t version,
                                                         const CheckedTurnChanges& changes);
    /// Always throws.
    boost::asio::awaitable<void> fail_behind();
    /// Before the first write of a state on this host. Throws also if the stored states do not fit.
    boost::asio::awaitable<void> record_shape();
    /// The turn's deadline ends a loop of these.
    boost::asio::awaitable<void> pause();
    Storage& storage() const noexcept { return *entity_.context().storage; }
    KeyClaim claim() const { return {storage().scope(), std::string{entity_.key()}, fence_}; }
    template <class T>
    T check(result<T> outcome);
    CommitVerdict check_verdict(result<CommitVerdict> outcome, std::uint64_t version);
    void report_lost_commits() const;

    EntityPort& entity_;
    KeyFence fence_;
    std::uint64_t version_ = 0;
    std::uint64_t acknowledged_version_ = 0; ///< the row has at least this one
    std::uint64_t reminder_sequence_ = 0;
    // Those of Generation, at the last claim.
    std::uint32_t doubts_ = 0;
    std::uint32_t findings_ = 0;
    bool is_unavailable_ = true;
    bool has_state_ = false; ///< if the last write that was attempted has succeeded
};

} // namespace muster::sharding

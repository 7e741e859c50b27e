// SPDX-License-Identifier: Apache-2.0
#pragma once
/// HeldRecipients: decides when a recipient that is behind is paused at the sender of one lane, and when the
/// whole lane has to stop (flow-control.md, At the receiver). That bounds the receiver's memory, while the
/// lane's other recipients go on for as long as possible. No I/O.
///
/// A recipient is *held* while its queue is full. The *excess* of a held recipient is what the lane has
/// delivered to the recipient during the hold, less what the recipient has reported as handled. The excess of
/// all lanes of a node has one budget. A recipient is paused while its excess is more than a *burst*, which
/// is at most the size of a sender's queue. The lane is held if a tell arrives for a held recipient beyond
/// the budget, unless the lane's own excess is below ExcessLimits::exempt_bytes. Only a held recipient has an
/// excess.
///
/// A stream that stays too fast would keep a whole burst waiting, ahead of every other sender's message. So a
/// hold may have a BacklogBound, which also pauses the recipient. Without one, the burst of a recipient
/// shrinks during its pauses, and has its full size again in the next hold.
#include "backlog_bound.hpp"
#include "rule_changes.hpp"
#include <cstdint>
#include <list>
#include <muster/wire/tell.hpp>

namespace muster::wire {

struct ExcessLimits {
    std::size_t bytes_max = 0;   ///< of all lanes of the node
    std::size_t burst_bytes = 0; ///< the size of a sender's queue
    /// A lane with less excess is not held for the excess of other lanes.
    std::size_t exempt_bytes = 0;
    /// A recipient that is paused when a hold with a bound ends stays paused for good. For a node that
    /// leaves: the tells that a resumed sender would queue could no longer be handled.
    bool keeps_pauses = false;
};

class HeldRecipients {
public:
    /// Of all patterns together. It bounds what a reconnect has to state again.
    static constexpr std::size_t path_bytes_max = std::size_t{256} << 10;
    /// What a tell counts beyond its payload and its texts: the most that a letter adds to them.
    static constexpr std::size_t overhead_bytes = 96;

    struct Paused {
        std::string path;
        std::size_t excess = 0;
    };

    struct Handled {
        std::size_t tells = 0;
        std::size_t payload_bytes = 0;
        std::size_t timed_asks = 0;          ///< among the tells
        const BacklogBound* bound = nullptr; ///< of the queue that has handled them, if it has one
    };

    /// False, and nothing changes, if the table is full or no rule can name these paths.
    bool hold(const RecipientPaths& paths, const std::shared_ptr<BacklogBound>& bound = nullptr);
    /// Once for each hold() that has returned true, with the same `paths` and `bound`.
    void release(const RecipientPaths& paths, const BacklogBound* bound, const ExcessLimits& limits,
                 std::size_t of_other_lanes) noexcept;
    /// Before `tells` are delivered. `of_other_lanes` is their excess.
    void count(std::span<const ReceivedTell> tells, const ExcessLimits& limits,
               std::size_t of_other_lanes) noexcept;
    /// As DeliveryGate::report_progress_at().
    void subtract(std::string_view target, Handled handled, const ExcessLimits& limits,
                  std::size_t of_other_lanes) noexcept;
    /// Gives the lane back if the budget has room again, or if the lane has become exempt.
    void reconsider(const ExcessLimits& limits, std::size_t of_other_lanes) noexcept;

    bool empty() const noexcept { return entries_.empty(); }
    std::size_t excess() const noexcept { return excess_; }
    bool needs_lane() const noexcept { return beyond_budget_ != 0; }
    bool is_paused(std::string_view target) const noexcept;
    /// Null unless a sink holds `target` with a bound.
    std::shared_ptr<BacklogBound> sink_bound_of(std::string_view target) const noexcept;
    std::vector<Paused> paused(std::size_t count_max) const;
    /// The rules that may have changed since the last call, or all of them.
    RuleUpdate take_rule_update(bool wants_all);
    /// Rises whenever the rules may have changed.
    std::uint64_t version() const noexcept { return version_; }
    /// Invariants (ENSURE).
    void check() const noexcept;

private:
    using Shares = std::list<BacklogBound::Share>;
    struct Entry {
        Shares::iterator share_of(const BacklogBound* bound) noexcept;
        std::size_t excess() const noexcept { return tells * overhead_bytes + payload_bytes + text_bytes; }
        /// What the excess would take in a sender's queue.
        std::size_t queued_bytes() const noexcept;

        std::size_t uses = 0; ///< its holds, and those of which it is an exception
        std::size_t holds = 0;
        std::size_t odd_reports = 0; ///< reported tells that were left over by the division among the holds
        // The parts of the excess.
        std::size_t tells = 0;
        std::size_t payload_bytes = 0;
        std::size_t text_bytes = 0;
        std::size_t handled_in_pauses = 0; ///< of this hold, counted as queued_bytes()
        bool is_paused = false;
        bool is_beyond_budget = false;
        bool is_kept = false; ///< by ExcessLimits::keeps_pauses
        Shares shares{};      ///< one for each bound among its holds
    };
    using Row = PatternMap<Entry>::value_type;
    void count(Row& row, const ReceivedTell& tell, const ExcessLimits& limits,
               std::size_t of_other_lanes) noexcept;
    /// `total` is the excess of all lanes.
    static bool is_burst(const Entry& entry, const ExcessLimits& limits, std::size_t total) noexcept;
    static bool may_resume(const Entry& entry, const ExcessLimits& limits, std::size_t total) noexcept;
    void resume(Row& row) noexcept;
    void note_change(const PathPattern& pattern) noexcept;
    bool is_below_paused_prefix(std::string_view path) const noexcept;
    void stop_using(const PathPattern& pattern) noexcept;

    PatternMap<Entry> entries_; ///< at most pause_rules_max
    ChangedPatterns changed_;   ///< since take_rule_update()
    // Sums over the entries.
    std::size_t path_bytes_ = 0;
    std::size_t excess_ = 0;
    std::size_t paused_ = 0;
    std::size_t beyond_budget_ = 0;
    std::uint64_t version_ = 0;
};

} // namespace muster::wire

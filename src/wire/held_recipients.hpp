// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Decides what the holds on single recipients mean for one lane (flow-control.md, At the receiver). No I/O.
///
/// What the lane delivers to a held recipient is its *excess*, which counts until its last hold ends. A held
/// recipient first takes a burst. Then it is paused at the sender. It needs the whole lane held if a tell
/// arrives for it beyond the node's budget. Only a held recipient has an excess, is paused or needs the lane.
#include "pause_rules.hpp"
#include <cstdint>
#include <muster/wire/tell.hpp>

namespace muster::wire {

struct ExcessLimits {
    std::size_t bytes_max = 0;   ///< of all lanes of the node
    std::size_t burst_bytes = 0; ///< the size of a sender's queue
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

    /// False, and nothing changes, if the table is full or no rule can name these paths.
    bool hold(const RecipientPaths& paths);
    /// Once for each hold() that has returned true.
    void release(const RecipientPaths& paths) noexcept;
    /// Before `tells` are delivered. `of_other_lanes` is their excess.
    void count(std::span<const ReceivedTell> tells, const ExcessLimits& limits,
               std::size_t of_other_lanes) noexcept;
    /// Gives the lane back if the budget has room again.
    void reconsider(const ExcessLimits& limits, std::size_t of_other_lanes) noexcept;

    bool empty() const noexcept { return entries_.empty(); }
    std::size_t excess() const noexcept { return excess_; }
    bool needs_lane() const noexcept { return beyond_budget_ != 0; }
    bool is_paused(std::string_view target) const noexcept;
    std::vector<Paused> paused(std::size_t count_max) const;
    PauseRules rules() const;
    /// Rises whenever rules() may have changed.
    std::uint64_t version() const noexcept { return version_; }
    /// Invariants (ENSURE).
    void check() const noexcept;

private:
    struct Entry {
        std::size_t uses = 0; ///< its holds, and those of which it is an exception
        std::size_t holds = 0;
        std::size_t excess = 0;
        std::size_t queued_bytes = 0; ///< what the excess has at least taken in the sender's queue
        bool is_paused = false;
        bool is_beyond_budget = false;
    };
    void count(Entry& entry, const ReceivedTell& tell, const ExcessLimits& limits,
               std::size_t of_other_lanes) noexcept;
    void stop_using(const PathPattern& pattern) noexcept;

    PatternMap<Entry> entries_; ///< at most pause_rules_max
    // Sums over the entries.
    std::size_t path_bytes_ = 0;
    std::size_t excess_ = 0;
    std::size_t paused_ = 0;
    std::size_t beyond_budget_ = 0;
    std::uint64_t version_ = 0;
};

} // namespace muster::wire

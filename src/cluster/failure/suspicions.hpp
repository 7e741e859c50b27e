// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Early suspicion (protocol.md §12.13): a member is *suspected* from the time when a Beat of it is overdue
/// by the *grace*, until any Beat of it arrives. The grace follows the delays that this node has seen lately.
///
/// A suspicion stays on this node, and feeds no detector. Every suspected member has an entry among the
/// awaited ones, and only members have entries.
#include <algorithm>
#include <map>
#include <muster/cluster/protocol/effects.hpp>
#include <muster/cluster/protocol/settings.hpp>
#include <optional>
#include <span>
#include <vector>

namespace muster {

/// A value without clock or network.
class Suspicions {
public:
    explicit Suspicions(const FailureDetectorSettings& settings) noexcept;

    /// A Beat of `node` should arrive by `due`. False, and nothing changes, if one is due by then already.
    bool expect(const UniqueAddress& node, Instant due);
    /// A Beat of `node` has arrived.
    void on_heard(const UniqueAddress& node, Instant now);
    /// Expects no Beat any more, except from the sorted `nodes`. Suspected members stay suspected.
    void expect_only(std::span<const UniqueAddress> nodes);
    void forget(const UniqueAddress& node);

    /// Suspects the overdue members. `lateness` is that of the timer. Returns the suspected members that are
    /// due for another ping, which each is once per heartbeat-interval.
    std::vector<UniqueAddress> on_timer(Instant now, Duration lateness, Effects& out);
    /// When on_timer() has work. Instant::max() if no Beat is expected.
    Instant next() const noexcept;

    Duration grace() const noexcept { return std::max(grace_min_, 2 * longest_delay_); }
    /// Sorted.
    const std::vector<UniqueAddress>& suspected() const noexcept { return suspected_; }

private:
    struct Awaited {
        Instant due;
        std::optional<Instant> missed_at{}; ///< when on_timer() last found the Beat missing
        bool is_suspected = false;
    };

    Instant next_for(const Awaited& awaited) const noexcept;
    void note_delay(Duration delay, Instant now) noexcept;

    Duration grace_min_;
    Duration delay_max_;
    Duration ping_interval_;
    Duration longest_delay_{};
    Instant decays_at_{};
    std::map<UniqueAddress, Awaited> awaited_;
    std::vector<UniqueAddress> suspected_;
};

} // namespace muster

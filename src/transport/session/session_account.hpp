// SPDX-License-Identifier: Apache-2.0
#pragma once
/// How many of the application's tells a session has lost at its end (sessions.md, The end of a session).
#include "wire/session_frames.hpp"
#include <algorithm>
#include <cstdint>
#include <optional>

namespace muster::transport {

/// Acknowledgements give only numbers of tells. So this counts, for each lane, muster's own tells since the
/// lane last had nothing unconfirmed; all other tells since then are the application's. Where that leaves a
/// doubt, the loss is the application's.
class SessionAccount {
public:
    /// Which of the tells that the writer had not taken were dropped.
    enum class Dropped : std::uint8_t { None, Marked, All };
    struct Balance {
        std::uint64_t sent = 0;      ///< in this session
        std::uint64_t confirmed = 0; ///< of these
        std::uint64_t dropped = 0;   ///< of the unsent
        Dropped which = Dropped::None;
    };
    struct Loss {
        std::uint64_t of_application = 0;
        std::uint64_t own = 0;
    };

    /// Messages of muster's own protocols were queued.
    void add_own(wire::Lane lane, std::uint64_t tells = 1) noexcept { lanes_[lane].own += tells; }
    /// The lane's queue is empty, and all its `sent` tells are confirmed.
    void settle(wire::Lane lane, std::uint64_t sent) noexcept { lanes_[lane] = {.settled = sent}; }
    /// The queues have marked what they hold.
    void mark() noexcept;

    /// The Resume that would continue the session. Empty while none is open.
    const std::optional<wire::Resume>& name() const noexcept { return name_; }
    void set_name(const wire::Resume& name) noexcept { name_ = name; }
    /// The receiver has delivered so many tells, whether or not it has acknowledged them.
    void set_delivered(wire::Lane lane, std::uint64_t tells) noexcept { lanes_[lane].delivered = tells; }

    Loss loss(wire::Lane lane, const Balance& balance) const noexcept;

private:
    struct Counts {
        std::uint64_t settled = 0;
        std::uint64_t own = 0; ///< since then
        std::uint64_t own_marked = 0;
        std::uint64_t delivered = 0;
    };
    wire::PerLane<Counts> lanes_;
    std::optional<wire::Resume> name_;
};

inline void SessionAccount::mark() noexcept {
    for (Counts& counts : lanes_.items) counts.own_marked = counts.own;
}

inline SessionAccount::Loss SessionAccount::loss(wire::Lane lane, const Balance& balance) const noexcept {
    const Counts& counts = lanes_[lane];
    const std::uint64_t confirmed = std::max(balance.confirmed, std::min(counts.delivered, balance.sent));
    const std::uint64_t lost = balance.sent - confirmed + balance.dropped;
    const std::uint64_t recent = balance.sent - counts.settled + balance.dropped;
    std::uint64_t own = 0; // among the recent ones: some may still be queued
    if (balance.which == Dropped::Marked) own = counts.own_marked;
    if (balance.which == Dropped::All) own = counts.own;
    const std::uint64_t of_application = std::min(lost, recent - std::min(own, recent));
    return {of_application, lost - of_application};
}

} // namespace muster::transport

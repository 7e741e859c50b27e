// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Finds the silent members of another data center whose monitored members are all unreachable (protocol.md
/// §13).
///
/// Only the oldest members of a data center are monitored from outside, so a cut leaves no record about the
/// others. But the oldest ones may merely be frozen. So this node sends heartbeats to the others, and a
/// member is silent only while it does not reply. The result stays on this node, and changes no membership
/// state.
#include <map>
#include <muster/cluster/protocol/effects.hpp>
#include <muster/cluster/protocol/settings.hpp>
#include <muster/cluster/state/membership.hpp>
#include <optional>
#include <vector>

namespace muster {

/// It does no I/O. Each input returns whether silent() has changed.
class UnmonitoredMembers {
public:
    /// Of its heartbeats. Monitors count from 1, and a joiner's greeting has 0.
    static constexpr std::int64_t sequence_nr = -1;
    /// Per tick, because each may need a connection. Further members take turns.
    static constexpr std::size_t heartbeats_max = 24;

    explicit UnmonitoredMembers(MultiDcSettings settings) : settings_(std::move(settings)) {}

    bool on_published(const MembershipState& state);
    bool on_reply(const UniqueAddress& from);
    /// Time passes only by `interval`, so a pause of this process is held against no member. `patience`
    /// stretches the wait for a reply (protocol.md §12.9).
    bool tick(const Address& self, Duration interval, unsigned patience, Effects& out);

    /// Sorted.
    std::vector<UniqueAddress> silent() const;

private:
    struct Subject {
        Duration next_heartbeat{};
        std::optional<Duration> unanswered_since;
        bool has_replied = false;
        bool is_silent = false;
    };

    Duration timeout_of(const Subject& subject) const;
    void send_due(const Address& self, Effects& out);

    MultiDcSettings settings_;
    Duration elapsed_{};                        ///< the clock of the subjects' times
    std::map<UniqueAddress, Subject> subjects_; ///< all are members
};

} // namespace muster

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What the subjects of the core share: who this node is, where it stands and what it holds
/// (architecture.md, The protocol core).
#include "cluster/protocol/random.hpp"
#include "held_state.hpp"
#include <cstdint>
#include <memory>
#include <muster/cluster/protocol/messages.hpp>
#include <muster/cluster/protocol/settings.hpp>
#include <muster/cluster/state/membership.hpp>
#include <utility>

namespace muster {

/// Where a node stands on its way into a cluster (protocol.md §5.1).
enum class CorePhase : std::uint8_t {
    Uninitialized,
    AwaitingIncarnation, ///< a node that has sent a Join waits for its fresh uid
    TryingToJoin,
    Initialized,
    Stopped,
};

/// The application's hand-over, from when self is first seen Exiting (protocol.md §11.1). An incarnation has
/// one.
enum class ExitingTasks : std::uint8_t { NotBegun, Running, Done };

/// Every subject reads it; only the wiring of ClusterCore changes it, so that what follows a change
/// (publication, failure detection, tombstones) is never forgotten. Only Joining changes the phase besides.
class CoreState {
public:
    /// ENSURE: others can reach `self`.
    CoreState(UniqueAddress self, ClusterSettings settings, RandomSource random);

    const UniqueAddress& self() const noexcept { return self_; }
    const ClusterSettings& settings() const noexcept { return settings_; }
    const RandomSource& random() const noexcept { return random_; }
    CorePhase phase() const noexcept { return phase_; }
    bool is_initialized() const noexcept { return phase_ == CorePhase::Initialized; }
    bool is_stopped() const noexcept { return phase_ == CorePhase::Stopped; }
    /// While they do nothing is marked seen (§11.1).
    bool are_exiting_tasks_running() const noexcept { return exiting_tasks_ == ExitingTasks::Running; }
    bool is_preparing_for_shutdown() const noexcept { return preparing_for_shutdown_; }
    LinkCost link_cost() const noexcept { return link_cost_; }
    Duration first_link_time() const noexcept { return first_link_time_; }

    const HeldState& held() const noexcept { return held_; }
    HeldState& held() noexcept { return held_; }
    /// The last installed state, which is published before the input ends.
    const std::shared_ptr<const MembershipState>& membership() const noexcept { return held_.installed(); }
    const Gossip& gossip() const noexcept { return *held_.installed()->gossip; }

    /// Those that some member of gossip() has. Looked for once a version: nodes at rest ask every second.
    StatusSet statuses() const noexcept;

    // --- changes
    void enter(CorePhase phase) noexcept { phase_ = phase; }
    /// The local change rule of §2: own clock entry, seen exactly self (nobody while exiting tasks run).
    void local_change(const Gossip& g);
    /// The same address with a fresh uid, which holds nothing.
    void begin_incarnation(const UniqueAddress& fresh);
    void set_app_version(AppVersion version) { settings_.app_version = std::move(version); }
    /// False when they have begun before.
    bool begin_exiting_tasks() noexcept;
    void end_exiting_tasks() noexcept { exiting_tasks_ = ExitingTasks::Done; }
    void set_preparing_for_shutdown() noexcept { preparing_for_shutdown_ = true; }
    void expect_links(LinkCost cost, Duration first_link_time) noexcept {
        link_cost_ = cost;
        first_link_time_ = first_link_time;
    }

    /// Invariants (ENSURE), at the end of an input.
    void check() const;

private:
    UniqueAddress self_;
    ClusterSettings settings_;
    RandomSource random_;
    CorePhase phase_ = CorePhase::Uninitialized;
    HeldState held_;
    mutable StatusSet statuses_;
    mutable Hash128 statuses_of_; ///< this version
    ExitingTasks exiting_tasks_ = ExitingTasks::NotBegun;
    bool preparing_for_shutdown_ = false;
    LinkCost link_cost_ = LinkCost::None;
    Duration first_link_time_{};
};

} // namespace muster

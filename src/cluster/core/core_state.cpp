// SPDX-License-Identifier: Apache-2.0
#include "core_state.hpp"

#include "base/ensure.hpp"
#include "base/mutants.hpp"
#include "cluster/state/changes.hpp"

namespace muster {
namespace {

/// Non-voting nodes alone would wait for ever.
constexpr std::chrono::seconds non_voting_join_timeout{60};

/// Lets voting and non-voting nodes share a configuration that differs in one setting.
ClusterSettings with_implied(ClusterSettings settings) {
    if (settings.voting) return settings;
    settings.bootstrap = false;
    settings.bootstrap_expect = 0;
    // A listed node that has given up would hold the bootstrap.
    const bool must_confirm = std::exchange(settings.bootstrap_expect_all, false);
    if (!settings.shutdown_after_unsuccessful_join_seed_nodes && !must_confirm)
        settings.shutdown_after_unsuccessful_join_seed_nodes = non_voting_join_timeout;
    return settings;
}

} // namespace

CoreState::CoreState(UniqueAddress self, ClusterSettings settings, RandomSource random)
    : self_(std::move(self)), settings_(with_implied(std::move(settings))), random_(std::move(random)),
      held_(self_, settings_.multi_dc) {
    MUSTER_ENSURE(!self_.address().is_local(),
                  "others must be able to reach a node: its address needs host and port");
}

StatusSet CoreState::statuses() const noexcept {
    const Hash128 id = gossip().version_id();
    if (std::exchange(statuses_of_, id) == id) return statuses_;
    statuses_ = {};
    for (const Member& m : gossip().members()) statuses_.bits |= status_set(m.status()).bits;
    return statuses_;
}

void CoreState::local_change(const Gossip& g) {
    held_.install(MUSTER_MUTANT(seen_kept_on_change) && !are_exiting_tasks_running()
                      ? g.increment(self_)
                      : changed_by(self_, g, are_exiting_tasks_running()),
                  Origin::Here);
}

bool CoreState::begin_exiting_tasks() noexcept {
    if (exiting_tasks_ != ExitingTasks::NotBegun) return false;
    exiting_tasks_ = ExitingTasks::Running;
    return true;
}

void CoreState::begin_incarnation(const UniqueAddress& fresh) {
    MUSTER_ENSURE(phase_ == CorePhase::AwaitingIncarnation,
                  "a new incarnation begins only when the core has requested one");
    MUSTER_ENSURE(fresh.address() == self_.address() && fresh.uid() != self_.uid(),
                  "an incarnation is the same address with another uid");
    self_ = fresh;
    held_.renew(fresh);
    phase_ = CorePhase::Uninitialized;
}

void CoreState::check() const {
    held_.check();
    MUSTER_ENSURE(membership()->self == self_, "the installed state is this incarnation's");
    if (!is_initialized()) {
        MUSTER_ENSURE(gossip().members().empty(), "a node that has not joined has no members");
        return;
    }
    MUSTER_ENSURE(gossip().has_member(self_) || gossip().members().empty(),
                  "an initialized node is in its own gossip");
}

} // namespace muster

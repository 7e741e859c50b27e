// SPDX-License-Identifier: Apache-2.0
#include "actor_stage.hpp"

#include "../shards/expectations.hpp"
#include <fmt/format.h>
#include <muster/sim/world/checker.hpp>

namespace muster::sim {
namespace {

ActorHistory::Rules actor_rules_of(const Scenario& scenario, const Scenario::ActorSettings& settings) {
    // A hook that is cancelled drops the waiting tells.
    const bool fails_turns =
        settings.turn_timeout < Scenario::ActorSettings{}.turn_timeout || settings.restarts;
    // A turn throws if the store fails its call, and then only an interval saves the state.
    const bool saves_on_stop =
        settings.save_interval != Duration{} || (settings.has_store && settings.store_failed_permille == 0);
    ActorHistory::Rules rules{.is_graceful = ShardExpectations::of(scenario).is_graceful && !fails_turns,
                              .saves_on_stop = saves_on_stop};
    if (settings.idle_timeout != Duration{}) rules.idle_timeout = settings.idle_timeout;
    return rules;
}

} // namespace

ActorStage::ActorStage(World& in, const Scenario& of)
    : world(in), scenario(of), settings(of.actors.value_or(Scenario::ActorSettings{})),
      random(of.seed ^ 0x6163746f7273ULL),
      history(
          actor_rules_of(of, settings), [&in] { return in.now(); },
          [&in](std::string invariant, std::string detail) {
              in.checker().report(std::move(invariant), std::move(detail));
          }) {}

void ActorStage::note_failure(const std::string& sender, ActorKey to, const Error& why) {
    if (history.is_graceful() && settings.store_failed_permille == 0 && !is_finished)
        world.checker().report(
            "entity-lost", fmt::format("a message of {} to {} failed: {}", sender, to.name(), why.message()));
}

void ActorStage::check_reply(const std::string& sender, ActorKey to, ActorHistory::Id message,
                             const result<ActorHistory::Id>& reply) {
    if (!reply) return note_failure(sender, to, reply.error());
    if (*reply != message)
        world.checker().report("actor-reply",
                               fmt::format("{} gets the reply of {} to message {} for message {}", sender,
                                           to.name(), *reply, message));
}

} // namespace muster::sim

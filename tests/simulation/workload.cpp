// SPDX-License-Identifier: Apache-2.0
#include "workload.hpp"

#include "actors/actor_workload.hpp"
#include "fair_queues/bystander_workload.hpp"
#include "fair_queues/cycle_workload.hpp"
#include "fair_queues/slow_recipient_workload.hpp"
#include "fleet_workload.hpp"
#include "leave_intake_workload.hpp"
#include "metadata_workload.hpp"
#include "service/ask_expiry_workload.hpp"
#include "service/bank_workload.hpp"
#include "service/coroutine_workload.hpp"
#include "service/feed_workload.hpp"
#include "service/leave_flush_workload.hpp"
#include "service/member_workload.hpp"
#include "service/singleton_workload.hpp"
#include "service/site_workload.hpp"
#include "service/watch_workload.hpp"
#include "shards/expectations.hpp"
#include "shards/workload.hpp"
#include "topic_workload.hpp"

namespace muster::sim {

Workloads make_workloads(World& world, const Scenario& scenario, const Replicas& replicas) {
    Workloads all;
    if (scenario.shards != 0)
        all.push_back(scenario.actors ? make_actor_workload(world, scenario)
                                      : make_counter_workload(world, scenario));
    if (scenario.fleet) all.push_back(make_fleet_workload(world, scenario));
    if (scenario.metadata_updates) all.push_back(std::make_unique<MetadataWorkload>(world, scenario));
    if (scenario.topics) all.push_back(std::make_unique<TopicWorkload>(world, scenario));
    all.push_back(make_bystander_workload(world, scenario));
    if (scenario.slow_recipients) all.push_back(make_slow_recipient_workload(world, scenario));
    if (scenario.cycles) all.push_back(make_cycle_workload(world, scenario));
    if (!scenario.corrupts()) all.push_back(make_leave_intake_workload(world));
    if (!scenario.orchestrated) return all;

    all.push_back(make_ask_expiry_workload(world, scenario));
    all.push_back(make_leave_flush_workload(world));
    if (scenario.coroutine_handlers) all.push_back(make_coroutine_workload(world, scenario));
    auto members = std::make_unique<MemberWorkload>(world, scenario, replicas);
    if (scenario.bank) all.push_back(make_bank_workload(world, scenario, members->excuses()));
    if (scenario.feed) all.push_back(make_feed_workload(world, members->excuses()));
    if (scenario.watches) all.push_back(make_watch_workload(world, members->excuses()));
    if (scenario.singleton) all.push_back(make_singleton_workload(world, scenario, members->excuses()));
    if (scenario.data_centers > 1 && scenario.faults.size() == 1)
        all.push_back(make_site_workload(world, members->excuses()));
    all.push_back(std::move(members));
    return all;
}

result<void> validate_workloads(const Scenario& scenario) {
    for (const auto validate :
         {validate_fleet, validate_topic_traffic, validate_metadata_updates, validate_shards, validate_bank})
        if (auto ok = validate(scenario); !ok) return ok;
    if ((scenario.bank || scenario.feed || scenario.watches || scenario.singleton) && !scenario.orchestrated)
        return Error{Errc::invalid_argument, "orchestrated", "bank, feed, watches and singleton need it"};
    if (scenario.slow_recipients && scenario.corrupts())
        return Error{Errc::invalid_argument, "slow_recipients", "use no fault that corrupts bytes"};
    if (scenario.cycles && scenario.corrupts())
        return Error{Errc::invalid_argument, "cycles", "use no fault that corrupts bytes"};
    if (scenario.coroutine_handlers && (!scenario.orchestrated || scenario.corrupts()))
        return Error{Errc::invalid_argument, "coroutine_handlers",
                     "set orchestrated, and use no fault that corrupts bytes"};
    return {};
}

} // namespace muster::sim

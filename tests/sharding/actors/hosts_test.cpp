// SPDX-License-Identifier: Apache-2.0
/// Which nodes may host a type, and the order in which types start and stop.
#include "probe_nodes.hpp"

#include "entities/shards/activity/activity.hpp"
#include <muster/sharding/entities.hpp>
#include <muster/sharding/memory_entity_store.hpp>

namespace muster::test {
namespace {

struct Till : Actor<Till, Add> {
    explicit Till(std::size_t& sum) : total(sum) {}
    std::string on(const Add& add) { return state += add.text; }
    void on_stop(StopReason /*reason*/) { total += std::exchange(state, {}).size(); }

    std::string state;
    std::size_t& total;
};

struct Clerk : Actor<Clerk, Add> {
    awaitable<result<std::string>> on(const Add& add) { return actors<Till>().ask(key(), add); }
};

/// Books its state twice when it stops.
struct Visit : Actor<Visit, Add> {
    std::string on(const Add& add) { return state += add.text; }
    awaitable<void> on_stop(StopReason /*reason*/) {
        const auto add = with<Add>(std::exchange(state, {}));
        const std::string clerk = "clerk of " + std::string{key()};
        co_await sleep(std::chrono::milliseconds{10 * std::stoi(std::string{key()})});
        EXPECT_TRUE(co_await actors<Clerk>().ask(clerk, add));
        EXPECT_TRUE(actors<Clerk>().tell(clerk, add));
    }

    std::string state;
};

class Hosts : public ProbeNodes {
protected:
    template <class Type, class... Arguments>
    Actors<Type>& start(std::size_t node, const char* name, Arguments... arguments) {
        const auto type = std::make_shared<Actors<Type>>(
            Actors<Type>::start(world[node].daemon(), {.name = name, .count = 30}, arguments...).value());
        others.push_back(type);
        return *type;
    }
    void start_probes(std::size_t node, std::shared_ptr<EntityStore> store) {
        options.store = std::move(store);
        types.emplace(node,
                      Actors<Probe>::start(world[node].daemon(), options, std::ref(scripts), node).value());
    }
    std::string refusal_of(std::size_t node) const {
        const auto status = types.at(node).group().status();
        EXPECT_EQ(status.running.empty(), status.refusal.has_value());
        return status.refusal ? status.refusal->message() : "";
    }

    std::size_t booked = 0;
    std::vector<std::shared_ptr<void>> others;
};

TEST_F(Hosts, ThatStopBeforeTheirFirstShardsExistHandleTheirLastMessages) {
    for (std::size_t i = 0; i < 2; ++i) add_node();
    run_for(3s);
    start<Till>(0, "tills", std::ref(booked));
    const auto& tills = start<Till>(1, "tills", std::ref(booked));
    run_for(100ms);
    ASSERT_TRUE(tills.group().status().running.empty());
    ASSERT_TRUE(tills.tell("a", with<Add>("xy")));
    EXPECT_TRUE(leave_all());
    EXPECT_EQ(booked, 2U);
}

TEST_F(Hosts, CreateTheShardsOfACalleeWithThoseOfItsCaller) {
    const std::size_t node = add_node();
    start<Till>(node, "tills", std::ref(booked));
    start<Clerk>(node, "clerks");
    ASSERT_TRUE(start<Visit>(node, "visits").tell("1", with<Add>("x")));
    run_for(200ms);
    EXPECT_TRUE(leave_all());
    EXPECT_EQ(booked, 2U);
}

TEST_F(Hosts, OneWithAnotherDatabaseIsRefusedAndNotTheNewcomerBesideIt) {
    options.count = 60;
    const MemoryEntityStore database;
    start_probes(add_node(), database.another_client());
    const std::size_t wrong = add_node();
    const std::size_t right = add_node();
    run_for(2s);
    start_probes(wrong, std::make_shared<MemoryEntityStore>());
    start_probes(right, database.another_client());
    run_for(5s);
    EXPECT_THAT(refusal_of(wrong), HasSubstr("another database"));
    EXPECT_EQ(refusal_of(right) + refusal_of(0), "");
}

TEST_F(Hosts, OfNewcomersWithADatabaseEachExactlyOneStays) {
    for (int count = 0; count < 3; ++count) add_node();
    run_for(2s);
    for (std::size_t node = 0; node < 3; ++node) start_probes(node, std::make_shared<MemoryEntityStore>());
    run_for(10s);
    EXPECT_EQ(refusal_of(0), "");
    EXPECT_EQ(total("sharding.group.refused"), 2);
}

TEST_F(Hosts, ActorsCannotReplaceEntitiesOfTheSameName) {
    const auto create = [](const EntityStart&) { return std::unique_ptr<Entity>{}; };
    const auto old = Entities::start(world[add_node()].daemon(),
                                     {.name = options.name, .count = options.count}, {.create = create})
                         .value();
    add_host();
    run_for(5s);
    EXPECT_THAT(refusal_of(1), HasSubstr("as Entities, and this node as Actors"));
}

TEST_F(Hosts, TheLastOneFailsItsLeaveIfOnlyARefusedOneStays) {
    add_host();
    ASSERT_TRUE(settle() && add("a", "x"));
    ++options.count;
    add_host();
    run_for(2s);
    EXPECT_THAT(leave(0), FailsWith(Errc::not_found, HasSubstr("states are lost")));
}

TEST_F(Hosts, ATypeTakesNoShardBeforeTheTypeThatItCallsHasStarted) {
    struct Senior : Clerk {};
    start<Senior>(add_node(), "clerks");
    run_for(2s); // the first host is late too
    start<Till>(0, "tills", std::ref(booked));
    run_for(1s);
    const auto& clerks = start<Senior>(add_node(), "clerks");
    run_for(20s);
    for (int key = 0; key < 30; ++key) EXPECT_TRUE(ask(clerks, std::to_string(key), with<Add>("x")));
    EXPECT_THAT(clerks.group().status().obstacle.value().message(), HasSubstr("Till"));
    start<Till>(1, "tills", std::ref(booked));
    run_for(1s);
    EXPECT_FALSE(clerks.group().status().obstacle);
    EXPECT_FALSE(clerks.group().status().running.empty());
}

TEST_F(Hosts, ACalledTypeThatNoNodeStartsCostsOnlyAWarning) {
    start<Clerk>(add_node(), "clerks");
    run_for(2s);
    const auto& clerks = start<Clerk>(add_node(), "clerks");
    run_for(2s);
    EXPECT_FALSE(clerks.group().status().running.empty());
    EXPECT_THAT(logged("sharding.host.unprepared"), HasSubstr("Till"));
}

TEST_F(Hosts, WhenAllLeaveEachTypeOutlastsThoseThatCallIt) {
    workers = 2;
    const Actors<Visit>* visits = nullptr;
    for (std::size_t node = 0; node < 3; ++node) {
        start<Clerk>(add_node(), "clerks");
        visits = &start<Visit>(node, "visits");
        start<Till>(node, "tills", std::ref(booked));
    }
    run_for(3s);
    for (int key = 0; key < 60; ++key) ASSERT_TRUE(ask(*visits, std::to_string(key), with<Add>("x")));
    EXPECT_TRUE(leave_all());
    EXPECT_EQ(booked, 120U);
}

TEST_F(Hosts, TheLeaveFailsIfALastHookCallsItsOwnType) {
    scripts.on_stop = [](Probe& self, StopReason) -> awaitable<void> {
        EXPECT_FALSE(self.actors().tell("total", with<Add>(self.state)));
        co_return;
    };
    form(1);
    ASSERT_TRUE(add("a", "x"));
    EXPECT_THAT(leave_all(), FailsWith(Errc::closed, HasSubstr("on_stop has called probes")));
}

/// Hosts of a named data center beside the rows of the data center "default".
class NewSite : public ProbeNodes {
protected:
    NewSite() {
        options.store = store;
        scripts.by_name["save"] = [](Probe& self) -> awaitable<result<std::string>> {
            self.state += 's';
            co_await self.save();
            co_return self.state;
        };
    }
    ~NewSite() override { types.clear(); }

    /// Starts a host, and gives it the time to take its shards.
    std::size_t add_host_in(std::string data_center) {
        const std::size_t node = world.hosts.size();
        world.add_host();
        RemoteAdapterConfig config = world.config(node);
        config.daemon.cluster.multi_dc.self_data_center = std::move(data_center);
        config.daemon.cluster.seed_nodes = {world.address_of(types.empty() ? node : types.begin()->first)};
        ClusterDaemonHandle& daemon = world.start(node, std::move(config)).daemon();
        types.emplace(node, Actors<Probe>::start(daemon, options, std::ref(scripts), node).value());
        run_for(30s);
        EXPECT_EQ(world[node].snapshot().self_status(), MemberStatus::Up);
        return node;
    }
    bool is_refused(std::size_t node) const {
        const ShardGroupStatus status = types.at(node).group().status();
        return status.running.empty() && status.obstacle &&
               status.obstacle->message().find("never hosted") != std::string::npos;
    }
    result<std::string> save_on(std::size_t node) { return await(send("a", with<Do>("save"), node)); }

    static KeyClaim claim_of(std::string data_center, std::string type, std::string key) {
        return {
            std::make_shared<const StoreScope>(StoreScope{"test", std::move(data_center), std::move(type)}),
            std::move(key),
            {}};
    }
    void put(const KeyClaim& claim, std::string state = {}) {
        store->load(claim, [](const result<StoredState>& loaded) { loaded.value(); });
        store->save(claim, 1, std::move(state), [](const result<void>& saved) { saved.value(); });
    }

    const std::shared_ptr<MemoryEntityStore> store = std::make_shared<MemoryEntityStore>();
};

TEST_F(NewSite, ARollingRestartThatNamesTheSiteResetsNoEntity) {
    for (int node = 0; node < 3; ++node) add_host_in("default");
    std::string state = save_on(0).value();
    for (std::size_t old = 0; old < 3; ++old) {
        EXPECT_EQ(save_on(old).value(), state += 's');
        ASSERT_TRUE(leave(old));
        const std::size_t named = add_host_in("east");
        for (std::size_t node = 3; node <= named; ++node) EXPECT_TRUE(is_refused(node)) << node;
        EXPECT_THAT(save_on(named), FailsWith(Errc::timed_out, HasSubstr("east has never hosted")));
    }
    EXPECT_THAT(sharding::activity_json(NodeInternals{world[5].daemon()}),
                AllOf(HasSubstr("New data center"), HasSubstr("east has never hosted")));
    EXPECT_EQ(world[3].log->count("sharding.host.new_site"), 1U);

    ASSERT_TRUE(leave(3));
    EXPECT_EQ(save_on(add_host_in("default")).value(), state + 's');
}

TEST_F(NewSite, ARefusedHostLeavesNoRowAndIsRefusedAgain) {
    put(claim_of("default", "probes", "a"));
    for (int start = 0; start < 3; ++start) {
        const std::size_t node = add_host_in("east");
        EXPECT_TRUE(is_refused(node));
        if (start == 0)
            crash(node);
        else
            EXPECT_TRUE(leave(node));
    }
    for (const char* type : {"muster.lives", "muster.shapes"})
        EXPECT_FALSE(store->row({"test", "east", type}, "probes"));
}

TEST_F(NewSite, ASiteThatHasHostedTheTypeGoesOnAlsoWithoutAState) {
    ASSERT_TRUE(leave(add_host_in("east")));
    put(claim_of("default", "probes", "a"));
    EXPECT_EQ(save_on(add_host_in("east")).value(), "s");
    EXPECT_TRUE(is_refused(add_host_in("west")));
}

TEST_F(NewSite, AStateOfItsOwnShowsThatASiteHasHostedTheType) {
    put(claim_of("default", "probes", "a"));
    put(claim_of("east", "probes", "b"));
    EXPECT_EQ(save_on(add_host_in("east")).value(), "s");
}

TEST_F(NewSite, OtherTypesAndRowsWithoutAStateRefuseNoHost) {
    put(claim_of("default", "others", "a"));
    put(claim_of("west", "probes", "a"));
    store->load(claim_of("default", "probes", "a"), [](const auto&) {});
    EXPECT_EQ(save_on(add_host_in("east")).value(), "s");
}

TEST_F(NewSite, AReminderCountsAsAStateDoes) {
    const KeyClaim claim = claim_of("default", "probes", "a");
    store->load(claim, [](const auto&) {});
    store->set_reminder(claim, {.name = "r", .sequence = 1, .due = WallTime{std::int64_t{1} << 50U}},
                        [](const result<void>& set) { set.value(); });
    EXPECT_TRUE(is_refused(add_host_in("east")));
}

TEST_F(NewSite, AStateOnAnyPageRefusesTheHostUntilNoneIsLeft) {
    for (int key = 0; key < 25'000; ++key)
        store->load(claim_of("default", "probes", std::to_string(key)), [](const auto&) {});
    const KeyClaim first = claim_of("default", "probes", "0");
    const KeyClaim last = claim_of("default", "probes", "z");
    put(last);
    const std::size_t node = add_host_in("east");
    EXPECT_TRUE(is_refused(node));

    put(first);
    store->erase(last, 2, [](const auto&) {});
    run_for(30s);
    EXPECT_TRUE(is_refused(node));
    store->erase(first, 2, [](const auto&) {});
    EXPECT_EQ(save_on(node).value(), "s");
}

TEST_F(NewSite, OneRowStartsARunningSiteEmptyBesideTheFirst) {
    ASSERT_EQ(save_on(add_host_in("default")).value(), "s");
    const std::size_t named = add_host_in("east");
    ASSERT_TRUE(is_refused(named));
    put(claim_of("east", "muster.lives", "muster.site"));
    EXPECT_EQ(save_on(named).value(), "s");
    EXPECT_EQ(save_on(0).value(), "ss");
    EXPECT_FALSE(types.at(named).group().status().obstacle);
}

TEST_F(NewSite, AStoreThatIsAwayAdmitsNoHost) {
    put(claim_of("default", "probes", "a"));
    store->set_hooks({.fault = [](const auto&) { return MemoryEntityStore::Fault::Unreachable; }});
    const std::size_t node = add_host_in("east");
    EXPECT_THAT(types.at(node).group().status().running, testing::IsEmpty());
    store->set_hooks({});
    run_for(30s);
    EXPECT_TRUE(is_refused(node));
}

} // namespace
} // namespace muster::test

// SPDX-License-Identifier: Apache-2.0
/// Which nodes may host a type, and the order in which types start and stop.
#include "probe_nodes.hpp"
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

} // namespace
} // namespace muster::test

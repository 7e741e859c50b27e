// SPDX-License-Identifier: Apache-2.0
/// EntityKit::passivate() and KitOptions::passivates_after_every_turn.
#include "kit_helpers.hpp"

namespace activation_test {
namespace {

struct Linger {
    static constexpr auto manifest = "linger";
    bool keeps_alive = true;
};
/// Get replies with the turns that this object has had.
template <template <class, class...> class Base>
struct Visitor : Base<Visitor<Base>, Get, Add, Linger> {
    explicit Visitor(std::vector<muster::StopReason>* all) : stops(all) {}
    void on_stop(muster::StopReason reason) const { stops->push_back(reason); }
    long on(Get) { return ++turns; }
    long on(Add add) { return state += add.amount; }
    void on(Linger linger) { this->start_timer("linger", Get{}, 10s, {.keeps_alive = linger.keeps_alive}); }
    long state = 0;
    long turns = 0;
    std::vector<muster::StopReason>* stops;
};
using DurableVisitor = Visitor<DurableActor>;
using PlainVisitor = Visitor<Actor>;

struct KitPassivation : testing::Test {
    static constexpr muster::sim::KitOptions eager{.passivates_after_every_turn = true};
    std::vector<muster::StopReason> stops;
};

TEST_F(KitPassivation, StopsOneKeyAsIdleAndSaysWhetherItWasInMemory) {
    EntityKit kit;
    kit.start<DurableVisitor>({.name = "visitors", .count = 6}, &stops);
    EXPECT_FALSE(kit.passivate<DurableVisitor>("a"));
    for (const char* key : {"a", "b"}) {
        kit.ask<DurableVisitor>(key, Add{5}).value();
        kit.ask<DurableVisitor>(key, Get{}).value();
    }
    EXPECT_TRUE(kit.passivate<DurableVisitor>("a"));
    EXPECT_EQ(stops, std::vector{muster::StopReason::Idle});
    EXPECT_FALSE(kit.passivate<DurableVisitor>("a"));
    EXPECT_EQ(kit.ask<DurableVisitor>("a", Get{}).value(), 1);
    EXPECT_EQ(kit.ask<DurableVisitor>("a", Add{1}).value(), 6);
    EXPECT_EQ(kit.ask<DurableVisitor>("b", Get{}).value(), 2);
}

TEST_F(KitPassivation, SavesTheStateOfASingleton) {
    EntityKit kit;
    kit.start_singleton<PlainVisitor>({.name = "visitor"}, &stops);
    kit.ask_singleton<PlainVisitor>(Add{5}).value();
    EXPECT_TRUE(kit.passivate<PlainVisitor>());
    EXPECT_EQ(kit.ask_singleton<PlainVisitor>(Add{1}).value(), 6);
}

TEST_F(KitPassivation, AfterEveryTurnKeepsOnlyWhatIsStoredAlsoAfterACrash) {
    EntityKit kit{{}, eager};
    kit.start<DurableVisitor>({.name = "durable", .count = 6}, &stops);
    kit.start<PlainVisitor>({.name = "plain", .count = 6}, &stops);
    for (long round = 1; round <= 4; ++round) {
        if (round == 3) kit.crash_host_of<DurableVisitor>("a");
        EXPECT_EQ(kit.ask<DurableVisitor>("a", Get{}).value(), 1);
        EXPECT_EQ(kit.ask<DurableVisitor>("a", Add{1}).value(), round);
        EXPECT_EQ(kit.ask<PlainVisitor>("a", Add{1}).value(), round);
        EXPECT_EQ(kit.ask<PlainVisitor>("a", Get{}).value(), 1);
    }
}

TEST_F(KitPassivation, AfterEveryTurnGivesEachWaitingMessageANewEntity) {
    EntityKit kit{{.nodes = 1}, eager};
    slow_down_store(kit);
    kit.start<DurableVisitor>({.name = "visitors", .count = 1}, &stops);
    for (int tell = 0; tell < 5; ++tell) kit.actors<DurableVisitor>().tell("a", Add{1}).value();
    kit.advance(1s);
    EXPECT_EQ(stops.size(), 5U);
    EXPECT_EQ(kit.ask<DurableVisitor>("a", Add{}).value(), 5);
}

TEST_F(KitPassivation, AfterEveryTurnSparesAnEntityWhileATimerKeepsItAlive) {
    EntityKit kit{{.nodes = 1}, eager};
    kit.start<DurableVisitor>({.name = "visitors", .count = 1}, &stops);
    kit.ask<DurableVisitor>("a", Linger{}).value();
    kit.advance(9s);
    EXPECT_EQ(stops.size(), 0U);
    kit.advance(2s);
    EXPECT_EQ(stops.size(), 1U);
    kit.ask<DurableVisitor>("a", Linger{.keeps_alive = false}).value();
    kit.advance(1s);
    EXPECT_EQ(stops.size(), 2U);
}

} // namespace
} // namespace activation_test

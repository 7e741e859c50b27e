// SPDX-License-Identifier: Apache-2.0
/// Which turn stores an entity's first state, and how a key without one starts.
#include "kit_helpers.hpp"

namespace activation_test {
namespace {

struct Refuse {
    static constexpr auto manifest = "refuse";
    using Reply = long;
};
struct Forget {
    static constexpr auto manifest = "forget";
};
/// Each of its constructors gives another state.
struct Voucher : DurableActor<Voucher, Get, Add, Refuse, Forget> {
    explicit Voucher(long* drawn) : state(++*drawn) {}
    void on_start(StartReason /*reason*/) {}
    void on_stop(muster::StopReason /*reason*/) {}
    long on(Get) const { return state; }
    long on(Add add) { return state += add.amount; }
    muster::result<long> on(Refuse) { return muster::application_error(400, std::to_string(state)); }
    void on(Forget) { erase(); }
    long state;
};

struct FirstState : testing::Test {
    FirstState() { kit.start<Voucher>({.name = "vouchers", .count = 1}, &drawn); }
    long drawn = 0;
    EntityKit kit{{.nodes = 1}};
};

TEST_F(FirstState, IsStoredByTheFirstWriteEvenIfThatChangesNothing) {
    EXPECT_EQ(kit.ask<Voucher>("a", Add{0}).value(), 1);
    EXPECT_TRUE(has_stored_state(kit, "vouchers", "a"));
    EXPECT_TRUE(kit.passivate<Voucher>("a"));
    EXPECT_EQ(kit.ask<Voucher>("a", Get{}).value(), 1);
}

TEST_F(FirstState, IsNotWrittenAgainByAHookOrARead) {
    int writes = 0;
    slow_down_store(kit, [&writes](const Store::Call& call) {
        writes += is_entity_write(call) ? 1 : 0;
        return Store::Fault::None;
    });
    kit.ask<Voucher>("a", Add{0}).value();
    for (int round = 0; round < 2; ++round) {
        kit.ask<Voucher>("a", Get{}).value();
        EXPECT_TRUE(kit.passivate<Voucher>("a"));
    }
    EXPECT_EQ(writes, 1);
}

TEST_F(FirstState, IsNotStoredByAReadAHookAFailedTurnOrAnErase) {
    kit.ask<Voucher>("a", Get{}).value();
    EXPECT_FALSE(kit.ask<Voucher>("a", Refuse{}));
    EXPECT_TRUE(kit.passivate<Voucher>("a"));
    EXPECT_FALSE(has_stored_state(kit, "vouchers", "a"));
    kit.ask<Voucher>("a", Forget{}).value();
    EXPECT_FALSE(has_stored_state(kit, "vouchers", "a"));
}

TEST_F(FirstState, IsStoredAgainAfterAnErase) {
    kit.ask<Voucher>("a", Add{0}).value();
    kit.ask<Voucher>("a", Forget{}).value();
    const long code = kit.ask<Voucher>("a", Add{0}).value();
    EXPECT_TRUE(kit.passivate<Voucher>("a"));
    EXPECT_EQ(kit.ask<Voucher>("a", Get{}).value(), code);
}

// --- the reason of a start

struct Welcomed : DurableActor<Welcomed, Add> {
    void on_start(StartReason reason) { state += reason == StartReason::New ? 100 : 0; }
    long on(Add add) { return state += add.amount; }
    long state = 0;
};
struct Saver : Actor<Saver, Add> {
    explicit Saver(std::vector<StartReason>* all) : reasons(all) {}
    void on_start(StartReason reason) const { reasons->push_back(reason); }
    awaitable<long> on(Add add) {
        state += add.amount;
        co_await save();
        co_return state;
    }
    long state = 0;
    std::vector<StartReason>* reasons;
};

void fail_first_write(EntityKit& kit, Store::Fault fault) {
    slow_down_store(kit, [fault](const Store::Call& call) mutable {
        return is_entity_write(call) ? std::exchange(fault, Store::Fault::None) : Store::Fault::None;
    });
}

TEST(StartReasons, ADurableKeyIsInitialisedOnceWhateverBecameOfItsFirstCommit) {
    for (const auto fault : {Store::Fault::Unreachable, Store::Fault::TimedOut, Store::Fault::DiskFull}) {
        EntityKit kit{{.nodes = 1}};
        kit.start<Welcomed>({.name = "welcomed", .count = 1});
        fail_first_write(kit, fault);
        const auto first = kit.ask<Welcomed>("a", Add{5}, {.idempotency_key = "1"});
        EXPECT_EQ(first.has_value(), fault != Store::Fault::DiskFull) << "the other two are repeated";
        EXPECT_EQ(kit.ask<Welcomed>("a", Add{5}, {.idempotency_key = "1"}).value(), 105);
    }
}

TEST(StartReasons, AnActorWhoseFirstSaveHasFailedIsLost) {
    std::vector<StartReason> reasons;
    EntityKit kit{{.nodes = 1}};
    kit.start<Saver>({.name = "savers", .count = 1}, &reasons);
    fail_first_write(kit, Store::Fault::Unreachable);
    EXPECT_FALSE(kit.ask<Saver>("a", Add{5}));
    EXPECT_EQ(kit.ask<Saver>("a", Add{5}).value(), 5);
    EXPECT_EQ(reasons, (std::vector{StartReason::New, StartReason::Lost}));
}

// --- which on() a message reaches

struct Take : Get {
    static constexpr auto manifest = "take";
};
struct Peek : Get {
    static constexpr auto manifest = "peek";
};
template <template <class, class...> class Base>
struct Shelf : Base<Shelf<Base>, Get, Take, Peek, Add> {
    long on(const Get& /*get*/) const { return state; }
    long on(const Take& /*take*/) { return --state; }
    long on(Add /*add*/) const { return -1; }
    long on(Add add) { return state += add.amount; }
    long state = 10;
};

template <class Self>
void expect_overload_resolution(EntityKit& kit) {
    EXPECT_EQ(kit.ask<Self>("a", Take{}).value(), 9);
    EXPECT_EQ(kit.ask<Self>("a", Peek{}).value(), 9);
    EXPECT_EQ(kit.ask<Self>("a", Add{3}).value(), 12);
}

TEST(Overloads, AreChosenAsInCppAndAWriteIsStored) {
    EntityKit kit{{.nodes = 1}, {.passivates_after_every_turn = true}};
    kit.start<Shelf<Actor>>({.name = "plain", .count = 1, .save_interval = 1s});
    kit.start<Shelf<DurableActor>>({.name = "durable", .count = 1});
    expect_overload_resolution<Shelf<Actor>>(kit);
    expect_overload_resolution<Shelf<DurableActor>>(kit);

    EXPECT_EQ(kit.ask<Shelf<DurableActor>>("read", Peek{}).value(), 10);
    EXPECT_FALSE(has_stored_state(kit, "durable", "read"));
}

} // namespace
} // namespace activation_test

#include "bank.h"
#include <gtest/gtest.h>
#include <muster/sim/world/entity_kit.hpp>

TEST(Bank, APaymentThatIsRepeatedAfterACrashTakesEffectOnce) {
    muster::sim::EntityKit kit{{.nodes = 3}};
    kit.start<Account>({.name = "accounts"});

    EXPECT_EQ(kit.ask<Account>("alice", Pay{"bob", 5}, {.idempotency_key = "order-1"}).value(), 95);
    kit.crash_host_of<Account>("alice");
    EXPECT_EQ(kit.ask<Account>("alice", Pay{"bob", 5}, {.idempotency_key = "order-1"}).value(), 95);

    kit.advance(std::chrono::seconds{10}); // the Credit arrives
    EXPECT_EQ(kit.ask<Account>("bob", GetBalance{}).value(), 105);
}

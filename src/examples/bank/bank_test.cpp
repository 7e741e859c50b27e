// SPDX-License-Identifier: Apache-2.0
// The entities on three simulated nodes, in virtual time, with a provider that the test controls.
#include "bank.hpp"
#include <gtest/gtest.h>
#include <muster/sim/world/entity_kit.hpp>
#include <vector>

namespace bank {
namespace {

using namespace std::chrono_literals;

struct FakeProvider {
    boost::asio::awaitable<Verdict> call(std::string id) {
        ids.push_back(std::move(id));
        if (failures-- > 0) throw std::runtime_error{"the provider is down"};
        co_return verdict;
    }

    int failures = 0;
    Verdict verdict = Verdict::Paid;
    std::vector<std::string> ids;
};

struct Bank : testing::Test {
    Bank() {
        const CallProvider call = [this](std::string id, const Transfer&) {
            return provider.call(std::move(id));
        };
        kit.start<Account>({.name = "accounts"});
        kit.start<Payout>({.name = "payouts"}, call);
    }
    long balance_of(std::string_view name) { return kit.ask<Account>(name, GetBalance{}).value(); }

    FakeProvider provider;
    muster::sim::EntityKit kit; // three nodes
};

TEST_F(Bank, APaymentThatIsRepeatedAfterACrashTakesEffectOnce) {
    EXPECT_EQ(kit.ask<Account>("alice", Pay{"bob", 5}, {.idempotency_key = "order-1"}).value(), 95);
    kit.crash_host_of<Account>("alice");
    EXPECT_EQ(kit.ask<Account>("alice", Pay{"bob", 5}, {.idempotency_key = "order-1"}).value(), 95);
    kit.advance(10s);
    EXPECT_EQ(balance_of("bob"), 105);
}

TEST_F(Bank, AnAccountRefusesAnOverdraft) {
    EXPECT_EQ(kit.ask<Account>("alice", Pay{"bob", 101}).error().application_code(), 402);
    EXPECT_EQ(kit.ask<Account>("alice", Withdraw{-1, "payout-1"}).error().application_code(), 402);
    EXPECT_EQ(balance_of("alice"), 100);
}

TEST_F(Bank, AFullAccountSendsAPaymentBack) {
    kit.ask<Account>("bob", Credit{"carol", 900}).value();
    EXPECT_EQ(kit.ask<Account>("alice", Pay{"bob", 5}).value(), 95);
    kit.advance(1s);
    EXPECT_EQ(balance_of("alice"), 100);
    EXPECT_EQ(balance_of("bob"), 1000);
}

TEST_F(Bank, APayoutIsRepeatedWithOneIdUntilTheProviderReplies) {
    provider.failures = 2;
    EXPECT_EQ(kit.ask<Account>("alice", Withdraw{30, "payout-1"}).value(), 70);
    kit.advance(60s);
    EXPECT_EQ(provider.ids, std::vector<std::string>(3, "payout-1"));
    EXPECT_EQ(balance_of("alice"), 70);
}

TEST_F(Bank, ADeclinedPayoutIsRefunded) {
    provider.verdict = Verdict::Declined;
    EXPECT_EQ(kit.ask<Account>("alice", Withdraw{30, "payout-1"}).value(), 70);
    kit.advance(1s);
    EXPECT_EQ(balance_of("alice"), 100);
}

} // namespace
} // namespace bank

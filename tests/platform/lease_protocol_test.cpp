// SPDX-License-Identifier: Apache-2.0
// The rules that a real server cannot be made to show on demand: lost, late and racing writes.
#include "platform/lease/protocol.hpp"

#include <array>
#include <gtest/gtest.h>
#include <random>
#include <utility>
#include <vector>

namespace muster::platform {
namespace {

using namespace std::chrono_literals;
using enum LeaseOperation;
using enum LeaseOutcome;

class MemoryStore final : public Store {
public:
    enum class Fault : std::uint8_t { None, Down, LosesReplies, DelaysWrites };

    result<Record> read(Instant) override {
        if (fault == Fault::Down) return Error{Errc::refused, "store", {}, {}};
        return record;
    }
    result<Record> write(const Record& current, const Grant& grant, Instant) override {
        if (before_write) std::exchange(before_write, nullptr)();
        if (fault == Fault::DelaysWrites)
            delayed.emplace_back(current.version, grant);
        else if (!swap(current.version, grant))
            return Error{Errc::illegal_transition, "store", {}, {}};
        if (fault != Fault::None) return Error{Errc::timed_out, "store", {}, {}};
        return record;
    }
    result<void> check_write_permission(const Record&, Instant) override { return {}; }

    void apply_delayed_writes() {
        for (const auto& [version, grant] : std::exchange(delayed, {})) swap(version, grant);
    }

    Record record;
    Fault fault = Fault::None;
    std::function<void()> before_write;
    std::vector<std::pair<std::string, Grant>> delayed;

private:
    bool swap(const std::string& version, const Grant& grant) {
        if (version != record.version) return false;
        record.version = std::to_string(++revision_);
        if (!record.exists()) record.identity = record.version;
        record.grant = grant;
        return true;
    }
    int revision_ = 0;
};
using Fault = MemoryStore::Fault;

class LeaseRules : public testing::Test {
protected:
    LeaseRules() {
        run(a, Probe);
        run(b, Probe);
    }
    LeaseProtocol process(std::string owner, std::string writer) {
        return {store, {"lease", std::move(owner), 10s, 1s, [this] { return now; }}, std::move(writer)};
    }
    static LeaseOutcome run(LeaseProtocol& lease, LeaseOperation operation) {
        return lease.run(operation, {});
    }

    MemoryStore store;
    Instant now{1h};
    LeaseProtocol a = process("a:1", "a");
    LeaseProtocol b = process("b:1", "b");
};

TEST_F(LeaseRules, TheLoserOfARaceLearnsTheWinner) {
    store.before_write = [this] { EXPECT_EQ(run(b, Acquire), Held); };
    const LeaseAnswer answer = a.run(Acquire, {});
    EXPECT_EQ(answer.outcome, NotHeld);
    ASSERT_TRUE(answer.watch);
    EXPECT_EQ(answer.watch->owner, "b:1");
}

TEST_F(LeaseRules, AWriteWithoutReplyIsReadBack) {
    store.fault = Fault::LosesReplies;
    EXPECT_EQ(run(a, Acquire), Held);
    EXPECT_EQ(run(b, Acquire), NotHeld);
    EXPECT_EQ(run(a, Release), NotHeld);
    EXPECT_EQ(run(b, Acquire), Held);
}

TEST_F(LeaseRules, AnAcquireThatLandsAfterItsFailureIsNotHeld) {
    store.fault = Fault::DelaysWrites;
    EXPECT_EQ(run(a, Acquire), Failed);
    EXPECT_EQ(store.delayed.size(), std::size_t{LeaseProtocol::writes_max});
    store.fault = Fault::None;
    store.apply_delayed_writes();
    EXPECT_EQ(run(a, Check), NotHeld);
    EXPECT_EQ(run(a, Renew), NotHeld);
    EXPECT_EQ(run(a, Acquire), Held);
}

TEST_F(LeaseRules, AFailedRenewalNeitherLosesNorExtendsTheGrant) {
    for (const Fault fault : {Fault::Down, Fault::DelaysWrites}) {
        ASSERT_EQ(run(a, Acquire), Held);
        now += 4s;
        store.fault = fault;
        EXPECT_EQ(run(a, Renew), Failed);
        store.fault = Fault::None;
        store.apply_delayed_writes();
        EXPECT_EQ(run(a, Check), Held);
        now += 6s;
        EXPECT_EQ(run(a, Check), NotHeld);
    }
}

TEST_F(LeaseRules, AFailedReleaseEndsTheOwnGrant) {
    ASSERT_EQ(run(a, Acquire), Held);
    store.fault = Fault::DelaysWrites;
    EXPECT_EQ(run(a, Release), Failed);
    EXPECT_EQ(run(a, Check), NotHeld);
}

TEST_F(LeaseRules, AWriteSlowerThanTheTimeToLiveGrantsNothing) {
    store.before_write = [this] { now += 10s; };
    EXPECT_EQ(run(a, Acquire), Failed);
}

TEST_F(LeaseRules, ARestartedProcessHoldsNothingUntilItHasWritten) {
    ASSERT_EQ(run(a, Acquire), Held);
    LeaseProtocol restarted = process("a:1", "c");
    EXPECT_EQ(run(restarted, Check), NotHeld);
    EXPECT_EQ(run(restarted, Acquire), Held);
    EXPECT_EQ(run(a, Check), NotHeld);
}

TEST_F(LeaseRules, AGrantOfUnknownAgeIsWatchedForItsTimeToLive) {
    ASSERT_EQ(run(a, Acquire), Held);
    now += 1h;
    EXPECT_EQ(run(b, Acquire), Watching);
    now += 10s - 1ms;
    EXPECT_EQ(run(b, Acquire), Watching);
    now += 1ms;
    EXPECT_EQ(run(b, Acquire), Held);
}

TEST_F(LeaseRules, ADeletedRecordIsWaitedOutEvenIfItWasLastSeenFreeAndExistsAgain) {
    ASSERT_EQ(run(a, Acquire), Held);
    store.record = {};
    LeaseProtocol newcomer = process("c:1", "c");
    EXPECT_EQ(run(newcomer, Probe), NotHeld);
    EXPECT_EQ(run(b, Acquire), Watching);
    now += 10s;
    EXPECT_EQ(run(a, Check), NotHeld);
    EXPECT_EQ(run(b, Acquire), Held);
}

TEST_F(LeaseRules, TheHolderWritesADeletedRecordAgain) {
    ASSERT_EQ(run(a, Acquire), Held);
    store.record = {};
    EXPECT_EQ(run(b, Acquire), Watching);
    EXPECT_EQ(run(a, Renew), Held);
    EXPECT_EQ(run(b, Acquire), NotHeld);
}

TEST_F(LeaseRules, ACheckRestoresADeletedRecordSoThatTheNextDeletionIsNoticed) {
    store.record = {};
    EXPECT_EQ(run(a, Check), NotHeld);
    EXPECT_EQ(run(b, Check), NotHeld);
    now += 10s;
    ASSERT_EQ(run(a, Acquire), Held);
    store.record = {};
    EXPECT_EQ(run(b, Acquire), Watching);
}

TEST_F(LeaseRules, GrantsNeverOverlapUnderRandomFaults) {
    std::mt19937 random{1};
    std::array<Instant, 2> held_until{};
    std::array<int, 2> grants{};
    for (int step = 0; step < 50'000; ++step) {
        now += std::chrono::milliseconds{random() % 2000};
        store.fault = random() % 2 == 0 ? Fault::None : static_cast<Fault>(random() % 4);
        if (random() % 4 == 0) store.apply_delayed_writes();
        // A record that is created and deleted between two reads leaves no trace, so both have seen this one.
        if (random() % 50 == 0 && store.fault == Fault::None && run(a, Probe) != Failed &&
            run(b, Probe) != Failed) {
            store.record = {};
            store.delayed.clear();
        }
        const std::size_t who = random() % 2;
        const auto operation = static_cast<LeaseOperation>(random() % 5);
        if (operation == Release) held_until[who] = {};
        if (run(who == 0 ? a : b, operation) != Held) continue;
        if (operation == Acquire || operation == Renew) held_until[who] = now + 10s;
        ++grants[who];
        ASSERT_GT(held_until[who], now) << step;
        ASSERT_LE(held_until[1 - who], now) << step;
    }
    EXPECT_GT(std::min(grants[0], grants[1]), 1000);
}

} // namespace
} // namespace muster::platform

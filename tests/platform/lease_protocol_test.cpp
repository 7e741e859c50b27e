// SPDX-License-Identifier: Apache-2.0
// The rules that a real server cannot be made to show on demand: lost, late and racing writes.
#include "platform/lease/protocol.hpp"

#include <array>
#include <bit>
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

    /// What happens to one request: its error, and whether a write takes effect all the same.
    struct Hiccup {
        Errc error{}; ///< timed_out: it hangs until its deadline
        bool takes_effect = false;
    };

    std::string record_name() const override { return "lease"; }
    result<Record> read(Instant deadline) override {
        if (const auto hiccup = begin_request(deadline)) return Error{hiccup->error, "store", {}, {}};
        if (fault == Fault::Down) return Error{Errc::refused, "store", {}, {}};
        return record;
    }
    result<Record> write(const Record& current, const Grant& grant, Instant deadline) override {
        if (const auto hiccup = begin_request(deadline)) {
            if (hiccup->takes_effect) swap(current.version, grant);
            return Error{hiccup->error, "store", {}, {}};
        }
        if (before_write) std::exchange(before_write, nullptr)();
        if (fault == Fault::DelaysWrites)
            delayed.emplace_back(current.version, grant);
        else if (!swap(current.version, grant))
            return Error{Errc::illegal_transition, "store", {}, {}};
        if (fault != Fault::None) return Error{Errc::timed_out, "store", {}, {}};
        return record;
    }
    result<void> check_write_permission(const Record&, Instant deadline) override {
        if (const auto hiccup = begin_request(deadline)) return Error{hiccup->error, "store", {}, {}};
        return {};
    }

    void apply_delayed_writes() {
        for (const auto& [version, grant] : std::exchange(delayed, {})) swap(version, grant);
    }

    Record record;
    Fault fault = Fault::None;
    std::function<void()> before_write;
    std::vector<std::pair<std::string, Grant>> delayed;
    std::function<std::optional<Hiccup>(int request)> hiccup_of; ///< requests count from 1
    int requests = 0;
    Instant time{}; ///< of the RetryClock

private:
    std::optional<Hiccup> begin_request(Instant deadline) {
        ++requests;
        const auto hiccup = hiccup_of ? hiccup_of(requests) : std::nullopt;
        if (hiccup && hiccup->error == Errc::timed_out) time = deadline;
        return hiccup;
    }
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
using Hiccup = MemoryStore::Hiccup;

class LeaseRules : public testing::Test {
protected:
    LeaseRules() {
        run(a, Probe);
        run(b, Probe);
    }
    LeaseProtocol process(std::string owner, std::string writer) {
        const auto sleep_until = [this](Instant when) {
            store.time = when;
            return true;
        };
        return {store,
                {"lease", std::move(owner), 10s, timeout, [this] { return now; }},
                std::move(writer),
                RetryClock{[this] { return store.time; }, sleep_until}};
    }
    LeaseAnswer run(LeaseProtocol& lease, LeaseOperation operation) {
        store.time = {};
        store.requests = 0;
        LeaseAnswer answer = lease.run(operation, Instant{timeout});
        EXPECT_LE(store.time, Instant{timeout});
        return answer;
    }

    static constexpr std::chrono::milliseconds timeout = 4500ms;
    MemoryStore store;
    Instant now{1h};
    LeaseProtocol a = process("a:1", "a");
    LeaseProtocol b = process("b:1", "b");
};

TEST_F(LeaseRules, TheLoserOfARaceLearnsTheWinner) {
    store.before_write = [this] { EXPECT_EQ(run(b, Acquire), Held); };
    const LeaseAnswer answer = run(a, Acquire);
    EXPECT_EQ(answer.outcome, NotHeld);
    ASSERT_TRUE(answer.watch);
    EXPECT_EQ(answer.watch->owner, "b:1");
}

TEST_F(LeaseRules, AnyThreeOfTheFirstRequestsOfAnOperationMayFail) {
    for (const Hiccup hiccup : {Hiccup{Errc::reset}, Hiccup{Errc::reset, true}, Hiccup{Errc::timed_out},
                                Hiccup{Errc::timed_out, true}, Hiccup{Errc::io}, Hiccup{Errc::limit_reached}})
        for (unsigned hit = 1; hit < 64; ++hit) {
            if (std::popcount(hit) > 3) continue;
            SCOPED_TRACE((Error{hiccup.error, std::to_string(hit), {}, {}}.message()));
            store.hiccup_of = [=](int request) {
                return request <= 6 && (hit >> (request - 1) & 1U) != 0 ? std::optional{hiccup}
                                                                        : std::nullopt;
            };
            ASSERT_EQ(run(a, Probe), NotHeld);
            ASSERT_EQ(run(a, Acquire), Held);
            ASSERT_EQ(run(a, Renew), Held);
            ASSERT_EQ(run(a, Check), Held);
            ASSERT_EQ(run(b, Acquire), NotHeld);
            ASSERT_EQ(run(a, Release), NotHeld);
            ASSERT_EQ(store.record.grant.holder, "");
        }
}

TEST_F(LeaseRules, AnOutageThatEndsShortlyBeforeTheDeadlineCostsNothing) {
    store.hiccup_of = [this](int) {
        return store.time < Instant{timeout - 100ms} ? std::optional{Hiccup{Errc::refused}} : std::nullopt;
    };
    EXPECT_EQ(run(a, Acquire), Held);
    EXPECT_LT(store.requests, 25) << "the retries are paced";
}

TEST_F(LeaseRules, AFailureAtTheDeadlineReportsTheServersReplyRatherThanTheLastTimeout) {
    store.hiccup_of = [](int request) { return Hiccup{request == 2 ? Errc::io : Errc::timed_out}; };
    const LeaseAnswer answer = run(a, Acquire);
    ASSERT_EQ(answer.outcome, Failed);
    EXPECT_EQ(answer.error->code, Errc::io);
    EXPECT_FALSE(answer.permanent);
    EXPECT_GT(store.time, Instant{timeout - 50ms});
}

TEST_F(LeaseRules, ARefusalOrACancellationIsNotRetried) {
    for (const Errc error : {Errc::permission_denied, Errc::cancelled}) {
        store.hiccup_of = [error](int) { return Hiccup{error}; };
        EXPECT_EQ(run(a, Acquire).permanent, error == Errc::permission_denied);
        EXPECT_EQ(store.requests, 1);
    }
}

TEST_F(LeaseRules, AWriteThatLandsDuringItsRetryIsRecognised) {
    store.fault = Fault::DelaysWrites;
    store.hiccup_of = [this](int request) {
        if (request == 4) { // after the second read, so the second write loses against the first
            store.fault = Fault::None;
            store.apply_delayed_writes();
        }
        return std::nullopt;
    };
    EXPECT_EQ(run(a, Acquire), Held);
    EXPECT_EQ(store.requests, 5);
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
    EXPECT_GT(store.delayed.size(), 1U);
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

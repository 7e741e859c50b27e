// SPDX-License-Identifier: Apache-2.0
#include "base/call_gate.hpp"

#include <future>
#include <gtest/gtest.h>
#include <thread>
#include <vector>

namespace muster {
namespace {

template <class Gate>
class CallGates : public testing::Test {
protected:
    Gate gate;
};
using CallGateKinds = testing::Types<CallGate, StripedGate<64>>;
TYPED_TEST_SUITE(CallGates, CallGateKinds);

TYPED_TEST(CallGates, MayBeClosedInsideAGuardAndThenRefuseNestedOnes) {
    TypeParam& own = this->gate;
    TypeParam other;
    const bool has_passed = own.pass([&] {
        const GateGuard between{other};
        EXPECT_TRUE(own.pass([&] { own.drain(); }));
        EXPECT_TRUE(own.pass([&] { own.close(); }));
        EXPECT_FALSE(own.pass([] { ADD_FAILURE(); }));
        EXPECT_TRUE(own.is_held_by_this_thread());
        EXPECT_TRUE(other.pass([] {}));
    });
    EXPECT_TRUE(has_passed);
    EXPECT_FALSE(own.is_held_by_this_thread());
    EXPECT_FALSE(own.pass([] { ADD_FAILURE(); }));
    own.close();
    EXPECT_TRUE(own.is_closed());
}

TYPED_TEST(CallGates, CloseWaitsForTheOutermostGuardOfAnotherThread) {
    for (const bool closes_inside : {false, true}) {
        TypeParam closing;
        std::promise<void> has_entered;
        bool has_left = false;
        const std::jthread user{[&] {
            const GateGuard outer{closing};
            closing.pass([] {});
            has_entered.set_value();
            while (closing.pass([] {})) std::this_thread::yield();
            has_left = true;
        }};
        has_entered.get_future().wait();
        const auto close = [&] {
            closing.close();
            EXPECT_TRUE(has_left);
        };
        if (closes_inside)
            closing.pass(close);
        else
            close();
    }
}

TYPED_TEST(CallGates, CloseWaitsForALeafGuardAndRefusesLaterOnes) {
    TypeParam& own = this->gate;
    std::promise<void> has_entered;
    std::promise<void> has_closed;
    const std::jthread user{[&, closing = has_closed.get_future()] {
        EXPECT_TRUE(own.pass_as_leaf([&] {
            EXPECT_TRUE(own.pass([] {}));
            has_entered.set_value();
            while (!own.is_closed()) std::this_thread::yield();
            EXPECT_EQ(closing.wait_for(std::chrono::milliseconds{50}), std::future_status::timeout);
        }));
    }};
    has_entered.get_future().wait();
    own.close();
    has_closed.set_value();
    EXPECT_FALSE(own.pass_as_leaf([] { ADD_FAILURE(); }));
    own.close(); // the refused guard has left too
}

TYPED_TEST(CallGates, ALeafGuardEndsWithAnException) {
    EXPECT_THROW(this->gate.pass_as_leaf([] { throw std::bad_alloc{}; }), std::bad_alloc);
    this->gate.close();
}

TYPED_TEST(CallGates, DrainWaitsForRunningCallsWhileNewOnesKeepComing) {
    constexpr std::size_t rounds = 200;
    std::atomic<std::size_t> current{0};
    std::vector<std::atomic<int>> users_of(rounds + 1);
    const std::jthread user{[&](const std::stop_token& stop) {
        while (!stop.stop_requested()) {
            const GateGuard guard{this->gate};
            std::atomic<int>& users = users_of[current];
            ++users;
            std::this_thread::yield();
            --users;
        }
    }};
    for (std::size_t round = 0; round < rounds; ++round) {
        while (users_of[round] == 0) std::this_thread::yield();
        current = round + 1;
        this->gate.drain();
        ASSERT_EQ(users_of[round], 0);
    }
    EXPECT_FALSE(this->gate.is_closed());
}

} // namespace
} // namespace muster

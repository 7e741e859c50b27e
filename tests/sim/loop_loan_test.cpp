// SPDX-License-Identifier: Apache-2.0
/// When a simulated worker can borrow a loop.
#include "net/loop_loan.hpp"
#include <gtest/gtest.h>
#include <muster/sim/runtime.hpp>

namespace muster::sim::test {
namespace {

using namespace std::chrono_literals;

class SimulatedLoan : public ::testing::Test {
protected:
    bool borrow() {
        return loan->borrow([]() noexcept { return true; });
    }
    /// How many of two attempts in one iteration of `borrower` succeed.
    int loans_to(net::Runtime& borrower) {
        int loans = -1;
        borrower.post([&] {
            loans = borrow() ? 1 : 0;
            if (borrow()) ++loans;
        });
        network.run_for(1ms);
        return loans;
    }

    Network network;
    const std::unique_ptr<Runtime> node = network.make_runtime(network.add_host("node"));
    Runtime& worker = dynamic_cast<Runtime&>(*node->worker(0).value());
    const std::shared_ptr<net::LoopLoan> loan = net::LoopLoan::of(node->executor());
};

TEST_F(SimulatedLoan, AWorkerBorrowsASleepingLoopOncePerIteration) {
    EXPECT_EQ(loans_to(worker), 1);
    EXPECT_EQ(loans_to(worker), 1);
}

TEST_F(SimulatedLoan, AnUnusedAllowanceDoesNotPassToOtherCodeOfTheThread) {
    worker.post([] {});
    network.run_for(1ms);
    EXPECT_FALSE(borrow());
    const auto other = network.make_runtime(node->host());
    EXPECT_EQ(loans_to(*other), 0);
}

TEST_F(SimulatedLoan, APausedLoopIsNotLent) {
    node->pause();
    worker.resume();
    EXPECT_EQ(loans_to(worker), 0);
    node->resume();
    EXPECT_EQ(loans_to(worker), 1);
}

TEST_F(SimulatedLoan, ALoopIsNotLentWhileItSpendsTime) {
    node->post([this] { node->spend(10ms); });
    network.run_for(1ms);
    EXPECT_EQ(loans_to(worker), 0);
    network.run_for(10ms);
    EXPECT_EQ(loans_to(worker), 1);
}

} // namespace
} // namespace muster::sim::test

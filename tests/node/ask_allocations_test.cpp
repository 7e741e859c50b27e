// SPDX-License-Identifier: Apache-2.0
/// What a question takes from the heap once nodes are warm: what its completion token needs, and nothing
/// else.
#include "../../bench/allocations.hpp"

#include "node/node_internals.hpp"
#include <algorithm>
#include <array>
#include <gtest/gtest.h>
#include <limits>
#include <muster/log.hpp>
#include <muster/node/remote_adapter.hpp>
#include <muster/runtime.hpp>
#include <string>

namespace muster::test {
namespace {

using namespace std::chrono_literals;

class AskAllocations : public testing::Test {
protected:
    void SetUp() override {
        net::RuntimeOptions options;
        options.log_sink = std::make_shared<MemoryLogSink>();
        runtime = make_runtime(Backend::Epoll, std::move(options)).value();
        there.emplace(start_node(*runtime, "test", "127.0.0.1:0").value());
        here.emplace(start_node(*runtime, "test", "127.0.0.1:0", {there->address().host_port()}).value());
        echo = there->receive("/user/echo", [](const Delivery& d) { d.reply(d.manifest(), d.payload()); })
                   .value();
        to = there->actor("/user/echo");
        for (int i = 0; i < 1000 && here->snapshot().up_members().size() < 2; ++i)
            runtime->run_until(runtime->monotonic_now() + 10ms);
        ask(2000);
    }
    /// So many questions, one after the other.
    void ask(int count) {
        left = count;
        next();
        for (int i = 0; i < 2000 && left > 0; ++i) runtime->run_until(runtime->monotonic_now() + 10ms);
        ASSERT_EQ(left, 0);
    }
    void next() {
        here->async_ask(to, {.manifest = "text", .payload = payload}, 10s,
                        [this](const result<Answer>& answer) {
                            ASSERT_TRUE(answer) << answer.error().message();
                            if (--left > 0) next();
                        });
    }

    std::unique_ptr<net::Runtime> runtime;
    std::optional<ClusterRemoteAdapter> there, here;
    Registration echo;
    ActorAddress to;
    std::array<std::byte, 1000> payload{};
    int left = 0;
};

TEST_F(AskAllocations, AreNoneForTheResponderOfATell) {
    const NodeInternals node{there->daemon()};
    const UniqueAddress from = here->daemon().unique_address();
    const ReceivedTell tell{.sender_path = "/user/a/sender/whose/path/is/long", .from = &from};
    const std::uint64_t before = bench::allocations();
    EXPECT_FALSE(node.delivery(tell, "/user/echo").responder());
    EXPECT_EQ(bench::allocations(), before);
}

TEST_F(AskAllocations, AreOneForAQuestionWithACallback) {
    // Heartbeats and gossip take some of their own, but not all the time. The first question is put outside
    // of the loop's turns, which takes one more.
    constexpr std::uint64_t questions = 20;
    constexpr std::uint64_t expected = questions + 1;
    std::uint64_t least = std::numeric_limits<std::uint64_t>::max();
    for (int round = 0; round < 200 && least > expected; ++round) {
        const std::uint64_t before = bench::allocations();
        ask(questions);
        least = std::min(least, bench::allocations() - before);
    }
    EXPECT_EQ(least, expected);
}

} // namespace
} // namespace muster::test

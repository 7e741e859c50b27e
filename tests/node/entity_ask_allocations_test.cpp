// SPDX-License-Identifier: Apache-2.0
/// What an async_ask to an entity on another node takes from the heap once both nodes are warm.
#include "../../bench/allocations.hpp"

#include <algorithm>
#include <ctime>
#include <gtest/gtest.h>
#include <limits>
#include <muster/log.hpp>
#include <muster/node/remote_adapter.hpp>
#include <muster/runtime.hpp>
#include <muster/sharding/actors.hpp>
#include <optional>
#include <string>
#include <sys/syscall.h>
#include <unistd.h>

namespace {

/// While it is set, this thread's monotonic clock stands at that time.
thread_local std::optional<timespec> stopped_clock;

} // namespace

/// Replaces the function of the C library.
/// The clock resumes after at most two seconds, so that no test hangs.
// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name)
extern "C" int clock_gettime(clockid_t clock, timespec* time) noexcept {
    const auto status = static_cast<int>(::syscall(SYS_clock_gettime, clock, time));
    if (clock == CLOCK_MONOTONIC && stopped_clock && time->tv_sec <= stopped_clock->tv_sec + 1)
        *time = *stopped_clock;
    return status;
}

namespace muster::test {
namespace {

using namespace std::chrono_literals;

struct CountUp {
    using Reply = int;
    static constexpr auto manifest = "count up";
};
struct AskedCounter : Actor<AskedCounter, CountUp> {
    int on(CountUp /*message*/) { return ++count; }
    int count = 0;
};

class EntityAskAllocations : public testing::Test {
protected:
    void SetUp() override {
        net::RuntimeOptions options;
        options.log_sink = std::make_shared<MemoryLogSink>();
        runtime = make_runtime(Backend::Epoll, std::move(options)).value();
        there.emplace(start_node(*runtime, "test", "127.0.0.1:0").value());
        here.emplace(start_node(*runtime, "test", "127.0.0.1:0", {there->address().host_port()}).value());
        // Neither the name nor the key fits into a std::string without an allocation.
        const ActorOptions type{.name = std::string(40, 't'), .count = 1};
        host.emplace(Actors<AskedCounter>::start(*there, type).value());
        proxy.emplace(Actors<AskedCounter>::start_proxy(*here, type).value());
        ask(2000);
    }
    /// So many asks, one after the other.
    void ask(int count) {
        left = count;
        next();
        for (int i = 0; i < 6000 && left > 0; ++i) runtime->run_until(runtime->monotonic_now() + 10ms);
        ASSERT_EQ(left, 0);
    }
    /// A shard queues its next message after a slow call, and that allocates. With the clock stopped until
    /// the last reply, no call is slow, whatever the speed of the machine and of the build.
    void ask_in_no_time(int count) {
        timespec now{};
        ASSERT_EQ(::clock_gettime(CLOCK_MONOTONIC, &now), 0);
        stopped_clock = now;
        ask(count);
    }
    void next() {
        proxy->async_ask(key, CountUp{}, 60s, [this](const result<int>& reply) {
            ASSERT_TRUE(reply) << reply.error().message();
            if (--left > 0) return next();
            stopped_clock.reset();
        });
    }

    std::unique_ptr<net::Runtime> runtime;
    std::optional<ClusterRemoteAdapter> there, here;
    std::optional<Actors<AskedCounter>> host, proxy;
    const std::string key = std::string(40, 'k');
    int left = 0;
};

TEST_F(EntityAskAllocations, AreOneForAnAskWithACallback) {
    // Heartbeats, gossip and receipts allocate too, but less than once for each ask.
    constexpr std::uint64_t asks = 20;
    std::uint64_t least = std::numeric_limits<std::uint64_t>::max();
    for (int round = 0; round < 200 && least / asks > 1; ++round) {
        const std::uint64_t before = bench::allocations();
        ask_in_no_time(asks);
        least = std::min(least, bench::allocations() - before);
    }
    EXPECT_EQ(least / asks, 1U) << least << " allocations";
}

} // namespace
} // namespace muster::test

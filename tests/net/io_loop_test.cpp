// SPDX-License-Identifier: Apache-2.0
#include "descriptors.hpp"
#include "net/loop_loan.hpp"
#include "net/worker_loops.hpp"
#include "on_loop.hpp"
#include "sim/shared_cpu.hpp"
#include <gmock/gmock.h>
#include <muster/sim/runtime.hpp>
#include <stdexcept>
#include <sys/resource.h>
#include <thread>

namespace muster::net::test {
namespace {

using IoLoops = RuntimeSuite;
using IoLoopThreads = RuntimeSuite;

INSTANTIATE_TEST_SUITE_P(Net, IoLoops, ::testing::ValuesIn(backends()), backend_name);
INSTANTIATE_TEST_SUITE_P(Net, IoLoopThreads, ::testing::ValuesIn(real_backends()), backend_name);

/// Resolves, listens, connects and accepts on `loop`, and sends five bytes.
Task<void> talk_to_itself(Runtime& loop, Endpoint at) {
    auto addresses = co_await loop.resolve("localhost", 1, Instant::max());
    CO_ASSERT_OK(addresses);
    auto listener = loop.listen(at, ListenOptions{});
    CO_ASSERT_OK(listener);
    ConnectOptions options;
    auto client = co_await loop.connect((*listener)->local(), std::move(options));
    CO_ASSERT_OK(client);
    auto server = co_await (*listener)->accept();
    CO_ASSERT_OK(server);

    auto sent = co_await send_text(**client, "hello");
    CO_ASSERT_OK(sent);
    const std::string received = co_await receive_text(**server, 5);
    EXPECT_EQ(received, "hello");
    EXPECT_EQ(loop.metrics().value("net.connections.open"), 2);
}

class SimulatedIoLoops : public ::testing::Test {
protected:
    sim::Runtime& loop(std::size_t index) { return dynamic_cast<sim::Runtime&>(io_loop_at(*owner, index)); }

    /// Which of the owner and its first two I/O loops run a post within a second.
    std::string responsive() {
        const auto ran = std::make_shared<std::string>("---");
        owner->post([ran] { (*ran)[0] = 'o'; });
        loop(0).post([ran] { (*ran)[1] = '0'; });
        loop(1).post([ran] { (*ran)[2] = '1'; });
        network.run_for(1s);
        return *ran;
    }

    sim::SharedCpu cpu{1, 1ms};
    sim::Network network;
    std::unique_ptr<sim::Runtime> owner = network.make_runtime(network.add_host("machine"));
};

} // namespace

TEST_P(IoLoops, AnIndexNamesOneLoopOfTheOwnersBackEnd) {
    Runtime& loop = io_loop_at(runtime(), 2);
    EXPECT_EQ(&io_loop_at(runtime(), 2), &loop);
    EXPECT_EQ(&io_loop_at(*runtime().worker(2).value(), 2), &loop);
    EXPECT_NE(&io_loop_at(runtime(), 0), &loop);
    EXPECT_NE(runtime().worker(2).value(), &loop);
    EXPECT_EQ(loop.backend(), runtime().backend());
    EXPECT_EQ(&loop.metrics(), &runtime().metrics());
    EXPECT_EQ(&loop.log(), &runtime().log());
    EXPECT_EQ(loop.chunks(), runtime().chunks());
    EXPECT_EQ(io_loop_of(runtime(), io_loops_max).error(), Errc::invalid_argument);
}

TEST_P(IoLoops, ALoopHasItsOwnThreadAndIsNoWorker) {
    Runtime& loop = io_loop_at(runtime(), 1);
    const std::thread::id owners_thread = std::this_thread::get_id();
    auto body = [&]() -> Task<void> {
        auto slept = co_await loop.sleep_for(1ms);
        CO_ASSERT_OK(slept);
        EXPECT_TRUE(loop.in_runtime_thread());
        EXPECT_FALSE(runtime().in_runtime_thread());
        EXPECT_EQ(current_worker().runtime, nullptr);
        EXPECT_EQ(std::this_thread::get_id() != owners_thread, stage().real());
    };
    run(on_loop(loop, body()));

    EXPECT_EQ(count_threads("muster-io1"), stage().real() ? 1U : 0U);
    stage().destroy();
    EXPECT_EQ(count_threads("muster-io1"), 0U);
}

TEST_P(IoLoops, ItsSocketsCountInTheOwnersMetrics) {
    Runtime& loop = io_loop_at(runtime(), 0);
    run(on_loop(loop, talk_to_itself(loop, Endpoint::loopback_v4(0))));
    EXPECT_EQ(runtime().metrics().value("net.connect.opened"), 1);
    EXPECT_EQ(runtime().metrics().value("net.accept.opened"), 1);
}

TEST_P(IoLoops, TheOwnersWorkIsDestroyedFirstThenTheWorkersThenTheLoopsThenLatePosts) {
    Runtime& owner = runtime();
    Runtime& loop = io_loop_at(owner, 0);
    Runtime& worker = *owner.worker(0).value();
    std::vector<std::string> order;
    const auto note = [&order](const char* name) {
        return when_destroyed([&order, name] { order.emplace_back(name); });
    };
    const auto keep_on = [](Runtime& at, std::shared_ptr<void> kept) -> Task<void> {
        at.schedule(Instant::max(), [kept] {});
        co_return;
    };
    // The loop's work posts to the closed owner, and that post to the closed loop.
    const auto post_twice = [&] {
        order.emplace_back("loop");
        EXPECT_EQ(io_loop_of(owner, 1).error(), Errc::closed);
        owner.post([kept = when_destroyed([&] { loop.post([last = note("late")] {}); })] {});
    };
    run(on_loop(loop, keep_on(loop, when_destroyed(post_twice))));
    run(on_loop(worker, keep_on(worker, note("worker"))));
    run(keep_on(owner, note("owner")));

    stage().destroy();
    EXPECT_THAT(order, ::testing::ElementsAre("owner", "worker", "loop", "late"));
}

TEST_P(IoLoopThreads, ALoopHasUnixSockets) {
    Runtime& loop = io_loop_at(runtime(), 0);
    run(on_loop(loop, talk_to_itself(loop, Endpoint::unix_socket())));
    EXPECT_EQ(runtime().metrics().value("net.receive.bytes"), 5);
}

TEST_P(IoLoopThreads, AnExceptionIsCountedAndTheLoopGoesOn) {
    Runtime& loop = io_loop_at(runtime(), 0);
    loop.post([] { throw std::runtime_error{"from a test"}; });
    run(on_loop(loop, talk_to_itself(loop, Endpoint::loopback_v4(0))));
    EXPECT_EQ(runtime().metrics().value("runtime.io_loop.threw"), 1);
}

TEST_P(IoLoopThreads, ALoopKnowsOfWorkersWhicheverStartsFirst) {
    const auto has_workers = [this](std::size_t index) {
        return LoopLoan::of(io_loop_at(runtime(), index).executor())->has_workers();
    };
    EXPECT_FALSE(has_workers(0));
    ASSERT_TRUE(runtime().worker(0));
    EXPECT_TRUE(has_workers(0));
    EXPECT_TRUE(has_workers(1));
}

TEST_P(IoLoopThreads, AnIdleLoopCanBeBorrowed) {
    const auto loan = LoopLoan::of(io_loop_at(runtime(), 0).executor());
    const auto deadline = std::chrono::steady_clock::now() + 60s;
    bool has_borrowed = false;
    while (!has_borrowed && std::chrono::steady_clock::now() < deadline) {
        std::this_thread::yield();
        LoopLoan::allow_one();
        has_borrowed = loan->borrow([]() noexcept { return true; });
    }
    EXPECT_TRUE(has_borrowed);
}

TEST_P(IoLoopThreads, ALoopThatCannotStartIsNamedAndCanStartLater) {
    ASSERT_TRUE(io_loop_of(runtime(), 0));
    rlimit before{};
    ASSERT_EQ(getrlimit(RLIMIT_NOFILE, &before), 0);
    const rlimit none{static_cast<rlim_t>(lowest_free_descriptor()) + 1, before.rlim_max};
    ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &none), 0);
    const auto refused = io_loop_of(runtime(), 3);
    ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &before), 0);

    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error(), Errc::no_descriptors);
    EXPECT_THAT(refused.error().message(), ::testing::StartsWith("I/O loop 3: "));
    EXPECT_TRUE(io_loop_of(runtime(), 3));
}

TEST_F(SimulatedIoLoops, PauseWithTheirOwnerAndStallAlone) {
    loop(0).pause();
    EXPECT_EQ(responsive(), "o-1");
    loop(0).resume();
    loop(1).spend(1500ms);
    EXPECT_EQ(responsive(), "o0-");
    owner->pause();
    EXPECT_EQ(responsive(), "---");
    owner->resume();
    EXPECT_EQ(responsive(), "o01");
}

TEST_F(SimulatedIoLoops, FollowTheOwnersClock) {
    sim::Runtime& earlier = loop(0);
    owner->set_clock({.drift_ppb = 1'000'000, .wall_offset = 1h});
    network.run_for(10s);
    EXPECT_NE(owner->monotonic_now(), network.now());
    EXPECT_EQ(earlier.monotonic_now(), owner->monotonic_now());
    EXPECT_EQ(loop(1).monotonic_now(), owner->monotonic_now());
    EXPECT_EQ(earlier.wall_now(), owner->wall_now());
}

TEST_F(SimulatedIoLoops, SettleWithTheirOwnerHoweverOftenTheyPostToEachOther) {
    int hops_left = 9;
    std::function<void()> hop = [&] {
        if (--hops_left != 0) (hops_left % 2 == 0 ? loop(0) : *owner).post([&hop] { hop(); });
    };
    hop();
    EXPECT_TRUE(owner->settle());
    EXPECT_EQ(hops_left, 0);
}

TEST_F(SimulatedIoLoops, AreCoveredByTheOwnersLeakCounterAndEndWithIt) {
    const auto counter = owner->leak_counter();
    auto listener = loop(0).listen(Endpoint::loopback_v4(7), ListenOptions{}).value();
    loop(1).schedule(Instant::max(), [] {});
    EXPECT_EQ(counter->balance().listeners, 1U);
    EXPECT_EQ(counter->balance().timers, 1U);

    owner = network.make_runtime(owner->host());
    EXPECT_TRUE(owner->listen(Endpoint::loopback_v4(7), ListenOptions{}));
    listener.reset();
    EXPECT_EQ(counter->balance(), sim::LeakCounter::Balance{});
}

TEST_F(SimulatedIoLoops, PayForTheirSegmentsOnTheOwnersCpu) {
    sim::Runtime& earlier = loop(0);
    sim::run_on(cpu, *owner);
    for (sim::Runtime* const at : {&earlier, &loop(1)}) {
        const std::uint64_t before = cpu.segments();
        TaskGroup tasks{*at};
        tasks.spawn(talk_to_itself(*at, Endpoint::loopback_v4(0)));
        network.run_until_idle();
        EXPECT_GT(cpu.segments(), before);
    }
}

} // namespace muster::net::test

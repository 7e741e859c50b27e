// SPDX-License-Identifier: Apache-2.0
// What only the io_uring Runtime has: its buffers, its ring that belongs to one thread, its probe.
#include "../support/not_run.hpp"
#include "descriptors.hpp"
#include "net/connection_transfer.hpp"
#include "on_loop.hpp"
#include "seccomp_filter.hpp"
#include "suite.hpp"

#include "uring/make_runtime.hpp"
#include <algorithm>
#include <atomic>
#include <cstring>
#include <fstream>
#include <linux/audit.h>
#include <linux/io_uring.h>
#include <linux/seccomp.h>
#include <muster/runtime.hpp>
#include <poll.h>
#include <stddef.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <thread>
#include <unistd.h>
#include <utility>

namespace muster::net::test {
namespace {

bool usable() {
    const auto found = uring::probe();
    if (!found) muster::test::NotRun::uring().report(found.error().message());
    return found.has_value();
}

class Uring : public ::testing::Test {
protected:
    void SetUp() override { usable_ = usable(); }
    bool make(uring::Options options = {}) {
        if (!usable_) return false;
        runtime_ = uring::make_runtime(std::move(options)).value();
        return true;
    }
    Runtime& runtime() { return *runtime_; }
    std::int64_t metric(std::string_view name) { return runtime_->metrics().value(name); }

    /// Runs `body` to its end on this thread.
    void run(Task<void> body) {
        TaskGroup group(*runtime_);
        spawn_until_end(group, std::move(body));
        runtime_->run();
        while (!group.empty()) runtime_->run_until(runtime_->monotonic_now() + 1ms);
    }
    void spawn_until_end(TaskGroup& group, Task<void> body) {
        auto wrapped = [](Runtime& r, Task<void> inner) -> Task<void> {
            co_await std::move(inner);
            r.stop();
        };
        group.spawn(wrapped(*runtime_, std::move(body)));
    }
    struct Pair {
        std::unique_ptr<Connection> client, server;
    };
    Task<Pair> connect_pair(Endpoint at = Endpoint::loopback_v4(0)) {
        Pair pair;
        auto listener = runtime_->listen(at, ListenOptions{});
        const ConnectOptions options;
        auto client = co_await runtime_->connect((*listener)->local(), options);
        auto server = co_await (*listener)->accept();
        pair.client = std::move(client).value();
        pair.server = std::move(server).value();
        co_return pair;
    }

    bool usable_ = false;
    std::unique_ptr<Runtime> runtime_;
};

Task<void> send_all(Connection& connection, const std::string& text) {
    const Slice part{std::as_bytes(std::span{text})};
    auto sent = co_await connection.send(std::span{&part, 1});
    EXPECT_TRUE(sent.has_value());
}

uring::Options small_buffers(bool incremental) {
    uring::Options options;
    options.receive_buffer_bytes = 4096;
    options.receive_buffer_count = 4;
    options.incremental_buffers = incremental;
    return options;
}

} // namespace

TEST_F(Uring, TheProbeNamesTheKernelAndWhatItLacks) {
    if (!usable_) return;
    const auto found = uring::probe();
    EXPECT_FALSE(found->kernel.empty());
    const uring::Capabilities everything{"9.9", uring::TaskRun::Deferred, true, true};
    EXPECT_TRUE(everything.missing().empty());
    const uring::Capabilities oldest{"5.19", uring::TaskRun::Interrupting, false, false};
    EXPECT_EQ(oldest.missing().size(), 3U);
}

TEST_F(Uring, SendsOfSeveralConnectionsShareTheRingAndOneAloneBypassesIt) {
    if (!make()) return;
    const std::string text = "x";
    std::vector<Pair> pairs;
    const auto connect = [&]() -> Task<void> {
        while (pairs.size() < 8) {
            Pair pair = co_await connect_pair();
            pairs.push_back(std::move(pair));
        }
    };
    run(connect());
    const auto sent_at_once = [&](std::size_t connections) {
        const std::int64_t before = metric("runtime.uring.sends.at_once");
        const std::int64_t bytes = metric("net.send.bytes");
        TaskGroup group(runtime());
        for (std::size_t i = 0; i < connections; ++i) group.spawn(send_all(*pairs[i].client, text));
        while (!group.empty()) runtime().run_until(runtime().monotonic_now() + 1ms);
        EXPECT_EQ(metric("net.send.bytes") - bytes, static_cast<std::int64_t>(connections));
        return metric("runtime.uring.sends.at_once") - before;
    };
    EXPECT_EQ(sent_at_once(1), 1);
    EXPECT_EQ(sent_at_once(8), 1) << "the first cannot know of the others";
    EXPECT_EQ(sent_at_once(8), 0);
    EXPECT_EQ(sent_at_once(1), 0);
    EXPECT_EQ(sent_at_once(1), 1);
}

TEST_F(Uring, RetainedSlicesStallNobodyAndLoseNothing) {
    for (const bool incremental : {true, false}) {
        if (!make(small_buffers(incremental))) return;
        const std::string text = pattern(4U << 20);
        std::vector<Slice> kept;
        auto body = [&]() -> Task<void> {
            auto pair = co_await connect_pair();
            TaskGroup group(runtime());
            group.spawn(send_all(*pair.client, text));
            std::size_t left = text.size();
            while (left > 0) {
                auto slice = co_await pair.server->receive();
                CO_ASSERT_OK(slice);
                left -= slice->size();
                kept.push_back(std::move(*slice));
            }
            co_await group.join();
        };
        run(body());
        std::string got;
        for (const Slice& slice : kept) got += slice.text();
        EXPECT_TRUE(got == text);
        EXPECT_GT(metric("runtime.uring.receive.enobufs"), 0) << "the test is about exhausted buffers";
        EXPECT_GT(metric("runtime.uring.receive.copied_bytes"), 0);
        // Once the buffers are given back, they are used again, and nothing is copied.
        kept.clear();
        const std::int64_t copied = metric("runtime.uring.receive.copied_bytes");
        auto again = [&]() -> Task<void> {
            auto pair = co_await connect_pair();
            const std::string some = pattern(2048);
            auto sent = co_await send_text(*pair.client, some);
            CO_ASSERT_OK(sent);
            const auto back = co_await receive_text(*pair.server, some.size());
            EXPECT_EQ(back, some);
        };
        run(again());
        EXPECT_EQ(metric("runtime.uring.receive.copied_bytes"), copied);
    }
}

TEST_F(Uring, SpareBuffersTakeNoAddressSpaceBeforeTheyAreNeeded) {
    const auto mapped_bytes = [] {
        std::int64_t pages = 0;
        std::ifstream{"/proc/self/statm"} >> pages;
        return pages * getpagesize();
    };
    const std::int64_t before = mapped_bytes();
    if (!make()) return;
    EXPECT_LT(mapped_bytes() - before, 32 << 20);
}

TEST_F(Uring, SpareBuffersReplaceRetainedOnesUpToALimitAndAreFreedLater) {
    if (!make()) return;
    const std::string text = pattern(64U << 10);
    const auto page_bytes = static_cast<std::uintptr_t>(getpagesize());
    const auto is_resident = [&](const std::byte* byte) {
        unsigned char state = 0;
        mincore(const_cast<std::byte*>(byte) - reinterpret_cast<std::uintptr_t>(byte) % page_bytes, 1,
                &state);
        return (state & 1U) != 0;
    };
    auto body = [&]() -> Task<void> {
        auto pair = co_await connect_pair(Endpoint::unix_socket());
        std::vector<Slice> kept;
        std::vector<const std::byte*> places;
        std::size_t bytes = 0;
        for (; metric("runtime.uring.receive.copied_bytes") == 0; bytes += text.size()) {
            CO_ASSERT(bytes <= 20U << 20);
            co_await send_all(*pair.client, text);
            for (std::size_t got = 0; got < text.size(); got += kept.back().size()) {
                auto slice = co_await pair.server->receive();
                CO_ASSERT_OK(slice);
                places.push_back(slice->data());
                kept.push_back(std::move(*slice));
            }
        }
        EXPECT_GT(bytes, 8U << 20);

        kept.resize(1);
        const auto is_freed = [&] {
            return std::ranges::count_if(places, is_resident) < std::ssize(places) / 2;
        };
        for (int i = 0; i < 400 && !is_freed(); ++i) co_await runtime().sleep_for(50ms);
        EXPECT_TRUE(is_freed());
        EXPECT_TRUE(text.starts_with(kept.front().text()));
    };
    run(body());
}

TEST_F(Uring, SlicesMayBeDroppedByAnyThreadAndAfterTheRuntime) {
    if (!make(small_buffers(true))) return;
    std::vector<Slice> kept;
    const std::string text = pattern(100'000);
    auto body = [&]() -> Task<void> {
        auto pair = co_await connect_pair();
        TaskGroup group(runtime());
        group.spawn(send_all(*pair.client, text));
        std::size_t left = text.size();
        while (left > 0) {
            auto slice = co_await pair.server->receive();
            CO_ASSERT_OK(slice);
            left -= slice->size();
            kept.push_back(std::move(*slice));
        }
        co_await group.join();
    };
    run(body());
    std::vector<Slice> mine(kept.begin(), kept.end());
    std::thread dropping([kept = std::move(kept)]() mutable { kept.clear(); });
    runtime_.reset();
    dropping.join();
    std::string got;
    for (const Slice& slice : mine) got += slice.text();
    EXPECT_TRUE(got == text);
}

TEST_F(Uring, AnUnreadConnectionIsPausedAndThenReadOn) {
    uring::Options options;
    options.receive_queue_bytes_max = 64 * 1024;
    if (!make(std::move(options))) return;
    const std::string text = pattern(16U << 20);
    auto body = [&]() -> Task<void> {
        auto pair = co_await connect_pair();
        auto other = co_await connect_pair();
        TaskGroup group(runtime());
        group.spawn(send_all(*pair.client, text));
        // Bytes that are on their way when receiving pauses still arrive, which takes long on a busy
        // machine.
        std::int64_t before = -1;
        for (int alike = 0; alike < 3; ++alike) {
            co_await runtime().sleep_for(20ms);
            const std::int64_t received = metric("net.receive.bytes");
            if (std::exchange(before, received) != received || metric("runtime.uring.receive.paused") == 0)
                alike = -1;
            if (received >= static_cast<std::int64_t>(text.size())) break;
        }
        EXPECT_LT(before, static_cast<std::int64_t>(text.size()))
            << "nobody reads, so receiving comes to a halt";
        EXPECT_GE(metric("runtime.uring.receive.paused"), 1);
        // Other connections are still served.
        auto sent = co_await send_text(*other.client, "hello");
        CO_ASSERT_OK(sent);
        const auto hello = co_await receive_text(*other.server, 5);
        EXPECT_EQ(hello, "hello");
        const std::string got = co_await receive_text(*pair.server, text.size());
        EXPECT_TRUE(got == text);
        co_await group.join();
    };
    run(body());
}

TEST_F(Uring, ABlockTakesReceivesOfOneKindOnly) {
    if (!make()) return;
    auto body = [&]() -> Task<void> {
        const Endpoint anywhere = Endpoint::unix_socket(); // whose receives take all that was sent
        auto flooded = co_await connect_pair(anywhere);
        auto calm = co_await connect_pair(anywhere);
        // With so much unread the kernel is asked for one buffer at a time.
        const std::string lot = pattern(100'000);
        for (int i = 0; i < 3; ++i) {
            co_await send_all(*flooded.client, lot);
            co_await runtime().sleep_for(1ms);
        }
        const auto got = co_await receive_text(*flooded.server, 3 * lot.size());
        EXPECT_EQ(got.size(), 3 * lot.size());
        const std::string last = "x";
        co_await send_all(*flooded.client, last);
        co_await send_all(*calm.client, last);
        const auto single = co_await flooded.server->receive();
        const auto multishot = co_await calm.server->receive();
        CO_ASSERT_OK(single);
        CO_ASSERT_OK(multishot);
        EXPECT_NE(single->owner(), multishot->owner())
            << "kernels have completed the two kinds in another order than they filled the block";
    };
    run(body());
}

TEST_F(Uring, ARunOnAnotherThreadGoesOnWithEverything) {
    if (!make()) return;
    const std::string text = pattern(64U << 20);
    Pair pair;
    std::unique_ptr<Listener> listener;
    bool slept = false, accepted = false;
    std::string got;
    TaskGroup group(runtime());
    auto setup = [&]() -> Task<void> {
        pair = co_await connect_pair();
        auto listening = runtime().listen(Endpoint::loopback_v4(0), ListenOptions{});
        listener = std::move(listening).value();
    };
    auto accept = [&]() -> Task<void> {
        auto connection = co_await listener->accept();
        accepted = connection.has_value();
    };
    auto sleep = [&]() -> Task<void> {
        auto outcome = co_await runtime().sleep_for(30ms);
        slept = outcome.has_value();
    };
    auto finish = [&]() -> Task<void> {
        got = co_await receive_text(*pair.server, text.size());
        const ConnectOptions options;
        auto connection = co_await runtime().connect(listener->local(), options);
        EXPECT_TRUE(connection.has_value());
    };
    run(setup());
    // A send that waits for its reader, an accept that waits for a peer, a timer: all in flight here.
    group.spawn(send_all(*pair.client, text));
    group.spawn(accept());
    group.spawn(sleep());
    runtime().run_until(runtime().monotonic_now() + 10ms);
    EXPECT_FALSE(accepted);
    std::thread([&] { runtime().run_until(runtime().monotonic_now() + 10ms); }).join();
    std::thread([&] { run(finish()); }).join();
    while (!group.empty()) runtime().run_until(runtime().monotonic_now() + 10ms);
    EXPECT_TRUE(got == text) << "what one ring had begun to send the next one must finish";
    EXPECT_TRUE(accepted);
    EXPECT_TRUE(slept);
    EXPECT_EQ(metric("runtime.uring.rings"), 4);
}

TEST_F(Uring, ARunOnAnotherThreadNeedsNoFurtherDescriptor) {
    if (!make()) return;
    const auto run_briefly = [this] { runtime().run_until(runtime().monotonic_now()); };
    run_briefly();
    std::thread(run_briefly).join(); // clang's -fsanitize=vptr needs descriptors when it meets a class first
    rlimit before{};
    ASSERT_EQ(getrlimit(RLIMIT_NOFILE, &before), 0);
    std::thread([&] {
        const rlimit none_left{static_cast<rlim_t>(lowest_free_descriptor()), before.rlim_max};
        setrlimit(RLIMIT_NOFILE, &none_left);
        run_briefly();
        setrlimit(RLIMIT_NOFILE, &before);
    }).join();
    EXPECT_EQ(metric("runtime.uring.rings"), 3);
}

TEST_F(Uring, ACancelledSendHasLetGoOfItsMemory) {
    if (!make()) return;
    std::string text = pattern(64U << 20);
    const std::string original = text;
    auto body = [&]() -> Task<void> {
        auto pair = co_await connect_pair();
        TaskGroup group(runtime());
        Errc code{};
        auto sender = [&]() -> Task<void> {
            const Slice part{std::as_bytes(std::span{text})};
            auto sent = co_await pair.client->send(std::span{&part, 1});
            CO_ASSERT(!sent);
            code = sent.error().code;
            std::fill(text.begin(), text.end(), '!');
        };
        group.spawn(sender());
        co_await runtime().sleep_for(10ms);
        group.cancel();
        co_await group.join();
        EXPECT_EQ(code, Errc::cancelled);
        auto later = co_await send_text(*pair.client, "after the hole");
        CO_ASSERT(!later);
        EXPECT_EQ(later.error().code, Errc::cancelled);
        pair.client->close(Close::Graceful);
        std::size_t offset = 0;
        bool equal = true;
        for (;;) {
            auto slice = co_await pair.server->receive();
            if (!slice) break;
            equal = equal && std::string_view(original).substr(offset, slice->size()) == slice->text();
            offset += slice->size();
        }
        EXPECT_TRUE(equal) << "the kernel read memory after the send had completed";
        EXPECT_GT(offset, 0U);
        EXPECT_LT(offset, original.size());
    };
    run(body());
}

TEST_F(Uring, AStormOfPostsFromManyThreadsRunsCompletelyAndWakesRarely) {
    if (!make()) return;
    constexpr int threads = 4, posts = 10'000;
    std::vector<int> next(threads, 0);
    int total = 0;
    std::vector<std::jthread> posters;
    for (int t = 0; t < threads; ++t) {
        posters.emplace_back([&, t] {
            // The whole storm could be over before the loop has begun to run.
            for (int i = 0; t == 0 && i < 20'000 && metric("runtime.uring.wakeups") == 0; ++i) {
                std::this_thread::sleep_for(1ms);
                runtime().post([] {});
            }
            for (int i = 0; i < posts; ++i) {
                if (i % 1000 == 0) std::this_thread::sleep_for(1ms); // the loop falls asleep
                runtime().post([&, t, i] {
                    EXPECT_EQ(next[static_cast<std::size_t>(t)]++, i);
                    if (++total == threads * posts) runtime().stop();
                });
            }
        });
    }
    runtime().run();
    EXPECT_EQ(total, threads * posts);
    EXPECT_GT(metric("runtime.uring.wakeups"), 0);
    EXPECT_LT(metric("runtime.uring.wakeups"), threads * posts);
}

TEST_F(Uring, ThousandsOfConnectionsAreServedAtOnce) {
    if (!make()) return;
    rlimit limit{};
    ASSERT_EQ(getrlimit(RLIMIT_NOFILE, &limit), 0);
    const rlimit before = limit;
    limit.rlim_cur = std::min<rlim_t>(limit.rlim_max, 10'000);
    setrlimit(RLIMIT_NOFILE, &limit);
    const std::size_t count = std::min<std::size_t>(4000, (limit.rlim_cur - 200) / 2);
    auto body = [&]() -> Task<void> {
        auto listening = runtime().listen(Endpoint::loopback_v4(0), ListenOptions{});
        const auto listener = std::move(listening).value();
        std::vector<Pair> pairs;
        for (std::size_t i = 0; i < count; ++i) {
            const ConnectOptions options;
            auto client = co_await runtime().connect(listener->local(), options);
            CO_ASSERT_OK(client);
            auto server = co_await listener->accept();
            CO_ASSERT_OK(server);
            pairs.push_back({std::move(*client), std::move(*server)});
        }
        EXPECT_EQ(metric("net.connections.open"), static_cast<std::int64_t>(2 * count));
        TaskGroup group(runtime());
        std::size_t echoed = 0;
        auto echo = [](Connection& connection) -> Task<void> {
            auto slice = co_await connection.receive();
            CO_ASSERT_OK(slice);
            auto sent = co_await connection.send(std::span{&*slice, 1});
            CO_ASSERT_OK(sent);
        };
        auto ask = [&](Connection& connection, std::string text) -> Task<void> {
            auto sent = co_await send_text(connection, text);
            CO_ASSERT_OK(sent);
            const auto answer = co_await receive_text(connection, text.size());
            if (answer == text) ++echoed;
        };
        for (auto& pair : pairs) group.spawn(echo(*pair.server));
        for (std::size_t i = 0; i < count; ++i) {
            group.spawn(ask(*pairs[i].client, "connection " + std::to_string(i)));
        }
        co_await group.join();
        EXPECT_EQ(echoed, count);
    };
    run(body());
    setrlimit(RLIMIT_NOFILE, &before);
}

/// IORING_FEAT_NO_IOWAIT, asked of the kernel itself.
bool kernel_can_hide_iowait() {
    io_uring_params params{};
    const auto ring = static_cast<int>(::syscall(__NR_io_uring_setup, 1, &params));
    if (ring >= 0) ::close(ring);
    return ring >= 0 && (params.features & (1U << 17)) != 0;
}

/// How many tasks on this machine wait for a disk now.
long tasks_in_iowait() {
    std::ifstream file("/proc/stat");
    std::string word;
    while (file >> word)
        if (long tasks = 0; word == "procs_blocked" && file >> tasks) return tasks;
    return -1;
}

TEST_F(Uring, AnIdleRingIsNotCountedAsWaitingForADisk) {
    if (!usable_) return;
    if (!kernel_can_hide_iowait()) {
        muster::test::NotRun::uring().report("the test needs Linux 6.15");
        return;
    }
    // The count may include other programs' rings, so compare with the lowest count before.
    long before = tasks_in_iowait();
    ASSERT_GE(before, 0);
    for (int i = 0; i < 200; ++i) {
        std::this_thread::sleep_for(1ms);
        before = std::min(before, tasks_in_iowait());
    }
    if (!make()) return;
    runtime().start_thread();
    std::atomic<bool> ran = false;
    runtime().post([&] {
        ran = true;
        ran.notify_one();
    });
    ran.wait(false); // the loop runs, and has nothing to do from here on
    long during = before + 1;
    for (int i = 0; i < 5000 && during > before; ++i) {
        std::this_thread::sleep_for(1ms);
        during = std::min(during, tasks_in_iowait());
    }
    EXPECT_LE(during, before);
}

TEST_F(Uring, HasNoHiddenThreads) {
    if (!make()) return;
    const std::size_t threads = count_threads();
    auto body = [&]() -> Task<void> {
        auto pair = co_await connect_pair();
        TaskGroup group(runtime());
        const std::string text = pattern(8U << 20);
        group.spawn(send_all(*pair.client, text));
        const auto got = co_await receive_text(*pair.server, text.size());
        EXPECT_EQ(got.size(), text.size());
        co_await group.join();
        auto literal = co_await runtime().resolve("127.0.0.1", 1, Instant::max());
        EXPECT_TRUE(literal.has_value());
        co_await runtime().sleep_for(5ms);
        // The kernel's workers for operations that it cannot do without blocking count as well.
        EXPECT_EQ(count_threads(), threads);
    };
    run(body());
}

TEST_F(Uring, StartThreadRunsTheLoopUntilTheRuntimeIsDestroyed) {
    if (!make()) return;
    runtime().start_thread();
    std::atomic<bool> ran = false;
    runtime().post([&] {
        ran = runtime().in_runtime_thread();
        ran.notify_one();
    });
    ran.wait(false);
    EXPECT_EQ(count_threads("muster-loop"), 1U);
    EXPECT_FALSE(runtime().in_runtime_thread());
    auto token = std::make_shared<int>(0);
    auto group = std::make_unique<TaskGroup>(runtime());
    std::atomic<bool> spawned = false;
    runtime().post([&] {
        auto forever = [](Runtime& r, std::shared_ptr<int>) -> Task<void> { co_await r.sleep_for(1h); };
        group->spawn(forever(runtime(), token));
        spawned = true;
        spawned.notify_one();
    });
    spawned.wait(false);
    runtime_.reset();
    EXPECT_EQ(count_threads("muster-loop"), 0U);
    EXPECT_EQ(token.use_count(), 1);
}

namespace {

/// Makes the system call `call` fail in this process with `error`, as a container's seccomp profile does.
bool deny_io_uring(int error, unsigned call) {
    const unsigned refuse = SECCOMP_RET_ERRNO | (static_cast<unsigned>(error) & SECCOMP_RET_DATA);
    return filter_calls(call, refuse) == 0;
}

/// Answers a thread's calls of io_uring_register as some 6.8 kernels of Ubuntu 24.04 do, until it ends:
/// groups of buffers are refused where the reserved words are zero, and only there.
void answer_as_ubuntu(int listener) {
    for (;;) {
        pollfd calls{listener, POLLIN, 0};
        if (::poll(&calls, 1, -1) < 0) continue;
        if ((calls.revents & POLLIN) == 0) return;
        seccomp_notif call{};
        if (::ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call) != 0) continue;
        seccomp_notif_resp answer{
            .id = call.id, .val = 0, .error = 0, .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE};
        if (call.data.args[1] == IORING_REGISTER_PBUF_RING ||
            call.data.args[1] == IORING_UNREGISTER_PBUF_RING) {
            // NOLINTNEXTLINE(performance-no-int-to-ptr)
            auto* group = reinterpret_cast<io_uring_buf_reg*>(static_cast<std::uintptr_t>(call.data.args[2]));
            const bool all_zero = std::ranges::all_of(group->resv, [](auto word) { return word == 0; });
            if (all_zero) answer = {.id = call.id, .val = 0, .error = -EINVAL, .flags = 0};
            std::ranges::fill(group->resv, 0); // as the kernel here wants them
        }
        ::ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &answer);
    }
}

/// Handles a thread's calls of io_uring_register until it ends, and refuses buffer groups with flags.
void refuse_incremental_buffers(int listener) {
    for (;;) {
        pollfd calls{listener, POLLIN, 0};
        if (::poll(&calls, 1, -1) < 0) continue;
        if ((calls.revents & POLLIN) == 0) return;
        seccomp_notif call{};
        if (::ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call) != 0) continue;
        seccomp_notif_resp reply{
            .id = call.id, .val = 0, .error = 0, .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE};
        if (call.data.args[1] == IORING_REGISTER_PBUF_RING) {
            // NOLINTNEXTLINE(performance-no-int-to-ptr)
            const auto* group = reinterpret_cast<const char*>(static_cast<std::uintptr_t>(call.data.args[2]));
            std::uint16_t flags = 0; // the field after bgid, which older headers call `pad`
            std::memcpy(&flags, group + offsetof(io_uring_buf_reg, bgid) + sizeof(std::uint16_t),
                        sizeof(flags));
            if (flags != 0) reply = {.id = call.id, .val = 0, .error = -EINVAL, .flags = 0};
        }
        ::ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &reply);
    }
}

/// Runs `check` in a child process where `call` fails. Returns its complaint; empty: all is right.
std::string in_denied_child(int error, const std::function<std::string()>& check,
                            unsigned call = __NR_io_uring_setup) {
    int pipe_ends[2];
    if (pipe(pipe_ends) != 0) return "no pipe";
    const pid_t child = fork();
    if (child == 0) {
        const std::string said = deny_io_uring(error, call) ? check() : "this kernel has no seccomp filters";
        const auto written = write(pipe_ends[1], said.data(), said.size());
        _exit(written == static_cast<ssize_t>(said.size()) ? 0 : 1);
    }
    close(pipe_ends[1]);
    std::string said;
    char text[512];
    for (ssize_t n = 0; (n = read(pipe_ends[0], text, sizeof(text))) > 0;)
        said.append(text, static_cast<std::size_t>(n));
    close(pipe_ends[0]);
    int status = 0;
    waitpid(child, &status, 0);
    return status == 0 ? said : "the child failed: " + said;
}

std::string expect_probe(Errc code, std::string_view cure) {
    const auto found = uring::probe();
    if (found) return "io_uring works";
    if (found.error().code != code || found.error().advice.find(cure) == std::string::npos)
        return found.error().message();
    return {};
}

std::string auto_uses_epoll() {
    auto sink = std::make_shared<MemoryLogSink>();
    RuntimeOptions options;
    options.log_sink = sink;
    auto made = make_runtime(muster::Backend::Auto, options);
    if (!made) return made.error().message();
    if ((*made)->backend() != "epoll") return "auto took " + std::string((*made)->backend());
    if (sink->count("runtime.uring.unavailable") != 1) return "not logged once";
    if ((*made)->metrics().value("runtime.backend.epoll") != 1) return "the metric does not say epoll";
    const LogRecord record = sink->records().front();
    for (const LogField& field : record.fields) {
        if (field.name == "advice" && field.value.find("seccomp") != std::string::npos) return {};
    }
    return "the cure is not in the log: " + record.to_line();
}

} // namespace

TEST(UringDenied, BySeccompNamesTheProfile) {
    EXPECT_EQ(in_denied_child(EPERM, [] { return expect_probe(Errc::permission_denied, "seccomp"); }), "");
    EXPECT_EQ(in_denied_child(ENOSYS, [] { return expect_probe(Errc::not_supported, "seccomp"); }), "");
}

TEST_F(Uring, IsNotChosenUnderValgrindUnlessItIsAskedFor) {
    if (!usable_) return;
    const char* const preloaded = std::getenv("LD_PRELOAD");
    const std::string before = preloaded != nullptr ? preloaded : "";
    ::setenv("LD_PRELOAD", "/usr/libexec/valgrind/vgpreload_core-amd64-linux.so:other.so", 1);
    const auto sink = std::make_shared<MemoryLogSink>();
    RuntimeOptions options;
    options.log_sink = sink;
    const auto automatic = make_runtime(muster::Backend::Auto, options);
    const auto asked_for = make_runtime(muster::Backend::Uring, options);
    ::setenv("LD_PRELOAD", before.c_str(), 1);

    EXPECT_EQ(automatic.value()->backend(), "epoll");
    EXPECT_NE(asked_for.value()->backend(), "epoll");
    ASSERT_EQ(sink->count("runtime.uring.unavailable"), 1U);
    EXPECT_NE(sink->records().front().to_line().find("valgrind"), std::string::npos);
}

TEST(UringDenied, ByANewKernelThatKnowsEveryFlagIsTheKernelsFault) {
    EXPECT_EQ(in_denied_child(EINVAL, [] { return expect_probe(Errc::not_supported, "another kernel"); }),
              "");
}

TEST_F(Uring, WorksWhereTheKernelWantsReservedWordsSet) {
    if (!usable_) return;
    const auto usual = uring::probe();
    constexpr int unknown = -2;
    std::atomic<int> listener = unknown;
    std::thread program([&] {
        listener =
            filter_calls(__NR_io_uring_register, SECCOMP_RET_USER_NOTIF, SECCOMP_FILTER_FLAG_NEW_LISTENER);
        listener.notify_one();
        if (listener < 0) return;
        const auto found = uring::probe();
        ASSERT_TRUE(found.has_value()) << found.error().message();
        EXPECT_EQ(found->incremental_buffers, usual->incremental_buffers)
            << "the group that tries them has the number of one that was unregistered";
        EXPECT_TRUE(make());
        runtime_.reset();
    });
    listener.wait(unknown);
    if (listener >= 0) {
        answer_as_ubuntu(listener);
        ::close(listener);
    } else {
        muster::test::NotRun::seccomp().report("another listener is installed");
    }
    program.join();
}

TEST_F(Uring, AutoFallsBackToEpollWhenOnlyOneSystemCallIsDenied) {
    if (!usable_) return;
    for (const int error : {EPERM, ENOSYS}) {
        EXPECT_EQ(in_denied_child(error, auto_uses_epoll, __NR_io_uring_enter), "");
        EXPECT_EQ(in_denied_child(error, auto_uses_epoll, __NR_io_uring_register), "");
    }
}

TEST_F(Uring, AMissingOptimisationIsNoWarning) {
    if (!usable_) return;
    const auto sink = std::make_shared<MemoryLogSink>();
    constexpr int unknown = -2;
    std::atomic<int> listener = unknown;
    std::thread program([&] {
        listener =
            filter_calls(__NR_io_uring_register, SECCOMP_RET_USER_NOTIF, SECCOMP_FILTER_FLAG_NEW_LISTENER);
        listener.notify_one();
        if (listener < 0) return;
        RuntimeOptions options;
        options.log_sink = sink;
        options.log.level = LogLevel::Info;
        EXPECT_TRUE(make_runtime(muster::Backend::Uring, options).has_value());
        EXPECT_EQ(sink->count("runtime.uring.reduced"), 1U);
    });
    listener.wait(unknown);
    if (listener >= 0) {
        refuse_incremental_buffers(listener);
        ::close(listener);
    } else {
        muster::test::NotRun::seccomp().report("another listener is installed");
    }
    program.join();
    for (const LogRecord& record : sink->records()) {
        if (record.code != "runtime.uring.reduced") continue;
        EXPECT_EQ(record.level, LogLevel::Info);
    }
}

/// Asks for the first I/O loop on a thread that gets no memory for a ring.
result<Runtime*> io_loop_without_locked_memory(Runtime& owner) {
    result<Runtime*> loop = nullptr;
    std::thread{[&] {
        EXPECT_TRUE(deny_io_uring(ENOMEM, __NR_io_uring_setup));
        loop = io_loop_of(owner, 0);
    }}.join();
    return loop;
}

TEST_F(Uring, AskedForItAnIoLoopWithoutLockedMemoryIsAnError) {
    if (!usable_) return;
    runtime_ = make_runtime(muster::Backend::Uring).value();
    const auto loop = io_loop_without_locked_memory(runtime());
    ASSERT_FALSE(loop);
    EXPECT_EQ(loop.error().code, Errc::no_memory);
}

TEST_F(Uring, UnderAutoAnIoLoopWithoutLockedMemoryUsesEpollAndGetsWhatTheRingHasRead) {
    if (!usable_) return;
    const auto sink = std::make_shared<MemoryLogSink>();
    RuntimeOptions options;
    options.log_sink = sink;
    runtime_ = make_runtime(muster::Backend::Auto, options).value();
    Runtime& loop = *io_loop_without_locked_memory(runtime()).value();
    EXPECT_EQ(loop.backend(), "epoll");
    EXPECT_EQ(sink->count("runtime.uring.loop_on_epoll"), 1U);

    std::string received;
    const auto read_to_end = [&](std::unique_ptr<DetachedConnection> detached) -> Task<void> {
        const auto connection = detached->attach(loop).value();
        for (;;) {
            const auto bytes = co_await connection->receive();
            if (!bytes) co_return;
            received += bytes->text();
        }
    };
    const std::string early(300'000, 'a');
    const std::string late = "z";
    const auto body = [&]() -> Task<void> {
        const Pair pair = co_await connect_pair();
        co_await send_all(*pair.client, late);
        static_cast<void>(co_await pair.server->receive()); // from here on the ring reads ahead
        co_await send_all(*pair.client, early);
        co_await send_all(*pair.client, late);
        while (metric("net.receive.bytes") < std::ssize(early) + 2)
            static_cast<void>(co_await runtime().sleep_for(1ms));

        auto detached = co_await dynamic_cast<DetachableConnection&>(*pair.server).detach();
        co_await send_all(*pair.client, late);
        pair.client->close(Close::Graceful);
        Task<void> there = on_loop(loop, read_to_end(std::move(detached).value()));
        co_await std::move(there);
    };
    run(body());
    EXPECT_TRUE(received == early + late + late) << received.size();
}

TEST_F(Uring, MoreCompletionsThanTheRingHoldsAreNotLost) {
    uring::Options options;
    options.submission_entries = options.completion_entries = 4;
    if (!make(options)) return;
    const auto body = [&]() -> Task<void> {
        std::vector<Pair> pairs(100);
        for (Pair& pair : pairs) pair = co_await connect_pair();
        for (int round = 0; round < 3; ++round) {
            const std::string text = std::to_string(round);
            TaskGroup senders{runtime()};
            for (const Pair& pair : pairs) senders.spawn(send_all(*pair.client, text));
            co_await senders.join();
            for (const Pair& pair : pairs) {
                const auto bytes = co_await pair.server->receive();
                EXPECT_EQ(bytes.value().text(), text);
            }
        }
    };
    run(body());
}

TEST_F(Uring, TakesMoreSubmissionsThanTheDefaultOfCompletions) {
    if (!usable_) return;
    uring::Options options;
    options.submission_entries = 2 * options.completion_entries;
    EXPECT_TRUE(uring::make_runtime(options).has_value());
}

TEST(UringOptions, AHundredAndThirtyRingsFitTheDefaultLimitOfLockedMemory) {
    const uring::Options options;
    constexpr std::size_t other_bytes = 3 * 4096; // the ring's header, and two lists of buffers
    const std::size_t ring_bytes =
        options.submission_entries * sizeof(io_uring_sqe) + options.completion_entries * sizeof(io_uring_cqe);
    EXPECT_LE(130 * (ring_bytes + other_bytes), 8U << 20);
}

TEST(UringDenied, ByTheMemoryLimitNamesIt) {
    EXPECT_EQ(in_denied_child(ENOMEM,
                              [] {
                                  const rlimit limit{65536, 65536};
                                  setrlimit(RLIMIT_MEMLOCK, &limit);
                                  return expect_probe(Errc::no_memory, "ulimit -l");
                              }),
              "");
}

TEST(UringDenied, AutoFallsBackToEpollAndSaysWhy) { EXPECT_EQ(in_denied_child(EPERM, &auto_uses_epoll), ""); }

TEST(UringDenied, AskedForItIsAnError) {
    EXPECT_EQ(in_denied_child(EPERM,
                              [] {
                                  const auto made = make_runtime(muster::Backend::Uring);
                                  if (made) return std::string("made one");
                                  return made.error().code == Errc::permission_denied
                                             ? std::string{}
                                             : made.error().message();
                              }),
              "");
}

TEST(UringDenied, OtherwiseAutoTakesIt) {
    if (!usable()) return;
    const auto made = make_runtime(muster::Backend::Auto);
    ASSERT_TRUE(made.has_value());
    EXPECT_EQ((*made)->backend(), "uring");
    EXPECT_EQ((*made)->metrics().value("runtime.backend.uring"), 1);
    EXPECT_EQ(parse_backend("uring"), muster::Backend::Uring);
    EXPECT_EQ(parse_backend("iouring"), std::nullopt);
    EXPECT_EQ(to_string(muster::Backend::Auto), "auto");
}

} // namespace muster::net::test

// SPDX-License-Identifier: Apache-2.0
/// run_service() inside the test's process, beside a seed that stays.
#include <muster/config/service.hpp>

#include "../support/loop_life.hpp"
#include "../support/not_run.hpp"
#include "../tls/pki.hpp"
#include "node/common/restart_policy.hpp"
#include "node/node_internals.hpp"
#include "notify_socket.hpp"
#include "scratch_file.hpp"
#include <atomic>
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/thread_pool.hpp>
#include <boost/asio/use_future.hpp>
#include <csignal>
#include <filesystem>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <latch>
#include <muster/net/spawn_blocking.hpp>
#include <muster/sharding/actors.hpp>
#include <set>
#include <stop_token>
#include <sys/resource.h>
#include <thread>

namespace muster::config {
namespace {

namespace asio = boost::asio;
using namespace std::chrono_literals;

constexpr int downed = static_cast<int>(ExitCode::Downed);

Config config_of(Items arguments = {}, Program program = {}) {
    return std::get<Config>(load(std::move(program), std::move(arguments),
                                 {"MUSTER_LOG_LEVEL=off", "MUSTER_MANAGEMENT_LISTEN=127.0.0.1:0",
                                  "MUSTER_LISTEN=127.0.0.1:0", "MUSTER_SEED_ASK_AGAIN_AFTER=10ms"}));
}

/// 0 without a response.
int http_status(std::uint16_t port, std::string_view path) {
    asio::ip::tcp::iostream stream{asio::ip::tcp::endpoint{asio::ip::address_v4::loopback(), port}};
    stream.expires_after(20s);
    stream << "GET " << path << " HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n" << std::flush;
    std::string version;
    int status = 0;
    stream >> version >> status;
    return status;
}

std::ptrdiff_t entries_of(const char* folder) {
    return std::distance(std::filesystem::directory_iterator{folder}, {});
}

/// Counts the objects of an application that exist.
class Counted {
public:
    explicit Counted(std::atomic<int>& count) : count_(count) { ++count_; }
    ~Counted() { --count_; }
    Counted(const Counted&) = delete;
    Counted& operator=(const Counted&) = delete;

private:
    std::atomic<int>& count_;
};

asio::awaitable<void> tick_for_ever(asio::steady_timer& timer,
                                    [[maybe_unused]] std::unique_ptr<Counted> counted) {
    for (;;) {
        timer.expires_after(1ms);
        co_await timer.async_wait(asio::use_awaitable);
    }
}

asio::awaitable<void> block_until(std::latch& released) {
    released.wait();
    co_return;
}

asio::awaitable<void> await_call(asio::any_io_executor executor, asio::awaitable<void> call,
                                 std::latch& begun, [[maybe_unused]] std::unique_ptr<Counted> counted) {
    begun.count_down();
    co_await co_spawn(executor, std::move(call), asio::use_awaitable);
    ADD_FAILURE() << "a loop that has ended resumes a coroutine";
}

struct Visit {
    static constexpr auto manifest = "visit";
    using Reply = long;
};

struct Room : Actor<Room, Visit> {
    explicit Room(std::atomic<int>& count) : counted(count) {}
    long on(Visit) { return ++state; }

    long state = 0;
    Counted counted;
};

/// Its turn awaits a pool.
struct SlowRoom : Actor<SlowRoom, Visit> {
    explicit SlowRoom(std::function<asio::awaitable<void>()> blocking_call)
        : call(std::move(blocking_call)) {}
    asio::awaitable<long> on(Visit) {
        co_await call();
        co_return state;
    }

    long state = 0;
    std::function<asio::awaitable<void>()> call;
};

class RunService : public ::testing::Test {
protected:
    void TearDown() override {
        seed.runtime().stop();
        seed_thread.join();
    }
    Config joiner(Items arguments = {}, Program program = {}) const {
        arguments.insert(arguments.end(), {"--seed", seed_address.address().host_port()});
        return config_of(std::move(arguments), std::move(program));
    }
    /// The node receives the gossip that follows a resolver's verdict.
    void down(Node& node) const {
        const UniqueAddress self = node.unique_address();
        const Gossip verdict = node.snapshot().state->latest().mark_down(std::vector{self}).increment(self);
        node.apply_gossip(GossipEnvelope{seed_address, self, std::make_shared<const Gossip>(verdict)});
    }
    int run_until_downed(Service& service) const {
        service.node().on_member_up([&] { down(service.node()); });
        return service.run();
    }
    static int run_until_up(Service& service) {
        service.node().on_member_up([&] { service.stop(); });
        return service.run();
    }
    /// The exit code after `end`, which must not cause a restart.
    int exit_code_after(const std::function<void(Node&)>& end) const {
        int starts = 0;
        return run_service(joiner(), [&](Service& service) {
            if (++starts > 1) return -1;
            service.node().on_member_up([&] { end(service.node()); });
            return service.run();
        });
    }

    Service seed = Service::start(config_of(), {.handles_signals = false}).value();
    const UniqueAddress seed_address = seed.node().unique_address();
    std::thread seed_thread{[this] { seed.run(); }};
};

TEST_F(RunService, GainsNoDescriptorOrThreadInAHundredIncarnations) {
    const ScratchFile log{""};
    std::set<UniqueAddress> incarnations;
    std::vector<std::ptrdiff_t> descriptors;
    std::vector<std::ptrdiff_t> threads;
    const auto application = [&](Service& service) {
        EXPECT_EQ(service.runtime().metrics().value("node.restarts"), std::ssize(incarnations));
        incarnations.insert(service.node().unique_address());
        descriptors.push_back(entries_of("/proc/self/fd"));
        threads.push_back(entries_of("/proc/self/task"));
        return threads.size() < 100 ? run_until_downed(service) : run_until_up(service);
    };
    const Items arguments{"--workers=2", "--io-loops=1", "--log-level=warning", "--log-file", log.path()};
    EXPECT_EQ(run_service(joiner(arguments), application, {.rejoin_delay = 0ms}), 0);

    ASSERT_EQ(incarnations.size(), 100U);
    EXPECT_EQ(incarnations.begin()->address(), incarnations.rbegin()->address());
    // The seed may still be closing a connection, so this compares the lowest of ten counts.
    for (const std::span counts : {std::span{descriptors}, std::span{threads}})
        EXPECT_LE(std::ranges::min(counts.last(10)), std::ranges::min(counts.subspan(1, 10)));
}

TEST_F(RunService, FeedsTheUnitsWatchdogBetweenTwoNodesUnlessTheApplicationDoesNotEnd) {
    const NotifySocket systemd;
    int starts = 0;
    const auto application = [&](Service& service) {
        if (++starts == 2) {
            EXPECT_TRUE(systemd.is_fed());
            return run_until_up(service);
        }
        const int code = run_until_downed(service);
        EXPECT_TRUE(systemd.is_fed());
        EXPECT_TRUE(systemd.expires());
        return code;
    };
    EXPECT_EQ(run_service(joiner({"--systemd-notify", "--worker-timeout=4s"}), application), 0);
    EXPECT_EQ(starts, 2);
}

TEST_F(RunService, HasTheDownExitCodeOnlyAfterAnOperatorsCommand) {
    const auto downed_by_operator = [&](Service& service) {
        service.node().on_member_up([&] { seed.node().down(service.node().address()); });
        return service.run();
    };
    const Items arguments{"--down-exit-code=10"};
    EXPECT_EQ(run_service(joiner(arguments), downed_by_operator), 10);
    Service first = Service::start(joiner(arguments), {.handles_signals = false}).value();
    EXPECT_EQ(downed_by_operator(first), 10);
    Service second = Service::start(joiner(arguments), {.handles_signals = false}).value();
    EXPECT_EQ(run_until_downed(second), downed);
}

TEST_F(RunService, EndsAtADowningAndRemovesNobodyEarlyWithoutRejoin) {
    int starts = 0;
    const auto application = [&](Service& service) {
        if (++starts > 1) return 0;
        EXPECT_FALSE(service.config().node.daemon.restarts_when_downed);
        return run_until_downed(service);
    };
    EXPECT_EQ(run_service(joiner({"--rejoin=false"}), application), downed);
    EXPECT_EQ(starts, 1);
}

/// The calling thread's number of CPUs, policy and nice value.
std::array<int, 3> own_scheduling() {
    cpu_set_t cpus{};
    ::sched_getaffinity(0, sizeof cpus, &cpus);
    return {CPU_COUNT(&cpus), ::sched_getscheduler(0), ::getpriority(PRIO_PROCESS, 0)};
}

bool pin_and_demote_this_thread() {
    cpu_set_t one{};
    CPU_SET(::sched_getcpu(), &one);
    const sched_param none{};
    return ::sched_setaffinity(0, sizeof one, &one) == 0 &&
           ::sched_setscheduler(0, SCHED_BATCH, &none) == 0 &&
           ::setpriority(PRIO_PROCESS, 0, ::getpriority(PRIO_PROCESS, 0) + 1) == 0;
}

std::array<int, 3> scheduling_of(net::Runtime& loop) {
    return asio::post(loop.executor(), asio::use_future(&own_scheduling)).get();
}

TEST_F(RunService, WithholdsTheApplicationsSchedulingOnlyFromTheThreadsOfARejoin) {
    if (!std::async(std::launch::async, &pin_and_demote_this_thread).get())
        return muster::test::NotRun::scheduling().report("a thread cannot pin or demote itself");

    const auto original = own_scheduling();
    std::optional<std::array<int, 3>> chosen;
    int inherited = 0;
    const auto start_own_loop = [&] {
        const auto loop = make_runtime().value();
        loop->start_thread();
        if (scheduling_of(*loop) == chosen) ++inherited;
    };
    const auto application = [&](Service& service) {
        EXPECT_EQ(scheduling_of(*service.node().workers()[0]), original);
        const bool is_first = !chosen;
        if (is_first && pin_and_demote_this_thread()) chosen = own_scheduling();
        EXPECT_EQ(own_scheduling(), chosen);
        start_own_loop();
        service.runtime().post(start_own_loop);
        return is_first ? run_until_downed(service) : run_until_up(service);
    };
    std::thread{[&] { EXPECT_EQ(run_service(joiner({"--workers=1"}), application), 0); }}.join();
    EXPECT_EQ(inherited, 4);
}

TEST_F(RunService, EndsAllCoroutinesBeforeRunReturns) {
    for (const char* const backend : {"auto", "epoll"}) {
        int starts = 0;
        std::atomic<int> coroutines{0};
        const auto application = [&](Service& service) {
            asio::steady_timer on_loop{service.runtime().executor()};
            asio::steady_timer on_worker{service.node().workers()[0]->executor()};
            for (asio::steady_timer* const timer : {&on_loop, &on_worker})
                co_spawn(timer->get_executor(), tick_for_ever(*timer, std::make_unique<Counted>(coroutines)),
                         asio::detached);
            const int code = ++starts == 1 ? run_until_downed(service) : run_until_up(service);
            EXPECT_EQ(coroutines, 0);
            return code;
        };
        EXPECT_EQ(run_service(joiner({"--workers=1", "--backend", backend}), application), 0);
        EXPECT_EQ(starts, 2);
    }
}

TEST_F(RunService, EndsTheCallsOfCoroutineHandlersBeforeRunReturns) {
    int starts = 0;
    const auto application = [&](Service& service) {
        asio::thread_pool pool{2};
        std::atomic<int> calls{0};
        std::atomic<int> begun{0};
        const auto ignore_cancellation = [&](const Delivery&) -> asio::awaitable<void> {
            const Counted call{calls};
            co_await asio::this_coro::reset_cancellation_state(asio::disable_cancellation());
            asio::steady_timer timer{co_await asio::this_coro::executor};
            if (++begun == 3) starts == 1 ? down(service.node()) : service.stop();
            // The calls on the loops never end by themselves, and that on the pool outlasts the node.
            for (int after_end = 0; after_end < 100; after_end += service.node().snapshot().stopped ? 1 : 0) {
                timer.expires_after(1ms);
                co_await timer.async_wait(asio::use_awaitable);
            }
        };
        std::vector<Registration> handlers;
        for (const MailboxOptions& place :
             {MailboxOptions{}, on_worker(0), MailboxOptions{pool.get_executor()}})
            handlers.push_back(service.node()
                                   .receive("/" + std::to_string(handlers.size()), ignore_cancellation, place)
                                   .value());
        service.node().on_member_up([&] {
            for (const char* const path : {"/0", "/1", "/2"})
                service.node().tell(service.node().actor(path), {});
        });
        ++starts;
        const int code = service.run();
        EXPECT_EQ(begun, 3);
        EXPECT_EQ(calls, 0);
        return code;
    };
    // The leave waits for the calls until shortly before the deadline, and then fails.
    EXPECT_EQ(run_service(joiner({"--workers=1", "--exit-deadline=12s"}), application), 8);
    EXPECT_EQ(starts, 2);
}

TEST_F(RunService, EndsACoroutineThatAwaitsAPoolBeforeThatPoolIsJoined) {
    for (const char* const backend : {"auto", "epoll"}) {
        int starts = 0;
        std::atomic<int> coroutines{0};
        const auto application = [&](Service& service) {
            std::latch begun{2};
            std::latch released{1};
            asio::thread_pool pool{1};
            // A coroutine on the node's loop awaits one on the worker, which awaits the pool.
            auto inner = await_call(pool.get_executor(), block_until(released), begun,
                                    std::make_unique<Counted>(coroutines));
            auto outer = await_call(service.node().workers()[0]->executor(), std::move(inner), begun,
                                    std::make_unique<Counted>(coroutines));
            co_spawn(service.runtime().executor(), std::move(outer), asio::detached);
            service.node().on_member_up([&] { begun.wait(); });

            const int code = ++starts == 1 ? run_until_downed(service) : run_until_up(service);
            released.count_down();
            pool.join();
            EXPECT_EQ(coroutines, 0);
            return code;
        };
        EXPECT_EQ(run_service(joiner({"--workers=1", "--backend", backend}), application), 0);
        EXPECT_EQ(starts, 2);
    }
}

enum class Awaiter : std::uint8_t { CallOnWorker, CallOnTheLoopsExecutor, Turn };

class PoolThatOutlivesRunService : public RunService,
                                   public testing::WithParamInterface<std::tuple<Awaiter, const char*>> {};
INSTANTIATE_TEST_SUITE_P(By, PoolThatOutlivesRunService,
                         testing::Values(std::tuple{Awaiter::CallOnWorker, "auto"},
                                         std::tuple{Awaiter::CallOnWorker, "epoll"},
                                         std::tuple{Awaiter::CallOnTheLoopsExecutor, "epoll"},
                                         std::tuple{Awaiter::Turn, "auto"}));

/// The work of the first incarnation ends during the second one, and that of the second after the last.
TEST_P(PoolThatOutlivesRunService, MayBeAwaitedAtADowning) {
    const Awaiter awaiter = std::get<0>(GetParam());
    asio::thread_pool pool{2};
    std::atomic<int> coroutines{0};
    std::array<std::latch, 2> released{std::latch{1}, std::latch{1}};
    std::size_t starts = 0;
    std::weak_ptr<void> downed_loop;
    std::function<void()> end_node;
    const auto await_pool = [&]() -> asio::awaitable<void> {
        const Counted counted{coroutines};
        const asio::steady_timer timer{co_await asio::this_coro::executor, 1h};
        const auto work = [&latch = released.at(starts - 1), end = end_node]() -> asio::awaitable<void> {
            end();
            co_await block_until(latch);
        };
        // A call needs no spawn_blocking to keep its loop.
        auto uncancelled = bind_cancellation_slot(asio::cancellation_slot{}, asio::use_awaitable);
        auto blocked = awaiter == Awaiter::Turn ? spawn_blocking(pool, work, asio::use_awaitable)
                                                : co_spawn(pool, work(), uncancelled);
        co_await std::move(blocked);
    };
    const auto call = [&](const Delivery&) { return await_pool(); };

    const auto application = [&](Service& service) {
        if (++starts == 3) return run_until_up(service);
        if (starts == 2) {
            released[0].count_down();
            while (coroutines != 0) std::this_thread::yield();
        }
        Node& node = service.node();
        downed_loop = test::LoopLife::of(service.runtime());
        end_node = [&] { service.runtime().post([&] { down(node); }); };
        const MailboxOptions place =
            awaiter == Awaiter::CallOnWorker ? on_worker(0) : MailboxOptions{service.runtime().executor()};
        const auto handler = node.receive("/store", call, place).value();
        const auto rooms =
            Actors<SlowRoom>::start(node, {.name = "rooms", .role = "host"}, await_pool).value();
        node.on_member_up([&] {
            if (awaiter == Awaiter::Turn)
                rooms.async_ask("hall", Visit{}, 60s, [](const result<long>&) {});
            else
                node.tell(node.actor("/store"), {});
        });
        return service.run();
    };
    EXPECT_EQ(run_service(joiner({"--workers=1", "--role=host", "--backend", std::get<1>(GetParam())}),
                          application),
              0);
    EXPECT_EQ(starts, 3U);
    EXPECT_EQ(coroutines, 1);
    EXPECT_FALSE(downed_loop.expired());
    released[1].count_down();
    pool.join();
    EXPECT_EQ(coroutines, 0);
}

TEST_F(RunService, FailsTheFuturesOfThreadsThatPostWhileTheLoopsEnd) {
    const auto post_until_it_fails = [](net::Runtime* loop) {
        for (int failures = 0; failures < 3;) try {
                std::future<void> done = asio::post(loop->executor(), asio::use_future);
                ASSERT_EQ(done.wait_for(30s), std::future_status::ready);
                done.get();
            } catch (const std::future_error&) {
                ++failures;
            }
    };
    int starts = 0;
    const auto application = [&](Service& service) {
        const std::jthread to_loop{post_until_it_fails, &service.runtime()};
        const std::jthread to_worker{post_until_it_fails, service.node().workers()[0]};
        return ++starts < 5 && !HasFailure() ? run_until_downed(service) : run_until_up(service);
    };
    EXPECT_EQ(run_service(joiner({"--workers=1"}), application, {.rejoin_delay = 0ms}), 0);
}

TEST_F(RunService, DestroysALatePostWhoseDestructorNeedsALockOfThePoster) {
    std::mutex mutex;
    bool is_destroyed = false;
    run_service(joiner(), [&](Service& service) {
        const int code = run_until_up(service);
        const auto note = [&mutex](bool* flag) {
            const std::scoped_lock lock{mutex};
            *flag = true;
        };
        const std::scoped_lock lock{mutex};
        service.runtime().post([kept = std::shared_ptr<bool>{&is_destroyed, note}] {});
        return code;
    });
    EXPECT_TRUE(is_destroyed);
}

TEST_F(RunService, EndsTheEntitiesWithTheirApplication) {
    int starts = 0;
    std::atomic<int> entities{0};
    const auto visit = [&](Service& service) {
        const auto rooms =
            Actors<Room>::start(service.node(), {.name = "rooms", .role = "host"}, std::ref(entities))
                .value();
        rooms.async_ask("hall", Visit{}, 60s, [&](const result<long>& visits) {
            EXPECT_TRUE(visits && *visits == 1);
            ++starts == 1 ? down(service.node()) : service.stop();
        });
        return service.run();
    };
    run_service(joiner({"--workers=1", "--role=host"}), [&](Service& service) {
        const int code = visit(service);
        EXPECT_EQ(entities, 0);
        return code;
    });
    EXPECT_EQ(starts, 2);
}

TEST_F(RunService, IsAliveButNotReadyBetweenIncarnations) {
    for (const char* const backend : {"auto", "epoll"}) {
        std::uint16_t probes = 0;
        const auto application = [&](Service& service) {
            if (probes != 0) {
                EXPECT_EQ(service.management()->probes()->port, probes);
                return run_until_up(service);
            }
            probes = service.management()->probes()->port;
            const std::uint16_t routes = service.management()->local().port;
            const int code = run_until_downed(service);
            for (const std::uint16_t port : {probes, routes}) {
                EXPECT_EQ(http_status(port, "/alive"), 200);
                EXPECT_EQ(http_status(port, "/ready"), 500);
            }
            EXPECT_EQ(http_status(routes, "/metrics"), 200);
            return code;
        };
        EXPECT_EQ(
            run_service(joiner({"--management-probe-listen=127.0.0.1:0", "--backend", backend}), application),
            0);
    }
}

TEST_F(RunService, IsNotAliveIfTheApplicationDoesNotEnd) {
    const auto application = [&](Service& service) {
        const std::uint16_t port = service.management()->local().port;
        run_until_downed(service);
        std::this_thread::sleep_for(1s); // a destructor that hangs
        EXPECT_EQ(http_status(port, "/alive"), 500);
        return 42;
    };
    EXPECT_EQ(run_service(joiner({"--workers=1", "--worker-timeout=1s"}), application, {.rejoin_delay = 0ms}),
              42);
}

/// Each test runs a second time in a new process, which must exit.
class StuckService : public RunService {
protected:
    void SetUp() override { GTEST_FLAG_SET(death_test_style, "threadsafe"); }

    [[noreturn]] static void hang() {
        for (;;) std::this_thread::sleep_for(1h);
    }
    Config with_worker(std::string limit) const {
        return joiner(
            {"--workers=1", "--phase-timeout=before-actor-system-terminate=100ms", std::move(limit)});
    }
    /// Calls `end` once the node has noticed its stuck worker.
    static int run_stuck(Service& service, const std::function<void(Node&)>& end) {
        Node& node = service.node();
        const auto handler = node.receive(
                                     "/hang", [](const Delivery&) { hang(); }, on_worker())
                                 .value();
        node.on_member_up([&] { node.tell(ActorAddress::of(node.address(), "/hang").value(), {}); });
        const std::jthread observer{[&] {
            while (node.worker_statuses()[0].stuck_in != "/hang") std::this_thread::sleep_for(10ms);
            end(node);
        }};
        return service.run();
    }
    void run_service_stuck(std::string limit, const std::function<void(Node&)>& end) const {
        run_service(with_worker(std::move(limit)), [&](Service& service) { return run_stuck(service, end); });
    }
    static void terminate(Node& /*node*/) { std::raise(SIGTERM); }

    const ::testing::ExitedWithCode is_forced{static_cast<int>(ExitCode::Deadline)};
};

TEST_F(StuckService, ExitsAtTheExitDeadlineAfterASignal) {
    EXPECT_EXIT(run_service_stuck("--exit-deadline=2s", terminate), is_forced,
                "node.exit.forced.*worker 0 in /hang.*exit-deadline");
}

TEST_F(StuckService, ExitsAtTheExitDeadlineAfterALeave) {
    EXPECT_EXIT(run_service_stuck("--exit-deadline=100ms", [](Node& node) { node.leave(); }), is_forced,
                "node.exit.forced.*worker 0 in /hang.*exit-deadline");
}

TEST_F(StuckService, ExitsAtTheWorkerTimeoutInsteadOfRejoining) {
    EXPECT_EXIT(run_service_stuck("--worker-timeout=1s", [&](Node& node) { down(node); }), is_forced,
                "node.exit.forced.*worker 0 in /hang.*worker-timeout");
}

TEST_F(StuckService, ExitsAtTheWorkerTimeoutIfACallOnAnExecutorDoesNotEnd) {
    const auto application = [&](Service& service) {
        asio::thread_pool pool{1};
        Node& node = service.node();
        const auto block = [&](const Delivery&) -> asio::awaitable<void> {
            down(node);
            hang();
            co_return;
        };
        const Registration handler = node.receive("/hang", block, {.executor = pool.get_executor()}).value();
        node.on_member_up([&] { node.tell(node.actor("/hang"), {}); });
        return service.run();
    };
    EXPECT_EXIT(run_service(with_worker("--worker-timeout=1s"), application), is_forced,
                "node.exit.forced.*coroutine handler.*worker-timeout");
}

TEST_F(StuckService, ExitsAfterASignalIfItsOwnLoopIsStuck) {
    const auto application = [](Service& service) {
        service.runtime().post([&] {
            terminate(service.node());
            hang();
        });
        return service.run();
    };
    EXPECT_EXIT(run_service(joiner({"--exit-deadline=100ms"}), application), is_forced,
                "node.exit.forced.*the node's loop");
}

TEST_F(StuckService, ExitsFromTheDestructorOfAPlainServiceAfterASignal) {
    const auto program = [this] {
        Service service = Service::start(with_worker("--exit-deadline=100ms")).value();
        run_stuck(service, terminate);
        std::cerr << "run() has returned\n";
    };
    EXPECT_EXIT(program(), is_forced, "has returned.*node.exit.forced.*worker 0 in /hang");
}

TEST_F(RunService, DoesNotLimitTheApplicationAfterRun) {
    const auto application = [&](Service& service) {
        run_until_downed(service);
        service.stop();
        std::this_thread::sleep_for(5s); // longer than both limits
        return 42;
    };
    EXPECT_EQ(run_service(joiner({"--workers=1", "--worker-timeout=3s", "--exit-deadline=3s"}), application),
              42);
}

TEST_F(RunService, EndsOnASignalALeaveAndADownCommand) {
    EXPECT_EQ(exit_code_after([](Node&) { std::raise(SIGTERM); }), 0);
    EXPECT_EQ(exit_code_after([&](Node& node) { seed.node().leave(node.address()); }), 0);
    EXPECT_EQ(exit_code_after([&](Node& node) { seed.node().down(node.address()); }), downed);
}

TEST_F(RunService, EndsOnARefusedJoin) {
    EXPECT_EQ(run_service(joiner({"--strategy=keep-oldest"}), &Service::run),
              static_cast<int>(ExitCode::Incompatible));
}

TEST_F(RunService, EndsOnASignalBetweenIncarnations) {
    const auto application = [&](Service& service) {
        const int code = run_until_downed(service);
        std::raise(SIGTERM);
        return code;
    };
    EXPECT_EQ(run_service(joiner(), application, {.rejoin_delay = 1h}), 0);
}

TEST_F(RunService, EndsOnAStopRequestBeforeItsStartOrBetweenIncarnations) {
    std::stop_source stop;
    const auto stop_after_downing = [&](Service& service) {
        if (stop.stop_requested()) return -1;
        const int code = run_until_downed(service);
        stop.request_stop();
        return code;
    };
    ASSERT_EQ(run_service(joiner(), stop_after_downing, {.stop_token = stop.get_token()}), 0);
    EXPECT_EQ(run_service(config_of(), &Service::run, {.stop_token = stop.get_token()}), 0);
}

TEST(StopToken, MayRaceWithTheEndOfTheServiceOrFollowIt) {
    for (int round = 0; round < 20; ++round) {
        std::latch has_run{1};
        const auto application = [&](Service& service) {
            service.stop();
            const int code = service.run();
            has_run.count_down();
            return code;
        };
        std::jthread thread{[&](std::stop_token stop) {
            EXPECT_EQ(run_service(config_of(), application, {.stop_token = std::move(stop)}), 0);
        }};
        has_run.wait();
        if (round % 2 == 0) thread.join();
        thread.request_stop();
    }
}

TEST_F(RunService, LogsTheCauseOfAFailedStartOnceToTheProgramsSink) {
    const auto logged = [](std::string flag, ServiceOptions options = {}) {
        const auto log = std::make_shared<MemoryLogSink>();
        Config config = config_of({"--log-level=error", std::move(flag)});
        config.runtime.log_sink = log;
        EXPECT_EQ(run_service(config, &Service::run, std::move(options)),
                  static_cast<int>(ExitCode::CannotStart));
        return log->records().size() == 1 ? log->records().front().to_line() : "";
    };
    const std::string taken = seed_address.address().host_port();
    EXPECT_THAT(logged("--management-listen=" + taken), ::testing::HasSubstr(taken));
    EXPECT_THAT(logged("--listen=" + taken), ::testing::HasSubstr(taken));
    EXPECT_THAT(logged("--workers=0", {.rejoin_delay = 2h}), ::testing::HasSubstr("rejoin_delay"));
}

/// Stops the loop when the Service explains its wait.
struct StopExplanation final : LogSink {
    void write(const LogRecord& record) noexcept override {
        if (record.code != "node.stop.waiting") return;
        line = record.to_line();
        runtime->stop();
    }
    static std::string after(Config config, const std::function<void(Service&)>& when_up) {
        const auto log = std::make_shared<StopExplanation>();
        config.runtime.log_sink = log;
        config.runtime.log.level = LogLevel::Warning;
        Service service = Service::start(std::move(config)).value();
        log->runtime = &service.runtime();
        service.node().on_member_up([&] { when_up(service); });
        service.run();
        return log->line;
    }

    net::Runtime* runtime = nullptr;
    std::string line;
};

TEST_F(RunService, SaysWhichMemberItsStopWaitsForHowLongAndHowToEndIt) {
    const std::string line = StopExplanation::after(joiner(), [&](Service& service) {
        seed.runtime().post([&] {
            seed.runtime().stop();
            service.stop();
        });
    });
    EXPECT_THAT(line,
                ::testing::ContainsRegex("unreachable " + seed_address.address().host_port() +
                                         ".*at_most_s=[1-9].*kill -KILL " + std::to_string(::getpid())));
}

TEST_F(RunService, AnswersARepeatedInterrupt) {
    std::vector<UniqueFunction<void()>> unfinished;
    const std::string line = StopExplanation::after(config_of(), [&](Service& service) {
        service.node().add_shutdown_task(ShutdownPhase::ServiceUnbind, "slow",
                                         [&](UniqueFunction<void()> done) {
                                             unfinished.push_back(std::move(done));
                                             std::raise(SIGINT);
                                         });
        std::raise(SIGINT);
    });
    EXPECT_THAT(line, ::testing::HasSubstr("shutdown tasks"));
}

TEST_F(RunService, AppliesAReloadThatCameBetweenIncarnations) {
    int limit = 1;
    Program program;
    program.settings.add("limit", integer(limit), "Shows a reload.").reloadable();
    const ScratchFile file{"limit = 1\n"};
    Service* running = nullptr;
    const auto application = [&](Service& service) {
        if (std::exchange(running, &service) != nullptr) return service.run();
        const int code = run_until_downed(service);
        file.write("limit = 2\n");
        std::raise(SIGHUP);
        return code;
    };
    run_service(joiner({"--config", file.path()}, program), application,
                {.on_reloaded = [&](const std::string&) { running->stop(); }});
    EXPECT_EQ(limit, 2);
}

/// Another program takes a port of the node between two incarnations.
class HeldPort : public RunService {
protected:
    /// Calls `meanwhile` on another thread, once two attempts to start have failed.
    int run_beside_holder(const std::function<void()>& meanwhile) {
        const auto log = std::make_shared<MemoryLogSink>();
        Config config = joiner({"--log-level=warning"});
        config.runtime.log_sink = log;
        std::jthread observer;
        return run_service(std::move(config), [&](Service& service) {
            EXPECT_EQ(service.runtime().metrics().value("node.restarts"), starts);
            if (++starts > 1) return run_until_up(service);
            management_port = service.management()->local().port;
            const int code = run_until_downed(service);
            const auto taken = net::Endpoint::parse("127.0.0.1", service.node().address().port.value());
            holder = other_program->listen(taken.value(), {}).value();
            observer = std::jthread{[&](const std::stop_token& stop) {
                for (; !stop.stop_requested(); std::this_thread::sleep_for(10ms))
                    if (log->count("node.restart.delayed") >= 2) return meanwhile();
            }};
            return code;
        });
    }

    const std::unique_ptr<net::Runtime> other_program = make_runtime(Backend::Epoll).value();
    std::unique_ptr<net::Listener> holder;
    std::uint16_t management_port = 0;
    int starts = 0;
};

TEST_F(HeldPort, DelaysTheNextIncarnationUntilItIsFree) {
    const int code = run_beside_holder([this] {
        EXPECT_EQ(http_status(management_port, "/alive"), 200);
        holder.reset();
    });
    EXPECT_EQ(code, 0);
    EXPECT_EQ(starts, 2);
}

TEST_F(HeldPort, DoesNotDelayAStop) {
    EXPECT_EQ(run_beside_holder([] { ::kill(::getpid(), SIGTERM); }), 0);
    EXPECT_EQ(starts, 1);
}

TEST(FailedRestart, IsTriedAgainForFiveMinutesIfItsCauseMayPass) {
    for (const Errc cause : {Errc::address_in_use, Errc::address_not_available}) {
        const Error why{cause, {}, {}};
        EXPECT_EQ(RestartPolicy::on_failed_start(why, 0s), 250ms);
        EXPECT_EQ(RestartPolicy::on_failed_start(why, 299s), 4s);
        EXPECT_FALSE(RestartPolicy::on_failed_start(why, 300s));
    }
    EXPECT_FALSE(RestartPolicy::on_failed_start({Errc::permission_denied, {}, {}}, 0s));
}

TEST_F(RunService, DoublesItsDelayUpToALimit) {
    const auto log = std::make_shared<MemoryLogSink>();
    Config config = joiner({"--log-level=warning"});
    config.runtime.log_sink = log;
    int starts = 0;
    run_service(std::move(config),
                [&](Service& service) { return ++starts <= 7 ? run_until_downed(service) : 0; },
                {.rejoin_delay = 1ms});

    Items delays;
    for (const LogRecord& record : log->records())
        if (record.code == "node.restarting") delays.push_back(record.fields.at(0).value);
    EXPECT_EQ(delays, (Items{"1", "2", "4", "8", "16", "32", "32"}));
}

TEST_F(RunService, SetsCrashAfterWithRoleCertificatesToo) {
    const test::Folder folder;
    const tls::CertificateFiles files = test::Authority{folder}.issue("node");
    const Config config = config_of({"--tls-ca=" + files.authorities, "--tls-cert=" + files.chain,
                                     "--tls-key=" + files.key, "--tls-role-uri=muster-role:{role}"});
    std::optional<std::chrono::milliseconds> crash_after;
    run_service(config, [&crash_after](Service& service) {
        crash_after = NodeInternals{service.node()}.config().sbr.value().crash_after;
        return 0;
    });
    EXPECT_EQ(crash_after, 4s);
}

} // namespace
} // namespace muster::config

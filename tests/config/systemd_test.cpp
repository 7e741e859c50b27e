// SPDX-License-Identifier: Apache-2.0
/// What a Service tells systemd and its journal. run_service_test.cpp has the cases with a rejoin.
#include <muster/config/service.hpp>

#include "../support/forked.hpp"
#include "notify_socket.hpp"
#include <boost/asio/co_spawn.hpp>
#include <latch>
#include <muster/net/log_uncaught.hpp>
#include <sys/stat.h>
#include <vector>

namespace muster::config {
namespace {

Config unit_config(Items arguments = {}) {
    return std::get<Config>(
        load({}, std::move(arguments),
             {"MUSTER_LOG_LEVEL=off", "MUSTER_MANAGEMENT_LISTEN=off", "MUSTER_LISTEN=127.0.0.1:0"}));
}

/// Runs the loop, as a program may do by itself, until the work that is queued has had its turn.
void run_first_iterations(const Service& service) {
    net::Runtime& loop = service.runtime();
    loop.post([&loop] {
        loop.schedule(loop.monotonic_now() + std::chrono::milliseconds{1}, [&loop] { loop.stop(); });
    });
    loop.run();
}

TEST(Systemd, HearsNothingIfTheSettingIsOff) {
    const NotifySocket systemd;
    run_first_iterations(Service::start(unit_config({"--systemd-notify=false"})).value());
    EXPECT_EQ(systemd.next({}), "");
}

TEST(Systemd, HearsNothingUntilTheApplicationIsBuiltAndItsCoroutinesHaveBegun) {
    const NotifySocket systemd;
    const Service service = Service::start(unit_config()).value();
    EXPECT_EQ(systemd.next(std::chrono::milliseconds{100}), "") << "any message would start the watchdog";
    std::string before_the_port = "no call";
    const auto open_port = [&]() -> boost::asio::awaitable<void> {
        before_the_port = systemd.next({});
        co_return;
    };
    co_spawn(service.runtime().executor(), open_port, log_uncaught);
    run_first_iterations(service);
    EXPECT_EQ(before_the_port, "");
    EXPECT_EQ(systemd.next(), "READY=1");
}

TEST(Systemd, HearsOfNoApplicationThatGivesUp) {
    const NotifySocket systemd;
    EXPECT_EQ(run_service(unit_config(), [](Service&) { return 3; }), 3);
    const auto stop_on_the_loop = [](Service& service) {
        service.runtime().post([&service] { service.stop(); });
        return service.run();
    };
    run_service(unit_config(), stop_on_the_loop);
    EXPECT_EQ(systemd.next({}), "");
}

TEST(Systemd, WatchdogIsFedWhileALaterServiceOfTheProcessStarts) {
    const NotifySocket systemd;
    run_first_iterations(Service::start(unit_config()).value());
    const Service second = Service::start(unit_config()).value();
    EXPECT_TRUE(systemd.is_fed());
}

TEST(Systemd, HearsOfNoStartThatFails) {
    const NotifySocket systemd;
    const auto owner_of_signals = Service::start(unit_config({"--systemd-notify=false"}));
    EXPECT_FALSE(Service::start(unit_config()));
    EXPECT_EQ(systemd.next({}), "");
}

TEST(Systemd, GetsNoKeepAliveForTheWatchdogOfAnotherProcess) {
    const NotifySocket systemd;
    ::setenv("WATCHDOG_PID", "0", 1);
    const Service service = Service::start(unit_config()).value();
    run_first_iterations(service);
    EXPECT_EQ(systemd.next(), "READY=1");
    EXPECT_TRUE(systemd.expires());
}

TEST(Systemd, MalformedVariablesAreNamed) {
    for (const char* const name : {"NOTIFY_SOCKET", "WATCHDOG_USEC"}) {
        const NotifySocket systemd;
        ::setenv(name, "x", 1);
        const auto service = Service::start(unit_config());
        ASSERT_FALSE(service);
        EXPECT_EQ(service.error().subject, name);
    }
}

TEST(Systemd, WatchdogIsFedWhileNobodyRunsTheLoopAndWithoutAClusterButNotWhileALoopIsStuck) {
    for (const bool on_worker : {false, true}) {
        const NotifySocket systemd;
        std::latch released{1};
        const Service service = Service::start(unit_config({"--workers=1", "--worker-timeout=1s"})).value();
        run_first_iterations(service);
        EXPECT_EQ(systemd.next(), "READY=1");
        EXPECT_TRUE(systemd.is_fed());
        const std::jthread loop{
            [&] { service.runtime().run(); }}; // unlike Service::run(), it joins no cluster
        EXPECT_TRUE(systemd.is_fed());

        (on_worker ? *service.node().workers()[0] : service.runtime()).post([&] { released.wait(); });
        EXPECT_TRUE(systemd.expires());
        released.count_down();
        EXPECT_TRUE(systemd.is_fed());
        service.runtime().stop();
    }
}

TEST(Systemd, WatchdogFollowsTheProgramsOwnCheck) {
    const NotifySocket systemd;
    std::atomic<bool> is_healthy{true};
    Config config = unit_config({"--management-listen=127.0.0.1:0"});
    config.management->alive_checks.push_back(
        {"own", [&](UniqueFunction<void(bool)> done) { done(is_healthy.load()); }});
    Service service = Service::start(std::move(config)).value();
    const std::jthread loop{[&] { service.run(); }};
    EXPECT_TRUE(systemd.is_fed());
    is_healthy = false;
    EXPECT_TRUE(systemd.expires());
    service.stop();
}

/// The limits that a Service sets from its start to its destruction, under WatchdogSec=300.
std::vector<std::chrono::microseconds> watchdog_limits_with(std::chrono::seconds exit_deadline) {
    const NotifySocket systemd;
    ::setenv("WATCHDOG_USEC", "300000000", 1);
    std::vector<std::chrono::microseconds> limits;
    const auto note = [&](const std::string& message) {
        constexpr std::string_view key = "WATCHDOG_USEC=";
        if (message.starts_with(key)) limits.emplace_back(std::stoll(message.substr(key.size())));
    };
    {
        Config config = unit_config();
        config.exit_deadline = exit_deadline;
        const Service service = Service::start(std::move(config)).value();
        run_first_iterations(service);
        for (auto message = systemd.next(); !message.empty() && message != "WATCHDOG=1";
             message = systemd.next())
            note(message);
    }
    for (auto message = systemd.next({}); !message.empty(); message = systemd.next({})) note(message);
    return limits;
}

TEST(Systemd, WatchdogLeavesTheExitDeadlineToAProgramThatOutlivesItsService) {
    const auto limits = watchdog_limits_with(std::chrono::seconds{200});
    ASSERT_FALSE(limits.empty());
    EXPECT_GT(limits.back(), std::chrono::seconds{400});
    EXPECT_LE(limits.back(), std::chrono::seconds{500});
}

TEST(Systemd, WatchdogIsOffAfterAServiceWithoutAnExitDeadlineUntilTheNextOneStarts) {
    const std::vector<std::chrono::microseconds> restored_then_off{std::chrono::seconds{300},
                                                                   std::chrono::seconds{0}};
    EXPECT_EQ(watchdog_limits_with({}), restored_then_off) << "the process may have had one before an exec";
    EXPECT_EQ(watchdog_limits_with({}), restored_then_off);
}

void set_journal_stream(ino_t inode_offset) {
    struct stat file {};
    ::fstat(STDERR_FILENO, &file);
    const std::string stream = std::to_string(file.st_dev) + ':' + std::to_string(file.st_ino + inode_offset);
    ::setenv("JOURNAL_STREAM", stream.c_str(), 1);
}

void log_with_journal_stream(ino_t inode_offset, const char* flag = "--systemd-notify=true") {
    const NotifySocket systemd;
    set_journal_stream(inode_offset);
    const Service service =
        Service::start(unit_config({"--log-level=warning", "--log-format=json", flag})).value();
    service.runtime().log().warning("test.first", {}, {});
    stderr_log_sink()->write({.level = LogLevel::Error, .code = "test.second"});
    stderr_log_sink()->flush(std::chrono::seconds{30});
}

TEST(Journal, GetsPrioritiesOnlyIfItIsStderr) {
    muster::test::expect_in_new_process([] { log_with_journal_stream(0); },
                                        "<4>[{][^\n]*test.first.*\n<3>1970");
    muster::test::expect_in_new_process([] { log_with_journal_stream(1); },
                                        "(^|\n)[{][^\n]*test.first.*\n1970");
}

TEST(Journal, GetsNoPrioritiesIfTheSettingIsOff) {
    muster::test::expect_in_new_process([] { log_with_journal_stream(0, "--systemd-notify=false"); },
                                        "(^|\n)[{][^\n]*test.first.*\n1970");
}

} // namespace
} // namespace muster::config

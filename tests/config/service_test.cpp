// SPDX-License-Identifier: Apache-2.0
/// A Service inside the test's process.
#include <muster/config/service.hpp>

#include "../support/forked.hpp"
#include "../support/source_path.hpp"
#include "node/node_internals.hpp"
#include "scratch_file.hpp"
#include <algorithm>
#include <csignal>
#include <fstream>
#include <gtest/gtest.h>
#include <thread>

namespace muster::config {
namespace {

Config quiet_config(Items arguments = {}, Program program = {}) {
    return std::get<Config>(
        load(std::move(program), std::move(arguments),
             {"MUSTER_BACKEND=epoll", "MUSTER_LOG_LEVEL=off", "MUSTER_MANAGEMENT_LISTEN=127.0.0.1:0"}));
}

TEST(Service, LeavesOnSigtermAndRestoresTheHandler) {
    const auto before = std::signal(SIGTERM, SIG_IGN);
    {
        Service service = Service::start(quiet_config()).value();
        EXPECT_NE(service.management()->local().port, 0);
        std::optional<ShutdownReason> reason;
        service.node().on_member_up([] { std::raise(SIGTERM); });
        service.node().on_stopped([&reason](ShutdownReason why) { reason = why; });
        EXPECT_EQ(service.run(), 0);
        EXPECT_EQ(reason, ShutdownReason::Requested);
    }
    EXPECT_EQ(std::signal(SIGTERM, before), SIG_IGN);
}

TEST(Service, ExitsWithAnErrorIfItsLeaveLostState) {
    Service service = Service::start(quiet_config()).value();
    service.node().on_member_up([&] {
        NodeInternals{service.node()}.fail_leave({Errc::timed_out, "hand-over", {}});
        service.stop();
    });
    EXPECT_EQ(service.run(), static_cast<int>(ExitCode::LeaveUnfinished));
}

TEST(Service, StopsWithinItsExitDeadlineBesideAnOpenResponder) {
    Service service = Service::start(quiet_config({"--exit-deadline", "2s"})).value();
    std::optional<Responder> poll;
    const auto keep_and_stop = [&](const Delivery& ask) {
        poll = ask.responder();
        service.stop();
    };
    const Registration handler = service.node().receive("/poll", keep_and_stop).value();
    service.node().on_member_up([&] {
        service.node().async_ask(service.node().actor("/poll"), {}, std::chrono::minutes{1},
                                 [](const result<Answer>&) {});
    });
    EXPECT_EQ(service.run(), 0);
    EXPECT_EQ(service.runtime().metrics().value("node.drain.unfinished.responders"), 1);
}

TEST(Service, GivesALeaveThatNoStopHasBegunItsExitDeadline) {
    Service service = Service::start(quiet_config({"--exit-deadline", "2s"})).value();
    const auto leave_and_hang = [&](const Delivery&) -> boost::asio::awaitable<void> {
        service.node().leave();
        co_await service.runtime().sleep_for(std::chrono::hours{1});
    };
    const Registration handler = service.node().receive("/hang", leave_and_hang).value();
    service.node().on_member_up([&] { service.node().tell(service.node().actor("/hang"), {}); });
    const Instant began = service.runtime().monotonic_now();
    EXPECT_EQ(service.run(), static_cast<int>(ExitCode::LeaveUnfinished));
    EXPECT_LT(service.runtime().monotonic_now() - began,
              service.config().node.daemon.shutdown_time_max() / 2);
}

TEST(Service, GoesOnAndLeavesAfterACompletionHasThrown) {
    Service service = Service::start(quiet_config()).value();
    service.node().on_member_up([&] {
        service.node().async_ask(service.node().actor("/user/nobody"), {}, std::chrono::seconds{1},
                                 [&](const result<Answer>& answer) {
                                     service.stop();
                                     answer.value();
                                 });
    });
    EXPECT_EQ(service.run(), 0);
    EXPECT_EQ(service.runtime().metrics().value("runtime.loop.threw"), 1);
}

TEST(Service, JoinsTheSeedsThatTheProgramAddsToItsConfig) {
    Service seed = Service::start(quiet_config(), {.handles_signals = false}).value();
    std::thread seed_thread{[&] { seed.run(); }};
    Config config = quiet_config();
    config.node.daemon.cluster.seed_nodes = {seed.node().address()};
    Service joiner = Service::start(std::move(config), {.handles_signals = false}).value();
    std::size_t members = 0;
    joiner.node().on_member_up([&] {
        members = joiner.node().snapshot().members().size();
        joiner.stop();
    });
    joiner.run();
    seed.stop();
    seed_thread.join();
    EXPECT_EQ(members, 2U);
}

/// Whether the Service still runs after it has handled everything that its pipes held.
bool runs_after(const std::function<void(std::optional<Service>&)>& disturbance) {
    int limit = 1;
    Program program;
    program.settings.add("limit", integer(limit), "Shows a reload.").reloadable();
    const ScratchFile file{"limit = 1\n"};
    std::optional<Service> service;
    bool has_reloaded = false;
    // The signal thread has stopped the node by the second reload if it got any other byte.
    const auto on_reloaded = [&](const std::string&) {
        if (limit == 2) {
            file.write("limit = 3\n");
            std::raise(SIGHUP);
            return;
        }
        has_reloaded = !service->node().snapshot().shutdown_reason;
        service->stop();
    };
    service = Service::start(quiet_config({"--config", file.path()}, program), {.on_reloaded = on_reloaded})
                  .value();
    disturbance(service);
    file.write("limit = 2\n");
    service->reload();
    service->run();
    return has_reloaded;
}

TEST(Service, GoesOnWhenAForkedChildIsTerminated) {
    EXPECT_TRUE(runs_after([](auto&) {
        const pid_t child = muster::test::fork_child(muster::test::sleep_until_killed);
        ::kill(child, SIGTERM);
        EXPECT_EQ(muster::test::end_of(child), -SIGTERM);
    }));
}

TEST(Service, GoesOnWhenAForkedChildDestroysItsCopy) {
    EXPECT_TRUE(runs_after([](std::optional<Service>& service) {
        const pid_t child = muster::test::fork_child([&] {
            service.reset();
            return 0;
        });
        EXPECT_EQ(muster::test::end_of(child), 0);
    }));
}

TEST(Service, RefusesToRunInAForkedChild) {
    Service service = Service::start(quiet_config()).value();
    EXPECT_EQ(muster::test::end_of(muster::test::fork_child([&] { return service.run(); })), -SIGABRT);
}

TEST(Service, KnowsEachSettingOfTheManualExceptThoseOfMusterNode) {
    std::ifstream page{muster::test::source_path("src/doc/reference/all-settings.md")};
    const Config config = quiet_config();
    std::string exceptions;
    std::size_t accepted = 0;
    for (std::string line; std::getline(page, line) && line != "## Presets";) {
        if (line.starts_with("Only muster-node has")) exceptions = line;
        if (!line.starts_with("| `") && !line.starts_with("| **`")) continue;
        const std::size_t begin = line.find('`') + 1;
        const std::string name = line.substr(begin, line.find('`', begin) - begin);
        const bool is_known = std::ranges::count(config.settings, name, &EffectiveSetting::name) == 1;
        EXPECT_NE(is_known, exceptions.find('`' + name + '`') != std::string::npos) << name;
        accepted += is_known ? 1 : 0;
    }
    EXPECT_EQ(accepted, config.settings.size());
}

TEST(Service, SharesNoSignalsWithAnother) {
    const Service first = Service::start(quiet_config()).value();
    EXPECT_EQ(Service::start(quiet_config()).error(), Errc::limit_reached);
    EXPECT_TRUE(Service::start(quiet_config(), {.handles_signals = false}));
}

TEST(Service, ReloadsOnlyTheSettingsThatSaySo) {
    std::string fixed;
    std::string greeting = "hello";
    int limit = 1;
    Program program;
    program.settings.add("fixed", text(fixed), "Needs a restart.");
    program.settings.add("greeting", text(greeting), "Returns to its default.").reloadable();
    program.settings.add("limit", integer(limit), "Gets a new value.").reloadable();
    const ScratchFile file{"fixed = 'old'\ngreeting = 'hi'\n"};
    std::optional<Service> service;
    Items reloaded;
    const auto on_reloaded = [&](const std::string& name) {
        reloaded.push_back(name);
        service->stop();
    };
    service = Service::start(quiet_config({"--config", file.path()}, program), {.on_reloaded = on_reloaded})
                  .value();
    EXPECT_EQ(greeting, "hi");
    file.write("fixed = 'new'\nlimit = 7\n");
    service->reload();
    EXPECT_EQ(service->run(), 0);
    EXPECT_EQ(reloaded, (Items{"greeting", "limit"}));
    EXPECT_EQ(fixed, "old");
    EXPECT_EQ(greeting, "hello");
    EXPECT_EQ(limit, 7);
}

} // namespace
} // namespace muster::config

// SPDX-License-Identifier: Apache-2.0
/// A service that listens on 0.0.0.0, while the addresses of its machine change. The first choice is tested
/// in tests/processes/containers.py.
#include <muster/config/service.hpp>

#include "../net/private_network.hpp"
#include "../support/forked.hpp"
#include "../support/not_run.hpp"
#include "config/sources.hpp"
#include "scratch_file.hpp"
#include <array>
#include <cstddef>
#include <cstdlib>
#include <future>
#include <gmock/gmock.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <muster/node/file_lease.hpp>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <thread>

namespace muster::config {
namespace {

using testing::ElementsAre;

/// A machine with the address 10.99.0.1, on which a seed runs.
class ChangingAddresses : public ::testing::Test {
protected:
    void SetUp() override {
        if (!network.why_not().empty()) return test::NotRun::netns().report(network.why_not());
        if (!ip("link add eth0 type veth peer name wire"))
            return test::NotRun::netns().report("ip adds no veth");
        ASSERT_TRUE(ip("link set eth0 up") && ip("link set wire up"));
        add("10.99.0.1");
        Config config = config_on("127.0.0.1:2551");
        seed.emplace(Service::start(std::move(config), {.handles_signals = false}).value());
        seed_address = seed->node().unique_address();
        seed_thread = std::thread{[this] { seed->run(); }};
    }
    void TearDown() override {
        if (!seed) return;
        seed->runtime().stop();
        seed_thread.join();
    }

    // NOLINTNEXTLINE(bugprone-command-processor,cert-env33-c): the words are constants of this test
    static bool ip(const std::string& words) { return std::system(("ip " + words).c_str()) == 0; }
    static void add(const std::string& host) { EXPECT_TRUE(ip("address add " + host + "/32 dev eth0")); }
    static void remove(const std::string& host) { EXPECT_TRUE(ip("address del " + host + "/32 dev eth0")); }

    Config config_on(const std::string& listen) const {
        return std::get<Config>(load({},
                                     {"--listen", listen, "--seed=127.0.0.1:2551", "--log-level=off",
                                      "--insecure", "--management-listen=off", "--seed-ask-again-after=10ms",
                                      "--strategy=lease-majority", "--lease-file", lease_file.path()},
                                     {}));
    }

    /// Once the node is Up, `change` runs, and the node receives the gossip that follows a verdict.
    int run_until_downed(Service& service, const std::function<void()>& change) const {
        Node& node = service.node();
        node.on_member_up([&] {
            change();
            const UniqueAddress self = node.unique_address();
            const Gossip verdict =
                node.snapshot().state->latest().mark_down(std::vector{self}).increment(self);
            node.apply_gossip(GossipEnvelope{seed_address, self, std::make_shared<const Gossip>(verdict)});
        });
        return service.run();
    }

    std::string owner_after_acquiring(Lease& lease) const {
        const auto done = std::make_shared<std::promise<void>>();
        lease.acquire([done](const LeaseAnswer&) { done->set_value(); });
        done->get_future().wait();
        std::ifstream file{lease_file.path()};
        std::string line;
        std::getline(std::getline(file, line), line);
        return line;
    }

    test::PrivateNetwork network;
    const ScratchFile lease_file{""};
    std::optional<Service> seed;
    UniqueAddress seed_address;
    std::thread seed_thread;
};

TEST_F(ChangingAddresses, ARejoinKeepsItsAddressOrWaitsForTheOnlyOneAndGivesItToTheLease) {
    if (!seed) return;
    const auto log = std::make_shared<MemoryLogSink>();
    Config config = config_on("0.0.0.0:2552");
    config.runtime.log_sink = log;
    config.runtime.log.level = LogLevel::Warning;
    const std::jthread late_address{[&] {
        EXPECT_TRUE(test::comes_true([&] { return log->count("node.restart.delayed") != 0; }));
        add("10.99.0.3");
    }};

    Items addresses;
    const auto application = [&](Service& service) {
        addresses.push_back(service.node().address().host_port());
        if (addresses.size() == 1) return run_until_downed(service, [] { add("10.99.0.2"); });
        if (addresses.size() == 2)
            return run_until_downed(service, [] {
                remove("10.99.0.1");
                remove("10.99.0.2");
            });
        EXPECT_EQ(owner_after_acquiring(*service.config().node.daemon.lease), "10.99.0.3:2552");
        return 0;
    };
    EXPECT_EQ(run_service(std::move(config), application, {.rejoin_delay = {}}), 0);
    EXPECT_THAT(addresses, ElementsAre("10.99.0.1:2552", "10.99.0.1:2552", "10.99.0.3:2552"));
}

TEST_F(ChangingAddresses, EndAProcessWhoseOwnLeaseNamesTheOldOne) {
    if (!seed) return;
    Config config = config_on("0.0.0.0:2552");
    config.node.daemon.lease = std::make_shared<FileLease>(lease_file.path(), "10.99.0.1:2552");
    int starts = 0;
    const auto application = [&](Service& service) {
        if (++starts > 1) return 0;
        return run_until_downed(service, [] {
            add("10.99.0.2");
            remove("10.99.0.1");
        });
    };
    EXPECT_EQ(run_service(std::move(config), application), static_cast<int>(ExitCode::CannotStart));
}

TEST_F(ChangingAddresses, DoNotReplaceAHostThatTheProgramHasSet) {
    if (!seed) return;
    Config config = config_on("0.0.0.0:2552");
    config.node.transport.advertised_host = "127.0.0.1";
    Items addresses;
    const auto application = [&](Service& service) {
        addresses.push_back(service.node().address().host_port());
        if (addresses.size() > 1) return 0;
        return run_until_downed(service, [] { remove("10.99.0.1"); });
    };
    EXPECT_EQ(run_service(std::move(config), application), 0);
    EXPECT_THAT(addresses, ElementsAre("127.0.0.1:2552", "127.0.0.1:2552"));
}

TEST_F(ChangingAddresses, RestartAWaitingNodeAlsoIfItsApplicationIgnoresTheCodeUnlessItIsStopped) {
    if (!seed) return;
    for (const bool is_stopped : {false, true}) {
        Config config = config_on("0.0.0.0:2552");
        config.node.daemon.cluster.seed_nodes = {Address::remote("akka.tcp", "muster", "10.98.0.7", 2551)};
        Items addresses;
        const auto application = [&](Service& service) {
            addresses.push_back(service.node().address().host_port());
            if (addresses.size() > 1) return 42;
            EXPECT_TRUE(ip("address add 10.98.0.1/24 dev eth0"));
            service.node().on_stopped([&](ShutdownReason) {
                if (is_stopped) service.stop();
            });
            service.run();
            return 0;
        };
        EXPECT_EQ(run_service(std::move(config), application), is_stopped ? 0 : 42);
        EXPECT_EQ(addresses.back(), is_stopped ? "10.99.0.1:2552" : "10.98.0.1:2552");
        ASSERT_TRUE(ip("address del 10.98.0.1/24 dev eth0"));
    }
}

/// As RestrictAddressFamilies= of a unit does, but for the calling thread and those that it starts.
bool forbid_netlink() {
    std::array<sock_filter, 6> steps{{BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, nr)),
                                      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_socket, 0, 3),
                                      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, args)),
                                      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, AF_NETLINK, 0, 1),
                                      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EAFNOSUPPORT),
                                      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)}};
    const sock_fprog filter{steps.size(), steps.data()};
    return ::prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 &&
           ::prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) == 0;
}

TEST_F(ChangingAddresses, AreChosenByTheSeedsWhereNetlinkIsForbidden) {
    if (!seed) return;
    add("10.99.0.2");
    ASSERT_TRUE(ip("route add 10.98.0.0/24 dev eth0 src 10.99.0.1"));
    const auto choice = [](const Items& hosts, const HostChoice& previous = {}) {
        FirstPeers peers;
        for (const std::string& host : hosts)
            peers.seeds.push_back(Address::remote("akka.tcp", "muster", host, 2551));
        return choose_host("0.0.0.0", peers, previous);
    };
    std::thread{[&] {
        ASSERT_TRUE(forbid_netlink());
        EXPECT_EQ(choice({"10.99.0.2", "10.98.0.7"}).value().host, "10.99.0.2");
        EXPECT_EQ(choice({"10.98.0.7"}).value().host, "10.99.0.1");
        EXPECT_EQ(choice({"10.98.0.7"}, {.host = "10.99.0.2", .is_proven = true}).value().host, "10.99.0.2");
        EXPECT_EQ(choice({"192.0.2.1"}).error(), Errc::address_not_available) << "the route may come later";
        EXPECT_THAT(choice({}).error().message(), testing::HasSubstr("--advertise"));
    }}.join();
}

TEST_F(ChangingAddresses, DoNotAffectAReload) {
    if (!seed) return;
    const Config config = config_on("0.0.0.0:2552");
    add("10.99.0.2");
    remove("10.99.0.1");
    add("10.99.0.3");
    const Loaded reloaded = load_again(config.sources);
    ASSERT_TRUE(std::holds_alternative<Config>(reloaded)) << std::get<EarlyExit>(reloaded).output;
    const auto& settings = std::get<Config>(reloaded).settings;
    EXPECT_THAT(std::ranges::find(settings, "advertise", &EffectiveSetting::name)->values, ElementsAre());
}

} // namespace
} // namespace muster::config

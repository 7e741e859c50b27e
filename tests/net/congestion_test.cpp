// SPDX-License-Identifier: Apache-2.0
// Which congestion control a connection has.
#include "../support/not_run.hpp"
#include "descriptors.hpp"
#include "net/congestion.hpp"
#include "seccomp_filter.hpp"
#include "suite.hpp"
#include <array>
#include <fstream>
#include <linux/capability.h>
#include <muster/net/task_group.hpp>
#include <optional>
#include <string>
#include <sys/syscall.h>
#include <thread>
#include <vector>

namespace muster::net::test {
namespace {

std::string control_of(const Connection& end) {
    return congestion_control_of(descriptor_of(end.local(), end.remote()));
}

/// The control of a socket of this process that listens at `at`, or else of one that waits for a SYN-ACK.
std::string control_before_handshake(const std::optional<Endpoint>& at) {
    for (int descriptor = 0; descriptor < 1024; ++descriptor) {
        tcp_info info{};
        socklen_t size = sizeof(info);
        SocketAddress own;
        if (getsockopt(descriptor, IPPROTO_TCP, TCP_INFO, &info, &size) != 0 ||
            getsockname(descriptor, own.fill(), &own.length) != 0)
            continue;
        if (at ? info.tcpi_state == TCP_LISTEN && to_endpoint(own.get()) == *at
               : info.tcpi_state == TCP_SYN_SENT)
            return congestion_control_of(descriptor);
    }
    return {};
}

/// A socket that has bbr, if this process may use that.
class ChoiceOnASocket : public testing::Test {
protected:
    ChoiceOnASocket() { set_congestion_control(socket_, "bbr"); }
    ~ChoiceOnASocket() override { ::close(socket_); }

    const int socket_ = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const Endpoint here_ = Endpoint::parse("10.0.0.1", 1).value(); // only compared, never dialled
    const Endpoint elsewhere_ = Endpoint::parse("10.0.0.2", 1).value();
};

class CongestionControl : public RuntimeSuite {
protected:
    /// The congestion control of both ends of a connection with this setting, the connecting one first.
    Task<std::vector<std::string>> controls_with(std::string setting) {
        ListenOptions listening{.congestion_control = setting};
        ConnectOptions connecting{.congestion_control = setting};
        auto connected = connect_pair(Endpoint::loopback_v4(0), std::move(listening), std::move(connecting));
        const Pair pair = co_await std::move(connected);
        std::vector<std::string> controls;
        if (pair.client && pair.server) controls = {control_of(*pair.client), control_of(*pair.server)};
        co_return controls;
    }
    Task<void> dial_and_drop(Endpoint to, std::string setting) {
        const ConnectOptions options{.congestion_control = setting};
        auto connected = co_await runtime().connect(to, options);
        if (connected) (*connected)->close(Close::Graceful);
    }
    /// The control of a listener, and of a dial that its full backlog keeps from connecting.
    Task<std::vector<std::string>> controls_before_handshake(std::string setting) {
        const ListenOptions listening{.backlog = 1, .congestion_control = setting};
        const auto listener = runtime().listen(Endpoint::loopback_v4(0), listening).value();
        TaskGroup dials{runtime()};
        for (int i = 0; i < 8; ++i) dials.spawn(dial_and_drop(listener->local(), setting));
        std::vector<std::string> controls{control_before_handshake(listener->local()), ""};
        for (; controls[1].empty(); controls[1] = control_before_handshake(std::nullopt))
            co_await runtime().sleep_for(1ms);
        dials.cancel();
        co_await dials.join();
        co_return controls;
    }
};

INSTANTIATE_TEST_SUITE_P(Net, CongestionControl, ::testing::ValuesIn(real_backends()), backend_name);

} // namespace

TEST(IsSameHost, WhenBothEndsHaveOneAddress) {
    const Endpoint here = Endpoint::loopback_v4(1);
    EXPECT_TRUE(is_same_host(here, Endpoint::loopback_v4(2)));
    EXPECT_TRUE(is_same_host(here, Endpoint::parse("127.0.0.2", 1).value()));
    EXPECT_FALSE(
        is_same_host(Endpoint::parse("10.0.0.1", 1).value(), Endpoint::parse("10.0.0.2", 1).value()));
    EXPECT_TRUE(is_same_host(Endpoint::parse("10.0.0.1", 1).value(), Endpoint::parse("10.0.0.1", 2).value()));
    EXPECT_FALSE(
        is_same_host(Endpoint::parse("127.0.0.1", 1).value(), Endpoint::parse("7f00:1::", 1).value()))
        << "the same first bytes in another family";
}

TEST_F(ChoiceOnASocket, AutoGivesAConnectionToAnotherHostTheSystemsControl) {
    const std::string systems = congestion_control_of(socket_);
    const CongestionChoice choice{socket_, "auto"};
    EXPECT_NE(congestion_control_of(socket_), "bbr");
    choice.on_connected(socket_, here_, elsewhere_);
    EXPECT_EQ(congestion_control_of(socket_), systems);
}

TEST_F(ChoiceOnASocket, AutoKeepsADefaultThatTheProcessMayNotChoose) {
    const std::string systems = congestion_control_of(socket_);
    std::thread{[this] {
        // Refuses an option of three bytes, as the kernel refuses a "bbr" that is not on its allowed list.
        auto filter = std::to_array<sock_filter>({
            BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, nr)),
            BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, __NR_setsockopt, 0, 3),
            BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, args[4])),
            BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, 3, 0, 1),
            BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM),
            BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
        });
        if (install_filter(filter) != 0)
            return muster::test::NotRun::seccomp().report("no filter can be installed");
        CongestionChoice{socket_, "auto"}.on_connected(socket_, here_, elsewhere_);
    }}.join();
    EXPECT_EQ(congestion_control_of(socket_), systems);
}

TEST_F(ChoiceOnASocket, AutoLeavesTheControlThatARouteHasSet) {
    const CongestionChoice choice{socket_, "auto"};
    const bool is_set = set_congestion_control(socket_, "cubic");
    choice.on_connected(socket_, here_, elsewhere_);
    EXPECT_EQ(congestion_control_of(socket_) == "cubic", is_set);
}

/// Where bbr is the default, an unprivileged process usually may not use cubic.
TEST_F(ChoiceOnASocket, AutoDoesNotPaceOnOneHostWithoutPrivileges) {
    std::thread{[this] {
        __user_cap_header_struct this_thread{.version = _LINUX_CAPABILITY_VERSION_3, .pid = 0};
        std::array<__user_cap_data_struct, 2> none{};
        ASSERT_EQ(::syscall(SYS_capset, &this_thread, none.data()), 0);
        CongestionChoice{socket_, "auto"}.on_connected(socket_, here_, here_);
    }}.join();
    const std::string control = congestion_control_of(socket_);
    EXPECT_TRUE(control == "cubic" || control == "reno") << control;
}

TEST_P(CongestionControl, IsChosenBeforeTheHandshakeAtBothEnds) {
    auto body = [&]() -> Task<void> {
        auto named = co_await controls_before_handshake("reno");
        EXPECT_EQ(named, (std::vector<std::string>{"reno", "reno"}));
        auto chosen = co_await controls_before_handshake("auto");
        for (const std::string& control : chosen) EXPECT_NE(control, "bbr");
    };
    run(body());
}

TEST_P(CongestionControl, ADialGoesOnWithTheSystemsIfTheKernelLacksTheName) {
    auto body = [&]() -> Task<void> {
        ConnectOptions connecting{.congestion_control = "cubicle"};
        ListenOptions listening{};
        auto connected = connect_pair(Endpoint::loopback_v4(0), std::move(listening), std::move(connecting));
        const Pair pair = co_await std::move(connected);
        CO_ASSERT(pair.client && pair.server);
        EXPECT_EQ(control_of(*pair.client), control_of(*pair.server));
    };
    run(body());
}

TEST_P(CongestionControl, AutoTakesOneThatDoesNotPaceBetweenTwoEndsOfOneHost) {
    auto body = [&]() -> Task<void> {
        auto controls = co_await controls_with("auto");
        CO_ASSERT(controls.size() == 2U);
        for (const std::string& control : controls)
            EXPECT_TRUE(control == "cubic" || control == "reno") << control;
    };
    run(body());
}

TEST_P(CongestionControl, ANameIsForBothEnds) {
    auto body = [&]() -> Task<void> {
        auto controls = co_await controls_with("reno");
        EXPECT_EQ(controls, (std::vector<std::string>{"reno", "reno"}));
    };
    run(body());
}

TEST_P(CongestionControl, SystemAndNothingLeaveTheSystems) {
    auto body = [&]() -> Task<void> {
        std::string systems;
        std::ifstream{"/proc/sys/net/ipv4/tcp_congestion_control"} >> systems;
        const std::vector<std::string> both{systems, systems};
        auto by_word = co_await controls_with("system");
        EXPECT_EQ(by_word, both);
        auto by_nothing = co_await controls_with("");
        EXPECT_EQ(by_nothing, both);
    };
    run(body());
}

TEST_P(CongestionControl, ANameThatTheSystemDoesNotKnowIsAnErrorThatNamesThoseItKnows) {
    auto body = [&]() -> Task<void> {
        const ListenOptions listening{.congestion_control = "cubicle"};
        auto listener = runtime().listen(Endpoint::loopback_v4(0), listening);
        CO_ASSERT(!listener);
        EXPECT_EQ(listener.error().code, Errc::invalid_argument);
        EXPECT_NE(listener.error().message().find("\"cubicle\""), std::string::npos);
        EXPECT_NE(listener.error().message().find("reno"), std::string::npos);
        co_return;
    };
    run(body());
}

} // namespace muster::net::test

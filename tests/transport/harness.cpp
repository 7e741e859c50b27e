// SPDX-License-Identifier: Apache-2.0
#include "harness.hpp"
#include "../support/not_run.hpp"
#include "../support/piped_runtime.hpp"

#include "base/ensure.hpp"
#include "net/io_loops.hpp"
#include "net/sockaddr.hpp"
#include "uring/make_runtime.hpp"
#include <algorithm>
#include <atomic>
#include <future>
#include <muster/net/asio_runtime.hpp>
#include <sys/socket.h>
#include <unistd.h>

namespace muster {

std::ostream& operator<<(std::ostream& out, LinkEvent event) {
    switch (event) {
    case LinkEvent::Established: return out << "Established";
    case LinkEvent::EndedWithoutGoodbye: return out << "EndedWithoutGoodbye";
    case LinkEvent::GoodbyeLink: return out << "GoodbyeLink";
    case LinkEvent::GoodbyeStopping: return out << "GoodbyeStopping";
    case LinkEvent::ReconnectRefused: return out << "ReconnectRefused";
    case LinkEvent::OtherIncarnation: return out << "OtherIncarnation";
    case LinkEvent::Accepted: return out << "Accepted";
    case LinkEvent::Answered: return out << "Answered";
    case LinkEvent::ProcessEnded: return out << "ProcessEnded";
    case LinkEvent::SilentClosed: return out << "SilentClosed";
    }
    return out << "?";
}

namespace test {
namespace {

using namespace std::chrono_literals;

template <class Options>
Options runtime_options(std::shared_ptr<LogSink> log) {
    Options options;
    options.log_sink = std::move(log);
    options.log.level = LogLevel::Debug;
    options.log.burst = 1'000'000;
    return options;
}

Backend make_epoll(std::shared_ptr<LogSink> log) {
    auto made = net::make_asio_runtime(runtime_options<net::RuntimeOptions>(std::move(log)));
    return {nullptr, std::move(made.value())};
}

Backend make_pipes(std::shared_ptr<LogSink> log) {
    return {nullptr, std::make_unique<PipedRuntime>(make_epoll(std::move(log)).runtime)};
}

Backend make_uring(std::shared_ptr<LogSink> log) {
    auto made = uring::make_runtime(runtime_options<uring::Options>(std::move(log)));
    return {nullptr, std::move(made.value())};
}

Backend make_sim(std::shared_ptr<LogSink> log) {
    Backend backend;
    backend.network = std::make_unique<sim::Network>();
    const auto host = backend.network->add_host("host");
    backend.runtime =
        backend.network->make_runtime(host, runtime_options<net::RuntimeOptions>(std::move(log)));
    return backend;
}

bool uring_works() {
    static const bool works = [] {
        const auto made = uring::make_runtime();
        if (!made)
            muster::test::NotRun::uring().report_for("transport tests on io_uring", made.error().message());
        return made.has_value();
    }();
    return works;
}

/// The sockets behind reserve_port(), which are closed at the end of the test.
std::vector<int> port_reservations;

/// Binds a socket that never listens. Its port refuses connections and the system gives it to no other
/// program, but a listener may still name it.
std::uint16_t reserve_port() {
    const int reservation = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const int on = 1;
    const net::SocketAddress any_port{net::Endpoint::loopback_v4(0)};
    net::SocketAddress bound;
    const bool is_bound = ::setsockopt(reservation, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) == 0 &&
                          ::bind(reservation, any_port.get(), any_port.length) == 0 &&
                          ::getsockname(reservation, bound.fill(), &bound.length) == 0;
    MUSTER_ENSURE(is_bound, "the loopback interface has a free port");
    port_reservations.push_back(reservation);
    return net::to_endpoint(bound.get()).port;
}

/// Blocks until each I/O loop has returned from the handler that it is running. One handler counts, logs and
/// sends, and the test's thread could otherwise see the first of these effects without the others.
void await_running_handlers(net::Runtime& runtime, std::size_t io_loops) {
    std::vector<std::future<void>> returns;
    for (std::size_t loop = 0; loop < io_loops; ++loop) {
        const auto returned = std::make_shared<std::promise<void>>();
        returns.push_back(returned->get_future());
        net::io_loop_of(runtime, loop).value()->post([returned] { returned->set_value(); });
    }
    for (const std::future<void>& returned : returns)
        EXPECT_EQ(returned.wait_for(20s), std::future_status::ready) << "an I/O loop is blocked";
}

} // namespace

std::vector<BackendParam> simulated_backend() { return {{"sim", make_sim, true}}; }

std::vector<BackendParam> real_backends() {
    std::vector<BackendParam> real{{"epoll", make_epoll, false}};
    if (uring_works()) real.push_back({"uring", make_uring, false});
    return real;
}

std::vector<BackendParam> socket_backends() {
    std::vector<BackendParam> all = simulated_backend();
    for (const auto& real : real_backends()) all.push_back(real);
    return all;
}

std::vector<BackendParam> backends() {
    std::vector<BackendParam> all = socket_backends();
    if (forced_io_loops() == 0) all.push_back({"pipes", make_pipes, false, false});
    return all;
}

std::size_t RecordingHandler::count(LinkEvent event) const {
    return static_cast<std::size_t>(
        std::count_if(links.begin(), links.end(), [event](const Linked& l) { return l.event == event; }));
}

bool RecordingHandler::saw(const UniqueAddress& peer, LinkEvent event) const {
    return std::any_of(links.begin(), links.end(),
                       [&](const Linked& l) { return l.event == event && l.peer == peer; });
}

TransportTest::TransportTest() : backend_(GetParam().make(log_)), runtime_(backend_.runtime.get()) {}

TransportTest::~TransportTest() {
    // Coroutines of transports that were destroyed without a shutdown end by themselves within this time.
    run_for(10ms);
    for (const int reservation : std::exchange(port_reservations, {})) ::close(reservation);
}

TcpTransportOptions TransportTest::options() {
    TcpTransportOptions options;
    options.cluster_name = "test";
    return options;
}

std::unique_ptr<Node> TransportTest::node(TcpTransportOptions options) {
    auto made = std::make_unique<Node>();
    made->handler.clock = runtime_;
    // After the node has ended, tests expect refusals at its port or restart it there.
    if (!GetParam().simulated && options.listen_port == 0 && options.listen_host == "127.0.0.1")
        options.listen_port = reserve_port();
    auto listening = TcpClusterTransport::listen(*runtime_, std::move(options));
    if (!listening) {
        ADD_FAILURE() << listening.error().message();
        std::abort();
    }
    made->transport = std::move(*listening);
    made->transport->start(made->handler, made->sink);
    return made;
}

bool TransportTest::run_until(const std::function<bool()>& condition, std::chrono::milliseconds limit) {
    const Instant deadline = runtime_->monotonic_now() + limit;
    while (!condition()) {
        if (runtime_->monotonic_now() >= deadline) return false;
        runtime_->run_until(runtime_->monotonic_now() + 1ms);
    }
    if (!GetParam().simulated) await_running_handlers(*runtime_, awaited_io_loops_);
    return true;
}

void TransportTest::run_for(std::chrono::milliseconds duration) {
    runtime_->run_until(runtime_->monotonic_now() + duration);
}

void TransportTest::await_io_loops() {
    for (std::size_t loop = 0; loop < forced_io_loops(); ++loop) {
        const auto has_run = std::make_shared<std::atomic<bool>>(false);
        net::io_loop_of(*runtime_, loop).value()->post([has_run] { *has_run = true; });
        EXPECT_TRUE(run_until([&has_run] { return has_run->load(); }));
    }
}

void TransportTest::stop(Node& node, std::chrono::milliseconds deadline) {
    bool done = false;
    node.transport->shutdown(runtime_->monotonic_now() + deadline, [&done] { done = true; });
    EXPECT_TRUE(run_until([&done] { return done; }));
    node.transport.reset();
}

void TransportTest::crash(Node& node) {
    node.transport.reset();
    run_for(1ms);
}

bool TransportTest::logged_about(std::string_view code, std::string_view text) {
    const auto records = log_->records();
    return std::any_of(records.begin(), records.end(), [&](const LogRecord& r) {
        return r.code == code && std::any_of(r.fields.begin(), r.fields.end(), [&](const LogField& f) {
                   return f.value.find(text) != std::string::npos;
               });
    });
}

std::uint16_t unused_port(net::Runtime& runtime) {
    if (runtime.backend() != "sim") return reserve_port();
    auto listener = runtime.listen(net::Endpoint::loopback_v4(0), {});
    const std::uint16_t port = listener.value()->local().port;
    listener.value()->close();
    return port;
}

} // namespace test
} // namespace muster

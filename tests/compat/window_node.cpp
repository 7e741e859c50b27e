// SPDX-License-Identifier: Apache-2.0
/// A node with entities and Shards for outside_window.py, which builds it against three releases.
///
///     window_node PORT SEED_PORT [LATE_PORT...]
///
/// The input line "add" increments every counter and prints the results, and "members" prints each member's
/// status. Each reply is a JSON line. It leaves at the end of input.
#include <boost/asio/use_future.hpp>
#include <cstdlib>
#include <iomanip>
#include <iostream>
#include <muster/log.hpp>
#include <muster/muster.hpp>
#include <muster/sharding/entities.hpp>
#include <set>
#include <sstream>
#include <string>

namespace {

using namespace std::chrono_literals;

class Counter final : public muster::Entity {
public:
    explicit Counter(const muster::EntityStart& start)
        : count_(start.state.empty() ? 0 : std::stoi(std::string{start.state})) {}
    void receive(const muster::Delivery& message) override {
        message.reply(muster::text(std::to_string(++count_)));
    }
    std::optional<std::string> save() override { return std::to_string(count_); }

private:
    int count_;
};

void add_to_all(const muster::Entities& counters, std::ostream& out) {
    std::vector<std::future<muster::result<muster::Answer>>> replies(100);
    for (std::size_t key = 0; key < replies.size(); ++key)
        replies[key] = counters.async_ask(std::to_string(key), {}, 60s, boost::asio::use_future);
    for (auto& future : replies) {
        const auto reply = future.get();
        out << (reply ? std::string{reply->payload.text()} : reply.error().message()) << ';';
    }
}

void print_members(const muster::DaemonSnapshot& snapshot, std::ostream& out) {
    for (const muster::Member& member : snapshot.members()) out << to_string(member.status()) << ';';
}

/// Aborts the dials to `ports` for a second from the first one, so that this node learns their release late.
auto delay_dials_to(std::set<std::string> ports) {
    using Clock = std::chrono::steady_clock;
    return [ports = std::move(ports), until = std::make_shared<Clock::time_point>(Clock::time_point::max())](
               std::unique_ptr<muster::net::Connection> connection, muster::net::ConnectionRole /*role*/) {
        if (!ports.contains(std::to_string(connection->remote().port))) return connection;
        *until = std::min(*until, Clock::now() + 1s);
        if (Clock::now() < *until) connection->close(muster::net::Close::Abort);
        return connection;
    };
}

} // namespace

int main(int argc, char** argv) {
    if (argc < 3) return 2;
    muster::RemoteAdapterConfig config;
    config.transport.cluster_name = "window";
    config.transport.listen_port = static_cast<std::uint16_t>(std::stoi(argv[1]));
    config.daemon.cluster.seed_nodes = {muster::Address::remote(
        "akka.tcp", "window", "127.0.0.1", static_cast<std::uint16_t>(std::stoi(argv[2])))};
    config.transport.decorate_connection = delay_dials_to({argv + 3, argv + argc});
    config.daemon.sbr.emplace();
    const auto runtime = muster::make_runtime().value();
    auto node = muster::ClusterRemoteAdapter::start(*runtime, config).value();

    const auto create = [](const muster::EntityStart& start) { return std::make_unique<Counter>(start); };
    const auto counters = muster::Entities::start(node, {.name = "counters"}, {.create = create}).value();
    const auto begin = [](std::size_t /*shard*/, const std::string& state) {
        std::cerr << (state.empty() ? "shard begins empty\n" : "shard begins with its state\n");
    };
    const auto end = [](std::size_t /*shard*/) {
        std::cerr << "shard ends\n";
        return std::string{"state"};
    };
    const auto shards = muster::Shards::start(node, "shards", 20, {begin, end}).value();
    node.on_stopped([](muster::ShutdownReason reason) {
        std::cerr << "stopped: " << to_string(reason) << '\n';
        const bool has_left =
            reason == muster::ShutdownReason::Leaving || reason == muster::ShutdownReason::Requested;
        muster::stderr_log_sink()->flush(10s); // another thread writes the reason for a refusal
        std::_Exit(has_left ? 0 : reason == muster::ShutdownReason::JoinUnsuccessful ? 3 : 1);
    });
    runtime->start_thread();

    for (std::string line; std::getline(std::cin, line);) {
        std::ostringstream reply;
        line == "add" ? add_to_all(counters, reply) : print_members(node.snapshot(), reply);
        std::cout << R"({"event":"reply","text":)" << std::quoted(reply.str()) << "}\n" << std::flush;
    }
    return node.async_leave(boost::asio::use_future).get() ? 0 : 1;
}

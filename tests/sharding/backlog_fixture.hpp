// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Two nodes on a slow link, where a stream keeps a queue full.
#include <gtest/gtest.h>
#include <map>
#include <muster/sim/world.hpp>
#include <string>
#include <vector>

namespace muster::test {

using namespace std::chrono_literals;

/// Node 1 sends numbered tells to node 0, which expects those to each path in their order.
class BacklogOnALink : public testing::Test {
protected:
    static constexpr std::size_t queue_bytes = std::size_t{2} << 20;
    static constexpr Duration queue_time = 1s; ///< that the link needs for a full queue
    /// The round trip, and what a session may have in flight.
    static constexpr Duration prompt = 120ms;

    void start() {
        sim::WorldOptions options{.nodes = 2};
        options.config.daemon.workers = 1;
        options.config.transport.association_bytes_max = association_bytes_max;
        options.links.delay.min = options.links.delay.max = 5ms;
        options.links.bytes_per_second = queue_bytes;
        options.network.hash_payloads = false;
        world.emplace(options);
        world->start_all();
        kept.push_back(receiver().receive_prefix("/user/", counter()).value());
        if (waits_for_cluster) {
            ASSERT_TRUE(world->run_until_agreed(60s));
        }
    }
    void TearDown() override { is_streaming = false; }
    ClusterDaemonHandle& receiver() { return (*world)[0].daemon(); }
    ClusterDaemonHandle& sender() { return (*world)[1].daemon(); }
    const Address& peer() { return (*world)[0].address; }
    ActorAddress actor(std::string_view path) { return ActorAddress::of(peer(), path).value(); }

    Dispatcher::Handler counter() {
        return [this](const Delivery& tell) {
            const std::string_view body = tell.text();
            const std::string path{body.substr(0, body.find(' '))};
            EXPECT_EQ(std::stoul(std::string{body.substr(path.size(), 10)}), arrived[path]++) << path;
            ++all_arrived;
            if (tell.is_question()) tell.reply({});
        };
    }
    /// Passes the next tell for `path` to `send`, which returns whether it was accepted.
    bool offer(const std::string& path, std::size_t bytes, const std::function<bool(const Tell&)>& send) {
        std::string payload = path + ' ' + std::to_string(sent[path]);
        payload.resize(std::max(bytes, payload.size()), ' ');
        if (!send({.target_path = path, .payload = payload_of(payload)})) return false;
        ++sent[path];
        ++all_sent;
        return true;
    }
    bool tell(const std::string& path, std::size_t bytes = 0) {
        return offer(path, bytes,
                     [this](const Tell& one) { return sender().tell(peer(), one) == TellResult::Queued; });
    }
    void await_tell(
        const std::string& path, std::size_t bytes, const std::function<void()>& then = [] {}) {
        offer(path, bytes, awaited(then));
    }
    std::function<bool(const Tell&)> awaited(const std::function<void()>& then = [] {}) {
        return [this, then](const Tell& one) {
            sender().async_tell(peer(), one, [this, then](const result<void>& outcome) {
                if (!is_streaming) return;
                EXPECT_TRUE(outcome) << outcome.error().message();
                then();
            });
            return true;
        };
    }

    void fill(std::size_t bytes = 1000, std::size_t recipients = 1) {
        while (tell("/user/sink/" + std::to_string(next_sink % recipients), bytes)) ++next_sink;
    }
    void flood(std::size_t bytes = 1000, std::size_t recipients = 1) {
        if (!is_streaming) return;
        fill(bytes, recipients);
        world->after(5ms, [this, bytes, recipients] { flood(bytes, recipients); });
    }
    void await_stream(std::size_t bytes) {
        await_tell("/user/sink/0", bytes, [this, bytes] { await_stream(bytes); });
    }
    bool has_arrived_within(const std::string& path, Duration limit) {
        return world->run_until([&] { return arrived[path] == sent[path]; }, limit);
    }
    void expect_no_loss() {
        is_streaming = false;
        EXPECT_TRUE(world->run_until([this] { return all_arrived == all_sent; }, 60s));
    }

    std::size_t association_bytes_max = queue_bytes;
    bool waits_for_cluster = true;
    bool is_streaming = true;
    std::size_t next_sink = 0;
    std::map<std::string, std::size_t> sent;
    std::map<std::string, std::size_t> arrived;
    std::size_t all_sent = 0;
    std::size_t all_arrived = 0;
    std::optional<sim::World> world;
    std::vector<Registration> kept;
};

} // namespace muster::test

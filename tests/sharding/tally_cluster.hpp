// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A simulated cluster with default settings whose entities count messages, and a client that times its asks.
#include <algorithm>
#include <gtest/gtest.h>
#include <muster/sharding/entities.hpp>
#include <muster/sim/world.hpp>

namespace muster::test {

using namespace std::chrono_literals;

/// Each shard has one entity. It counts "add", and "work", which keeps its loop busy for `work_time`.
class TallyCluster : public testing::Test {
protected:
    /// How a node's next process differs from the others.
    struct Role {
        bool is_proxy = false;
        std::string version = "1.0.0";
        std::size_t weight = 1;
        std::function<bool(std::size_t shard)> fails_to_begin{};
    };
    struct Begin {
        std::size_t node;
        std::size_t shard;
    };

    class Tally final : public Entity {
    public:
        Tally(TallyCluster& test, std::size_t node, const EntityStart& start)
            : test_(test), loop_(test.loop_of(node, start.shard)),
              count_(start.state.empty() ? 0 : std::stoul(std::string{start.state})) {
            if (start.origin == StateOrigin::Lost) test.lost.insert(start.shard);
        }
        void receive(const Delivery& message) override {
            if (message.text() == "work") loop_.spend(test_.work_time);
            if (message.text() != "get") ++count_;
            if (message.is_question()) message.reply(text(std::to_string(count_)));
        }
        std::optional<std::string> save() override { return std::to_string(count_); }

    private:
        TallyCluster& test_;
        sim::Runtime& loop_;
        std::size_t count_;
    };

    /// Starts the nodes one by one, so node 0 is the oldest.
    void form(std::size_t nodes) {
        sim::WorldOptions settings{.seed = 1, .nodes = 0, .seed_nodes = 2};
        settings.config.daemon.workers = workers;
        settings.configure = [this](std::size_t node, RemoteAdapterConfig& config) {
            config.daemon.cluster.app_version = AppVersion::parse(roles[node].version).value();
            config.daemon.sbr->failover_after = failover_after;
            config.daemon.sbr->crash_after = crash_after;
            if (configure) configure(config);
            const auto running = world->running();
            if (running.empty()) return;
            config.daemon.cluster.seed_nodes = {(*world)[running.front()].address,
                                                (*world)[running.back()].address};
        };
        settings.application = [this](std::size_t node, ClusterRemoteAdapter& adapter) {
            if (prepare) prepare(node, adapter);
            return std::make_shared<Entities>(start_type(node, adapter, options));
        };
        world.emplace(std::move(settings));
        for (std::size_t node = 0; node < nodes; ++node) {
            join();
            ASSERT_TRUE(world->run_until_agreed(30s)) << world->disagreement();
        }
        settle();
        keys.resize(options.count);
        for (std::size_t key = 0; std::ranges::count(keys, "") != 0; ++key)
            keys[type(0).group().shard_of(std::to_string(key))] = std::to_string(key);
        slowest.resize(options.count);
        sent.resize(options.count);
        begins.clear();
    }

    Entities start_type(std::size_t node, ClusterDaemonHandle& daemon, ShardGroupOptions group) {
        if (roles[node].is_proxy) return Entities::start_proxy(daemon, group).value();
        group.weight = roles[node].weight;
        EntityHost host;
        host.create = [this, node](const EntityStart& start) {
            return std::make_unique<Tally>(*this, node, start);
        };
        host.before_begin = [this, node](std::size_t shard, FencingToken) { return begin(node, shard); };
        host.before_end = [this, node](std::size_t shard) { return end(node, shard); };
        host.on_workers = workers != 0;
        return Entities::start(daemon, group, std::move(host)).value();
    }

    std::size_t join() { return world->start(world->add_node()).index; }
    std::size_t join(Role role) {
        roles[world->size()] = std::move(role);
        return join();
    }
    void leave(std::size_t node) {
        (*world)[node].daemon().async_leave(
            [this, node](const result<void>& left) { leaves[node] = left ? "ok" : left.error().message(); });
    }
    std::string wait_left(std::size_t node) {
        EXPECT_TRUE(world->run_until([&] { return !(*world)[node].running(); }, 90s));
        return leaves[node];
    }
    /// Until all shards run, and none has begun for a second.
    void settle() {
        for (int second = 0; second < 60; ++second) {
            const std::size_t before = begins.size();
            world->run_for(1s);
            std::size_t running = 0;
            for (const std::size_t node : world->running()) running += shards_on(node).size();
            if (running == options.count && begins.size() == before) return;
        }
        ADD_FAILURE() << "the shards do not settle";
    }

    const Entities& type(std::size_t node) { return (*world)[node].program<Entities>(); }
    std::vector<std::size_t> shards_on(std::size_t node) { return type(node).group().status().running; }
    std::int64_t total(std::string_view metric) {
        std::int64_t sum = 0;
        for (const std::size_t node : world->running())
            sum += (*world)[node].runtime->metrics().value(metric);
        return sum;
    }

    /// From now on `client` asks every entity ten times a second.
    void keep_asking(std::size_t client) {
        if (!is_asking || !(*world)[client].running()) return;
        for (std::size_t shard = 0; shard < keys.size(); ++shard) {
            ++sent[shard];
            type(client).async_ask(keys[shard], text("add"), 60s,
                                   [this, shard, began = world->now()](const result<Answer>& reply) {
                                       const Duration took = reply ? world->now() - began : Duration::max();
                                       slowest[shard] = std::max(slowest[shard], took);
                                   });
        }
        world->after(100ms, [this, client] { keep_asking(client); });
    }
    result<Answer> get(const Entities& from, std::size_t shard, std::chrono::milliseconds timeout) {
        std::optional<result<Answer>> reply;
        from.async_ask(keys[shard], text("get"), timeout,
                       [&](result<Answer> answer) { reply = std::move(answer); });
        world->run_until([&] { return reply.has_value(); }, timeout + 1s);
        return reply.value();
    }
    /// Stops the client. Each entity has counted all that was sent, and no ask took longer than `limit`.
    void expect_served(std::size_t client, Duration limit, const std::vector<std::size_t>& except = {}) {
        is_asking = false;
        for (std::size_t shard = 0; shard < keys.size(); ++shard) {
            if (std::ranges::count(except, shard) != 0) continue;
            const auto reply = get(type(client), shard, 60s);
            ASSERT_TRUE(reply) << reply.error().message();
            EXPECT_EQ(reply->payload.text(), std::to_string(sent[shard])) << "shard " << shard;
            EXPECT_LT(slowest[shard] / 1ms, limit / 1ms) << "shard " << shard;
            EXPECT_FALSE(lost.contains(shard)) << "shard " << shard;
        }
    }

    sim::Runtime& loop_of(std::size_t node, std::size_t shard) {
        if (workers == 0) return *(*world)[node].runtime;
        return dynamic_cast<sim::Runtime&>(*(*world)[node].daemon().workers()[shard % workers]);
    }
    net::Task<> begin(std::size_t node, std::size_t shard) {
        begins.push_back({node, shard});
        if (roles[node].fails_to_begin && roles[node].fails_to_begin(shard))
            throw std::runtime_error{"the database refuses the password"};
        co_return;
    }
    net::Task<> end(std::size_t node, std::size_t shard) {
        ++ends;
        if (end_time > 0s) static_cast<void>(co_await loop_of(node, shard).sleep_for(end_time));
    }

    ShardGroupOptions options{.name = "tallies", .count = 30};
    std::size_t workers = 0;
    /// Of the processes that start next. Not set: the defaults.
    std::optional<std::chrono::milliseconds> failover_after, crash_after;
    std::function<void(RemoteAdapterConfig&)> configure;
    std::function<void(std::size_t node, ClusterDaemonHandle&)> prepare; ///< before the type starts
    Duration end_time{};
    Duration work_time = 10ms;
    std::map<std::size_t, Role> roles; ///< by node

    std::vector<std::string> keys; ///< by shard, as the next two
    std::vector<std::size_t> sent;
    std::vector<Duration> slowest;
    std::set<std::size_t> lost;
    std::vector<Begin> begins;
    std::size_t ends = 0;
    std::map<std::size_t, std::string> leaves;
    bool is_asking = true;
    std::optional<sim::World> world;
};

} // namespace muster::test

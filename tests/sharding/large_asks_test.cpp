// SPDX-License-Identifier: Apache-2.0
/// Large asks and replies beside small messages, on links with a delay and a rate.
#include <gtest/gtest.h>
#include <map>
#include <muster/sharding/entities.hpp>
#include <muster/sim/world.hpp>
#include <numeric>

namespace muster::test {
namespace {

using namespace std::chrono_literals;

struct FileEntity final : Entity {
    using Handler = std::function<void(std::string_view key, const Delivery&)>;
    explicit FileEntity(Handler on_message) : handler(std::move(on_message)) {}
    void receive(const Delivery& message) override { handler(key(), message); }
    Handler handler;
};

struct FileSetup {
    std::size_t nodes = 2;
    std::size_t shards = 100;
    std::size_t workers = 0;
    std::uint64_t bytes_per_second = 5'000'000;
    std::size_t waiting_reply_bytes_max = std::size_t{256} << 20;
};

/// Node 0 asks, and node 1 has the recipients. A lane's queue holds one file per recipient, and four in all.
/// A file takes 120 ms.
class FileTransfers : public testing::Test {
protected:
    static constexpr std::size_t file_bytes = 600'000;

    struct Outcomes {
        std::size_t open = 0;
        std::size_t replies = 0;
        std::size_t reply_bytes = 0;
        std::map<Errc, std::size_t> errors;
        std::int64_t slowest_ms = 0;
    };

    void start(const FileSetup& setup = {}) {
        sim::WorldOptions options{.nodes = setup.nodes};
        options.config.daemon.workers = setup.workers;
        options.config.daemon.waiting_reply_bytes_max = setup.waiting_reply_bytes_max;
        options.config.transport.association_bytes_max = std::size_t{1} << 20;
        options.links.delay.min = options.links.delay.max = 1ms;
        options.links.bytes_per_second = setup.bytes_per_second;
        options.network.window_bytes = std::size_t{4} << 20;
        options.network.hash_payloads = false;
        world.emplace(options);
        world->start_all();
        ASSERT_TRUE(world->run_until_agreed(60s));

        const auto reply = [this](const Delivery& ask) {
            ask.reply({.payload = payload_of(std::string(std::stoul(std::string{ask.text()}), 'x'))});
            if (replies_twice) ask.reply({});
        };
        node(1).receive("/user/files", reply).value().detach();
        group = {.name = "files", .count = setup.shards, .placement = ShardPlacement::Sticky};
        entities.push_back(Entities::start_proxy(node(0), group).value());
        add_host(1);
    }
    void add_host(std::size_t index) {
        const auto handler = [this](std::string_view key, const Delivery& message) {
            arrived[std::string{key}].push_back(std::stoul(std::string{message.text().substr(0, 10)}));
            if (message.is_question()) message.reply({});
        };
        const auto make = [handler](auto&&...) { return std::make_unique<FileEntity>(handler); };
        entities.push_back(Entities::start(node(index), group, {make}).value());
        world->run_for(5s);
    }
    ClusterDaemonHandle& node(std::size_t index) { return (*world)[index].daemon(); }
    auto metric(std::size_t index, const char* name) {
        return (*world)[index].runtime->metrics().value(name);
    }

    auto count_in(Outcomes& outcomes) {
        ++outcomes.open;
        return [this, &outcomes, asked = world->now()](const result<Answer>& reply) {
            --outcomes.open;
            ++(reply ? outcomes.replies : outcomes.errors[reply.error().code]);
            if (reply) outcomes.reply_bytes += reply->payload.size();
            outcomes.slowest_ms = std::max<std::int64_t>(outcomes.slowest_ms, (world->now() - asked) / 1ms);
        };
    }
    void get(std::size_t bytes, Outcomes& outcomes) {
        const std::string size = std::to_string(bytes);
        node(0).async_ask((*world)[1].address, {.target_path = "/user/files", .payload = payload_of(size)},
                          30s, count_in(outcomes));
    }
    std::string next_message(const std::string& key, std::size_t bytes) {
        std::string message = std::to_string(sent[key]++);
        message.resize(bytes, ' ');
        return message;
    }
    void put(const std::string& key, std::size_t bytes, Outcomes& outcomes,
             std::chrono::milliseconds timeout = 30s) {
        entities[sender].async_ask(key, {.payload = payload_of(next_message(key, bytes))}, timeout,
                                   count_in(outcomes));
    }
    void tell(const std::string& key) {
        EXPECT_EQ(entities[sender].tell(key, {.payload = payload_of(next_message(key, 2000))}),
                  TellResult::Queued);
    }

    /// Runs until all asks have ended.
    void finish_beside(const std::function<void()>& bystander) {
        for (int i = 0; large.open != 0 && i < 2000; ++i, world->run_for(20ms)) bystander();
        world->run_for(1s);
        EXPECT_EQ(large.open + small.open, 0U);
        EXPECT_TRUE(small.errors.empty());
    }
    void get_files(std::size_t count, std::size_t bytes = file_bytes) {
        for (std::size_t i = 0; i < count; ++i, world->run_for(1ms)) get(bytes, large);
        finish_beside([this] {
            get(10, small);
            waiting_reply_bytes =
                std::max<std::int64_t>(waiting_reply_bytes, metric(1, "node.replies.waiting_bytes"));
        });
        EXPECT_EQ(large.reply_bytes, count * bytes);
    }
    void put_files(std::size_t count, std::size_t bytes = file_bytes) {
        for (std::size_t i = 0; i < count; ++i) put(std::to_string(i), bytes, large);
    }
    void expect_all_to_arrive_in_order() {
        finish_beside([this] {
            tell("bystander");
            put("bystander", 10, small);
        });
        EXPECT_TRUE(large.errors.empty());
        for (const auto& [key, count] : sent) {
            std::vector<std::size_t> numbers(count);
            std::iota(numbers.begin(), numbers.end(), 0);
            EXPECT_EQ(arrived[key], numbers) << key;
        }
    }

    Outcomes large;
    Outcomes small;
    std::int64_t waiting_reply_bytes = 0; ///< the most that was seen
    bool replies_twice = false;
    std::size_t sender = 0; ///< to the entities
    std::map<std::string, std::size_t> sent;
    std::map<std::string, std::vector<std::size_t>> arrived;
    ShardGroupOptions group;
    std::optional<sim::World> world;
    std::vector<Entities> entities;
};

using FairReplies = FileTransfers;
using FairLargeAsks = FileTransfers;

TEST_F(FairReplies, ASmallOnePassesFragmentedOnes) {
    start();
    get_files(10);
    EXPECT_LT(small.slowest_ms, 150);
}

TEST_F(FairReplies, ASmallOnePassesOnANodeWithWorkers) {
    start({.workers = 2});
    get_files(10);
    EXPECT_LT(small.slowest_ms, 150);
}

TEST_F(FairReplies, ASmallOnePassesManyUnfragmentedOnes) {
    start();
    get_files(60, 100 << 10);
    EXPECT_LT(small.slowest_ms, 150);
}

TEST_F(FairReplies, TheFirstReplyToAnAskCounts) {
    replies_twice = true;
    start();
    get_files(10);
    EXPECT_LT(small.slowest_ms, 150);
}

TEST_F(FairReplies, RequestsPauseOnlyWhileTheShareIsExceeded) {
    start({.waiting_reply_bytes_max = 21 * file_bytes});
    get_files(16);
    EXPECT_EQ(waiting_reply_bytes / std::int64_t{file_bytes}, 11);
    EXPECT_LT(small.slowest_ms, 600) << "the pause does not last until all eleven are sent";
}

TEST_F(FairReplies, TheOneThatBeginsAPauseMayExceedTheLimit) {
    start({.waiting_reply_bytes_max = 3 * file_bytes});
    for (const std::size_t files : {4U, 1U, 5U}) get(files * file_bytes, large);
    finish_beside([this] { get(10, small); });
    EXPECT_EQ(large.replies, 3U);
}

TEST_F(FairReplies, TheShareTakesNoRoomFromABatchOfRequests) {
    start({.waiting_reply_bytes_max = 9 * file_bytes});
    for (int batch = 0; batch < 2; ++batch, world->run_for(10ms))
        for (int i = 0; i < 8; ++i) get(file_bytes, large);
    finish_beside([this] { get(10, small); });
    EXPECT_EQ(large.replies, 16U);
}

TEST_F(FairLargeAsks, FragmentedOnesWaitAndCauseNoRefusal) {
    start({.workers = 2});
    put_files(10);
    expect_all_to_arrive_in_order();
    EXPECT_EQ(metric(0, "sharding.asks.waited"), 9);
    EXPECT_EQ(metric(0, "transport.tells.refused.full"), 0);
    EXPECT_LT(large.slowest_ms, 1400) << "they keep the link busy";
    EXPECT_LT(small.slowest_ms, 400);
}

TEST_F(FairLargeAsks, UnfragmentedOnesLeaveRoomInTheQueue) {
    start();
    put_files(500, 10'000);
    for (int i = 0; i < 50; ++i) tell("bystander");
    expect_all_to_arrive_in_order();
    EXPECT_LT(large.slowest_ms, 1300) << "they keep the link busy";
}

TEST_F(FairLargeAsks, OneThatFillsTheWindowLeavesRoomForOtherKeys) {
    start({.shards = 1, .bytes_per_second = 50'000'000});
    put_files(2, 9 << 20);
    expect_all_to_arrive_in_order();
}

TEST_F(FairLargeAsks, TheyWaitForALocalShardToo) {
    start({.shards = 1});
    sender = 1;
    put_files(20);
    expect_all_to_arrive_in_order();
}

TEST_F(FairLargeAsks, AKeyKeepsItsOrderAcrossAMove) {
    start({.nodes = 3, .shards = 2});
    add_host(2);
    for (int i = 0; i < 15; ++i) {
        const std::string key = std::to_string(i < 3 ? i : 3 + i % 3);
        put(key, file_bytes, large);
        tell(key);
        put(key, 10, small);
    }
    world->after(500ms, [this] { world->leave(1); });
    expect_all_to_arrive_in_order();
    EXPECT_GT(metric(0, "sharding.messages.resent"), 0);
}

TEST_F(FairLargeAsks, APlainGroupKeepsTheOrderOfAShard) {
    start();
    std::string keys;
    ShardHost host;
    host.begin = [](const ShardStart&) {};
    host.end = [](std::size_t) { return std::string{}; };
    host.receive = [&keys](std::size_t, std::string_view key, const Delivery& message) {
        keys += key;
        if (message.is_question()) message.reply({});
    };
    const ShardGroupOptions options{.name = "log", .count = 1};
    const ShardGroup owner = ShardGroup::start(node(1), options, std::move(host)).value();
    const ShardGroup proxy = ShardGroup::start_proxy(node(0), options).value();
    world->run_for(5s);

    const std::string file(file_bytes, 'x');
    for (const char* key : {"a", "b", "c"})
        proxy.async_ask(0, key, {.payload = payload_of(file)}, 30s, count_in(large));
    EXPECT_EQ(proxy.tell(0, "d", {}), TellResult::Queued);
    expect_all_to_arrive_in_order();
    EXPECT_EQ(keys, "abcd");
}

TEST_F(FairLargeAsks, ThoseThatWereBufferedCauseNoRefusal) {
    start({.nodes = 3});
    entities.push_back(Entities::start_proxy(node(2), group).value());
    sender = 2; // it has no route yet
    put_files(10);
    expect_all_to_arrive_in_order();
}

TEST_F(FairLargeAsks, OneGetsItsTurnBesideLargeTellsToItsType) {
    start();
    for (int i = 0; i < 15; ++i)
        entities[0].async_tell("stream", {.payload = payload_of(next_message("stream", file_bytes))}, 30s,
                               [](const result<void>& told) { EXPECT_TRUE(told); });
    world->run_for(100ms);
    put_files(1);
    world->run_for(3s);
    EXPECT_LT(large.slowest_ms, 700);
    expect_all_to_arrive_in_order();
}

TEST_F(FairLargeAsks, OneGetsItsTurnBesideLargeTellsToAHandler) {
    start();
    node(1).receive("/user/sink", [](const Delivery&) {}).value().detach();
    const std::string file(file_bytes, 'x');
    for (int i = 0; i < 15; ++i)
        node(0).async_tell((*world)[1].address, {.target_path = "/user/sink", .payload = payload_of(file)},
                           [](const result<void>& told) { EXPECT_TRUE(told); });
    put_files(1);
    expect_all_to_arrive_in_order();
    EXPECT_LT(large.slowest_ms, 700);
    world->run_for(1s);
}

TEST_F(FairLargeAsks, OneThatTimesOutIsNeverSent) {
    start({.shards = 1});
    put_files(4);
    put("late", file_bytes, large, 50ms);
    tell("late");
    world->run_for(80ms);
    EXPECT_EQ(large.errors[Errc::timed_out], 1U);
    finish_beside([this] { tell("bystander"); });
    EXPECT_EQ(arrived["late"], std::vector<std::size_t>{1});
}

TEST_F(FairLargeAsks, AShardHasAShareOfTheMemoryAndAStopFailsThem) {
    start();
    for (int i = 0; i < 18; ++i) put("greedy", 4 << 20, large);
    put("modest", 4 << 20, large);
    tell("bystander");
    world->run_for(1ms);
    EXPECT_EQ(large.errors[Errc::limit_reached], 2U) << "one is sent, and fifteen fit into 64 MiB";
    entities.erase(entities.begin());
    world->run_for(31s);
    EXPECT_EQ(large.open, 0U);
    EXPECT_EQ(large.errors[Errc::closed], 16U);
}

TEST_F(FairLargeAsks, ALeavingNodeSendsWhatWaits) {
    start();
    put_files(4);
    tell("3");
    world->leave(0);
    world->run_for(5s);
    EXPECT_EQ(arrived["3"], (std::vector<std::size_t>{0, 1}));
}

} // namespace
} // namespace muster::test

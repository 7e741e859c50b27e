// SPDX-License-Identifier: Apache-2.0
/// Shard groups on real threads: senders, a thread pool per host, and the nodes' loops.
#include "running_node.hpp"
#include <array>
#include <boost/asio/post.hpp>
#include <boost/asio/thread_pool.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/asio/use_future.hpp>
#include <cstring>
#include <future>
#include <gtest/gtest.h>
#include <muster/sharding/shard_group.hpp>
#include <thread>

namespace muster {
namespace {

constexpr std::size_t threaded_shards = 16;
constexpr std::size_t sending_threads = 2;
/// A shard's state: how many messages it has had from each thread.
using ThreadCounts = std::array<std::uint64_t, sending_threads>;

struct ThreadedNode {
    explicit ThreadedNode(const ThreadedNode* seed) : running(seed ? &seed->running : nullptr) {}
    net::Task<> begin(ShardStart start) {
        co_await boost::asio::post(boost::asio::use_awaitable);
        counts[start.shard] = {};
        if (!start.state.empty()) std::memcpy(&counts[start.shard], start.state.data(), sizeof(ThreadCounts));
    }
    void host(bool on_pool) {
        ShardHost work;
        work.async_begin = [this](ShardStart start) { return begin(std::move(start)); };
        work.end = [this](std::size_t shard) {
            return std::string{reinterpret_cast<const char*>(&counts[shard]), sizeof(ThreadCounts)};
        };
        work.receive = [this](std::size_t shard, std::string_view key, const Delivery& message) {
            std::uint64_t& count = counts[shard].at(std::stoul(std::string{key}));
            EXPECT_EQ(message.text(), std::to_string(count++));
            if (message.is_question()) message.reply(text(""));
        };
        if (on_pool) work.executor = pool.get_executor();
        group.emplace(ShardGroup::start(running.node->daemon(), options(), std::move(work)).value());
    }
    static ShardGroupOptions options() { return {.name = "threads", .count = threaded_shards}; }

    std::array<ThreadCounts, threaded_shards> counts{}; ///< without a lock: the group serializes its calls
    boost::asio::thread_pool pool{2};
    test::RunningNode running; ///< stops before the members above are destroyed
    std::optional<ShardGroup> group;
};

/// Sends numbered messages to all shards, every 50th round and the last one as asks.
void send_numbered(const ShardGroup& group, const std::string& key, const std::atomic<bool>& goes_on) {
    bool is_last = false;
    for (std::uint64_t round = 0; !is_last; ++round) {
        is_last = !goes_on;
        const std::string number = std::to_string(round);
        for (std::size_t shard = 0; shard < threaded_shards; ++shard) {
            if (!is_last && round % 50 != 0) {
                ASSERT_EQ(group.tell(shard, key, text(number)), TellResult::Queued);
                continue;
            }
            const auto answer =
                group.async_ask(shard, key, text(number), std::chrono::minutes{1}, boost::asio::use_future)
                    .get();
            ASSERT_TRUE(answer) << answer.error().message();
        }
    }
}

TEST(ShardGroupThreads, KeepTheOrderOfEachSendingThreadWhileShardsMove) {
    ThreadedNode sender{nullptr};
    ThreadedNode first{&sender};
    ThreadedNode second{&sender};
    ThreadedNode third{&sender};
    sender.group.emplace(
        ShardGroup::start_proxy(sender.running.node->daemon(), ThreadedNode::options()).value());
    std::atomic<bool> goes_on{true};
    std::vector<std::thread> threads;
    threads.reserve(sending_threads);
    for (std::size_t i = 0; i < sending_threads; ++i)
        threads.emplace_back([&, i] { send_numbered(*sender.group, std::to_string(i), goes_on); });
    const auto await_shards = [](const ThreadedNode& host) {
        const auto deadline = std::chrono::steady_clock::now() + std::chrono::minutes{1};
        while (host.group->status().running.empty() && std::chrono::steady_clock::now() < deadline)
            std::this_thread::sleep_for(std::chrono::milliseconds{1});
    };
    first.host(true);
    await_shards(first);
    second.host(false);
    EXPECT_TRUE(first.running.node->daemon().async_leave(boost::asio::use_future).get());
    third.host(true);
    EXPECT_TRUE(second.running.node->daemon().async_leave(boost::asio::use_future).get());
    goes_on = false;
    for (std::thread& thread : threads) thread.join();
    for (std::size_t shard = 0; shard < threaded_shards; ++shard) EXPECT_TRUE(third.group->runs(shard));
}

TEST(ShardGroupThreads, MayBeDestroyedWhileTheirPoolDelivers) {
    ThreadedNode host{nullptr};
    for (int repeat = 0; repeat < 20; ++repeat) {
        host.host(true);
        send_numbered(*host.group, "1", false); // so no begin outlives the group
        for (int i = 0; i < 50 * repeat; ++i) host.group->tell(0, "0", text(std::to_string(i)));
        host.group.reset();
        // A late tell of this group must not reach the next one.
        const Tell flush{.target_path = "/user/nobody"};
        host.running.node->daemon()
            .async_ask(host.running.node->address(), flush, std::chrono::minutes{1}, boost::asio::use_future)
            .get();
    }
}

} // namespace
} // namespace muster

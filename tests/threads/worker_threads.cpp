// SPDX-License-Identifier: Apache-2.0
/// Workers and mailboxes on real threads.
#include "running_node.hpp"
#include <boost/asio/thread_pool.hpp>
#include <future>
#include <gtest/gtest.h>
#include <latch>
#include <muster/sharding/entities.hpp>
#include <thread>

namespace muster {
namespace {

constexpr std::size_t thread_workers = 4;

[[nodiscard]] bool comes_true(const std::function<bool()>& condition) {
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::minutes{1};
    while (!condition()) {
        if (std::chrono::steady_clock::now() > deadline) return false;
        std::this_thread::sleep_for(std::chrono::milliseconds{1});
    }
    return true;
}

void tell_until_queued(const Node& node, const ActorAddress& to, const Tell& message) {
    while (node.tell(to, message) == TellResult::Full) std::this_thread::yield();
}

class WorkerThreads : public testing::Test {
protected:
    std::atomic<int> finished{0};
    std::atomic<bool> is_blocked{false};
    std::promise<void> unblock;
    std::shared_future<void> unblocked = unblock.get_future();
    boost::asio::thread_pool pool{2};
    // The nodes stop before the members above are destroyed.
    test::RunningNode one{nullptr, thread_workers};
    test::RunningNode two{&one, thread_workers};

    Dispatcher::Handler blocker() {
        return [this](const Delivery&) {
            is_blocked = true;
            unblocked.wait();
            is_blocked = false;
        };
    }
    static bool answers(test::RunningNode& from, const ActorAddress& to) {
        return from.node->async_ask(to, text("?"), std::chrono::minutes{1}, boost::asio::use_future)
            .get()
            .has_value();
    }
};

TEST_F(WorkerThreads, AChainOverAllWorkersOfTwoNodesKeepsTheOrder) {
    constexpr int count = 3000;
    constexpr std::size_t links = 2 * thread_workers;
    const auto node_of = [&](std::size_t link) -> Node& {
        return link < thread_workers ? *one.node : *two.node;
    };
    const auto name_of_link = [](std::size_t link) { return "/user/" + std::to_string(link); };
    std::vector<Registration> handlers;
    for (std::size_t link = 0; link < links; ++link) {
        auto pass_on = [this, &node = node_of(link), next = node_of(link + 1).actor(name_of_link(link + 1)),
                        is_last = link + 1 == links, expected = 0](const Delivery& message) mutable {
            EXPECT_EQ(message.text(), std::to_string(expected++));
            if (!is_last) return tell_until_queued(node, next, text(message.text()));
            if (expected == count) ++finished;
        };
        const MailboxOptions mailbox{.tells_max = 64, .worker = link % thread_workers};
        handlers.push_back(node_of(link).receive(name_of_link(link), pass_on, mailbox).value());
    }
    const ActorAddress first = one.node->actor("/user/0");
    for (int i = 0; i < count; ++i) tell_until_queued(*two.node, first, text(std::to_string(i)));
    EXPECT_TRUE(comes_true([&] { return finished == 1; }));
}

TEST_F(WorkerThreads, ABlockedOneIsNamedAndTheOthersGoOn) {
    const auto blocks = one.node->receive("/user/blocks", blocker(), on_worker(0)).value();
    const auto echo = one.node
                          ->receive(
                              "/user/echo", [](const Delivery& message) { message.reply({}); }, on_worker(1))
                          .value();
    two.node->tell(one.node->actor("/user/blocks"), {});
    EXPECT_TRUE(comes_true([&] { return one.node->worker_statuses()[0].stuck_in == "/user/blocks"; }));
    EXPECT_TRUE(answers(two, one.node->actor("/user/echo")));
    unblock.set_value();
    EXPECT_TRUE(comes_true([&] { return one.node->worker_statuses()[0].stuck_in.empty(); }));
}

TEST_F(WorkerThreads, ABlockedMailboxOfAPoolHoldsUpNoOther) {
    const MailboxOptions on_pool{.executor = pool.get_executor()};
    const auto blocks = one.node->receive("/user/blocks", blocker(), on_pool).value();
    const auto echo = one.node
                          ->receive(
                              "/user/echo", [](const Delivery& message) { message.reply({}); }, on_pool)
                          .value();
    two.node->tell(one.node->actor("/user/blocks"), {});
    for (int i = 0; i < 20; ++i) EXPECT_TRUE(answers(two, one.node->actor("/user/echo")));
    unblock.set_value();
}

TEST_F(WorkerThreads, AnExceptionOfAPostedTaskIsCountedAndTheWorkerGoesOn) {
    one.node->workers()[0]->post([] { throw std::runtime_error{"broken"}; });
    one.node->workers()[0]->post([this] { ++finished; });
    EXPECT_TRUE(comes_true([&] { return finished == 1; }));
    EXPECT_EQ(one.runtime->metrics().value("runtime.worker.threw"), 1);
}

TEST_F(WorkerThreads, OneMayWaitForAFuture) {
    const auto echo = two.node
                          ->receive(
                              "/user/echo", [](const Delivery& message) { message.reply({}); }, on_worker())
                          .value();
    one.node->workers()[0]->post([this] { finished += answers(one, two.node->actor("/user/echo")) ? 1 : 0; });
    EXPECT_TRUE(comes_true([&] { return finished == 1; }));
}

TEST_F(WorkerThreads, AfterEndAndWaitNoCallTouchesTheState) {
    const ActorAddress to = one.node->actor("/user/counter");
    const std::vector<std::optional<MailboxOptions>> places{std::nullopt, on_worker(),
                                                            MailboxOptions{.executor = pool.get_executor()}};
    for (std::size_t repeat = 0; repeat < 30; ++repeat) {
        const auto state = std::make_unique<std::atomic<int>>(0); // odd during a call
        const auto handler = [counter = state.get()](const Delivery&) {
            ++*counter;
            std::this_thread::sleep_for(std::chrono::milliseconds{1});
            ++*counter;
        };
        const auto& place = places[repeat % places.size()];
        auto registration = (place ? one.node->receive("/user/counter", handler, *place)
                                   : one.node->receive("/user/counter", handler))
                                .value();
        for (int i = 0; i < 10; ++i) two.node->tell(to, {});
        ASSERT_TRUE(comes_true([&] { return *state > 0; }));
        registration.end_and_wait();
        EXPECT_EQ(*state % 2, 0) << repeat;
    }
}

TEST_F(WorkerThreads, HandlersComeAndGoWhileWorkersTellThem) {
    const ActorAddress to = one.node->actor("/user/brief");
    const auto flood = [&node = *one.node, to, self = one.node->actor("/user/flood")](const Delivery&) {
        for (int i = 0; i < 20; ++i) node.tell(to, text("x"));
        node.tell(self, {});
    };
    auto flooder = one.node->receive("/user/flood", flood, on_worker(0)).value();
    one.node->tell(one.node->actor("/user/flood"), {});
    for (std::size_t repeat = 0; repeat < 100; ++repeat) {
        const int before = finished;
        const auto brief =
            one.node
                ->receive(
                    "/user/brief", [this](const Delivery&) { ++finished; }, on_worker(1 + repeat % 3))
                .value();
        ASSERT_TRUE(comes_true([&] { return finished > before; }));
    }
    flooder.end_and_wait();
}

/// Its first message returns only when an entity of every worker is in its own.
class MeetingEntity final : public Entity {
public:
    explicit MeetingEntity(std::latch& all_inside) noexcept : all_inside_(all_inside) {}
    void receive(const Delivery& message) override {
        if (message.text() == "meet") all_inside_.arrive_and_wait();
        message.reply(text(std::to_string(++count_)));
    }
    std::optional<std::string> save() override { return {}; }

private:
    std::latch& all_inside_;
    int count_ = 0;
};

TEST_F(WorkerThreads, ShardsOfOneTypeRunAtTheSameTimeAndMoveUnderLoad) {
    std::latch all_inside{thread_workers};
    const ShardGroupOptions options{.name = "meeting", .count = 16};
    const EntityHost host{
        .create = [&](const EntityStart&) { return std::make_unique<MeetingEntity>(all_inside); },
        .idle_timeout = std::chrono::milliseconds{4},
        .on_workers = true};
    const auto entities = Entities::start(*one.node, options, host).value();
    const auto ask = [&](const std::string& key, std::string_view question) {
        return entities.async_ask(key, text(question), std::chrono::minutes{1}, boost::asio::use_future);
    };
    ASSERT_TRUE(comes_true([&] { return entities.group().status().running.size() == options.count; }));
    std::map<std::size_t, std::future<result<Answer>>> meetings;
    for (int key = 0; meetings.size() < thread_workers; ++key) {
        const std::size_t worker = entities.group().shard_of(std::to_string(key)) % thread_workers;
        if (!meetings.contains(worker)) meetings[worker] = ask(std::to_string(key), "meet");
    }
    for (auto& [worker, answer] : meetings) EXPECT_TRUE(answer.get());

    const auto second = Entities::start(*two.node, options, host).value();
    for (int key = 0; key < 500 || second.group().status().running.empty(); ++key)
        ASSERT_TRUE(ask(std::to_string(key), "count").get());
}

} // namespace
} // namespace muster

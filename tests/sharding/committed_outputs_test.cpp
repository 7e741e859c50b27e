// SPDX-License-Identifier: Apache-2.0
/// The tells and publications of committed turns wait for slow recipients, and a leave waits for them.
#include "node/common/exit_deadline.hpp"
#include <gmock/gmock.h>
#include <muster/sharding/topics.hpp>
#include <muster/sim/world/entity_kit.hpp>
#include <numeric>

namespace muster::test::committed_outputs {
namespace {

using namespace std::chrono_literals;
using boost::asio::awaitable;
using testing::HasSubstr;

struct Price {
    static constexpr auto manifest = "price";
    long number = 0;
    std::string note{};
};
struct Rebate {
    static constexpr auto manifest = "price";
    long cents = 0;
};
struct Announce {
    static constexpr auto manifest = "announce";
    using Reply = long;
    std::string topic = "prices";
    long count = 1;
    std::size_t bytes = 100'000;
};
struct AnnounceRebate {
    static constexpr auto manifest = "announce-rebate";
};
struct Fan {
    static constexpr auto manifest = "fan";
    using Reply = long;
    std::string to;
    long count = 0;
};
struct Mark {
    static constexpr auto manifest = "mark";
};

struct TallyWork {
    std::chrono::milliseconds call_time{1};
    long handled = 0;
};
struct Tally : Actor<Tally, Mark> {
    explicit Tally(TallyWork* shared) : work(shared) {}
    awaitable<void> on(Mark /*mark*/) {
        co_await sleep(work->call_time);
        ++work->handled;
    }
    TallyWork* work;
};

/// Its state is the number of its publications.
struct Shop : DurableActor<Shop, Announce, AnnounceRebate, Fan, Mark> {
    explicit Shop(const Topics& own) : topics(own) {}
    long on(const Announce& what) {
        for (long i = 0; i < what.count; ++i)
            entity_context().publish(topics, what.topic, Price{state++, std::string(what.bytes, 'x')});
        return state;
    }
    void on(AnnounceRebate /*message*/) {
        ++state;
        entity_context().publish(topics, "prices", Rebate{});
    }
    long on(const Fan& fan) {
        long told = 0;
        while (told < fan.count && actors<Tally>().tell(fan.to, Mark{})) ++told;
        ++state;
        return told;
    }
    /// It keeps itself busy.
    void on(Mark mark) {
        ++state;
        actors().tell(key(), mark).value();
    }
    const Topics& topics;
    long state = 0;
};

class CommittedOutputs : public testing::Test {
protected:
    void start(std::size_t workers = 0, std::size_t nodes = 3) {
        sim::WorldOptions options{.nodes = nodes};
        options.config.daemon.workers = workers;
        options.network.window_bytes = 4 << 20;
        options.network.hash_payloads = false;
        kit.emplace(options);
        topics = kit->on_each_node([](Node& node) { return Topics::start(node).value(); });
        kit->start<Tally>({.name = "tallies", .count = 6, .placement = ShardPlacement::Balanced}, &work);
        kit->start<Shop>({.name = "shops", .count = 6}, topics);
        host = kit->host_of<Shop>("a");
    }
    sim::World& world() { return kit->world(); }
    std::size_t other(std::size_t distance = 1) const { return (host + distance) % 3; }

    /// Each call takes 20 ms, and none ends while `is_stuck`.
    void subscribe_slowly(std::size_t node) {
        const auto slow = [this, node](const Delivery& message) -> awaitable<void> {
            Price price;
            Serializer<Price>::decode(price, message.payload()).value();
            do {
                auto pause = world()[node].runtime->sleep_for(20ms);
                if (const result<void> slept = co_await std::move(pause); !slept) co_return;
            } while (is_stuck);
            heard.push_back(price.number);
        };
        kit->on(node, topics).subscribe("prices", slow).value().detach();
        kit->advance(1s);
    }
    void announce(long turns, const Announce& what = {.count = 10}) {
        for (long i = 0; i < turns; ++i) published = kit->ask<Shop>("a", what).value();
    }
    bool has_heard_all_in_order() {
        std::vector<long> all(static_cast<std::size_t>(published));
        std::iota(all.begin(), all.end(), 0);
        world().run_until([&] { return heard.size() >= all.size(); }, 30s);
        EXPECT_EQ(heard.size(), all.size());
        return heard == all;
    }
    /// Returns how many tells were accepted.
    long fan_out(long turns) {
        std::string to = "t";
        while (kit->host_of<Tally>(to) == host) to += 't';
        long told = 0;
        for (long i = 0; i < turns; ++i, kit->advance(10ms))
            told += kit->ask<Shop>("a", Fan{to, 1000}).value();
        return told;
    }
    result<void> leave(std::optional<Duration> deadline = {}) {
        const Instant began = world().now();
        if (deadline) detail::set_exit_deadline(*world()[host].node, began + *deadline);
        const auto left = std::make_shared<result<void>>(Error{Errc::cancelled, "leave", "it has not ended"});
        world()[host].node->async_leave([left](const result<void>& outcome) { *left = outcome; });
        world().run_until([&] { return !world()[host].running(); }, 300s);
        leave_time = world().now() - began;
        return *left;
    }

    TallyWork work;
    std::vector<long> heard;
    long published = 0;
    bool is_stuck = false;
    Duration leave_time{};
    std::size_t host = 0;
    sim::EntityKit::PerNode<Topics> topics;
    std::optional<sim::EntityKit> kit;
};

TEST_F(CommittedOutputs, ALeaveWaitsForTellsToABusyKey) {
    start();
    work.call_time = 2ms;
    const long told = fan_out(14);
    const result<void> left = leave();
    EXPECT_TRUE(left) << left.error().message();
    world().run_until([&] { return work.handled == told; }, 60s);
    EXPECT_EQ(work.handled, told);
}

TEST_F(CommittedOutputs, ALeaveThatGivesUpTellsFailsBeforeItsDeadline) {
    start();
    work.call_time = 1s;
    fan_out(14);
    const result<void> left = leave(10s);
    ASSERT_FALSE(left);
    EXPECT_THAT(left.error().message(), HasSubstr("tells of durable turns"));
    EXPECT_LT(leave_time, 10s);
}

TEST_F(CommittedOutputs, TheLastLeaveDoesNotWaitForAnEntityThatKeepsTellingItselfButReportsTheDroppedTell) {
    start(0, 1);
    const auto delay = [this](const MemoryEntityStore::Call&, MemoryEntityStore::Step,
                              UniqueFunction<void()> step) { world().after(5ms, std::move(step)); };
    kit->store().set_hooks({.schedule = delay});
    kit->actors<Shop>().tell("a", Mark{}).value();
    kit->advance(1s);
    const result<void> left = leave();
    ASSERT_FALSE(left);
    EXPECT_THAT(left.error().message(), HasSubstr("after the type had stopped"));
    EXPECT_LT(leave_time, 3s);
}

TEST_F(CommittedOutputs, PublicationsReachASlowSubscriberInOrder) {
    start();
    subscribe_slowly(other());
    announce(30);
    EXPECT_TRUE(has_heard_all_in_order());
}

TEST_F(CommittedOutputs, PublicationsFromAWorkerStayInOrderWhileEarlierOnesAreReleased) {
    start(1);
    subscribe_slowly(other());
    announce(25);
    for (int i = 0; i < 150; ++i, kit->advance(40ms)) announce(1, {.bytes = 10});
    EXPECT_TRUE(has_heard_all_in_order());
}

TEST_F(CommittedOutputs, BeyondItsLimitOnlyTheSlowNodeMissesPublicationsOfThatTopic) {
    start();
    is_stuck = true;
    subscribe_slowly(other());
    long at_quick_node = 0;
    long of_quiet_topic = 0;
    const auto quick =
        kit->on(other(2), topics).subscribe("prices", [&](const Delivery&) { ++at_quick_node; });
    const auto quiet =
        kit->on(other(), topics).subscribe("quiet", [&](const Delivery&) { ++of_quiet_topic; });
    kit->advance(1s);
    const Announce large{.bytes = 1'000'000};
    announce(70, large);
    EXPECT_EQ(world()[host].log->count("sharding.topics.publication_dropped"), 0U);
    announce(30, large);
    announce(30, {.topic = "quiet", .bytes = large.bytes});
    kit->advance(5s);
    EXPECT_EQ(at_quick_node, 100);
    EXPECT_EQ(of_quiet_topic, 30);
    EXPECT_EQ(world()[host].log->count("sharding.topics.publication_dropped"), 1U);

    is_stuck = false;
    published = 100 - world()[host].runtime->metrics().value("sharding.topics.dropped.not_queued");
    EXPECT_GE(published, 70);
    EXPECT_TRUE(has_heard_all_in_order());
}

TEST_F(CommittedOutputs, APublicationThatCannotBeSentFailsItsTurn) {
    start();
    announce(1, {});
    const auto second_struct = kit->ask<Shop>("a", AnnounceRebate{});
    ASSERT_FALSE(second_struct);
    EXPECT_THAT(second_struct.error().message(), HasSubstr("Rebate"));
    EXPECT_FALSE(kit->ask<Shop>("a", Announce{.topic = ""}));
    EXPECT_EQ(kit->ask<Shop>("a", Announce{.count = 0}).value(), 1);
}

TEST_F(CommittedOutputs, ALeaveWaitsForPublicationsToASlowSubscriber) {
    start(1);
    subscribe_slowly(other());
    announce(50);
    const result<void> left = leave();
    EXPECT_TRUE(left) << left.error().message();
    EXPECT_TRUE(has_heard_all_in_order());
}

TEST_F(CommittedOutputs, ALeaveWaitsForPublicationsToItsOwnSlowSubscriber) {
    start();
    subscribe_slowly(host);
    announce(50);
    const result<void> left = leave();
    EXPECT_TRUE(left) << left.error().message();
    EXPECT_TRUE(has_heard_all_in_order());
}

TEST_F(CommittedOutputs, ALeaveThatGivesUpPublicationsFailsBeforeItsDeadline) {
    start();
    is_stuck = true;
    subscribe_slowly(other());
    announce(30);
    const result<void> left = leave(15s);
    ASSERT_FALSE(left);
    EXPECT_THAT(left.error().message(), HasSubstr("publications"));
    EXPECT_LT(leave_time, 15s);
}

TEST_F(CommittedOutputs, PublicationsForADeadSubscriberFailNoLeave) {
    start();
    is_stuck = true;
    subscribe_slowly(other());
    announce(30);
    world().start(other());
    const result<void> left = leave();
    EXPECT_TRUE(left) << left.error().message();
}

} // namespace
} // namespace muster::test::committed_outputs

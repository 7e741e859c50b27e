// SPDX-License-Identifier: Apache-2.0
/// A bystander's messages pass the backlog of a stream.
#include "backlog_fixture.hpp"
#include "node/node_internals.hpp"
#include "transport/teller.hpp"
#include <muster/sharding/entities.hpp>
#include <muster/sharding/topics.hpp>
#include <random>

namespace muster::test {
namespace {

struct QuietEntity final : Entity {
    explicit QuietEntity(Dispatcher::Handler on_tell) : handler(std::move(on_tell)) {}
    void receive(const Delivery& tell) override { handler(tell); }
    Dispatcher::Handler handler;
};

class FairQueues : public BacklogOnALink {
protected:
    using Send = std::function<bool(const Tell&)>;
    static constexpr std::size_t spellings = 4;

    static bool is_queued(TellResult told) { return told == TellResult::Queued; }
    Send plain() {
        return [this](const Tell& one) { return is_queued(sender().tell(peer(), one)); };
    }
    Send ask() {
        return [this](const Tell& one) {
            sender().async_ask(peer(), one, 30s, [](const result<Answer>&) {});
            return true;
        };
    }
    /// The ways that answer Full.
    std::vector<Send> ways_to_tell() {
        const TellRoute route = sender().route(peer());
        const std::shared_ptr<Teller> teller = teller_for(NodeInternals{sender()}.route(peer()));
        const auto flushed = [teller](TellResult told) {
            teller->flush();
            return is_queued(told);
        };
        return {plain(),
                [this](const Tell& one) { return is_queued(sender().tell(actor(one.target_path), one)); },
                [route](const Tell& one) { return is_queued(route.tell(one)); },
                [route](const Tell& one) {
                    return route.tell_batch({&one, 1}).queued == 1;
                },
                [teller, flushed](const Tell& one) { return flushed(teller->tell(one)); },
                [this, teller, flushed](Tell one) {
                    const ActorAddress to = actor(one.target_path);
                    one.target_path = to.path();
                    return flushed(teller->tell(one));
                }};
    }
    /// Sends to one of the forms of the tell's path: with or without the incarnation, and the address.
    Send spelled(std::size_t spelling, const Send& send) {
        return [this, spelling, send](Tell one) {
            const ActorAddress to =
                spelling % 2 == 0
                    ? actor(one.target_path)
                    : ActorAddress::of_incarnation(receiver().unique_address(), one.target_path).value();
            const std::string target{spelling < 2 ? to.path() : to.text()};
            one.target_path = target;
            return send(one);
        };
    }
    void expect_one_order_behind_fragmented_tells() {
        for (std::size_t of_large = 0; of_large < spellings; ++of_large)
            for (const Send& send : {plain(), awaited()}) {
                ASSERT_TRUE(offer("/user/file", 300'000, spelled(of_large, send)));
                for (std::size_t of_small = 0; of_small < spellings; ++of_small)
                    ASSERT_TRUE(offer("/user/file", 0, spelled(of_small, send)));
                ASSERT_TRUE(has_arrived_within("/user/file", 10s));
            }
    }
    void expect_prompt(const Send& send, int count = 10, std::size_t bytes = 0) {
        for (int i = 0; i < count; ++i) {
            ASSERT_TRUE(offer("/user/quiet", bytes, send)) << i;
            ASSERT_TRUE(has_arrived_within("/user/quiet", prompt)) << i;
        }
    }
};

TEST_F(FairQueues, EveryWayToSendPassesAFloodAndAnAwaitedStream) {
    start();
    flood();
    for (int round = 0; round < 2; ++round) {
        world->run_for(queue_time);
        for (const Send& send : ways_to_tell()) expect_prompt(send, 3);
        expect_prompt(ask());
        await_tell("/user/quiet", 0);
        EXPECT_TRUE(has_arrived_within("/user/quiet", prompt));
        await_stream(16'384);
    }
    expect_no_loss();
}

TEST_F(FairQueues, ForwardsEntitiesAndTopicsPassAStream) {
    start();
    const auto make = [this](auto&&...) { return std::make_unique<QuietEntity>(counter()); };
    const Entities host = Entities::start(receiver(), {.name = "quiet"}, {make}).value();
    const Entities proxy = Entities::start_proxy(sender(), {.name = "quiet"}).value();
    Topics subscriber = Topics::start(receiver()).value();
    const Topics publisher = Topics::start(sender()).value();
    const Registration subscription = subscriber.subscribe("news", counter()).value();
    const auto forward = [this](const Delivery& one) { EXPECT_TRUE(one.forward(actor("/user/quiet"))); };
    kept.push_back(sender().receive("/user/quiet", forward, on_worker()).value());
    const Send to_entity = [&](const Tell& one) { return is_queued(proxy.tell("key", one)); };
    ASSERT_TRUE(offer("/user/quiet", 0, to_entity));
    world->run_for(5s);

    await_stream(16'384);
    world->run_for(queue_time);
    expect_prompt(to_entity);
    expect_prompt([&](const Tell& one) { return publisher.publish("news", one).has_value(); });
    expect_prompt([this](const Tell& one) { return is_queued(receiver().tell((*world)[1].address, one)); });
}

TEST_F(FairQueues, AStreamToManyRecipientsLeavesRoomForABystanderOfTheSameSize) {
    start();
    for (int i = 0; i < 5000; ++i) ASSERT_TRUE(tell("/user/sink/" + std::to_string(i % 1000), 300));
    ASSERT_TRUE(tell("/user/quiet", 300)) << "it looks like one more recipient of the burst";
    flood(300, 1000);
    world->run_for(queue_time + prompt);
    expect_prompt(plain(), 30, 300);
    expect_no_loss();
}

TEST_F(FairQueues, AStreamThatRepeatsNoRecipientLeavesRoomForAsksAndSmallerTells) {
    start();
    flood(1000, SIZE_MAX);
    world->run_for(queue_time);
    expect_prompt(plain());
    expect_prompt(ask());
    EXPECT_LT((all_sent - all_arrived) * 1000, queue_bytes + queue_bytes / 4);
    expect_no_loss();
}

TEST_F(FairQueues, ABystanderAlsoPassesTheBurstWithWhichAStreamBegins) {
    start();
    fill(1000, 4);
    for (int i = 0; i < 5; ++i) {
        const std::size_t before = all_arrived;
        expect_prompt(plain(), 1);
        EXPECT_LT(all_arrived - before, 150U) << i;
    }
    expect_no_loss();
}

TEST_F(FairQueues, AModestFlowGetsAheadAgainAfterABurstHasPutItIntoTheBacklog) {
    start();
    for (int i = 0; i < 1500; ++i) ASSERT_TRUE(tell("/user/sink/0", 1000));
    for (int i = 0; i < 200; ++i) ASSERT_TRUE(tell("/user/quiet", 1000));
    flood();
    for (int i = 0; i < 300; ++i) {
        tell("/user/quiet");
        world->run_for(10ms);
    }
    expect_prompt(plain());
    expect_no_loss();
}

TEST_F(FairQueues, AFloodALargeTellAndAnAskShareTheLink) {
    start();
    flood();
    world->run_for(queue_time);
    const std::size_t flooded = sent["/user/sink/0"];
    ASSERT_TRUE(tell("/user/file", 300'000));
    ASSERT_TRUE(tell("/user/file"));
    expect_prompt(ask(), 2);
    EXPECT_EQ(arrived["/user/file"], 0U);
    EXPECT_TRUE(has_arrived_within("/user/file", queue_time));
    EXPECT_LT(arrived["/user/sink/0"], flooded);
    expect_no_loss();
}

TEST_F(FairQueues, ALargeTellPassesAStreamOfLargeTells) {
    start();
    await_stream(300'000);
    world->run_for(queue_time);
    ASSERT_TRUE(tell("/user/file", 300'000));
    EXPECT_TRUE(has_arrived_within("/user/file", queue_time / 2));
    expect_no_loss();
}

TEST_F(FairQueues, ARefusedBystanderHearsOfRoomWhileAnAwaitedStreamGoesOn) {
    start();
    for (int i = 0; i < 20; ++i) await_stream(65'536);
    world->run_for(queue_time);
    while (tell("/user/quiet")) continue;
    bool has_room = false;
    ASSERT_TRUE(sender().route(peer()).when_room({.target_path = "/user/quiet"}, [&] { has_room = true; }));
    ASSERT_TRUE(world->run_until([&] { return has_room; }, queue_time));
    EXPECT_TRUE(tell("/user/quiet"));
    expect_no_loss();
}

TEST_F(FairQueues, TheStreamItselfStillGetsFull) {
    start();
    fill();
    EXPECT_LT(all_sent * 1000, queue_bytes + queue_bytes / 16);
    EXPECT_GT(all_sent * 1100, queue_bytes);
}

TEST_F(FairQueues, ActOnTellsThatPrecedeTheHandshake) {
    waits_for_cluster = false;
    start();
    fill();
    ASSERT_TRUE(tell("/user/quiet"));
    ASSERT_TRUE(has_arrived_within("/user/quiet", 10s));
    EXPECT_LT(all_arrived, all_sent / 4);
}

TEST_F(FairQueues, AllSpellingsOfAPathKeepOneOrder) {
    start();
    for (int i = 0; i < 1000; ++i) ASSERT_TRUE(tell("/user/sink/0", 1000));
    const ActorAddress named =
        ActorAddress::of_incarnation(receiver().unique_address(), "/user/sink/0").value();
    for (const std::string_view spelling : {named.path(), named.text()})
        ASSERT_TRUE(offer("/user/sink/0", 0, [&](Tell one) {
            one.target_path = spelling;
            return plain()(one);
        }));
    expect_one_order_behind_fragmented_tells();
    expect_no_loss();
}

class SeededFairQueues : public FairQueues, public testing::WithParamInterface<unsigned> {};
INSTANTIATE_TEST_SUITE_P(Seeds, SeededFairQueues, testing::Range(1U, 21U), testing::PrintToStringParamName());

/// The names are interned in the backlog, and spelled out in front of it.
TEST_P(SeededFairQueues, RandomTrafficKeepsEachRecipientsOrderAcrossReconnects) {
    std::mt19937 random{GetParam()};
    association_bytes_max = queue_bytes >> random() % 6;
    const std::size_t steps_per_awaited_tell = 2 + random() % 19;
    start();
    std::vector<Send> ways = ways_to_tell();
    for (std::size_t spelling = 1; spelling < spellings; ++spelling)
        ways.push_back(spelled(spelling, plain()));
    for (int step = 0; step < 1500; ++step) {
        const std::size_t recipients = 1 + random() % 40;
        const std::string path = "/user/" + std::to_string(random() % recipients);
        const std::size_t bytes = random() % 100 == 0 ? 280'000 : std::size_t{20} << random() % 12;
        const std::size_t burst = bytes < 3000 && random() % 10 == 0 ? random() % 150 : 1;
        for (std::size_t i = 0; i < burst; ++i) offer(path, bytes, ways[random() % ways.size()]);
        if (random() % steps_per_awaited_tell == 0)
            offer(path, bytes, spelled(random() % spellings, awaited()));
        if (random() % 200 == 0) world->reset_connections(0, 1);
        world->run_for(random() % 300 == 0 ? queue_time : 1ms * static_cast<int>(random() % 6));
    }
    expect_no_loss();
}

} // namespace
} // namespace muster::test

// SPDX-License-Identifier: Apache-2.0
/// Delivery::forward, and replies from a sink.
#include "node/messaging/common/via_path.hpp"
#include "node_pair.hpp"
#include <gmock/gmock.h>

namespace muster::test {
namespace {

using testing::HasSubstr;

class Forwarding : public NodePair {
public:
    Registration forwards(std::size_t at, const ActorAddress& to) {
        const auto handler = [this, to](const Delivery& delivery) { outcome = delivery.forward(to); };
        return node(at).receive(path, handler).value();
    }
    Registration answers(std::size_t at) {
        return node(at).receive(path, [](const Delivery& delivery) { delivery.reply(text("done")); }).value();
    }
    /// Node `from` asks node 1.
    result<Answer> answer_for(std::size_t from) {
        auto answer = std::make_shared<std::optional<result<Answer>>>();
        node(from).async_ask(worker(1), text("?"), 5s,
                             [answer](result<Answer> got) { *answer = std::move(got); });
        world.run_until([&] { return answer->has_value(); });
        return answer->value();
    }
    /// Starts a node that joins nobody.
    std::size_t start_non_member() {
        world.add_host();
        RemoteAdapterConfig config = world.config(world.hosts.size() - 1);
        config.daemon.cluster.seed_nodes.clear();
        world.start(world.hosts.size() - 1, std::move(config));
        return world.hosts.size() - 1;
    }
    ActorAddress client(std::size_t at) { return world[at].node->actor("/user/client"); }
    result<void> outcome;
};

TEST_F(Forwarding, KeepsSenderContentAndOrderWhileFromIsTheForwarder) {
    start({}, 3);
    const auto proxy = forwards(1, worker(2));
    std::vector<std::string> got;
    const auto check = [&](const Delivery& delivery) {
        got.emplace_back(delivery.text());
        EXPECT_EQ(delivery.sender(), client(0));
        EXPECT_EQ(*delivery.from(), world[1].unique_address());
        EXPECT_EQ(delivery.manifest(), "order");
        EXPECT_EQ(Slice{delivery.trace_context()}.text(), "trace");
        EXPECT_FALSE(delivery.is_question());
        delivery.reply(text("done"));
    };
    const auto target = node(2).receive(path, check).value();
    std::vector<UniqueAddress> repliers;
    const auto note = [&](const Delivery& reply) { repliers.push_back(*reply.from()); };
    const auto sender = node(0).receive("/user/client", note).value();
    const ActorAddress from = client(0);
    for (const char* body : {"1", "2", "3"})
        node(0).tell(worker(1), {.manifest = "order",
                                 .payload = payload_of(body),
                                 .sender_path = from.text(),
                                 .trace_context = payload_of("trace")});
    ASSERT_TRUE(world.run_until([&] { return repliers.size() == 3; }));
    EXPECT_EQ(got, (std::vector<std::string>{"1", "2", "3"}));
    EXPECT_EQ(repliers.back(), world[2].unique_address());
    EXPECT_EQ(metric(1, "node.forwards"), 3);
}

TEST_F(Forwarding, ATellWithoutASenderHasNoneAfterwards) {
    start();
    const auto proxy = forwards(1, worker(0));
    std::optional<TellResult> replied;
    const auto check = [&](const Delivery& delivery) {
        EXPECT_TRUE(delivery.sender().is_nobody());
        replied = delivery.reply(text("done"));
    };
    const auto target = node(0).receive(path, check).value();
    tell(0, 1, 1);
    ASSERT_TRUE(world.run_until([&] { return replied.has_value(); }));
    EXPECT_EQ(replied, TellResult::NoRoute);
}

TEST_F(Forwarding, TheLastNodeOfAChainAnswersTheAsk) {
    start({}, 4);
    const std::array handlers{forwards(1, worker(2)), forwards(2, worker(3)), answers(3)};
    const auto answer = answer_for(0);
    ASSERT_TRUE(answer) << answer.error().message();
    EXPECT_EQ(answer->payload.text(), "done");
    EXPECT_EQ(answer->from, world[3].unique_address());
}

TEST_F(Forwarding, AMailboxUnderAPrefixAnswersLaterThroughTheSender) {
    start({}, 3);
    const auto proxy = forwards(1, worker(2));
    const auto later = [&](const Delivery& delivery) {
        EXPECT_EQ(delivery.path(), path);
        EXPECT_TRUE(delivery.is_question());
        node(2).async_reply(delivery.sender(), text("done"), 1s, replies.token());
    };
    const MailboxOptions mailbox{.executor = world[2].runtime->executor()};
    const auto target = node(2).receive_prefix("/user/", later, mailbox).value();
    EXPECT_TRUE(answer_for(0));
}

TEST_F(Forwarding, TheThirdNodeFailsTheAskWithItsCause) {
    start({}, 3);
    const auto proxy = forwards(1, worker(2));
    const auto target =
        node(2).receive(path, [](const Delivery&) { throw std::runtime_error("no funds"); }).value();
    EXPECT_THAT(answer_for(0).error().message(), HasSubstr("no funds"));
}

TEST_F(Forwarding, ALoopEndsAtTheHopLimitAsADeadLetter) {
    start({}, 3);
    const std::array handlers{forwards(1, worker(2)), forwards(2, worker(1))};
    std::vector<std::string> dead;
    node(1).dispatcher().on_dead_letter([&](const Delivery& lost) { dead.emplace_back(lost.text()); });
    const auto answer = answer_for(0);
    EXPECT_EQ(answer.error().code, Errc::limit_reached);
    EXPECT_THAT(answer.error().message(), HasSubstr("16 hops"));
    tell(0, 1, 1);
    world.network.run_for(2s);
    EXPECT_EQ(dead, (std::vector<std::string>{"?", "0"}));
    EXPECT_EQ(metric(1, "node.forwards") + metric(2, "node.forwards"), 2 * 16);
    EXPECT_EQ(metric(1, "node.forwards.dropped.hop_limit"), 2);
}

TEST_F(Forwarding, IsRefusedToAndByNonMembers) {
    start();
    const std::size_t outside = start_non_member();
    const std::array handlers{forwards(1, worker(outside)), forwards(outside, worker(0))};
    EXPECT_THAT(answer_for(0).error().message(), HasSubstr("no member has that address"));
    EXPECT_EQ(outcome.error().code, Errc::not_found);
    ask(0, outside);
    ASSERT_TRUE(wait_for(asks, 1));
    EXPECT_THAT(asks.last_error, HasSubstr("only members may forward"));
    EXPECT_EQ(outcome.error().code, Errc::permission_denied);
    EXPECT_EQ(metric(outside, "node.forwards.dropped.failed"), 1);
}

TEST_F(Forwarding, ADroppedTellIsLoggedWhereasAnAskFailsAtItsSender) {
    start();
    const auto proxy = forwards(1, worker(start_non_member()));
    const auto logged = [this] {
        return std::ranges::count(world[1].log->records(), "node.forward.dropped", &LogRecord::code);
    };
    EXPECT_FALSE(answer_for(0));
    EXPECT_EQ(logged(), 0);

    tell(0, 1, 1);
    world.network.run_for(2s);
    EXPECT_EQ(logged(), 1);
    EXPECT_EQ(metric(1, "node.forwards.dropped.failed"), 2);
}

TEST_F(Forwarding, ANonMemberCanNeitherNameAnotherSenderNorUseTheRelay) {
    start();
    const std::size_t outside = start_non_member();
    ActorAddress sender;
    const auto target = node(1).receive(path, [&](const Delivery& got) { sender = got.sender(); }).value();
    const std::string via = "/temp/ask/via/1/" + client(0).to_string();
    const std::string claim = world.address_of(outside).to_string() + via;
    node(outside).tell(worker(1), {.sender_path = claim});
    node(outside).tell(world.address_of(1), {.target_path = via});
    world.network.run_for(2s);
    EXPECT_EQ(sender.node(), world.address_of(outside));
    EXPECT_EQ(metric(1, "node.tells.dropped.no_sink"), 1);
    EXPECT_EQ(metric(1, "node.forwards"), 0);
}

TEST_F(Forwarding, TheSenderOfAViaPathIsDecidedAnewForEachTell) {
    start();
    std::vector<ActorAddress> senders;
    const auto record = [&](const Delivery& got) {
        senders.push_back(Delivery{got.raw(), got.path(), nullptr}.sender()); // knows no members
        senders.push_back(got.sender());
    };
    const auto target = node(1).receive(path, record).value();
    const std::string claim = world.address_of(0).to_string() + "/temp/ask/via/1/" + client(1).to_string();
    node(0).tell(worker(1), {.sender_path = claim});
    world.network.run_for(2s);
    EXPECT_EQ(senders, (std::vector{ActorAddress::parse(claim).value(), client(1)}));
}

TEST_F(Forwarding, ANonMemberCannotAnswerAForwardedAsk) {
    start();
    const std::size_t outside = start_non_member();
    const auto leak = [&](const Delivery& delivery) {
        const std::uint64_t number = wire::ask_number(delivery.sender().path()).value();
        const std::string target = "/temp/ask/" + std::to_string(number | forwarded_ask_bit);
        node(outside).tell(world.address_of(0), {.target_path = target});
    };
    const auto handler = node(1).receive(path, leak).value();
    EXPECT_EQ(answer_for(0).error().code, Errc::timed_out);
    EXPECT_EQ(metric(0, "node.asks.answers.unexpected"), 1);
}

TEST_F(Forwarding, TheAnswerToANonMemberGoesThroughTheAskedNode) {
    start();
    const std::size_t outside = start_non_member();
    const std::array handlers{forwards(1, worker(0)), answers(0)};
    const auto answer = answer_for(outside);
    ASSERT_TRUE(answer) << answer.error().message();
    EXPECT_EQ(answer->from, world[1].unique_address());
}

TEST_F(Forwarding, ARecipientThatRepliesToTheLiteralSenderReachesTheAsker) {
    start({}, 3);
    const auto as_released = [&](const Delivery& delivery) {
        node(2).tell(ActorAddress::parse(delivery.raw().sender_path.value()).value(), text("done"));
    };
    const std::array handlers{forwards(1, worker(2)), node(2).receive(path, as_released).value()};
    const auto answer = answer_for(0);
    ASSERT_TRUE(answer) << answer.error().message();
    EXPECT_EQ(answer->payload.text(), "done");
}

TEST_F(Forwarding, ASinkRepliesThroughADelivery) {
    struct Echo final : RemoteMessageSink {
        void deliver(std::string_view, std::string_view, const Slice&,
                     std::optional<std::string_view>) override {}
        void deliver_batch(std::span<const ReceivedTell> tells) override {
            for (const ReceivedTell& tell : tells) {
                const Delivery delivery = Delivery::of(tell);
                delivery.reply(text(delivery.path()));
            }
        }
    };
    start({}, 1);
    world.add_host();
    RemoteAdapterConfig config = world.config(1);
    config.daemon.sbr.reset();
    world.start(1, config, std::make_shared<Echo>());
    const auto answer = answer_for(0);
    ASSERT_TRUE(answer) << answer.error().message();
    EXPECT_EQ(answer->payload.text(), path);

    const UniqueAddress peer = world[0].unique_address();
    const ReceivedTell outside{.sender_path = "/user/client", .from = &peer};
    EXPECT_EQ(Delivery::of(outside).reply(text("done")), TellResult::NoRoute);
}

TEST(ViaPath, AwaitsAnAnswerOnlyIfTheOriginalSendersWholePathIsThatOfAnAsk) {
    const std::string hop = "/temp/ask/via/0/akka.tcp://test@a:1";
    EXPECT_TRUE(awaits_answer(hop + "/temp/ask/7"));
    EXPECT_TRUE(awaits_answer("/temp/ask/via/1/akka.tcp://test@b:1" + hop + "/temp/ask/7"));
    EXPECT_FALSE(awaits_answer(hop + "/user/x/temp/ask/7"));
}

} // namespace
} // namespace muster::test

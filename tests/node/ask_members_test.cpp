// SPDX-License-Identifier: Apache-2.0
/// async_ask_members(), with bytes and with values.
#include "node_pair.hpp"
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/bind_executor.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/deferred.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/asio/use_future.hpp>
#include <muster/runtime.hpp>

namespace muster::test {
namespace {

/// Three members, of which 1 and 2 have the role "store". Each appends its number to what it is asked.
class AskMembers : public NodePair {
public:
    /// By node: its reply, or the name of its error.
    using ByNode = std::map<std::size_t, std::string>;

    void SetUp() override {
        for (std::size_t i = 0; i < 3; ++i) world.add_host();
        for (std::size_t i = 0; i < 3; ++i) {
            RemoteAdapterConfig config = world.config(i);
            config.daemon.workers = 1;
            if (i != 0) config.daemon.cluster.roles = {"store"};
            world.start(i, std::move(config), nullptr); // a sink would take the asks that have no handler
        }
        ASSERT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
        for (std::size_t i = 0; i < 3; ++i) {
            const auto echo = [i](const Delivery& ask) {
                ask.reply(text(std::string{ask.text()} + std::to_string(i)));
            };
            handlers.push_back(node(i).receive(path, echo).value());
        }
    }
    void serve(std::size_t at, Dispatcher::Handler handler) {
        handlers[at].end();
        handlers[at] = node(at).receive(path, std::move(handler)).value();
    }
    void never_reply(std::size_t at) {
        serve(at, [](const Delivery&) {});
    }

    static std::string text_of(const Answer& answer) { return std::string{answer.payload.text()}; }
    static std::string text_of(const TextValue& value) { return value.text; }
    static std::string error(Errc code) { return std::string{to_string(code)}; }
    template <class Reply>
    void note(const result<MemberReplies<Reply>>& outcome) {
        ++completions;
        if (!outcome) {
            failure = outcome.error().code;
            return;
        }
        for (const MemberReply<Reply>& one : *outcome) {
            order.push_back(one.member);
            for (std::size_t i = 0; i < 3; ++i)
                if (one.member.address() == world.address_of(i))
                    got[i] = one.reply ? text_of(*one.reply) : error(one.reply.error().code);
        }
    }
    auto token() {
        return [this](const auto& outcome) { note(outcome); };
    }
    /// How long the operation took.
    Duration wait() {
        const Instant began = world.network.now();
        const std::size_t before = completions;
        EXPECT_TRUE(world.run_until([&] { return completions > before; }));
        return world.network.now() - began;
    }

    std::vector<Registration> handlers;
    std::size_t completions = 0;
    std::optional<Errc> failure;
    ByNode got;
    std::vector<UniqueAddress> order;
};

TEST_F(AskMembers, ReturnsTheReplyOfEachMemberOldestFirstAsSoonAsAllAreThere) {
    node(2).async_ask_members(path, text("a"), 30s, token());
    EXPECT_LT(wait(), 1s);
    EXPECT_EQ(got, (ByNode{{0, "a0"}, {1, "a1"}, {2, "a2"}}));
    std::vector<UniqueAddress> by_age;
    for (const Member& member : node(2).snapshot().up_members()) by_age.push_back(member.unique_address());
    EXPECT_EQ(order, by_age);
}

TEST_F(AskMembers, AsksOnlyTheMembersOfTheRole) {
    node(0).async_ask_members(path, text("a"), 30s, "store", token());
    wait();
    EXPECT_EQ(got, (ByNode{{1, "a1"}, {2, "a2"}}));
}

TEST_F(AskMembers, SucceedsWithNoEntryWithoutMembersButNotInsideTheCall) {
    node(0).async_ask_members(path, text("a"), 30s, "absent", token());
    EXPECT_EQ(completions, 0U);
    EXPECT_LT(wait(), 1s);
    EXPECT_EQ(failure, std::nullopt);
    EXPECT_TRUE(order.empty());
}

TEST_F(AskMembers, FailsOnANodeThatHasNotJoinedYet) {
    world.add_host();
    world.start(3, world.config(3), nullptr);
    node(3).async_ask_members(path, text("a"), 30s, token());
    wait();
    EXPECT_EQ(failure, Errc::unreachable);
}

TEST_F(AskMembers, RefusesABadPath) {
    node(0).async_ask_members("no slash", text("a"), 30s, token());
    wait();
    EXPECT_EQ(failure, Errc::invalid_argument);
}

TEST_F(AskMembers, AMemberWithoutAHandlerFailsOnlyItsEntry) {
    handlers[1].end();
    node(0).async_ask_members(path, text("a"), 30s, token());
    EXPECT_LT(wait(), 1s);
    EXPECT_EQ(got, (ByNode{{0, "a0"}, {1, error(Errc::not_found)}, {2, "a2"}}));
}

TEST_F(AskMembers, WaitsForASlowMember) {
    Responder kept;
    serve(1, [&kept](const Delivery& ask) { kept = ask.responder(); });
    node(0).async_ask_members(path, text("a"), 30s, token());
    world.network.run_for(5s);
    EXPECT_EQ(completions, 0U);
    kept.reply(text("late"));
    wait();
    EXPECT_EQ(got, (ByNode{{0, "a0"}, {1, "late"}, {2, "a2"}}));
}

TEST_F(AskMembers, ASilentAndADeadMemberShareOneTimeout) {
    never_reply(1);
    handlers[2].end();
    cut(0, 2); // no reset tells of its end
    world[2].kill();
    node(0).async_ask_members(path, text("a"), 2s, token());
    const Duration took = wait();
    EXPECT_GE(took, 2s);
    EXPECT_LT(took, 2100ms);
    EXPECT_EQ(got, (ByNode{{0, "a0"}, {1, error(Errc::timed_out)}, {2, error(Errc::timed_out)}}));
}

TEST_F(AskMembers, ACancellationCompletesItOnce) {
    never_reply(1);
    boost::asio::cancellation_signal signal;
    node(0).async_ask_members(path, text("a"), 30s,
                              boost::asio::bind_cancellation_slot(signal.slot(), token()));
    world.network.run_for(1s);
    signal.emit(boost::asio::cancellation_type::terminal);
    EXPECT_LT(wait(), 1s);
    EXPECT_EQ(failure, Errc::cancelled);
    world.network.run_for(40s);
    EXPECT_EQ(completions, 1U);
    EXPECT_EQ(metric(0, "node.asks.timed_out"), 0);
}

TEST_F(AskMembers, KeepsTheRepliesSoFarWhenItsNodeEndsAndFailsAfterwards) {
    never_reply(1);
    node(0).async_ask_members(path, text("a"), 1h, token());
    world.network.run_for(1s);
    node(0).shutdown();
    wait();
    EXPECT_EQ(got[0], "a0");
    EXPECT_EQ(got[1], error(Errc::closed));
    EXPECT_EQ(got[2], "a2");

    ASSERT_TRUE(world.run_until([&] { return world[0].stopped.has_value(); }));
    node(0).async_ask_members(path, text("a"), 1h, token());
    wait();
    EXPECT_EQ(failure, Errc::closed);
}

TEST_F(AskMembers, CompletesOnTheCallersExecutorWhenTheRuntimeIsDestroyed) {
    never_reply(1);
    node(0).async_ask_members(path, text("a"), 1h, boost::asio::bind_executor(*context, token()));
    world.network.run_for(1s);
    handlers[0].end();
    world[0].destroy_runtime();
    poll();
    EXPECT_EQ(got, (ByNode{{0, "a0"}, {1, error(Errc::closed)}, {2, "a2"}}));

    node(0).async_ask_members(path, text("a"), 1h, boost::asio::bind_executor(*context, token()));
    poll();
    EXPECT_EQ(failure, Errc::closed);
}

TEST_F(AskMembers, ADeferredOperationOwnsItsArguments) {
    const std::string large(16 * kib, 'a');
    std::string own_path = path, role = "store", payload = large;
    auto later = node(0).async_ask_members(own_path, {.manifest = "text", .payload = payload_of(payload)},
                                           30s, role, boost::asio::deferred);
    for (std::string* argument : {&own_path, &role, &payload}) std::ranges::fill(*argument, 'x');
    std::move(later)(token());
    wait();
    EXPECT_EQ(got, (ByNode{{1, large + '1'}, {2, large + '2'}}));
}

TEST_F(AskMembers, ACoroutineOnAWorkerResumesThere) {
    net::Runtime& loop = *node(0).workers()[0];
    const auto ask_all = [&]() -> boost::asio::awaitable<void> {
        const Tell question = text("a");
        const auto outcome =
            co_await node(0).async_ask_members(path, question, 30s, boost::asio::use_awaitable);
        EXPECT_TRUE(loop.in_runtime_thread());
        note(outcome);
    };
    boost::asio::co_spawn(loop.executor(), ask_all, log_uncaught);
    wait();
    EXPECT_EQ(got, (ByNode{{0, "a0"}, {1, "a1"}, {2, "a2"}}));
}

TEST(AskMembersOnThreads, AnyThreadMayWaitForAFuture) {
    const auto runtime = make_runtime(Backend::Epoll).value();
    Node node = start_node(*runtime, "test", "127.0.0.1:0").value();
    const auto echo = [](const Delivery& ask) { ask.reply(text(ask.text())); };
    const Registration handler = node.receive("/user/echo", echo).value();
    runtime->start_thread();
    node.async_up(boost::asio::use_future).get().value();

    const auto replies =
        node.async_ask_members("/user/echo", text("a"), 1h, boost::asio::use_future).get().value();
    ASSERT_EQ(replies.size(), 1U);
    EXPECT_EQ(replies[0].member, node.unique_address());
    EXPECT_EQ(replies[0].reply.value().payload.text(), "a");
}

TEST_F(AskMembers, DecodesEachReplyByItself) {
    handlers.clear();
    const auto echo = [](const TextValue& value) { return TextValue{value.text + '!'}; };
    handlers.push_back(typed(0).receive<TextValue>(path, echo).value());
    const auto count = [](const TextValue& value) { return static_cast<int>(value.text.size()); };
    const auto codec = std::make_shared<wire::Codec>();
    codec->add<TextValue>("text-value").value();
    codec->add<int>("number").value();
    handlers.push_back(TypedNode{node(1), codec}.receive<TextValue>(path, count).value());
    TypedNode{node(0), codec}.async_ask_members<TextValue>(path, TextValue{"a"}, 30s, token());
    wait();
    EXPECT_EQ(got, (ByNode{{0, "a!"}, {1, error(Errc::mismatch)}, {2, error(Errc::not_found)}}));
}

TEST_F(AskMembers, ACoroutineAsksTheMembersOfARoleWithAValue) {
    handlers.clear();
    const auto echo = [](const TextValue& value) { return TextValue{value.text + '!'}; };
    for (std::size_t i = 0; i < 3; ++i) handlers.push_back(typed(i).receive<TextValue>(path, echo).value());
    const auto ask_all = [&]() -> boost::asio::awaitable<void> {
        TypedNode client = typed(0);
        const TextValue question{"a"};
        const auto outcome = co_await client.async_ask_members<TextValue>(path, question, 30s, "store",
                                                                          boost::asio::use_awaitable);
        note(outcome);
    };
    boost::asio::co_spawn(node(0).runtime().executor(), ask_all, log_uncaught);
    wait();
    EXPECT_EQ(got, (ByNode{{1, "a!"}, {2, "a!"}}));
}

TEST_F(AskMembers, AValueThatCannotBeEncodedFailsTheWholeOperation) {
    typed(0).async_ask_members<TextValue>(path, 0.5, 30s, token());
    wait();
    EXPECT_EQ(failure, Errc::not_found);
    EXPECT_EQ(metric(0, "node.asks"), 0);
}

TEST_F(AskMembers, AnAskWithAValueCanBeCancelled) {
    never_reply(1);
    boost::asio::cancellation_signal signal;
    typed(0).async_ask_members<TextValue>(path, TextValue{"a"}, 30s,
                                          boost::asio::bind_cancellation_slot(signal.slot(), token()));
    signal.emit(boost::asio::cancellation_type::terminal);
    EXPECT_LT(wait(), 1s);
    EXPECT_EQ(failure, Errc::cancelled);
}

} // namespace
} // namespace muster::test

// SPDX-License-Identifier: Apache-2.0
/// TypedNode: several types on a path, trace contexts and reused memory. Also async_tell to an ActorAddress.
#include "../wire/evolving_types.hpp"
#include "node_pair.hpp"
#include <boost/asio/bind_executor.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/deferred.hpp>
#include <boost/asio/detached.hpp>
#include <gmock/gmock.h>
#include <set>
#ifdef MUSTER_ADDRESS_SANITIZER
#include <sanitizer/asan_interface.h>
#endif

namespace muster::test {
namespace {

struct MaybeNoted {
    bool has_note = false;
    std::string note = "none";
    template <class Archive>
    void serialize(Archive& archive, unsigned /*version*/) {
        archive& has_note;
        if (has_note) archive& note;
    }
};
template <class Field>
struct WithField {
    int before = 0;
    Field field;
    std::string after;
};
struct NamedGreeting {
    static constexpr auto manifest = "greeting";
    std::string text;
};
struct TreeValue {
    std::vector<TreeValue> children;
};

static_assert(detail::PlainValue<MaybeNoted>::value);
static_assert(detail::PlainValue<WithField<std::vector<MaybeNoted>>>::value);
static_assert(detail::PlainValue<WithField<std::array<double, 100>>>::value);
static_assert(!detail::PlainValue<WithField<std::vector<std::unique_ptr<int>>>>::value);
static_assert(!detail::PlainValue<WithField<WithField<std::shared_ptr<int>>>>::value);
static_assert(!detail::PlainValue<WithField<std::optional<std::vector<std::unique_ptr<int>>>>>::value);
static_assert(!detail::PlainValue<WithField<std::chrono::system_clock::time_point>>::value);
static_assert(!detail::PlainValue<TreeValue>::value);

class TypedTells : public NodePair {
public:
    TypedNode values(std::size_t at) {
        auto codec = std::make_shared<wire::Codec>();
        codec->add<TextValue>("text-value").value();
        codec->add<MaybeNoted>("maybe-noted").value();
        codec->add<int>("number").value();
        return {node(at), codec};
    }
    using Texts = std::vector<std::string>;
    bool received(std::size_t count) {
        return world.run_until([&] { return got.size() == count; });
    }
    Texts got;
};

TEST_F(TypedTells, TryTellSucceedsExactlyForTheTellsThatArrive) {
    start(small_queues);
    const auto keep = [&](const TextValue&, const Delivery& tell) {
        got.push_back(tell.sender().to_string());
    };
    const auto actor = values(1).receive<TextValue>(path, keep).value();
    const TypedNode client = values(0);
    std::size_t queued = 0;
    for (int i = 0; i < 2000; ++i) {
        const result<void> sent = client.try_tell(worker(1), TextValue{std::string(kib, 'x')}, worker(0));
        queued += sent ? 1 : 0;
        ASSERT_TRUE(sent || sent.error() == Errc::limit_reached);
    }
    world.network.run_for(5s);
    EXPECT_LT(queued, 2000U);
    EXPECT_EQ(got, Texts(queued, worker(0).to_string()));

    const Error no_route = client.try_tell(ActorAddress::parse("p://other@h:1/a").value(), 1).error();
    EXPECT_THAT(no_route.message(), testing::HasSubstr("p://other@h:1/a"));
    EXPECT_EQ(no_route, Errc::not_found);
    EXPECT_EQ(client.try_tell(worker(1), 1.5).error(), Errc::not_found);
}

TEST_F(TypedTells, NeedNoCodecForAStructWithAManifest) {
    start();
    const auto greet = [&](const NamedGreeting& from) {
        got.push_back(from.text);
        return NamedGreeting{"hello " + from.text};
    };
    const auto actor = TypedNode{node(1)}.receive<NamedGreeting>(path, greet).value();
    TypedNode client{node(0)};
    client.async_ask<NamedGreeting>(
        worker(1), NamedGreeting{"Ada"}, 1s,
        [&](const result<NamedGreeting>& reply) { got.push_back(reply.value().text); });
    ASSERT_TRUE(received(2));
    client.try_tell(worker(1), NamedGreeting{"Bob"}).value();
    ASSERT_TRUE(received(3));
    EXPECT_EQ(got, (Texts{"Ada", "hello Ada", "Bob"}));
}

TEST_F(TypedTells, OnePathTakesSeveralTypesAndFailsAsksOfOthers) {
    start();
    auto handler =
        values(1).handler_for<TextValue, int>([&](const TextValue& value) { got.push_back(value.text); },
                                              [](int number, const Delivery&) { return number + 1; });
    const auto actor = node(1).receive(path, std::move(handler).value()).value();
    TypedNode client = values(0);
    client.try_tell(worker(1), TextValue{"text"}).value();
    client.async_ask<int>(worker(1), 41, 1s,
                          [&](const result<int>& n) { got.push_back(std::to_string(n.value())); });
    client.async_ask<int>(worker(1), MaybeNoted{}, 1s, asks.token());
    ASSERT_TRUE(wait_for(asks, 1));
    EXPECT_EQ(got, (Texts{"text", "42"}));
    EXPECT_THAT(asks.last_error, testing::HasSubstr("maybe-noted"));
}

TEST_F(TypedTells, AHandlerNeedsRegisteredAndDistinctTypes) {
    start({}, 1);
    const auto ignore = [](const auto&) {};
    EXPECT_EQ((values(0).handler_for<int, double>(ignore, ignore).error().code), Errc::not_found);
    EXPECT_EQ((values(0).handler_for<int, int>(ignore, ignore).error().code), Errc::invalid_argument);
}

TEST_F(TypedTells, CarryATraceContext) {
    start();
    const auto note = [&](int, const Delivery& delivery) {
        got.emplace_back(Slice{delivery.trace_context()}.text());
        return 0;
    };
    const auto actor = values(1).receive<int>(path, note).value();
    const TypedNode client = values(0);
    client.with_trace_context(payload_of("tell")).try_tell(worker(1), 1).value();
    client.with_trace_context(payload_of("ask")).async_ask<int>(worker(1), 2, 1s, asks.token());
    client.try_tell(worker(1), 3).value();
    ASSERT_TRUE(received(3));
    EXPECT_EQ(got, (Texts{"tell", "ask", ""}));
}

TEST_F(TypedTells, AValueHoldsNothingOfTheOneBefore) {
    start();
    const auto actor =
        values(1).receive<MaybeNoted>(path, [&](const MaybeNoted& v) { got.push_back(v.note); }).value();
    const std::string large(100 * kib, 'x');
    for (const MaybeNoted& value : {MaybeNoted{true, "secret"}, MaybeNoted{}, MaybeNoted{true, large}})
        values(0).try_tell(worker(1), value).value();
    ASSERT_TRUE(received(3));
    EXPECT_EQ(got, (Texts{"secret", "none", large}));
}

#ifdef MUSTER_ADDRESS_SANITIZER
struct UnnumberedOrder {
    static constexpr auto manifest = "numbered-order";
    std::string item;
};
struct NumberedOrder {
    static constexpr auto manifest = "numbered-order";
    static inline long last_id = 0;
    std::string item;
    long id = ++last_id;
};
static_assert(detail::PlainValue<NumberedOrder>::value);

TEST_F(TypedTells, EachMessageOfAnOlderReleaseComputesTheInitialValueOfAnAppendedField) {
    start();
    const auto note = [&](const NumberedOrder& order) { got.push_back(std::to_string(order.id)); };
    const auto note_later = [&](const NumberedOrder& order) -> boost::asio::awaitable<void> {
        note(order);
        co_return;
    };
    const auto expect_distinct_ids = [&](const auto& handler) {
        got.clear();
        const auto actor = TypedNode{node(1)}.receive<NumberedOrder>(path, handler).value();
        for (int i = 0; i < 20; ++i) TypedNode{node(0)}.try_tell(worker(1), UnnumberedOrder{"tea"}).value();
        ASSERT_TRUE(received(20));
        EXPECT_EQ(std::set<std::string>(got.begin(), got.end()).size(), 20U);
    };
    expect_distinct_ids(note);
    expect_distinct_ids(note_later);
}

TEST_F(TypedTells, AReferenceThatOutlivesItsHandlerIsReportedByAsan) {
    start();
    std::vector<const void*> kept;
    const auto keep = [&](const auto& value) { kept.push_back(&value); };
    const auto actor =
        node(1).receive(path, values(1).handler_for<TextValue, int>(keep, keep).value()).value();
    values(0).try_tell(worker(1), TextValue{"text"}).value();
    values(0).try_tell(worker(1), 1).value();
    ASSERT_TRUE(world.run_until([&] { return kept.size() == 2; }));
    for (const void* value : kept) EXPECT_TRUE(__asan_address_is_poisoned(value));
}
#endif

TEST_F(TypedTells, NodesOfTwoReleasesAskEachOtherWithAnAppendedField) {
    using Old = evolving::Item<0>;
    using New = evolving::Item<1>;
    start();
    const auto old_types = std::make_shared<wire::Codec>();
    const auto new_types = std::make_shared<wire::Codec>();
    old_types->add<Old>("item").value();
    new_types->add<New>("item").value();
    TypedNode old_node{node(0), old_types};
    TypedNode new_node{node(1), new_types};
    const auto note = [&](const auto& item) {
        got.push_back(std::to_string(item.id) + " " + item.name);
        return item;
    };
    const auto old_actor = old_node.receive<Old>(path, note).value();
    const auto new_actor = new_node.receive<New>(path, note).value();

    new_node.async_ask<New>(worker(0), New{1, "axe"}, 1s, [&](const result<New>& r) { note(r.value()); });
    ASSERT_TRUE(received(2));
    new_node.try_tell(worker(1), New{2, "bow"}).value();
    ASSERT_TRUE(received(3));
    old_node.async_ask<Old>(worker(1), Old{3}, 1s, [&](const result<Old>& r) { note(r.value()); });
    ASSERT_TRUE(received(5));
    EXPECT_EQ(got, (Texts{"1 unnamed", "1 unnamed", "2 bow", "3 unnamed", "3 unnamed"}));
}

TEST_F(TypedTells, ADeferredAskKeepsItsValueAndCompletesOnTheTokensExecutor) {
    start();
    const auto actor =
        values(1).receive<TextValue>(path, [](const TextValue& value) { return value; }).value();
    TypedNode client = values(0);
    auto later = [&] {
        const TextValue first{"first"};
        return client.async_ask<TextValue>(worker(1), first, 5s, boost::asio::deferred);
    }();
    client.try_tell(worker(1), TextValue{"other"}).value();
    const auto note = [&](const result<TextValue>& echo) { got.push_back(echo.value().text); };
    std::move(later)(boost::asio::bind_executor(context->get_executor(), note));
    world.network.run_for(1s);
    EXPECT_EQ(got, Texts{});
    poll();
    EXPECT_EQ(got, Texts{"first"});
}

TEST_F(TypedTells, AsyncTellTakesAnActorAddressAndWaitsForRoom) {
    start(small_queues);
    const auto actor =
        node(1).receive(path, [&](const Delivery& got_one) { got.emplace_back(got_one.path()); }).value();
    const std::string body(32 * kib, 'x');
    for (int i = 0; i < 20; ++i) node(0).async_tell(worker(1), text(body), replies.token());
    ASSERT_TRUE(received(20));
    EXPECT_EQ(replies.succeeded, 20U);
    node(0).async_tell(ActorAddress{}, text(body), replies.token());
    ASSERT_TRUE(wait_for(replies, 21));
    EXPECT_EQ(replies.errors[Errc::invalid_argument], 1U);
}

TEST_F(TypedTells, AsyncTellOfValuesWaitsForRoomAndKeepsTheirOrder) {
    start(small_queues);
    const auto actor =
        values(1).receive<TextValue>(path, [&](const TextValue& v) { got.push_back(v.text); }).value();
    const TypedNode client = values(0);
    Texts sent;
    cut(0, 1);
    for (char letter = 'a'; letter <= 'z'; ++letter)
        client.async_tell(worker(1), TextValue{sent.emplace_back(20 * kib, letter)}, replies.token());
    EXPECT_FALSE(wait_for(replies, sent.size(), 1s));
    world.heal();
    ASSERT_TRUE(received(sent.size()));
    EXPECT_TRUE(got == sent);
    EXPECT_EQ(replies.succeeded, sent.size());
}

TEST_F(TypedTells, AsyncTellKeepsItsValueAndOptionsUntilItIsAwaited) {
    start();
    const auto note = [&](int number, const Delivery& delivery) {
        got.push_back(std::to_string(number).append(Slice{delivery.trace_context()}.text()) +
                      (delivery.sender().is_nobody() ? "" : " with sender"));
    };
    const auto actor = values(1).receive<int>(path, note).value();
    const TypedNode client = values(0).with_trace_context(payload_of("t"));
    const auto send = [&]() -> boost::asio::awaitable<void> {
        auto first = client.async_tell(worker(1), 1, worker(0), boost::asio::use_awaitable);
        auto second = client.async_tell(worker(1), 2, boost::asio::deferred);
        auto unregistered = client.async_tell(worker(1), 0.5, boost::asio::use_awaitable);
        client.try_tell(worker(1), 0).value();
        const auto count = replies.token();
        count(co_await std::move(first));
        count(co_await std::move(second));
        count(co_await std::move(unregistered));
    };
    boost::asio::co_spawn(world[0].runtime->executor(), send, boost::asio::detached);
    client.async_tell(worker(1), 0.5, replies.token());
    ASSERT_TRUE(received(3));
    EXPECT_EQ(got, (Texts{"0t", "1t with sender", "2t"}));
    EXPECT_EQ(replies.succeeded, 2U);
    EXPECT_EQ(replies.errors[Errc::not_found], 2U);
}

TEST_F(TypedTells, TellMembersSendsAValueToEachMemberOfTheRole) {
    start();
    const auto note = [&](const TextValue& value) { got.push_back(value.text); };
    const auto here = values(0).receive<TextValue>(path, note).value();
    const auto there = values(1).receive<TextValue>(path, note).value();
    EXPECT_EQ(values(0).tell_members(path, 0.5).error(), Errc::not_found);
    EXPECT_EQ(values(0).tell_members(path, TextValue{"none"}, "absent").value(), 0U);
    EXPECT_EQ(values(0).tell_members(path, TextValue{"all"}).value(), 2U);
    ASSERT_TRUE(received(2));
    EXPECT_EQ(got, (Texts{"all", "all"}));
}

} // namespace
} // namespace muster::test

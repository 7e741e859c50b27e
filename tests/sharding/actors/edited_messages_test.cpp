// SPDX-License-Identifier: Apache-2.0
/// Messages of entities and publications between two builds of a program, in which a struct was edited.
#include "probe_nodes.hpp"
#include <muster/sharding/topics.hpp>

namespace muster::test::edited_messages {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

struct Amount {
    long cents = 500;
};
struct LongerAmount {
    long cents = 500;
    long fee = 2;
};
struct EditedAmount {
    long fee = 2;
    long cents = 500;
};

template <class Sent, class Replied = Amount>
struct Pay {
    static constexpr auto manifest = "pay";
    static constexpr bool interleaves = true;
    using Reply = Replied;
    Sent amount{};
};
/// Sets a timer for a Pay, or else keeps the key busy for a while.
struct Linger {
    static constexpr auto manifest = "linger";
    bool sets_timer = false;
};

template <class Sent, class Replied = Amount>
struct Cashier : Actor<Cashier<Sent, Replied>, Pay<Sent, Replied>, Linger> {
    using Payment = Pay<Sent, Replied>;

    explicit Cashier(std::vector<long>& payments) : paid(payments) {}
    Replied on(const Payment& payment) {
        paid.push_back(payment.amount.cents);
        return {};
    }
    awaitable<void> on(Linger how) {
        if (how.sets_timer) this->start_timer("pay", Payment{}, 30s);
        co_await this->sleep(how.sets_timer ? 1ms : 6000ms);
    }

    std::vector<long>& paid;
};

class EditedMessages : public ProbeNodes {
protected:
    template <class Type>
    Actors<Type> host() {
        ClusterDaemonHandle& node = world[add_node()].daemon();
        node.dispatcher().on_dead_letter([this](const Delivery& lost) {
            dead.push_back(std::string{lost.manifest()} + " from " + lost.from()->address().host_port());
        });
        auto type = Actors<Type>::start(node, options, std::ref(paid)).value();
        run_for(1s);
        return type;
    }
    template <class Type>
    Actors<Type> proxy() {
        return Actors<Type>::start_proxy(world[add_node()].daemon(), options).value();
    }
    /// The cents of the reply, or the error.
    template <class Type>
    result<std::string> pay(const Actors<Type>& type) {
        const auto outcome = std::make_shared<Outcome::element_type>();
        type.async_ask("a", typename Type::Payment{}, 60s, [outcome](const auto& reply) {
            *outcome = reply ? result<std::string>{std::to_string(reply->cents)} : reply.error();
        });
        return await(outcome);
    }

    auto names_move(std::size_t first_host, std::size_t reader) {
        return HasSubstr("> moved from " + world.address_of(first_host).host_port() + ", read on " +
                         world.address_of(reader).host_port());
    }

    std::vector<long> paid;
    std::vector<std::string> dead;
};

TEST_F(EditedMessages, OnlyAMessageThatFitsReachesAnEntity) {
    const auto old_host = host<Cashier<Amount>>();
    const auto longer = proxy<Cashier<LongerAmount, LongerAmount>>();
    const auto edited = proxy<Cashier<EditedAmount>>();
    EXPECT_EQ(pay(longer).value(), "500");
    EXPECT_THAT(pay(edited), FailsWith(Errc::mismatch, AllOf(HasSubstr("pay.amount.cents ("),
                                                             HasSubstr(world.address_of(2).host_port()),
                                                             HasSubstr("the ask has not run"))));
    ASSERT_TRUE(edited.tell("a", Pay<EditedAmount>{}));
    run_for(1s);
    EXPECT_THAT(paid, ElementsAre(500));
    EXPECT_EQ(total("node.messages.dropped.misfit"), 2);
}

TEST_F(EditedMessages, AnAskWhoseReplyWouldNotFitDoesNotRunButATellDoes) {
    const auto old_host = host<Cashier<Amount>>();
    const auto edited = proxy<Cashier<Amount, EditedAmount>>();
    EXPECT_THAT(pay(edited), FailsWith(Errc::mismatch,
                                       AllOf(HasSubstr("reply.cents ("), HasSubstr("the ask has not run"))));
    EXPECT_THAT(paid, IsEmpty());
    ASSERT_TRUE(edited.tell("a", Pay<Amount, EditedAmount>{}));
    run_for(1s);
    EXPECT_THAT(paid, ElementsAre(500));
}

TEST_F(EditedMessages, ATimerThatMovesRunsOnlyWhereItFits) {
    options.count = 1;
    const auto first = host<Cashier<Amount>>();
    ASSERT_TRUE(first.tell("a", Linger{true}));
    run_for(1s);
    const auto second = host<Cashier<LongerAmount>>();
    ASSERT_TRUE(leave(0));
    run_for(40s);
    EXPECT_THAT(paid, ElementsAre(500));

    ASSERT_TRUE(second.tell("a", Linger{true}));
    run_for(1s);
    const auto third = host<Cashier<EditedAmount>>();
    ASSERT_TRUE(leave(1));
    run_for(40s);
    EXPECT_THAT(paid, ElementsAre(500));
    EXPECT_THAT(logged("sharding.turn.rejected"), AllOf(HasSubstr("pay.amount."), names_move(1, 2)));
    EXPECT_THAT(dead, ElementsAre("pay from " + world.address_of(1).host_port()));
    EXPECT_EQ(total("node.messages.dropped.misfit"), 1);
}

/// The key stays on its old host until its turn ends, and the new owner relays its messages there.
TEST_F(EditedMessages, AMessageThatIsRelayedToAHostOfAnotherBuildIsChecked) {
    options.count = 1;
    const auto asked = host<Cashier<EditedAmount>>();
    const auto holder = host<Cashier<Amount>>();
    ASSERT_TRUE(world.run_until([&] { return holder.group().runs(0); }));
    ASSERT_TRUE(holder.tell("a", Linger{}));
    run_for(10ms);
    world[1].daemon().leave();
    ASSERT_TRUE(world.run_until([&] { return asked.group().runs(0); }));
    EXPECT_THAT(pay(asked), FailsWith(Errc::mismatch, AllOf(HasSubstr("pay.amount."), names_move(0, 1),
                                                            HasSubstr("the ask has not run"))));
    EXPECT_THAT(paid, IsEmpty());
    EXPECT_THAT(dead, ElementsAre("pay from " + world.address_of(0).host_port()));
}

TEST_F(EditedMessages, ASubscriptionQueuesOnlyThePublicationsThatFit) {
    std::vector<Topics> topics;
    for (int i = 0; i < 3; ++i) topics.push_back(Topics::start(world[add_node()].daemon()).value());
    const auto news = topics[0].subscribe<Pay<Amount>>("news").value();
    run_for(2s);
    topics[1].publish_value("news", Pay<EditedAmount>{}).value();
    run_for(1s);
    topics[2].publish_value("news", Pay<LongerAmount>{{.cents = 7}}).value();
    news.async_next(5s,
                    [this](const result<Pay<Amount>>& first) { paid.push_back(first.value().amount.cents); });
    run_for(1s);
    EXPECT_THAT(paid, ElementsAre(7));
    EXPECT_EQ(total("node.messages.dropped.misfit"), 1);
}

} // namespace
} // namespace muster::test::edited_messages

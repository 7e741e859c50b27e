// SPDX-License-Identifier: Apache-2.0
/// Typed messages between two builds of a program, in which a struct was edited.
#include "hub_transport.hpp"
#include <boost/asio/io_context.hpp>
#include <gmock/gmock.h>
#include <muster/node/typed.hpp>
#include <muster/transport/inprocess.hpp>
#include <optional>
#include <string>
#include <vector>

namespace muster::test::checked_messages {
namespace {

using namespace std::chrono_literals;
using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

struct OldOrder {
    static constexpr auto manifest = "order";
    long build = 0;
    long cents = 500;
    std::string note{};
};
struct LongerOrder {
    static constexpr auto manifest = "order";
    long build = 0;
    long cents = 500;
    std::string note{};
    long fee = 2;
};
struct EditedOrder {
    static constexpr auto manifest = "order";
    long build = 1;
    long fee = 2;
    long cents = 500;
    std::string note{};
};
struct CancelledOrder : OldOrder {
    template <class Archive>
    void serialize(Archive& archive, unsigned /*version*/) {
        archive& build& cents& note;
    }
};
struct Lookup {
    static constexpr auto manifest = "lookup";
};

constexpr const char* till_path = "/user/till";
constexpr const char* front_path = "/user/front";

class CheckedMessages : public testing::Test {
protected:
    void start(std::size_t nodes, std::size_t workers = 0) {
        options.nodes = nodes;
        options.config.daemon.workers = workers;
        world.emplace(options).start_all();
        ASSERT_TRUE(world->run_until_agreed(60s));
        for (std::size_t i = 0; i < nodes; ++i)
            node(i).dispatcher().on_dead_letter(
                [this](const Delivery& lost) { dead.emplace_back(lost.manifest()); });
    }
    ClusterDaemonHandle& node(std::size_t i) { return (*world)[i].daemon(); }
    TypedNode typed(std::size_t i) { return TypedNode{node(i)}; }
    ActorAddress at(std::size_t i, const char* path = till_path) {
        return ActorAddress::of((*world)[i].address, path).value();
    }
    template <class Order, class... Mailbox>
    void serve(std::size_t i, Mailbox... mailbox) {
        const auto note = [this](const Order& order) { handled.push_back(order.cents); };
        typed(i).receive<Order>(till_path, note, mailbox...).value().detach();
    }
    void forward(std::size_t i, const ActorAddress& to) {
        node(i)
            .receive(front_path, [to](const Delivery& tell) { tell.forward(to).value(); })
            .value()
            .detach();
    }
    template <class Order>
    void tell(std::size_t from, const ActorAddress& to, const Order& order) {
        typed(from).try_tell(to, order).value();
        world->run_for(1s);
    }
    /// The cents of the reply, or the error.
    template <class Reply, class Message>
    std::string ask(std::size_t from, const ActorAddress& to, const Message& message) {
        std::string outcome;
        typed(from).async_ask<Reply>(to, message, 1s, [&](const result<Reply>& reply) {
            EXPECT_TRUE(reply || reply.error() == Errc::mismatch) << reply.error().message();
            outcome = reply ? std::to_string(reply->cents) : reply.error().message();
        });
        world->run_for(2s);
        return outcome;
    }
    auto names_nodes(std::size_t writer, std::size_t reader) {
        return HasSubstr(node(writer).address().host_port() + ", read on " +
                         node(reader).address().host_port());
    }

    std::vector<long> handled;
    std::vector<std::string> dead;
    boost::asio::io_context executor;
    sim::WorldOptions options;
    std::optional<sim::World> world;
};

TEST_F(CheckedMessages, OnlyTheTellsThatDoNotFitAreDeadLettersAndAreLoggedOnce) {
    start(3);
    serve<OldOrder>(0);
    for (int round = 0; round < 2; ++round) {
        tell(1, at(0), LongerOrder{});
        tell(2, at(0), EditedOrder{});
    }
    EXPECT_THAT(handled, ElementsAre(500, 500));
    EXPECT_THAT(dead, ElementsAre("order", "order"));
    EXPECT_EQ((*world)[0].runtime->metrics().value("node.messages.dropped.misfit"), 2);
    EXPECT_EQ((*world)[0].log->count("node.message.misfit"), 1U);
}

TEST_F(CheckedMessages, TheFirstTellIsCheckedOnEveryPath) {
    start(4, 1);
    serve<EditedOrder>(0, on_worker(0));
    tell(0, at(0), OldOrder{});
    tell(1, at(0), OldOrder{.note = std::string(300'000, 'x')});
    typed(2).with_priority().try_tell(at(0), OldOrder{}).value();
    typed(3).tell_members(till_path, OldOrder{}).value();
    world->run_for(1s);
    EXPECT_THAT(handled, IsEmpty());
    EXPECT_EQ((*world)[0].runtime->metrics().value("node.messages.dropped.misfit"), 4);
}

/// A reader parses all that has arrived before it delivers, so only small reads show the order of the frames.
TEST_F(CheckedMessages, ADeclarationThatArrivesInPiecesPrecedesItsTell) {
    options.network.window_bytes = 32;
    start(2);
    serve<EditedOrder>(0);
    tell(1, at(0), OldOrder{});
    EXPECT_THAT(handled, IsEmpty());
    EXPECT_THAT(dead, ElementsAre("order"));
}

TEST_F(CheckedMessages, AnAskThatDoesNotFitCallsNoCoroutine) {
    start(2);
    const auto echo = [this](const EditedOrder& order) -> boost::asio::awaitable<EditedOrder> {
        handled.push_back(order.cents);
        co_return order;
    };
    typed(0).receive<EditedOrder>(till_path, echo).value().detach();
    EXPECT_THAT(ask<OldOrder>(1, at(0), OldOrder{}),
                AllOf(HasSubstr("order.cents ("), HasSubstr("OldOrder from"), names_nodes(1, 0),
                      HasSubstr("field 2 and is now field 3"), HasSubstr("the ask has not run")));
    EXPECT_THAT(handled, IsEmpty());
}

TEST_F(CheckedMessages, AReplyThatDoesNotFitFailsItsAsk) {
    start(2);
    typed(0).receive<Lookup>(till_path, [](const Lookup&) { return OldOrder{}; }).value().detach();
    EXPECT_EQ(ask<LongerOrder>(1, at(0), Lookup{}), "500");
    EXPECT_THAT(ask<EditedOrder>(1, at(0), Lookup{}),
                AllOf(HasSubstr("order.cents ("), names_nodes(0, 1), HasSubstr("the ask has run")));
}

TEST_F(CheckedMessages, ANodeSendsOneTypeUnderAManifest) {
    start(2);
    serve<OldOrder>(0);
    tell(1, at(0), OldOrder{});
    for (int attempt = 0; attempt < 2; ++attempt) {
        const auto told = typed(1).try_tell(at(0), EditedOrder{});
        ASSERT_FALSE(told);
        EXPECT_EQ(told.error(), Errc::invalid_argument);
        EXPECT_THAT(told.error().message(), AllOf(HasSubstr("OldOrder"), HasSubstr("EditedOrder")));
    }
    tell(1, at(0), OldOrder{.cents = 7});
    EXPECT_THAT(handled, ElementsAre(500, 7));
}

TEST_F(CheckedMessages, ATypeThatANodeSendsIsNotReadThereAsAnother) {
    start(3);
    serve<OldOrder>(0);
    tell(1, at(0), LongerOrder{.cents = 1}); // it may be of another release
    tell(0, at(0), CancelledOrder{{.cents = 2}});
    EXPECT_THAT(ask<OldOrder>(2, at(0), CancelledOrder{{.cents = 3}}),
                AllOf(HasSubstr("OldOrder"), HasSubstr("CancelledOrder"), HasSubstr("the ask has not run")));
    tell(1, at(0), LongerOrder{.cents = 4});
    EXPECT_THAT(handled, ElementsAre(1, 4));
    EXPECT_THAT(dead, ElementsAre("order", "order"));
}

TEST_F(CheckedMessages, ARegisteredTypeWithoutASerializerGainsNoField) {
    start(2);
    const auto old_types = std::make_shared<wire::Codec>();
    const auto new_types = std::make_shared<wire::Codec>();
    old_types->add<OldOrder>("order").value();
    new_types->add<LongerOrder>("order").value();
    TypedNode{node(0), new_types}.receive<LongerOrder>(till_path, [](const LongerOrder&) {}).value().detach();
    TypedNode{node(1), old_types}.try_tell(at(0), OldOrder{}).value();
    world->run_for(1s);
    EXPECT_THAT(dead, ElementsAre("order"));
}

TEST_F(CheckedMessages, AForwardedTellIsJudgedByItsWriterAfterTwoHops) {
    start(5);
    serve<OldOrder>(0);
    forward(1, at(0));
    forward(2, at(1, front_path));
    tell(1, at(0), EditedOrder{}); // the last forwarder's own type does not fit
    tell(3, at(2, front_path), OldOrder{.cents = 1});
    tell(4, at(2, front_path), EditedOrder{});
    tell(3, at(2, front_path), OldOrder{.cents = 2});
    EXPECT_THAT(handled, ElementsAre(1, 2));
    EXPECT_THAT(dead, ElementsAre("order", "order"));
    EXPECT_THAT(ask<OldOrder>(4, at(2, front_path), EditedOrder{}),
                AllOf(HasSubstr("EditedOrder forwarded by"), names_nodes(1, 0)));
}

TEST_F(CheckedMessages, AReplyThroughTheForwarderIsJudgedByItsWriter) {
    start(3);
    const auto reply_to_literal_sender = [this](const Delivery& ask) {
        typed(0)
            .try_tell(ActorAddress::parse(ask.raw().sender_path.value_or("")).value(), OldOrder{})
            .value();
    };
    node(0).receive(till_path, reply_to_literal_sender).value().detach();
    forward(1, at(0));
    tell(1, at(2), EditedOrder{}); // the forwarder's own type
    for (const std::size_t asker : {1U, 2U}) {
        EXPECT_EQ(ask<OldOrder>(asker, at(1, front_path), Lookup{}), "500");
        EXPECT_THAT(ask<EditedOrder>(asker, at(1, front_path), Lookup{}), HasSubstr("OldOrder forwarded by"));
    }
}

TEST_F(CheckedMessages, ATellThatOutlastsItsSenderInAMailboxIsStillChecked) {
    start(3);
    serve<EditedOrder>(0, MailboxOptions{.executor = executor.get_executor(), .executor_timeout = 1h});
    tell(2, at(0), OldOrder{});
    world->crash(2);
    world->run_for(6min);
    executor.poll();
    world->run_for(1s);
    EXPECT_THAT(handled, IsEmpty());
    EXPECT_THAT(dead, ElementsAre("order"));
}

TEST(CheckedMessagesInProcess, ATellThatDoesNotFitIsNotHandled) {
    sim::World world;
    const auto runtime = world.network().make_runtime(world.host(world.add_node()), {});
    const auto registry = InProcessRegistry::create();
    std::vector<ClusterDaemonHandle> nodes;
    for (std::uint16_t port = 1; port <= 3; ++port) {
        const UniqueAddress self{Address::remote("akka", "test", "node", port), Uid{port}};
        nodes.push_back(
            spawn_daemon(*runtime, InProcessClusterTransport::create(registry, *runtime, self).value(), {})
                .value());
    }
    std::vector<long> handled;
    const auto till =
        TypedNode{nodes[0]}
            .receive<OldOrder>(till_path, [&](const OldOrder& order) { handled.push_back(order.cents); })
            .value();
    const auto to = ActorAddress::of(nodes[0].address(), till_path).value();
    TypedNode{nodes[1]}.try_tell(to, EditedOrder{}).value();
    TypedNode{nodes[2]}.try_tell(to, LongerOrder{}).value();
    world.network().run_for(1s);
    EXPECT_THAT(handled, ElementsAre(500));
}

/// The peer runs this code, so it refuses each tell for which it has got a declaration.
TEST_F(CheckedMessages, AllOfManyDeclarationsReachAPeerAndOnlyTheFirstReachThePreviousRelease) {
    options.check = false; // the world does not know the older peer
    start(2);
    LimitedPeer older{*world, options.config, wire::feature_release_0_16};
    const auto old_till = ActorAddress::of(older.node.address(), till_path).value();
    const auto receive = [&](ClusterDaemonHandle& on) {
        const auto note = [this](const EditedOrder& order) { handled.push_back(order.fee); };
        return TypedNode{on}.receive<EditedOrder>(till_path, note).value();
    };
    const Registration here = receive(node(0));
    const Registration there = receive(older.node);
    const auto declare = [&](std::size_t from, int types) {
        for (int type = 0; type < types; ++type) {
            const auto names = std::make_shared<wire::Codec>();
            names->add<Lookup>(std::string(200, 'x') + std::to_string(type)).value();
            TypedNode{node(from), names}.try_tell(at(from, front_path), Lookup{}).value();
        }
    };
    declare(1, 2000); // twice what 0.15.0 accepts
    tell(1, at(0), OldOrder{});
    EXPECT_THAT(dead, testing::Contains("order"));
    tell(1, old_till, OldOrder{.cents = 7});
    EXPECT_THAT(handled, ElementsAre(7));

    tell(0, old_till, OldOrder{.cents = 8});
    declare(0, 2000);
    tell(0, old_till, OldOrder{.cents = 9});
    EXPECT_THAT(handled, ElementsAre(7));
}

struct Tally {
    int right = 0;
    int wrong = 0;
    int refused = 0;
    int refused_wrongly = 0;
};

/// One life of a node. From its start, it tells every node, directly and through the next one.
template <class Order>
class Shop {
public:
    Shop(ClusterDaemonHandle& node, sim::World& world, std::size_t index, Tally& tally)
        : node_(node), world_(world) {
        const auto take = [&tally](const Order& order) {
            ++(order.cents == 500 && order.build == Order{}.build ? tally.right : tally.wrong);
        };
        TypedNode{node}.receive<Order>(till_path, take).value().detach();
        const auto next = at((index + 1) % world.size(), till_path);
        node.receive(front_path, [next](const Delivery& tell) { static_cast<void>(tell.forward(next)); })
            .value()
            .detach();
        node.dispatcher().on_dead_letter([&tally](const Delivery& lost) {
            Order order;
            const bool is_own =
                Serializer<Order>::decode(order, lost.payload()) && order.build == Order{}.build;
            ++(is_own ? tally.refused_wrongly : tally.refused);
        });
        tell_all();
    }

private:
    ActorAddress at(std::size_t node, const char* path) const {
        return ActorAddress::of(world_[node].address, path).value();
    }
    void tell_all() {
        for (std::size_t to = 0; to < world_.size(); ++to)
            for (const char* const path : {till_path, front_path})
                static_cast<void>(TypedNode{node_}.try_tell(at(to, path), Order{}));
        timer_ = node_.call_after(200ms, [this] { tell_all(); });
    }

    ClusterDaemonHandle& node_;
    sim::World& world_;
    Registration timer_;
};

TEST(CheckedMessagesUnderFaults, TwoBuildsThatRestartOverBreakingLinksGetNoWrongValueAndRefuseNoRightOne) {
    for (std::uint64_t seed = 1; seed <= 8; ++seed) {
        SCOPED_TRACE(seed);
        Tally tally;
        std::optional<sim::World> world;
        sim::WorldOptions options{.seed = seed, .nodes = 4};
        options.links.reset = 0.01;
        options.config.daemon.workers = seed % 2;
        options.config.transport.io_loops = seed % 4 / 2;
        std::uint64_t lives = 0;
        options.application = [&](std::size_t i, ClusterRemoteAdapter& node) -> std::shared_ptr<void> {
            if (++lives % 2 == 0) return std::make_shared<Shop<OldOrder>>(node.daemon(), *world, i, tally);
            return std::make_shared<Shop<EditedOrder>>(node.daemon(), *world, i, tally);
        };
        world.emplace(options).start_all();
        for (const std::size_t node : {3U, 2U, 3U}) {
            world->run_for(8s);
            world->crash(node);
            world->run_for(100ms * seed);
            world->start(node);
        }
        world->run_for(8s);
        EXPECT_EQ(tally.wrong, 0);
        EXPECT_EQ(tally.refused_wrongly, 0);
        EXPECT_GT(tally.right, 100);
        EXPECT_GT(tally.refused, 100);
    }
}

} // namespace
} // namespace muster::test::checked_messages

// SPDX-License-Identifier: Apache-2.0
/// Sessions, watches, moves and topics on real threads, while connections break. Each node has two workers
/// and three peers, as many as it gets I/O loops in the second run (test-suite.md, I/O loops).
#include "echo_node.hpp"
#include "resetting_relay.hpp"
#include <algorithm>
#include <array>
#include <atomic>
#include <deque>
#include <future>
#include <gtest/gtest.h>
#include <muster/sharding/entities.hpp>
#include <muster/sharding/topics.hpp>
#include <thread>

namespace muster::test::relayed {
namespace {

using namespace std::chrono_literals;
using boost::asio::use_future;

constexpr std::size_t node_count = 4;
constexpr std::size_t worker_count = 2;

[[nodiscard]] bool eventually(const std::function<bool()>& condition) {
    const auto deadline = std::chrono::steady_clock::now() + 1min;
    while (!condition()) {
        if (std::chrono::steady_clock::now() > deadline) return false;
        std::this_thread::sleep_for(1ms);
    }
    return true;
}

struct RelayedNode {
    explicit RelayedNode(Backend backend) : runtime(silent_runtime(backend)) {
        RemoteAdapterConfig config;
        config.transport.cluster_name = "relayed";
        config.transport.listen_host = ResettingRelay::node_host;
        config.transport.advertised_host = ResettingRelay::public_host;
        config.transport.listen_port = relay.port();
        config.transport.same_host = SameHost::Off;
        config.daemon.workers = worker_count;
        node.emplace(Node::start(*runtime, std::move(config)).value());
        runtime->start_thread();
    }

    ResettingRelay relay;
    std::unique_ptr<net::Runtime> runtime;
    std::optional<Node> node;
};

/// Counts messages whose texts begin with 0, 1, 2 and so on.
struct Sequence {
    Dispatcher::Handler handler() {
        return [this](const Delivery& message) {
            EXPECT_EQ(std::stoi(std::string{message.text().substr(0, 12)}), count++);
        };
    }
    std::atomic<int> count{0};
};

std::string path_from(std::size_t sender) { return "/user/from-" + std::to_string(sender); }

class RelayedNodes : public testing::TestWithParam<Backend> {
protected:
    void SetUp() override {
        for (std::size_t i = 0; i < node_count; ++i) {
            nodes.emplace_back(GetParam());
            node(i).join(node(0).address());
            ASSERT_TRUE(node(i).async_up(use_future).get());
        }
        for (std::size_t i = 0; i < node_count; ++i)
            ASSERT_TRUE(eventually([&] { return node(i).snapshot().members().size() == node_count; }));
    }

    void TearDown() override {
        const auto has_lost_link = [](const RelayedNode& each) {
            return each.runtime->metrics().value("transport.links.broken") > 0;
        };
        EXPECT_TRUE(HasFailure() || eventually([&] { return std::ranges::any_of(nodes, has_lost_link); }));
    }

    Node& node(std::size_t index) { return *nodes.at(index).node; }

    /// Node 0 receives on a worker, on another worker, and on its own loop.
    void receive_from_each(const std::function<Dispatcher::Handler(std::size_t sender)>& handler_for) {
        for (std::size_t sender = 1; sender < node_count; ++sender) {
            auto made = sender <= worker_count
                            ? node(0).receive(path_from(sender), handler_for(sender), on_worker(sender - 1))
                            : node(0).receive(path_from(sender), handler_for(sender));
            registrations.push_back(std::move(made).value());
        }
    }

    /// Calls `send` with 0 to count - 1 on one thread for each peer of node 0. In the middle, the first of
    /// these threads breaks all connections twice.
    void send_through_resets(int count, const std::function<void(std::size_t sender, int number)>& send) {
        std::vector<std::jthread> threads;
        for (std::size_t sender = 1; sender < node_count; ++sender)
            threads.emplace_back([this, &send, count, sender] {
                for (int number = 0; number < count; ++number) {
                    if (sender == 1 && (number == count / 3 || number == 2 * count / 3)) reset_connections();
                    send(sender, number);
                }
            });
    }

    void reset_connections() {
        for (RelayedNode& each : nodes) each.relay.reset_connections();
    }

    void tell_when_room(std::size_t sender, const ActorAddress& to, const std::string& payload) {
        const auto queued = node(sender).async_tell(to, text(payload), use_future).get();
        EXPECT_TRUE(queued) << queued.error().message();
    }

    std::array<Sequence, node_count> sequences; ///< by sender
    std::atomic<int> notices{0};
    std::atomic<int> created_from_state{0};
    std::deque<RelayedNode> nodes; ///< they stop before the members above are destroyed
    std::vector<Registration> registrations;
};

TEST_P(RelayedNodes, TellsOfAnySizeArriveOnceAndInOrder) {
    constexpr int count = 600;
    receive_from_each([this](std::size_t sender) { return sequences[sender].handler(); });
    send_through_resets(count, [this](std::size_t sender, int number) {
        std::string payload = std::to_string(number);
        if (number % 100 == 99) payload.resize(300'000, ' '); // travels in fragments
        tell_when_room(sender, node(0).actor(path_from(sender)), payload);
    });

    for (std::size_t sender = 1; sender < node_count; ++sender)
        EXPECT_TRUE(eventually([&] { return sequences[sender].count == count; })) << sender;
    for (const RelayedNode& each : nodes)
        EXPECT_EQ(each.runtime->metrics().value("transport.tells.dropped.unconfirmed"), 0);
}

TEST_P(RelayedNodes, AsksAreHandledOnceAndGetTheirOwnReplies) {
    receive_from_each([this](std::size_t sender) -> Dispatcher::Handler {
        return [this, sender](const Delivery& request) {
            request.reply(text(std::to_string(sequences[sender].count++)));
        };
    });
    send_through_resets(90, [this](std::size_t sender, int number) {
        const auto reply =
            node(sender).async_ask(node(0).actor(path_from(sender)), text("?"), 1min, use_future).get();
        ASSERT_TRUE(reply) << reply.error().message();
        EXPECT_EQ(reply->payload.text(), std::to_string(number));
    });
}

TEST_P(RelayedNodes, AWatchGivesOneNoticeAfterTheLastTell) {
    constexpr int count = 300;
    receive_from_each([this](std::size_t sender) { return sequences[sender].handler(); });
    std::array<Registration, node_count> actors;
    for (std::size_t sender = 1; sender < node_count; ++sender) {
        actors[sender] = node(sender)
                             .receive(
                                 "/user/watched", [](const Delivery&) {}, on_worker())
                             .value();
        // A notice comes on the thread that asked for it, which here is that of the sender's recipient.
        std::promise<Registration> watch;
        std::future<Registration> is_watching = watch.get_future();
        net::Runtime& loop = sender <= worker_count ? *node(0).workers()[sender - 1] : *nodes[0].runtime;
        loop.post([this, sender, watch = std::move(watch)]() mutable {
            watch.set_value(
                node(0).watch(node(sender).actor("/user/watched"), [this, sender](ActorFate fate) {
                    EXPECT_EQ(fate, ActorFate::Ended);
                    EXPECT_EQ(sequences[sender].count, int{count});
                    ++notices;
                }));
        });
        registrations.push_back(is_watching.get());
        ASSERT_TRUE(eventually([&] { return nodes[sender].runtime->metrics().value("node.watches") == 1; }));
    }

    send_through_resets(count, [&](std::size_t sender, int number) {
        std::string payload = std::to_string(number);
        if (number + 1 == count) payload.resize(300'000, ' '); // a small notice could overtake it
        tell_when_room(sender, node(0).actor(path_from(sender)), payload);
        if (number + 1 == count) actors[sender].end();
    });
    EXPECT_TRUE(eventually([this] { return notices == static_cast<int>(node_count) - 1; }));
}

/// Expects the texts 0, 1, 2 and so on, and replies to asks. Its count moves with it.
class CountingEntity final : public Entity {
public:
    explicit CountingEntity(int count) noexcept : count_(count) {}
    void receive(const Delivery& message) override {
        EXPECT_EQ(message.text(), std::to_string(count_++));
        if (message.is_question()) message.reply({});
    }
    std::optional<std::string> save() override { return std::to_string(count_); }

private:
    int count_;
};

TEST_P(RelayedNodes, EntitiesGetEachMessageOnceAndInOrderWhileTheirShardsMove) {
    constexpr int keys = 24; // so many that some are on the node that leaves
    constexpr int rounds = 45;
    const ShardGroupOptions options{.name = "counters", .count = 64};
    const auto create = [this](const EntityStart& start) {
        if (!start.state.empty()) ++created_from_state;
        return std::make_unique<CountingEntity>(start.state.empty() ? 0
                                                                    : std::stoi(std::string{start.state}));
    };
    const EntityHost host{.create = create, .on_workers = true};
    std::vector<Entities> entities;
    entities.reserve(node_count);
    for (std::size_t i = 0; i < node_count; ++i)
        entities.push_back(Entities::start(node(i), options, host).value());
    for (const Entities& each : entities)
        ASSERT_TRUE(eventually([&] { return !each.group().status().running.empty(); }));

    // Node 0 is the oldest, so the coordinator moves too.
    std::future<result<void>> left;
    send_through_resets(rounds, [&](std::size_t sender, int round) {
        if (sender == 1 && round == rounds / 3) left = node(0).async_leave(use_future);
        const std::string number = std::to_string(round);
        for (int i = 0; i < keys; ++i) {
            const std::string key = std::to_string(sender) + '-' + std::to_string(i);
            if (round % 10 == 9)
                EXPECT_TRUE(entities[sender].async_ask(key, text(number), 1min, use_future).get());
            else
                EXPECT_EQ(entities[sender].tell(key, text(number)), TellResult::Queued);
        }
    });
    EXPECT_TRUE(left.get());
    EXPECT_GT(created_from_state, 0);

    for (std::size_t sender = 1; sender < node_count; ++sender)
        for (int i = 0; i < keys; ++i) {
            const std::string key = std::to_string(sender) + '-' + std::to_string(i);
            EXPECT_TRUE(
                entities[sender].async_ask(key, text(std::to_string(rounds)), 1min, use_future).get());
        }
}

TEST_P(RelayedNodes, TopicsDeliverEachPublicationOnceAndInOrder) {
    constexpr int count = 300;
    std::vector<Topics> topics;
    topics.reserve(node_count);
    for (std::size_t i = 0; i < node_count; ++i) topics.push_back(Topics::start(node(i)).value());
    for (std::size_t sender = 1; sender < node_count; ++sender) {
        const std::string topic = path_from(sender);
        auto made = sender <= worker_count
                        ? topics[0].subscribe(topic, sequences[sender].handler(), on_worker(sender - 1))
                        : topics[0].subscribe(topic, sequences[sender].handler());
        registrations.push_back(std::move(made).value());
        ASSERT_TRUE(topics[0].async_subscribed(topic, 1min, use_future).get());
    }

    send_through_resets(count, [&](std::size_t sender, int number) {
        std::string payload = std::to_string(number);
        payload.resize(1000, ' '); // enough bytes for the subscriber to send receipts
        EXPECT_TRUE(topics[sender].async_publish(path_from(sender), text(payload), use_future).get());
    });
    for (std::size_t sender = 1; sender < node_count; ++sender)
        EXPECT_TRUE(eventually([&] { return sequences[sender].count == count; })) << sender;
}

INSTANTIATE_TEST_SUITE_P(Backends, RelayedNodes, testing::Values(Backend::Auto, Backend::Epoll));

} // namespace
} // namespace muster::test::relayed

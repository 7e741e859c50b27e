// SPDX-License-Identifier: Apache-2.0
/// What a tell costs on its way to a worker and back: copies of its payload, and sends.
#include "node_pair.hpp"
#include "wire/ask_path.hpp"
#include "wire/shared_payloads.hpp"
#include <algorithm>

namespace muster::test {
namespace {

/// The memory that the connections of one node have received into and sent from. It keeps the received
/// buffers, so no address is used twice.
struct SocketMemory {
    bool was_received_at(std::span<const std::byte> payload) const {
        return std::ranges::any_of(received, [&](const Slice& bytes) {
            return std::less_equal<>{}(bytes.data(), payload.data()) &&
                   std::less_equal<>{}(payload.data() + payload.size(), bytes.data() + bytes.size());
        });
    }
    bool was_sent_from(const std::byte* address) const { return sent.contains(address); }

    std::vector<Slice> received;
    std::set<const std::byte*> sent;
};

class ObservedConnection final : public net::Connection {
public:
    ObservedConnection(std::unique_ptr<net::Connection> inner, SocketMemory& memory)
        : inner_(std::move(inner)), memory_(memory) {}

    net::Task<result<Slice>> receive() override {
        auto bytes = co_await inner_->receive();
        if (bytes) memory_.received.push_back(*bytes);
        co_return bytes;
    }
    bool try_receive(Slice& /*out*/) override { return false; }
    net::Task<result<void>> send(std::span<const Slice> parts) override {
        for (const Slice& part : parts) memory_.sent.insert(part.data());
        return inner_->send(parts);
    }
    void close(net::Close how) override { inner_->close(how); }
    const net::Endpoint& local() const noexcept override { return inner_->local(); }
    const net::Endpoint& remote() const noexcept override { return inner_->remote(); }

private:
    const std::unique_ptr<net::Connection> inner_;
    SocketMemory& memory_;
};

/// A base class, so that the memory outlives the nodes.
struct ObservedNodes {
    std::array<SocketMemory, 3> memory;
};

/// Node 0 sends to a handler on the worker of node 1.
class WorkerPath : public ObservedNodes, public NodePair {
public:
    void start_nodes(std::size_t retained_bytes_max = 64 * mib) {
        std::size_t index = 0;
        const auto configure = [&](RemoteAdapterConfig& config) {
            config.daemon.workers = 1;
            config.transport.retained_bytes_max = retained_bytes_max;
            config.transport.decorate_connection =
                [&own = memory.at(index++)](std::unique_ptr<net::Connection> inner, net::ConnectionRole) {
                    return std::make_unique<ObservedConnection>(std::move(inner), own);
                };
        };
        start(configure, memory.size());
        // The first segments of a session are small, and would cut the frames of the tests.
        const auto warm_up = node(1).receive("/user/warm-up", [](const Delivery&) {}).value();
        node(0).tell(ActorAddress::of(world.address_of(1), "/user/warm-up").value(),
                     text(std::string(4 * mib, 'w')));
        world.network.run_for(500ms);
    }
    void on_tell(std::function<void(const Delivery&)> action) {
        auto record = [this, action = std::move(action)](const Delivery& delivery) {
            payloads.push_back(delivery.payload());
            action(delivery);
        };
        handler = node(1).receive(path, std::move(record), on_worker()).value();
    }
    void ask_with(std::size_t bytes) {
        const std::string payload(bytes, 'x');
        std::optional<result<Answer>> answer;
        node(0).async_ask(worker(1), text(payload), 1h, [&](result<Answer> got) { answer = std::move(got); });
        ASSERT_TRUE(world.run_until([&] { return answer.has_value(); }));
        EXPECT_EQ(answer.value().value().payload.text(), payload);
    }
    static void echo(const Delivery& request) { request.reply("echo", request.payload()); }
    sim::Runtime& the_worker() { return dynamic_cast<sim::Runtime&>(*node(1).workers()[0]); }

    std::vector<std::span<const std::byte>> payloads; ///< where the handler has seen them
    Registration handler;
};

TEST_F(WorkerPath, AHandlerReadsAPayloadInTheReceiveBufferFromTheSharedSizeOn) {
    start_nodes();
    on_tell(echo);
    ask_with(wire::shared_payload_bytes_min - 1);
    ask_with(wire::shared_payload_bytes_min);
    ask_with(40 * kib);
    ASSERT_EQ(payloads.size(), 3U);
    EXPECT_FALSE(memory[1].was_received_at(payloads[0]));
    EXPECT_TRUE(memory[1].was_received_at(payloads[1]));
    EXPECT_TRUE(memory[1].was_received_at(payloads[2]));
}

TEST_F(WorkerPath, AReplyWithTheReceivedPayloadIsSentFromWhereItLies) {
    start_nodes();
    on_tell(echo);
    for (const std::size_t bytes : {wire::referred_payload_bytes_min, 40 * kib, 100 * kib, mib}) {
        ask_with(bytes);
        EXPECT_TRUE(memory[1].was_sent_from(payloads.back().data())) << bytes;
    }
}

TEST_F(WorkerPath, AForwardIsSentFromWhereItsPayloadLies) {
    start_nodes();
    const auto last = node(2).receive(path, echo).value();
    on_tell([this](const Delivery& request) { EXPECT_TRUE(request.forward(worker(2))); });
    for (const std::size_t bytes : {wire::referred_payload_bytes_min, 40 * kib, 100 * kib, mib}) {
        ask_with(bytes);
        EXPECT_TRUE(memory[1].was_sent_from(payloads.back().data())) << bytes;
    }
}

TEST_F(WorkerPath, AReplyFromTheHandlersOwnMemoryIsCopiedAtOnce) {
    start_nodes();
    on_tell([](const Delivery& request) {
        std::string own{request.text()};
        request.reply(text(own));
        std::ranges::fill(own, '!');
    });
    ask_with(40 * kib);
}

TEST_F(WorkerPath, ABacklogSharesAQuarterOfTheRetainedBytesAndCostsNoCredit) {
    start_nodes(mib);
    on_tell([](const Delivery&) {});
    the_worker().pause();
    constexpr std::size_t tells = 100;
    constexpr std::size_t bytes = 32 * kib;
    for (std::size_t i = 0; i < tells; ++i) {
        ASSERT_EQ(node(0).tell(worker(1), text(std::string(bytes, 'x'))), TellResult::Queued);
        world.network.run_for(1ms);
    }
    EXPECT_EQ(metric(1, "transport.credit.withheld"), 0);
    EXPECT_EQ(metric(1, "transport.tells.copied"), 0);

    the_worker().resume();
    ASSERT_TRUE(world.run_until([&] { return payloads.size() == tells; }));
    const auto shared =
        std::ranges::count_if(payloads, [&](auto payload) { return memory[1].was_received_at(payload); });
    EXPECT_EQ(shared, mib / 4 / bytes);

    payloads.clear();
    ASSERT_EQ(node(0).tell(worker(1), text(std::string(bytes, 'x'))), TellResult::Queued);
    ASSERT_TRUE(world.run_until([&] { return !payloads.empty(); }));
    EXPECT_TRUE(memory[1].was_received_at(payloads[0])) << "the handled tells have returned their buffers";
}

TEST_F(WorkerPath, ForwardsThatWaitForAStalledNodeCostTheirSenderNoCredit) {
    start_nodes(mib);
    std::size_t forwarded = 0;
    const auto forward = [&](const Delivery& tell) { forwarded += tell.forward(worker(2)) ? 1 : 0; };
    handler = node(1).receive(path, forward).value();
    cut(1, 2);
    for (const std::size_t bytes : {2 * mib, 200 * kib, 200 * kib, 500 * kib, mib, 200 * kib}) {
        ASSERT_EQ(node(0).tell(worker(1), text(std::string(bytes, 'x'))), TellResult::Queued);
        world.network.run_for(20ms);
    }
    EXPECT_EQ(forwarded, 6U);
    EXPECT_EQ(metric(1, "transport.credit.withheld"), 0);
}

TEST_F(WorkerPath, TheNumberOfAnAskReachesTheWorkerInBinary) {
    start_nodes();
    on_tell([](const Delivery& request) {
        const std::string_view sender = request.raw().sender_path.value();
        EXPECT_TRUE(wire::ends_with_number(sender, request.raw().ask));
        EXPECT_EQ(request.raw().ask.value, wire::split_ask_path(sender).value().number);
        echo(request);
    });
    ask_with(8);
    ask_with(4 * kib);
}

TEST_F(WorkerPath, ARoundTripTakesTwoSends) {
    start_nodes();
    on_tell(echo);
    ask_with(8);
    const auto sends = [this] { return metric(0, "transport.sends") + metric(1, "transport.sends"); };
    const std::int64_t before = sends();
    const Instant start = world.network.now();
    constexpr std::int64_t asks_in_turn = 200;
    for (std::int64_t i = 0; i < asks_in_turn; ++i) {
        the_worker().pause(); // the reply is later than the loop's iteration, but before the delayed Ack
        node(0).async_ask(worker(1), text("?"), 1h, asks.token());
        world.network.run_for(5ms);
        the_worker().resume();
        ASSERT_TRUE(wait_for(asks, static_cast<std::size_t>(i) + 1));
    }
    const std::int64_t busy = sends() - before;
    world.network.run_for(world.network.now() - start);
    const std::int64_t idle = sends() - before - busy; // heartbeats and gossip
    EXPECT_GE(busy, 2 * asks_in_turn);
    EXPECT_LE(busy - idle, 2 * asks_in_turn + 5);
}

} // namespace
} // namespace muster::test

// SPDX-License-Identifier: Apache-2.0
/// What a tell costs on its way to the socket, to a worker and back: copies of its payload, and sends.
#include "node_pair.hpp"
#include "wire/ask_path.hpp"
#include "wire/shared_payloads.hpp"
#include <algorithm>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/deferred.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <muster/sharding/topics.hpp>

namespace muster::test {
namespace {

constexpr std::string_view payload_mark = "<payload>";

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
    std::vector<const void*> marked; ///< the sent parts that begin with payload_mark, in order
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
        for (const Slice& part : parts) {
            memory_.sent.insert(part.data());
            if (part.text().starts_with(payload_mark)) memory_.marked.push_back(part.data());
        }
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
    void start_nodes(std::size_t retained_bytes_max = 64 * mib, const Configure& further = {}) {
        std::size_t index = 0;
        const auto configure = [&](RemoteAdapterConfig& config) {
            if (further) further(config);
            config.daemon.workers = 1;
            config.transport.retained_bytes_max = retained_bytes_max;
            if (!is_observed) return;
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

    bool is_observed = true;                          ///< it takes a decorator, which rules out I/O loops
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

/// Follows the buffers of an application to the sockets.
class ZeroCopy : public WorkerPath {
public:
    /// The smallest that is not copied, one within a frame, and one that travels in fragments.
    static constexpr std::array<std::size_t, 3> sizes{wire::referred_payload_bytes_min, 100 * kib, mib};

    void start_readers(const Configure& configure = {}) {
        start_nodes(64 * mib, configure);
        const auto read = [this](const Delivery& tell) {
            arrived.emplace_back(tell.text());
            if (tell.is_question()) tell.reply(text("read"));
        };
        for (std::size_t i = 0; i < memory.size(); ++i)
            readers.push_back(node(i).receive(path, read).value());
    }
    /// Content that differs from all before it, and in each of its parts.
    std::string content(std::size_t bytes) {
        std::string made{payload_mark};
        while (made.size() < bytes) made += std::to_string(++counter);
        made.resize(bytes);
        contents.push_back(made);
        return made;
    }
    Tell moved(std::size_t bytes) {
        std::string payload = content(bytes);
        addresses.push_back(payload.data());
        return zero_copy_tell("text", std::move(payload));
    }
    void expect_sent_uncopied_by(std::size_t sender) {
        ASSERT_TRUE(world.run_until([&] { return arrived.size() == contents.size(); }));
        EXPECT_TRUE(arrived == contents);
        EXPECT_EQ(memory.at(sender).marked, addresses);
    }
    /// Sends a shared block to node 1, and keeps no reference to it.
    std::weak_ptr<std::string> tell_shared(std::size_t bytes, TellResult expected = TellResult::Queued) {
        const auto block = std::make_shared<std::string>(content(bytes));
        addresses.push_back(block->data());
        EXPECT_EQ(node(0).tell(worker(1), zero_copy_tell("text", block, std::span{*block})), expected);
        return block;
    }

    std::size_t counter = 0;
    std::vector<std::string> contents;
    std::vector<const void*> addresses; ///< of the application's buffers
    std::vector<std::string> arrived;
    std::vector<Registration> readers;
};

TEST_F(ZeroCopy, ATellIsSentFromAStringAVectorOrASharedBlock) {
    start_readers();
    for (const std::size_t bytes : sizes) {
        EXPECT_EQ(node(0).tell(worker(1), moved(bytes)), TellResult::Queued);
        const std::string characters = content(bytes);
        std::vector<char> elements(characters.begin(), characters.end());
        addresses.push_back(elements.data());
        EXPECT_EQ(node(0).tell(worker(1), zero_copy_tell("text", std::move(elements))), TellResult::Queued);
        tell_shared(bytes);
    }
    expect_sent_uncopied_by(0);
}

TEST_F(ZeroCopy, ATellBehindAFragmentedOneIsNotCopied) {
    start_readers();
    for (const std::size_t bytes : {mib, 100 * kib, 8 * kib})
        EXPECT_EQ(node(0).tell(worker(1), moved(bytes)), TellResult::Queued);
    expect_sent_uncopied_by(0);
}

TEST_F(ZeroCopy, ATellWithATraceContextIsNotCopied) {
    start_readers();
    std::vector<std::string> traces;
    readers[1].end();
    on_tell([&](const Delivery& tell) {
        arrived.emplace_back(tell.text());
        traces.emplace_back(Slice{tell.trace_context()}.text());
    });
    for (const std::size_t bytes : sizes) {
        Tell traced = moved(bytes);
        traced.trace_context = payload_of("trace");
        EXPECT_EQ(node(0).tell(worker(1), traced), TellResult::Queued);
    }
    expect_sent_uncopied_by(0);
    EXPECT_EQ(traces, std::vector<std::string>(sizes.size(), "trace"));
}

TEST_F(ZeroCopy, ATellFromAWorkerIsNotCopied) {
    start_readers();
    node(0).workers()[0]->post([this] {
        for (const std::size_t bytes : sizes)
            EXPECT_EQ(node(0).tell(worker(1), moved(bytes)), TellResult::Queued);
    });
    ASSERT_TRUE(world.run_until([&] { return !contents.empty(); }));
    expect_sent_uncopied_by(0);
}

TEST_F(ZeroCopy, TellsThatWaitForRoomAreNotCopied) {
    start_readers(small_queues);
    Outcomes queued;
    for (int i = 0; i < 10; ++i) node(0).async_tell(worker(1), moved(100 * kib), queued.token());
    EXPECT_EQ(node(0).tell(worker(1), text("more")), TellResult::Full);
    node(0).async_tell(worker(1), moved(mib), queued.token());
    expect_sent_uncopied_by(0);
    EXPECT_EQ(queued.succeeded, 11U);
}

TEST_F(ZeroCopy, AnAskIsNotCopiedEvenIfItBeginsAfterItsTellIsGone) {
    start_readers();
    for (const std::size_t bytes : sizes) {
        node(0).async_ask(worker(1), moved(bytes), 1h, asks.token());
        auto later = node(0).async_ask(worker(1), moved(bytes), 1h, boost::asio::deferred);
        std::move(later)(asks.token());
    }
    expect_sent_uncopied_by(0);
    ASSERT_TRUE(wait_for(asks, 2 * sizes.size()));
    EXPECT_EQ(asks.succeeded, asks.ended);
}

TEST_F(ZeroCopy, NoFormOfReplyIsCopiedEvenIfItWaitsForRoom) {
    start_nodes(64 * mib, small_queues);
    std::size_t bytes = 0;
    handler = node(1)
                  .receive(path,
                           [&](const Delivery& request) {
                               if (request.text() == "now")
                                   request.reply(moved(bytes));
                               else if (request.text() == "later")
                                   request.responder().reply(moved(bytes));
                               else
                                   request.async_reply(moved(bytes), 1h, replies.token());
                           })
                  .value();
    const auto keep = [this](const result<Answer>& answer) {
        arrived.emplace_back(answer.value().payload.text());
    };
    for (const std::size_t size : sizes) {
        bytes = size;
        const std::size_t before = arrived.size();
        for (const char* const form : {"now", "later", "awaited", "now", "later", "awaited"})
            node(0).async_ask(worker(1), text(form), 1h, keep);
        ASSERT_TRUE(world.run_until([&] { return arrived.size() == before + 6; }));
    }
    // Replies to different asks have no order.
    EXPECT_TRUE(std::ranges::is_permutation(arrived, contents));
    EXPECT_TRUE(std::ranges::is_permutation(memory.at(1).marked, addresses));
    EXPECT_GT(metric(1, "node.replies.waited"), 0);
}

TEST_F(ZeroCopy, ARetainedPayloadIsSentOnFromWhereItLies) {
    start_readers();
    std::vector<Slice> kept;
    readers[1].end();
    on_tell([&](const Delivery& tell) { kept.push_back(tell.retain()); });
    for (const std::size_t bytes : sizes) node(0).tell(worker(1), moved(bytes));
    ASSERT_TRUE(world.run_until([&] { return kept.size() == sizes.size(); }));

    addresses.clear();
    for (const Slice& payload : std::exchange(kept, {})) {
        addresses.push_back(payload.data());
        EXPECT_EQ(node(1).tell(worker(2), zero_copy_tell("text", payload)), TellResult::Queued);
    }
    expect_sent_uncopied_by(1);
}

TEST_F(ZeroCopy, AHandlerOnTheSameNodeReadsTheSendersBuffer) {
    start_nodes(64 * mib, small_queues);
    std::vector<std::string> senders;
    on_tell([&](const Delivery& tell) {
        if (tell.text() == "small") return payloads.pop_back();
        arrived.emplace_back(tell.text());
        if (tell.is_question())
            tell.reply(text("read"));
        else
            senders.emplace_back(tell.raw().sender_path.value_or("none"));
    });
    const ActorAddress sender = ActorAddress::of(world.address_of(1), "/user/sender").value();
    Outcomes queued; // most of them wait for room
    for (const std::size_t bytes : sizes) {
        Tell traced = moved(bytes);
        traced.trace_context = payload_of("trace");
        traced.sender_path = sender.text();
        node(1).async_tell(worker(1), traced, queued.token());
        node(1).async_tell(worker(1), text("small"), queued.token());
        node(1).async_tell(worker(1), moved(bytes), queued.token());
    }
    ASSERT_TRUE(world.run_until([&] { return arrived.size() == contents.size(); }));
    for (const std::size_t bytes : sizes) {
        node(1).async_ask(worker(1), moved(bytes), 1h, asks.token());
        ASSERT_TRUE(wait_for(asks, asks.ended + 1));
    }
    EXPECT_EQ(asks.succeeded, sizes.size());
    EXPECT_TRUE(arrived == contents);
    EXPECT_EQ(std::ranges::count(senders, sender.text()), std::ssize(sizes));
    EXPECT_TRUE(std::ranges::equal(payloads, addresses, {},
                                   [](auto payload) -> const void* { return payload.data(); }));
}

TEST_F(ZeroCopy, AnAskerOnTheSameNodeSharesTheReplysBufferUntilItDropsTheAnswer) {
    start_nodes();
    auto block = std::make_shared<std::string>(content(100 * kib));
    on_tell(
        [&](const Delivery& request) { request.reply(zero_copy_tell("text", block, std::span{*block})); });
    std::optional<result<Answer>> answer;
    node(1).async_ask(worker(1), text("?"), 1h, [&](result<Answer> got) { answer = std::move(got); });
    ASSERT_TRUE(world.run_until([&] { return answer.has_value(); }));
    world.network.run_for(1s);
    EXPECT_EQ(answer.value().value().payload.data(), payload_of(*block).data());
    EXPECT_EQ(block.use_count(), 2);
    answer.reset();
    EXPECT_EQ(block.use_count(), 1);
}

TEST_F(ZeroCopy, TellMembersSendsOneBufferToAll) {
    start_readers();
    for (const std::size_t bytes : sizes) {
        memory[0].marked.clear();
        arrived.clear();
        EXPECT_EQ(node(0).tell_members(path, moved(bytes)), 3U);
        ASSERT_TRUE(world.run_until([&] { return arrived.size() == 3; }));
        EXPECT_TRUE(arrived == std::vector<std::string>(3, contents.back()));
        EXPECT_EQ(memory[0].marked, std::vector<const void*>(2, addresses.back()));
    }
}

TEST_F(ZeroCopy, TellMembersCopiesABorrowedPayloadOnce) {
    start_readers();
    for (const std::size_t bytes : sizes) {
        memory[0].marked.clear();
        arrived.clear();
        std::string borrowed = content(bytes);
        EXPECT_EQ(node(0).tell_members(path, text(borrowed)), 3U);
        std::ranges::fill(borrowed, '!');
        ASSERT_TRUE(world.run_until([&] { return arrived.size() == 3; }));
        EXPECT_TRUE(arrived == std::vector<std::string>(3, contents.back()));
        ASSERT_EQ(memory[0].marked.size(), 2U);
        EXPECT_EQ(memory[0].marked[0], memory[0].marked[1]);
    }
}

TEST_F(ZeroCopy, APublicationCopiesABorrowedPayloadOnce) {
    start_readers();
    std::vector<Topics> topics;
    for (std::size_t i = 0; i < 3; ++i) topics.push_back(Topics::start(world[i].daemon()).value());
    const auto read = [this](const Delivery& tell) { arrived.emplace_back(tell.text()); };
    for (std::size_t i = 1; i < 3; ++i) readers.push_back(topics[i].subscribe("news", read).value());
    world.network.run_for(5s);
    ASSERT_EQ(topics[0].subscribing_nodes("news"), 2U);
    for (const std::size_t bytes : sizes) {
        memory[0].marked.clear();
        arrived.clear();
        std::string borrowed = content(bytes);
        EXPECT_EQ(topics[0].publish("news", text(borrowed)).value().queued, 2U);
        std::ranges::fill(borrowed, '!');
        ASSERT_TRUE(world.run_until([&] { return arrived.size() == 2; }));
        EXPECT_TRUE(arrived == std::vector<std::string>(2, contents.back()));
        ASSERT_EQ(memory[0].marked.size(), 2U);
        EXPECT_EQ(memory[0].marked[0], memory[0].marked[1]);
    }
}

TEST_F(ZeroCopy, ABufferIsReleasedAfterItsConfirmationAndNotBefore) {
    is_observed = false;
    start_readers();
    for (const std::size_t bytes : sizes) {
        cut(0, 1);
        const std::weak_ptr<std::string> block = tell_shared(bytes);
        world.network.run_for(1s);
        EXPECT_FALSE(block.expired());
        world.heal();
        ASSERT_TRUE(world.run_until([&] { return block.expired(); }));
        EXPECT_TRUE(arrived == contents);
    }
}

TEST_F(ZeroCopy, ABufferIsReleasedWhenItsTellIsRefusedOrItsSessionEnds) {
    is_observed = false;
    start_readers(small_queues);
    cut(0, 1);
    const std::weak_ptr<std::string> queued = tell_shared(200 * kib);
    EXPECT_TRUE(tell_shared(200 * kib, TellResult::Full).expired());
    EXPECT_FALSE(queued.expired());
    EXPECT_TRUE(world.run_until([&] { return queued.expired(); }, 120s));
    EXPECT_TRUE(arrived.empty());
}

boost::asio::awaitable<void> ask_for_prices(ClusterDaemonHandle& node, ActorAddress to, std::string symbol) {
    const Tell named = text("the last price of " + symbol);
    (co_await node.async_ask(to, named, 1h, boost::asio::use_awaitable)).value();
    (co_await node.async_ask(to, text("the first price of " + symbol), 1h, boost::asio::use_awaitable))
        .value();
    (co_await node.async_ask(to, {.payload = payload_of(symbol)}, 1h, boost::asio::use_awaitable)).value();
    // Released programs may have a conditional here, which g++ 12 mishandles for types with a destructor.
    const bool is_known = symbol == "ACME";
    (co_await node.async_ask(to, is_known ? text("known") : text("new"), 1h, boost::asio::use_awaitable))
        .value();
}

TEST_F(ZeroCopy, ACoroutineAsksWithTheTextOfATemporaryString) {
    start_readers();
    bool has_ended = false;
    co_spawn(world[0].runtime->executor(), ask_for_prices(node(0), worker(1), "ACME"),
             [&](const std::exception_ptr& thrown) { has_ended = !thrown; });
    ASSERT_TRUE(world.run_until([&] { return has_ended; }));
    EXPECT_EQ(arrived, (std::vector<std::string>{"the last price of ACME", "the first price of ACME", "ACME",
                                                 "known"}));
}

} // namespace
} // namespace muster::test

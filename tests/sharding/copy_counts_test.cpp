// SPDX-License-Identifier: Apache-2.0
/// Counts the copies of large payloads between two nodes on real sockets (limits.md, Copies). Under a
/// sanitizer nothing is counted, and the tests check only that the payloads arrive unchanged.
#include "../support/copy_counter.hpp"
#include <boost/asio/co_spawn.hpp>
#include <gtest/gtest.h>
#include <muster/muster.hpp>
#include <muster/sharding/actors.hpp>
#include <muster/tls/credentials.hpp>

namespace muster::test {
namespace {

using namespace std::chrono_literals;
using boost::asio::awaitable;
using boost::asio::use_awaitable;

constexpr std::size_t kib = 1024;

struct Put {
    static constexpr auto manifest = "put";
    std::string bytes;
    void serialize(auto& archive, unsigned /*version*/) { archive& bytes; }
};
struct Block {
    static constexpr auto manifest = "block";
};

struct Traffic {
    void receive(std::string_view bytes) {
        EXPECT_TRUE(bytes == put.bytes);
        ++received;
    }
    Put put;
    std::size_t received = 0;
    std::function<awaitable<void>()> block;
};

struct Reader : Actor<Reader, Put, Block> {
    explicit Reader(Traffic* shared) : traffic(*shared) {}
    void on(const Put& put) { traffic.receive(put.bytes); }
    awaitable<void> on(Block /*message*/) { return traffic.block(); }
    Traffic& traffic;
};

/// A node that runs only inside run(), so that it knows which copies are its own.
struct CountedNode {
    explicit CountedNode(bool has_tls) {
        net::RuntimeOptions options;
        options.log_sink = std::make_shared<MemoryLogSink>();
        runtime = make_runtime(Backend::Epoll, std::move(options)).value();
        RemoteAdapterConfig config;
        config.transport.cluster_name = "copies";
        config.transport.same_host = SameHost::Off;
        config.transport.association_bytes_max = 1024 * kib;
        if (has_tls) {
            config.transport.tls.mode = Tls::Require;
            config.transport.tls.credentials =
                tls::Credentials::of_secrets("test " + std::string(64, '7')).value();
        }
        node.emplace(Node::start(*runtime, std::move(config)).value());
    }
    void run() {
        const std::size_t before = copied_bytes();
        runtime->run_until(runtime->monotonic_now() + 200us);
        copied += copied_bytes() - before;
    }
    std::int64_t metric(std::string_view name) const { return runtime->metrics().value(name); }

    std::unique_ptr<net::Runtime> runtime;
    std::optional<Node> node;
    std::optional<Actors<Reader>> readers;
    std::optional<ShardGroup> group;
    std::size_t copied = 0;
};

/// The parameter turns TLS on.
class CopyCounts : public testing::TestWithParam<bool> {
protected:
    using Send = std::function<awaitable<result<void>>()>;
    enum class Pace : std::uint8_t {
        Few,       ///< they fit into the transport's queue
        Stream,    ///< they do not
        Congested, ///< a stream whose host stalls until a tell has waited in the Router
    };
    /// What the guide says without TLS.
    struct Copies {
        double from_8_kib = 0;
        double from_32_kib = from_8_kib;
        double receiver_max = 1; ///< of a payload in one frame, which may be cut
    };

    void SetUp() override {
        host.node->join(host.node->address());
        sender.node->join(host.node->address());
        host.readers.emplace(
            Actors<Reader>::start(*host.node, {.name = "readers", .count = 1}, &traffic).value());
        sender.readers.emplace(
            Actors<Reader>::start_proxy(*sender.node, {.name = "readers", .count = 1}).value());
        const auto read = [this](const Delivery& tell) { traffic.receive(tell.text()); };
        host.node->receive("/user/reader", read).value().detach();
        ShardHost hooks{
            .begin = [](const ShardStart&) {},
            .end = [](std::size_t) { return std::string{}; },
            .receive = [read](std::size_t, std::string_view, const Delivery& tell) { read(tell); }};
        host.group.emplace(
            ShardGroup::start(*host.node, {.name = "shards", .count = 1}, std::move(hooks)).value());
        sender.group.emplace(ShardGroup::start_proxy(*sender.node, {.name = "shards", .count = 1}).value());
        run_until([&] { return sender.node->snapshot().up_members().size() == 2; });
    }
    void run_until(const std::function<bool()>& is_done) {
        for (const Instant end = host.runtime->monotonic_now() + 60s; !is_done(); host.run()) {
            if (host.runtime->monotonic_now() > end) throw std::runtime_error{"timed out"};
            sender.run();
        }
    }
    static awaitable<void> repeat(const Send& send, std::size_t count) {
        for (std::size_t i = 0; i < count; ++i) {
            const result<void> sent = co_await send();
            sent.value();
        }
    }
    static awaitable<result<void>> outcome(bool is_sent = true) {
        EXPECT_TRUE(is_sent);
        co_return result<void>{};
    }
    static auto callback() {
        return [](const result<void>& sent) { EXPECT_TRUE(sent); };
    }
    void transfer(const Send& send, std::size_t count, bool stalls_host = false) {
        traffic.received = 0;
        bool has_ended = false;
        co_spawn(sender.runtime->executor(), repeat(send, count), [&](const std::exception_ptr& thrown) {
            EXPECT_FALSE(thrown);
            has_ended = true;
        });
        const auto waited = [this] { return sender.metric("sharding.tells.waited"); };
        for (const auto before = waited(); stalls_host && waited() == before; sender.run())
            ASSERT_FALSE(has_ended) << "no tell has waited";
        run_until([&] { return has_ended && traffic.received == count; });
    }
    void set_size(std::size_t bytes) {
        traffic.put.bytes.clear();
        for (std::size_t i = bytes; traffic.put.bytes.size() < bytes; ++i)
            traffic.put.bytes += std::to_string(i);
        traffic.put.bytes.resize(bytes);
    }
    /// Since the counts were reset. What OpenSSL copies depends on its version, so TLS has a range.
    void expect_counts(std::size_t messages, const Copies& expected) const {
        if (!counts_copies()) return;
        constexpr double tolerance = 0.2; // for headers and gossip
        const std::size_t bytes = traffic.put.bytes.size();
        SCOPED_TRACE(std::to_string(bytes) + " bytes");
        const auto per_byte = [&](const CountedNode& side) {
            return static_cast<double>(side.copied) / static_cast<double>(messages * bytes);
        };
        const double sending = bytes < 32 * kib ? expected.from_8_kib : expected.from_32_kib;
        EXPECT_GE(per_byte(sender), sending + (GetParam() ? 1 : 0) - tolerance);
        EXPECT_LE(per_byte(sender), sending + (GetParam() ? 3 : 0) + tolerance);
        const double reassembly = bytes > 256 * kib ? 1 : 0;
        EXPECT_LE(per_byte(host), expected.receiver_max + reassembly + (GetParam() ? 2 : 0) + tolerance);
    }
    void expect_copies(const Copies& expected, Pace pace, const Send& send) {
        // The fourth size all but fills its buffer, and the last one travels in fragments.
        for (const std::size_t bytes : {8 * kib, 31 * kib, 32 * kib, 64 * kib - 16, 300 * kib}) {
            set_size(bytes);
            transfer(send, 1); // finds the route, and the size of the encoder's buffer
            sender.copied = host.copied = 0;
            const std::size_t messages = pace != Pace::Few ? 4096 * kib / bytes : 2;
            transfer(send, messages, pace == Pace::Congested);
            expect_counts(messages, expected);
        }
    }

    Traffic traffic;
    CountedNode host{GetParam()};
    CountedNode sender{GetParam()};
    const std::string key = "key";
};

TEST_P(CopyCounts, ATellToAHandlerIsCopiedOnceUnlessItOwnsItsPayload) {
    const ActorAddress to = host.node->actor("/user/reader");
    expect_copies({1}, Pace::Stream,
                  [&] { return sender.node->async_tell(to, text(traffic.put.bytes), use_awaitable); });
    expect_copies({0}, Pace::Stream, [&] {
        const Tell owner = zero_copy_tell("text", std::make_shared<int>(), std::span{traffic.put.bytes});
        return sender.node->async_tell(to, owner, use_awaitable);
    });
}

TEST_P(CopyCounts, ATellToAShardIsCopiedOnce) {
    expect_copies({1}, Pace::Few, [&] {
        return outcome(sender.group->tell(0, key, text(traffic.put.bytes)) == TellResult::Queued);
    });
}

TEST_P(CopyCounts, AnAwaitedTellToAShardIsCopiedTwiceEvenIfItWaits) {
    expect_copies({2}, Pace::Congested, [&] {
        return sender.group->async_tell(0, key, text(traffic.put.bytes), 1h, use_awaitable);
    });
}

TEST_P(CopyCounts, ATellToAnActorIsSentFromWhereItWasEncoded) {
    expect_copies({3, 2, 2}, Pace::Few,
                  [&] { return outcome(sender.readers->tell(key, traffic.put).has_value()); });
}

TEST_P(CopyCounts, AnAwaitedAskIsSentFromWhereItWasEncoded) {
    expect_copies({3, 2, 2}, Pace::Few, [&] { return sender.readers->ask(key, traffic.put, 1h); });
}

TEST_P(CopyCounts, AnAsyncAskIsSentFromWhereItWasEncoded) {
    expect_copies({3, 2, 2}, Pace::Few,
                  [&] { return sender.readers->async_ask(key, traffic.put, 1h, use_awaitable); });
}

TEST_P(CopyCounts, WaitingForTheLaneCostsNoCopy) {
    expect_copies({3, 2, 2}, Pace::Congested,
                  [&] { return sender.readers->async_tell(key, traffic.put, 1h, use_awaitable); });
}

TEST_P(CopyCounts, WaitingForABusyKeyCostsTheSenderNoCopy) {
    bool is_blocked = true;
    traffic.block = [&]() -> awaitable<void> {
        while (is_blocked) {
            auto pause = host.runtime->sleep_until(host.runtime->monotonic_now() + 1ms);
            static_cast<void>(co_await std::move(pause));
        }
    };
    const Send send = [&] { return sender.readers->async_tell(key, traffic.put, 1h, use_awaitable); };
    set_size(1024 * kib);
    ASSERT_TRUE(sender.readers->tell(key, Block{}));
    std::size_t told = 0;
    run_until([&] {
        if (told < 6 && sender.readers->tell(key, traffic.put)) ++told;
        return sender.metric("sharding.keys.paused") != 0;
    });

    // These wait for the key. With TLS, the count may include the last of those before them.
    constexpr std::size_t waiting = 32;
    sender.copied = host.copied = 0;
    for (std::size_t i = 0; i < waiting; ++i)
        co_spawn(sender.runtime->executor(), repeat(send, 1),
                 [](const std::exception_ptr& thrown) { EXPECT_FALSE(thrown); });
    sender.runtime->post([&] { is_blocked = false; });
    run_until([&] { return traffic.received == told + waiting; });
    expect_counts(waiting, {3, 2, 3});
}

TEST_P(CopyCounts, AnAskWithACallbackIsSentFromWhereItWasEncoded) {
    expect_copies({3, 2, 2}, Pace::Few, [&] {
        sender.readers->async_ask(key, traffic.put, 1h, callback());
        return outcome();
    });
}

TEST_P(CopyCounts, ATellWithACallbackIsCopiedTwiceMore) {
    expect_copies({5, 4, 2}, Pace::Stream, [&] {
        sender.readers->async_tell(key, traffic.put, 1h, callback());
        return outcome();
    });
}

TEST_P(CopyCounts, TheLongestKeyAndALocalActorGetTheirPayloads) {
    const std::string longest(ShardGroup::key_bytes_max, 'k');
    for (const std::size_t bytes : {8 * kib, 64 * kib - 16}) {
        set_size(bytes);
        for (CountedNode* const from : {&sender, &host}) {
            transfer([&] { return from->readers->ask(longest, traffic.put, 1h); }, 2);
            EXPECT_EQ(from->readers->tell(longest + longest + longest, traffic.put).error(), Errc::too_large);
        }
    }
}

INSTANTIATE_TEST_SUITE_P(Tls, CopyCounts, testing::Bool(), testing::PrintToStringParamName{});

} // namespace
} // namespace muster::test

// SPDX-License-Identifier: Apache-2.0
/// What typed tells and asks take from the heap once nodes are warm, and what unknown paths take.
#include "../../bench/allocations.hpp"

#include <algorithm>
#include <gtest/gtest.h>
#include <limits>
#include <muster/log.hpp>
#include <muster/node/remote_adapter.hpp>
#include <muster/node/typed.hpp>
#include <muster/runtime.hpp>
#include <string>
#include <vector>

namespace muster::test {
namespace {

using namespace std::chrono_literals;

struct Payment {
    std::uint64_t cents = 0;
    std::string note;
    std::vector<std::uint32_t> tags;
    template <class Archive>
    void serialize(Archive& archive, unsigned /*version*/) {
        archive& cents& note& tags;
    }
};

class TypedAllocations : public testing::Test {
protected:
    static constexpr std::uint64_t round_trips = 20;
    /// Under ASan every received value is new. A Payment then takes three allocations, and a number one.
    static constexpr std::uint64_t new_values = detail::has_address_sanitizer ? round_trips : 0;

    void SetUp() override {
        net::RuntimeOptions options;
        options.log_sink = std::make_shared<MemoryLogSink>();
        runtime = make_runtime(Backend::Epoll, std::move(options)).value();
        there.emplace(start_node(*runtime, "test", "127.0.0.1:0").value());
        here.emplace(start_node(*runtime, "test", "127.0.0.1:0", {there->address().host_port()}).value());
        codec->add<Payment>("a-payment-with-a-long-name").value();
        codec->add<std::uint64_t>("cents").value();
        client.emplace(*here, codec);
        const auto book = [](const Payment& booked) { return booked.cents; };
        bank = TypedNode{*there, codec}.receive<Payment>("/user/bank", book).value();
        to = there->actor("/user/bank");
        for (int i = 0; i < 1000 && here->snapshot().up_members().size() < 2; ++i)
            runtime->run_until(runtime->monotonic_now() + 10ms);
    }
    void on_reply() {
        if (--left > 0) send();
    }
    /// The fewest allocations of a round. Heartbeats and gossip take some, but not in every round.
    std::uint64_t least(std::uint64_t expected) {
        std::uint64_t fewest = std::numeric_limits<std::uint64_t>::max();
        for (int round = 0; round < 200 && fewest > expected; ++round) {
            const std::uint64_t before = bench::allocations();
            left = round_trips;
            send();
            for (int i = 0; i < 2000 && left > 0; ++i) runtime->run_until(runtime->monotonic_now() + 10ms);
            EXPECT_EQ(left, 0U);
            fewest = std::min(fewest, bench::allocations() - before);
        }
        return fewest;
    }

    std::unique_ptr<net::Runtime> runtime;
    std::optional<ClusterRemoteAdapter> there, here;
    const std::shared_ptr<wire::Codec> codec = std::make_shared<wire::Codec>();
    std::optional<TypedNode> client;
    Registration bank;
    ActorAddress to;
    const Payment payment{1250, "rent for the month of March", {1, 2, 3, 4}};
    std::function<void()> send;
    std::uint64_t left = 0;
};

// The first message of a round is sent outside of the loop, which takes one allocation.

TEST_F(TypedAllocations, AreNoneForATellAndItsReply) {
    const ActorAddress sender = here->actor("/user/client");
    const auto replies =
        client->receive<std::uint64_t>("/user/client", [&](std::uint64_t) { on_reply(); }).value();
    send = [&] { client->try_tell(to, payment, sender).value(); };
    EXPECT_LE(least(4 * new_values + 1), 4 * new_values + 1);
}

TEST_F(TypedAllocations, AreNoneForEncodingALargeValue) {
    wire::Codec codec;
    codec.add<Payment>("payment").value();
    for (const std::size_t bytes : {40'000, 200'000, 1'000'000}) {
        const Payment large{1, std::string(bytes, 'x'), {}};
        const auto is_shared = [&] {
            return detail::TypedTell{nullptr, codec, large, {}}.tell().payload_owner != nullptr;
        };
        EXPECT_TRUE(is_shared());
        const std::uint64_t before = bench::allocations();
        for (int i = 0; i < 5; ++i) is_shared();
        EXPECT_EQ(bench::allocations(), before) << bytes;
    }
}

TEST_F(TypedAllocations, AreOneForAnAskWithACallback) {
    send = [&] {
        client->async_ask<std::uint64_t>(to, payment, 10s, [this](const result<std::uint64_t>& cents) {
            EXPECT_EQ(cents.value(), payment.cents);
            on_reply();
        });
    };
    const std::uint64_t expected = round_trips + 3 * new_values + 1;
    EXPECT_LE(least(expected), expected);
}

/// Two tasks carry the ask to its mailbox, and the call itself takes none.
TEST_F(TypedAllocations, AreTwoMoreIfTheHandlerIsACoroutine) {
    bank.end();
    const auto book = [](const Payment& booked) -> boost::asio::awaitable<std::uint64_t> {
        co_return booked.cents;
    };
    bank = TypedNode{*there, codec}.receive<Payment>("/user/bank", book).value();
    send = [&] {
        client->async_ask<std::uint64_t>(to, payment, 10s, [this](const result<std::uint64_t>& cents) {
            EXPECT_EQ(cents.value(), payment.cents);
            on_reply();
        });
    };
    const std::uint64_t expected = 3 * round_trips + 3 * new_values + 1;
    EXPECT_LE(least(expected), expected);
}

TEST(SerializerAllocations, AreNoneForAFlatStruct) {
    wire::PayloadSink sink;
    sink.append(1); // takes the sink's buffer
    sink.truncate(0);
    const Payment sent{1250, "rent", {}};
    Payment received;
    const std::uint64_t before = bench::allocations();
    Serializer<Payment>::encode(sent, sink).value();
    const Slice payload = sink.finish();
    Serializer<Payment>::decode(received, payload.bytes()).value();
    EXPECT_EQ(bench::allocations(), before);
    EXPECT_EQ(received.note, "rent");
}

TEST(DispatchAllocations, AreNoneForPathsThatNeverRepeat) {
    Dispatcher dispatcher;
    std::uint64_t handled = 0;
    const auto accounts = dispatcher.receive_prefix("/user/", [&](const Delivery&) { ++handled; }).value();
    std::vector<std::string> paths(2000);
    for (std::size_t i = 0; i < paths.size(); ++i)
        paths[i] = (i % 2 == 0 ? "/user/" : "/lost/") + std::to_string(i);
    const std::uint64_t before = bench::allocations();
    for (const std::string& target : paths) {
        std::uint64_t tag = 0;
        const ReceivedTell tell{.target_path = target, .target_tag = &tag};
        dispatcher.deliver_batch({&tell, 1});
    }
    EXPECT_EQ(bench::allocations(), before);
    EXPECT_EQ(handled, paths.size() / 2);
}

} // namespace
} // namespace muster::test

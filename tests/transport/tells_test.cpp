// SPDX-License-Identifier: Apache-2.0
/// Tells in batches and with interned texts (wire.md, Interned tells), between two nodes.
#include "harness.hpp"
#include "raw_peer.hpp"
#include "transport/teller.hpp"

#include <algorithm>
#include <map>
#include <memory>
#include <muster/wire/frame.hpp>
#include <span>
#include <stdexcept>
#include <string>
#include <vector>

namespace muster::test {
namespace {

using namespace std::chrono_literals;

std::string numbered_text(int i) { return "number " + std::to_string(i); }

std::span<const std::byte> chars_as_bytes(std::string_view text) { return std::as_bytes(std::span{text}); }

/// Records the tells of each batch.
struct BatchSink final : RemoteMessageSink {
    void deliver(std::string_view, std::string_view, const Slice&, std::optional<std::string_view>) override {
        ADD_FAILURE() << "whoever takes batches is given batches";
    }
    void deliver_batch(std::span<const ReceivedTell> tells) override {
        ++batches;
        for (const ReceivedTell& tell : tells) {
            paths.emplace_back(tell.target_path);
            texts.emplace_back(reinterpret_cast<const char*>(tell.payload.data()), tell.payload.size());
            kept.push_back(tell.retain());
            from.push_back(*tell.from);
            if (tell.target_tag) noted += (*tell.target_tag)++ > 0 ? 1 : 0;
        }
    }
    std::size_t batches = 0;
    std::size_t noted = 0; ///< tells whose path was seen before on their link
    std::vector<std::string> paths;
    std::vector<std::string> texts;
    std::vector<Slice> kept;
    std::vector<UniqueAddress> from;
};

class Tells : public TransportTest {};
INSTANTIATE_TEST_SUITE_P(On, Tells, testing::ValuesIn(backends()), backend_name);

TEST_P(Tells, OfABatchReachTheSinkThoughOneOfThemThrows) {
    struct PickySink final : RemoteMessageSink {
        void deliver(std::string_view, std::string_view, const Slice& payload,
                     std::optional<std::string_view>) override {
            if (payload.text() == numbered_text(3)) throw std::runtime_error("not the third");
            got.emplace_back(payload.text());
        }
        std::vector<std::string> got;
    };
    auto a = node();
    auto picky = std::make_shared<PickySink>();
    auto listening = TcpClusterTransport::listen(*runtime_, options());
    RecordingHandler handler;
    listening.value()->start(handler, picky);
    for (int i = 0; i < 10; ++i)
        a->transport->tell(listening.value()->self().address(), Told{.text = numbered_text(i)}.tell());
    ASSERT_TRUE(run_until([&] { return picky->got.size() == 9; })) << "the others come";
    EXPECT_EQ(metric("transport.tells.dropped.sink_failed"), 1);
    EXPECT_EQ(metric("transport.tells.delivered"), 9);
    EXPECT_TRUE(logged_about("transport.sink.failed", "not the third"));
    stop(*a);
    listening.value().reset();
}

TEST_P(Tells, ThatArriveTogetherReachTheSinkTogether) {
    auto a = node();
    auto sink = std::make_shared<BatchSink>();
    auto listening = TcpClusterTransport::listen(*runtime_, options());
    RecordingHandler handler;
    listening.value()->start(handler, sink);
    const Address there = listening.value()->self().address();
    const TellRoute route = a->transport->route(there);
    route.tell(Told{.text = numbered_text(0)}.tell());
    ASSERT_TRUE(run_until([&] { return sink->texts.size() == 1; }));
    std::vector<Told> told;
    std::vector<Tell> tells;
    for (int i = 1; i <= 200; ++i)
        told.push_back(Told{.path = i % 2 ? "/user/odd" : "/user/even", .text = numbered_text(i)});
    for (const Told& t : told) tells.push_back(t.tell());
    const TellBatchResult done = route.tell_batch(tells);
    EXPECT_EQ(done.queued, 200U);
    EXPECT_EQ(done.last, TellResult::Queued);
    ASSERT_TRUE(run_until([&] { return sink->texts.size() == 201; }));
    for (int i = 0; i <= 200; ++i) {
        EXPECT_EQ(sink->texts[static_cast<std::size_t>(i)], numbered_text(i));
        EXPECT_EQ(sink->kept[static_cast<std::size_t>(i)].text(), numbered_text(i));
        EXPECT_EQ(sink->from[static_cast<std::size_t>(i)], a->self());
        if (i > 0) EXPECT_EQ(sink->paths[static_cast<std::size_t>(i)], i % 2 ? "/user/odd" : "/user/even");
    }
    // A tell that has passed from an I/O loop to this one has no tag.
    EXPECT_EQ(sink->noted, forced_io_loops() == 0 ? 198U : 0U) << "each path was new once";
    // Batches start small again in each loop iteration. How many iterations it takes depends on the machine.
    EXPECT_LT(sink->batches, 100U + static_cast<std::size_t>(metric("transport.turns.over")));
    EXPECT_EQ(metric("transport.tells.delivered"), 201);
    sink->kept.clear();
    stop(*a);
    listening.value().reset();
}

TEST_P(Tells, OfABatchKeepTheOrderOfEachLane) {
    auto a = node();
    auto b = node();
    const TellRoute route = a->transport->route(b->address());
    route.tell(Told{}.tell());
    ASSERT_TRUE(run_until([&] { return b->sink->count() == 1; }));
    const ActorAddress ordinary = ActorAddress::of(b->address(), "/user/a").value();
    const ActorAddress reply = ActorAddress::of(b->address(), "/temp/ask/1").value();
    const ActorAddress urgent = ActorAddress::of(b->address(), "/user/urgent").value();
    std::vector<std::string> texts(300);
    std::vector<Tell> tells;
    std::map<std::string, std::vector<std::string>> told;
    for (std::size_t i = 0; i < texts.size(); ++i) {
        const ActorAddress& to = i % 7 < 4 ? ordinary : i % 7 < 6 ? reply : urgent;
        texts[i] = std::to_string(i);
        tells.push_back(
            {.target_path = to.path(), .payload = chars_as_bytes(texts[i]), .priority = to == urgent});
        told[std::string{to.path()}].push_back(texts[i]);
    }
    EXPECT_EQ(route.tell_batch(tells).queued, tells.size());
    ASSERT_TRUE(run_until([&] { return b->sink->count() == 1 + tells.size(); }));
    std::map<std::string, std::vector<std::string>> got;
    for (const auto& tell : b->sink->records()) got[tell.target_path].emplace_back(tell.payload.text());
    got.erase(Told{}.path);
    EXPECT_EQ(got, told);
    stop(*a);
    stop(*b);
}

TEST_P(Tells, ToKeptAddressesReachARestartedPeerUnderTheirNames) {
    auto a = node();
    auto b = node();
    auto same_port = options();
    same_port.listen_port = *b->address().port;
    std::vector<ActorAddress> actors;
    for (int i = 0; i < 20; ++i)
        actors.push_back(ActorAddress::of(b->address(), "/user/" + std::to_string(i)).value());
    const ActorAddress from = ActorAddress::of(a->address(), "/user/from").value();
    const auto tell = [&](const ActorAddress& to) {
        return a->transport->tell_actor(
            to, {.target_path = to.path(), .payload = chars_as_bytes(to.path()), .sender_path = from.text()});
    };
    for (int life = 0; life < 3; ++life) {
        for (std::size_t round = 1; round <= 3; ++round) {
            for (const ActorAddress& to : actors) ASSERT_EQ(tell(to), TellResult::Queued);
            ASSERT_TRUE(run_until([&] { return b->sink->count() == round * actors.size(); })) << life;
        }
        for (const auto& got : b->sink->records()) {
            EXPECT_EQ(got.target_path, got.payload.text());
            EXPECT_EQ(got.sender_path, from.text());
        }
        const UniqueAddress former = b->self();
        stop(*b);
        b = node(same_port);
        b->transport->tell(a->address(), Told{}.tell());
        ASSERT_TRUE(run_until([&] { return a->sink->count() == static_cast<std::size_t>(life) + 1; }));
        ASSERT_NE(b->self(), former);
        std::ranges::reverse(actors); // so that they get other numbers
    }
    stop(*a);
    stop(*b);
}

TEST_P(Tells, OfABatchAreQueuedAsFarAsThereIsRoom) {
    auto options = this->options();
    options.association_bytes_max = 2000;
    auto a = node(options);
    const std::uint16_t nobody = unused_port(*runtime_);
    const TellRoute route = a->transport->route(Address::remote("akka.tcp", "test", "127.0.0.1", nobody));
    const Told told{.text = std::string(100, 'x')};
    const std::vector<Tell> tells(100, told.tell());
    const TellBatchResult done = route.tell_batch(tells);
    EXPECT_EQ(done.last, TellResult::Full);
    EXPECT_GT(done.queued, 5U);
    EXPECT_LT(done.queued, 20U);
    EXPECT_EQ(metric("transport.tells.refused.full"), 1) << "the rest was not tried";
    EXPECT_EQ(TellRoute{}.tell_batch(tells).last, TellResult::NoRoute);
    stop(*a, 100ms);
}

TEST_P(Tells, MeanOnTheNextConnectionWhatTheyMeantBefore) {
    auto a = node();
    auto b = node();
    const TellRoute route = a->transport->route(b->address());
    route.tell(Told{.path = "/user/first"}.tell());
    ASSERT_TRUE(run_until([&] { return b->sink->count() == 1; }));
    for (int round = 1; round <= 5; ++round) {
        a->transport->renew_incarnation(Uid{100 + round}); // ends the connection and begins another
        for (int i = 0; i < 50; ++i)
            route.tell(Told{.path = i % 3 ? "/user/first" : "/user/other" + numbered_text(round),
                            .text = numbered_text(round * 1000 + i)}
                           .tell());
        ASSERT_TRUE(run_until([&] { return b->sink->count() == static_cast<std::size_t>(1 + 50 * round); }));
    }
    const auto records = b->sink->records();
    for (std::size_t k = 1; k < records.size(); ++k) {
        const int round = static_cast<int>((k - 1) / 50 + 1), i = static_cast<int>((k - 1) % 50);
        EXPECT_EQ(records[k].payload.text(), numbered_text(round * 1000 + i));
        EXPECT_EQ(records[k].target_path, i % 3 ? "/user/first" : "/user/other" + numbered_text(round));
    }
    EXPECT_EQ(metric("transport.frames.malformed"), 0);
    stop(*a);
    stop(*b);
}

TEST_P(Tells, AreTooLargeWhetherTheirTextsHaveNumbersOrNot) {
    auto options = this->options();
    options.frame_bytes_max = options.tell_bytes_max = 4096;
    auto a = node(options);
    auto b = node(options);
    const TellRoute route = a->transport->route(b->address());
    const Told small, large{.text = std::string(4096 - small.path.size(), 'x')};
    ASSERT_GT(wire::tell_frame_bytes(large.tell()), 4096 + wire::frame_header_bytes);
    EXPECT_EQ(route.tell(large.tell()), TellResult::TooLarge);
    for (int i = 0; i < 3; ++i) {
        EXPECT_EQ(route.tell(small.tell()), TellResult::Queued);
        ASSERT_TRUE(run_until([&] { return b->sink->count() == static_cast<std::size_t>(i + 1); }));
        EXPECT_EQ(route.tell(large.tell()), TellResult::TooLarge);
    }
    EXPECT_EQ(metric("transport.tells.refused.too_large"), 4);
    stop(*a);
    stop(*b);
}

TEST_P(Tells, ArePlainToAPeerWithoutMemoryForTexts) {
    auto a = node();
    auto options = this->options();
    options.interned_bytes_max = 0;
    auto sink = std::make_shared<BatchSink>();
    auto listening = TcpClusterTransport::listen(*runtime_, options);
    RecordingHandler handler;
    listening.value()->start(handler, sink);
    const TellRoute route = a->transport->route(listening.value()->self().address());
    for (int i = 0; i < 3; ++i) {
        route.tell(Told{.text = numbered_text(i)}.tell());
        ASSERT_TRUE(run_until([&] { return sink->texts.size() == static_cast<std::size_t>(i + 1); }));
    }
    EXPECT_EQ(sink->noted, 0U);
    sink->kept.clear();
    stop(*a);
    listening.value().reset();
}

/// The tells of a Teller, and tells past it, arrive in one order.
TEST_P(Tells, OfATellerArriveInOrderWithThoseThatGoByThemselves) {
    auto a = node();
    auto b = node();
    const TellRoute route = a->transport->route(b->address());
    const std::unique_ptr<Teller> teller = teller_for(route);
    constexpr int all = 3000;
    int told = 0;
    const auto tell_some = [&](int until) {
        for (; told < until; ++told) {
            const Told one{.path = "/user/" + std::to_string(told % 3), .text = numbered_text(told)};
            TellResult result = TellResult::Queued;
            if (told % 501 == 1) { // large, and shared
                const Slice payload = Slice::copy_of(one.text + std::string(40'000, ' '));
                Tell large = one.tell();
                large.payload = payload.bytes();
                large.payload_owner = payload.owner();
                result = teller->tell(large);
            } else if (told % 100 == 1) {
                teller->flush();
                result = route.tell(one.tell());
            } else {
                result = teller->tell(one.tell());
            }
            ASSERT_EQ(result, TellResult::Queued);
        }
    };
    const auto arrived = [&] { return b->sink->count() == static_cast<std::size_t>(told); };
    tell_some(10);
    teller->flush();
    ASSERT_TRUE(run_until(arrived)) << "before and while it connects";
    tell_some(all);
    teller->flush();
    ASSERT_TRUE(run_until(arrived));
    std::map<std::string, int> next{{"/user/0", 0}, {"/user/1", 1}, {"/user/2", 2}};
    for (const RemoteTellRecord& record : b->sink->records()) {
        const std::string text{record.payload.text()};
        int& number = next.at(record.target_path);
        ASSERT_EQ(text.substr(0, text.find_last_not_of(' ') + 1), numbered_text(number));
        number += 3;
    }
    stop(*a);
    stop(*b);
}

TEST_P(Tells, OfATellerLeaveWithIt) {
    auto a = node();
    auto b = node();
    const TellRoute route = a->transport->route(b->address());
    route.tell(Told{}.tell());
    ASSERT_TRUE(run_until([&] { return b->sink->count() == 1; }));
    std::unique_ptr<Teller> teller = teller_for(route);
    for (int i = 0; i < 10; ++i) ASSERT_EQ(teller->tell(Told{}.tell()), TellResult::Queued);
    teller.reset();
    EXPECT_TRUE(run_until([&] { return b->sink->count() == 11; }));
    stop(*a);
    stop(*b);
}

TEST_P(Tells, OfATellerAreFullAtTheLimitAndNotLostThere) {
    TcpTransportOptions limited = options();
    limited.association_bytes_max = 100'000;
    auto a = node(limited);
    auto b = node();
    const TellRoute route = a->transport->route(b->address());
    route.tell(Told{}.tell());
    ASSERT_TRUE(run_until([&] { return b->sink->count() == 1; }));
    const std::unique_ptr<Teller> teller = teller_for(route);
    std::size_t told = 1;
    const Told large{.text = std::string(1000, 'x')};
    while (told < 10'000 && teller->tell(large.tell()) == TellResult::Queued) ++told;
    EXPECT_GT(told, 90U);
    EXPECT_LT(told, 150U) << "32 KiB beyond the limit are gathered at most";
    EXPECT_EQ(metric("transport.tells.refused.full"), 1);
    ASSERT_TRUE(run_until([&] { return b->sink->count() == told; }));
    // The queue keeps tells until their acknowledgement, which follows their delivery.
    ASSERT_TRUE(run_until([&] { return teller->tell(large.tell()) == TellResult::Queued; }));
    stop(*a);
    EXPECT_EQ(teller->tell(large.tell()), TellResult::Queued) << "it is gathered";
    teller->flush();
    EXPECT_EQ(teller->tell(large.tell()), TellResult::NoRoute);
    stop(*b);
}

TEST_P(Tells, ToAllCountOnceHoweverManyRecipientsKeepThem) {
    auto with = options();
    with.retained_bytes_max = 4U << 20U;
    auto a = node(with);
    const UniqueAddress self{Address::remote("akka.tcp", "test", "127.0.0.1", 1), Uid{1}};
    a->handler.acquainted.insert(self.address());
    RawPeer raw{*runtime_};
    raw.dial(*a->address().port);
    raw.send(wire::Hello{
        .features = wire::features_known, .cluster_name = "test", .from = self, .to = a->address()});
    wire::TellAll told{.payload =
                           Slice::copy_of(std::string(1'000'000, 'p'))}; // no receive buffer has as much
    std::string lane;
    for (std::uint32_t n = 0; n < 16; ++n) {
        lane += wire::encode_frame(wire::Define{n, "/user/" + std::to_string(n)}).value().text();
        told.targets.push_back(n);
    }
    lane += wire::encode_frame(told).value().text();
    raw.send(wire::Resume{{std::byte{1}}, 1, 1});
    constexpr std::size_t segment_bytes = 32 * 1024;
    for (std::size_t sent = 0; sent < lane.size(); sent += segment_bytes) {
        const std::string bytes = lane.substr(sent, segment_bytes);
        raw.send(wire::Segment{wire::Lane::Ordinary, true, false, static_cast<std::uint32_t>(bytes.size())});
        raw.send(bytes);
        ASSERT_TRUE(run_until([&] {
            const auto frames = raw.session_frames();
            const auto* const ack = frames.empty() ? nullptr : std::get_if<wire::Ack>(&frames.back());
            return ack && ack->position.consumed == sent + bytes.size();
        }));
    }
    EXPECT_EQ(a->sink->count(), told.targets.size());
    EXPECT_EQ(metric("transport.credit.withheld"), 0) << "a megabyte is kept, not sixteen";
    stop(*a);
}

} // namespace
} // namespace muster::test

// SPDX-License-Identifier: Apache-2.0
/// Large tells and slow sinks: the queue of one association, and whole transports.
#include "transport/sending/large_tells.hpp"

#include "harness.hpp"
#include "link/assembly.hpp"
#include "link/frame_reader.hpp"
#include "raw_peer.hpp"
#include "wire/shared_payloads.hpp"
#include <algorithm>
#include <array>
#include <memory>
#include <numeric>
#include <string>
#include <vector>

namespace muster::transport {
namespace {

constexpr std::size_t frame_bytes_max = 10'000;

class LargeTellsQueue : public testing::Test {
protected:
    /// Queues a tell of `bytes` payload bytes that begin with `text`.
    Outbox::Put tell(std::string_view to, std::string text, std::size_t bytes) {
        text.resize(std::max(bytes, text.size()), '.');
        const Tell tell{to, "m", std::as_bytes(std::span{text}), std::nullopt};
        const std::size_t frame = wire::tell_frame_bytes(tell);
        return large_.takes(to, frame) ? large_.put(tell, frame) : outbox_.put(tell, frame);
    }
    /// Makes one send. Returns the tells that it completes at the peer, as "RECIPIENT:BEGINNING".
    std::vector<std::string> send(std::size_t bytes_max = 20'000) {
        std::vector<Slice> parts;
        const auto before = large_.take(parts, 1);
        const auto batch = outbox_.take(parts, bytes_max);
        const auto behind = large_.take(parts, 1);
        std::size_t bytes = before.bytes + batch.bytes + behind.bytes;
        std::size_t all = 0;
        std::vector<std::string> arrived;
        for (Slice& part : parts) {
            all += part.size();
            reader_.feed(std::move(part));
            FrameReader::Frame frame;
            while (reader_.next(frame) == FrameReader::Next::Frame) arrive(frame.body, arrived);
        }
        EXPECT_EQ(all, bytes);
        outbox_.sent(batch.bytes);
        large_.sent(before.held);
        large_.sent(behind.held);
        return arrived;
    }
    void arrive(std::span<const std::byte> body, std::vector<std::string>& out) {
        wire::TellPartView part;
        if (wire::parse_tell_part(body, part)) {
            EXPECT_LE(body.size(), frame_bytes_max);
            const auto outcome = assembly_.add(part, true, {});
            EXPECT_NE(outcome, Assembly::Outcome::Wrong) << assembly_.wrong();
            if (outcome == Assembly::Outcome::Complete) arrive(assembly_.take().bytes(), out);
            return;
        }
        Tell tell;
        ASSERT_TRUE(wire::parse_tell(body, tell));
        const std::string_view text{reinterpret_cast<const char*>(tell.payload.data()), tell.payload.size()};
        out.push_back(std::string{tell.target_path} + ":" + std::string{text.substr(0, text.find('.'))});
    }
    std::vector<std::string> send_all() {
        std::vector<std::string> arrived;
        while (large_.any() || !outbox_.empty()) {
            const auto more = send();
            arrived.insert(arrived.end(), more.begin(), more.end());
        }
        return arrived;
    }

    Outbox outbox_{ChunkPool::create(), {.bytes_max = 100'000, .body_bytes_max = frame_bytes_max}};
    LargeTells large_{outbox_, 1'000'000};
    FrameReader reader_{frame_bytes_max};
    MemoryBudget budget_{1 << 21};
    Assembly assembly_{budget_, 1'000'000};
};

TEST_F(LargeTellsQueue, KeepsTheOrderPerRecipientAndLetsOthersPass) {
    tell("/a", "1", 10);
    tell("/a", "2", 50'000);
    EXPECT_TRUE(large_.takes("/a", 10));
    tell("/a", "3", 10);
    tell("/b", "1", 10);
    tell("/a", "4", 9000);
    EXPECT_EQ(send_all(), (std::vector<std::string>{"/a:1", "/b:1", "/a:2", "/a:3", "/a:4"}));
    EXPECT_FALSE(large_.takes("/a", 10));
    EXPECT_FALSE(large_.any());
}

TEST_F(LargeTellsQueue, BeginsATellBehindWhatItsRecipientWasToldBefore) {
    for (int i = 0; i < 10; ++i) tell("/a", std::to_string(i), 9000);
    tell("/a", "last", 10'100); // two parts
    std::vector<std::string> expected;
    for (int i = 0; i < 10; ++i) expected.push_back("/a:" + std::to_string(i));
    expected.emplace_back("/a:last");
    EXPECT_EQ(send_all(), expected);
}

TEST_F(LargeTellsQueue, SendsASharedPayloadFromWhereItLies) {
    const Slice payload = Slice::copy_of(std::string(50'000, 'x'));
    const Tell tell{"/a", "m", payload.bytes(), "/user/me", payload.owner()};
    ASSERT_EQ(large_.put(tell, wire::tell_frame_bytes(tell)), Outbox::Put::Wake);
    std::vector<Slice> parts;
    EXPECT_EQ(large_.take(parts, 100'000).frames, 1U);
    std::size_t shared = 0;
    for (const Slice& part : parts) shared += part.owner() == payload.owner() ? part.size() : 0;
    EXPECT_EQ(shared, payload.size());
    std::vector<std::string> arrived;
    for (Slice& part : parts) {
        reader_.feed(std::move(part));
        FrameReader::Frame frame;
        while (reader_.next(frame) == FrameReader::Next::Frame) arrive(frame.body, arrived);
    }
    EXPECT_EQ(arrived, (std::vector{"/a:" + std::string(50'000, 'x')}));
}

TEST_F(LargeTellsQueue, HoldsOneChunkForWhatFollowsALargeTellUntilThatIsFull) {
    tell("/a", "large", 20'000);
    const std::size_t before = outbox_.chunks()->in_use();
    const std::string context(20, 't');
    for (int i = 0; i < 1000; ++i) {
        Tell small{"/a", "m", {}, std::nullopt};
        if (i % 2 == 0) small.trace_context = std::as_bytes(std::span{context});
        ASSERT_EQ(large_.put(small, wire::tell_frame_bytes(small)), Outbox::Put::Queued);
    }
    EXPECT_EQ(outbox_.chunks()->in_use() - before, 1U);
    EXPECT_EQ(send_all().size(), 1001U);
}

TEST_F(LargeTellsQueue, KeepsALimitOfFramesThatIsBelowWhatElseCountsAsSmall) {
    Outbox outbox{ChunkPool::create(), {.bytes_max = 100'000, .body_bytes_max = 4096}};
    LargeTells large{outbox, 1'000'000};
    const std::string text(5000, 'x');
    const Tell tell{"/a", "m", std::as_bytes(std::span{text}), std::nullopt};
    ASSERT_TRUE(large.takes("/a", wire::tell_frame_bytes(tell)));
    large.put(tell, wire::tell_frame_bytes(tell));
    std::vector<Slice> parts;
    large.take(parts, 100'000);
    EXPECT_EQ(parts.size(), 4U) << "two parts, each behind its head";
}

TEST_F(LargeTellsQueue, BeginsThoughOthersNeverCease) {
    tell("/a", "large", 30'000);
    std::vector<std::string> arrived;
    for (int i = 0; i < 100 && std::ranges::find(arrived, "/a:large") == arrived.end(); ++i) {
        while (tell("/b", "x", 5000) == Outbox::Put::Queued && outbox_.bytes() < 60'000) {
        }
        arrived = send();
    }
    EXPECT_FALSE(large_.any());
}

TEST_F(LargeTellsQueue, WaitsForNothingThatOthersWereToldLater) {
    tell("/a", "1", 20'000); // three parts, of which a send has two
    tell("/b", "1", 20'000);
    const std::string text = "later" + std::string(9000, '.');
    const Tell later{"/c", "m", std::as_bytes(std::span{text}), std::nullopt};
    std::vector<std::byte> frame(wire::tell_frame_bytes(later));
    wire::write_tell(frame.data(), later, frame.size());
    while (outbox_.put(Slice::copy_of(frame)) != Outbox::Put::Full) {
    }
    std::vector<std::string> arrived;
    for (int i = 0; i < 4; ++i) { // each with one of the later ones
        const auto more = send(1);
        arrived.insert(arrived.end(), more.begin(), more.end());
    }
    std::erase(arrived, "/c:later");
    EXPECT_EQ(arrived, (std::vector<std::string>{"/a:1", "/b:1"}));
    EXPECT_FALSE(outbox_.empty());
}

TEST_F(LargeTellsQueue, LetsTheNextRecipientsLargeTellGoBeforeTheSecondOfOne) {
    tell("/a", "1", 20'000);
    tell("/a", "2", 20'000);
    tell("/b", "1", 20'000);
    EXPECT_EQ(send_all(), (std::vector<std::string>{"/a:1", "/b:1", "/a:2"}));
}

TEST_F(LargeTellsQueue, ExceedsItsLimitByAtMostTwoTellsWhileNoneIsConfirmed) {
    for (const std::size_t bytes : {30'000U, 60'000U, 500'000U}) {
        LargeQueue::Held held;
        std::vector<Slice> parts;
        std::size_t tells = 0;
        for (; tells < 10 && tell("/a", "1", bytes) != Outbox::Put::Full; ++tells)
            held.large += large_.take(parts, 1'000'000).held.large;
        EXPECT_EQ(tells, outbox_.limits().bytes_max / bytes + 2);
        large_.sent(held);
    }
}

TEST_F(LargeTellsQueue, TakesOneTellAboveItsLimitAndIsThenFullUntilThatIsWritten) {
    EXPECT_EQ(tell("/a", "1", 500'000), Outbox::Put::Wake);
    EXPECT_EQ(tell("/b", "1", 20'000), Outbox::Put::Full);
    EXPECT_EQ(tell("/a", "2", 9000), Outbox::Put::Queued) << "small ones have room of their own";
    int small = 1;
    while (tell("/a", "3", 9000) == Outbox::Put::Queued) ++small;
    EXPECT_EQ(small, 11);
    EXPECT_EQ(tell("/b", "2", 9000), Outbox::Put::Wake) << "the outbox is for all others";
    send_all();
    EXPECT_EQ(tell("/b", "1", 20'000), Outbox::Put::Queued);
}

TEST_F(LargeTellsQueue, LosesTheTellUnderWayWithTheConnectionAndGoesOnWithTheNext) {
    tell("/a", "1", 50'000);
    tell("/a", "2", 10);
    send();
    EXPECT_EQ(large_.end(), 1U);
    EXPECT_EQ(large_.end(), 0U);
    large_.begin(true);
    assembly_.forget();
    EXPECT_EQ(send_all(), std::vector<std::string>{"/a:2"});
}

TEST_F(LargeTellsQueue, DropsWhatWasMeantForAFormerPeerOnly) {
    tell("/a", "1", 50'000);
    tell("/a", "2", 10);
    large_.mark();
    tell("/a", "3", 10);
    EXPECT_EQ(large_.drop_marked(), 2U);
    EXPECT_EQ(send_all(), std::vector<std::string>{"/a:3"});
}

TEST_F(LargeTellsQueue, DropsWhatThePeerDoesNotTake) {
    tell("/a", "1", 50'000);
    tell("/b", "1", 20'000);
    large_.limit(30'000);
    std::vector<Slice> parts;
    const auto taken = large_.take(parts, 100'000);
    EXPECT_EQ(taken.refused, 1U);
    EXPECT_EQ(taken.frames, 1U);
    EXPECT_EQ(large_.tell_bytes_max(), 30'000U);
}

TEST_F(LargeTellsQueue, GivesAPeerWithoutPartsWholeFrames) {
    tell("/a", "1", 50'000);
    tell("/a", "2", 10);
    large_.begin(false);
    EXPECT_FALSE(large_.takes("/b", 50'000));
    EXPECT_EQ(large_.tell_bytes_max(), frame_bytes_max);
    std::vector<Slice> parts;
    const auto taken = large_.take(parts, 100'000);
    EXPECT_EQ(taken.refused, 1U) << "above the limit of a frame";
    EXPECT_EQ(taken.frames, 1U);
}

class StalledTell : public testing::Test {
protected:
    static constexpr std::size_t total = 1600;

    /// The next `bytes` of the assembly's first tell, whose bytes all are `fill`.
    Assembly::Outcome add(Assembly& to, char fill, std::size_t bytes) {
        const std::string part(bytes, fill);
        const std::size_t offset = std::exchange(offsets[fill], offsets[fill] + bytes);
        return to.add({1, total, offset, std::as_bytes(std::span{part})}, true, now);
    }

    MemoryBudget budget{total};
    MemoryBudget aside{total};
    Assembly stalled{budget, total};
    Assembly healthy{budget, total};
    std::map<char, std::size_t> offsets;
    Instant now{std::chrono::hours{1}};
};

TEST_F(StalledTell, GivesItsReservationToAnotherAndArrivesWholeLater) {
    add(stalled, 's', 500);
    add(healthy, 'h', 100);
    EXPECT_TRUE(healthy.waits_for_room());
    EXPECT_FALSE(stalled.set_aside_if_stalled(aside, now + Assembly::stall_time / 2));
    ASSERT_TRUE(stalled.set_aside_if_stalled(aside, now += Assembly::stall_time));
    EXPECT_EQ(aside.bytes(), 500U);

    healthy.settle(true);
    stalled.settle(true);
    EXPECT_TRUE(stalled.waits_for_room());
    EXPECT_FALSE(healthy.set_aside_if_stalled(aside, now)) << "its wait is not held against it";
    ASSERT_EQ(add(healthy, 'h', total - 100), Assembly::Outcome::Complete);
    EXPECT_EQ(healthy.take().text(), std::string(total, 'h'));

    stalled.settle(true);
    EXPECT_EQ(aside.bytes(), 0U);
    ASSERT_EQ(add(stalled, 's', total - 500), Assembly::Outcome::Complete);
    EXPECT_EQ(stalled.take().text(), std::string(total, 's'));
    EXPECT_EQ(budget.bytes(), 0U);
}

TEST_F(StalledTell, IsAlsoOneThatTrickles) {
    add(stalled, 's', 1);
    now += Assembly::stall_time;
    add(stalled, 's', total / Assembly::progress_parts);
    EXPECT_FALSE(stalled.set_aside_if_stalled(aside, now));
    now += Assembly::stall_time;
    add(stalled, 's', 1);
    EXPECT_TRUE(stalled.set_aside_if_stalled(aside, now));
    stalled.forget();
    EXPECT_EQ(aside.bytes() + budget.bytes(), 0U);
}

TEST_F(StalledTell, ThatHasWaitedForItsBlockLosesItSooner) {
    add(healthy, 'h', 1);
    add(stalled, 's', 1);
    healthy.forget();
    stalled.settle(true);
    EXPECT_FALSE(stalled.set_aside_if_stalled(aside, now));
    EXPECT_TRUE(stalled.set_aside_if_stalled(aside, now + Assembly::probation_time));
}

TEST_F(StalledTell, ThatTricklesLeavesHalfOfTheRoomToSilentOnes) {
    ASSERT_TRUE(aside.take(total / 2, true));
    add(stalled, 's', 1);
    now += Assembly::stall_time;
    add(stalled, 's', 1);
    EXPECT_FALSE(stalled.set_aside_if_stalled(aside, now));
    EXPECT_TRUE(stalled.set_aside_if_stalled(aside, now + Assembly::stall_time));
}

TEST_F(StalledTell, KeepsItsReservationIfTooMuchIsSetAside) {
    ASSERT_TRUE(aside.take(total - 499, true));
    add(stalled, 's', 500);
    EXPECT_FALSE(stalled.set_aside_if_stalled(aside, now + Assembly::stall_time));
    EXPECT_EQ(budget.bytes(), total);
}

} // namespace
} // namespace muster::transport

namespace muster::test {
namespace {

constexpr std::size_t mebibyte = 1024 * 1024;

/// Keeps every payload as long as `keeps` is set, as one of muster's queues does.
struct KeepingSink final : RemoteMessageSink {
    void deliver_batch(std::span<const ReceivedTell> tells) override {
        for (const ReceivedTell& tell : tells)
            if (keeps) kept.push_back(wire::queued_payload(tell));
        RemoteMessageSink::deliver_batch(tells);
    }
    void deliver(std::string_view path, std::string_view, const Slice& payload,
                 std::optional<std::string_view>) override {
        bytes += payload.size();
        order.emplace_back(std::string{path}, payload.size());
        if (throws) throw std::runtime_error("no");
    }
    bool keeps = false;
    bool throws = false;
    std::size_t bytes = 0;
    std::vector<std::pair<std::string, std::size_t>> order;
    std::vector<Slice> kept;
};

class LargeTells : public TransportTest {
protected:
    struct Keeping {
        RecordingHandler handler;
        std::shared_ptr<KeepingSink> sink = std::make_shared<KeepingSink>();
        std::unique_ptr<TcpClusterTransport> transport;
        const Address address() const { return transport->self().address(); }
    };
    std::unique_ptr<Keeping> keeping(TcpTransportOptions options) {
        auto made = std::make_unique<Keeping>();
        made->transport = TcpClusterTransport::listen(*runtime_, std::move(options)).value();
        made->handler.acquainted.insert(a_->address());
        made->transport->start(made->handler, made->sink);
        return made;
    }
    TellResult tell(const Address& to, std::string_view path, std::size_t bytes) {
        if (text_.size() < bytes) text_.resize(bytes, 'x');
        return a_->transport->tell(
            to, Tell{path, "m", std::as_bytes(std::span{text_}).first(bytes), std::nullopt});
    }
    void SetUp() override { a_ = node(); }
    void TearDown() override { stop(*a_); }
    void stop_keeping(Keeping& node) {
        node.sink->kept.clear();
        bool done = false;
        node.transport->shutdown(runtime_->monotonic_now() + std::chrono::seconds{5}, [&] { done = true; });
        EXPECT_TRUE(run_until([&] { return done; }));
        node.transport.reset();
    }

    std::string text_;
    std::unique_ptr<Node> a_;
};
INSTANTIATE_TEST_SUITE_P(On, LargeTells, testing::ValuesIn(backends()), backend_name);

TEST_P(LargeTells, ArriveWholeAndInOrderWhileOthersPass) {
    auto b = keeping(options());
    EXPECT_EQ(tell(b->address(), "/a", 20 * mebibyte), TellResult::Queued);
    EXPECT_EQ(tell(b->address(), "/a", 1), TellResult::Queued);
    EXPECT_EQ(tell(b->address(), "/b", 2), TellResult::Queued);
    ASSERT_TRUE(run_until([&] { return b->sink->order.size() == 3; }));
    using Told = std::vector<std::pair<std::string, std::size_t>>;
    EXPECT_EQ(b->sink->order, (Told{{"/b", 2}, {"/a", 20 * mebibyte}, {"/a", 1}}));
    EXPECT_EQ(metric("transport.tells.sent"), 3);
    EXPECT_EQ(metric("transport.tells.delivered"), 3);
    stop_keeping(*b);
}

TEST_P(LargeTells, OfABatchArriveInItsOrder) {
    auto b = keeping(options());
    for (std::size_t i = 1; i <= 2; ++i) { // the second one gives its texts numbers
        EXPECT_EQ(tell(b->address(), "/a", 1), TellResult::Queued);
        ASSERT_TRUE(run_until([&] { return b->sink->order.size() == i; }));
    }
    const std::string text(mebibyte, 'x');
    const auto bytes = std::as_bytes(std::span{text});
    const std::array batch{Tell{"/a", "m", bytes, std::nullopt},
                           Tell{"/a", "m", bytes.first(2), std::nullopt}};
    EXPECT_EQ(a_->transport->route(b->address()).tell_batch(batch).queued, 2U);
    ASSERT_TRUE(run_until([&] { return b->sink->order.size() == 4; }));
    EXPECT_EQ(b->sink->order[2].second, mebibyte);
    EXPECT_EQ(b->sink->order[3].second, 2U);
    stop_keeping(*b);
}

TEST_P(LargeTells, ToTheOwnAddressArriveAsWell) {
    EXPECT_EQ(tell(a_->address(), "/a", 20 * mebibyte), TellResult::Queued);
    ASSERT_TRUE(run_until([&] { return a_->sink->count() == 1; }));
    EXPECT_EQ(a_->sink->records()[0].payload.size(), 20 * mebibyte);
}

TEST_P(LargeTells, AreTooLargeAboveWhatThePeerTakes) {
    auto with = options();
    with.tell_bytes_max = with.frame_bytes_max = 4 * mebibyte;
    auto b = keeping(with);
    EXPECT_EQ(tell(b->address(), "/a", 5 * mebibyte), TellResult::Queued) << "nobody knows yet";
    ASSERT_TRUE(run_until([&] { return metric("transport.tells.dropped.too_large") == 1; }));
    EXPECT_EQ(tell(b->address(), "/a", 5 * mebibyte), TellResult::TooLarge);
    EXPECT_EQ(tell(b->address(), "/a", 3 * mebibyte), TellResult::Queued);
    ASSERT_TRUE(run_until([&] { return b->sink->order.size() == 1; }));
    stop_keeping(*b);
}

TEST_P(LargeTells, OfASinkThatThrowsAreCountedAndTheNextArrives) {
    auto b = keeping(options());
    b->sink->throws = true;
    tell(b->address(), "/a", mebibyte);
    tell(b->address(), "/a", 1);
    ASSERT_TRUE(run_until([&] { return b->sink->order.size() == 2; }));
    EXPECT_EQ(metric("transport.tells.dropped.sink_failed"), 2);
    EXPECT_EQ(logged("transport.sink.failed"), 2U);
    stop_keeping(*b);
}

TEST_P(LargeTells, AreLostWithTheirConnectionAndTheNextOnesArrive) {
    auto b = keeping(options());
    tell(b->address(), "/b", 1);
    ASSERT_TRUE(run_until([&] { return b->sink->order.size() == 1; }));
    ASSERT_TRUE(run_until([&] { return a_->transport->traffic(b->address()).waiting_bytes == 0; }));
    tell(b->address(), "/a", 60 * mebibyte);
    tell(b->address(), "/a", 3);
    const auto begun = metric("transport.bytes.sent");
    ASSERT_TRUE(run_until([&] { return metric("transport.bytes.sent") > begun + 100'000; }));
    ASSERT_EQ(b->sink->order.size(), 1U);
    a_->transport->renew_incarnation(Uid{99}); // ends the connection
    ASSERT_TRUE(run_until([&] { return b->sink->order.size() == 2; }));
    EXPECT_EQ(b->sink->order[1], (std::pair<std::string, std::size_t>{"/a", 3}));
    EXPECT_EQ(metric("transport.tells.dropped.unconfirmed"), 1);
    EXPECT_EQ(metric("transport.frames.malformed"), 0);
    stop_keeping(*b);
}

/// A sink that has stopped costs no more memory than the limits allow; messages pass, and nothing is lost.
TEST_P(LargeTells, WaitForASinkThatKeepsTooMuchWhileMessagesPass) {
    auto with = options();
    with.retained_bytes_max = mebibyte;
    with.tell_window_bytes = mebibyte;
    for (const std::size_t bytes : {std::size_t{50'000}, mebibyte / 2}) {
        auto b = keeping(with);
        b->sink->keeps = true;
        std::size_t told = 0;
        const auto fill = [&] {
            while (tell(b->address(), "/a", bytes) == TellResult::Queued) ++told;
            return false;
        };
        ASSERT_TRUE(run_until([&] {
            fill();
            return b->sink->bytes >= mebibyte && metric("transport.credit.withheld") >= 1;
        }));
        run_until(fill, std::chrono::seconds{1}); // uses up the credit that was granted before
        const std::size_t kept = b->sink->bytes;
        EXPECT_LT(kept, 2 * with.retained_bytes_max + with.tell_window_bytes + mebibyte);
        a_->transport->send(Destination{b->address()}, Heartbeat{a_->address(), 1, 0});
        EXPECT_TRUE(run_until([&] { return b->handler.messages.size() == 1; }));
        EXPECT_EQ(b->sink->bytes, kept);
        b->sink->keeps = false;
        b->sink->kept.clear();
        EXPECT_TRUE(run_until([&] { return b->sink->order.size() == told; }));
        stop_keeping(*b);
    }
}

TEST_P(LargeTells, ASinkThatNeverLetsGoHoldsNoShutdownUp) {
    auto with = options();
    with.retained_bytes_max = 1000;
    with.tell_window_bytes = 64 * 1024;
    auto b = keeping(with);
    b->sink->keeps = true;
    while (tell(b->address(), "/a", 10'000) == TellResult::Queued) {
    }
    run_for(std::chrono::milliseconds{100});
    const UniqueAddress a = a_->self();
    stop(*a_);
    EXPECT_TRUE(run_until([&] { return b->handler.saw(a, LinkEvent::GoodbyeStopping); }));
    EXPECT_EQ(logged("transport.shutdown.late"), 0U);
    EXPECT_GT(metric("transport.tells.dropped.unconfirmed"), 0);
    a_ = node();
    stop_keeping(*b);
}

TEST_P(LargeTells, APeerThatStopsReadingCostsTheSenderItsLimits) {
    RawPeer raw{*runtime_};
    const Address there = Address::remote("akka.tcp", "test", "127.0.0.1", raw.listen());
    std::size_t told = 0;
    while (tell(there, "/a", mebibyte) == TellResult::Queued) told += mebibyte;
    while (tell(there, "/b", 100'000) == TellResult::Queued) told += 100'000;
    while (tell(there, "/a", 100'000) == TellResult::Queued) told += 100'000;
    EXPECT_LE(told, 3 * options().association_bytes_max);
    EXPECT_GT(told, 3 * options().association_bytes_max - 2 * mebibyte);

    // Other recipients have a reserve, which all of them share.
    for (int i = 0; i < 1000; ++i)
        if (tell(there, "/other/" + std::to_string(i), 100'000) == TellResult::Queued) told += 100'000;
    EXPECT_LE(told, 4 * options().association_bytes_max);
    EXPECT_EQ(tell(there, "/c", 100'000), TellResult::Full);
}

} // namespace
} // namespace muster::test

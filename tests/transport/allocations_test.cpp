// SPDX-License-Identifier: Apache-2.0
/// What a tell takes from the heap: nothing, once a connection is warm. And what becomes of the others when
/// the heap has nothing for it.
#include "../../bench/allocations.hpp"
#include "harness.hpp"
#include "link/frame_reader.hpp"
#include "link/tell_reader.hpp"
#include "transport/sending/large_tells.hpp"
#include "transport/sending/outbox.hpp"
#include "transport/teller.hpp"

#include <array>
#include <functional>
#include <memory>
#include <new>
#include <span>
#include <string>
#include <vector>

namespace muster::test {
namespace {

using namespace std::chrono_literals;
using bench::allocations;

struct CountingSink final : RemoteMessageSink {
    void deliver(std::string_view, std::string_view, const Slice&, std::optional<std::string_view>) override {
        ++count;
    }
    std::size_t count = 0;
};

class TellAllocations : public TransportTest {
protected:
    static constexpr std::size_t burst = 500;

    void SetUp() override {
        a_ = node();
        auto listening = TcpClusterTransport::listen(*runtime_, options());
        b_ = std::move(listening.value());
        b_->start(handler_, sink_);
        route_ = a_->transport->route(b_->self().address());
        for (std::size_t i = 0; i < told_.size(); ++i) {
            told_[i] = Told{.path = "/user/" + std::to_string(i % 10), .text = std::string(64, 'x')};
            tells_.push_back(told_[i].tell());
        }
        for (int i = 0; i < 20; ++i) {
            ASSERT_EQ(route_.tell_batch(tells_).queued, burst);
            arrive();
        }
    }
    void TearDown() override {
        route_ = {};
        stop(*a_);
        b_.reset();
    }
    /// Runs until all tells have arrived.
    void arrive() {
        told_in_all_ += burst;
        for (int i = 0; i < 2000 && sink_->count < told_in_all_; ++i)
            runtime_->run_until(runtime_->monotonic_now() + 10ms);
        ASSERT_EQ(sink_->count, told_in_all_);
    }
    /// Runs until all tells are acknowledged: only then are their chunks free for the next burst.
    bool acknowledged() {
        return run_until([this] { return a_->transport->traffic(b_->self().address()).waiting_bytes == 0; });
    }

    std::unique_ptr<Node> a_;
    RecordingHandler handler_;
    std::shared_ptr<CountingSink> sink_ = std::make_shared<CountingSink>();
    std::unique_ptr<TcpClusterTransport> b_;
    TellRoute route_;
    std::array<Told, burst> told_;
    std::vector<Tell> tells_;
    std::size_t told_in_all_ = 0;
};
INSTANTIATE_TEST_SUITE_P(On, TellAllocations, testing::ValuesIn(real_backends()), backend_name);

TEST_P(TellAllocations, AreNoneForTheTeller) {
    ASSERT_GT(allocations(), 0U) << "they are counted";
    for (int round = 0; round < 10; ++round) {
        ASSERT_TRUE(acknowledged());
        ASSERT_EQ(route_.tell(tells_[0]), TellResult::Queued); // wakes the writer
        const auto before = allocations();
        for (std::size_t i = 1; i < burst / 2; ++i) route_.tell(tells_[i]);
        route_.tell_batch(std::span{tells_}.subspan(burst / 2));
        EXPECT_EQ(allocations() - before, 0U);
        arrive();
    }
}

TEST_P(TellAllocations, AreNoneForATellerEither) {
    const std::unique_ptr<Teller> teller = teller_for(route_);
    for (int round = 0; round < 12; ++round) {
        if (round >= 2) {
            ASSERT_TRUE(acknowledged());
        }
        ASSERT_EQ(route_.tell(tells_[0]), TellResult::Queued); // wakes the writer
        const auto before = allocations();
        for (std::size_t i = 1; i < burst; ++i) teller->tell(tells_[i]);
        teller->flush();
        if (round >= 2) { // the Teller has seen the texts by now
            EXPECT_EQ(allocations() - before, 0U);
        }
        arrive();
    }
}

TEST_P(TellAllocations, AreAFewForASendNotForATell) {
    constexpr std::uint64_t rounds = 20, for_a_send = 4;
    const std::int64_t turns_before = metric("transport.turns.over");
    const auto before = allocations();
    for (std::uint64_t round = 0; round < rounds; ++round) {
        ASSERT_EQ(route_.tell_batch(tells_).queued, burst);
        arrive();
    }
    const auto made = allocations() - before;
    // A link whose turn is over waits with a timer. How many turns 500 tells take depends on the machine.
    const auto turns = static_cast<std::uint64_t>(metric("transport.turns.over") - turns_before);
    EXPECT_LE(made, rounds * for_a_send + turns)
        << "for " << rounds * burst << " tells, " << turns << " turns";
}

// --- without memory

constexpr transport::Outbox::Limits starved_limits{.bytes_max = 1 << 20, .body_bytes_max = 1 << 20};

/// Whether `calls` calls of operator new are enough for `act`.
template <class Act>
bool is_enough(std::uint64_t calls, const Act& act) {
    try {
        const bench::OutOfMemory out_of_memory{calls};
        act();
        return true;
    } catch (const std::bad_alloc&) {
        return false;
    }
}

/// Takes everything from `outbox`. Returns the recipients, as a peer reads them.
std::vector<std::string> read_all(transport::Outbox& outbox) {
    transport::MemoryBudget budget{1 << 20};
    transport::TellReader texts{budget};
    texts.begin({Address::remote("akka.tcp", "test", "host", 1), Uid{1}}, true);
    texts.take_compact_tells(budget);
    transport::FrameReader frames{1 << 20};
    std::vector<std::string> recipients;
    std::vector<Slice> parts;
    const auto batch = outbox.take(parts, 1 << 20);
    for (Slice& part : parts) {
        frames.feed(std::move(part));
        transport::FrameReader::Frame frame;
        while (frames.next(frame) == transport::FrameReader::Next::Frame) {
            ReceivedTell tell;
            if (texts.read(frame.body, tell)) {
                recipients.emplace_back(tell.target_path);
                continue;
            }
            auto define = wire::decode_frame(Slice{frame.body, frame.owner});
            const bool is_define = define && std::holds_alternative<wire::Define>(*define);
            EXPECT_TRUE(is_define) << "a text has a number that was not defined, or the frame is none";
            if (!is_define) return recipients;
            texts.define(std::get<wire::Define>(std::move(*define)), true);
        }
    }
    EXPECT_FALSE(frames.mid_frame());
    outbox.sent(batch.bytes);
    EXPECT_EQ(outbox.bytes(), 0U);
    return recipients;
}

TEST(ATellWithoutMemory, LeavesTheOutboxAsItWas) {
    const std::string text(200'000, 'x');
    const auto payload = std::as_bytes(std::span{text});
    const std::string recipient =
        "/" + std::string(500, 'r'); // so long that its definition needs a new chunk
    const Tell small{recipient, "m", payload.first(1), std::nullopt};
    const Tell large{recipient, "m", payload, std::nullopt};
    std::vector<std::byte> frame(wire::tell_frame_bytes(large));
    wire::write_tell(frame.data(), large, frame.size());
    const std::array<std::span<const std::byte>, 1> copied{frame};
    const Slice owned = Slice::copy_of(frame);
    const std::array<std::function<void(transport::Outbox&)>, 3> ways{
        [&](transport::Outbox& to) { to.put(small, wire::tell_frame_bytes(small)); },
        [&](transport::Outbox& to) { to.put(copied); }, [&](transport::Outbox& to) { to.put(owned); }};
    for (const auto& way : ways) {
        bool done = false;
        for (std::uint64_t calls = 0; !done; ++calls) {
            transport::Outbox outbox{ChunkPool::create(), starved_limits};
            outbox.begin(true);
            std::vector<std::string> expected;
            while (outbox.bytes() < ChunkPool::default_chunk_bytes - 400) { // nearly a chunk
                const std::size_t room = ChunkPool::default_chunk_bytes - 300 - outbox.bytes();
                const Tell other{"/a", "m", payload.first(std::min<std::size_t>(room, 8000)), std::nullopt};
                outbox.put(other, wire::tell_frame_bytes(other));
                expected.emplace_back("/a");
            }
            done = is_enough(calls, [&] { way(outbox); });
            if (done) expected.push_back(recipient);
            outbox.put(small, wire::tell_frame_bytes(small));
            expected.push_back(recipient);
            ASSERT_EQ(read_all(outbox), expected) << calls;
        }
    }
}

TEST(ATellWithoutMemory, LeavesTheLargeTellsAsTheyWere) {
    const std::string text(300'000, 'x');
    const auto payload = std::as_bytes(std::span{text});
    bool done = false;
    for (std::uint64_t calls = 0; !done; ++calls) {
        transport::Outbox outbox{ChunkPool::create(), starved_limits};
        transport::LargeTells tells{outbox, 1 << 20};
        std::size_t told = 0;
        const auto tell = [&](std::size_t bytes) {
            const Tell one{"/a", "m", payload.first(bytes), std::nullopt};
            tells.put(one, wire::tell_frame_bytes(one));
            ++told;
        };
        done = is_enough(calls, [&] {
            tell(payload.size());
            tell(1);
        });
        tell(1);
        std::size_t sent = 0;
        for (std::vector<Slice> parts; tells.any(); parts.clear()) {
            const auto taken = tells.take(parts, 1 << 20);
            sent += taken.frames;
            tells.sent(taken.held);
        }
        EXPECT_EQ(sent, told) << calls;
        EXPECT_EQ(tells.bytes(), 0U) << calls;
    }
}

TEST(ATellWithoutMemory, WhoseFirstPartCannotBeSentGoesWholeOnTheNextConnection) {
    const std::string text(300'000, 'x');
    const Tell tell{"/a", "m", std::as_bytes(std::span{text}), std::nullopt};
    const std::size_t frame_bytes = wire::tell_frame_bytes(tell);
    bool done = false;
    for (std::uint64_t calls = 0; !done; ++calls) {
        transport::Outbox outbox{ChunkPool::create(), starved_limits};
        transport::LargeTells tells{outbox, 1 << 20};
        tells.put(tell, frame_bytes);
        std::vector<Slice> parts;
        done = is_enough(calls, [&] { tells.take(parts, 1); });
        EXPECT_EQ(tells.end(), done ? 1U : 0U) << calls;
        tells.begin(true);
        parts.clear();
        tells.take(parts, 1 << 20);
        std::size_t bytes = 0;
        for (std::size_t i = 1; i < parts.size(); i += 2) bytes += parts[i].size(); // each behind its head
        EXPECT_EQ(bytes, done ? 0 : frame_bytes - wire::frame_header_bytes) << calls;
    }
}

} // namespace
} // namespace muster::test

// SPDX-License-Identifier: Apache-2.0
/// Compact tells (wire.md) from an outbox to the decoder of a lane.
#include "link/tell_decoder.hpp"
#include "transport/sending/outbox.hpp"

#include "base/actor_arena.hpp"
#include "wire/deadline_frame.hpp"
#include <deque>
#include <fmt/format.h>
#include <gtest/gtest.h>
#include <random>
#include <set>
#include <string>
#include <sys/mman.h>
#include <unistd.h>

namespace muster::transport {
namespace {

struct Spelled {
    std::string target{};
    std::string manifest = "m";
    std::optional<std::string> sender{};
    std::string trace{};
    std::string payload = "x";

    Tell tell() const {
        return {.target_path = target,
                .manifest = manifest,
                .payload = std::as_bytes(std::span{payload}),
                .sender_path = sender,
                .trace_context = std::as_bytes(std::span{trace})};
    }
    bool operator==(const Spelled&) const = default;
};

class CompactTells : public testing::Test {
protected:
    static constexpr std::array x{std::byte{'x'}};
    static constexpr std::size_t budget_bytes = 4U << 20U;

    void SetUp() override { connect(); }
    /// Opens a new session, and returns how many tells that loses.
    std::size_t connect(bool compact = true) {
        outbox.mark();
        const Outbox::Beginning beginning = outbox.begin(compact);
        decoder.emplace(budget, fragments, 1U << 20U);
        decoder->begin({.peer = {Address::remote("akka.tcp", "c", "h", 1), Uid{1}},
                        .remote = "h:1",
                        .agreement = wire::Agreement{}});
        if (compact) decoder->reader().take_compact_tells(credits);
        read(beginning.definitions);
        return beginning.lost.frames;
    }
    void put(const Tell& tell) {
        const auto put = outbox.put_interned(tell);
        ASSERT_TRUE(put == Outbox::Put::Queued || put == Outbox::Put::Wake);
    }
    void tell(const Spelled& told) {
        put(told.tell());
        expected.push_back(told);
    }
    static ActorAddress recipient(std::size_t i) {
        return ActorAddress::parse(
                   fmt::format("akka.tcp://c@peer:1/user/{}{}", std::string(i % 3 * 20, 'x'), i))
            .value();
    }
    static ActorAddress sender(std::size_t i) {
        return ActorAddress::parse(fmt::format("akka.tcp://c@h:1/user/{}", i)).value();
    }
    static Tell between(const ActorAddress& to, const ActorAddress& from) {
        return {.target_path = to.path(), .manifest = "m", .payload = x, .sender_path = from.text()};
    }
    void expect(const ActorAddress& to, const ActorAddress& from) {
        expected.push_back({std::string{to.path()}, "m", from.to_string()});
    }
    void tell(const ActorAddress& to, const ActorAddress& from) {
        put(between(to, from));
        expect(to, from);
    }
    /// Delivers what is queued, and acknowledges it.
    void send(std::size_t bytes_max = 1U << 30U) {
        std::vector<Slice> parts;
        const auto batch = outbox.take(parts, bytes_max);
        for (const Slice& part : parts) read(part);
        outbox.sent(batch.bytes);
        decoder->reader().texts().extend_credit();
        outbox.set_text_credit(decoder->reader().texts().credit());
    }
    void read(const Slice& bytes) {
        FrameReader frames{1U << 20U};
        frames.feed(bytes);
        std::array<ReceivedTell, TellReader::batch_max> batch;
        for (FrameReader::Frame frame; !HasFatalFailure();) {
            const TellReader::Run run = decoder->reader().read_run(frames.ahead().body, 1U << 20U, batch);
            frames.skip(run.bytes);
            for (const ReceivedTell& got : std::span{batch}.first(run.tells)) check(got);
            if (frames.next(frame) != FrameReader::Next::Frame) return;
            if (decoder->reader().read(frame.body, batch[0])) {
                check(batch[0]);
                continue;
            }
            const auto fault = decoder->frame(frame, true, {}, actions);
            ASSERT_FALSE(fault) << fault->detail;
            ++other_frames;
        }
    }
    void check(const ReceivedTell& got) {
        const Spelled spelled{std::string{got.target_path}, std::string{got.manifest},
                              std::optional<std::string>{got.sender_path},
                              std::string{Slice{got.trace_context}.text()},
                              std::string{Slice{got.payload}.text()}};
        ASSERT_FALSE(expected.empty());
        ASSERT_TRUE(spelled == expected.front()) << spelled.target << " for " << expected.front().target;
        expected.pop_front();
        tagged += got.target_tag ? 1 : 0;
        for (const std::string_view path : {got.target_path, got.sender_path.value_or("")}) {
            if (!wire::ends_with_number(path, got.ask)) continue;
            ASSERT_EQ(wire::split_ask_path(path).value().number, got.ask.value);
            ++binary_numbers;
        }
    }
    void tell_each(std::size_t first, std::size_t count) {
        for (std::size_t i = first; i < first + count; ++i) {
            tell({fmt::format("/user/{}", i)});
            if (i % 500 == 0) send();
        }
        send();
    }
    /// Tells all recipients in turn, often enough for wide numbers.
    void reuse_each(std::size_t count) {
        for (std::size_t round = 0; round < ReuseFilter::periods_min + 1; ++round) tell_each(0, count);
    }
    /// Why the decoder refuses a frame with this body.
    std::string fault_of(std::initializer_list<int> numbers) {
        std::vector<std::byte> body;
        for (const int number : numbers) body.push_back(static_cast<std::byte>(number));
        std::vector<std::byte> stream(wire::frame_header_bytes + body.size());
        std::ranges::copy(body, wire::put_frame_length(stream.data(), body.size()));
        ReceivedTell got;
        const bool is_in_run = decoder->reader().read_run(stream, body.size(), {&got, 1}).tells == 1;
        EXPECT_EQ(decoder->reader().read_run(stream, body.size() - 1, {&got, 1}).tells, 0U) << "too large";
        EXPECT_EQ(decoder->reader().read(body, got), is_in_run);
        if (is_in_run) return "delivered";
        return decoder->frame({body, nullptr, true}, true, {}, actions).value_or(StreamFault{}).detail;
    }

    Outbox outbox{ChunkPool::create(), {.bytes_max = 64U << 20U}};
    MemoryBudget budget{budget_bytes};
    MemoryBudget credits{budget_bytes};
    MemoryBudget fragments{0};
    std::optional<TellDecoder> decoder;
    LinkActions actions;
    std::deque<Spelled> expected;
    std::size_t tagged = 0;
    std::size_t other_frames = 0;
    std::size_t binary_numbers = 0;
};

TEST_F(CompactTells, KeepTheirNumbersWithATraceContext) {
    const Spelled traced{"/user/a", "m", "akka.tcp://c@h:1/user/b", std::string(128, 't'), "payload"};
    tell(traced);
    send();
    tell(traced);
    EXPECT_EQ(outbox.bytes(), 15 + traced.trace.size() + traced.payload.size());
    send();
    EXPECT_EQ(tagged, 2U);
}

TEST_F(CompactTells, AreReadInOneRunWithTheirDeadlinesWhereverTheBufferEnds) {
    const Spelled ask{"/user/a", "m", "akka.tcp://c@h:1/temp/ask/7"};
    tell(ask);
    send();
    put(ask.tell());
    std::vector<Slice> frame;
    outbox.take(frame, budget_bytes);
    ASSERT_EQ(frame.size(), 1U);

    std::mt19937 random{1};
    std::array<ReceivedTell, 8> batch;
    for (int round = 0; round < 500; ++round) {
        std::vector<std::byte> stream;
        std::vector<Instant> deadlines;
        std::vector<std::size_t> ends{0};
        for (bool is_valid = true; is_valid && deadlines.size() < batch.size();) {
            const muster::detail::AskTime time{Instant{Duration{random()}}, std::chrono::seconds{1}};
            const std::size_t repeats = random() % 11 / 5; // two in a row are malformed
            for (std::size_t i = 0; i < repeats; ++i)
                wire::write_deadline(&*stream.insert(stream.end(), wire::deadline_frame_bytes, {}), time);
            stream.insert(stream.end(), frame[0].bytes().begin(), frame[0].bytes().end());
            deadlines.push_back(repeats == 0 ? Instant::max() : time.deadline);
            is_valid = repeats < 2;
            if (is_valid) ends.push_back(stream.size());
        }
        if (random() % 2 == 0) stream.resize(random() % stream.size());
        while (ends.back() > stream.size()) ends.pop_back();

        const TellReader::Run run = decoder->reader().read_run(stream, budget_bytes, batch);
        ASSERT_EQ(run.tells, ends.size() - 1);
        ASSERT_EQ(run.bytes, ends.back());
        for (std::size_t i = 0; i < run.tells; ++i) {
            ASSERT_EQ(batch.at(i).time.deadline, deadlines[i]);
            ASSERT_TRUE(run.has_deadlines || !batch.at(i).time);
        }
    }
}

TEST_F(CompactTells, CarryAsksRepliesAndTextsThatAreTooLongToIntern) {
    const std::string too_long(wire::interned_text_bytes_max + 1, 'x');
    tell({"/user/a", "m", "akka.tcp://c@h:1/temp/ask/18446744073709551615"});
    tell({"/temp/ask/0", "", "akka.tcp://c@h:1/temp/ask/7", "trace", ""});
    tell({"/" + too_long, too_long, too_long + "/temp/ask/1"});
    tell({"/user/a", too_long});
    tell({"/user/a", "m", "akka.tcp://c@h:1/user/temp/ask/1"}); // its sender only ends like an ask
    send();
    EXPECT_TRUE(expected.empty());
    EXPECT_EQ(tagged, 3U) << "only /user/a";
    EXPECT_EQ(binary_numbers, 2U);
}

TEST_F(CompactTells, TakeTheNumberOfAnAskFromTheTellIfItBelongsToThePath) {
    const std::string path = "/temp/ask/7";
    const std::string other = "/temp/ask/8";
    tell({path});
    const muster::detail::AskNumber unlike_the_text{&path.back(), 9};
    put({.target_path = path, .manifest = "m", .payload = x, .ask = unlike_the_text});
    expected.push_back({"/temp/ask/9"});
    put({.target_path = other, .manifest = "m", .payload = x, .ask = unlike_the_text});
    expected.push_back({other});
    send();
    EXPECT_EQ(binary_numbers, 3U);
}

TEST_F(CompactTells, CarryAsksAndRepliesAlikeBeforeAndAfterTheirTextsHaveNumbers) {
    const std::string own = "akka.tcp://c@h:1/temp/ask/";
    for (const Spelled& told :
         {Spelled{"/user/a", "m", own + "7"}, Spelled{"/user/b", "m", own + "7"},
          Spelled{"/user/b", "n", own + "7", "", ""}, Spelled{"/user/a", "m", own + "7", "trace"},
          Spelled{"/temp/ask/7"}, Spelled{"/temp/ask/7", "o"}, Spelled{"/temp/ask/7", "m", "/user/a"}})
        for (int round = 0; round < 3; ++round) {
            Tell known = told.tell();
            known.ask = {&(told.target.ends_with('7') ? told.target : *told.sender).back(), 7};
            put(known);
            expected.push_back(told);
        }
    send();
    EXPECT_TRUE(expected.empty());
    EXPECT_EQ(binary_numbers, 21U);
    EXPECT_EQ(tagged, 12U) << "the target of a reply is used once";
}

TEST_F(CompactTells, DeliverNoAskInTheNameOfAnotherNode) {
    tell({"/user/a", "m", "akka.tcp://c@other:1/temp/ask/7"});
    send();
    EXPECT_EQ(expected.size(), 1U);
}

TEST_F(CompactTells, ReadNoMemoryOfAnActorAddressThatHasANumber) {
    using muster::detail::ActorSlab;
    std::vector<std::pair<ActorAddress, ActorAddress>> pairs;
    for (std::size_t i = 0; i < 5000; ++i) pairs.emplace_back(recipient(i), sender(i));
    for (int round = 0; round < 30 && outbox.interned() <= 2 * pairs.size(); ++round) {
        for (const auto& [to, from] : pairs) tell(to, from);
        send(); // the credit for wide numbers grows meanwhile
    }
    const auto protect = [&](int rights) {
        // A larger page holds other memory too. The tells are then only checked for their bytes.
        if (ActorSlab::bytes % static_cast<std::size_t>(sysconf(_SC_PAGESIZE)) != 0) return;
        for (const auto& [to, from] : pairs)
            for (const ActorAddress* actor : {&to, &from})
                ASSERT_EQ(mprotect(ActorSlab::of(actor->text().data())->block, ActorSlab::bytes, rights), 0);
    };
    protect(PROT_NONE);
    std::vector<Tell> batch;
    for (const auto& [to, from] : pairs) put(batch.emplace_back(between(to, from)));
    EXPECT_EQ(outbox.put_interned(batch).tells, batch.size());
    protect(PROT_READ | PROT_WRITE);
    EXPECT_EQ(outbox.bytes(), 2 * pairs.size() * 16);
    for (int round = 0; round < 2; ++round)
        for (const auto& [to, from] : pairs) expect(to, from);
    send();
    EXPECT_TRUE(expected.empty());
}

TEST_F(CompactTells, GoToTheNewAddressWhereAFreedOneWas) {
    const ActorAddress lasting = recipient(0);
    std::set<const char*> places;
    for (std::size_t i = 1000; i < 3000; ++i) {
        const ActorAddress to = recipient(3 * i);
        places.insert(to.text().data());
        tell(to, sender(i));
        tell(lasting, sender(i));
    }
    ASSERT_LT(places.size(), 500U) << "their memory was reused";
    send();
    EXPECT_TRUE(expected.empty());
}

TEST_F(CompactTells, LeaveWhatIsNotSendableToTheCaller) {
    EXPECT_FALSE(outbox.put_interned(Spelled{"/user/\xff"}.tell()));
    EXPECT_FALSE(outbox.put_interned(Spelled{"/user/a", "m", "\xff"}.tell()));
    EXPECT_FALSE(outbox.put_interned(Spelled{"/user/a", "m", {}, std::string(129, 't')}.tell()));
    EXPECT_TRUE(outbox.empty());
}

TEST_F(CompactTells, GiveManyRecipientsATag) {
    constexpr std::size_t recipients = 15'000;
    reuse_each(recipients);
    tagged = other_frames = 0;
    tell_each(0, recipients);
    EXPECT_EQ(tagged, recipients);
    EXPECT_EQ(other_frames, 0U) << "nothing is defined again";
}

TEST_F(CompactTells, LeaveNoLastingEntryForActorsThatAreUsedAFewTimes) {
    for (std::size_t i = 0; i < 8000; ++i) {
        const ActorAddress to = recipient(i);
        const ActorAddress from = sender(i);
        for (std::size_t use = 0; use <= i % 8; ++use) tell(to, from);
        if (i >= 2000) tell(recipient(i - 2000), sender(i - 2000));
        if (i % 100 == 0) send();
    }
    send();
    EXPECT_TRUE(expected.empty());
    EXPECT_GT(credits.bytes(), 0U);
    EXPECT_EQ(outbox.interned(), wire::interned_texts_max);
}

TEST_F(CompactTells, NeedBoundedMemoryForPathsThatNeverRepeat) {
    reuse_each(30'000);
    const std::size_t interned = outbox.interned();
    const std::size_t charged = budget.bytes();
    EXPECT_EQ(credits.bytes(), budget_bytes / 2) << "one lane's share";
    EXPECT_LT(charged, wire::interned_texts_max * 100) << "the credit covers all wide numbers";
    tell_each(30'000, 30'000);
    EXPECT_EQ(outbox.interned(), interned);
    EXPECT_EQ(budget.bytes(), charged);
    EXPECT_TRUE(expected.empty());
    decoder.reset();
    EXPECT_EQ(budget.bytes() + credits.bytes(), 0U);
}

TEST_F(CompactTells, GiveAFrequentRecipientANumberInAFullTable) {
    reuse_each(30'000);
    for (int i = 0; i < 20'000; ++i) tell({"/user/hot"});
    send();
    tagged = 0;
    tell({"/user/hot"});
    send();
    EXPECT_EQ(tagged, 1U);
}

TEST_F(CompactTells, AreLostAndCountedWhenTheNextPeerDoesNotTakeThem) {
    tell({"/user/a"});
    EXPECT_EQ(connect(false), 1U);
    EXPECT_EQ(outbox.bytes(), 0U);
    EXPECT_FALSE(outbox.put_interned(Tell{.target_path = "/user/b"})) << "it has to be a plain tell";
}

/// More addresses than numbers, some of which end and are made again.
TEST_F(CompactTells, ArriveAsToldAcrossSessionsWhateverBecomesOfTheAddresses) {
    std::mt19937 random{1};
    std::vector<ActorAddress> recipients(30'000);
    std::vector<ActorAddress> senders(10'000);
    for (int round = 0; round < 400; ++round) {
        for (int i = 0; i < 200; ++i) {
            ActorAddress& to = recipients[random() % (i % 2 ? recipients.size() : 500)];
            ActorAddress& from = senders[random() % (i % 3 ? senders.size() : 500)];
            if (to.is_nobody() || random() % 8 == 0) to = recipient(random() % 40'000);
            if (from.is_nobody() || random() % 8 == 0) from = sender(random() % 40'000);
            if (i % 10 == 0)
                tell({std::string{to.path()}, "n", from.to_string()});
            else
                tell(to, from);
        }
        if (round % 150 == 149) {
            ASSERT_GT(outbox.interned(), wire::interned_texts_max);
            ASSERT_EQ(connect(), 0U);
        }
        send(random() % 100'000);
        ASSERT_FALSE(HasFatalFailure());
    }
    send();
    EXPECT_TRUE(expected.empty());
}

/// So a simulation does not depend on where its addresses lie.
TEST_F(CompactTells, AreTheSameBytesForAnAddressAndForACopyOfItsPath) {
    std::vector<ActorAddress> actors;
    for (std::size_t i = 0; i < 4500; ++i) actors.push_back(recipient(i));
    const auto stream_of = [&](bool copies) {
        Outbox box{ChunkPool::create(), outbox.limits()};
        std::mt19937 random{1};
        std::string stream;
        for (int round = 0; round < 300; ++round) {
            if (round % 140 == 0) {
                box.mark();
                stream += box.begin(true).definitions.text();
            }
            for (int i = 0; i < 500; ++i) {
                const ActorAddress& to = actors[random() % actors.size()];
                const std::string copy{to.path()};
                box.put_interned(Tell{.target_path = copies ? copy : to.path(), .manifest = "m"});
            }
            std::vector<Slice> parts;
            if (round % 10 == 5) box.sent(box.take(parts, 1U << 20U).bytes);
            for (const Slice& part : parts) stream += part.text();
        }
        return stream;
    };
    EXPECT_TRUE(stream_of(false) == stream_of(true));
}

TEST_F(CompactTells, NameTheirNodeOrNobodyAsSender) {
    const std::string foreign = "akka.tcp://c@other:1/user/";
    tell({"/user/a", "m", foreign + "interned"});
    tell({"/user/a", "m", foreign + std::string(wire::interned_text_bytes_max, 'x')});
    send();
    EXPECT_EQ(expected.size(), 2U);
    EXPECT_EQ(std::ranges::count_if(actions,
                                    [](const LinkAction& one) {
                                        const auto* const count = std::get_if<action::Count>(&one);
                                        return count && count->what == Counted::tells_foreign_sender;
                                    }),
              2);
}

TEST_F(CompactTells, ThatAreMalformedEndTheSession) {
    constexpr int one_byte = 1 << 2 | 3; // inline
    constexpr int number_5 = 5 << 2 | 1;
    const auto refused = [&](std::initializer_list<int> body, std::string_view why) {
        return fault_of(body).find(why) != std::string::npos;
    };
    EXPECT_EQ(fault_of({48, one_byte, 0, 0, one_byte, 0, 0, 0, 0, 0, 0, '/', 'm'}), "delivered");
    EXPECT_TRUE(refused({48}, "head"));
    EXPECT_TRUE(refused({48, one_byte, 0, 0, one_byte, 0, 0, 0, 0, 0, 0, '/'}, "head"));
    EXPECT_TRUE(refused({48, one_byte, 0, 0, one_byte, 0, 0, 0, 0, 0, 1, '/', 'm'}, "head"));
    EXPECT_TRUE(refused({48, 0, 0, 0, one_byte, 0, 0, 0, 0, 0, 0, 'm'}, "head"));
    EXPECT_TRUE(refused({48, one_byte, 0, 0, one_byte, 0, 0, 0, 0, 0, 0, '/', 0xff}, "UTF-8"));
    EXPECT_TRUE(refused({48, number_5, 0, 0, one_byte, 0, 0, 0, 0, 0, 0, 'm'}, "interned text 5"));
    tell({"/user/a"}); // defines 0 and 1
    send();
    constexpr int number_0 = 1;
    EXPECT_EQ(fault_of({48, number_0, 0, 0, number_0, 0, 0, number_0, 0, 0, 1, 't'}), "delivered");
    EXPECT_TRUE(refused({48, number_0, 0, 0, number_0, 0, 0, number_0, 0, 0, 2, 't'}, "head"));
    EXPECT_TRUE(refused({48, number_0, 0, 0, number_0, 0, 0, 4, 0, 0, 0}, "head"));
    EXPECT_TRUE(refused({48, number_0, 0, 0, number_0, 0, 0, number_5, 0, 0, 0}, "interned text 5"));
    EXPECT_TRUE(refused({21, 252, 0, 0, 16, 0, 1, '/'}, "must be less than 1048576"));
    connect(false);
    EXPECT_TRUE(refused({48, one_byte, 0, 0, one_byte, 0, 0, 0, 0, 0, 0, '/', 'm'}, "not a tell"));
    EXPECT_TRUE(refused({21, 251, 0, 16, 1, '/'}, "must be less than 4096"));
}

} // namespace
} // namespace muster::transport

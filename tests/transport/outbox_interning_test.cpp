// SPDX-License-Identifier: Apache-2.0
/// Tells as the outbox writes them, read as a peer does: whatever connections end in between, each arrives as
/// it was told.
#include "transport/sending/outbox.hpp"

#include "link/defined_texts.hpp"
#include "link/frame_reader.hpp"
#include "link/tell_reader.hpp"
#include "transport/sending/gathering.hpp"
#include "wire/compact_tell.hpp"
#include <deque>
#include <fmt/format.h>
#include <gtest/gtest.h>
#include <muster/wire/frame.hpp>
#include <random>
#include <stdexcept>
#include <string>

namespace muster::transport {
namespace {

constexpr Outbox::Limits ample{.bytes_max = 1 << 20};

struct Told {
    std::string target, manifest, payload;
    std::optional<std::string> sender;

    Tell tell() const {
        Tell tell{target, manifest, std::as_bytes(std::span{payload}), std::nullopt};
        if (sender) tell.sender_path = *sender;
        return tell;
    }
    bool operator==(const Told&) const = default;
};
std::ostream& operator<<(std::ostream& out, const Told& told) {
    return out << told.target << ' ' << told.manifest << ' ' << told.sender.value_or("-") << ' '
               << told.payload;
}

/// Queues tells one by one or in batches, as Association does.
void put(Outbox& outbox, std::span<const Told> told) {
    std::vector<Tell> tells;
    for (const Told& t : told) tells.push_back(t.tell());
    for (std::span<const Tell> rest{tells}; !rest.empty();) {
        rest = rest.subspan(outbox.put_interned(rest).tells);
        if (rest.empty()) break;
        const std::size_t bytes = wire::tell_frame_bytes(rest.front());
        ASSERT_LE(bytes, Outbox::whole_bytes_max);
        const Outbox::Put done = outbox.put(rest.front(), bytes);
        ASSERT_TRUE(done == Outbox::Put::Queued || done == Outbox::Put::Wake);
        rest = rest.subspan(1);
    }
}

/// A Gathering, and the tells that it should hold.
struct Gathered {
    /// Adds a tell as a Teller does. False when the tell has to be queued by itself.
    bool tell(const Told& told) {
        if (!gathering.has_room(told.payload.size())) {
            EXPECT_TRUE(now.empty()) << "it is handed over before";
            gathering.begin(told.payload.size());
        }
        if (!gathering.add(told.tell())) return false;
        now.push_back(told);
        return true;
    }
    /// Returns the tells that were handed over.
    std::vector<Told> hand_over() {
        EXPECT_EQ(gathering.hand_over().tells, now.size());
        return std::exchange(now, {});
    }
    Gathering gathering;
    std::vector<Told> now;
};

/// The other end of one connection.
class Peer {
public:
    Peer() {
        tells.begin(sender, true);
        tells.take_compact_tells(budget);
    }
    void read(const Slice& bytes) {
        reader_.feed(bytes);
        FrameReader::Frame frame;
        while (reader_.next(frame) == FrameReader::Next::Frame) {
            if (ReceivedTell tell; tells.read(frame.body, tell)) {
                if (wire::frame_variant(frame.body) == wire::Frames::number_of<wire::RemoteTell>) ++plains;
                got.push_back(
                    {std::string{tell.target_path}, std::string{tell.manifest},
                     std::string{Slice{tell.payload}.text()},
                     tell.sender_path ? std::optional{std::string{*tell.sender_path}} : std::nullopt});
                continue;
            }
            auto define = wire::decode_frame(Slice{frame.body, frame.owner});
            ASSERT_TRUE(define && std::holds_alternative<wire::Define>(*define));
            ++defines;
            ASSERT_EQ(tells.define(std::get<wire::Define>(*define), true), DefinedTexts::Outcome::Taken);
        }
    }
    const UniqueAddress sender{Address::remote("akka.tcp", "c", "h", 1), Uid{1}};
    MemoryBudget budget{64U << 20U};
    TellReader tells{budget};
    std::vector<Told> got;
    std::size_t plains = 0;
    std::size_t defines = 0;

private:
    FrameReader reader_{1U << 20U};
};

class InterningOutbox : public testing::Test {
protected:
    void connect(bool interns = true) {
        peer = std::make_unique<Peer>();
        const Outbox::Beginning beginning = outbox.begin(interns);
        lost = beginning.lost;
        if (!beginning.definitions.empty()) peer->read(beginning.definitions);
    }
    void send(std::size_t bytes_max = 1 << 20) {
        std::vector<Slice> parts;
        const auto batch = outbox.take(parts, bytes_max);
        for (const Slice& part : parts) peer->read(part);
        outbox.sent(batch.bytes);
        sent += batch.frames;
    }
    static Told told(int i, std::string target = "/user/a") {
        return {std::move(target), "m", std::to_string(i), std::nullopt};
    }

    Outbox outbox{ChunkPool::create(), ample};
    std::unique_ptr<Peer> peer;
    Outbox::Batch lost;
    std::size_t sent = 0;
};

TEST_F(InterningOutbox, WritesPlainTellsUntilAPeerTakesOthers) {
    put(outbox, std::vector{told(1)});
    connect();
    put(outbox, std::vector{told(2), told(3)});
    send();
    EXPECT_EQ(peer->got, (std::vector{told(1), told(2), told(3)}));
    EXPECT_EQ(peer->plains, 1U);
    EXPECT_EQ(peer->defines, 2U) << "a target and a manifest, once each";
    EXPECT_EQ(sent, 3U) << "a definition is no tell";
}

TEST_F(InterningOutbox, CostsAFewBytesATellAfterTheFirst) {
    connect();
    const std::string target = "akka.tcp://cluster@10.0.0.1:4711/user/some/actor";
    put(outbox, std::vector{Told{target, "com.example.Manifest", "", std::nullopt}});
    send();
    const std::size_t before = outbox.bytes();
    put(outbox, std::vector{Told{target, "com.example.Manifest", std::string(64, 'x'), std::nullopt}});
    EXPECT_EQ(outbox.bytes() - before, 4 + wire::compact_head_bytes + 64U);
}

TEST_F(InterningOutbox, GivesNoNumberToThePathOfAnAnswer) {
    connect();
    put(outbox, std::vector{told(1)});
    const std::size_t before = outbox.interned();
    std::vector<Told> questions;
    for (int i = 0; i < 100; ++i) {
        questions.push_back({"/user/a", "m", "q", "akka.tcp://c@h:1/temp/ask/" + std::to_string(i)});
        questions.push_back({"/temp/ask/" + std::to_string(i), "m", "a", std::nullopt});
    }
    put(outbox, questions);
    send();
    EXPECT_EQ(outbox.interned(), before + 2) << "only to what precedes its number";
    EXPECT_EQ(std::vector(peer->got.begin() + 1, peer->got.end()), questions);
}

class QuestionsOutbox : public InterningOutbox {
protected:
    static std::vector<Told> conversation(std::uint64_t number) {
        const std::string path = "/temp/ask/" + std::to_string(number);
        return {{"/user/a", "m", "question", "akka.tcp://c@h:1" + path},
                {path, "m", "answer", std::nullopt},
                {path, "m", "", "akka.tcp://c@h:1" + path},
                {"/temp/ask/", "m", "no number", "akka.tcp://c@h:1/temp/ask/01"}};
    }
};

TEST_F(QuestionsOutbox, SendsTheNumberOfAQuestionBesideAPathThatIsKnown) {
    connect(true);
    std::vector<Told> all;
    for (const std::uint64_t number : {std::uint64_t{0}, std::uint64_t{81985529216486895}, ~std::uint64_t{0}})
        for (const Told& told : conversation(number)) all.push_back(told);
    put(outbox, all);
    send();
    EXPECT_EQ(peer->got, all);
    EXPECT_LE(outbox.interned(), 6U) << "as many questions as there are, their paths are defined once";
    const std::vector<Told> next{conversation(7).front()};
    put(outbox, next);
    EXPECT_LE(outbox.bytes(), 4 + wire::compact_head_bytes + 8 + next.front().payload.size());
}

TEST_F(InterningOutbox, WritesPlainTellsToAPeerThatTakesNoOthers) {
    connect(false);
    put(outbox, std::vector{told(1), told(2)});
    send();
    EXPECT_EQ(peer->plains, 2U);
    EXPECT_EQ(peer->defines, 0U);
}

TEST_F(InterningOutbox, DefinesOnTheNextConnectionWhatIsStillUnsent) {
    connect();
    put(outbox, std::vector{told(1), told(2, "/user/b")});
    send();
    put(outbox, std::vector{told(3, "/user/b")});
    outbox.mark();
    put(outbox, std::vector{told(4, "/user/b")}); // the next incarnation is not known yet
    connect();
    EXPECT_EQ(peer->defines, 2U) << "/user/b and the manifest; nobody needs /user/a";
    EXPECT_EQ(outbox.interned(), 2U);
    put(outbox, std::vector{told(5, "/user/b")});
    send();
    EXPECT_EQ(peer->got, (std::vector{told(3, "/user/b"), told(4, "/user/b"), told(5, "/user/b")}));
    EXPECT_EQ(peer->plains, 1U);
    EXPECT_EQ(lost.frames, 0U);
}

TEST_F(InterningOutbox, BeginsAnewWithAnotherIncarnation) {
    connect();
    put(outbox, std::vector{told(1)});
    const auto mark = outbox.mark();
    EXPECT_EQ(outbox.drop_before(mark).frames, 1U);
    connect();
    EXPECT_EQ(peer->defines, 0U);
    EXPECT_EQ(outbox.interned(), 0U);
}

TEST_F(InterningOutbox, LosesWhatAPeerNoLongerTakes) {
    connect();
    put(outbox, std::vector{told(1), told(2)});
    outbox.mark();
    put(outbox, std::vector{told(3)});
    connect(false);
    EXPECT_EQ(lost.frames, 2U);
    send();
    EXPECT_EQ(peer->got, std::vector{told(3)});
    EXPECT_EQ(outbox.bytes(), 0U);
}

TEST_F(InterningOutbox, KeepsNoTextsWhenNobodyIsConnectedAndNothingIsQueued) {
    connect();
    put(outbox, std::vector{told(1)});
    outbox.mark();
    EXPECT_EQ(outbox.interned(), 2U);
    std::vector<Slice> parts;
    outbox.sent(outbox.take(parts, 1 << 20).bytes);
    outbox.trim();
    EXPECT_EQ(outbox.interned(), 0U);
}

TEST_F(InterningOutbox, TakesTheSameTextInTwoRoles) {
    connect();
    const Told both{"same", "same", "x", "same"};
    put(outbox, std::vector{both, both});
    send();
    EXPECT_EQ(peer->got, (std::vector{both, both}));
    EXPECT_EQ(peer->defines, 1U);
}

TEST_F(InterningOutbox, KeepsItsLimit) {
    Outbox small{ChunkPool::create(), {.bytes_max = 1000}};
    static_cast<void>(small.begin(true));
    const Told t = told(1);
    const std::vector<Tell> tells(100, t.tell());
    Outbox::Put refused = Outbox::Put::Queued;
    for (int i = 0; i < 100 && refused != Outbox::Put::Full; ++i) {
        refused = small.put_interned(tells).refused;
        if (refused == Outbox::Put::Queued) refused = small.put(t.tell(), wire::tell_frame_bytes(t.tell()));
    }
    EXPECT_EQ(refused, Outbox::Put::Full);
    EXPECT_LE(small.bytes(), 1000U);
    EXPECT_GT(small.bytes(), 900U);
}

/// Those of one batch that differ in the payload's bytes only are written as a run.
TEST_F(InterningOutbox, EndsARunAtWhateverDiffers) {
    connect();
    const Told usual{"/user/a-path-of-more-than-sixteen-bytes", "m", "payload", "/user/s"};
    std::vector<Told> told;
    const auto change = [&](auto member, auto value) {
        told.insert(told.end(), 3, usual);
        told.push_back(usual);
        told.back().*member = value;
    };
    change(&Told::payload, "another");
    change(&Told::payload, "longer than the others");
    change(&Told::payload, "");
    change(&Told::target, "/user/b-path-of-more-than-sixteen-bytes");
    change(&Told::target, "/user/a-path-of-more-than-sixteen-byteS");
    change(&Told::target, "/user/a-path-of-More-than-sixteen-bytes");
    change(&Told::manifest, "n");
    change(&Told::sender, std::nullopt);
    change(&Told::sender, "/user/t");
    for (int again = 0; again < 2; ++again) { // the second time everything has numbers
        put(outbox, told);
        send();
        EXPECT_EQ(peer->got, told);
        peer->got.clear();
    }
}

TEST_F(InterningOutbox, EndsARunWhereTheRoomEnds) {
    Outbox small{ChunkPool::create(), {.bytes_max = 200}};
    small.begin(true);
    const std::vector<Told> told(20, {"/user/a", "m", std::string(20, 'x'), std::nullopt});
    put(small, std::span{told}.first(1));
    std::vector<Slice> parts;
    small.sent(small.take(parts, 1 << 20).bytes);
    std::vector<Tell> tells;
    for (const Told& t : told) tells.push_back(t.tell());
    const Outbox::Puts done = small.put_interned(tells);
    EXPECT_EQ(done.refused, Outbox::Put::Full);
    EXPECT_GT(done.tells, 1U);
    EXPECT_LE(small.bytes(), 200U);
    EXPECT_GT(small.bytes() + small.bytes() / done.tells, 200U) << "one more has no room";
}

TEST_F(InterningOutbox, TakesWhatAThreadGatheredInItsOrder) {
    connect();
    put(outbox, std::vector{told(1)});
    Gathered gathered{Gathering{outbox}, {}};
    EXPECT_TRUE(gathered.tell(told(2)));
    EXPECT_TRUE(gathered.tell(told(3)));
    EXPECT_FALSE(gathered.tell(told(4, "/user/new"))) << "a text without number goes by itself";
    put(outbox, std::vector{told(5)});
    gathered.hand_over();
    put(outbox, std::vector{told(6)});
    send();
    EXPECT_EQ(peer->got, (std::vector{told(1), told(5), told(2), told(3), told(6)}));
    EXPECT_EQ(sent, 5U);
    EXPECT_EQ(peer->plains, 0U);
}

TEST_F(InterningOutbox, HoldsNoManyTimesWhatAThreadGathersHoweverOftenItFlushes) {
    const Told large{"/user/a", "m", std::string(5000, 'x'), std::nullopt};
    for (int lot = 1; lot <= 6; ++lot) {
        Outbox box{ChunkPool::create(), ample};
        box.begin(true);
        put(box, std::vector{told(1)});
        Gathered gathered{Gathering{box}, {}};
        for (int flushes = 0; flushes < 100; ++flushes) {
            for (int i = 0; i < lot; ++i) ASSERT_TRUE(gathered.tell(large));
            gathered.hand_over();
            gathered.gathering.release();
        }
        EXPECT_LE(box.chunks()->in_use() * ChunkPool::default_chunk_bytes, 3 * box.bytes()) << lot;
    }
}

TEST_F(InterningOutbox, SpellsOutWhatWasGatheredWhenItsNumbersMeanSomethingElse) {
    connect();
    put(outbox, std::vector{told(1)});
    send();
    Gathered gathered{Gathering{outbox}, {}};
    EXPECT_TRUE(gathered.tell(told(2)));
    outbox.mark(); // the connection ends, and nothing that is queued needs the numbers
    connect();
    put(outbox, std::vector{told(3, "/user/b")}); // gets the number that /user/a had
    gathered.hand_over();
    EXPECT_TRUE(gathered.tell(told(4, "/user/b"))) << "numbers are learnt anew";
    gathered.hand_over();
    send();
    EXPECT_EQ(peer->got, (std::vector{told(3, "/user/b"), told(2), told(4, "/user/b")}));
    EXPECT_EQ(peer->plains, 1U);
}

TEST_F(InterningOutbox, SpellsOutWhatWasGatheredWhileNobodyIsConnected) {
    connect();
    put(outbox, std::vector{told(1)});
    Gathered gathered{Gathering{outbox}, {}};
    EXPECT_TRUE(gathered.tell(told(2)));
    outbox.mark();
    gathered.hand_over();
    connect(false);
    EXPECT_EQ(lost.frames, 1U) << "what the connection before was written for";
    send();
    EXPECT_EQ(peer->got, std::vector{told(2)});
}

/// More texts than there are numbers, connections that end at any frame, peers with and without interning,
/// new incarnations: all tells arrive, in order, except those that were counted as lost.
TEST_F(InterningOutbox, DeliversWhatWasToldWhateverHappensInBetween) {
    for (unsigned seed = 1; seed <= 12; ++seed) {
        std::mt19937 random{seed};
        const auto below = [&random](std::size_t n) {
            return std::uniform_int_distribution<std::size_t>{0, n - 1}(random);
        };
        const std::size_t texts = seed % 3 == 0 ? 20'000 : seed % 3 == 1 ? 4'500 : 50;
        Outbox box{ChunkPool::create(), {.bytes_max = 4U << 20U}};
        std::deque<Told> expected;
        std::unique_ptr<Peer> to = std::make_unique<Peer>();
        static_cast<void>(box.begin(true));
        int number = 0;
        std::size_t plain = 0, all_got = 0;
        const auto check = [&] {
            for (const Told& got : to->got) {
                ASSERT_FALSE(expected.empty());
                ASSERT_EQ(got, expected.front()) << "seed " << seed;
                expected.pop_front();
            }
            all_got += to->got.size();
            plain += std::exchange(to->plains, 0);
            to->got.clear();
        };
        const auto give_up = [&](const Outbox::Batch& batch) {
            expected.erase(expected.begin(), expected.begin() + static_cast<std::ptrdiff_t>(batch.frames));
        };
        Gathered gathered{Gathering{box}, {}};
        const auto hand_over = [&] {
            const std::vector<Told> gone = gathered.hand_over();
            expected.insert(expected.end(), gone.begin(), gone.end());
        };
        const auto tell_some = [&] {
            std::vector<Told> some;
            for (std::size_t i = 0, n = 1 + below(8); i < n; ++i) {
                Told t{fmt::format("/user/{}", below(texts)), below(2) ? "m" : "n", std::to_string(number++),
                       std::nullopt};
                if (below(3) == 0) t.sender = fmt::format("/user/{}", below(texts));
                const bool ends = !gathered.gathering.has_room(t.payload.size());
                if (ends || below(50) == 0) hand_over();
                if (below(2) == 0 || !gathered.tell(t)) some.push_back(t);
            }
            put(box, some);
            expected.insert(expected.end(), some.begin(), some.end());
        };
        for (int step = 0; step < 3000; ++step) {
            switch (below(100)) {
            case 0:
            case 1: { // the connection ends, and the tells of one send are lost
                std::vector<Slice> gone;
                const auto batch = box.take(gone, below(3000));
                box.sent(batch.bytes);
                give_up(batch);
                const auto mark = box.mark();
                for (std::size_t i = below(3); i > 0; --i) tell_some();
                if (below(3) == 0) give_up(box.drop_before(mark)); // another incarnation comes
                const Outbox::Beginning beginning = box.begin(below(4) != 0);
                give_up(beginning.lost);
                to = std::make_unique<Peer>();
                if (!beginning.definitions.empty()) to->read(beginning.definitions);
                break;
            }
            case 2:
            case 3:
            case 4: {
                std::vector<Slice> parts;
                const auto batch = box.take(parts, below(20'000));
                for (const Slice& part : parts) to->read(part);
                box.sent(batch.bytes);
                check();
                if (HasFatalFailure()) return;
                break;
            }
            default: tell_some(); break;
            }
        }
        EXPECT_GT(all_got, 1000U);
        EXPECT_LT(plain, all_got) << "some had numbers";
    }
}

} // namespace
} // namespace muster::transport

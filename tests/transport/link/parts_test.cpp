// SPDX-License-Identifier: Apache-2.0
/// Tells in parts (wire.md, Tells in parts), on the side that puts them together.
#include "link_driver.hpp"

#include <algorithm>

namespace muster::transport::test {
namespace {

std::string text_of(std::size_t bytes) {
    std::string text(bytes, ' ');
    for (std::size_t i = 0; i < bytes; ++i) text[i] = static_cast<char>('a' + i % 23);
    return text;
}

class TellsInParts : public Accepting {
protected:
    static constexpr std::size_t part_bytes = 10'000;

    void SetUp() override { open(); }

    /// The body of a tell's frame, to be sent in parts.
    static Slice body(std::size_t payload_bytes, std::optional<std::string> sender = std::nullopt) {
        const wire::RemoteTell tell{"/user/a", "m", Slice::copy_of(text_of(payload_bytes)),
                                    std::move(sender)};
        const Slice frame = *wire::encode_frame(tell);
        return frame.sub(4, frame.size() - 4);
    }
    static std::vector<wire::TellPart> parts_of(const Slice& body, std::uint64_t number) {
        std::vector<wire::TellPart> parts;
        for (std::size_t at = 0; at < body.size(); at += part_bytes)
            parts.push_back({number, body.size(), at, body.sub(at, std::min(part_bytes, body.size() - at))});
        return parts;
    }
    /// Gives the link one part. Returns the bodies that this part completes.
    std::vector<Slice> take(const wire::TellPart& part) {
        last_ = link.frame(part);
        std::vector<Slice> bodies;
        for (const auto& assembled : last_.every<action::Assembled>()) bodies.push_back(assembled.body);
        return bodies;
    }
    void expect_refused(const wire::TellPart& part, std::string_view why) {
        EXPECT_TRUE(take(part).empty());
        EXPECT_TRUE(last_.counted(Counted::frames_malformed));
        EXPECT_TRUE(last_.logged("transport.link.malformed"));
        const auto goodbye = last_.said_a<wire::Goodbye>();
        ASSERT_TRUE(goodbye.has_value());
        EXPECT_EQ(goodbye->reason, wire::GoodbyeReason::Protocol);
        EXPECT_NE(goodbye->detail.find(why), std::string::npos) << goodbye->detail;
        link.written();
        link.ended(Errc::end_of_stream);
        const auto over = link.over();
        EXPECT_EQ(over.counted(Counted::tells_unfinished), begun_);
    }
    /// Begins a tell in parts. Returns the part that comes next.
    wire::TellPart begin(std::size_t payload_bytes = 50'000) {
        const auto parts = parts_of(body(payload_bytes), 1);
        EXPECT_TRUE(take(parts[0]).empty());
        begun_ = true;
        return parts[1];
    }

    LinkDriver::Made last_;
    bool begun_ = false;
};

TEST_F(TellsInParts, AreShownOnceAllPartsAreThere) {
    const Slice whole = body(45'000);
    for (std::uint64_t number = 1; number <= 3; ++number) {
        const auto parts = parts_of(whole, number);
        for (std::size_t i = 0; i + 1 < parts.size(); ++i) {
            EXPECT_TRUE(take(parts[i]).empty());
            EXPECT_TRUE(link.shows(wire::RemoteTell{"/user/b", "m", {}, std::nullopt})) << "others pass";
            EXPECT_TRUE(link.frame(ClusterMessage{heartbeat(peer)}).has<action::Deliver>());
        }
        const auto shown = take(parts.back());
        ASSERT_EQ(shown.size(), 1U);
        EXPECT_EQ(shown[0], whole);
        ReceivedTell tell;
        ASSERT_TRUE(link.link.tells().read(shown[0].bytes(), tell));
        EXPECT_EQ(tell.target_path, "/user/a");
        EXPECT_EQ(tell.payload.size(), 45'000U);
        EXPECT_EQ(node.tells.bytes(), 0U) << "what is delivered is the sink's";
    }
    EXPECT_FALSE(link.over().counted(Counted::tells_unfinished));
}

TEST_F(TellsInParts, OutOfOrderEndTheLink) {
    auto part = begin();
    part.offset += part_bytes;
    expect_refused(part, "begin where");
}
TEST_F(TellsInParts, ThatComeTwiceEndTheLink) {
    auto part = begin();
    part.offset = 0;
    expect_refused(part, "begin where");
}
TEST_F(TellsInParts, WhoseTotalChangesEndTheLink) {
    auto part = begin();
    part.total_bytes += 1;
    expect_refused(part, "total size differs");
}
TEST_F(TellsInParts, OfAnUnknownTellEndTheLink) {
    auto part = begin();
    part.tell = 2;
    expect_refused(part, "different tell");
}
TEST_F(TellsInParts, WithoutABeginningEndTheLink) {
    expect_refused(parts_of(body(50'000), 1)[1], "first fragment of a tell is missing");
}
TEST_F(TellsInParts, WhoseNumberIsNotTheNextOneEndTheLink) {
    expect_refused(parts_of(body(50'000), 7)[0], "out of sequence");
}
TEST_F(TellsInParts, ThatAreEmptyEndTheLink) {
    auto part = begin();
    part.bytes = {};
    expect_refused(part, "fragment is empty");
}
TEST_F(TellsInParts, OfATellAboveWhatTheNodeSaidThatItTakesEndTheLink) {
    expect_refused({1, test_limits.tell_bytes_max + 1, 0, Slice::copy_of("x")}, "tell_bytes_max");
}
TEST_F(TellsInParts, ThatEndBehindTheTotalEndTheLink) {
    // Our encoder never writes such a part.
    auto part = begin();
    part.offset = part.total_bytes - 1;
    part.bytes = Slice::copy_of("x");
    const Slice frame = *wire::encode_frame(part);
    std::vector<std::byte> bytes(frame.bytes().begin() + 4, frame.bytes().end());
    bytes[bytes.size() - 2] = std::byte{2};
    bytes.push_back(std::byte{'y'});
    const auto made = link.body(Slice{bytes});
    EXPECT_TRUE(made.counted(Counted::frames_malformed));
    EXPECT_FALSE(link.link.is_open());
}

TEST_F(TellsInParts, ThatAreNoTellEndTheLink) {
    const Slice frame = *wire::encode_frame(ClusterMessage{heartbeat(peer)});
    const Slice body = frame.sub(4, frame.size() - 4);
    expect_refused({1, body.size(), 0, body}, "not a tell");
}

TEST_F(TellsInParts, InTheNameOfSomebodyElseAreDroppedAndCounted) {
    const Slice whole = body(100, stranger.address().to_string() + "/user/x");
    EXPECT_TRUE(take({1, whole.size(), 0, whole}).empty());
    EXPECT_TRUE(last_.counted(Counted::tells_foreign_sender));
    EXPECT_TRUE(last_.logged("transport.frame.foreign"));
    EXPECT_TRUE(link.link.is_open());
}

TEST_F(TellsInParts, ThatWereNotAgreedUponEndTheLink) {
    LinkDriver other{Link::Role::Acceptor, node};
    other.link.accepted("10.0.0.9:5555", other.now);
    auto old = hello();
    old.features = wire::feature_tell_parts; // parts need the feature credit, too
    other.frame(old);
    other.written();
    const auto made = other.frame(parts_of(body(50'000), 1)[0]);
    EXPECT_TRUE(made.counted(Counted::frames_malformed));
    EXPECT_FALSE(other.link.is_open());
}

TEST_F(TellsInParts, AreOneTellAtATimeHoweverManyAreBegun) {
    for (std::uint64_t number = 1; number <= 1000 && link.link.is_open(); ++number)
        take(parts_of(body(50'000), number)[0]);
    EXPECT_FALSE(link.link.is_open());
    EXPECT_LE(node.tells.bytes(), 60'000U);
}

TEST_F(TellsInParts, ThatNeverEndGiveTheirMemoryBackAfterTheTimeOfAFrame) {
    begin();
    EXPECT_GT(node.tells.bytes(), 0U);
    EXPECT_TRUE(link.passes(test_limits.frame_timeout - 1ms).all.empty());
    const auto made = link.passes(1ms);
    EXPECT_TRUE(made.counted(Counted::frames_timed_out));
    EXPECT_TRUE(made.logged("transport.link.frame_timed_out"));
    EXPECT_EQ(made.said_a<wire::Goodbye>()->reason, wire::GoodbyeReason::Overloaded);
}

TEST_F(TellsInParts, OfAStrangerEndItsLinkWhenThereIsNoRoom) {
    node.members.clear();
    ASSERT_TRUE(node.tells.take(node.tells.share(false) - 1000, true));
    take(parts_of(body(50'000), 1)[0]);
    EXPECT_TRUE(last_.counted(Counted::frames_no_room));
    EXPECT_TRUE(last_.logged("transport.link.no_room"));
    EXPECT_EQ(last_.said_a<wire::Goodbye>()->reason, wire::GoodbyeReason::Overloaded);
}

TEST_F(TellsInParts, OfAMemberWaitForRoomAndAreWhole) {
    const std::size_t others = node.tells.share(true);
    ASSERT_TRUE(node.tells.take(others, true));
    const Slice whole = body(300'000);
    const auto parts = parts_of(whole, 1);
    std::size_t came = 0;
    for (; came < 12; ++came) EXPECT_TRUE(take(parts[came]).empty());
    EXPECT_TRUE(link.passes(test_limits.frame_timeout).all.empty()) << "this node keeps the peer waiting";
    node.tells.give_back(others);
    link.passes(200ms);
    EXPECT_EQ(node.tells.bytes(), whole.size());
    for (; came + 1 < parts.size(); ++came) EXPECT_TRUE(take(parts[came]).empty());
    const auto shown = take(parts[came]);
    ASSERT_EQ(shown.size(), 1U);
    EXPECT_EQ(shown[0], whole);
    EXPECT_EQ(node.tells.bytes(), 0U);
}

TEST_F(TellsInParts, ThatAllCameBeforeThereWasRoomDoNotLetOthersOvertakeThem) {
    ASSERT_TRUE(node.tells.take(node.tells.share(true), true));
    const Slice whole = body(25'000);
    const auto parts = parts_of(whole, 1);
    take(parts[0]);
    take(parts[1]);
    const auto shown = take(parts[2]);
    ASSERT_EQ(shown.size(), 1U);
    EXPECT_EQ(shown[0], whole);
    EXPECT_EQ(node.tells.bytes(), node.tells.share(true));
}

TEST_F(TellsInParts, ThatEndInTheMiddleAreCountedAndLeaveNothing) {
    begin();
    link.ended(Errc::reset);
    EXPECT_TRUE(link.over().counted(Counted::tells_unfinished));
}

} // namespace
} // namespace muster::transport::test

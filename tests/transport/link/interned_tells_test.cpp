// SPDX-License-Identifier: Apache-2.0
/// Paths and manifests as numbers (wire.md, Interned tells), on the side that is told what they mean.
#include "decoder_driver.hpp"

#include "link/defined_texts.hpp"

namespace muster::transport::test {
namespace {

class InternedTells : public DecoderTest {
protected:
    static constexpr std::uint32_t target = 0, manifest = 1, sender = 2;

    void SetUp() override {
        define(target, "/user/a");
        define(manifest, "m");
        define(sender, peer.address().to_string() + "/user/b");
    }
    bool define(std::uint32_t number, std::string text) {
        decode(wire::Define{number, std::move(text)});
        return !fault;
    }
    static wire::InternedTell tell(std::uint32_t to = target, std::uint32_t as = manifest,
                                   std::optional<std::uint32_t> from = std::nullopt) {
        return {to, as, from, Slice::copy_of("payload")};
    }
};

TEST_F(InternedTells, ShowTheTextsThatTheirNumbersStandFor) {
    ReceivedTell got;
    ASSERT_TRUE(shows(tell(target, manifest, sender), &got));
    EXPECT_EQ(got.target_path, "/user/a");
    EXPECT_EQ(got.manifest, "m");
    EXPECT_EQ(got.sender_path, peer.address().to_string() + "/user/b");
    EXPECT_EQ(*got.from, peer);
    ASSERT_TRUE(shows(tell(), &got));
    EXPECT_EQ(got.sender_path, std::nullopt);
}

TEST_F(InternedTells, KeepWhatTheSinkNotesForEachRoleOfAText) {
    define(3, "both");
    ReceivedTell got;
    ASSERT_TRUE(shows(tell(3, 3), &got));
    EXPECT_EQ(*got.target_tag, 0U);
    *got.target_tag = 7;
    EXPECT_EQ(*got.manifest_tag, 0U) << "a path's note is not a manifest's";
    *got.manifest_tag = 8;
    ASSERT_TRUE(shows(tell(3, manifest, sender), &got));
    EXPECT_EQ(*got.target_tag, 7U);
    EXPECT_EQ(*got.manifest_tag, 0U) << "of another text";
    EXPECT_EQ(*got.sender_tag, 0U);
    ASSERT_TRUE(shows(tell(3, 3), &got));
    EXPECT_EQ(*got.manifest_tag, 8U);
    define(3, "both");
    ASSERT_TRUE(shows(tell(3, 3), &got));
    EXPECT_EQ(*got.target_tag, 0U) << "the number was given anew";
    EXPECT_EQ(*got.manifest_tag, 0U);
}

TEST_F(InternedTells, OfATextThatTravelsInTheTellHaveNoNotes) {
    ReceivedTell got;
    ASSERT_TRUE(shows(tell(), &got));
    ASSERT_TRUE(shows(wire::RemoteTell{"/user/a", "m", {}, std::nullopt}, &got));
    EXPECT_EQ(got.target_tag, nullptr);
    EXPECT_EQ(got.manifest_tag, nullptr);
    EXPECT_EQ(got.sender_tag, nullptr);
    EXPECT_EQ(*got.from, peer);
}

TEST_F(InternedTells, MeanTheTextThatWasDefinedLast) {
    ReceivedTell got;
    EXPECT_TRUE(define(target, "/user/other"));
    ASSERT_TRUE(shows(tell(), &got));
    EXPECT_EQ(got.target_path, "/user/other");
}

TEST_F(InternedTells, OfANumberThatWasNeverDefinedEndTheLink) {
    EXPECT_FALSE(shows(tell(9)));
    expect_refused(tell(9), "InternedTell uses interned text 9");
}
TEST_F(InternedTells, OfAManifestThatWasNeverDefinedEndTheLink) {
    EXPECT_FALSE(shows(tell(target, 8)));
    expect_refused(tell(target, 8), "InternedTell uses interned text 8");
}
TEST_F(InternedTells, OfASenderThatWasNeverDefinedEndTheLink) {
    EXPECT_FALSE(shows(tell(target, manifest, 4095)));
    expect_refused(tell(target, manifest, 4095), "InternedTell uses interned text 4095");
}

TEST_F(InternedTells, NameTheirNodeOrNobodyAsSender) {
    define(3, stranger.address().to_string() + "/user/b");
    EXPECT_FALSE(shows(tell(target, manifest, 3)));
    EXPECT_FALSE(shows(tell(target, manifest, 3))) << "however often";
    EXPECT_TRUE(decode(tell(target, manifest, 3)).counted(Counted::tells_foreign_sender));
    EXPECT_FALSE(fault) << "the link stays";
    define(3, "/user/nobody");
    EXPECT_TRUE(shows(tell(target, manifest, 3))) << "another text is judged anew";
}

TEST_F(InternedTells, AndPlainOnesNameTheirNodeOrNobodyAsSender) {
    wire::RemoteTell tell{"akka.tcp://test@10.0.0.1:1/user/a", "m", {}, std::nullopt};
    EXPECT_TRUE(shows(tell));
    tell.sender_path = peer.address().to_string() + "/user/b";
    EXPECT_TRUE(shows(tell));
    tell.sender_path = stranger.address().to_string() + "/user/b";
    EXPECT_FALSE(shows(tell));
    EXPECT_TRUE(decode(tell).counted(Counted::tells_foreign_sender));
    EXPECT_FALSE(fault) << "the link stays";
}

TEST_F(InternedTells, WithTheNumberOfAnAskEndTheLink) {
    define(3, peer.address().to_string() + "/temp/ask/");
    const wire::InternedTell asked = tell(target, manifest, 3 + wire::interned_texts_max);
    EXPECT_FALSE(shows(asked));
    expect_refused(asked, "InternedTell uses interned text 4099");
}

TEST_F(InternedTells, ToAllShowEachRecipientInTurn) {
    define(3, "/user/c");
    ReceivedTell got;
    ASSERT_TRUE(shows(wire::TellAll{{3, target}, manifest, sender, Slice::copy_of("payload")}, &got));
    EXPECT_EQ(got.target_path, "/user/c");
    ASSERT_EQ(decoder.reader().recipients_left(), 1U);
    decoder.reader().next_recipient(got);
    EXPECT_EQ(got.target_path, "/user/a");
    EXPECT_EQ(got.manifest, "m");
    EXPECT_EQ(got.sender_path, peer.address().to_string() + "/user/b");
    EXPECT_EQ(got.payload.size(), 7U);
    EXPECT_EQ(decoder.reader().recipients_left(), 0U);
}

TEST_F(InternedTells, ToAllEndTheLinkWhenOneRecipientIsNotDefined) {
    const wire::TellAll told{{target, 9}, manifest, std::nullopt, {}};
    EXPECT_FALSE(shows(told)) << "nor is it delivered to the others";
    expect_refused(told, "InternedTell uses interned text 9");
}
TEST_F(InternedTells, ToAllEndTheLinkWhenTheyAreToNobody) {
    EXPECT_FALSE(shows(wire::TellAll{{}, manifest, std::nullopt, {}}));
    expect_refused(wire::TellAll{{}, manifest, std::nullopt, {}}, "TellAll has 0 recipients");
}
TEST_F(InternedTells, ToAllEndTheLinkWhenTheyAreToTooMany) {
    const wire::TellAll told{std::vector<std::uint32_t>(257, target), manifest, std::nullopt, {}};
    EXPECT_FALSE(shows(told));
    expect_refused(told, "TellAll has 257 recipients");
}

TEST_F(InternedTells, HaveNumbersBelowALimit) {
    EXPECT_TRUE(define(wire::interned_texts_max - 1, "last"));
    expect_refused(wire::Define{wire::interned_texts_max, "one more"}, "Define has text number 4096");
}

TEST_F(InternedTells, HaveTextsUpToALimit) {
    EXPECT_TRUE(define(5, std::string(wire::interned_text_bytes_max, 'x')));
    expect_refused(wire::Define{5, std::string(wire::interned_text_bytes_max + 1, 'x')},
                   "a text of 513 bytes");
}

TEST_F(InternedTells, LeaveTheLinkWhenAllMemoryForTextsIsInUse) {
    const std::size_t in_use = texts.bytes();
    ASSERT_GT(in_use, 0U);
    ASSERT_TRUE(texts.take(texts.share(true) - in_use, true));
    const auto made = decode(wire::Define{7, "one more"});
    EXPECT_TRUE(made.counted(Counted::texts_no_room));
    EXPECT_TRUE(made.logged("transport.texts.no_room"));
    EXPECT_EQ(fault.value().reason, wire::GoodbyeReason::Overloaded);
}

TEST(InternedTexts, GiveTheirMemoryBackWithTheLink) {
    MemoryBudget budget{20'000};
    {
        DefinedTexts texts{budget};
        EXPECT_EQ(texts.define({0, "a"}, true), DefinedTexts::Outcome::Taken);
        const std::size_t one = budget.bytes();
        EXPECT_GE(one, 1 + DefinedTexts::overhead_bytes);
        EXPECT_EQ(texts.define({0, std::string(101, 'a')}, true), DefinedTexts::Outcome::Taken);
        EXPECT_EQ(budget.bytes(), one + 100) << "the former text's is free";
        EXPECT_EQ(texts.define({500, "far"}, true), DefinedTexts::Outcome::Taken);
        EXPECT_GE(budget.bytes(), one + 100 + 500 * sizeof(DefinedText)) << "empty places count";
    }
    EXPECT_EQ(budget.bytes(), 0U);
}

TEST(InternedTexts, ThatFindNoRoomLeaveTheFormerOne) {
    MemoryBudget budget{1000};
    DefinedTexts texts{budget};
    ASSERT_EQ(texts.define({0, "former"}, false), DefinedTexts::Outcome::Taken);
    const std::size_t before = budget.bytes();
    EXPECT_EQ(texts.define({0, std::string(500, 'x')}, false), DefinedTexts::Outcome::NoRoom)
        << "strangers get half";
    EXPECT_EQ(budget.bytes(), before);
    EXPECT_EQ(texts.find(0)->view(), "former");
    EXPECT_EQ(texts.define({0, std::string(500, 'x')}, true), DefinedTexts::Outcome::Taken);
}

class AgreementUponInternedTells : public Accepting {};

TEST_F(AgreementUponInternedTells, IsMadeWhileThereIsMemoryForTexts) {
    node.members.clear();
    const auto agreed = [this] {
        LinkDriver fresh{Link::Role::Acceptor, node};
        fresh.link.accepted("10.0.0.9:9", fresh.now);
        const auto reply = fresh.frame(hello()).said_a<wire::HelloReply>();
        return (std::get<wire::HelloAccepted>(reply.value().answer).features &
                wire::feature_interned_tells) != 0;
    };
    EXPECT_TRUE(agreed());
    ASSERT_TRUE(node.texts.take(node.texts.share(false) / 2, true));
    EXPECT_FALSE(agreed()) << "what is left is for those who have agreed";
    node.members.insert(peer.address());
    EXPECT_TRUE(agreed()) << "members have the other half, too";
    ASSERT_TRUE(node.texts.take(node.texts.share(true) / 4, true));
    EXPECT_FALSE(agreed());
}

} // namespace
} // namespace muster::transport::test

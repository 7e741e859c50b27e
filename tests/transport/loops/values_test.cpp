// SPDX-License-Identifier: Apache-2.0
// The parts of a transport with I/O loops that need no Runtime.
#include "../harness.hpp"
#include "transport/loops/peer_cache.hpp"
#include "transport/loops/peer_placement.hpp"
#include "transport/loops/tell_parcel.hpp"
#include <array>
#include <gmock/gmock.h>
#include <map>

namespace muster::test {
namespace {

using namespace std::chrono_literals;
using transport::PeerCache;
using transport::PeerPlacement;
using transport::PeerState;

Address numbered_address(std::size_t number) {
    return Address::remote("akka.tcp", "test", "10.0.0.1", static_cast<std::uint16_t>(1 + number));
}

TEST(PeerPlacement, GivesEachLoopAsManyAddresses) {
    PeerPlacement placement{3};
    std::array<std::size_t, 3> counts{};
    for (std::size_t i = 0; i < 30; ++i) ++counts.at(placement.loop_of(numbered_address(i)));
    EXPECT_THAT(counts, testing::Each(10U));
}

TEST(PeerPlacement, RefillsTheLoopWhosePeersHaveGoneAndMovesNoAddress) {
    PeerPlacement placement{3};
    for (std::size_t i = 0; i < 6; ++i) ASSERT_EQ(placement.loop_of(numbered_address(i)), i % 3);
    for (const std::size_t gone : {1U, 1U, 4U}) placement.set_active(numbered_address(gone), false);

    EXPECT_EQ(placement.find(numbered_address(6)), std::nullopt);
    EXPECT_EQ(placement.loop_of(numbered_address(6)), 1U);
    EXPECT_EQ(placement.loop_of(numbered_address(7)), 1U);
    EXPECT_EQ(placement.loop_of(numbered_address(8)), 0U);
    for (std::size_t i = 0; i < 6; ++i) EXPECT_EQ(placement.loop_of(numbered_address(i)), i % 3);
}

TEST(PeerPlacement, SpreadsAddressesThatAreNeverActiveTogether) {
    PeerPlacement placement{3};
    for (std::size_t i = 0; i < 6; ++i) {
        EXPECT_EQ(placement.loop_of(numbered_address(i)), i % 3);
        placement.set_active(numbered_address(i), false);
    }
}

TEST(PeerPlacement, WithAFullTablePlacesByAStableHash) {
    PeerPlacement placement{3, 2};
    for (std::size_t i = 0; i < 2; ++i) ASSERT_EQ(placement.loop_of(numbered_address(i)), i);
    std::array<std::size_t, 3> counts{};
    for (std::size_t i = 2; i < 302; ++i) {
        const std::optional<std::size_t> loop = placement.find(numbered_address(i));
        ASSERT_TRUE(loop.has_value());
        placement.set_active(numbered_address(i % 2), i % 3 == 0);
        EXPECT_EQ(placement.loop_of(numbered_address(i)), loop);
        ++counts.at(*loop);
    }
    EXPECT_THAT(counts, testing::Each(testing::Gt(70U)));
    EXPECT_EQ(placement.loop_of(numbered_address(1)), 1U);
}

class PeerCaches : public testing::Test {
protected:
    void make_member(const UniqueAddress& node) {
        handler.acquainted.insert(node.address());
        handler.members.insert(node);
    }

    RecordingHandler handler;
    std::map<Address, PeerState> said;
    std::size_t changes = 0;
    std::vector<Address> dropped;
    PeerCache peer_cache{{[this](const Address& address, const PeerState& state) {
                              said[address] = state;
                              ++changes;
                          },
                          [this](const Address& address) { dropped.push_back(address); }}};
    const Instant start{1h};
    const UniqueAddress peer{numbered_address(0), Uid{1}};
};

TEST_F(PeerCaches, ReportEachChangeOnce) {
    peer_cache.look_at(peer, handler, start);
    EXPECT_EQ(changes, 0U) << "a non-member is the default";

    make_member(peer);
    peer_cache.review(handler, start);
    peer_cache.look_at(peer, handler, start);
    EXPECT_EQ(changes, 1U);
    EXPECT_TRUE(said[peer.address()].is_acquainted);
    EXPECT_TRUE(said[peer.address()].of(peer.uid()).is_member);
    EXPECT_FALSE(said[peer.address()].of(Uid{2}).is_member);

    handler.acquainted.clear();
    handler.members.clear();
    peer_cache.review(handler, start);
    EXPECT_TRUE(said[peer.address()].is_default());
}

TEST_F(PeerCaches, KeepAMemberAmongManyOtherIncarnationsInItsName) {
    make_member(peer);
    peer_cache.look_at(peer, handler, start);
    for (std::int64_t uid = 2; uid < 100; ++uid)
        peer_cache.look_at(UniqueAddress{peer.address(), Uid{uid}}, handler, start);
    EXPECT_EQ(changes, 1U);

    for (const std::int64_t uid : {2, 99}) make_member({peer.address(), Uid{uid}});
    peer_cache.review(handler, start);
    EXPECT_TRUE(said[peer.address()].of(peer.uid()).is_member);
    EXPECT_TRUE(said[peer.address()].of(Uid{99}).is_member);
    EXPECT_FALSE(said[peer.address()].of(Uid{2}).is_member) << "it was forgotten";
}

TEST_F(PeerCaches, DropOnlyUnusedNonMembers) {
    make_member(peer);
    for (std::size_t i = 0; i < 3; ++i) peer_cache.look_at(numbered_address(i), handler, start);
    peer_cache.look_at(numbered_address(2), handler, start + 1s);
    peer_cache.review(handler, start + PeerCache::unused_max);
    EXPECT_THAT(dropped, testing::ElementsAre(numbered_address(1)));
}

TEST_F(PeerCaches, WhenFullStillTakeMembersAndReviewAllInTurn) {
    for (std::size_t i = 1; i <= PeerCache::entries_max + 10; ++i)
        peer_cache.look_at(numbered_address(i), handler, start);
    make_member(peer);
    peer_cache.look_at(peer, handler, start);
    EXPECT_TRUE(said[peer.address()].is_acquainted);

    peer_cache.review(handler, start + PeerCache::unused_max);
    EXPECT_LE(dropped.size(), PeerCache::entries_per_review);
    for (std::size_t i = 0; i < PeerCache::entries_max / PeerCache::entries_per_review + 1; ++i)
        peer_cache.review(handler, start + PeerCache::unused_max);
    EXPECT_EQ(dropped.size(), PeerCache::entries_max);
}

/// What a ReceivedTell refers to.
struct OwnedTell {
    enum class Ask : std::uint8_t { None, InTarget, InSender };

    static OwnedTell draw(sim::Random& random) {
        const auto text = [&random](std::uint64_t bytes_max) {
            std::string drawn(random.below(bytes_max + 1), '\0');
            random.fill(std::as_writable_bytes(std::span{drawn}));
            return drawn;
        };
        OwnedTell tell{text(40), text(3), std::nullopt, text(200), text(3)};
        if (random.chance(2, 3)) tell.sender = text(20);
        const bool in_sender = random.chance(1, 2);
        const std::string path = in_sender ? tell.sender.value_or("") : tell.target;
        if (path.empty() || random.chance(1, 3)) return tell;
        tell.ask = in_sender ? Ask::InSender : Ask::InTarget;
        tell.digits_at = random.below(path.size());
        tell.number = random.next();
        return tell;
    }
    static OwnedTell of(const ReceivedTell& view) {
        OwnedTell tell{std::string{view.target_path}, std::string{view.manifest},
                       std::optional<std::string>{view.sender_path}, std::string{Slice{view.payload}.text()},
                       std::string{Slice{view.trace_context}.text()}};
        const auto look_in = [&](std::string_view path, Ask where) {
            for (std::size_t at = 0; at < path.size(); ++at) {
                if (&path[at] != view.ask.digits) continue;
                tell.ask = where;
                tell.digits_at = at;
            }
        };
        look_in(view.target_path, Ask::InTarget);
        look_in(view.sender_path.value_or(""), Ask::InSender);
        tell.number = view.ask.value;
        return tell;
    }
    ReceivedTell view() const {
        ReceivedTell tell{.target_path = target,
                          .manifest = manifest,
                          .payload = std::as_bytes(std::span{payload}),
                          .trace_context = std::as_bytes(std::span{trace})};
        if (sender) tell.sender_path = *sender;
        if (ask != Ask::None) tell.ask = {&(ask == Ask::InSender ? *sender : target)[digits_at], number};
        return tell;
    }
    bool operator==(const OwnedTell&) const = default;

    std::string target;
    std::string manifest;
    std::optional<std::string> sender;
    std::string payload;
    std::string trace;
    Ask ask = Ask::None;
    std::size_t digits_at = 0;
    std::uint64_t number = 0;
};

TEST(TellParcel, GivesBackWhatWasAddedAfterTheOriginalsAreGone) {
    const UniqueAddress sender{numbered_address(0), Uid{1}};
    const std::shared_ptr<DeliveryGate> gate;
    for (std::uint64_t seed = 1; seed <= 200; ++seed) {
        sim::Random random{seed};
        transport::TellParcel filled{sender};
        std::vector<OwnedTell> added;
        std::size_t bytes = 0;
        for (std::uint64_t left = 1 + random.below(20); left != 0; --left) {
            const OwnedTell original = added.emplace_back(OwnedTell::draw(random));
            const std::size_t grown = filled.add(original.view());
            EXPECT_GT(grown, original.payload.size() + original.target.size());
            bytes += grown;
        }

        transport::TellParcel parcel = std::move(filled);
        std::vector<OwnedTell> read;
        std::array<ReceivedTell, 8> views;
        while (parcel.unread() != 0)
            for (const ReceivedTell& tell : parcel.read(std::span{views}.first(1 + random.below(8)), gate)) {
                EXPECT_TRUE(*tell.from == sender && tell.gate == &gate);
                read.push_back(OwnedTell::of(tell));
            }
        ASSERT_TRUE(read == added) << "seed " << seed;
        EXPECT_EQ(parcel.bytes(), bytes);
    }
}

TEST(TellParcel, SharesAPayloadThatHasAnOwnerAndKeepsNoTag) {
    const Slice payload = Slice::copy_of(std::string(1000, 'x'));
    std::uint64_t tag = 1;
    transport::TellParcel parcel{{numbered_address(0), Uid{1}}};
    parcel.add({.payload = payload.bytes(), .payload_owner = payload.owner(), .target_tag = &tag});

    std::array<ReceivedTell, 1> views;
    const std::shared_ptr<DeliveryGate> gate;
    ASSERT_EQ(parcel.read(views, gate).size(), 1U);
    EXPECT_EQ(views[0].payload.data(), payload.data());
    EXPECT_EQ(views[0].target_tag, nullptr) << "a tag belongs to the I/O loop";
}

} // namespace
} // namespace muster::test

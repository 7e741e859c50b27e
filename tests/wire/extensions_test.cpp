// SPDX-License-Identifier: Apache-2.0
#include "wire/extensions.hpp"

#include <gtest/gtest.h>
#include <muster/wire/archive.hpp>
#include <string>
#include <utility>

namespace muster::wire {
namespace {

using Bytes = std::vector<std::byte>;
using List = std::vector<std::pair<std::uint32_t, Bytes>>;

Bytes encoded(const List& list) {
    const Slice bytes = encode(list).value();
    return {bytes.bytes().begin(), bytes.bytes().end()};
}

SameHostOffer offer() {
    SameHostOffer offer;
    offer.socket.fill(std::byte{0xaa});
    offer.token.fill(std::byte{0xbb});
    return offer;
}

} // namespace

TEST(Extensions, CarryAnOfferAndItsToken) {
    const Bytes in_reply = extensions_with(offer());
    EXPECT_EQ(*same_host_offer(in_reply), offer());
    EXPECT_EQ(*same_host_token(in_reply), std::nullopt);
    const Bytes in_hello = extensions_with(offer().token);
    EXPECT_EQ(*same_host_token(in_hello), offer().token);
    EXPECT_EQ(*same_host_offer(in_hello), std::nullopt);
    // Count, tag, length: as wire.md has it.
    EXPECT_EQ(Bytes(in_reply.begin(), in_reply.begin() + 4),
              (Bytes{std::byte{1}, std::byte{1}, std::byte{32}, std::byte{0xaa}}));
}

TEST(Extensions, CarryWhatADiallerKnowsOfThePair) {
    const Pairing said{{std::byte{7}}, {std::byte{8}}, {std::byte{9}}, true};
    const Bytes in_hello = extensions_with(said);
    EXPECT_EQ(*pairing(in_hello), said);
    EXPECT_EQ(*pairing({}), std::nullopt);
    EXPECT_EQ(in_hello.size(), 3U + 49);
    EXPECT_FALSE(pairing(encoded({{3, Bytes(48)}})));
}

TEST(Extensions, CarryTheEndpointsOfAConnection) {
    const Endpoints said{{std::byte{7}}};
    EXPECT_EQ(*endpoints(extensions_with(said)), said);
    EXPECT_EQ(*endpoints(encoded({{7, Bytes(36)}})), Endpoints{});
    EXPECT_EQ(*endpoints({}), std::nullopt);
    EXPECT_FALSE(endpoints(encoded({{7, Bytes(35)}})));
}

TEST(Extensions, SayThatTheOtherConnectionStays) {
    EXPECT_TRUE(*is_elsewhere(extensions_with(Elsewhere{})));
    EXPECT_FALSE(*is_elsewhere({}));
    EXPECT_FALSE(*is_elsewhere(extensions_with(offer())));
    EXPECT_FALSE(is_elsewhere(encoded({{4, Bytes(1)}})));
}

TEST(Extensions, WithoutAnyAreNone) {
    EXPECT_EQ(*same_host_offer({}), std::nullopt);
    EXPECT_EQ(*same_host_token(encoded({})), std::nullopt);
}

TEST(Extensions, OfLaterVersionsAreSteppedOver) {
    const SameHostOffer one = offer();
    const Bytes token{one.token.begin(), one.token.end()};
    EXPECT_EQ(*same_host_token(encoded({{1000, Bytes(70'000)}, {2, token}, {70'000, {}}})), one.token);
}

TEST(Extensions, OfAnotherLengthAndBrokenListsAreMalformed) {
    for (const std::size_t size : {0U, 1U, 31U, 33U, 4096U})
        EXPECT_EQ(same_host_offer(encoded({{1, Bytes(size)}})).error().code, Errc::malformed) << size;
    EXPECT_FALSE(same_host_token(encoded({{2, Bytes(17)}})));
    EXPECT_FALSE(same_host_offer(Bytes{std::byte{1}, std::byte{2}}));
    Bytes cut = extensions_with(offer());
    cut.pop_back();
    EXPECT_FALSE(same_host_offer(cut));
    Bytes longer = extensions_with(offer());
    longer.push_back(std::byte{0});
    EXPECT_FALSE(same_host_offer(longer));
}

TEST(Extensions, TokensAreTheSameWhenEveryByteIs) {
    const SameHostToken token = offer().token;
    EXPECT_TRUE(is_same_token(token, token));
    for (std::size_t i = 0; i < token.size(); ++i) {
        SameHostToken other = token;
        other[i] ^= std::byte{1};
        EXPECT_FALSE(is_same_token(token, other)) << i;
    }
}

} // namespace muster::wire

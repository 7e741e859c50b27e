// SPDX-License-Identifier: Apache-2.0
// A Codec with types that set use_serializer: the evolving format, and a serializer of the application.
#include "evolving_types.hpp"
#include "hex.hpp"

#include <gtest/gtest.h>
#include <stdexcept>

namespace muster::evolving {

template <class T>
concept HasText = requires { T::is_text; };

/// Has no serialize().
struct Line {
    static constexpr bool is_text = true;
    std::string text;
};

} // namespace muster::evolving

/// The text "fail" fails, and "throw" throws.
template <muster::evolving::HasText T>
struct muster::Serializer<T> {
    static result<void> encode(const T& value, wire::PayloadSink& sink) {
        wire::put_bytes(sink.append(value.text.size()).data(), value.text);
        return check(value);
    }
    static result<void> decode(T& fresh, std::span<const std::byte> bytes) {
        fresh.text = Slice{bytes}.text();
        return check(fresh);
    }
    static result<void> check(const T& value) {
        if (value.text == "throw") throw std::runtime_error{"thrown as asked"};
        if (value.text == "fail") return Error{Errc::mismatch, "a line", "failed as asked"};
        return {};
    }
};
template <muster::evolving::HasText T>
inline constexpr bool muster::wire::use_serializer<T> = true;

namespace muster::evolving {
namespace {

using wire::hex;

template <class T>
wire::Codec codec_of(const wire::ArchiveLimits& limits = {}) {
    wire::Codec codec{limits};
    codec.add<T>("subject").value();
    return codec;
}

TEST(CodecWithSerializer, WritesTheEvolvingFormatToEveryKindOfSink) {
    const auto codec = codec_of<Item<0>>();
    const Item<0> item{.id = 3};
    EXPECT_EQ(hex(codec.encode(item).value().payload.bytes()), "ff0206");

    wire::PayloadSink payload;
    EXPECT_EQ(codec.encode(item, payload).value(), "subject");
    const Slice written = payload.finish();
    EXPECT_EQ(hex(written.bytes()), "ff0206");

    std::array<std::byte, 5> memory{};
    wire::FixedSink fixed{memory};
    EXPECT_TRUE(codec.encode(item, fixed));
    EXPECT_EQ(codec.encode(item, fixed).error().code, Errc::too_large);
    EXPECT_EQ(hex(fixed.bytes()), "ff0206");
}

TEST(CodecWithSerializer, ReadsALaterVersionThroughEveryFunction) {
    const auto codec = codec_of<Item<0>>();
    const Bytes later = encoded(Item<2>{.id = 3});
    EXPECT_EQ(codec.decode<Item<0>>("subject", later).value().id, 3);
    EXPECT_EQ(codec.decode("subject", later).value().get_if<Item<0>>()->id, 3);
    Item<0> item;
    ASSERT_TRUE(codec.decode_into(item, "subject", later));
    EXPECT_EQ(item.id, 3);
}

TEST(CodecWithSerializer, KeepsBincodeForAClassThatOnlyContainsSuchAType) {
    const Bag<0> bag;
    EXPECT_EQ(codec_of<Bag<0>>().encode(bag).value().payload, wire::encode(bag).value());
}

TEST(CodecWithSerializer, AppliesItsLimits) {
    const auto codec = codec_of<Item<0>>({.depth_max = 0});
    EXPECT_EQ(codec.encode(Item<0>{}).error().code, Errc::invalid_argument);
    EXPECT_EQ(codec.decode<Item<0>>("subject", encoded(Item<0>{})).error().code, Errc::malformed);
}

TEST(CodecWithSerializer, UsesASpecialisationForAConcept) {
    const auto codec = codec_of<Line>();
    for (const std::string text : {"", "hello"}) {
        const Slice payload = codec.encode(Line{text}).value().payload;
        EXPECT_EQ(payload.text(), text);
        EXPECT_EQ(codec.decode<Line>("subject", payload.bytes()).value().text, text);
    }
}

TEST(CodecWithSerializer, ReportsAFailureOrExceptionWithTheManifestAndLeavesTheSinkAsItWas) {
    const auto codec = codec_of<Line>();
    const auto expect_cause = [](const Error& error) {
        EXPECT_TRUE(error.subject.starts_with("manifest \"subject\"")) << error.message();
        EXPECT_TRUE(error.advice.ends_with("as asked")) << error.message();
    };
    wire::PayloadSink sink;
    ASSERT_TRUE(codec.encode(Line{"kept"}, sink));
    for (const std::string text : {"fail", "throw"}) {
        expect_cause(codec.encode(Line{text}, sink).error());
        EXPECT_EQ(sink.size(), 4U);
        const auto bytes = std::as_bytes(std::span{text});
        expect_cause(codec.decode<Line>("subject", bytes).error());
        Line line;
        expect_cause(codec.decode_into(line, "subject", bytes).error());
    }
}

} // namespace
} // namespace muster::evolving

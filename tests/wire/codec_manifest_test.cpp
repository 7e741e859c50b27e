// SPDX-License-Identifier: Apache-2.0
// A Codec with types that have a static `manifest`.
#include "hex.hpp"

#include <gmock/gmock.h>
#include <muster/wire/codec.hpp>

namespace muster::wire::own_manifests {

struct Named {
    static constexpr auto manifest = "named";
    int number = 0;
};
struct Longer {
    static constexpr std::string_view manifest = "named";
    int number = 0;
    std::string note = "none";
};
struct Registered {
    int number = 0;
};
struct WithAField {
    std::string manifest;
};
struct Nameless {
    static constexpr auto manifest = "";
};

} // namespace muster::wire::own_manifests

template <>
inline constexpr bool muster::wire::use_serializer<muster::wire::own_manifests::Registered> = true;

namespace muster::wire::own_manifests {
namespace {

static_assert(HasManifest<Named> && HasManifest<Longer>);
static_assert(!HasManifest<WithAField> && !HasManifest<Registered> && !HasManifest<int>);

TEST(CodecManifests, GiveTheBytesOfARegisteredTypeWithUseSerializer) {
    Codec older;
    older.add<Registered>("named").value();
    const EncodedValue sent = Codec::shared_empty()->encode(Named{7}).value();
    EXPECT_EQ(sent.manifest, "named");
    EXPECT_EQ(hex(sent.payload.bytes()), hex(older.encode(Registered{7})->payload.bytes()));
}

TEST(CodecManifests, LetAMessageGainFields) {
    const Codec codec;
    EXPECT_EQ(codec.decode<Longer>("named", codec.encode(Named{7})->payload.bytes()).value().note, "none");
    EXPECT_EQ(codec.decode<Named>("named", codec.encode(Longer{7, "x"})->payload.bytes()).value().number, 7);
}

TEST(CodecManifests, YieldToARegistrationInNameAndFormat) {
    Codec codec;
    codec.add<Named>("registered").value();
    const EncodedValue sent = codec.encode(Named{7}).value();
    EXPECT_EQ(sent.manifest, "registered");
    EXPECT_EQ(hex(sent.payload.bytes()), "0e");
    EXPECT_EQ(codec.decode<Named>("registered", sent.payload.bytes()).value().number, 7);
    EXPECT_EQ(codec.decode<Named>("named", sent.payload.bytes()).error(), Errc::not_found);
    EXPECT_FALSE(codec.uses_serializer<Named>());
    EXPECT_TRUE(codec.uses_serializer<Longer>());
}

TEST(CodecManifests, AreChecked) {
    Codec codec;
    EXPECT_EQ(codec.decode<Named>("other", codec.encode(Named{})->payload.bytes()).error(), Errc::mismatch);
    EXPECT_EQ(codec.encode(Nameless{}).error(), Errc::invalid_argument);
    EXPECT_THAT(codec.encode(WithAField{}).error().message(),
                testing::HasSubstr("static constexpr auto manifest"));
    codec.add<Registered>("named").value();
    EXPECT_EQ(codec.encode(Named{}).error(), Errc::invalid_argument);
}

} // namespace
} // namespace muster::wire::own_manifests

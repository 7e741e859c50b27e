// SPDX-License-Identifier: Apache-2.0
// Which classes may inherit a serialize(). refused/types.cpp has the error for the others.
#include "hex.hpp"

#include <gtest/gtest.h>
#include <muster/wire/serializer.hpp>

namespace muster::wire::inheritance {
namespace {

template <class T>
constexpr bool is_refused = detail::inherited_serialize_omits_fields<OArchive, T>();

struct Open {
    std::int64_t id = 0;
    bool flag = false; // followed by padding
    template <class Archive>
    void serialize(Archive& archive, unsigned /*version*/) {
        archive& id& flag;
    }
};
class Private {
    friend class boost::serialization::access;
    template <class Archive>
    void serialize(Archive& archive, unsigned /*version*/) {
        archive& id_;
    }
    int id_ = 0;
};
struct Overloaded {
    int id;
    void serialize(OArchive& archive, unsigned /*version*/) { archive& id; }
    void serialize(IArchive& archive, unsigned /*version*/) { archive& id; }
};
struct Abbreviated {
    std::int64_t id;
    bool flag;
    void serialize(auto& archive, auto /*version*/) { archive& id& flag; }
};
struct Empty {
    void serialize(auto& /*archive*/, unsigned /*version*/) {}
};

template <class Base>
struct AddsNothing : Base {
    static constexpr auto manifest = "nothing";
};
template <class Base>
struct Final final : Base {};
template <class Base>
struct AddsAFunction : Base {
    virtual ~AddsAFunction() = default;
};
template <class Base>
struct AddsAByte : Base {
    char added = 0;
};
template <class Base>
struct FinalAddsAByte final : Base {
    char added = 0;
};
template <class Base>
struct HasItsOwn : Base {
    char added = 0;
    void serialize(auto& archive, unsigned /*version*/) {
        archive& boost::serialization::base_object<Base>(*this) & added;
    }
};

template <class Base>
constexpr bool is_judged_by_its_fields() {
    static_assert(!is_refused<Base> && !is_refused<AddsNothing<Base>> && !is_refused<Final<Base>>);
    static_assert(!is_refused<AddsAFunction<Base>> && !is_refused<HasItsOwn<Base>>);
    static_assert(is_refused<AddsAByte<Base>> && is_refused<FinalAddsAByte<Base>>);
    static_assert(is_refused<AddsNothing<AddsAByte<Base>>> && is_refused<AddsAByte<AddsAFunction<Base>>>);
    return true;
}
static_assert(is_judged_by_its_fields<Open>() && is_judged_by_its_fields<Private>() &&
              is_judged_by_its_fields<Overloaded>() && is_judged_by_its_fields<Abbreviated>() &&
              is_judged_by_its_fields<Empty>());

template <class Self>
struct Serializable {
    void serialize(auto& archive, unsigned /*version*/) { archive& static_cast<Self&>(*this).cents; }
};
struct Curious : Serializable<Curious> {
    int cents = 0;
};

TEST(InheritedSerialize, MayReachTheFieldsOfItsTemplateArgument) {
    EXPECT_EQ(decode<Curious>(encode(Curious{{}, 500})->bytes()).value().cents, 500);
}

TEST(InheritedSerialize, WritesTheFieldsOfTheBaseIfTheClassAddsNone) {
    EXPECT_EQ(hex(encode(AddsNothing<Open>{{1, true}})->bytes()), "0201");
}

} // namespace
} // namespace muster::wire::inheritance

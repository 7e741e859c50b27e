// SPDX-License-Identifier: Apache-2.0
#include "evolving_types.hpp"
#include "wire/unknown_fields.hpp"
#include <muster/wire/detail/shape_of.ipp>

#include <algorithm>
#include <gtest/gtest.h>
#include <muster/actor_address.hpp>
#include <random>

namespace muster::evolving {
namespace {

using wire::Shape;
using wire::UnknownFields;

enum class Mood { Calm, Far = 1000 };
/// A field of each kind, which the merge must pass over.
using Everything =
    std::tuple<bool, char, std::int8_t, wire::Int128, double, char32_t, Mood, std::optional<int>,
               std::map<int, std::string>, std::array<short, 2>, std::variant<int, std::string>,
               std::vector<std::monostate>, std::chrono::seconds, ActorAddress>;

struct OldLine {
    long count = 0;
};
struct NewLine {
    long count = 0;
    std::string note;
    bool operator==(const NewLine&) const = default;
};
struct OldOrder {
    Everything everything;
    std::string owner;
    std::pair<int, OldLine> best;
    std::vector<OldLine> lines;
    std::optional<OldLine> last;
};
struct NewOrder {
    Everything everything;
    std::string owner;
    std::pair<int, NewLine> best;
    std::vector<NewLine> lines;
    std::optional<NewLine> last;
    long limit = 0;
    bool operator==(const NewOrder&) const = default;
};

NewOrder new_order() {
    return {{true,
             'a',
             -1,
             -70'000,
             1.5,
             U'€',
             Mood::Far,
             3,
             {{1, "one"}},
             {300, 4},
             "two",
             {{}, {}},
             std::chrono::seconds{9},
             ActorAddress::parse("p://s@h:1/a").value()},
            "ada",
            {1, {2, "best"}},
            {{3, "first"}, {4, "second"}},
            NewLine{5, "last"},
            9000};
}

template <class T>
std::string bytes_of(const T& value) {
    const Bytes bytes = encoded(value);
    return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}
template <class T>
T value_of(std::string_view bytes) {
    return decoded<T>(std::as_bytes(std::span{bytes})).value();
}
template <class T>
Shape shape() {
    return Shape::parse(wire::detail::shape_of<T>()).value();
}
template <class Old, class New>
std::optional<UnknownFields> unknown_in(const New& value) {
    const std::string stored = bytes_of(value);
    return UnknownFields::find(shape<Old>(), stored, bytes_of(value_of<Old>(stored)));
}
/// What a program with the state Old writes after its change.
template <class Old, class New>
UnknownFields::Merged changed_by(const New& value, const auto& change) {
    Old old = value_of<Old>(bytes_of(value));
    change(old);
    return unknown_in<Old>(value).value().merge(shape<Old>(), bytes_of(old));
}

TEST(UnknownFields, ThereAreNoneInTheSameOrAnOlderState) {
    EXPECT_FALSE(unknown_in<NewOrder>(new_order()));
    EXPECT_FALSE(unknown_in<NewOrder>(value_of<OldOrder>(bytes_of(new_order()))));
    EXPECT_FALSE(unknown_in<Item<2>>(Item<1>{}));
}

TEST(UnknownFields, AnEnumeratorThatHasGainedAnIndexIsNoUnknownField) {
    enum class Before { Open, Paid = 2 };
    enum class After { Open, Reserved, Paid };
    ASSERT_GT(bytes_of(Before::Paid).size(), bytes_of(After::Paid).size());
    EXPECT_FALSE(unknown_in<After>(Before::Paid));
}

TEST(UnknownFields, AnUnchangedStateKeepsItsBytes) {
    EXPECT_EQ(changed_by<OldOrder>(new_order(), [](OldOrder&) {}).bytes, bytes_of(new_order()));
}

TEST(UnknownFields, AChangeOfOtherFieldsKeepsThemAll) {
    // The lengths cross each size of a frame's header.
    for (const std::size_t length : {0U, 200U, 40'000U}) {
        const auto change = [length](auto& order) {
            order.owner.assign(length, 'x');
            std::get<7>(order.everything).reset();
        };
        NewOrder expected = new_order();
        change(expected);
        const auto merged = changed_by<OldOrder>(new_order(), change);
        EXPECT_EQ(merged.bytes, bytes_of(expected));
        EXPECT_EQ(merged.lost_in, "");
    }
}

TEST(UnknownFields, AChangedFieldLosesOnlyThoseInsideIt) {
    const auto merged = changed_by<OldOrder>(new_order(), [](OldOrder& old) { old.lines.pop_back(); });
    NewOrder expected = new_order();
    expected.lines = {{3, ""}};
    EXPECT_EQ(merged.lost_in, "state.lines");
    EXPECT_TRUE(value_of<NewOrder>(merged.bytes) == expected);
}

template <class Line>
struct Depot {
    struct Parcel {
        long state = 0;
        std::vector<Line> lines;
    };
    Line current;
    std::vector<Line> open;
    std::vector<Line> done;
    std::unordered_map<int, Line> by_key;
    std::vector<Parcel> parcels;
    std::optional<Line> last;
    std::variant<int, Line> either;
    std::array<Line, 2> pair;
};

/// The lines have no ids, and differ only in what the older build does not know.
Depot<NewLine> new_depot() {
    return {{1, "current"},
            {{1, "a"}, {1, "b"}, {1, "c"}},
            {},
            {{1, {1, "x"}}, {2, {1, "y"}}, {3, {1, "z"}}},
            {{0, {{1, "p"}, {1, "q"}}}},
            NewLine{1, "last"},
            NewLine{1, "either"},
            {{{1, "left"}, {1, "right"}}}};
}

TEST(UnknownFields, EveryChangeOfAFieldThatHoldsSomeIsNamed) {
    using Old = Depot<OldLine>;
    const auto lost_by = [](void (*change)(Old&)) { return changed_by<Old>(new_depot(), change).lost_in; };
    EXPECT_EQ(lost_by([](Old& old) { ++old.current.count; }), "state.current");
    EXPECT_EQ(lost_by([](Old& old) { old.open.emplace_back(); }), "state.open");
    EXPECT_EQ(lost_by([](Old& old) { old.open.erase(old.open.begin()); }), "state.open");
    EXPECT_EQ(lost_by([](Old& old) { old.done = std::exchange(old.open, {}); }), "state.open");
    EXPECT_EQ(lost_by([](Old& old) { old.by_key[2] = {7}; }), "state.by_key");
    EXPECT_EQ(lost_by([](Old& old) { old.parcels[0].state = 1; }), "state.parcels");
    EXPECT_EQ(lost_by([](Old& old) { old.last.reset(); }), "state.last");
    EXPECT_EQ(lost_by([](Old& old) { old.either = 1; }), "state.either");
    EXPECT_EQ(lost_by([](Old& old) { old.pair[0].count = 9; }), "state.pair");
}

TEST(UnknownFields, ACopyIntoAnEmptyContainerIsNamed) {
    const auto copy = [](auto& old) { old.done.push_back(old.open.front()); };
    EXPECT_EQ(changed_by<Depot<OldLine>>(new_depot(), copy).lost_in, "state.done");

    Depot<Item<1>> of_classes{};
    of_classes.open.emplace_back();
    EXPECT_EQ(changed_by<Depot<Item<0>>>(of_classes, copy).lost_in, "state.done");
}

TEST(UnknownFields, AContainerOfAnotherStructMayChange) {
    struct Tag {
        long number = 0;
    };
    using Old = std::pair<std::vector<Tag>, std::vector<OldLine>>;
    const std::pair<std::vector<Tag>, std::vector<NewLine>> state{{}, {{2, "kept"}}};
    const auto merged = changed_by<Old>(state, [](Old& old) { old.first.push_back({9}); });
    EXPECT_EQ(merged.lost_in, "");
    EXPECT_EQ(merged.bytes, bytes_of(std::pair{std::vector<Tag>{{9}}, state.second}));
}

TEST(UnknownFields, TheElementsOfATupleAreTheFieldsOfSuchAState) {
    using Old = std::pair<long, std::vector<OldLine>>;
    const std::pair<long, std::vector<NewLine>> state{1, {{2, "kept"}}};
    EXPECT_EQ(changed_by<Old>(state, [](Old& old) { old.first = 900; }).bytes,
              bytes_of(std::pair{900L, state.second}));
    EXPECT_EQ(changed_by<Old>(state, [](Old& old) { old.second.clear(); }).lost_in, "state");
}

TEST(UnknownFields, AStateThatIsAContainerKeepsThemUntilItChanges) {
    const std::vector<NewLine> lines{{1, "a"}, {1, "b"}};
    EXPECT_EQ(changed_by<std::vector<OldLine>>(lines, [](auto&) {}).bytes, bytes_of(lines));
    EXPECT_EQ(changed_by<std::vector<OldLine>>(lines, [](auto& old) { old.pop_back(); }).lost_in, "state");
}

template <int release, int other_release>
struct TwoShelves {
    std::vector<Item<release>> items{{.id = 1, .name = "one"}, {.id = 2, .name = "two"}};
    std::vector<Item<other_release>> others{{.id = 3}};
};

TEST(UnknownFields, OnlyAClassOfAHigherVersionHoldsThem) {
    using Old = TwoShelves<0, 2>;
    const TwoShelves<2, 1> stored;
    const auto merged = changed_by<Old>(stored, [](Old& old) { old.others.clear(); });
    EXPECT_EQ(merged.lost_in, "");
    EXPECT_EQ(merged.bytes, bytes_of(TwoShelves<2, 1>{.others = {}}));
    EXPECT_EQ(changed_by<Old>(stored, [](Old& old) { old.items.pop_back(); }).lost_in, "state.items");
}

TEST(UnknownFields, ABuildWithAnAppendedNestedFieldCountsMoreOfThem) {
    using wire::detail::nested_fields_of;
    EXPECT_GT(nested_fields_of<Depot<NewLine>>(), nested_fields_of<Depot<OldLine>>());
    EXPECT_GT(nested_fields_of<std::vector<Item<1>>>(), nested_fields_of<std::vector<Item<0>>>());
    EXPECT_EQ(nested_fields_of<NewLine>(), nested_fields_of<OldLine>()); // every turn keeps such a field
}

TEST(UnknownFields, AClassWithASerializeKeepsThemWithTheirVersion) {
    const Item<2> item{.id = 1, .name = "kept", .prices = {8, 9}};
    const auto merged = changed_by<Item<0>>(item, [](Item<0>& old) { old.id = 70'000; });
    EXPECT_EQ(merged.bytes, bytes_of(Item<2>{.id = 70'000, .name = "kept", .prices = {8, 9}}));
}

TEST(UnknownFields, ThoseInsideASerializeLastUntilItsObjectChanges) {
    const Bag<2> bag;
    EXPECT_EQ(changed_by<Bag<0>>(bag, [](Bag<0>&) {}).bytes, bytes_of(bag));
    const auto merged = changed_by<Bag<0>>(bag, [](Bag<0>& old) { old.last = 5; });
    EXPECT_EQ(value_of<Bag<2>>(merged.bytes).last, 5U);
    EXPECT_EQ(merged.lost_in, "state");
}

TEST(UnknownFields, AnUnknownShapeKeepsLongerBytesUntilTheyChange) {
    const auto unknown = UnknownFields::find(Shape{}, "abcd", "ab").value();
    EXPECT_EQ(unknown.merge(Shape{}, "ab").bytes, "abcd");
    EXPECT_EQ(unknown.merge(Shape{}, "xy").bytes, "xy");
}

TEST(UnknownFields, WhateverDecodesIsMergedToBytesThatDecodeAlike) {
    const Shape reader = shape<OldOrder>();
    const std::string original = bytes_of(new_order());
    std::mt19937 random{1};
    int merged = 0;
    for (int round = 0; round < 3000; ++round) {
        std::string stored = original;
        const std::size_t at = random() % stored.size();
        stored[at] = static_cast<char>(random());
        auto old = decoded<OldOrder>(std::as_bytes(std::span{stored}));
        const auto unknown = UnknownFields::find(reader, stored, bytes_of(old ? *old : OldOrder{}));
        if (!old || !unknown) continue;
        ++merged;
        old->owner = "changed";
        std::ranges::reverse(old->lines);
        if (round % 2 == 0 && old->last) old->lines.push_back(*std::exchange(old->last, {}));
        const std::string own = bytes_of(*old);
        ASSERT_EQ(bytes_of(value_of<OldOrder>(unknown->merge(reader, own).bytes)), own) << round;
    }
    EXPECT_GT(merged, 100);
}

} // namespace
} // namespace muster::evolving

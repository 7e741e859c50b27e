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

TEST(UnknownFields, AChangeKeepsThoseOfStructsAndOfUnchangedContainers) {
    // The lengths cross each size of a frame's header.
    for (const std::size_t length : {0U, 200U, 40'000U}) {
        const auto change = [length](auto& order) {
            order.owner.assign(length, 'x');
            order.best.second.count = 1'000'000;
            std::get<7>(order.everything).reset();
        };
        NewOrder expected = new_order();
        change(expected);
        const auto merged = changed_by<OldOrder>(new_order(), change);
        EXPECT_EQ(merged.bytes, bytes_of(expected));
        EXPECT_EQ(merged.lost_in, "");
        EXPECT_TRUE(merged.has_kept);
    }
}

template <class Line>
struct Depot {
    struct Parcel {
        long state = 0;
        std::vector<Line> lines;
        bool operator==(const Parcel&) const = default;
    };
    std::vector<Line> open;
    std::vector<Line> done;
    std::unordered_map<int, Line> by_key;
    std::vector<Parcel> parcels;
    std::optional<Line> last;
    std::variant<int, Line> either;
    std::array<Line, 2> pair;
    bool operator==(const Depot&) const = default;
};

Depot<NewLine> new_depot() {
    return {{{1, "a"}, {2, "b"}, {3, "c"}},
            {},
            {{1, {10, "x"}}, {2, {10, "y"}}, {3, {30, "z"}}},
            {{0, {{40, "p"}, {41, "q"}}}},
            NewLine{50, "last"},
            NewLine{60, "either"},
            {{{70, "left"}, {71, "right"}}}};
}

/// The older build's change has the result that the newer one's would have.
void expect_kept(const auto& change, const Depot<NewLine>& depot = new_depot()) {
    Depot<NewLine> expected = depot;
    change(expected);
    const auto merged = changed_by<Depot<OldLine>>(depot, change);
    EXPECT_EQ(merged.lost_in, "");
    EXPECT_TRUE(value_of<Depot<NewLine>>(merged.bytes) == expected);
}
std::string lost_by(void (*change)(Depot<OldLine>&), const Depot<NewLine>& depot = new_depot()) {
    return changed_by<Depot<OldLine>>(depot, change).lost_in;
}

TEST(UnknownFields, ElementsKeepThemWhenOthersAreAddedRemovedOrReordered) {
    expect_kept([](auto& depot) { depot.open.emplace(depot.open.begin())->count = 9; });
    expect_kept([](auto& depot) { depot.open.emplace_back().count = 2; });
    expect_kept([](auto& depot) { depot.open.erase(depot.open.begin()); });
    expect_kept([](auto& depot) { depot.open.clear(); });
    expect_kept([](auto& depot) { std::ranges::reverse(depot.open); });
    expect_kept([](auto& depot) { std::swap(depot.pair[0], depot.pair[1]); });
    expect_kept([](auto& depot) { depot.last.reset(); });
    expect_kept([](auto& depot) { depot.either = 1; });
}

TEST(UnknownFields, TheEntriesOfAMapKeepThemByTheirKeyInAnyOrder) {
    expect_kept([](auto& depot) { depot.by_key[2].count = 30; });
    expect_kept([](auto& depot) {
        depot.by_key.erase(1);
        for (int key = 100; key < 200; ++key) depot.by_key[key].count = key;
    });
}

TEST(UnknownFields, TheyMoveWithTheirElement) {
    expect_kept([](auto& depot) { depot.done = std::exchange(depot.open, {}); });
    expect_kept([](auto& depot) { depot.done.push_back(depot.by_key.extract(3).mapped()); });
    expect_kept([](auto& depot) { depot.parcels.push_back({1, std::exchange(depot.open, {})}); });
    expect_kept([](auto& depot) { depot.parcels.front().state = 1; });
}

TEST(UnknownFields, AChangedElementWithoutAKeyIsNamed) {
    using Old = Depot<OldLine>;
    EXPECT_EQ(lost_by([](Old& old) { old.open[1].count = 9; }), "state.open");
    EXPECT_EQ(lost_by([](Old& old) { old.open[1].count = 1; }), "state.open");
    EXPECT_EQ(lost_by([](Old& old) { old.last->count = 9; }), "state.last");
    EXPECT_EQ(lost_by([](Old& old) { old.either = OldLine{9}; }), "state.either");
    EXPECT_EQ(lost_by([](Old& old) { old.pair[0].count = 9; }), "state.pair");
    EXPECT_EQ(lost_by([](Old& old) { old.parcels[0].lines[0].count = 9; }), "state.parcels");
    EXPECT_EQ(lost_by([](Old& old) {
                  old.done.push_back({old.open.back().count + 9});
                  old.open.pop_back();
              }),
              "state.open");
}

TEST(UnknownFields, OneTurnMayRemoveAnElementAndAddAnother) {
    expect_kept([](auto& depot) {
        depot.open.erase(depot.open.begin());
        depot.open.emplace_back().count = 9;
    });
    expect_kept([](auto& depot) {
        depot.open.pop_back();
        depot.open.emplace(depot.open.begin())->count = 9;
    });
    expect_kept([](auto& depot) {
        depot.open.erase(depot.open.begin() + 1);
        depot.open.emplace_back().count = 9;
        depot.done.emplace_back().count = 9;
    });
    expect_kept([](auto& depot) { depot.pair = {depot.pair[1], {}}; });
}

TEST(UnknownFields, AnEntryOfAMapTakesThemToItsNewKey) {
    expect_kept([](auto& depot) { depot.by_key[4] = depot.by_key.extract(3).mapped(); });
    expect_kept([](auto& depot) { depot.by_key[4] = depot.by_key.extract(2).mapped(); });
    EXPECT_EQ(lost_by([](Depot<OldLine>& old) {
                  for (const int key : {1, 2}) old.by_key[key + 10] = old.by_key.extract(key).mapped();
              }),
              "state.by_key");
}

/// `level` is the same in all of them.
template <class Line>
struct Score {
    std::string name;
    long points = 0;
    Line level{};
    bool operator==(const Score&) const = default;
};

TEST(UnknownFields, AnElementThatHasChangedAndMovedIsKnownByAFieldThatOnlyItHad) {
    struct Old {
        std::string name;
        long points = 0;
        long team = 0;
    };
    struct New {
        std::string name;
        long points = 0;
        long team = 0;
        long medals = 1;
    };
    const auto lost_by_newcomer = [](const Old& newcomer) {
        return changed_by<std::vector<Old>>(std::vector<New>{{"ada", 3}, {"bob", 2}, {"eve", 1}},
                                            [&](std::vector<Old>& board) {
                                                board.pop_back();
                                                board.insert(board.begin(), newcomer);
                                            })
            .lost_in;
    };
    EXPECT_EQ(lost_by_newcomer({"eve", 9}), "state");
    EXPECT_EQ(lost_by_newcomer({"joe", 9}), "");
}

TEST(UnknownFields, AValueInsideAnElementKeepsThemOnlyIfThatElementHasChanged) {
    const std::vector<Score<NewLine>> board{{"ada", 3, {1, "a"}}, {"bob", 2, {1, "b"}}};
    for (const std::string name : {"bob", "joe"}) {
        const auto merged = changed_by<std::vector<Score<OldLine>>>(board, [&](auto& old) {
            old.pop_back();
            old.insert(old.begin(), {name, 9, {1}});
        });
        EXPECT_EQ(merged.lost_in, "");
        EXPECT_EQ(value_of<std::vector<Score<NewLine>>>(merged.bytes),
                  (std::vector<Score<NewLine>>{{name, 9, {1, name == "bob" ? "b" : ""}}, board.front()}));
    }
}

TEST(UnknownFields, EqualElementsAreToldApartByTheirNeighbours) {
    Depot<NewLine> depot = new_depot();
    depot.open = {{1, "a"}, {2, "b"}, {1, "c"}, {2, "d"}, {2, "e"}};
    expect_kept([](auto& one) { one.open.erase(one.open.begin()); }, depot);
    expect_kept([](auto& one) { one.open.erase(one.open.begin() + 1); }, depot);
    expect_kept([](auto& one) { std::ranges::rotate(one.open, one.open.begin() + 1); }, depot);
    expect_kept([](auto& one) { one.done = std::exchange(one.open, {}); }, depot);
    EXPECT_EQ(lost_by([](Depot<OldLine>& old) { old.open.pop_back(); }, depot), "state.open");
    EXPECT_EQ(lost_by([](Depot<OldLine>& old) { old.done = {std::exchange(old.open, {}).back()}; }, depot),
              "state.open");
}

TEST(UnknownFields, RemovalsAmongEqualElementsKeepTheRightOnesOrAreNamed) {
    std::mt19937 random{1};
    int kept = 0;
    for (int round = 0; round < 1000; ++round) {
        std::vector<NewLine> lines(2 + random() % 10);
        for (std::size_t i = 0; i < lines.size(); ++i)
            lines[i] = {static_cast<long>(random() % 4), std::to_string(i)};
        std::uint64_t removed = random();
        removed &= random();
        const auto remove = [removed](auto& all) {
            for (std::size_t i = all.size(); i-- > 0;)
                if (((removed >> i) & 1U) != 0) all.erase(all.begin() + static_cast<std::ptrdiff_t>(i));
        };
        const auto merged = changed_by<std::vector<OldLine>>(lines, remove);
        if (!merged.lost_in.empty()) continue;
        ++kept;
        remove(lines);
        ASSERT_EQ(merged.bytes, bytes_of(lines)) << round;
    }
    EXPECT_GT(kept, 500);
}

TEST(UnknownFields, OneOfTwoEqualElementsCanBeRemovedOnlyIfTheirsAreEqualToo) {
    Depot<NewLine> depot = new_depot();
    depot.open = {{1, "a"}, {1, "a"}};
    expect_kept([](auto& one) { one.open.pop_back(); }, depot);
    depot.open.back().note = "b";
    expect_kept([](auto& one) { one.open.emplace_back().count = 1; }, depot);
    expect_kept([](auto& one) { one.open.clear(); }, depot);
    EXPECT_EQ(lost_by([](Depot<OldLine>& old) { old.open.pop_back(); }, depot), "state.open");
}

TEST(UnknownFields, ThoseOfARemovedElementDoNotReturnWithALaterOne) {
    const Shape reader = shape<Depot<OldLine>>();
    const std::string stored = bytes_of(new_depot());
    auto old = value_of<Depot<OldLine>>(stored);
    const auto first = UnknownFields::find(reader, stored, bytes_of(old)).value();
    old.by_key.erase(3);
    const auto second =
        UnknownFields::find(reader, first.merge(reader, bytes_of(old)).bytes, bytes_of(old)).value();
    old.by_key[3] = {30};
    old.open.push_back({4});
    const auto merged = second.merge(reader, bytes_of(old));
    EXPECT_EQ(merged.lost_in, "");
    EXPECT_EQ(value_of<Depot<NewLine>>(merged.bytes).by_key.at(3).note, "");
    EXPECT_EQ(value_of<Depot<NewLine>>(merged.bytes).by_key.at(2).note, "y");
}

TEST(UnknownFields, ALongContainerIsMatchedAtOnce) {
    Depot<NewLine> depot = new_depot();
    for (long count = 100; count < 20'100; ++count) depot.open.push_back({count, std::to_string(count)});
    expect_kept([](auto& one) { std::ranges::reverse(one.open); }, depot);
}

TEST(UnknownFields, ElementsWithASerializeKeepThem) {
    const std::vector<Item<2>> items{{.id = 1, .name = "one"}, {.id = 2, .name = "two"}};
    const auto merged =
        changed_by<std::vector<Item<0>>>(items, [](std::vector<Item<0>>& old) { old.erase(old.begin()); });
    EXPECT_EQ(merged.bytes, bytes_of(std::vector<Item<2>>{items.back()}));
    EXPECT_EQ(merged.lost_in, "");
    EXPECT_EQ(
        changed_by<std::vector<Item<0>>>(items, [](std::vector<Item<0>>& old) { old[0].id = 3; }).lost_in,
        "state");
    for (const int id : {1, 3}) {
        const auto requeued = changed_by<std::vector<Item<1>>>(items, [id](std::vector<Item<1>>& old) {
            old.erase(old.begin());
            old.push_back({.id = id, .name = "new"});
        });
        EXPECT_EQ(requeued.lost_in, id == 1 ? "state" : "");
    }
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
    EXPECT_FALSE(merged.has_kept);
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

// SPDX-License-Identifier: Apache-2.0
/// Which messages count as a retry of which.
#include "evolving_types.hpp"
#include "wire/message_digest.hpp"
#include <muster/wire/detail/shape_of.ipp>

#include <gtest/gtest.h>
#include <random>

namespace muster::evolving::digests {
namespace {

template <class T>
std::string payload(const T& value) {
    const Bytes bytes = encoded(value);
    return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}
template <class T>
wire::MessageReader host() {
    static const wire::Shape shape = wire::Shape::parse(wire::detail::shape_of<T>()).value();
    return {&shape, &wire::detail::load_and_discard<T>};
}
/// A host of the build First has run `first`, and one of the build Second gets `second`.
template <class First, class Second = First>
bool is_refused(const auto& first, const auto& second) {
    return wire::is_other_message(wire::digest_of_message(host<First>(), payload(first)), host<Second>(),
                                  payload(second));
}

struct OldLeg {
    std::string to;
    long cents = 0;
};
struct OldPay {
    std::vector<OldLeg> legs;
};
struct NewLeg {
    std::string to;
    long cents = 0;
    std::string note;
};
struct NewPay {
    std::vector<NewLeg> legs;
    long fee = 0;
};

TEST(MessageDigest, TellsAnotherMessageOfTheSameBuild) {
    const OldPay pay{{{"bob", 5}, {"carol", 50}}};
    EXPECT_FALSE(is_refused<OldPay>(pay, pay));
    EXPECT_TRUE(is_refused<OldPay>(pay, OldPay{{{"bob", 6}, {"carol", 50}}}));
    EXPECT_TRUE(is_refused<OldPay>(pay, OldPay{{{"bob", 50}, {"carol", 5}}}));
    EXPECT_TRUE(is_refused<OldPay>(pay, OldPay{{{"bob", 5}}}));
    EXPECT_TRUE(is_refused<OldPay>(pay, OldPay{}));
    EXPECT_TRUE(is_refused<NewPay>(NewPay{{}, 1}, NewPay{{}, 2}));
}

template <class First, class Second>
void expect_only_common_fields_to_count() {
    const OldPay old_pay{{{"bob", 5}}};
    const NewPay new_pay{{{"bob", 5, "rent"}}, 1};
    EXPECT_FALSE((is_refused<First, Second>(old_pay, new_pay)));
    EXPECT_FALSE((is_refused<First, Second>(new_pay, old_pay)));
    EXPECT_FALSE((is_refused<First, Second>(old_pay, old_pay)));
    EXPECT_FALSE((is_refused<First, Second>(new_pay, new_pay)));
    EXPECT_TRUE((is_refused<First, Second>(OldPay{{{"bob", 6}}}, new_pay)));
    EXPECT_TRUE((is_refused<First, Second>(new_pay, OldPay{{{"eve", 5}}})));
}

TEST(MessageDigest, AnAppendedFieldDoesNotCountWhicheverSenderOrHostHasIt) {
    expect_only_common_fields_to_count<OldPay, OldPay>();
    expect_only_common_fields_to_count<OldPay, NewPay>();
    expect_only_common_fields_to_count<NewPay, OldPay>();
    expect_only_common_fields_to_count<NewPay, NewPay>();
}

/// Each field that is set adds a path, so the hash of the whole cannot be compared.
struct Patch {
    using Field = std::optional<long>;
    using Ten = std::tuple<Field, Field, Field, Field, Field, Field, Field, Field, Field, Field>;
    std::tuple<Ten, Ten, Ten, Ten, Ten> fields;
};
struct NewPatch {
    decltype(Patch::fields) fields;
    long fee = 0;
};

TEST(MessageDigest, EveryFieldOfAWideTypeCounts) {
    const Patch first{};
    Patch other;
    const auto set = [&](Patch::Field& field) {
        field = 7;
        EXPECT_TRUE(is_refused<Patch>(first, other));
        EXPECT_TRUE(is_refused<Patch>(other, first));
        EXPECT_TRUE((is_refused<Patch, NewPatch>(first, NewPatch{other.fields, 1})));
        EXPECT_FALSE((is_refused<Patch, NewPatch>(other, NewPatch{other.fields, 1})));
        field.reset();
    };
    const auto set_each = [&](Patch::Ten& ten) {
        std::apply([&](auto&... field) { (set(field), ...); }, ten);
    };
    std::apply([&](auto&... ten) { (set_each(ten), ...); }, other.fields);
}

template <class... Appended>
struct Branch;
template <>
struct Branch<> {
    std::unique_ptr<Branch> left, right;
};
template <>
struct Branch<long> {
    std::unique_ptr<Branch> left, right;
    long weight = 1;
};
template <class Tree>
Tree full_tree(int depth) {
    Tree tree;
    if (depth == 0) return tree;
    tree.left = std::make_unique<Tree>(full_tree<Tree>(depth - 1));
    tree.right = std::make_unique<Tree>(full_tree<Tree>(depth - 1));
    return tree;
}

/// Among so many columns, some have the same name.
TEST(MessageDigest, OfALargeTreeIsLimitedAndAcceptsItsRetryFromAnotherBuild) {
    const std::string digest = wire::digest_of_message(host<Branch<>>(), payload(full_tree<Branch<>>(15)));
    EXPECT_EQ(digest.size(), 16U + 512U * 1024U);
    EXPECT_FALSE(wire::is_other_message(digest, host<Branch<long>>(), payload(full_tree<Branch<long>>(15))));
}

struct Tables {
    std::unordered_map<int, std::string> map;
    std::unordered_multiset<int> bag;
};
struct OpaqueTables {
    Tables tables;
    void serialize(auto& archive, unsigned /*version*/) { archive& tables.map& tables.bag; }
};

TEST(MessageDigest, TheOrderOfAHashTableDoesNotCount) {
    Tables one;
    Tables other;
    for (int i = 0; i < 20; ++i) {
        one.map[i] = std::to_string(i);
        one.bag.insert(i);
        other.map[19 - i] = std::to_string(19 - i);
        other.bag.insert(19 - i);
    }
    ASSERT_NE(payload(one), payload(other));
    EXPECT_FALSE(is_refused<Tables>(one, other));
    EXPECT_FALSE(is_refused<OpaqueTables>(OpaqueTables{one}, OpaqueTables{other}));
    std::swap(other.map[1], other.map[2]);
    EXPECT_TRUE(is_refused<Tables>(one, other));
    EXPECT_TRUE(is_refused<OpaqueTables>(OpaqueTables{one}, OpaqueTables{other}));
}

template <class Member>
struct Opaque {
    Member member{};
    void serialize(auto& archive, unsigned /*version*/) { archive& member; }
};

template <class Member>
struct Plain {
    Member member{};
};

/// Compares the values as a field of a plain struct, and as one of a class inside such a struct.
template <class Member>
void expect_refusal(bool is_expected, const Member& one, const Member& other) {
    using Nested = Plain<Opaque<Member>>;
    ASSERT_NE(payload(one), payload(other));
    EXPECT_EQ(is_refused<Plain<Member>>(Plain<Member>{one}, Plain<Member>{other}), is_expected);
    EXPECT_EQ(is_refused<Nested>(Nested{{one}}, Nested{{other}}), is_expected);
}

TEST(MessageDigest, TheOrderOfASequenceCounts) {
    expect_refusal<std::vector<std::string>>(true, {"alice", "bob"}, {"bob", "alice"});
    expect_refusal<std::vector<std::uint8_t>>(true, {1, 2}, {2, 1});
    expect_refusal<std::array<int, 2>>(true, {1, 2}, {2, 1});
    expect_refusal<std::vector<std::vector<int>>>(true, {{1, 2}, {3, 4}}, {{1, 3}, {2, 4}});
    expect_refusal<std::unordered_map<int, std::vector<int>>>(true, {{0, {1, 2}}}, {{0, {2, 1}}});
    const OldPay old_pay{{{"bob", 5}, {"carol", 50}}};
    EXPECT_TRUE((is_refused<OldPay, NewPay>(old_pay, NewPay{{{"carol", 50, ""}, {"bob", 5, ""}}})));
    EXPECT_FALSE((is_refused<OldPay, NewPay>(old_pay, NewPay{{{"bob", 5, ""}, {"carol", 50, ""}}})));
}

TEST(MessageDigest, TheOrderOfNestedHashTablesDoesNotCount) {
    using Letters = std::unordered_multiset<char>;
    using Index = std::unordered_multimap<int, Letters>;
    const Letters forwards{'a', 'b', 'c'};
    const Letters backwards{'c', 'b', 'a'};
    const Index index{{1, forwards}, {2, {}}, {3, forwards}};
    expect_refusal(false, index, Index{{3, backwards}, {2, {}}, {1, backwards}});
    expect_refusal(true, index, Index{{1, forwards}, {2, forwards}, {3, {}}});
}

TEST(MessageDigest, EveryByteOfAClassCounts) {
    expect_refusal<long>(true, 5, 500);
    expect_refusal<std::string>(true, "bob", "carol");
    expect_refusal<std::pair<int, int>>(true, {1, 2}, {2, 1});
    expect_refusal<std::uint8_t>(true, 1, 254); // the marker of an enumerator's number
    expect_refusal<OldLeg>(true, {"bob", 5}, {"bob", 500});
    expect_refusal<std::vector<Item<0>>>(true, std::vector<Item<0>>(1), std::vector<Item<0>>(2));
}

TEST(MessageDigest, TheNumberOfObjectsInAClassCounts) {
    using Legs = std::vector<OldLeg>;
    expect_refusal<Legs>(true, Legs(2), Legs(3));
    expect_refusal<Legs>(true, Legs(0), Legs(1));
    expect_refusal<std::optional<OldLeg>>(true, std::nullopt, OldLeg{});
    expect_refusal<std::variant<OldLeg, NewLeg>>(true, OldLeg{}, NewLeg{});
    expect_refusal<Plain<OldPay>>(true, {{Legs(2)}}, {{Legs(3)}});
    expect_refusal<std::pair<OldPay, NewPay>>(true, {{Legs(1)}, {}}, {{}, {std::vector<NewLeg>(1)}});
    expect_refusal<std::unordered_map<int, OldPay>>(true, {{1, {Legs(2)}}}, {{1, {Legs(3)}}});
    enum class Flags { None, Read, Write = 4 };
    expect_refusal(true, Flags::Read, Flags::Write);
}

TEST(MessageDigest, AClassAcceptsItsRetryFromABuildWhoseStructsHaveGainedAField) {
    using Old = Opaque<std::unordered_map<int, OldPay>>;
    using New = Opaque<std::unordered_map<int, NewPay>>;
    const Old first{{{1, {{{"bob", 5}}}}, {2, {}}, {3, {}}}};
    const New retry{{{3, {}}, {2, {}}, {1, {{{"bob", 5, "rent"}}, 1}}}};
    EXPECT_FALSE((is_refused<Old, New>(first, retry)));
    EXPECT_FALSE((is_refused<New, Old>(retry, first)));
    EXPECT_FALSE(is_refused<Old>(first, retry));
    EXPECT_FALSE(is_refused<New>(first, retry));
    EXPECT_TRUE((is_refused<Old, New>(first, New{{{1, {}}, {2, {}}, {4, {}}}})));
}

TEST(MessageDigest, AnEnumeratorThatHasGainedAnIndexIsTheSame) {
    enum class Before { Open, Paid = 2 };
    enum class After { Open, Reserved, Paid };
    ASSERT_NE(payload(Before::Paid), payload(After::Paid));
    EXPECT_FALSE((is_refused<Before, After>(Before::Paid, After::Paid)));
    EXPECT_FALSE((is_refused<After, Before>(After::Paid, Before::Paid)));
    EXPECT_TRUE((is_refused<Before, After>(Before::Paid, After::Open)));
    const Opaque<Before> before{Before::Paid};
    const Opaque<After> after{After::Paid};
    EXPECT_FALSE((is_refused<Opaque<Before>, Opaque<After>>(before, after)));
    EXPECT_FALSE((is_refused<Opaque<After>, Opaque<Before>>(after, before)));
}

TEST(MessageDigest, ARetiredFieldDoesNotCount) {
    struct Before {
        long rate = 0;
    };
    struct After {
        long old_rate = 0;
        double rate = 0;
    };
    EXPECT_FALSE((is_refused<Before, After>(Before{5}, After{0, 5.0})));
}

TEST(MessageDigest, AClassIsComparedUnlessItMayHaveGainedAField) {
    EXPECT_TRUE(is_refused<Item<1>>(Item<1>{.id = 1}, Item<1>{.id = 2}));
    EXPECT_TRUE(is_refused<Item<1>>(Item<1>{.name = "bob"}, Item<1>{.name = "carol"}));
    EXPECT_FALSE((is_refused<Item<1>, Item<2>>(Item<1>{}, Item<2>{})));
    EXPECT_FALSE((is_refused<Item<2>, Item<1>>(Item<2>{}, Item<1>{})));
    // The host lacks a field of these.
    EXPECT_FALSE(is_refused<Item<1>>(Item<1>{}, Item<2>{}));
    EXPECT_FALSE((is_refused<Item<1>, Item<2>>(Item<2>{}, Item<2>{})));
    EXPECT_TRUE(is_refused<Item<1>>(Item<2>{.id = 1}, Item<2>{.id = 2}));
    // These have the same version, and differ in the objects inside.
    EXPECT_FALSE(is_refused<Bag<0>>(Bag<0>{}, Bag<1>{}));
    EXPECT_FALSE(is_refused<Bag<1>>(Bag<1>{}, Bag<0>{}));
}

TEST(MessageDigest, NothingIsRefusedWithoutADigest) {
    EXPECT_FALSE(wire::is_other_message("", host<OldPay>(), payload(OldPay{{{"bob", 5}}})));
}

TEST(MessageDigest, EveryByteOfAnotherSerializerCounts) {
    const wire::Shape unknown;
    const std::string digest = wire::digest_of_message({&unknown}, "cents=12");
    EXPECT_FALSE(wire::is_other_message(digest, {&unknown}, "cents=12"));
    EXPECT_TRUE(wire::is_other_message(digest, {&unknown}, "cents=21"));
    EXPECT_TRUE(wire::is_other_message(digest, {&unknown}, ""));
}

template <class T>
std::string hex_digest(const T& message) {
    std::string hex;
    for (const char byte : wire::digest_of_message(host<T>(), payload(message)))
        hex += {"0123456789abcdef"[static_cast<unsigned char>(byte) / 16],
                "0123456789abcdef"[static_cast<unsigned char>(byte) % 16]};
    return hex;
}

TEST(MessageDigest, IsAStoredFormat) {
    const OldPay pay{{{"a name of over 16 bytes", 5}}};
    EXPECT_EQ(hex_digest(pay),
              "e110cd8a12fd6c31edc18f9622806d8f277009ba7439611e4391b1cd3a0ee93a9d5c93f7b21a60b8");
    EXPECT_EQ(
        hex_digest(Opaque<OldPay>{pay}),
        "d6a0776e38bb48e698393592407ae39c0d3b3cc30864739538bb48e6407ae39c51cda95797cd89856dfce6935ae0e40e");
}

TEST(MessageDigest, DamagedBytesAreNoOtherMessageThanThemselves) {
    const wire::MessageReader reader = host<NewPay>();
    const std::string original = payload(NewPay{{{"bob", 5, "rent"}, {"carol", 50, ""}}, 1});
    std::mt19937 random{1};
    for (int round = 0; round < 1000; ++round) {
        std::string damaged = original;
        const std::size_t at = random() % damaged.size();
        damaged[at] = static_cast<char>(random());
        ASSERT_FALSE(wire::is_other_message(wire::digest_of_message(reader, damaged), reader, damaged));
    }
}

} // namespace
} // namespace muster::evolving::digests

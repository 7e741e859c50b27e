// SPDX-License-Identifier: Apache-2.0
// The evolving format. The bytes in this file are stored in users' databases: never change them.
#include "evolving_types.hpp"
#include "hex.hpp"

#include <boost/serialization/binary_object.hpp>
#include <gtest/gtest.h>
#include <random>

namespace muster::evolving {

struct Ping {};
struct FinalPing final {};
struct PingWithCount {
    int count = 5;
    template <class Archive>
    void serialize(Archive& ar, unsigned version) {
        if (version >= 1) ar& count;
    }
};

/// Has a second field, and the class version of Item<0>.
struct Unversioned {
    std::int32_t id = 0;
    bool extra = false;
    template <class Archive>
    void serialize(Archive& ar, unsigned /*version*/) {
        ar& id& extra;
    }
};

struct Blob {
    std::vector<std::uint8_t> bytes;
    template <class Archive>
    void serialize(Archive& ar, unsigned /*version*/) {
        ar& bytes;
    }
};

struct Raw {
    std::array<char, 2> bytes{'a', 'b'};
    template <class Archive>
    void serialize(Archive& ar, unsigned /*version*/) {
        ar& boost::serialization::make_binary_object(bytes.data(), bytes.size());
    }
};

struct Chain {
    std::unique_ptr<Chain> next;
    template <class Archive>
    void serialize(Archive& ar, unsigned /*version*/) {
        ar& next;
    }
};

struct Split {
    int cents = 0;
    template <class Archive>
    void save(Archive& ar, unsigned /*version*/) const {
        ar << cents;
    }
    template <class Archive>
    void load(Archive& ar, unsigned version) {
        ar >> cents;
        if (version == 0) cents *= 100;
    }
    BOOST_SERIALIZATION_SPLIT_MEMBER()
};

template <int release>
struct Constructed {
    Constructed(int its_key, unsigned version) : key(its_key), version_seen(version) {}
    int key;
    unsigned version_seen;
    int appended = 0;
    template <class Archive>
    void serialize(Archive& ar, unsigned version) {
        if (version >= 1) ar& appended;
    }
};
template <class Archive, int release>
void save_construct_data(Archive& ar, const Constructed<release>* value, unsigned /*version*/) {
    ar << value->key;
}
template <class Archive, int release>
void load_construct_data(Archive& ar, Constructed<release>* place, unsigned version) {
    int key = 0;
    ar >> key;
    new (place) Constructed<release>{key, version};
}

/// Has the serialize() of a program that was written before muster knew durations.
using Fortnights = std::chrono::duration<int, std::ratio<1'209'600>>;

} // namespace muster::evolving

namespace boost::serialization {
template <class Archive>
void serialize(Archive& ar, muster::evolving::Fortnights& value, unsigned /*version*/) {
    int days = 14 * value.count();
    ar& days;
    value = muster::evolving::Fortnights{days / 14};
}
} // namespace boost::serialization

BOOST_CLASS_VERSION(muster::evolving::PingWithCount, 1)
BOOST_CLASS_VERSION(muster::evolving::Split, 255)
BOOST_CLASS_VERSION(muster::evolving::Constructed<1>, 1)

namespace muster::evolving {
namespace {

using wire::hex;
using wire::unhex;

/// `value` is written as `bytes`, and what is read from `bytes` is written the same.
template <class T>
void expect_bytes(const T& value, const std::string& bytes) {
    EXPECT_EQ(hex(encoded(value)), bytes);
    EXPECT_EQ(hex(encoded(decoded<T>(unhex(bytes)).value())), bytes);
}

template <class T>
void expect_refused(std::span<const std::byte> bytes, std::string_view words,
                    const wire::ArchiveLimits& limits = {}) {
    const auto value = decoded<T>(bytes, limits);
    ASSERT_FALSE(value) << words;
    EXPECT_EQ(value.error().code, Errc::malformed);
    EXPECT_NE(value.error().message().find(words), std::string::npos) << value.error().message();
}

/// Sizes lie on both sides of the longest object with a one-byte header.
template <int release>
Item<release> random_item(std::mt19937_64& random) {
    Item<release> item;
    item.id = static_cast<std::int32_t>(random());
    item.name.assign(random() % 150, 'n');
    item.prices.resize(random() % 4);
    for (auto& price : item.prices) price = static_cast<std::int64_t>(random());
    return item;
}

template <int release>
Bag<release> random_bag(std::uint64_t seed) {
    std::mt19937_64 random{seed};
    const auto item = [&random] { return random_item<release>(random); };
    Bag<release> bag;
    static_cast<Item<release>&>(bag) = item();
    bag.member = item();
    for (auto count = random() % 4; count > 0; --count) bag.list.push_back(item());
    for (auto count = random() % 4; count > 0; --count) bag.map[std::to_string(count)] = item();
    bag.array = {item(), item()};
    bag.pair = {item(), 3};
    if (random() % 4 != 0) bag.option = item();
    if (random() % 4 != 0) bag.boost_option = item();
    if (random() % 4 != 0) bag.variant = item();
    if (random() % 4 != 0) bag.boost_variant = item();
    if (random() % 4 != 0) bag.pointer = std::make_unique<Item<release>>(item());
    bag.last = random();
    bag.appended = item();
    return bag;
}

template <int release>
std::vector<const Item<release>*> items_in(const Bag<release>& bag) {
    std::vector<const Item<release>*> items{&bag, &bag.member, &bag.pair.first};
    for (const auto& item : bag.array) items.push_back(&item);
    for (const auto& item : bag.list) items.push_back(&item);
    for (const auto& entry : bag.map) items.push_back(&entry.second);
    if (bag.option) items.push_back(&*bag.option);
    if (bag.boost_option) items.push_back(&*bag.boost_option);
    if (const auto* item = std::get_if<1>(&bag.variant)) items.push_back(item);
    if (const auto* item = boost::get<Item<release>>(&bag.boost_variant)) items.push_back(item);
    if (bag.pointer) items.push_back(bag.pointer.get());
    return items;
}

template <int writer, int reader>
void expect_common_fields(std::uint64_t seed) {
    SCOPED_TRACE(testing::Message() << "seed " << seed << ", release " << writer << " to " << reader);
    constexpr int common = std::min(writer, reader);
    const Item<reader> fresh;
    const auto written = random_bag<writer>(seed);
    const auto read = decoded<Bag<reader>>(encoded(written)).value();
    const auto sent = items_in(written);
    const auto received = items_in(read);
    ASSERT_EQ(received.size(), sent.size());
    for (std::size_t i = 0; i < sent.size(); ++i) {
        EXPECT_EQ(received[i]->version_seen, unsigned{common});
        EXPECT_EQ(received[i]->id, sent[i]->id);
        EXPECT_EQ(received[i]->name, common >= 1 ? sent[i]->name : fresh.name);
        EXPECT_EQ(received[i]->prices, common >= 2 ? sent[i]->prices : fresh.prices);
    }
    EXPECT_EQ(read.last, written.last);
    EXPECT_EQ(read.appended.id, common >= 2 ? written.appended.id : fresh.id);
}

TEST(EvolvingBytes, AValueThatIsNoClassIsBincodeBehindTheMarker) {
    expect_bytes(-3, "ff05");
    expect_bytes(1.5, "ff000000000000f83f");
    expect_bytes(std::string{"hi"}, "ff026869");
    expect_bytes(std::vector<unsigned>{1, 300}, "ff0201fb2c01");
    expect_bytes(std::map<int, bool>{{1, true}}, "ff010201");
    expect_bytes(std::monostate{}, "ff");
}

TEST(EvolvingBytes, AStringHoldsAnyBytes) {
    expect_bytes(std::string{"\xff\0\xc0", 3}, "ff03ff00c0");
    EXPECT_FALSE(wire::encode(std::string{"\xff"}));
}

TEST(EvolvingBytes, AnObjectHasItsLengthAndAnyVersionAboveZero) {
    expect_bytes(Item<0>{.id = 3}, "ff0206");
    expect_bytes(Item<1>{.id = 3, .name = "a"}, "ff0901060161");
    expect_bytes(Item<2>{.id = 3, .name = "a", .prices = {-1}}, "ff0d020601610101");
    expect_bytes(Split{1}, "ff09fbff0002");
}

TEST(EvolvingBytes, AnEmptyStructIsAnObjectWithoutFields) {
    expect_bytes(Ping{}, "ff00");
    expect_bytes(FinalPing{}, "ff00");
    expect_bytes(std::variant<int, Ping>{Ping{}}, "ff0100");
}

TEST(EvolvingBytes, EveryNestedObjectAndBaseHasAHeader) {
    Bag<0> bag;
    bag.id = 1;
    bag.member.id = 2;
    bag.list = {{.id = 3}};
    bag.map["k"].id = 4;
    bag.option.emplace().id = 5;
    bag.variant = Item<0>{.id = 6};
    bag.last = 7;
    expect_bytes(bag, "ff3c0202020401020601016b02080200020002000001020a0001020c00000007");
}

TEST(EvolvingBytes, WrappersHaveNoHeaderAndConstructDataIsInsideItsObject) {
    expect_bytes(Raw{}, "ff046162");
    expect_bytes(std::vector<Constructed<1>>{{4, 0}}, "ff0107010800");
}

TEST(EvolvingBytes, TheHeaderGrowsWithTheObject) {
    // 65 528 bytes fill the sink's first buffer but for three, so the longer header must move them.
    const std::pair<std::size_t, std::string> cases[] = {{124, "fffa7c"},
                                                         {125, "fffbfc007d"},
                                                         {32'764, "fffbfefffbfc7f"},
                                                         {32'765, "fffc00000100fbfd7f"},
                                                         {65'528, "fffcf6ff0100fbf8ff"}};
    for (const auto& [size, head] : cases) {
        Blob blob;
        for (std::size_t i = 0; i < size; ++i) blob.bytes.push_back(static_cast<std::uint8_t>(i % 251));
        const Bytes bytes = encoded(blob);
        EXPECT_EQ(hex(std::span{bytes}.first(bytes.size() - size)), head);
        EXPECT_EQ(decoded<Blob>(bytes).value().bytes, blob.bytes);
    }
}

TEST(EvolvingBytes, BincodeStillHasNeitherLengthNorVersion) {
    EXPECT_EQ(hex(wire::encode(Item<1>{.id = 3, .name = "a"}).value().bytes()), "060161");
    EXPECT_EQ(hex(wire::encode(std::vector<Constructed<1>>{{4, 0}}).value().bytes()), "010800");
}

TEST(Evolution, EveryReleaseReadsTheFieldsThatItSharesWithAnyOther) {
    for (std::uint64_t seed = 1; seed <= 50; ++seed) {
        [seed]<int... pair>(std::integer_sequence<int, pair...>) {
            (expect_common_fields<pair / 3, pair % 3>(seed), ...);
        }(std::make_integer_sequence<int, 9>{});
    }
}

TEST(Evolution, AnOldReleaseDropsAppendedFieldsWhenItWritesAgain) {
    const auto old = decoded<Item<0>>(encoded(Item<1>{.id = 3, .name = "sword"})).value();
    const auto back = decoded<Item<1>>(encoded(old)).value();
    EXPECT_EQ(back.id, 3);
    EXPECT_EQ(back.name, "unnamed");
}

TEST(Evolution, AnEmptyStructMayGainFields) {
    EXPECT_EQ(decoded<PingWithCount>(encoded(Ping{})).value().count, 5);
    EXPECT_TRUE(decoded<Ping>(encoded(PingWithCount{9})));
    EXPECT_TRUE(decoded<FinalPing>(encoded(PingWithCount{9})));
}

TEST(Evolution, LoadAndLoadConstructDataGetTheWritersVersion) {
    EXPECT_EQ(decoded<Split>(encoded(Item<0>{.id = 3})).value().cents, 300);
    using Old = std::vector<Constructed<0>>;
    using New = std::vector<Constructed<1>>;
    EXPECT_EQ(decoded<New>(encoded(Old{{4, 9}})).value().at(0).version_seen, 0U);
    EXPECT_EQ(decoded<New>(encoded(New{{4, 9}})).value().at(0).version_seen, 1U);
    EXPECT_EQ(decoded<Old>(encoded(New{{4, 9}, {5, 9}})).value().at(1).key, 5);
}

TEST(Evolution, AFieldAppendedWithoutANewVersionIsRefusedInBothDirections) {
    expect_refused<Item<0>>(encoded(Unversioned{}), "raise BOOST_CLASS_VERSION");
    // The missing field is not taken from the next element.
    expect_refused<std::vector<Unversioned>>(encoded(std::vector<Item<0>>(2)), "read an appended field only");
}

TEST(Serializer, AppendsToTheSinkAndLeavesNothingOfAFailure) {
    wire::PayloadSink sink;
    sink.append(1)[0] = std::byte{0xaa};
    ASSERT_TRUE(Serializer<Item<0>>::encode({.id = 3}, sink));
    const auto failed = Serializer<char32_t>::encode(char32_t{0xd800}, sink);
    ASSERT_FALSE(failed);
    EXPECT_EQ(failed.error().code, Errc::invalid_argument);
    const Slice payload = sink.finish();
    EXPECT_EQ(hex(payload.bytes()), "aaff0206");
}

TEST(Serializer, BadBytesGetAnErrorThatNamesTheCause) {
    expect_refused<Ping>({}, "not the evolving format");
    expect_refused<Item<0>>(wire::encode(Item<0>{}).value().bytes(), "not the evolving format");
    expect_refused<Item<0>>(unhex("ff0406"), "longer than the bytes that follow");
    expect_refused<Item<0>>(unhex("fffdffffffffffffffff"), "longer than the bytes that follow");
    expect_refused<Item<0>>(unhex("ff020600"), "trailing bytes");
    expect_refused<Item<0>>(unhex("ff0101"), "0 are left");
    expect_refused<Blob>(unhex("ff04050102030405"), "the count 5 cannot be held");
    expect_refused<Chain>(unhex("ff0401020000"), "longer than the bytes that follow");
}

enum class Status { Open, Paid, NotFound = 404, Broken = -1 };
enum class Access : std::uint8_t { None = 0, Read = 1, Write = 2, Admin = 8 };

TEST(Serializer, EncodesEveryValueOfEveryEnum) {
    enum Unfixed { Zero, One };
    enum class Id : std::uint64_t {};
    enum class Sign : char { Minus = '-' };
    enum class Switch : bool { Off, On };
    expect_bytes(Status::Paid, "ff01");
    expect_bytes(Status::NotFound, "fffefb2803");
    expect_bytes(Status::Broken, "fffe01");
    expect_bytes(Access::Write, "ff02");
    expect_bytes(Access{3}, "fffe06");
    expect_bytes(One, "fffe02");
    expect_bytes(Id{UINT64_MAX}, "fffefefeffffffffffffff0100000000000000");
    expect_bytes(Sign::Minus, "fffe5a");
    expect_bytes(Sign{'\xff'}, "fffefbfe01");
    expect_bytes(Switch::On, "ff01");
    for (int number = -300; number < 300; ++number)
        EXPECT_EQ(decoded<Status>(encoded(Status{number})).value(), Status{number});
    expect_refused<Access>(encoded(Status::NotFound), "does not fit");
    expect_refused<Switch>(encoded(Access{3}), "does not fit");
}

TEST(Serializer, AnEnumMayGainAGapButAnAppendedEnumeratorIsRefused) {
    enum class Before { A, B, C };
    enum class WithGap { A = 0, C = 2 };
    enum class Appended { A, B, C, D };
    EXPECT_EQ(decoded<WithGap>(encoded(Before::C)).value(), WithGap::C);
    EXPECT_EQ(decoded<Before>(encoded(WithGap::C)).value(), Before::C);
    expect_refused<Before>(encoded(Appended::D), "no variant of that index");
}

TEST(Serializer, EncodesChronoTypesUnlessTheProgramDoes) {
    using namespace std::chrono;
    expect_bytes(-3ms, "ff0205");
    expect_bytes(duration<float>{1}, "ff080000803f");
    expect_bytes(sys_seconds{3s}, "ff0206");
    expect_bytes(hh_mm_ss{61s}, "ff04027a");
    expect_bytes(Monday, "ff0201");
    expect_bytes(March / 4, "ff0802030204");
    expect_bytes(2000y / March, "ff0c06fba00f0203");
    expect_bytes(2000y / March / 4, "ff1006fba00f02030204");
    expect_bytes(Fortnights{1}, "ff021c");
}

TEST(Serializer, KeepsATimeOfDayWhoseUnitIsNoDecimalFraction) {
    using Frames = std::chrono::duration<long, std::ratio<1, 30>>;
    using Time = std::chrono::hh_mm_ss<Frames>;
    for (const long frames : {-1, 0, 1, 2, 3}) {
        const Time time{Frames{frames}};
        wire::PayloadSink sink;
        ASSERT_TRUE(Serializer<Time>::encode(time, sink));
        Time decoded;
        ASSERT_TRUE(Serializer<Time>::decode(decoded, sink.finish().bytes()));
        EXPECT_EQ(decoded.to_duration().count(), time.to_duration().count());
    }
}

TEST(Serializer, KeepsTheLimitsOfTheArchive) {
    Chain chain;
    const auto lengthen = [&chain] { chain.next = std::make_unique<Chain>(std::exchange(chain, {})); };
    for (int depth = 1; depth < 128; ++depth) lengthen();
    const Bytes deepest = encoded(chain);
    EXPECT_TRUE(decoded<Chain>(deepest));
    expect_refused<Chain>(deepest, "depth_max", {.depth_max = 127});
    lengthen();
    wire::PayloadSink sink;
    EXPECT_FALSE(Serializer<Chain>::encode(chain, sink));
    expect_refused<std::vector<Item<2>>>(encoded(std::vector<Item<0>>(100)), "more memory",
                                         {.memory_base = 0, .memory_factor = 8});
}

TEST(Serializer, TheLimitsGrowWithTheValue) {
    // More than ArchiveLimits::empty_elements_max, and with no fixed allowance of memory.
    const std::vector<Ping> pings(70'000);
    EXPECT_EQ(decoded<std::vector<Ping>>(encoded(pings), {.memory_base = 0}).value().size(), pings.size());
    using Table = std::map<int, Item<1>>;
    Table table;
    for (int key = 0; key < 1000; ++key) table[key].name.clear();
    EXPECT_EQ(decoded<Table>(encoded(table), {.memory_base = 0}).value().size(), table.size());
}

TEST(Serializer, EveryTruncationIsRefusedEvenWithinSkippedFields) {
    const Bytes bytes = encoded(random_bag<2>(1));
    for (std::size_t size = 0; size < bytes.size(); ++size)
        ASSERT_FALSE(decoded<Bag<0>>(std::span{bytes}.first(size))) << size;
}

TEST(Serializer, DamagedBytesGiveAnErrorOrAValueThatEncodes) {
    int accepted = 0;
    int refused = 0;
    for (std::uint64_t seed = 1; seed <= 1000; ++seed) {
        std::mt19937_64 random{seed};
        Bytes bytes = encoded(random_bag<2>(seed));
        for (auto changes = 1 + random() % 4; changes > 0; --changes) {
            const std::size_t at = random() % bytes.size();
            bytes[at] = static_cast<std::byte>(random());
        }
        const auto value = decoded<Bag<1>>(bytes);
        if (value) {
            ++accepted;
            const Bytes again = encoded(*value);
            ASSERT_EQ(encoded(decoded<Bag<1>>(again).value()), again) << seed;
        } else {
            ++refused;
            ASSERT_EQ(value.error().code, Errc::malformed) << seed;
            ASSERT_TRUE(value.error().subject.starts_with("byte ")) << seed;
        }
    }
    EXPECT_GT(accepted, 50);
    EXPECT_GT(refused, 50);
}

} // namespace
} // namespace muster::evolving

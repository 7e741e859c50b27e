// SPDX-License-Identifier: Apache-2.0
// The shapes and tags in this file are stored in users' databases, by any compiler: never change them.
#include "evolving_types.hpp"
#include "wire/shape_fit.hpp"
#include <boost/unordered_map.hpp>
#include <muster/wire/detail/shape_of.ipp>

#include <gmock/gmock.h>
#include <random>

namespace muster::shapes {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using testing::HasSubstr;
using testing::StartsWith;
using wire::Shape;
using wire::detail::shape_of;

struct Empty {};
struct Line {
    std::int64_t article = 0;
    std::uint16_t count = 0;
};
struct Tree {
    std::string name;
    std::vector<Tree> children;
    std::unique_ptr<Tree> spare;
};
struct Marked {
    [[no_unique_address]] Empty nothing;
    alignas(64) int aligned = 1;
    mutable std::int64_t cached = 2;
    int größe = 0; // NOLINT(readability-identifier-naming)
    struct {
        bool inner;
    } unnamed;
};
enum class Status { Open, Paid, Refunded, Lost = 200, Far = 1000 };
enum class Letter : char { A = 'a' };
enum class Switch : bool { Off, On };
enum Color { Red, Green, Blue = 5, Black = 255 };
enum class Ordered { Low = -1, High = 1000 };
enum class Aliased { First, Second, Default = First };
template <class T>
struct Generic {
    enum class Phase { Idle, Busy };
};
struct Proto {};
struct CachedLine : Line {
    long cached = 0;
};

/// Nothing but OArchive and IArchive can call it, and nothing may construct it.
class Guarded {
public:
    explicit Guarded(int /*value*/) { std::abort(); }
    void serialize(wire::OArchive& /*archive*/, unsigned /*version*/) { std::abort(); }
    void serialize(wire::IArchive& /*archive*/, unsigned /*version*/) { std::abort(); }
};
struct Initialized {
    int value = (std::abort(), 0);
    std::optional<Guarded> guarded;
};
struct Final final {};
struct Polled {
    volatile long ticks = 0;
    bool is_set = false;
};
struct TupleLike {
    long first = 0;
    long second = 0;
    template <std::size_t place>
    long& get() {
        return place == 0 ? first : second;
    }
};
struct Enclosing {
    struct Paid {
        long cents = 0;
    };
    struct Open {
        long due = 0;
    };
    std::optional<Paid> paid;
    std::variant<Open, bool> open = true;
};

} // namespace
} // namespace muster::shapes

template <>
struct muster::wire::EnumOrder<muster::shapes::Ordered> {
    static constexpr std::array values{shapes::Ordered::High, shapes::Ordered::Low};
};
template <>
struct muster::Serializer<muster::shapes::Proto> {};
template <>
struct muster::Serializer<muster::shapes::CachedLine> : Serializer<shapes::Line> {};
template <>
struct std::tuple_size<muster::shapes::TupleLike> : std::integral_constant<std::size_t, 2> {};
template <std::size_t place>
struct std::tuple_element<place, muster::shapes::TupleLike> : std::type_identity<long> {};

namespace muster::shapes {
namespace {

/// Also checks that the text parses.
template <class T>
std::string text_of() {
    const std::string text = shape_of<T>();
    EXPECT_TRUE(Shape::parse(text)) << text;
    return text;
}

/// Empty if it fits.
std::string misfit(std::string_view written, std::string_view reader) {
    const auto fits = wire::check_fit(Shape::parse(written).value(), Shape::parse(reader).value());
    return fits ? "" : fits.error().subject + ": " + fits.error().advice;
}
template <class Written, class Reader>
std::string misfit() {
    return misfit(shape_of<Written>(), shape_of<Reader>());
}
bool fit_each_other(std::string_view one, std::string_view other) {
    return misfit(one, other).empty() && misfit(other, one).empty();
}

TEST(ShapeOf, NamesEachScalar) {
    EXPECT_EQ((text_of<std::tuple<bool, char, std::byte, std::int8_t, std::uint8_t, short, unsigned,
                                  long long, wire::Uint128, float, double, char32_t, std::u8string>>()),
              "tuple<bool,byte,byte,i8,u8,i16,u32,i64,u128,f32,f64,char32,string>");
}

TEST(ShapeOf, NamesContainersByTheirBytes) {
    EXPECT_EQ((text_of<std::tuple<std::deque<bool>, std::stack<int>, std::set<int>, std::multimap<int, bool>,
                                  boost::unordered_map<std::string, float>, std::shared_ptr<const int>,
                                  boost::optional<int>, std::array<char, 3>, std::monostate>>()),
              "tuple<list<bool>,list<i32>,set<i32>,list<tuple<i32,bool>>,map<string,f32>,option<i32>,"
              "option<i32>,array<3,byte>,tuple<>>");
}

TEST(ShapeOf, NamesTheFieldsOfAnyPlainStruct) {
    struct Local {
        Line first;
        Line second;
    };
    EXPECT_EQ(text_of<Local>(), "struct<first:struct<article:i64,count:u16>,second:#1>");
    EXPECT_EQ(text_of<Marked>(),
              "struct<nothing:struct<>,aligned:i32,cached:i64,größe:i32,unnamed:struct<inner:bool>>");
}

TEST(ShapeOf, LooksIntoANestedStructThatItsEnclosingClassHolds) {
    EXPECT_EQ(text_of<Enclosing>(),
              "struct<paid:option<struct<cents:i64>>,open:variant<Open:struct<due:i64>,bool>>");
}

TEST(ShapeOf, OmitsTheNamesOfFieldsWithoutAConstantAddress) {
    EXPECT_EQ(text_of<Polled>(), "struct<i64,bool>");
    EXPECT_EQ(text_of<TupleLike>(), "struct<i64,i64>");
}

TEST(ShapeOf, RefersBackToARecursiveType) {
    EXPECT_EQ(text_of<Tree>(), "struct<name:string,children:list<#0>,spare:option<#0>>");
    using Json = boost::make_recursive_variant<int, std::vector<boost::recursive_variant_>>::type;
    EXPECT_EQ(text_of<Json>(), "variant<i32,list<#0>>");
}

TEST(ShapeOf, NamesTheAlternativesThatAreNoTemplates) {
    EXPECT_EQ(
        (text_of<std::variant<std::monostate, Empty, Letter, std::string, evolving::Item<1>, std::byte>>()),
        "variant<tuple<>,Empty:struct<>,Letter:enum<A:97>,string,class,byte>");
}

TEST(ShapeOf, NamesTheEnumeratorsThatTheCompilerFinds) {
    EXPECT_EQ(text_of<Status>(), "enum<Open:0@0,Paid:1@1,Refunded:2@2,Lost:200>");
    EXPECT_EQ(text_of<Color>(), "enum<Red:0,Green:1,Blue:5,Black:255>");
    EXPECT_EQ(text_of<Ordered>(), "enum<High:1000@0,Low:-1@1>");
    EXPECT_EQ(text_of<Aliased>(), "enum<First:0@0,Second:1@1>");
    EXPECT_EQ(text_of<Switch>(), "enum<>");
}

TEST(ShapeOf, NamesEnumeratorsThatNothingHasInstantiatedYet) {
    using Phase = Generic<int>::Phase;
    static_cast<void>(wire::detail::enum_scan<Phase>.all); // as the Serializer does
    EXPECT_EQ(text_of<Phase>(), "enum<Idle:0@0,Busy:1@1>");
}

TEST(ShapeOf, HoldsTheUnitOfATime) {
    namespace chrono = std::chrono;
    EXPECT_EQ((text_of<std::tuple<milliseconds, chrono::sys_days, chrono::hh_mm_ss<seconds>,
                                  chrono::duration<double>, chrono::year_month_day, chrono::weekday>>()),
              "tuple<duration<1/1000,i64>,time_point<86400/1,i64>,hh_mm_ss<1/1,i64>,duration<1/1,f64>,"
              "year_month_day,weekday>");
}

TEST(ShapeOf, RunsNoCodeOfTheApplication) {
    EXPECT_EQ(text_of<Initialized>(), "struct<value:i32,guarded:option<class>>");
    EXPECT_EQ(text_of<evolving::Bag<2>>(), "class");
    EXPECT_EQ(text_of<Final>(), "class");
    EXPECT_EQ(text_of<Proto>(), "unknown");
}

TEST(ShapeOf, IsUnknownForASerializerThatInheritsTheDefault) { EXPECT_EQ(text_of<CachedLine>(), "unknown"); }

TEST(ShapeTag, IsFixed) { EXPECT_EQ(wire::tag_of_shape("i64"), 4588921398429133658U); }

TEST(ShapeFit, EitherSideMayHaveAppended) {
    EXPECT_TRUE(fit_each_other("struct<>", "struct<a:i64>"));
    EXPECT_TRUE(fit_each_other("map<i32,struct<a:i64>>", "map<i32,struct<a:i64,b:string>>"));
    EXPECT_TRUE(fit_each_other("variant<A:struct<>>", "variant<A:struct<>,B:struct<>>"));
    EXPECT_TRUE(fit_each_other("enum<A:0@0>", "enum<A:0@0,B:1@1>"));
    EXPECT_TRUE(fit_each_other("struct<next:option<#0>>", "struct<next:option<#0>,b:bool>"));
}

TEST(ShapeFit, ANameMayChange) {
    EXPECT_TRUE(fit_each_other("struct<a:i64,b:i64>", "struct<x:i64,b:i64>"));
    EXPECT_TRUE(fit_each_other("enum<A:0@0,B:1@1>", "enum<X:0@0,B:1@1>"));
    EXPECT_TRUE(fit_each_other("variant<A:class,A:class>", "variant<A:class,A:class,B:class>"));
    EXPECT_TRUE(fit_each_other("variant<A:class,A:class>", "variant<Old:class,A:class>"));
}

TEST(ShapeFit, ANameMayNotMove) {
    EXPECT_EQ(misfit("struct<limit:i64,cents:i64>", "struct<cents:i64,limit:i64>"),
              "state.limit: it was written as field 1 and is now field 2; restore the old fields and append "
              "new ones");
    EXPECT_THAT(misfit("struct<l:list<struct<a:i64,b:i64>>>", "struct<l:list<struct<b:i64>>>"),
                StartsWith("state.l[].b: it was written as field 2 and is now field 1"));
    EXPECT_THAT(misfit("struct<b:i64>", "struct<a:i64,b:i64>"), StartsWith("state.b: "));
    EXPECT_THAT(misfit("variant<A:struct<>,C:struct<>>", "variant<A:struct<>,B:struct<>,C:struct<>>"),
                StartsWith("state.C: it was written as alternative 2"));
    EXPECT_THAT(misfit("struct<in:struct<a:i64>,b:i64>", "struct<in:struct<a:i64,b:i64>>"),
                StartsWith("state.in.b: it was written as a field of state"));
}

TEST(ShapeFit, AnAppendedFieldOfAnotherTypeMayTakeTheNameOfARetiredOne) {
    EXPECT_TRUE(fit_each_other("struct<rate:i64,b:bool>", "struct<old_rate:i64,b:bool,rate:f64>"));
    EXPECT_TRUE(fit_each_other("struct<rate:list<i64>>", "struct<rate_v1:list<i64>,rate:list<f64>>"));
    EXPECT_TRUE(fit_each_other("struct<next:option<#0>>", "struct<old_next:option<#0>,next:list<#0>>"));
}

TEST(ShapeFit, WhatMayAlsoBeAnInsertedFieldIsNoReplacement) {
    for (const char* edited : {"struct<base_rate:i64,rate:i64>", "struct<base_rate:i64,rate:i32>",
                               "struct<limit:i64,rate:f64>", "struct<old_rate:f64,rate:string>"}) {
        EXPECT_NE(misfit("struct<rate:i64>", edited), "") << edited;
        EXPECT_NE(misfit(edited, "struct<rate:i64>"), "") << edited;
    }
    EXPECT_NE(misfit("struct<rate:i64,b:f64>", "struct<old_rate:i64,rate:f64>"), "");
    EXPECT_NE(misfit("variant<A:i64>", "variant<OldA:i64,A:f64>"), "");
}

TEST(ShapeFit, AnEnumeratorKeepsWhatIsWrittenForIt) {
    EXPECT_THAT(misfit("enum<Open:0@0,Paid:1@1>", "enum<Open:0@0,Reserved:1@1,Paid:2@2>"),
                HasSubstr("Paid was written as 1 and is now 2"));
    EXPECT_NE(misfit("enum<A:10>", "enum<A:20>"), "");
    EXPECT_NE(misfit("enum<A:10@0,B:20@1>", "enum<B:20@0,A:10@1>"), "");
    EXPECT_TRUE(fit_each_other("enum<A:10@0>", "enum<A:20@0>"));
    EXPECT_TRUE(fit_each_other("enum<A:0,B:1>", "enum<A:0@0,B:1@1>"));
    // A reader with an EnumOrder still takes a value, but one without it takes an index for a value.
    EXPECT_EQ(misfit("enum<A:10>", "enum<A:10@0>"), "");
    EXPECT_NE(misfit("enum<A:10@0>", "enum<A:10>"), "");
}

TEST(ShapeFit, ATypeOrUnitMayNotChange) {
    EXPECT_EQ(misfit("struct<cents:i64>", "struct<cents:u64>"),
              "state.cents: it was written as i64 and is now u64; restore its type and append a new field");
    EXPECT_THAT((misfit<seconds, milliseconds>()), HasSubstr("is now duration in units of 1/1000 s"));
    const std::vector<std::string_view> types{"bool",
                                              "i8",
                                              "u8",
                                              "i64",
                                              "u64",
                                              "f32",
                                              "f64",
                                              "char32",
                                              "string",
                                              "enum<>",
                                              "option<i64>",
                                              "list<i64>",
                                              "list<u64>",
                                              "set<i64>",
                                              "map<i64,i64>",
                                              "array<1,i64>",
                                              "array<2,i64>",
                                              "tuple<i64>",
                                              "tuple<i64,i64>",
                                              "variant<i64>",
                                              "struct<a:i64>",
                                              "duration<1/1,i64>",
                                              "duration<1/1,f64>",
                                              "time_point<1/1,i64>",
                                              "day"};
    for (const std::string_view written : types)
        for (const std::string_view reader : types)
            EXPECT_EQ(misfit(written, reader).empty(), written == reader) << written << " as " << reader;
}

TEST(ShapeFit, TypesWithTheSameBytesFit) {
    EXPECT_TRUE(fit_each_other("i32", "i64"));
    EXPECT_TRUE(fit_each_other("byte", "u8"));
    EXPECT_EQ((misfit<std::vector<int>, std::list<int>>()), "");
}

TEST(ShapeFit, AClassWithASerializeFitsAnyObjectAndNothingElse) {
    EXPECT_TRUE(fit_each_other("class", "struct<a:i64>"));
    EXPECT_TRUE(fit_each_other("class", "duration<1/1,i64>"));
    EXPECT_NE(misfit("i64", "class"), "");
    EXPECT_NE(misfit("class", "byte"), "");
}

TEST(ShapeFit, AnUnknownNodeFitsAnything) {
    EXPECT_TRUE(fit_each_other("unknown", "i64"));
    EXPECT_TRUE(fit_each_other("struct<a:later<b:i64>,c:bool>", "struct<a:string,c:bool>"));
}

TEST(ShapeParser, RefusesBadText) {
    for (const char* text : {"", "list", "list<>", "map<i8>", "i8<i8>", "#0", "struct<a:#1>", "struct<a:i8",
                             "i8>", "array<x,i8>", "array<1>", "struct<a:>", "enum<A:1@>"})
        EXPECT_EQ(Shape::parse(text).error(), Errc::malformed) << text;
}

TEST(ShapeParser, HasLimits) {
    const auto nested = [](std::size_t depth) {
        std::string text;
        for (std::size_t i = 1; i < depth; ++i) text += "list<";
        return text + "i8" + std::string(depth - 1, '>');
    };
    EXPECT_TRUE(Shape::parse(nested(Shape::depth_max)));
    EXPECT_EQ(Shape::parse(nested(Shape::depth_max + 1)).error(), Errc::malformed);
    EXPECT_EQ(Shape::parse(std::string(Shape::text_bytes_max + 1, 'x')).error(), Errc::too_large);
}

TEST(ShapeParser, AMutatedShapeIsRefusedOrFitsItself) {
    const std::string text =
        shape_of<std::tuple<Tree, Marked, std::variant<Line, Status, seconds>, std::array<Tree, 2>>>();
    const Shape original = Shape::parse(text).value();
    std::mt19937 random{1};
    int parsed = 0;
    for (int round = 0; round < 3000; ++round) {
        std::string mutated = text;
        for (auto edits = 1 + random() % 3; edits > 0; --edits) {
            const std::size_t at = random() % mutated.size();
            const std::size_t removed = random() % 4;
            const std::size_t from = random() % text.size();
            mutated.replace(at, removed, text.substr(from, random() % 6));
        }
        const auto shape = Shape::parse(mutated);
        if (!shape) continue;
        ++parsed;
        ASSERT_TRUE(wire::check_fit(*shape, *shape)) << mutated;
        if (const auto fits = wire::check_fit(original, *shape); !fits) {
            ASSERT_THAT(fits.error().subject, StartsWith("state")) << mutated;
        }
    }
    EXPECT_GT(parsed, 100);
}

} // namespace
} // namespace muster::shapes

// SPDX-License-Identifier: Apache-2.0
// Containers with comparators, and types of Boost's libraries.
#include "hex.hpp"
#include "wire/archive_losses.hpp"
#include "wire/unknown_fields.hpp"

#include <boost/make_shared.hpp>
#include <gtest/gtest.h>
#include <muster/wire/codec.hpp>
#include <muster/wire/detail/shape_of.ipp>

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
#include <boost/numeric/ublas/matrix.hpp>
#include <boost/numeric/ublas/matrix_sparse.hpp>
#include <boost/uuid/uuid.hpp>
#pragma GCC diagnostic pop

namespace muster::wire::library_types {
namespace {

namespace ublas = boost::numeric::ublas;

template <class T>
std::string stored(const T& value) {
    PayloadSink sink;
    Serializer<T>::encode(value, sink).value();
    return hex(sink.finish().bytes());
}
template <class T>
T reloaded(const T& value, T fresh = T()) {
    Serializer<T>::decode(fresh, unhex(stored(value))).value();
    return fresh;
}

struct Direction {
    bool is_reversed = false;
    bool operator()(int a, int b) const { return is_reversed ? a > b : a < b; }
};
struct Modulo {
    int divisor = 1;
    std::size_t operator()(int a) const { return static_cast<std::size_t>(a % divisor); }
    bool operator()(int a, int b) const { return a % divisor == b % divisor; }
};
using Heap = std::priority_queue<int, std::vector<int>, Direction>;

template <class Container>
void expect_kept_or_noted(const Container& value, const Container& constructed) {
    ArchiveLosses losses;
    EXPECT_EQ(reloaded(value, constructed).size(), value.size());
    EXPECT_FALSE(losses.has_other_comparator());
    EXPECT_EQ(reloaded(value, Container{}).size(), value.size());
    EXPECT_TRUE(losses.has_other_comparator());
}

template <class Container>
void expect_kept_or_refused(const Container& value, const Container& constructed) {
    EXPECT_EQ(reloaded(value, constructed).size(), value.size());
    Container plain;
    const auto loaded = Serializer<Container>::decode(plain, unhex(stored(value)));
    ASSERT_FALSE(loaded);
    EXPECT_NE(loaded.error().message().find("would lose elements"), std::string::npos);
}

TEST(SharedObjects, AreDuplicatedOnlyIfOneOfTheirPointersCanChangeThem) {
    const auto is_duplicated = [](const auto& pointers) {
        ArchiveLosses losses;
        reloaded(pointers);
        return !losses.saved_links().value().firsts.empty();
    };
    const auto object = std::make_shared<int>();
    const std::shared_ptr<const int> constant = object;
    EXPECT_TRUE(is_duplicated(std::pair{object, object}));
    EXPECT_TRUE(is_duplicated(std::pair{object, constant}));
    EXPECT_FALSE(is_duplicated(std::pair{constant, constant}));
}

template <class T>
Shape shape_for() {
    return Shape::parse(detail::shape_of<T>()).value();
}
template <class T>
std::string plain_bytes(const T& value) {
    PayloadSink sink;
    Serializer<T>::encode(value, sink).value();
    return std::string{sink.finish().text()};
}
template <class T>
std::string linked_bytes(const T& value) {
    ArchiveLosses losses;
    const std::string bytes = plain_bytes(value);
    return with_links(shape_for<T>(), bytes, losses.saved_links().value()).value();
}
template <class T>
result<T> read_plainly(std::string_view bytes) {
    T value{};
    if (auto loaded = Serializer<T>::decode(value, std::as_bytes(std::span{bytes})); !loaded)
        return loaded.error();
    return value;
}
template <class T>
result<T> read_linked(std::string_view bytes) {
    const UnlinkedValue unlinked = without_links(shape_for<T>(), bytes).value();
    ArchiveLosses losses{unlinked.links};
    result<T> value = read_plainly<T>(unlinked.bytes);
    EXPECT_TRUE(losses.do_links_fit());
    return value;
}

struct Vertex {
    std::vector<std::shared_ptr<Vertex>> edges;
};
struct Graph {
    std::shared_ptr<const Vertex> start;
    std::unordered_map<int, std::shared_ptr<Vertex>> by_id;
    std::array<boost::shared_ptr<bool>, 3> flags;
};

TEST(SharedLinks, JoinThePointersOfEachObjectAndNoOthers) {
    Graph graph;
    for (int id = 0; id < 4; ++id) graph.by_id[id] = std::make_shared<Vertex>();
    graph.by_id[0]->edges = {graph.by_id[1], nullptr, graph.by_id[2]};
    graph.by_id[1]->edges = {graph.by_id[2], graph.by_id[3]};
    graph.start = graph.by_id[0];
    graph.flags[0] = graph.flags[2] = boost::make_shared<bool>();
    graph.flags[1] = boost::make_shared<bool>();

    Graph read = read_linked<Graph>(linked_bytes(graph)).value();
    EXPECT_EQ(read.start, read.by_id[0]);
    EXPECT_EQ(read.start->edges, (decltype(Vertex::edges){read.by_id[1], nullptr, read.by_id[2]}));
    EXPECT_EQ(read.by_id[1]->edges, (std::vector{read.by_id[2], read.by_id[3]}));
    EXPECT_NE(read.by_id[2], read.by_id[3]);
    EXPECT_EQ(read.by_id[2].use_count(), 3);
    EXPECT_EQ(read.flags[0], read.flags[2]);
    EXPECT_NE(read.flags[0], read.flags[1]);
}

struct Twins {
    std::shared_ptr<int> one, other;
};
struct Stamped {
    int stamp = 0;
    void serialize(auto& archive, unsigned /*version*/) { archive & ++stamp; }
};
struct TwinsOfAClass {
    std::shared_ptr<int> one, other;
    void serialize(auto& archive, unsigned /*version*/) { archive& one& other; }
};

template <class T>
void expect_links_last_until_a_change() {
    const auto object = std::make_shared<int>(7);
    const std::string linked = linked_bytes(T{object, object});
    const T split = read_plainly<T>(linked).value();
    EXPECT_EQ(*split.other, 7);
    const auto unknown = UnknownFields::find(shape_for<T>(), linked, plain_bytes(split)).value();
    EXPECT_EQ(unknown.merge(shape_for<T>(), plain_bytes(split)).bytes, linked);

    *split.other = 8;
    const T read = read_linked<T>(unknown.merge(shape_for<T>(), plain_bytes(split)).bytes).value();
    EXPECT_EQ(*read.one, 7);
    EXPECT_EQ(*read.other, 8);
}

TEST(SharedLinks, AReaderThatDoesNotKnowThemKeepsThemAndItsChangeEndsThem) {
    expect_links_last_until_a_change<Twins>();
    expect_links_last_until_a_change<TwinsOfAClass>();
}

TEST(SharedLinks, AreAStoredFormat) {
    const auto object = std::make_shared<int>(7);
    const std::string linked = linked_bytes(Twins{object, object});
    EXPECT_EQ(
        hex(std::as_bytes(std::span{linked})),
        "ff5dfc02000040010e010efffd6f8cfecfe603c406020200fd0000000081b9f5da01fd0000000081b9f5da0021000000");
    EXPECT_FALSE(without_links(shape_for<Twins>(), plain_bytes(Twins{object, object})));

    const auto of_0_15 = unhex("ff3dfc02000040010e010efffd6f8cfecfe603c4060202000001000011000000");
    const Twins read = read_linked<Twins>(Slice{of_0_15}.text()).value();
    EXPECT_EQ(read.one, read.other);
}

template <class First, class Second, class Third = std::shared_ptr<int>>
struct Triple {
    First first{};
    Second second{};
    Third third{};
};

template <class Reader>
bool do_links_fit(const auto& written) {
    const UnlinkedValue unlinked = without_links(shape_for<Reader>(), linked_bytes(written)).value();
    ArchiveLosses losses{unlinked.links};
    read_plainly<Reader>(unlinked.bytes).value();
    return losses.do_links_fit();
}

TEST(SharedLinks, DoNotFitIfTheirNumbersNameOtherPointers) {
    using Shared = std::shared_ptr<int>;
    using Optional = std::optional<int>;
    const auto object = std::make_shared<int>(7);
    for (const int second : {7, 8}) {
        const Triple<Shared, Optional> written{object, second, object};
        EXPECT_TRUE((do_links_fit<Triple<Shared, std::unique_ptr<int>>>(written)));
        EXPECT_FALSE((do_links_fit<Triple<Optional, Shared>>(written)));
    }
    EXPECT_TRUE((do_links_fit<Triple<Shared, Shared>>(Triple<Shared, Shared, Optional>{object, object, 1})));
}

TEST(SharedLinks, FitAReaderThatSkipsAnOptionalBeforeThem) {
    struct Before {
        int id = 0;
    };
    struct After {
        int id = 0;
        std::optional<int> appended = 1;
    };
    using Shared = std::shared_ptr<int>;
    const auto object = std::make_shared<int>(7);
    EXPECT_TRUE((do_links_fit<Triple<Before, Shared>>(Triple<After, Shared>{{}, object, object})));
}

TEST(SharedLinks, JoinAnObjectThatWritesOtherBytesEachTime) {
    const auto object = std::make_shared<Stamped>();
    using Pointers = Triple<std::shared_ptr<Stamped>, std::shared_ptr<Stamped>>;
    const Pointers read = read_linked<Pointers>(linked_bytes(Pointers{object, object})).value();
    EXPECT_EQ(read.first, read.second);
}

TEST(SharedLinks, PointersOfDifferentTypesToOneObjectGetNone) {
    struct Box {
        int content = 0;
    };
    struct Aliases {
        std::shared_ptr<Box> box = std::make_shared<Box>();
        std::shared_ptr<int> content{box, &box->content};
    };
    ArchiveLosses losses;
    plain_bytes(Aliases{});
    EXPECT_FALSE(losses.saved_links());
}

TEST(SharedLinks, DamagedOnesLeaveTheValuesAsTheyAre) {
    const auto object = std::make_shared<int>(7);
    const std::string linked = linked_bytes(Twins{object, object});
    for (std::size_t at = linked.rfind('\xff'); at < linked.size(); ++at)
        for (int byte = 0; byte < 256; ++byte) {
            std::string damaged = linked;
            damaged[at] = static_cast<char>(byte);
            const auto unlinked = without_links(shape_for<Twins>(), damaged);
            ArchiveLosses losses{unlinked ? unlinked->links : SharedLinks{}};
            const Twins read = read_plainly<Twins>(unlinked ? unlinked->bytes : damaged).value();
            ASSERT_EQ(*read.one + *read.other, 14);
        }
}

TEST(Comparators, OnlyThoseWithAStateNeedAClassAroundTheirContainer) {
    EXPECT_TRUE((detail::needs_holder<std::map<int, int, Direction>>));
    EXPECT_TRUE((detail::needs_holder<std::pair<int, std::array<std::tuple<Heap>, 2>>>));
    EXPECT_TRUE((detail::needs_holder<std::unordered_set<int, Modulo, Modulo>>));
    EXPECT_FALSE((detail::needs_holder<std::unordered_set<int, Modulo>>));
    EXPECT_FALSE((detail::needs_holder<std::set<int, std::greater<>>>));

    struct Holder {
        std::set<int, Direction> numbers{{1, 2}, Direction{true}};
    };
    EXPECT_EQ(*reloaded(std::vector<std::optional<Holder>>{Holder{}}).front().value().numbers.begin(), 2);
}

TEST(Comparators, AnotherOrderKeepsAllElementsAndIsNoted) {
    const Direction reversed{true};
    const Heap heap{reversed, {20, 10, 30}};
    EXPECT_EQ(reloaded(heap, Heap{reversed}).top(), 10);
    expect_kept_or_noted(heap, Heap{reversed});
    expect_kept_or_noted<std::set<int, Direction>>({{1, 2}, reversed}, {{9}, reversed});
    expect_kept_or_noted<std::multiset<int, Direction>>({{1, 1, 2}, reversed}, {{9}, reversed});
    expect_kept_or_noted<std::map<int, int, Direction>>({{{1, 0}, {2, 0}}, reversed}, {{{9, 0}}, reversed});
    expect_kept_or_noted<std::multimap<int, int, Direction>>({{{1, 0}, {1, 1}, {2, 0}}, reversed},
                                                             {{{9, 0}}, reversed});
}

template <class T>
std::uint64_t saved_comparators(const T& value) {
    ArchiveLosses losses;
    plain_bytes(value);
    return losses.comparators();
}

TEST(Comparators, HaveOneHashInASaveAndInALoad) {
    using Both = std::pair<std::map<int, int, Direction>, Heap>;
    Both both;
    const std::uint64_t constructed = saved_comparators(both);
    EXPECT_NE(constructed, 0U);
    both.first = {{1, 0}, {2, 0}};
    EXPECT_EQ(saved_comparators(both), constructed);
    const std::string bytes = plain_bytes(both);
    ArchiveLosses losses;
    read_plainly<Both>(bytes).value();
    EXPECT_EQ(losses.comparators(), constructed);

    both.second = Heap{Direction{true}};
    EXPECT_NE(saved_comparators(both), constructed);
    EXPECT_EQ(saved_comparators(std::set<int, std::function<bool(int, int)>>{}), 0U);
}

struct Ladder {
    static constexpr auto manifest = "ladder";
    std::set<int, Direction> prices{Direction{true}};
};

TEST(Comparators, AMessageThatItsReceiverWouldReorderIsRefused) {
    const Ladder constructed{{{1, 2}, Direction{true}}};
    const Ladder replaced{{{1, 2}, Direction{false}}};
    PayloadSink sink;
    EXPECT_EQ(detail::encode_for_receiver(replaced, sink).error(), Errc::mismatch);
    EXPECT_EQ(sink.size(), 0U);
    EXPECT_TRUE(detail::encode_for_receiver(constructed, sink));
    EXPECT_EQ(sink.finish().text(), plain_bytes(constructed));

    Codec codec;
    EXPECT_TRUE(codec.encode(constructed));
    EXPECT_EQ(codec.encode(replaced).error(), Errc::mismatch);
    codec.add<Heap>("heap").value(); // as bincode
    EXPECT_TRUE(codec.encode(Heap{Direction{false}, {1, 2}}));
    EXPECT_EQ(codec.encode(Heap{Direction{true}, {1, 2}}).error(), Errc::mismatch);
}

TEST(Comparators, OneThatWouldMergeElementsIsAnError) {
    struct Coarse {
        int step = 10;
        bool operator()(int one, int other) const { return one / step < other / step; }
    };
    const Coarse fine{1};
    expect_kept_or_refused<std::set<int, Coarse>>({{1, 2}, fine}, {{9}, fine});
    expect_kept_or_refused<std::map<int, int, Coarse>>({{{1, 0}, {2, 0}}, fine}, {{{9, 0}}, fine});
    const Modulo ten{10};
    expect_kept_or_refused<std::unordered_set<int, Modulo, Modulo>>({{1, 2}, 4, ten, ten},
                                                                    {{9}, 4, ten, ten});
}

template <class Reader>
void expect_merge_to_be_refused(const auto& written) {
    const result<Reader> read = read_plainly<Reader>(plain_bytes(written));
    ASSERT_FALSE(read);
    EXPECT_NE(read.error().message().find("would lose elements"), std::string::npos);
}

TEST(Comparators, OneOfAnotherReleaseThatWouldMergeElementsIsAnError) {
    struct SameTens {
        std::size_t operator()(int a) const { return static_cast<std::size_t>(a / 10); }
        bool operator()(int a, int b) const { return a / 10 == b / 10; }
    };
    struct LowerTens {
        bool operator()(int a, int b) const { return a / 10 < b / 10; }
    };
    expect_merge_to_be_refused<std::set<int, LowerTens>>(std::set{1, 2});
    expect_merge_to_be_refused<std::map<int, int, LowerTens>>(std::map<int, int>{{1, 0}, {2, 0}});
    expect_merge_to_be_refused<std::unordered_set<int, SameTens, SameTens>>(std::set{1, 2});
    EXPECT_EQ((read_plainly<std::set<int, LowerTens>>(plain_bytes(std::set{1, 12})).value().size()), 2U);
}

TEST(Comparators, AHeapKeepsTheOrderOfEqualPriorities) {
    struct ByTens {
        bool operator()(int a, int b) const { return a / 10 < b / 10; }
    };
    const std::priority_queue<int, std::vector<int>, ByTens> heap{{}, {1, 2, 3, 4, 5}};
    EXPECT_EQ(stored(reloaded(heap)), stored(heap));
}

TEST(Comparators, ANullFunctionPointerIsAnError) {
    using Less = bool (*)(int, int);
    const auto bytes = unhex("020204");
    EXPECT_EQ((decode<std::set<int, Less>>(bytes).error()), Errc::malformed);
    EXPECT_EQ((decode<std::priority_queue<int, std::vector<int>, Less>>(bytes).error()), Errc::malformed);
    EXPECT_EQ((decode<std::unordered_set<int, std::size_t (*)(int)>>(bytes).error()), Errc::malformed);
    EXPECT_EQ((decode<std::unordered_set<int, Modulo, Less>>(bytes).error()), Errc::malformed);
}

template <class Matrix>
void expect_sparse_matrix_reads_back() {
    Matrix matrix(10, 100'000'000);
    matrix.insert_element(3, 700, 1.5);
    for (const Matrix& read : {reloaded(matrix), decode<Matrix>(encode(matrix)->bytes()).value()}) {
        EXPECT_EQ(read.size2(), matrix.size2());
        EXPECT_EQ(read(3, 700), 1.5);
    }
}

TEST(CollectionSizes, TheDimensionsOfUblasMayExceedItsBytes) {
    expect_sparse_matrix_reads_back<ublas::compressed_matrix<double>>();
    expect_sparse_matrix_reads_back<ublas::mapped_matrix<double>>();
    EXPECT_EQ(reloaded(ublas::compressed_vector<double>(1'000'000)).size(), 1'000'000U);
    EXPECT_EQ(reloaded(ublas::matrix<double>(0, 1'000'000)).size2(), 1'000'000U);
}

TEST(CollectionSizes, TheStorageOfUblasKeepsItsLimit) {
    const auto read = decode<ublas::matrix<double>>(encode(std::tuple{1U, 1U, 1'000'000U})->bytes());
    EXPECT_NE(read.error().message().find("cannot be held"), std::string::npos);
}

TEST(CollectionSizes, ABoundedArrayRefusesMoreThanItsCapacity) {
    using Pair = ublas::bounded_vector<int, 2>;
    EXPECT_EQ(reloaded(Pair{ublas::scalar_vector<int>(2, 7)})(1), 7);
    const auto read = decode<Pair>(encode(std::vector{1, 2, 3})->bytes());
    EXPECT_NE(read.error().message().find("exceeds the capacity"), std::string::npos);
}

struct InheritingMatrix : ublas::mapped_matrix<double> {
    using mapped_matrix::mapped_matrix;
};
struct ResizingMatrix : ublas::matrix<double> {
    template <class Archive>
    void serialize(Archive& archive, unsigned /*version*/) {
        boost::serialization::collection_size_type rows{size1()};
        archive& rows;
        resize(rows, 1, false);
    }
};

TEST(CollectionSizes, OnlyASerializeOfUblasReadsDimensions) {
    expect_sparse_matrix_reads_back<InheritingMatrix>();
    EXPECT_FALSE(decode<ResizingMatrix>(encode(1'000'000U)->bytes()));
}

TEST(CollectionSizes, CapacitiesShareTheLimitOfElementsWithoutBytes) {
    using Sizes = std::vector<boost::serialization::collection_size_type>;
    EXPECT_TRUE(decode<Sizes>(encode(std::vector{40'000U})->bytes()));
    EXPECT_FALSE(decode<Sizes>(encode(std::vector{40'000U, 40'000U})->bytes()));
}

struct Identified {
    boost::uuids::uuid id{};
    int after = 0;
};
struct ShortId : boost::uuids::uuid {};
template <class Archive>
void serialize(Archive& archive, ShortId& id, unsigned /*version*/) {
    archive&* id.begin();
}

TEST(BoostUuids, AreAClassOfSixteenBytes) {
    const boost::uuids::uuid id{{1, 2, 255}};
    EXPECT_EQ(hex(encode(id)->bytes()), "0102ff00000000000000000000000000");
    EXPECT_EQ(stored(id), "ff200102ff00000000000000000000000000");
    EXPECT_TRUE(reloaded(Identified{id, 7}).id == id);
    EXPECT_EQ(detail::shape_of<Identified>(), "struct<id:class,after:i32>");
}

TEST(BoostUuids, ASerializeOfTheProgramWins) {
    EXPECT_EQ(stored(ShortId{}), "ff0200");
    EXPECT_EQ(detail::shape_of<ShortId>(), "class");
}

} // namespace
} // namespace muster::wire::library_types

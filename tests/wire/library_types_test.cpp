// SPDX-License-Identifier: Apache-2.0
// Containers with comparators, and types of Boost's libraries.
#include "hex.hpp"
#include "wire/archive_losses.hpp"

#include <gtest/gtest.h>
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
    const Container same = reloaded(value, constructed);
    EXPECT_EQ(same.size(), value.size());
    EXPECT_FALSE(losses.has_other_comparator());
    reloaded(std::vector<Container>{value});
    EXPECT_TRUE(losses.has_other_comparator());
}

TEST(SharedObjects, AreDuplicatedOnlyIfOneOfTheirPointersCanChangeThem) {
    const auto is_duplicated = [](const auto& pointers) {
        ArchiveLosses losses;
        reloaded(pointers);
        return losses.has_duplicated_object();
    };
    const auto object = std::make_shared<int>();
    const std::shared_ptr<const int> constant = object;
    EXPECT_TRUE(is_duplicated(std::pair{object, object}));
    EXPECT_TRUE(is_duplicated(std::pair{object, constant}));
    EXPECT_FALSE(is_duplicated(std::pair{constant, constant}));
}

TEST(Comparators, StayAsConstructedOrTheirLossIsNoted) {
    const Direction reversed{true};
    const Heap heap{reversed, {20, 10, 30}};
    EXPECT_EQ(reloaded(heap, Heap{reversed}).top(), 10);
    expect_kept_or_noted(heap, Heap{reversed});
    expect_kept_or_noted<std::set<int, Direction>>({{1, 2}, reversed}, {{9}, reversed});
    expect_kept_or_noted<std::multiset<int, Direction>>({{1, 1, 2}, reversed}, {{9}, reversed});
    expect_kept_or_noted<std::map<int, int, Direction>>({{{1, 0}, {2, 0}}, reversed}, {{{9, 0}}, reversed});
    expect_kept_or_noted<std::multimap<int, int, Direction>>({{{1, 0}, {1, 1}, {2, 0}}, reversed},
                                                             {{{9, 0}}, reversed});
    const Modulo ten{10};
    expect_kept_or_noted<std::unordered_set<int, Modulo, Modulo>>({{1, 2}, 4, ten, ten}, {{9}, 4, ten, ten});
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

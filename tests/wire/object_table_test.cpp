// SPDX-License-Identifier: Apache-2.0
/// The form of a state with an object table: when it is chosen, what it keeps, and damaged bytes.
#include "wire/object_table.hpp"

#include "base/split_mix64.hpp"
#include "hex.hpp"
#include "wire/state_encoder.hpp"
#include <boost/make_shared.hpp>
#include <boost/serialization/split_member.hpp>
#include <gtest/gtest.h>
#include <map>
#include <memory>
#include <muster/wire/detail/shape_of.ipp>
#include <set>
#include <string>
#include <vector>

namespace muster::wire::object_tables {
namespace {

constexpr ArchiveLimits limits{.depth_max = 256};
constexpr std::size_t mebibyte = std::size_t{1} << 20;

template <class T>
const Shape& shape_for() {
    static const Shape shape = Shape::parse(detail::shape_of<T>()).value();
    return shape;
}
template <class T>
result<EncodedState> encoded(const T& value, std::size_t tree_bytes_kept = mebibyte) {
    const auto encode = [](const void* state, PayloadSink& sink) {
        return Serializer<T>::encode(*static_cast<const T*>(state), sink, limits);
    };
    PayloadSink scratch;
    return encode_state(shape_for<T>(), {&value, encode, limits, tree_bytes_kept}, scratch);
}
template <class T>
bool gets_table(const T& value) {
    return has_object_table(shape_for<T>(), encoded(value).value().bytes);
}
template <class T>
result<T> loaded(std::string_view bytes) {
    ObjectTable table{bytes, limits}; // NOLINT(misc-const-correctness): the archive changes it
    if (!table.root()) return table.root().error();
    T value{};
    const auto done = Serializer<T>::decode(value, std::as_bytes(std::span{*table.root()}), limits);
    if (!done) return done.error();
    return value;
}
template <class T>
T reloaded(const T& value) {
    const EncodedState state = encoded(value).value();
    EXPECT_TRUE(has_object_table(shape_for<T>(), state.bytes));
    EXPECT_TRUE(state.links.value().firsts.empty());
    return loaded<T>(state.bytes).value();
}

struct Job {
    long id = 0;
    std::vector<std::shared_ptr<Job>> needs{};
};
using Jobs = std::vector<std::shared_ptr<Job>>;

/// Each job needs those just before it.
Jobs plan(long count, long needs) {
    Jobs jobs;
    for (long id = 0; id < count; ++id)
        jobs.push_back(std::make_shared<Job>(Job{id, {jobs.end() - std::min(id, needs), jobs.end()}}));
    return jobs;
}

TEST(ObjectTable, HoldsEachObjectOfADenseGraphOnce) {
    const Jobs jobs = reloaded(plan(200, 2));
    ASSERT_EQ(jobs.size(), 200U);
    for (std::size_t id = 2; id < jobs.size(); ++id) {
        EXPECT_EQ(jobs[id]->id, static_cast<long>(id));
        EXPECT_EQ(jobs[id]->needs, (Jobs{jobs[id - 2], jobs[id - 1]}));
    }
    EXPECT_LT(encoded(jobs).value().bytes.size(), 4000U);
    EXPECT_EQ(jobs.back().use_count(), 1);
}

TEST(ObjectTable, IsWrittenOnlyIfTheTreeFormExceedsAMebibyteAndIsManyTimesAsLarge) {
    using Texts = std::vector<std::shared_ptr<const std::string>>;
    const auto text = [](std::size_t bytes) { return std::make_shared<const std::string>(bytes, 'x'); };
    EXPECT_FALSE(gets_table(Texts(1000, text(1000))));
    EXPECT_TRUE(gets_table(Texts(1100, text(1000))));
    EXPECT_FALSE(gets_table(Texts(7, text(mebibyte))));
    EXPECT_TRUE(gets_table(Texts(10, text(mebibyte))));

    // Only the end shows that little of it is repeated.
    Texts late(1100, text(1000));
    late.push_back(text(mebibyte));
    PayloadSink tree;
    Serializer<Texts>::encode(late, tree).value();
    EXPECT_TRUE(encoded(late).value().bytes == tree.finish().text());
}

TEST(ObjectTable, ALargeTreeFormKeepsItsLinks) {
    using Texts = std::vector<std::shared_ptr<std::string>>;
    Texts late(1100, std::make_shared<std::string>(1000, 'x'));
    late.push_back(std::make_shared<std::string>(mebibyte, 'x'));
    EXPECT_EQ(encoded(late).value().links.value().firsts.size(), 1100U);
}

struct Even;
struct Odd {
    std::shared_ptr<Even> next;
};
struct Even {
    std::shared_ptr<Odd> next;
};
/// Returns the number of pairs, and ends them without a recursion.
long unwind(std::shared_ptr<Even> first) {
    long pairs = 0;
    for (; first; ++pairs) first = std::shared_ptr<Even>{first->next->next};
    return pairs;
}

TEST(ObjectTable, AChainOfAnyLengthNeedsNoStackEvenIfItsLoadFails) {
    constexpr long pairs = 30'000;
    std::shared_ptr<Even> first;
    for (long pair = 0; pair < pairs; ++pair)
        first = std::make_shared<Even>(Even{std::make_shared<Odd>(Odd{std::move(first)})});
    std::string bytes = encoded(first).value().bytes;
    unwind(std::move(first));
    EXPECT_EQ(unwind(loaded<std::shared_ptr<Even>>(bytes).value()), pairs);

    bytes.back() = 0; // the first object, which is the last entry, now points to itself
    EXPECT_EQ(loaded<std::shared_ptr<Even>>(bytes).error(), Errc::malformed);
}

struct ById {
    bool operator()(const auto& one, const auto& other) const { return one->id > other->id; }
};
struct Ranked {
    long id = 0;
    std::set<std::shared_ptr<const Ranked>, ById> below{};
};

TEST(ObjectTable, AnObjectIsCompleteBeforeAComparatorSeesIt) {
    Ranked top;
    for (; top.id < 50; ++top.id) top.below.insert(std::make_shared<const Ranked>(top));
    const Ranked read = reloaded(top);
    ASSERT_EQ(read.below.size(), 50U);
    for (const auto& ranked : read.below) EXPECT_EQ(std::ssize(ranked->below), ranked->id);
}

TEST(ObjectTable, ACycleIsRefused) {
    const Jobs jobs = plan(3, 2);
    jobs[0]->needs = {jobs[2]};
    EXPECT_EQ(encoded(jobs).error().subject, "a cycle of shared_ptrs");
    jobs[0]->needs.clear();
}

TEST(ObjectTable, ReportsPointersOfDifferentTypesToOneObject) {
    const Jobs jobs = plan(40, 2);
    EXPECT_FALSE(encoded(std::pair{jobs, std::shared_ptr<long>{jobs[0], &jobs[0]->id}}).value().links);
}

/// Keeps its value as bytes, which it decodes later.
struct Sealed {
    std::shared_ptr<long> value{};
    std::string bytes{};
    void save(auto& archive, unsigned /*version*/) const {
        PayloadSink sink;
        Serializer<std::shared_ptr<long>>::encode(value, sink).value();
        archive << std::string{sink.finish().text()};
    }
    void load(auto& archive, unsigned /*version*/) { archive >> bytes; }
    BOOST_SERIALIZATION_SPLIT_MEMBER()
};

TEST(ObjectTable, TakesNoPointerOfAValueThatASerializeEncodesByItself) {
    const auto read = reloaded(std::pair{plan(40, 2), Sealed{std::make_shared<long>(3)}});
    EXPECT_EQ(read.second.bytes, "\xff\x01\x06");
}

struct Sample {
    std::vector<std::shared_ptr<Job>> jobs;
    std::shared_ptr<const Job> last;
    std::shared_ptr<Job> none;
    std::vector<boost::shared_ptr<std::string>> notes;
};
constexpr std::string_view saved_sample =
    "fe6d75737465720124ff45040c0200020102020203020402050206020702080209020a020b020b0002020c020c0f0d000105"
    "0107020000010107010b0202010200020109010f02040202000201030109010f02060202010202040109010f020802020202"
    "03050109010f020a0202030204060109010f020c0202040205070109010f020e0202050206080109010f0210020206020709"
    "0109010f021202020702080a0109010f021402020802090b0109010f0216020209020a0c020401026869";

TEST(ObjectTable, IsAStoredFormat) {
    Sample sample{.jobs = plan(12, 2), .last = {}, .none = {}, .notes = {}};
    sample.last = sample.jobs.back();
    sample.notes.assign(2, boost::make_shared<std::string>("hi"));
    const std::string bytes = encoded(sample, 0).value().bytes;
    EXPECT_EQ(hex(std::as_bytes(std::span{bytes})), saved_sample);

    const std::vector<std::byte> saved = unhex(saved_sample);
    const Sample read = loaded<Sample>({reinterpret_cast<const char*>(saved.data()), saved.size()}).value();
    EXPECT_EQ(read.last, read.jobs.at(11));
    EXPECT_EQ(read.last->id, 11);
    EXPECT_EQ(read.last->needs, (Jobs{read.jobs[9], read.jobs[10]}));
    EXPECT_EQ(read.none, nullptr);
    EXPECT_EQ(read.notes.at(0), read.notes.at(1));
    EXPECT_EQ(*read.notes[0], "hi");
}

TEST(ObjectTable, AReaderOfTheTreeFormRefusesItAndItsReferences) {
    const std::string bytes = encoded(plan(40, 2)).value().bytes;
    Jobs jobs;
    EXPECT_EQ(Serializer<Jobs>::decode(jobs, std::as_bytes(std::span{bytes})).error(), Errc::malformed);
    EXPECT_EQ(Serializer<Jobs>::decode(jobs, unhex("ff010200")).error(), Errc::malformed);
}

/// Numbers the jobs by their first appearance, and lists the id and needs of each.
std::vector<long> structure_of(Jobs jobs) {
    std::vector<long> structure;
    std::map<const Job*, long> numbers;
    for (std::size_t at = 0; at < jobs.size(); ++at) {
        const std::shared_ptr<Job> job = jobs[at];
        const auto [entry, is_new] = numbers.emplace(job.get(), std::ssize(numbers));
        structure.push_back(job ? entry->second : -1);
        if (!job || !is_new) continue;
        structure.insert(structure.end(), {job->id, std::ssize(job->needs)});
        jobs.insert(jobs.end(), job->needs.begin(), job->needs.end());
    }
    return structure;
}

Jobs random_jobs(SplitMix64& random) {
    Jobs all = plan(16, 2);
    Jobs listed{all.back(), nullptr};
    for (int count = 0; count < 20; ++count) {
        auto job = std::make_shared<Job>(Job{static_cast<long>(random() % 3)});
        for (auto needs = random() % 4; needs > 0; --needs) job->needs.push_back(all[random() % all.size()]);
        all.push_back(job);
        if (random() % 2 == 0) listed.insert(listed.begin(), job);
    }
    return listed;
}

TEST(ObjectTable, KeepsTheStructureOfRandomGraphs) {
    SplitMix64 random{1};
    for (int round = 0; round < 200; ++round) {
        const Jobs jobs = random_jobs(random);
        const std::string bytes = encoded(jobs, 0).value().bytes;
        const Jobs read = loaded<Jobs>(bytes).value();
        ASSERT_EQ(structure_of(read), structure_of(jobs)) << round;
        ASSERT_EQ(encoded(read, 0).value().bytes, bytes) << round;
    }
}

TEST(ObjectTable, DamagedBytesAreRefusedOrGiveAGraphWithoutACycle) {
    SplitMix64 random{2};
    const std::string whole = encoded(random_jobs(random), 0).value().bytes;
    std::map<bool, int> outcomes;
    for (int round = 0; round < 3000; ++round) {
        std::string bytes = whole;
        for (auto damage = 1 + random() % 2; damage > 0; --damage) {
            const std::size_t at = object_table_marker.size() + random() % (bytes.size() - 16);
            const auto byte = static_cast<char>(random() % (round % 2 == 0 ? 256 : 32));
            round % 10 == 0 ? bytes.insert(at, 1, byte) : bytes.replace(at, 1, 1, byte);
        }
        const result<Jobs> read = loaded<Jobs>(bytes);
        ++outcomes[read.has_value()];
        if (read)
            ASSERT_TRUE(encoded(*read, 0)) << round;
        else
            ASSERT_EQ(read.error(), Errc::malformed) << round;
        ASSERT_FALSE(loaded<Jobs>(whole.substr(0, random() % whole.size()))) << round;
    }
    EXPECT_GT(outcomes[true], 100);
    EXPECT_GT(outcomes[false], 100);
}

TEST(ObjectTable, BytesCannotNestAnObjectForEachOfManyTypes) {
    constexpr std::uint64_t count = 100'000;
    const auto text = [](const auto& value) { return std::string{encode(value).value().text()}; };
    const auto sized = [&](const std::string& bytes) { return text(bytes.size()) + bytes; };
    const auto reference = [&](std::uint64_t number) { return '\2' + text(number); };
    std::string bytes =
        std::string{object_table_marker} + sized('\xff' + reference(count - 1)) + '\1' + text(count);
    for (std::uint64_t number = 0; number < count; ++number) {
        const std::string fields = '\1' + (number == 0 ? std::string(1, '\0') : reference(number - 1));
        bytes += text(number) + text(number) + sized('\1' + text(2 * fields.size() + 1) + fields);
    }
    EXPECT_NE(loaded<std::shared_ptr<Even>>(bytes).error().advice.find("too deeply"), std::string::npos);
}

} // namespace
} // namespace muster::wire::object_tables

// SPDX-License-Identifier: Apache-2.0
/// Simulated clusters prune the rows of a real PostgreSQL.
#include "postgres_site.hpp"

#include "blocking_store.hpp"
#include <muster/sim/world/entity_kit.hpp>

namespace muster::store::test {
namespace {

/// Replies with the number of marks that its key had.
struct Mark {
    static constexpr auto manifest = "mark";
    using Reply = std::uint64_t;
    bool erases = false;
};
/// Each number is a type.
template <int number>
struct Slate : DurableActor<Slate<number>, Mark> {
    std::uint64_t on(Mark mark) {
        if (mark.erases) this->erase();
        return state++;
    }
    std::uint64_t state = 0;
};

class PostgresSweeping : public testing::Test {
protected:
    PostgresSweeping() {
        kit.start<Slate<0>>({.name = "slates", .count = 4, .store = store});
        mark("old").value();
    }
    result<std::uint64_t> mark(const std::string& key, bool erases = false) {
        return kit.ask<Slate<0>>(key, Mark{erases});
    }
    std::string unused_row_count() {
        return site.sql("SELECT count(*) FROM muster_entities "
                        "WHERE state IS NULL AND substr(type, 1, 7) <> 'muster.'");
    }

    PostgresSite site;
    const std::shared_ptr<BlockingStore> store = std::make_shared<BlockingStore>(site.open());
    sim::EntityKit kit{{.nodes = 1}};
};

TEST_F(PostgresSweeping, OneSlowLapServesAllTypesAndAnErasedKeyDoesNotWaitForIt) {
    kit.start<Slate<1>>({.name = "others", .count = 4, .store = store});
    site.sql(R"(
        INSERT INTO muster_entities (cluster, data_center, type, key, fence, version, state)
        SELECT cluster, data_center, type, n::text::bytea, fence, version, state
        FROM muster_entities, generate_series(1, 2500) n WHERE key = 'old';
        INSERT INTO muster_entities (cluster, data_center, type, key, fence, version)
        SELECT cluster, data_center, name, 'z', substr(fence, 1, 8) || decode(repeat('00', 24), 'hex'), 1
        FROM muster_entities, unnest(ARRAY['slates', 'others']::bytea[]) name WHERE key = 'old')");
    store->listed_rows = 0;
    kit.advance(7s);
    ASSERT_TRUE(mark("y") && mark("y", true));
    kit.advance(1s);
    EXPECT_EQ(unused_row_count(), "2");
    kit.advance(42s);
    EXPECT_EQ(unused_row_count(), "0");
    EXPECT_LT(store->listed_rows, 2600U);
}

/// The parameter is the shard count of the second cluster.
class PostgresBesideAnIdleCluster : public PostgresSweeping,
                                    public testing::WithParamInterface<std::size_t> {};
INSTANTIATE_TEST_SUITE_P(, PostgresBesideAnIdleCluster, testing::Values(4, 7));

TEST_P(PostgresBesideAnIdleCluster, TheFirstCreatesKeysAndLosesItsRowsOnlyAfterItHasStopped) {
    sim::EntityKit second{{.seed = 99, .nodes = 1}};
    second.advance(kit.world().elapsed());
    second.start<Slate<0>>(
        {.name = "slates", .count = GetParam(), .store = std::make_shared<BlockingStore>(site.open())});
    for (int number = 0; number < 70; ++number) {
        const std::string key = std::to_string(number);
        ASSERT_TRUE(mark(key) && mark(key, true)) << key;
        second.advance(1s);
        kit.advance(1s);
    }
    ASSERT_TRUE(mark("last", true));
    kit.world().crash(0);
    EXPECT_NE(unused_row_count(), "0");
    second.advance(1min);
    EXPECT_EQ(unused_row_count(), "0");
}

} // namespace
} // namespace muster::store::test

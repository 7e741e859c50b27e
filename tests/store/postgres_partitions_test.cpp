// SPDX-License-Identifier: Apache-2.0
/// Tables that an administrator has divided, by partitions or by inheritance.
#include "postgres_site.hpp"

#include "queue_calls.hpp"
#include <fmt/format.h>

namespace muster::store::test {
namespace {

class DividedTables : public testing::Test {
protected:
    /// Each table gets rows. No store stays connected.
    DividedTables() {
        const auto store = site.open();
        claim_keys(*store, 1, 40);
        for (int key = 0; key < 40; ++key) {
            const std::string verdict = commit_checked(
                *store, owner(1, std::to_string(key)), 1,
                {.changes = {.state = "kept", .reminders = {due_row("r", 10), due_row(reply_name("x"), 99)}},
                 .shape = 7,
                 .archived_replies = {reply_name("x")}});
            EXPECT_EQ(verdict, "applied");
        }
    }

    void partition(const std::string& table) {
        site.sql(fmt::format(R"(
            SET ROLE muster; ALTER TABLE {0} RENAME TO undivided;
            CREATE TABLE {0} (LIKE undivided INCLUDING ALL) PARTITION BY HASH (key);
            CREATE TABLE {0}_0 PARTITION OF {0} FOR VALUES WITH (MODULUS 2, REMAINDER 0);
            CREATE TABLE {0}_1 PARTITION OF {0} FOR VALUES WITH (MODULUS 2, REMAINDER 1);
            INSERT INTO {0} TABLE undivided; DROP TABLE undivided)",
                             table));
    }
    void inherit(const std::string& table) {
        site.sql(fmt::format(R"(
            SET ROLE muster; CREATE TABLE {0}_0 () INHERITS ({0}); CREATE TABLE "{0} 1" () INHERITS ({0}_0);
            WITH moved AS (DELETE FROM ONLY {0} WHERE key < '2' RETURNING *)
            INSERT INTO "{0} 1" TABLE moved)",
                             table));
    }
    /// The rows, indexes, options and owners of all tables.
    std::string everything() {
        return site.sql(R"(
            SELECT string_agg(line, E'\n' ORDER BY line) FROM (
                SELECT e::text FROM muster_entities e UNION ALL SELECT r::text FROM muster_reminders r
                UNION ALL SELECT r::text FROM muster_replies r
                UNION ALL SELECT indexdef FROM pg_indexes WHERE schemaname = 'public'
                UNION ALL SELECT (relname, relkind, relowner, reloptions)::text FROM pg_class
                    WHERE relnamespace = 'public'::regnamespace) lines (line))");
    }
    void expect_refusal_until_the_script_has_run(const std::string& table, const std::string& before) {
        const auto node = site.open();
        EXPECT_THAT(load_now(*node, owner(1, "1")), FailsWith(Errc::io, table));
        EXPECT_THAT(load_now(*node, owner(1, "1")), FailsWith(Errc::io, "muster store-sql"));
        site.sql("GRANT SELECT ON " + table + " TO pg_monitor");
        site.sql(postgres_setup_script("muster"));
        EXPECT_EQ(everything(), before);
        EXPECT_EQ(site.sql("SELECT has_table_privilege('pg_monitor', '" + table + "', 'SELECT')"), "t");
        EXPECT_EQ(entity_row(*node, owner(1, "1")), "v1:kept shape 7, 0 sends, archive");
        EXPECT_EQ(due_keys(*node, 10, 20, 100).size(), 40U);
    }

    PostgresSite site;
};

TEST_F(DividedTables, PruningDeletesOnlyItsOwnRowsFromPartitionedEntities) {
    const auto store = site.open();
    site.sql("DELETE FROM muster_reminders; DELETE FROM muster_replies");
    for (int key = 0; key < 40; key += 4) erase_now(*store, owner(1, std::to_string(key)), 2).value();
    partition("muster_entities");
    site.sql(postgres_setup_script("muster"));
    ASSERT_EQ(site.sql("SELECT relkind FROM pg_class WHERE relname = 'muster_entities'"), "p");

    const auto node = site.open();
    EXPECT_EQ(prune_now(*node, unused_rows(*node)).deleted_rows, 10U);
    EXPECT_EQ(site.sql("SELECT (count(*), count(state))::text FROM muster_entities WHERE type = 'accounts'"),
              "(30,30)");
}

TEST_F(DividedTables, PartitionedRemindersOrRepliesAreRefusedUntilTheScriptMakesThemPlain) {
    const std::string before = everything();
    for (const char* table : {"muster_replies", "muster_reminders"}) {
        site.sql("UPDATE muster_reminders SET wake_at = due");
        partition(table);
        expect_refusal_until_the_script_has_run(table, before);
    }
}

TEST_F(DividedTables, ATableWithChildrenIsRefusedUntilTheScriptMakesItPlain) {
    const std::string before = everything();
    for (const char* table : {"muster_entities", "muster_replies", "muster_reminders"}) {
        site.sql("UPDATE muster_reminders SET wake_at = due");
        inherit(table);
        expect_refusal_until_the_script_has_run(table, before);
    }
}

TEST_F(DividedTables, AllCanBeMadePlainAtOnceAlsoBesidePartitionedEntities) {
    partition("muster_entities");
    const std::string before = everything();
    partition("muster_reminders");
    inherit("muster_replies");
    expect_refusal_until_the_script_has_run("muster_reminders", before);
}

TEST_F(DividedTables, TheScriptChangesNothingIfTwoRowsHaveOneKey) {
    inherit("muster_reminders");
    site.sql("INSERT INTO muster_reminders_0 SELECT * FROM muster_reminders LIMIT 1");
    const std::string before = everything();
    EXPECT_THAT([this] { site.sql(postgres_setup_script("muster")); },
                testing::ThrowsMessage<std::runtime_error>(testing::HasSubstr("duplicate key")));
    EXPECT_EQ(everything(), before);
}

TEST_F(DividedTables, ATableWhoseChildrenAreGoneIsPlain) {
    site.sql("CREATE TABLE child () INHERITS (muster_reminders); DROP TABLE child");
    EXPECT_THAT(load_now(*site.open(), owner(1)), Succeeds());
}

TEST_F(DividedTables, ARunningStoreNoticesThem) {
    const auto node = site.open();
    ASSERT_THAT(load_now(*node, owner(1)), Succeeds());
    partition("muster_reminders");
    eventually([&] { return !load_now(*node, owner(1)); });
    EXPECT_THAT(load_now(*node, owner(1)), FailsWith(Errc::io, "muster_reminders"));
}

} // namespace
} // namespace muster::store::test

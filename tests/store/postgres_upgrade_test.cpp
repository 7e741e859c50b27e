// SPDX-License-Identifier: Apache-2.0
/// A database of 0.5.0 gains the parts that it lacks, or is refused.
#include "postgres_site.hpp"

#include "entities/sql/postgres_setup.hpp"
#include "queue_calls.hpp"

namespace muster::store::test {
namespace {

class PostgresUpgrade : public testing::Test {
protected:
    PostgresUpgrade() {
        site.sql(std::string{"SET ROLE muster;"} + postgres_tables + R"(
            CREATE PROCEDURE muster_apply_1() LANGUAGE sql AS '';
            INSERT INTO muster_entities (cluster, data_center, type, key, fence, version, state)
            VALUES ('shop', 'eu', 'accounts', 'alice', '', 1, 'kept');
            INSERT INTO muster_reminders
            SELECT 'shop', 'eu', 'accounts', 'alice',
                decode('ff', 'hex') || ('send' || repeat('a', 16) || '0000000' || n)::bytea, '', 1, 0, 30, 'm'
            FROM generate_series(1, 2) n)");
        site.sql("REVOKE CREATE ON SCHEMA public FROM muster");
    }
    void allow_upgrade() { site.sql("GRANT CREATE ON SCHEMA public TO muster"); }

    PostgresSite site;
};

const auto needs_the_script = FailsWith(Errc::permission_denied, "muster store-sql");

TEST_F(PostgresUpgrade, AUserWhoMayNotChangeTheSchemaIsRefusedUntilTheScriptHasRun) {
    const auto node = site.open();
    EXPECT_THAT(load_now(*node, owner(1)), needs_the_script);
    site.sql(postgres_setup_script("muster"));
    EXPECT_EQ(entity_row(*node, owner(1)), "v1:kept shape 0, 2 sends");
}

TEST_F(PostgresUpgrade, AUserWhoDoesNotOwnTheTablesAddsNoPart) {
    allow_upgrade();
    site.sql("ALTER TABLE muster_entities OWNER TO postgres; GRANT ALL ON muster_entities TO muster");
    EXPECT_THAT(load_now(*site.open(), owner(1)), needs_the_script);
    EXPECT_EQ(site.sql("SELECT (to_regclass('muster_replies'), to_regproc('muster_apply_3'))::text"), "(,)");
}

TEST_F(PostgresUpgrade, NodesThatStartTogetherRewriteNoRowAndNoProcedure) {
    const char* const released = R"(
        SELECT (s, pg_relation_filenode('muster_entities'), (
            SELECT xmin FROM pg_proc WHERE proname = 'muster_apply_1'))::text FROM muster_schema s)";
    const std::string before = site.sql(released);
    allow_upgrade();
    const std::array nodes{site.open(), site.open(), site.open()};
    for (const auto& node : nodes) start_load(*node, owner(1));
    for (const auto& node : nodes) EXPECT_EQ(entity_row(*node, owner(1)), "v1:kept shape 0, 2 sends");
    EXPECT_EQ(site.sql(released), before);
}

TEST_F(PostgresUpgrade, WaitsForADumpWhileOtherSessionsGoOn) {
    allow_upgrade();
    Administrator dump;
    dump.sql("BEGIN; LOCK TABLE muster_entities IN ACCESS SHARE MODE");
    const auto node = site.open_with({.call = 1s});
    eventually([&] { return entity_row(*node, owner(1)).find("pg_dump") != std::string::npos; });
    site.sql("UPDATE muster_entities SET version = 2, state = 'x'");
    dump.sql("COMMIT");
    eventually([&] { return entity_row(*node, owner(1)) == "v2:x shape 0, 2 sends"; });
}

TEST_F(PostgresUpgrade, SetsTheOptionsForAQueueAndCompressesWithLz4) {
    allow_upgrade();
    const auto node = site.open();
    load_now(*node, owner(1)).value();
    save_now(*node, owner(1), 2, std::string(100'000, 's')).value();
    EXPECT_EQ(site.sql("SELECT string_agg(relname, ' ' ORDER BY relname) FROM pg_class "
                       "WHERE reloptions::text LIKE '%autovacuum_vacuum_scale_factor%'"),
              "muster_entities muster_reminders muster_replies");
    EXPECT_EQ(site.sql("SELECT pg_column_compression(state) FROM muster_entities WHERE key = 'alice'"),
              "lz4");
}

TEST_F(PostgresUpgrade, AUserWhoMayNotAddThePollProcedureIsRefused) {
    site.sql(postgres_setup_script("muster") + "DROP PROCEDURE muster_poll_4");
    EXPECT_THAT(load_now(*site.open(), owner(1)), needs_the_script);
}

TEST_F(PostgresUpgrade, ARunningStoreCreatesThePollProcedureAgainAndNamesALostGrant) {
    allow_upgrade();
    const auto node = site.open();
    ASSERT_EQ(taken_rows(*node, {{30}, {40}, {30}, 10}), "alice/a1");
    site.sql("DROP PROCEDURE muster_poll_4");
    EXPECT_EQ(taken_rows(*node, {{40}, {50}, {40}, 10}), "alice/a1");
    site.sql("REVOKE EXECUTE ON PROCEDURE muster_poll_4 FROM PUBLIC, muster");
    EXPECT_THAT(taken_rows(*node, {{50}, {60}, {50}, 10}), testing::HasSubstr("muster store-sql"));
}

TEST(PostgresServer, ReportsItsClockAndEachNewConnectionBeforeACallCompletes) {
    PostgresSite site;
    const auto store = site.open();
    ASSERT_THAT(load_now(*store, owner(1)), Succeeds());
    const auto reconnects = store->database_reconnects();
    EXPECT_EQ(reconnects->load(), 0U);
    const std::string clock = site.sql("SELECT (extract(epoch FROM now()) * 1000)::bigint");
    EXPECT_LT(std::abs(store->database_clock().value().ms - std::stoll(clock)), 60'000);

    site.sql("SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE usename = 'muster'");
    eventually(
        [&] { return site.sql("SELECT count(*) FROM pg_stat_activity WHERE usename = 'muster'") == "0"; });
    ASSERT_THAT(load_now(*store, owner(1)), Succeeds());
    EXPECT_EQ(reconnects->load(), 1U);
}

TEST(PostgresSetupScript, SufficesInASchemaOfTheAdministratorAndMayRunTwice) {
    PostgresSite site;
    site.sql("DROP SCHEMA IF EXISTS \"my app\" CASCADE; CREATE SCHEMA \"my app\";"
             "ALTER ROLE muster SET search_path = \"my app\"");
    const std::string script = "SET search_path = \"my app\";" + postgres_setup_script("muster");
    site.sql(script);
    site.sql("REVOKE EXECUTE ON ALL ROUTINES IN SCHEMA \"my app\" FROM PUBLIC, muster;" + script);
    const auto store = site.open();
    EXPECT_EQ(entity_row(*store, owner(1)), "v0 shape 0, 0 sends");
    EXPECT_EQ(commit_checked(*store, owner(1), 1, {.erased_reply = ""}), "applied");
    EXPECT_EQ(taken_rows(*store, {.count_max = 1}), "");
    site.sql("DROP SCHEMA \"my app\" CASCADE");
}

TEST(PostgresSetupScript, TakesAnyNameOfAUserAsAName) {
    PostgresSite site;
    const std::string user = R"(a"b'c\ $setup$ %s)";
    const std::string quoted = R"("a""b'c\ $setup$ %s")";
    site.sql("CREATE ROLE " + quoted);
    site.sql(postgres_setup_script(user));
    EXPECT_EQ(site.sql("SET ROLE " + quoted + "; SELECT count(*) FROM muster_replies"), "0");
    site.sql("DROP OWNED BY " + quoted + "; DROP ROLE " + quoted);
}

} // namespace
} // namespace muster::store::test

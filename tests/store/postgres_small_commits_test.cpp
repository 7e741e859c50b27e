// SPDX-License-Identifier: Apache-2.0
/// The commits that run as prepared statements. The contract tests have their results; these have the faults.
#include "postgres_site.hpp"

#include "queue_calls.hpp"
#include <fmt/format.h>

namespace muster::store::test {
namespace {

#ifdef LIBPQ_HAS_PIPELINING
constexpr const char* prepared_way = "prepared";
#else
constexpr const char* prepared_way = "procedure";
#endif

/// Alice has the sends a1 and a2, and bob a row. A trigger records how each later commit has run.
class PostgresSmallCommits : public testing::Test {
protected:
    PostgresSmallCommits() {
        for (const char* key : {"alice", "bob"}) load_now(*other, owner(1, key)).value();
        add_sends(*other, {send_to("alice", send_name('a', 1)), send_to("alice", send_name('a', 2))});
        site.sql(R"(
            SET ROLE muster;
            CREATE TABLE commits (n serial, way text, settings text);
            CREATE FUNCTION settings() RETURNS text LANGUAGE sql AS $$
                SELECT string_agg(current_setting(name), ' ') FROM unnest(ARRAY['lock_timeout', 'jit',
                    'enable_seqscan', 'enable_sort', 'plan_cache_mode', 'client_min_messages',
                    'synchronous_commit']) name $$;
            CREATE FUNCTION record() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
                INSERT INTO commits (way, settings) VALUES (
                    CASE WHEN current_query() LIKE 'CALL%' THEN 'procedure' ELSE 'prepared' END, settings());
                RETURN new;
            END $$;
            CREATE TRIGGER record AFTER UPDATE ON muster_entities FOR EACH ROW
                WHEN (new.version <> old.version) EXECUTE FUNCTION record())");
    }
    ~PostgresSmallCommits() override { command("repair"); }

    /// Consumes a send, and sends one to carol.
    static CheckedTurnChanges payment(int nth) {
        return {.changes = {"paid", false, {send_to("carol", send_name('c', nth))}},
                .consumed_sends = {send_name('a', nth)}};
    }
    std::string ways() { return site.sql("SELECT string_agg(way, ' ' ORDER BY n) FROM commits"); }
    std::string sends() {
        return waiting_names(*other, all_waiting) + " | " + waiting_names(*other, all_waiting, "carol");
    }
    /// The first transaction that sends ends its own session at the commit.
    void terminate_at_first_commit() {
        site.sql(R"(
            SET ROLE muster;
            CREATE SEQUENCE attempts;
            CREATE FUNCTION terminate() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
                IF nextval('attempts') = 1 THEN
                    PERFORM pg_terminate_backend(pg_backend_pid()), pg_sleep(60);
                END IF;
                RETURN new;
            END $$;
            CREATE CONSTRAINT TRIGGER terminate AFTER INSERT ON muster_reminders INITIALLY DEFERRED
                FOR EACH ROW EXECUTE FUNCTION terminate())");
    }

    PostgresSite site;
    std::shared_ptr<EntityStore> other = site.open();
    std::shared_ptr<EntityStore> store = site.open();
};
using PostgresSmallCommitsAsRoot = PostgresSmallCommits;

TEST_F(PostgresSmallCommits, NeedNoProcedureAndNoRightToCreate) {
    site.sql("REVOKE CREATE ON SCHEMA public FROM muster");
    EXPECT_EQ(commit_checked(*store, owner(1), 1, {.changes = {"x"}}), "applied");
    EXPECT_EQ(commit_checked(*store, owner(1), 2, payment(1)), "applied");
    EXPECT_EQ(ways(), fmt::format("{0} {0}", prepared_way));
    EXPECT_EQ(sends(), "a2 | c1");
    EXPECT_EQ(state_of(*other, owner(1)), "2:paid");
}

TEST_F(PostgresSmallCommits, ThatNeedMoreThanOneWriteUseTheProcedure) {
    EXPECT_THAT(save_now(*store, owner(1), 1, std::string(7000, 's')), Succeeds());
    EXPECT_THAT(save_now(*store, owner(1), 2, std::string(7400, 's')), Succeeds());
    EXPECT_EQ(ways(), fmt::format("{} procedure", prepared_way));
}

/// The front passes the server's process id on, and forwards in cleartext.
TEST_F(PostgresSmallCommits, UseTheProcedureWhereHalfOfAPipelineCouldArrive) {
    std::uint64_t version = 0;
    for (const char* url : {"tls-front-url", "admin-url"})
        EXPECT_THAT(save_now(*open_at(command(url)), owner(1), ++version, "x"), Succeeds()) << url;
    EXPECT_EQ(ways(), "procedure procedure");
}

TEST_F(PostgresSmallCommits, LeaveNothingInTheSessionsOfPgBouncer) {
    const std::string url = command("bouncer-url");
    const auto pooled = open_at(url);
    for (int nth = 1; nth <= 2; ++nth)
        EXPECT_EQ(commit_checked(*pooled, owner(1), nth, payment(nth)), "applied");
    EXPECT_EQ(ways(), "procedure procedure");
    EXPECT_EQ(sends(), " | c1 c2");
    // The pooler of the tests discards a session's state itself, which others do not.
    PostgresConnection connection{patient.silence};
    ASSERT_EQ(connection.open(url), std::nullopt);
    EXPECT_FALSE(connection.can_execute({}));
}

TEST_F(PostgresSmallCommits, HaveTheSettingsOfTheProcedureAndOtherQueriesDoNot) {
    site.sql(R"(
        ALTER ROLE muster SET lock_timeout = '7s';
        ALTER ROLE muster SET synchronous_commit = off;
        SET ROLE muster;
        CREATE FUNCTION look() RETURNS boolean LANGUAGE sql AS $$
            INSERT INTO commits (way, settings) VALUES ('query', settings()) RETURNING true $$;
        ALTER TABLE muster_entities ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
        CREATE POLICY look ON muster_entities
            USING (CASE WHEN current_query() LIKE '%WITH stop AS%' THEN look() ELSE true END))");
    for (std::uint64_t version = 1; version <= 2; ++version) {
        ASSERT_THAT(save_now(*store, owner(1), version, "x"), Succeeds());
        Later<StateShapePage> count;
        store->count_state_shapes(accounts(), "", count.done());
        ASSERT_THAT(count.get(), Succeeds());
    }
    const auto settings_of = [this](const char* way) {
        return site.sql(
            fmt::format("SELECT string_agg(DISTINCT settings, ', ') FROM commits WHERE way = '{}'", way));
    };
    EXPECT_EQ(settings_of(prepared_way), "5ms off off off force_generic_plan warning on");
    EXPECT_EQ(settings_of("query"), "7s on on on auto notice off");
}

TEST_F(PostgresSmallCommits, KeepRemoteApply) {
    site.sql("ALTER ROLE muster SET synchronous_commit = remote_apply");
    ASSERT_THAT(save_now(*store, owner(1), 1, "x"), Succeeds());
    EXPECT_THAT(site.sql("SELECT settings FROM commits"), testing::EndsWith("remote_apply"));
}

TEST_F(PostgresSmallCommits, ChangeNothingIfTheyAreFencedRefusedOrRepeated) {
    EXPECT_EQ(commit_checked(*store, owner(1), 1, payment(2)), "sends changed");
    ASSERT_EQ(commit_checked(*store, owner(1), 1, payment(1)), "applied");
    ASSERT_EQ(taken_rows(*other, {{30}, {40}, {30}, 10}), "alice/a2 carol/c1");
    EXPECT_EQ(commit_checked(*store, owner(1), 1, payment(2)), "applied");
    CheckedTurnChanges ahead = payment(2);
    ahead.base_version = 2;
    EXPECT_EQ(commit_checked(*store, owner(1), 3, ahead), "row behind");
    load_now(*other, owner(2)).value();
    EXPECT_EQ(commit_checked(*store, owner(1), 2, payment(2)), "error: fenced");
    EXPECT_THAT(save_now(*store, owner(1), 2, "x"), IsFenced());
    EXPECT_EQ(ways(), prepared_way);
    EXPECT_EQ(sends(), "a2 | c1");
    EXPECT_EQ(taken_rows(*other, {{39}, {40}, {39}, 10}), "") << "a2 was woken";
}

TEST_F(PostgresSmallCommits, ShareATransactionUpToAFencedCall) {
    claim_keys(*other, 1, 4);
    load_now(*other, owner(2, "2")).value();
    HeldStore held{site.location()};
    held.hold();
    std::vector<Later<void>> commits(4);
    for (int key = 0; key < 4; ++key)
        commits[key] = start_commit(*held.store, owner(1, std::to_string(key)), 7,
                                    {"x", false, {send_to("carol", send_name('c', key))}});
    held.release();
    for (const int key : {0, 1, 3}) EXPECT_THAT(commits[key].get(), Succeeds());
    EXPECT_THAT(commits[2].get(), IsFenced());
    EXPECT_EQ(ways(), fmt::format("{0} {0} procedure", prepared_way));
    EXPECT_EQ(site.sql("SELECT count(DISTINCT xmin::text) FROM muster_entities WHERE key IN ('0', '1')"),
              "1");
    EXPECT_EQ(sends(), "a1 a2 | c0 c1 c3");
}

TEST_F(PostgresSmallCommits, WakeTheSendThatIsParkedBehindTheConsumedOne) {
    ASSERT_EQ(taken_keys(*other, 30, 1000), "alice");
    ASSERT_EQ(commit_checked(*store, owner(1), 1, {.consumed_sends = {send_name('a', 1)}}), "applied");
    EXPECT_EQ(ways(), prepared_way);
    EXPECT_EQ(taken_rows(*other, {.count_max = 9}), "alice/a2");
}

TEST_F(PostgresSmallCommits, WaitForNoLockedRowOrTableAndCommitOnceAfterwards) {
    const std::array locks{"SELECT FROM muster_entities WHERE key = 'alice' FOR UPDATE",
                           "SELECT FROM muster_reminders FOR KEY SHARE",
                           "LOCK TABLE muster_reminders IN SHARE MODE"};
    add_sends(*other, {send_to("alice", send_name('a', 3))});
    for (int nth = 1; nth <= 3; ++nth) {
        const auto node = site.open();
        ASSERT_THAT(save_now(*node, owner(1, "bob"), nth, "x"), Succeeds());
        Administrator locker;
        locker.sql(std::string{"BEGIN;"} + locks.at(nth - 1));
        const auto commit = start_checked(*node, owner(1), nth, payment(nth));
        // The second one begins after an attempt at the commit has ended.
        for (int load = 0; load < 2; ++load) EXPECT_THAT(load_now(*node, owner(1, "bob")), Succeeds());
        EXPECT_FALSE(commit.is_ready());
        EXPECT_EQ(state_of(*site.open(), owner(1, "bob")), fmt::format("{}:x", nth));
        EXPECT_EQ(site.sql("SELECT version FROM muster_entities WHERE key = 'alice'"),
                  std::to_string(nth - 1));
        locker.sql("COMMIT");
        EXPECT_EQ(verdict_of(commit), "applied");
        EXPECT_EQ(node->database_reconnects()->load(), 0U);
    }
    EXPECT_EQ(sends(), " | c1 c2 c3");
}

TEST_F(PostgresSmallCommits, AreNotAcknowledgedIfTheCommitItselfFails) {
    load_now(*other, owner(1, "bad")).value();
    site.add_trigger("CONSTRAINT TRIGGER luck AFTER UPDATE ON muster_entities INITIALLY DEFERRED");
    EXPECT_THAT(save_now(*store, owner(1, "bad"), 1, "x"), FailsWith(Errc::io, "no such luck"));
    EXPECT_EQ(ways(), "");
}

TEST_F(PostgresSmallCommits, AreRepeatedIfTheSessionEndsBeforeTheCommit) {
    terminate_at_first_commit();
    EXPECT_EQ(commit_checked(*store, owner(1), 1, payment(1)), "applied");
    EXPECT_EQ(site.sql("SELECT last_value FROM attempts"), "2");
    EXPECT_EQ(sends(), "a2 | c1");
    std::uint64_t version = 1;
    eventually([&] { return save_now(*store, owner(1), ++version, "x") && ways().ends_with(prepared_way); });
}

TEST_F(PostgresSmallCommitsAsRoot, SucceedOnceIfTheReplyIsLostAndTheKeyMoves) {
    const auto hasty = site.open_with({.call = patient.call, .silence = 1s});
    ASSERT_EQ(commit_checked(*hasty, owner(1), 1, payment(1)), "applied");
    command("cut-off-replies");
    const auto commit = start_checked(*hasty, owner(1), 2, payment(2));
    eventually([&] { return ways() == fmt::format("{0} {0}", prepared_way); });
    EXPECT_EQ(state_of(*open_at(command("admin-url")), owner(2)), "2:paid");
    command("repair");
    EXPECT_EQ(verdict_of(commit), "applied");
    EXPECT_EQ(sends(), " | c1 c2");
}

} // namespace
} // namespace muster::store::test

// SPDX-License-Identifier: Apache-2.0
/// What the queue calls cost in PostgreSQL, and how they run beside other sessions.
#include "postgres_site.hpp"

#include "queue_calls.hpp"
#include <fmt/format.h>

namespace muster::store::test {
namespace {

class PostgresQueues : public testing::Test {
protected:
    PostgresQueues() {
        load_now(*store, owner(1)).value();
        site.sql("ALTER TABLE muster_reminders SET (autovacuum_enabled = false)");
    }

    /// Makes each kind of call but the count, for a few rows of alice.
    void use_queues() {
        const int nth = static_cast<int>(++version);
        const std::string id = std::to_string(nth);
        add_sends(*store, {send_to("alice", send_name('a', nth)), send_to("alice", send_name('c', nth))});
        EXPECT_THAT(entity_row(*store, owner(1)), testing::HasSubstr("sends"));
        EXPECT_THAT(
            waiting_names(*store, {{WallTime{1'000'000}, {}, 5}, {"", 5, 2}, {{send_name('b', 7), 2}}}),
            testing::HasSubstr("c" + id));
        EXPECT_EQ(taken_keys(*store, 30, 40), "alice alice");
        EXPECT_THAT(upcoming_pages(*store, 40), testing::ElementsAre(testing::SizeIs(2)));
        EXPECT_EQ(overdue_types(*store, 40), "accounts@40");
        EXPECT_EQ(
            commit_checked(
                *store, owner(1), version,
                {.changes = {"x",
                             false,
                             {due_row(reply_name(id), 99), {.name = "r"}, {.name = send_name('c', nth)}}},
                 .consumed_sends = {send_name('a', nth)},
                 .archived_replies = {reply_name(id)}}),
            "applied");
        EXPECT_EQ(recent_replies(*store), "");
        EXPECT_NE(archived_replies(*store, {id}), "");
        EXPECT_THAT(remind(*store, owner(1), "r", version, 500), Succeeds());
        EXPECT_THAT(release_now(*store, owner(1)), Succeeds());
    }

    /// So many sends of the sender b, reminders and archived replies of alice, and reminders of other keys.
    void add_backlog(int rows) {
        site.sql(fmt::format(R"(
            INSERT INTO muster_reminders SELECT 'shop', 'eu', 'accounts', key, name, '', 1, due, 9e6 + n, 'm'
            FROM generate_series(1, {0}) n, LATERAL (VALUES
                ('alice', '\xff'::bytea || 'send' || repeat('b', 16)::bytea
                    || lpad(n::text, 8, '0')::bytea, 0),
                ('alice', int4send(n), 1000 + n), (int4send(n), 'r', 1000 + n)) r (key, name, due);
            INSERT INTO muster_replies SELECT 'shop', 'eu', 'accounts', 'alice',
                '\xff'::bytea || 'reply' || int4send(n), 1, 9e6, 'm' FROM generate_series(1, {0}) n)",
                             rows));
    }

    /// Ends the store's session, which then reports its statistics.
    int rows_read() {
        store.reset();
        eventually([&] {
            return site.sql("SELECT count(*) FROM pg_stat_activity WHERE usename = 'muster' AND "
                            "application_name = 'queues'") == "0";
        });
        return std::stoi(site.sql("SELECT (SELECT sum(seq_tup_read) FROM pg_stat_user_tables) + "
                                  "(SELECT sum(idx_tup_read) FROM pg_stat_user_indexes)"));
    }

    void expect_few_reads_beside_a_backlog() {
        site.sql("VACUUM ANALYZE");
        use_queues();
        add_backlog(10'000);
        use_queues(); // with the plans for empty tables
        site.sql("ANALYZE muster_reminders, muster_replies");
        use_queues();
        // Two loads count 1024 sends each.
        EXPECT_THAT(rows_read(), testing::AllOf(testing::Gt(2048), testing::Lt(3000)));
    }

    PostgresSite site;
    std::shared_ptr<EntityStore> store = open_at(site.location() + "?application_name=queues");
    std::uint64_t version = 0;
};

TEST_F(PostgresQueues, ABacklogCostsNoReadsWhateverTheStatistics) { expect_few_reads_beside_a_backlog(); }

TEST_F(PostgresQueues, NoPlanRestsOnThePredicateOfAnIndex) {
    site.sql(R"(
        DROP INDEX muster_reminders_due, muster_reminders_of_key;
        CREATE INDEX ON muster_reminders (cluster, data_center, type, wake_at);
        CREATE INDEX ON muster_reminders (key, type, data_center, cluster, due))");
    expect_few_reads_beside_a_backlog();
}

TEST_F(PostgresQueues, SendsThatWaitAreNeitherWrittenNorLocked) {
    std::vector<ReminderChange> sends;
    for (int nth = 1; nth <= 500; ++nth) sends.push_back(send_to("alice", send_name('a', nth)));
    add_sends(*store, std::move(sends));
    ASSERT_EQ(taken_keys(*store, 30, 1030), "alice");
    site.sql("CREATE TABLE before AS SELECT name, xmin::text AS writer, xmax::text AS locker FROM "
             "muster_reminders");
    for (std::int64_t now = 1030; now < 3'600'000; now += 400'000) {
        ASSERT_EQ(taken_keys(*store, now, now + 1000), "alice");
        ASSERT_EQ(waiting_names(*store, {.senders = {"", 9, 2}}), "a1 a2");
    }
    EXPECT_EQ(site.sql("SELECT count(*) FROM muster_reminders r JOIN before USING (name) "
                       "WHERE (r.xmin::text, r.xmax::text) <> (writer, locker)"),
              "1");
}

TEST_F(PostgresQueues, ASendIsNotParkedBehindOneThatACommitIsRemoving) {
    add_sends(*store, {send_to("alice", send_name('a', 1)), send_to("alice", send_name('a', 2))});
    Administrator commit;
    commit.sql("BEGIN; DELETE FROM muster_reminders WHERE substr(name, 22) = '00000001'");
    EXPECT_EQ(taken_keys(*store, 30, 40), "alice");
    commit.sql("COMMIT");
    EXPECT_EQ(taken_keys(*store, 40, 50), "alice");
}

TEST_F(PostgresQueues, APollPassesTheSendsThatACommitIsRemovingInLinearTime) {
    std::vector<ReminderChange> sends;
    for (int nth = 1; nth <= 501; ++nth) sends.push_back(send_to("alice", send_name('a', nth)));
    add_sends(*store, std::move(sends));
    Administrator commit;
    commit.sql("BEGIN; DELETE FROM muster_reminders WHERE substr(name, 22) <= '00000500'");
    EXPECT_EQ(taken_keys(*store, 30, 40), "alice");
    commit.sql("COMMIT");
    EXPECT_THAT(rows_read(), testing::AllOf(testing::Gt(500), testing::Lt(5000))); // not 500 * 500 / 2
}

TEST_F(PostgresQueues, ACommitRemovesTheSendsOfOneSenderInLinearTimeAndWakesTheNext) {
    std::vector<ReminderChange> sends;
    for (int nth = 1; nth <= 501; ++nth) sends.push_back(send_to("alice", send_name('a', nth)));
    add_sends(*store, std::move(sends));
    CheckedTurnChanges turn;
    for (int nth = 1; nth <= 500; ++nth) turn.changes.reminders.push_back({.name = send_name('a', nth)});
    EXPECT_EQ(commit_checked(*store, owner(1), 1, std::move(turn)), "applied");
    EXPECT_EQ(taken_rows(*store, {.count_max = 9}), "alice/a501");
    EXPECT_THAT(rows_read(), testing::AllOf(testing::Gt(500), testing::Lt(5000))); // not 500 * 500
}

TEST_F(PostgresQueues, ACommitConsumesASendThatIsPostponedAfterItsCheck) {
    add_sends(*store, {send_to("alice", send_name('a', 1))});
    site.sql(R"(
        CREATE FUNCTION postpone() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
            UPDATE muster_reminders SET wake_at = wake_at + 1;
            RETURN new;
        END $$;
        CREATE TRIGGER postpone BEFORE UPDATE ON muster_entities FOR EACH ROW EXECUTE FUNCTION postpone())");
    EXPECT_EQ(commit_checked(*store, owner(1), 1, {.consumed_sends = {send_name('a', 1)}}), "applied");
    EXPECT_EQ(waiting_names(*store, all_waiting), "");
}

TEST_F(PostgresQueues, ACountStopsAtItsLimitForEachKindOfRow) {
    add_backlog(10);
    EXPECT_EQ(row_counts(*store), "10 reminders, 10 sends of 10 bytes, 10 replies");
    // A million rows would take too long to insert.
    EXPECT_EQ(site.sql(R"(
        SELECT string_agg(get_byte(part, 15) || ' ' || get_byte(part, 23), ' ')
        FROM unnest(muster_read_3(0, 14, 3, 0, 'shop', 'eu', 'accounts', 'alice', 0, -1, '{}', '{}')) part)"),
              "3 3 3 3");
}

class PostgresLargeArchive : public PostgresQueues {
protected:
    PostgresLargeArchive() {
        site.sql(R"(
            INSERT INTO muster_replies SELECT 'shop', 'eu', 'accounts', 'alice',
                '\xff'::bytea || 'reply' || n::text::bytea, 1, 9e6, 'secret'
            FROM generate_series(10001, 27000) n)");
    }
    std::string rows_with(const std::string& message) {
        return site.sql("SELECT count(*) FROM muster_replies WHERE message = '" + message + "'");
    }
};

TEST_F(PostgresLargeArchive, AnEraseHidesAllRepliesAtOnceAndPollsOverwriteThemInParts) {
    ASSERT_EQ(commit_checked(*store, owner(1), 2, {.erased_reply = "gone"}), "applied");
    EXPECT_EQ(rows_with("secret"), "8808");
    EXPECT_EQ(archived_replies(*store, {"27000"}), "alice/?27000#1@9000000=gone");
    EXPECT_EQ(row_counts(*store), "0 reminders, 0 sends of 0 bytes, 17000 replies");
    EXPECT_EQ(taken_keys(*store, 30, 40), "");
    EXPECT_EQ(rows_with("secret"), "616");
    EXPECT_EQ(taken_keys(*store, 30, 40), "");
    EXPECT_EQ(rows_with("secret"), "0");
    EXPECT_EQ(rows_with("gone"), "17000");
}

TEST_F(PostgresLargeArchive, AnEraseSparesTheRepliesOfItsOwnCommitAndTheNextEraseDoesNot) {
    const auto erase_and_keep = [&](std::uint64_t nth, const std::string& id) {
        return commit_checked(*store, owner(1), nth,
                              {.changes = {.reminders = {due_row(reply_name(id), 99)}},
                               .archived_replies = {reply_name(id)},
                               .erased_reply = "gone"});
    };
    ASSERT_EQ(erase_and_keep(2, "x"), "applied");
    EXPECT_EQ(archived_replies(*store, {"x"}), "alice/?x#2@99=m");
    ASSERT_EQ(erase_and_keep(3, "y"), "applied");
    for (int polls = 0; polls <= 2; ++polls) {
        EXPECT_EQ(archived_replies(*store, {"x", "y"}), "alice/?x#2@99=gone alice/?y#3@99=m");
        EXPECT_EQ(taken_keys(*store, 30, 40), "");
    }
    EXPECT_EQ(rows_with("gone"), "17001");
}

} // namespace
} // namespace muster::store::test

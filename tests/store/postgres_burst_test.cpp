// SPDX-License-Identifier: Apache-2.0
/// Batches with many items on a database of 0.10.0, which lacks muster_apply_5.
#include "postgres_site.hpp"

#include "entities/sql/postgres_setup.hpp"
#include "entities/store/row_names.hpp"
#include "queue_calls.hpp"
#include <fmt/format.h>

namespace muster::store::test {
namespace {

class PostgresBursts : public testing::Test {
protected:
    /// The trigger records how many cursors of PL/pgSQL are open while a send is woken.
    PostgresBursts() {
        site.create_schema_without_procedure_5();
        site.sql(R"(
            CREATE FUNCTION look() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
                new.sequence := (SELECT count(*) FROM pg_cursors WHERE name <> '');
                RETURN new;
            END $$;
            CREATE TRIGGER look BEFORE UPDATE ON muster_reminders FOR EACH ROW EXECUTE FUNCTION look())");
    }
    void allow_upgrade() { site.sql("GRANT CREATE ON SCHEMA public TO muster"); }

    /// Consumes a send that has another behind it. A cursor over the items takes quadratic time.
    bool wakes_with_a_cursor(EntityStore& store) {
        site.sql("DELETE FROM muster_reminders");
        const std::uint64_t version = load_now(store, owner(1)).value().version;
        add_sends(store, {send_to("alice", send_name('a', 1)), send_to("alice", send_name('a', 2))});
        EXPECT_EQ(commit_checked(store, owner(1), version + 1,
                                 {.changes = {.state = large_state}, .consumed_sends = {send_name('a', 1)}}),
                  "applied");
        return std::stoi(site.sql("SELECT sequence FROM muster_reminders WHERE wake_at = 0")) != 0;
    }

    /// Keys consume so many sends each, all at once. Returns the keys of each transaction.
    std::string transactions_for(const std::vector<int>& sends, int sends_per_sender = 1) {
        HeldStore held{site.location()};
        claim_keys(*held.store, 1, static_cast<int>(sends.size()));
        std::vector<CheckedTurnChanges> turns(sends.size());
        std::vector<ReminderChange> rows;
        for (std::size_t key = 0; key < sends.size(); ++key)
            for (int nth = 0; nth < sends[key]; ++nth) {
                const std::string name = fmt::format("{:016}{:08}", nth / sends_per_sender, nth);
                rows.push_back(send_to(std::to_string(key), std::string{send_name_front} + name));
                turns[key].consumed_sends.push_back(rows.back().name);
            }
        add_sends(*held.store, std::move(rows));

        held.hold();
        std::vector<Later<CommitVerdict>> commits(turns.size());
        for (std::size_t key = 0; key < turns.size(); ++key)
            commits[key] = start_checked(*held.store, owner(1, std::to_string(key)), 1, turns[key]);
        held.release();
        for (const auto& commit : commits) EXPECT_EQ(verdict_of(commit), "applied");
        EXPECT_EQ(site.sql("SELECT count(*) FROM muster_reminders"), "0");
        return site.sql(R"(
            SELECT string_agg(keys, ' ' ORDER BY keys) FROM (
                SELECT string_agg(encode(key, 'escape'), '' ORDER BY key) AS keys FROM muster_entities
                WHERE key <> 'sender' GROUP BY xmin::text) commits)");
    }

    PostgresSite site;
    const std::string large_state = std::string(8192, 's'); ///< a small commit would need no routine
};

TEST_F(PostgresBursts, NodesThatStartTogetherAddTheRoutinesAndLeaveTheReleasedOnesToOlderNodes) {
    const char* const released =
        "SELECT array_agg(xmin ORDER BY proname) FROM pg_proc WHERE proname ~ '^muster_.*[1-4]$'";
    const std::string before = site.sql(released);
    allow_upgrade();
    const std::array nodes{site.open(), site.open(), site.open()};
    for (const auto& node : nodes) start_load(*node, owner(1));
    for (const auto& node : nodes) EXPECT_FALSE(wakes_with_a_cursor(*node));
    EXPECT_EQ(site.sql(released), before);
}

TEST_F(PostgresBursts, AUserWhoMayNotAddThemIsRefused) {
    const auto loaded = load_now(*site.open(), owner(1));
    EXPECT_THAT(loaded, FailsWith(Errc::permission_denied, "muster_apply_5"));
    EXPECT_THAT(loaded, FailsWith(Errc::permission_denied, "muster store-sql"));
}

TEST_F(PostgresBursts, FewTurnsWithManyItemsAreDividedAmongConnectionsByTheirItems) {
    allow_upgrade();
    EXPECT_EQ(transactions_for({300, 300, 300, 1300}), "012 3");
}

TEST_F(PostgresBursts, TheAdministratorsScriptAddsThemAndGrantsAll) {
    const std::string script = postgres_setup_script("muster");
    site.sql(script + "DROP FUNCTION muster_lock_5;" + script);
    site.sql("REVOKE EXECUTE ON ALL ROUTINES IN SCHEMA public FROM PUBLIC, muster;" + script);
    EXPECT_EQ(transactions_for({150, 150, 150, 600, 100}), "01234");
}

TEST_F(PostgresBursts, ARunningStoreCreatesOneOfThemAgainAndNamesALostGrant) {
    allow_upgrade();
    for (const std::string routine : {"muster_apply_5", "muster_write_5"}) {
        const auto node = site.open();
        EXPECT_FALSE(wakes_with_a_cursor(*node));
        site.sql("DROP ROUTINE " + routine);
        EXPECT_FALSE(wakes_with_a_cursor(*node));
        site.sql("REVOKE EXECUTE ON ROUTINE " + routine + " FROM PUBLIC, muster");
        EXPECT_THAT(
            start_commit(*node, owner(1), 99, {.state = large_state, .reminders = {send_to("bob", "pay")}})
                .get(),
            FailsWith(Errc::permission_denied, "muster store-sql"));
        site.sql(postgres_setup_script("muster"));
    }
}

TEST_F(PostgresBursts, AMissingPermissionOnATableIsStillNamed) {
    allow_upgrade();
    const auto node = site.open();
    ASSERT_THAT(load_now(*node, owner(1)), Succeeds());
    site.sql("REVOKE INSERT ON muster_reminders FROM muster");
    EXPECT_THAT(start_commit(*node, owner(1), 1, {.reminders = {send_to("bob", "pay")}}).get(),
                FailsWith(Errc::permission_denied, "table muster_reminders"));
}

} // namespace
} // namespace muster::store::test

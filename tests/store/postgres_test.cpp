// SPDX-License-Identifier: Apache-2.0
/// The store on a real PostgreSQL server.
#include "postgres_site.hpp"

#include "../support/forked.hpp"
#include "entities/sql/postgres_setup.hpp"
#include "entities/store/store_meter.hpp"
#include <array>
#include <fmt/format.h>
#include <fstream>
#include <muster/store/open.hpp>
#include <sys/socket.h>

namespace muster::store::test {
namespace {

using testing::HasSubstr;
using testing::Not;

std::uint64_t failures_of(EntityStore& store) { return dynamic_cast<Metered&>(store).meter->read().failures; }

class Postgres : public testing::Test {
protected:
    Postgres() {
        load_now(*store, owner(1)).value();
        save_now(*store, owner(1), 1, "kept").value();
    }
    ~Postgres() override { command("repair"); }

    std::string url_with(const std::string& from, const std::string& to) {
        std::string url = site.location();
        return url.replace(url.find(from), from.size(), to);
    }
    std::string stored_state() {
        return site.sql("SELECT encode(state, 'escape') FROM muster_entities WHERE key = 'alice'");
    }
    /// Changes a setting of the whole server, and waits until new sessions have it.
    void configure(const std::string& name, const std::string& value) {
        site.sql(fmt::format("ALTER SYSTEM SET {} = '{}'", name, value));
        site.sql("SELECT pg_reload_conf()");
        eventually([&] { return site.sql("SHOW " + name) == value; });
    }

    PostgresSite site;
    std::shared_ptr<EntityStore> store = site.open();
};
/// These need root, for a network and a mount namespace.
using PostgresAsRoot = Postgres;

TEST_F(Postgres, AWrongPasswordIsNamedButNotShown) {
    const std::string bouncer = command("bouncer-url") + "?password=wrong-secret";
    for (const std::string& url :
         {url_with("correct-horse", "wrong-secret"), site.location() + "?password=wrong-secret", bouncer}) {
        const auto saved = save_now(*open_entity_store(url).value(), owner(1), 2, "x");
        ASSERT_THAT(saved, FailsWith(Errc::permission_denied, "authentication failed"));
        EXPECT_THAT(saved.error().message(),
                    testing::AllOf(Not(HasSubstr("secret")), Not(HasSubstr("horse"))));
    }
    EXPECT_EQ(stored_state(), "kept");
}

/// Linux connects 0.0.0.0 to loopback, but for muster it is an address like that of another machine.
std::string beyond_loopback(std::string url) { return url.replace(url.find("127.0.0.1"), 9, "0.0.0.0"); }

result<void> load_from(const std::string& url) {
    const auto loaded = load_now(*open_entity_store(url).value(), owner(1));
    if (!loaded) return loaded.error();
    return {};
}

/// Sets a variable of the environment while it exists.
class LibpqVariable {
public:
    LibpqVariable(const char* name, const std::string& value) : name_(name) {
        setenv(name, value.c_str(), 1);
    }
    ~LibpqVariable() { unsetenv(name_); }
    LibpqVariable(const LibpqVariable&) = delete;
    LibpqVariable& operator=(const LibpqVariable&) = delete;

private:
    const char* name_;
};

TEST(PostgresEncryption, IsRequiredBeyondLoopback) {
    PostgresSite site;
    const std::string url = site.location();
    for (const std::string& remote : {beyond_loopback(url), url + "?hostaddr=0.0.0.0",
                                      url + "?host=0.0.0.0,localhost", url + "?host=localhost,0.0.0.0"})
        EXPECT_THAT(load_from(remote), FailsWith(Errc::permission_denied, "sslmode=disable")) << remote;
    for (const std::string& local :
         {url + "?host=localhost,::1", url + "?host=db.invalid&hostaddr=127.0.0.1"})
        EXPECT_THAT(load_from(local), Succeeds()) << local;

    const std::string front = command("tls-front-url");
    EXPECT_THAT(load_from(beyond_loopback(front.substr(0, front.find('?')))), Succeeds());
}

TEST(PostgresEncryption, NamesAFileOfThisMachineThatFailsAndNotTheDatabase) {
    PostgresSite site;
    const std::string url = command("tls-front-url");
    EXPECT_THAT(load_from(url + "&sslmode=verify-full&sslrootcert=/no/such"),
                FailsWith(Errc::permission_denied, "root certificate file"));
    EXPECT_THAT(load_from(url + "&service=no-such"), FailsWith(Errc::io, "service"));

    // Root may enter any folder, but cannot use a name that is too long either.
    const std::string closed = "/" + std::string(300, 'x') + "/.postgresql/postgresql.crt";
    EXPECT_THAT(load_from(url + "&sslcert=" + closed), FailsWith(Errc::permission_denied, "set HOME"));
}

/// The front end serves only TLS, so libpq's second attempt fails as if the server were away.
TEST(PostgresEncryption, WaitsForTheServerIfOnlyThePreferredTlsFailsOnAFile) {
    PostgresSite site;
    const std::string closed = "/" + std::string(300, 'x') + "/.postgresql/postgresql.crt";
    const auto store =
        open_at(command("tls-front-url") + "&sslmode=prefer&sslcert=" + closed, {.call = 200ms});
    Error error;
    eventually([&] {
        error = load_now(*store, owner(1)).error();
        return error.advice.find("set HOME") != std::string::npos;
    });
    EXPECT_EQ(error.code, Errc::unreachable) << error.message();
}

TEST(PostgresEncryption, FollowsTheUsersSslmode) {
    PostgresSite site;
    const std::string url = beyond_loopback(site.location());
    for (const std::string mode : {"disable", "prefer"}) {
        EXPECT_THAT(load_from(url + "?sslmode=" + mode), Succeeds()) << mode;
        const LibpqVariable variable{"PGSSLMODE", mode};
        EXPECT_THAT(load_from(url), Succeeds()) << mode;
    }
}

TEST(PostgresEncryption, SeesTheServiceFileAndTheEnvironment) {
    PostgresSite site;
    std::string url = site.location();
    url.erase(url.find("127.0.0.1"), 9);
    const std::string path = testing::TempDir() + "muster-services-" + std::to_string(getpid());
    std::ofstream{path} << "[plain]\nhost=0.0.0.0\nsslmode=disable\n[silent]\nhost=0.0.0.0\n";
    const LibpqVariable file{"PGSERVICEFILE", path};
    EXPECT_THAT(load_from(url + "?service=plain"), Succeeds());
    EXPECT_THAT(load_from(url + "?service=silent"), FailsWith(Errc::permission_denied, "sslmode=disable"));
    std::remove(path.c_str());

    const LibpqVariable host{"PGHOST", "0.0.0.0"};
    EXPECT_THAT(load_from(url), FailsWith(Errc::permission_denied, "sslmode=disable"));
}

/// Beyond the standard streams.
int count_connected_sockets() {
    int count = 0;
    for (int descriptor = STDERR_FILENO + 1; descriptor < 256; ++descriptor) {
        sockaddr_storage peer{};
        socklen_t size = sizeof peer;
        if (::getpeername(descriptor, reinterpret_cast<sockaddr*>(&peer), &size) == 0) ++count;
    }
    return count;
}

TEST_F(Postgres, AForkedChildDoesNotKeepTheSession) {
    const int in_child = muster::test::end_of(muster::test::fork_child(count_connected_sockets));
    EXPECT_GE(in_child, 0);
    EXPECT_LT(in_child, count_connected_sockets());
    EXPECT_THAT(save_now(*store, owner(1), 2, "after"), Succeeds());
}

TEST_F(Postgres, AMissingDatabaseIsNamed) {
    EXPECT_THAT(load_now(*open_at(site.location() + "_typo"), owner(1)),
                FailsWith(Errc::io, "\"muster_typo\" does not exist"));
}

TEST_F(Postgres, AMissingPermissionIsNamedAndMayBeGrantedLater) {
    site.sql("REVOKE UPDATE ON muster_entities FROM muster");
    EXPECT_THAT(save_now(*store, owner(1), 2, "x"),
                FailsWith(Errc::permission_denied, "table muster_entities"));
    site.sql("GRANT UPDATE ON muster_entities TO muster");
    site.sql("REVOKE EXECUTE ON PROCEDURE muster_apply_5 FROM PUBLIC, muster");
    EXPECT_THAT(save_now(*store, owner(1), 2, "x"), FailsWith(Errc::permission_denied, "muster_apply_5"));
    EXPECT_EQ(stored_state(), "kept");
    site.sql("GRANT EXECUTE ON PROCEDURE muster_apply_5 TO PUBLIC");
    EXPECT_THAT(save_now(*store, owner(1), 2, "x"), Succeeds());
}

TEST_F(Postgres, NeedsThePermissionToCreateOnlyOnFirstUse) {
    site.sql("REVOKE CREATE ON SCHEMA public FROM muster");
    EXPECT_EQ(state_of(*site.open(), owner(1)), "1:kept");
    site.sql("DROP SCHEMA public CASCADE; CREATE SCHEMA public; GRANT USAGE ON SCHEMA public TO muster");
    EXPECT_THAT(load_now(*site.open(), owner(1)),
                FailsWith(Errc::permission_denied, "cannot create the tables"));
}

TEST_F(Postgres, ARunningStoreNoticesANewerSchemaOrALostOne) {
    site.sql("UPDATE muster_schema SET version = 2; DROP PROCEDURE muster_apply_5");
    EXPECT_THAT(save_now(*store, owner(1), 2, "x"), FailsWith(Errc::mismatch, "version 2"));
    site.sql("DROP TABLE muster_schema, muster_generations, muster_entities, muster_reminders");
    EXPECT_THAT(load_now(*store, owner(1)), FailsWith(Errc::io, "tables have disappeared"));
    ASSERT_EQ(state_of(*site.open(), owner(1)), "0");
    EXPECT_THAT(load_now(*store, owner(1)), FailsWith(Errc::io, "replaced"));
}

TEST_F(Postgres, AServerWithoutFsyncIsRefusedUnlessTheUrlAllowsIt) {
    configure("fsync", "off");
    EXPECT_THAT(save_now(*site.open(), owner(1), 2, "x"), FailsWith(Errc::io, "fsync = off"));
    EXPECT_THAT(save_now(*open_at(site.location() + "?allow_fsync_off=true"), owner(1), 2, "x"), Succeeds());
    configure("fsync", "on");
}

TEST_F(Postgres, AMissingProcedureIsCreatedAgain) {
    site.sql("DROP PROCEDURE muster_apply_3");
    EXPECT_EQ(state_of(*site.open(), owner(1)), "1:kept");
    site.sql("DROP PROCEDURE muster_apply_3"); // it is back, for 0.15.0
    site.sql("DROP PROCEDURE muster_apply_5");
    EXPECT_EQ(state_of(*store, owner(1)), "1:kept");
    site.sql("DROP PROCEDURE muster_apply_3, muster_apply_5; REVOKE CREATE ON SCHEMA public FROM muster");
    EXPECT_THAT(load_now(*store, owner(1)), FailsWith(Errc::permission_denied, "cannot upgrade the schema"));
}

TEST_F(Postgres, OnlyANewStoreBeginsAnewAfterTheTablesWereDropped) {
    site.sql("DROP TABLE muster_schema, muster_generations, muster_entities, muster_reminders");
    EXPECT_THAT(load_now(*store, owner(1)), Not(Succeeds()));
    EXPECT_EQ(state_of(*site.open(), owner(1)), "0");
    EXPECT_THAT(load_now(*store, owner(1)), FailsWith(Errc::io, "replaced"));
}

TEST_F(Postgres, LoadsStatesThatEndWithinALargeTlsRecord) {
    const std::string url = command("tls-front-url");
    // The reply ends around the end of libpq's buffer, which has 16 KiB on a new connection.
    for (std::size_t size = 16'200; size < 16'400; size += 16) {
        ASSERT_THAT(save_now(*store, owner(1), size, std::string(size, 's')), Succeeds());
        const auto loaded = load_now(*open_at(url, {.call = 20s, .silence = 60s}), owner(1));
        ASSERT_THAT(loaded, Succeeds()) << size;
        EXPECT_EQ(loaded->state, std::string(size, 's'));
    }
}

TEST_F(Postgres, OverridesTheDefaultsOfIsolationAndDurability) {
    site.sql(R"(
        ALTER ROLE muster SET default_transaction_isolation = serializable;
        ALTER ROLE muster SET synchronous_commit = off;
        CREATE FUNCTION look() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
            new.state := (current_setting('transaction_isolation') || ', '
                          || current_setting('synchronous_commit'))::bytea;
            RETURN new;
        END $$;
        CREATE TRIGGER look BEFORE UPDATE ON muster_entities FOR EACH ROW EXECUTE FUNCTION look())");
    ASSERT_THAT(save_now(*site.open(), owner(1), 2, "x"), Succeeds());
    EXPECT_EQ(stored_state(), "read committed, on");
}

TEST_F(Postgres, ACommitThatNoStandbyConfirmsIsNotAcknowledged) {
    site.sql("ALTER ROLE muster SET statement_timeout = 200");
    configure("synchronous_standby_names", "absent");
    const auto hasty = site.open_with({.call = 1s});
    // The checkpointer applies the setting a little later.
    std::uint64_t version = 1;
    eventually([&] {
        const auto saved = save_now(*hasty, owner(1), ++version, "x");
        return !saved && saved.error() == Errc::timed_out &&
               saved.error().advice.find("standby") != std::string::npos;
    });
    configure("synchronous_standby_names", "");
}

TEST_F(Postgres, ASmallCommitWhoseWaitForAStandbyIsCancelledWaitsAgain) {
    const std::string waiting = " FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
    configure("synchronous_standby_names", "absent");
    std::uint64_t version = 2;
    Later<void> save = start_save(*store, owner(1), version, "x");
    eventually([&] { // the checkpointer applies the setting a little later
        if (save.is_ready()) save = start_save(*store, owner(1), ++version, "x");
        return site.sql("SELECT count(pg_cancel_backend(pid))" + waiting) == "1";
    });
    eventually([&] { return save.is_ready() || store->database_reconnects()->load() == 1; });
    EXPECT_FALSE(save.is_ready());
    configure("synchronous_standby_names", "");
    EXPECT_THAT(save.get(), Succeeds());
}

TEST_F(Postgres, AnAbandonedWaitForAStandbyIsCancelled) {
    configure("synchronous_standby_names", "absent");
    const auto hasty = site.open_with({.call = 1s, .silence = 300ms});
    std::uint64_t version = 1;
    eventually([&] { return !save_now(*hasty, owner(1), ++version, "x"); });
    eventually([&] {
        return site.sql("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'") == "0";
    });
    configure("synchronous_standby_names", "");
    EXPECT_THAT(save_now(*store, owner(1), ++version, "x"), Succeeds());
}

TEST_F(Postgres, ManyLockedRowsAndALargeSaveOnOneDoNotStopTheOthers) {
    claim_keys(*store, 1, 100);
    Administrator locker;
    locker.sql("BEGIN; SELECT 1 FROM muster_entities FOR UPDATE");
    const auto large = start_save(*store, owner(1), 2, std::string(std::size_t{8} << 20, 's'));
    for (int key = 0; key < 100; ++key) start_save(*store, owner(1, std::to_string(key)), 1, "x");
    EXPECT_EQ(state_of(*store, owner(1, "bob")), "0");
    EXPECT_FALSE(large.is_ready());
    locker.sql("COMMIT");
    EXPECT_THAT(large.get(), Succeeds());
}

TEST_F(Postgres, ARowThatFailsAtTheCommitFailsOnlyItsOwnCall) {
    ASSERT_EQ(state_of(*store, owner(1, "bad")), "0");
    site.add_trigger("CONSTRAINT TRIGGER luck AFTER UPDATE ON muster_entities INITIALLY DEFERRED");
    HeldStore held{site.location()};
    held.hold();
    const auto bad = start_save(*held.store, owner(1, "bad"), 1, "x");
    const auto good = start_save(*held.store, owner(1), 2, "x");
    held.release();
    EXPECT_THAT(bad.get(), FailsWith(Errc::io, "no such luck"));
    EXPECT_THAT(good.get(), Succeeds());
}

TEST_F(Postgres, ACallOnALockedRowTimesOutWhileOthersComplete) {
    Administrator locker;
    locker.sql("BEGIN; SELECT 1 FROM muster_entities FOR UPDATE");
    const auto hasty = site.open_with({.call = 1s});
    const auto save = start_save(*hasty, owner(1), 2, "x");
    eventually([&] { return load_now(*hasty, owner(1, "bob")) && save.is_ready(); });
    EXPECT_THAT(save.get(), FailsWith(Errc::timed_out, "holds a lock"));
    EXPECT_EQ(failures_of(*hasty), 1U);
}

TEST_F(Postgres, ASendWaitsForNoLockOfItsRecipient) {
    ASSERT_THAT(remind(*store, owner(1), "r", 1, 10), Succeeds());
    Administrator locker;
    locker.sql("BEGIN; SELECT 1 FROM muster_entities FOR UPDATE; DELETE FROM muster_reminders");
    ASSERT_EQ(state_of(*store, owner(1, "bob")), "0");
    EXPECT_THAT(start_commit(*store, owner(1, "bob"), 1, {"x", false, {send_to("alice", "pay")}}).get(),
                Succeeds());
}

TEST_F(Postgres, ALockedRowDelaysOnlyItsOwnCallsWhichKeepTheirOrder) {
    Administrator locker;
    locker.sql("BEGIN; SELECT 1 FROM muster_entities FOR UPDATE");
    const auto save = start_save(*store, owner(1), 2, "x");
    const auto claim = start_load(*store, owner(2));
    EXPECT_EQ(state_of(*store, owner(1, "bob")), "0");
    EXPECT_FALSE(save.is_ready());
    locker.sql("COMMIT");
    EXPECT_THAT(save.get(), Succeeds());
    EXPECT_EQ(claim.get().value().version, 2U);
    EXPECT_EQ(failures_of(*store), 0U) << "a lock wait that is retried is no failure";
}

TEST_F(Postgres, ReadsOnlyTheRowsItNeedsAlsoWithPlansFromEmptyTables) {
    const auto use = [this](std::uint64_t n) {
        ASSERT_THAT(load_now(*store, owner(n)), Succeeds());
        ASSERT_THAT(remind(*store, owner(n), "r", 1, 10), Succeeds());
        EXPECT_EQ(reminders_at(*store, owner(n), 10).size(), 1U);
        EXPECT_THAT(due_keys(*store, 10, 20), testing::ElementsAre("alice"));
    };
    site.sql("ANALYZE muster_entities, muster_reminders");
    use(2);
    site.sql(
        "INSERT INTO muster_entities SELECT 'shop', 'eu', 'accounts', int4send(n), '' FROM "
        "generate_series(1, 5000) n;"
        "INSERT INTO muster_reminders SELECT cluster, data_center, type, key, 'later', '', 1, 99, 99, '' "
        "FROM muster_entities WHERE key <> 'alice'");
    site.sql("INSERT INTO muster_reminders SELECT 'shop', 'eu', 'accounts', 'alice', int4send(n), '', 1, 99, "
             "99, '' "
             "FROM generate_series(1, 1000) n");
    use(3);
    store.reset(); // a session reports its statistics when it ends
    eventually([&] {
        return site.sql(
                   "SELECT idx_scan FROM pg_stat_user_indexes WHERE indexrelname = 'muster_reminders_due'") ==
               "2";
    });
    EXPECT_LT(std::stoi(site.sql("SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_user_tables WHERE relname "
                                 "= 'muster_reminders'")),
              50);
}

TEST_F(Postgres, OpensWhileTheServerIsDownAndWaitsForIt) {
    command("stop");
    const auto waiting = site.open();
    const auto load = start_load(*waiting, owner(1));
    const auto hasty = site.open_with({.call = 200ms});
    eventually([&] {
        const Error error = load_now(*hasty, owner(1)).error();
        return error == Errc::unreachable && error.advice.find("Connection refused") != std::string::npos;
    });
    command("repair");
    EXPECT_EQ(load.get().value().state, "kept");
}

class PostgresBatches : public Postgres {
protected:
    /// Saves the keys "0" to "count - 1" in one round, together with the calls that `more` makes.
    void save_keys(
        HeldStore& held, int count, const std::function<void()>& more = [] {}) {
        std::vector<Later<void>> saves(static_cast<std::size_t>(count));
        held.hold();
        ++version;
        for (int key = 0; key < count; ++key)
            saves[key] = start_save(*held.store, owner(1, std::to_string(key)), version, "x");
        more();
        held.release();
        for (const auto& save : saves) ASSERT_THAT(save.get(), Succeeds());
        EXPECT_EQ(site.sql(fmt::format("SELECT count(*) FROM muster_entities WHERE version = {}", version)),
                  std::to_string(count));
    }
    /// Of the last save_keys(). The system column cmin numbers statements, and xmin transactions.
    std::string distinct(const char* column) {
        return site.sql(fmt::format("SELECT count(DISTINCT {}::text) FROM muster_entities WHERE version = {}",
                                    column, version));
    }
    void await_connections(const char* count) {
        eventually([&] { return site.sql(std::string{"SELECT count(*) "} + sessions) == count; });
    }

    static constexpr const char* sessions = "FROM pg_stat_activity WHERE application_name = 'batches'";

    const std::string url = site.location() + "?application_name=batches";
    std::uint64_t version = 10;
};

TEST_F(PostgresBatches, EachRunOfSavesIsOneStatement) {
    claim_keys(*store, 1, 100);
    HeldStore held{url};
    save_keys(held, 100,
              [&] { held.store->read_recent_replies(owner(1, "50 and a half"), [](const auto&) {}); });
    EXPECT_EQ(distinct("cmin"), "1");
    Later<StoredState> between;
    save_keys(held, 100, [&] { between = start_load(*held.store, owner(1, "50")); });
    EXPECT_EQ(between.get().value().version, version);
    EXPECT_EQ(distinct("cmin"), "2");
    EXPECT_EQ(distinct("xmin"), "1");
}

TEST_F(PostgresBatches, ARunLocksInTheOrderOfItsCallsAndReadsNoOtherRowWhateverTheStatistics) {
    site.sql(R"(
        CREATE SEQUENCE turn;
        GRANT USAGE ON turn TO muster;
        CREATE FUNCTION look() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
            new.sequence := nextval('turn');
            new.prior_sequence := pg_stat_get_xact_tuples_returned(tg_relid)
                + pg_stat_get_xact_tuples_returned('muster_entities_pkey'::regclass);
            RETURN new;
        END $$;
        CREATE TRIGGER look BEFORE UPDATE ON muster_entities FOR EACH ROW EXECUTE FUNCTION look())");
    // The calls go by type first. The index goes by key first, and the table has the reverse order.
    std::vector<KeyClaim> claims;
    for (const char* type : {"b", "a"})
        for (const char* key : {"9", "5", "1"}) {
            claims.push_back(owner(1, key));
            claims.back().scope = std::make_shared<StoreScope>(StoreScope{"shop", "eu", type});
            ASSERT_THAT(load_now(*store, claims.back()), Succeeds());
        }
    HeldStore held{url};
    for (const char* change : {"SELECT", "ANALYZE muster_entities",
                               "INSERT INTO muster_entities SELECT 'shop', 'eu', 'a', ('3' || n)::bytea, '' "
                               "FROM generate_series(1, 5000) n",
                               "ANALYZE muster_entities"}) {
        site.sql(change);
        held.hold();
        ++version;
        Later<void> last;
        for (const KeyClaim& claim : claims) last = start_save(*held.store, claim, version, "x");
        held.release();
        ASSERT_THAT(last.get(), Succeeds());
        EXPECT_EQ(distinct("cmin"), "1");
        EXPECT_EQ(site.sql("SELECT string_agg(encode(type || key, 'escape'), ' ' ORDER BY sequence) FROM "
                           "muster_entities WHERE version > 1"),
                  "a1 a5 a9 b1 b5 b9")
            << change;
        EXPECT_LT(std::stoi(site.sql("SELECT max(prior_sequence) FROM muster_entities")), 100) << change;
    }
}

TEST_F(Postgres, TheAdministratorsScriptPreparesAnEmptyDatabase) {
    site.sql("DROP SCHEMA public CASCADE; CREATE SCHEMA public; GRANT USAGE ON SCHEMA public TO muster");
    const auto restricted = site.open();
    EXPECT_THAT(load_now(*restricted, owner(1)), FailsWith(Errc::permission_denied, "muster store-sql"));
    site.sql(postgres_setup_script("muster"));
    EXPECT_EQ(state_of(*restricted, owner(1)), "0");
}

TEST_F(PostgresBatches, OnlyABacklogHasExtraConnections) {
    claim_keys(*store, 1, 2100);
    HeldStore held{url, {patient.call, patient.silence, 0ms}};
    save_keys(held, 2100);
    EXPECT_EQ(distinct("xmin"), "4");
    await_connections("4");
    save_keys(held, 1000);
    EXPECT_EQ(distinct("xmin"), "1");
    await_connections("1");
}

TEST_F(PostgresBatches, TheCallsOfAKeyKeepTheirOrderAcrossConnections) {
    claim_keys(*store, 1, 7);
    HeldStore held{url};
    held.hold();
    std::vector<Later<StoredState>> loads(1400);
    for (std::size_t i = 0; i < loads.size(); ++i) {
        start_save(*held.store, owner(1, std::to_string(i % 7)), i + 1, "x");
        loads[i] = start_load(*held.store, owner(1, std::to_string(i % 7)));
    }
    held.release();
    for (std::size_t i = 0; i < loads.size(); ++i) ASSERT_EQ(loads[i].get().value().version, i + 1);
    await_connections("4");
}

TEST_F(PostgresBatches, ExtraConnectionsThatBreakOrAreRefusedFailNoCall) {
    claim_keys(*store, 1, 2100);
    HeldStore broken{url};
    save_keys(broken, 2100);
    site.sql(fmt::format(
        "SELECT pg_terminate_backend(pid) FROM (SELECT pid {} ORDER BY backend_start OFFSET 2) s", sessions));
    await_connections("2");
    save_keys(broken, 2100);
    await_connections("1");
    HeldStore refused{url};
    save_keys(refused, 2100, [&] { site.sql("ALTER ROLE muster NOLOGIN"); });
    site.sql("ALTER ROLE muster LOGIN");
}

TEST_F(PostgresBatches, ExtraConnectionsLeaveHalfOfALimitToOthers) {
    claim_keys(*store, 1, 2100);
    store.reset();
    site.sql("ALTER ROLE muster CONNECTION LIMIT 7");
    HeldStore held{url};
    save_keys(held, 2100);
    await_connections("1");
}

/// Each key saves its next version as soon as the last one has completed, until it fails.
class Writers {
public:
    static constexpr int count = 1100; ///< enough for an extra connection

    explicit Writers(EntityStore& store) : store_(store) {
        for (int key = 0; key < count; ++key) write(key, 1);
    }
    Writers(const Writers&) = delete;
    Writers& operator=(const Writers&) = delete;
    ~Writers() { stop(); }

    void await_progress() {
        const std::uint64_t goal = saves_ + 5 * count;
        eventually([&] { return saves_ >= goal || failed() == count; });
    }
    void stop() {
        is_stopping_ = true;
        eventually([this] { return ended_ == count; });
    }
    int failed() const { return failed_; }
    /// A key has its last acknowledged version, or the one whose outcome is unknown.
    void expect_nothing_lost(EntityStore& successor) {
        stop();
        std::vector<Later<StoredState>> loads;
        loads.reserve(count);
        for (int key = 0; key < count; ++key)
            loads.push_back(start_load(successor, owner(2, std::to_string(key))));
        for (int key = 0; key < count; ++key) {
            const StoredState stored = loads[key].get().value();
            EXPECT_LE(stored.version - acknowledged_[key], failed() == 0 ? 0U : 1U) << key;
            EXPECT_EQ(stored.state.value_or("0"), std::to_string(stored.version));
        }
    }

private:
    void write(int key, std::uint64_t version) {
        store_.save(owner(1, std::to_string(key)), version, std::to_string(version),
                    [=, this](const result<void>& saved) {
                        if (saved) {
                            acknowledged_[key] = version;
                            ++saves_;
                            if (!is_stopping_) return write(key, version + 1);
                        } else {
                            EXPECT_THAT(saved.error().code,
                                        testing::AnyOf(Errc::timed_out, Errc::unreachable));
                            ++failed_;
                        }
                        ++ended_;
                    });
    }

    EntityStore& store_;
    std::array<std::uint64_t, count> acknowledged_{};
    std::atomic<std::uint64_t> saves_ = 0;
    std::atomic<int> failed_ = 0;
    std::atomic<int> ended_ = 0;
    std::atomic<bool> is_stopping_ = false;
};

/// All calls time out while the outage lasts. Afterwards the same store works again, and nothing is lost.
void expect_to_survive(PostgresSite& site, const std::string& outage) {
    site.sql("ALTER ROLE muster SET synchronous_commit = off"); // a crash would lose the last commits
    claim_keys(*site.open(), 1, Writers::count);
    const auto store = site.open_with({.call = 1500ms, .silence = 500ms});
    Writers writers{*store};
    writers.await_progress();
    command(outage);
    eventually([&] { return writers.failed() == Writers::count; });
    command("repair");
    writers.expect_nothing_lost(*site.open());
    eventually([&] { return state_of(*store, owner(1)) == "1:kept"; });
}

TEST_F(Postgres, LosesNothingWhenTheServerIsKilledUnderLoad) { expect_to_survive(site, "kill"); }
TEST_F(Postgres, LosesNothingWhenTheServerIsFrozenUnderLoad) { expect_to_survive(site, "pause"); }
TEST_F(PostgresAsRoot, LosesNothingWhenTheServerIsCutOffUnderLoad) { expect_to_survive(site, "cut-off"); }

TEST_F(Postgres, FailsNoCallWhenTheServerRestartsInTime) {
    claim_keys(*store, 1, Writers::count);
    Writers writers{*store};
    for (const char* outage : {"stop", "kill"}) {
        writers.await_progress();
        command(outage);
        command("repair");
    }
    writers.await_progress();
    EXPECT_EQ(writers.failed(), 0);
    writers.expect_nothing_lost(*site.open());
}

TEST_F(PostgresAsRoot, AClientThatReadsNothingHoldsNoLock) {
    // The reply to its claim is larger than the socket's buffers.
    ASSERT_THAT(save_now(*store, owner(1), 2, std::string(std::size_t{16} << 20, 's')), Succeeds());
    command("cut-off-replies");
    const auto frozen = start_load(*store, owner(2));
    eventually([&] {
        return site.sql("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'ClientWrite'") == "1";
    });
    EXPECT_THAT(load_now(*open_at(command("admin-url"), {.call = 20s, .silence = 20s}), owner(3)),
                Succeeds());
    EXPECT_FALSE(frozen.is_ready());
}

/// Saves a state that is larger than the disk.
void expect_full_disk(EntityStore& store, const char* text) {
    EXPECT_THAT(save_now(store, owner(1), 2, noise(std::size_t{6} << 20, 1)), FailsWith(Errc::io, text));
    EXPECT_EQ(state_of(store, owner(1)), "1:kept");
}

TEST_F(PostgresAsRoot, AFullDiskIsNamedAndChangesNothing) {
    site.sql("CREATE TABLESPACE small LOCATION '" + command("small-disk") + "'");
    site.sql("ALTER TABLE muster_entities SET TABLESPACE small");
    expect_full_disk(*store, "No space left on device");
    site.sql("DROP TABLE muster_entities");
    site.sql("DROP TABLESPACE small");
}

/// Here, because only postgres.py has a disk to fill.
TEST(SqliteAsRoot, AFullDiskIsNamedAndChangesNothing) {
    const auto store = open_at("sqlite:" + command("small-disk") + "/state.db");
    ASSERT_EQ(state_of(*store, owner(1)), "0");
    ASSERT_THAT(save_now(*store, owner(1), 1, "kept"), Succeeds());
    expect_full_disk(*store, "disk is full");
}

template <class Kind>
std::vector<EngineOf<Kind>> server_engines() {
    return {{"Postgres", [] { return std::make_unique<PostgresSite>(); }},
            {"PgBouncer", [] { return std::make_unique<PostgresSite>("bouncer-url"); }}};
}

} // namespace

std::vector<EngineOf<Site>> all_engines() { return server_engines<Site>(); }
std::vector<EngineOf<DatabaseSite>> database_engines() { return server_engines<DatabaseSite>(); }

} // namespace muster::store::test

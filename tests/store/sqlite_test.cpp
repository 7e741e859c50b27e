// SPDX-License-Identifier: Apache-2.0
/// The engines that need no server, and what can go wrong with an SQLite file.
#include "support.hpp"

#include "../support/forked.hpp"
#include "checkpoint_spy.hpp"
#include "entities/sql/database.hpp"
#include "entities/sql/postgres_schema.hpp"
#include "entities/sql/sqlite_connection.hpp"
#include "entities/sql/sqlite_schema.hpp"
#include "queue_calls.hpp"
#include <filesystem>
#include <fstream>
#include <muster/sharding/memory_entity_store.hpp>
#include <muster/store/open.hpp>
#include <sys/fsuid.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

namespace muster::store::test {
namespace {

namespace fs = std::filesystem;

class MemorySite final : public Site {
public:
    std::shared_ptr<EntityStore> open() override { return memory_.another_client(); }

private:
    MemoryEntityStore memory_;
};

class SqliteSite final : public DatabaseSite {
public:
    SqliteSite() {
        if (mkdtemp(folder_.data()) == nullptr) throw std::runtime_error("cannot create " + folder_);
    }
    ~SqliteSite() override {
        std::error_code ignored;
        fs::remove_all(folder_, ignored);
    }

    std::string path() const { return folder_ + "/state.db"; }
    std::string location() override { return "sqlite:" + path(); }
    std::string sql(const std::string& statements) override {
        SqliteConnection connection{path(), false};
        if (!statements.starts_with("SELECT")) {
            connection.execute(statements.c_str());
            return {};
        }
        SqliteQuery query = connection.query(statements.c_str());
        return query.next() ? query.bytes(0).value_or("") : "";
    }
    std::string bytes_literal(const std::string& hex) override { return "x'" + hex + "'"; }
    void reject_bad_key() override {
        sql("CREATE TRIGGER luck BEFORE UPDATE ON muster_entities WHEN new.key = CAST('bad' AS BLOB) "
            "BEGIN SELECT RAISE(ABORT, 'no such luck'); END");
    }

private:
    std::string folder_ = fs::temp_directory_path() / "muster-store-XXXXXX";
};

class SqliteFile : public testing::Test {
protected:
    SqliteFile() {
        load_now(*store, owner(1)).value();
        save_now(*store, owner(1), 1, "kept").value();
    }
    SqliteSite site;
    std::shared_ptr<EntityStore> store = site.open();
};

TEST(SqliteMode, OfANewStoreAndItsSideFilesAdmitsOnlyTheOwner) {
    for (const bool is_behind_link : {false, true}) {
        SqliteSite site;
        const std::string file = site.path() + (is_behind_link ? ".target" : "");
        if (is_behind_link) fs::create_symlink(fs::path{file}.filename(), site.path());
        const mode_t before = ::umask(0);
        const auto store = site.open();
        load_now(*store, owner(1)).value();
        ::umask(before);
        for (const char* const suffix : {"", "-wal", "-shm"})
            EXPECT_EQ(fs::status(file + suffix).permissions(), fs::perms{0600}) << file << suffix;
    }
}

TEST(SqliteMode, OfAFileThatExistsStays) {
    SqliteSite site;
    std::ofstream{site.path()}.close();
    fs::permissions(site.path(), fs::perms{0660});
    load_now(*site.open(), owner(1)).value();
    EXPECT_EQ(fs::status(site.path()).permissions(), fs::perms{0660});
}

TEST(SqliteUpgrade, AFileOfAnOlderReleaseGainsTheQueueCallsAndKeepsItsVersion) {
    SqliteSite site;
    SqliteConnection old_node{site.path(), true};
    old_node.execute(sqlite_schema);
    old_node.execute("INSERT INTO muster_entities (cluster, data_center, type, key, fence, version, state) "
                     "VALUES (x'73686f70', x'6575', x'6163636f756e7473', x'616c696365', x'', 1, x'78')");
    const auto store = site.open();
    EXPECT_EQ(entity_row(*store, owner(1)), "v1:x shape 0, 0 sends");
    EXPECT_EQ(commit_checked(*store, owner(1), 2, {.changes = {"y"}, .shape = 5}), "applied");
    old_node.execute("UPDATE muster_entities SET version = 3, state = x'7a'");
    EXPECT_EQ(entity_row(*site.open(), owner(1)), "v3:z shape 0, 0 sends");
    EXPECT_EQ(site.sql("SELECT version FROM muster_schema"), "1");
}

TEST_F(SqliteFile, FailsTheCallsOfAForkedChildAndServesTheParent) {
    // Keeps the store's thread out of the allocator, which under a sanitizer does not expect a fork.
    std::promise<void> is_held;
    std::promise<void> may_go_on;
    store->load(owner(1), [&is_held, released = may_go_on.get_future()](const result<StoredState>&) {
        is_held.set_value();
        released.wait();
    });
    is_held.get_future().wait();
    const pid_t child = muster::test::fork_child([this] {
        const auto saved = save_now(*store, owner(1), 2, "of the child");
        store.reset();
        return !saved && saved.error().advice.starts_with("call daemon() or fork() first") ? 0 : 1;
    });
    EXPECT_EQ(muster::test::end_of(child), 0);
    may_go_on.set_value();
    EXPECT_THAT(save_now(*store, owner(1), 2, "of the parent"), Succeeds());
}

/// The parent's connection has no thread, because a sanitizer's allocator does not expect a fork beside one.
class SqliteAfterFork : public testing::Test {
protected:
    /// Null if that fails.
    static std::unique_ptr<Database> connect_to(SqliteSite& to) {
        auto database = make_sqlite_database(to.location());
        if (!database || (*database)->connect({})) return nullptr;
        return std::move(*database);
    }
    static bool holds_in_child(const std::function<bool()>& condition) {
        return muster::test::end_of(muster::test::fork_child([&] { return condition() ? 0 : 1; })) == 0;
    }
    static bool is_refused(SqliteSite& at) {
        const auto opened = open_entity_store(at.location());
        return !opened && opened.error() == Errc::not_supported &&
               opened.error().advice.find("before you open the store") != std::string::npos;
    }

    SqliteSite site;
    SqliteSite other;
    std::unique_ptr<Database> of_parent = connect_to(site);
};

TEST_F(SqliteAfterFork, AFileThatWasOpenIsRefusedUnderAnyNameAndInAGrandchild) {
    EXPECT_NE(connect_to(site), nullptr) << "a second connection, whose end leaves the file open";
    fs::create_symlink(site.path(), other.path());
    EXPECT_TRUE(holds_in_child([this] { return is_refused(site); }));
    EXPECT_TRUE(holds_in_child([this] { return is_refused(other); }));
    EXPECT_TRUE(holds_in_child([this] { return holds_in_child([this] { return is_refused(site); }); }));
    EXPECT_NE(connect_to(site), nullptr);
}

TEST_F(SqliteAfterFork, APathThatLeadsToThatFileOnlyLaterIsRefusedThen) {
    EXPECT_TRUE(holds_in_child([this] {
        const auto database = make_sqlite_database(other.location()).value();
        fs::create_symlink(site.path(), other.path());
        const auto failure = database->connect({});
        return failure && failure->error == Errc::not_supported;
    }));
}

TEST_F(SqliteAfterFork, AFileThatWasClosedOpens) {
    ASSERT_NE(connect_to(other), nullptr);
    EXPECT_TRUE(holds_in_child([this] { return connect_to(other) != nullptr; }));
}

TEST_F(SqliteFile, AFrozenWriterIsReportedAndOutlasted) {
    SqliteConnection frozen{site.path(), false};
    frozen.execute("BEGIN IMMEDIATE");
    const auto waiting = start_save(*store, owner(1), 2, "after");
    const auto hasty = site.open_with({.call = 200ms});
    eventually([&] {
        const Error error = save_now(*hasty, owner(1), 9, "lost").error();
        return error == Errc::timed_out && error.advice.starts_with("another process holds the write lock");
    });
    EXPECT_FALSE(waiting.is_ready());
    frozen.execute("ROLLBACK");
    EXPECT_THAT(waiting.get(), Succeeds());
}

TEST_F(SqliteFile, AFailedWriteFailsOnlyTheCallThatDoesNotFit) {
    ASSERT_EQ(state_of(*store, owner(1, "bob")), "0");
    HeldStore held{site.location()};
    held.hold();
    const auto large = start_save(*held.store, owner(1), 2, std::string(1'500'000, 's'));
    const auto small = start_save(*held.store, owner(1, "bob"), 1, "fits");
    rlimit before{};
    ASSERT_EQ(getrlimit(RLIMIT_FSIZE, &before), 0);
    const rlimit limit{1'000'000, before.rlim_max};
    ASSERT_EQ(setrlimit(RLIMIT_FSIZE, &limit), 0);
    held.release();
    const auto outcomes = std::pair{large.get(), small.get()};
    ASSERT_EQ(setrlimit(RLIMIT_FSIZE, &before), 0);
    EXPECT_THAT(outcomes.first, FailsWith(Errc::io, "disk I/O error"));
    EXPECT_THAT(outcomes.second, Succeeds());
    EXPECT_EQ(state_of(*store, owner(1)), "1:kept");
}

TEST_F(SqliteFile, AMissingPermissionIsNamed) {
    store.reset();
    fs::permissions(site.path(), fs::perms::none);
    // The store's threads inherit this thread's user for files. It changes only under root.
    const auto user = static_cast<uid_t>(setfsuid(65534));
    const auto denied = site.open();
    setfsuid(user);
    EXPECT_THAT(save_now(*denied, owner(1), 2, "x"), FailsWith(Errc::permission_denied, site.path()));
    fs::permissions(site.path(), fs::perms::owner_all);
    EXPECT_EQ(state_of(*site.open(), owner(1)), "1:kept");
}

TEST_F(SqliteFile, AMissingFolderOrAnotherKindOfFileIsNamed) {
    EXPECT_THAT(load_now(*open_at(site.location() + "s/state.db"), owner(1)),
                FailsWith(Errc::io, "No such file"));
    const std::string text(1000, 't');
    std::ofstream{site.path() + ".txt"} << text;
    EXPECT_THAT(load_now(*open_at(site.location() + ".txt"), owner(1)),
                FailsWith(Errc::io, "not a database"));
    EXPECT_EQ(fs::file_size(site.path() + ".txt"), text.size());
}

TEST_F(SqliteFile, ADeletedFileIsNeitherWrittenNorCreatedAgain) {
    fs::remove(site.path());
    EXPECT_THAT(save_now(*store, owner(1), 2, "x"), FailsWith(Errc::io, "No such file"));
    EXPECT_FALSE(fs::exists(site.path()));
    for (const char* suffix : {"-wal", "-shm"}) fs::remove(site.path() + suffix);
    ASSERT_EQ(state_of(*site.open(), owner(1)), "0");
    EXPECT_THAT(load_now(*store, owner(1)), FailsWith(Errc::io, "replaced"));
}

TEST_F(SqliteFile, ARunningStoreNoticesANewerSchema) {
    site.sql("UPDATE muster_schema SET version = 2");
    EXPECT_THAT(save_now(*store, owner(1), 2, "x"), FailsWith(Errc::mismatch, "version 2"));
}

TEST_F(SqliteFile, CommitsAreSynchronous) {
    site.sql("CREATE TABLE seen (level); CREATE TRIGGER look AFTER UPDATE ON muster_entities "
             "BEGIN INSERT INTO seen SELECT synchronous FROM pragma_synchronous; END");
    ASSERT_THAT(save_now(*store, owner(1), 2, "x"), Succeeds());
    EXPECT_EQ(site.sql("SELECT level FROM seen"), "2"); // FULL
}

TEST_F(SqliteFile, NoCommitCanOvertakeACheckpointSoTheLogStaysSmall) {
    SqliteConnection rival{site.path(), false};
    rival.execute("PRAGMA busy_timeout = 0; PRAGMA wal_autocheckpoint = 0; CREATE TABLE rival (n)");
    int refused = 0;
    int committed = 0;
    const CheckpointSpy spy{[&] {
        try {
            rival.execute("INSERT INTO rival VALUES (1)");
            ++committed;
        } catch (const SqliteError&) {
            ++refused;
        }
    }};
    const auto database = make_database(site.location(), patient).value();
    ASSERT_FALSE(database->connect({}));
    for (std::uint32_t version = 2; version < 14; ++version) {
        const Request save{
            .kind = Kind::Save, .claim = owner(1), .number = version, .value = noise(1'000'000, version)};
        ASSERT_TRUE(std::holds_alternative<Committed>(database->run(std::vector{&save}, {})));
    }
    EXPECT_GT(refused, 0);
    EXPECT_EQ(committed, 0);
    EXPECT_LT(fs::file_size(site.path() + "-wal"), 7'000'000U);
}

TEST_F(SqliteFile, AReaderStopsNoSaveAndTheLogShrinksAfterIt) {
    SqliteConnection reader{site.path(), false};
    reader.execute("BEGIN; SELECT * FROM muster_entities");
    ASSERT_EQ(state_of(*store, owner(1, "large")), "0");
    ASSERT_THAT(save_now(*store, owner(1, "large"), 1, std::string(std::size_t{17} << 20, 's')), Succeeds());
    reader.execute("COMMIT");
    for (const std::uint64_t version : {2U, 3U})
        ASSERT_THAT(save_now(*store, owner(1), version, "x"), Succeeds());
    EXPECT_LE(fs::file_size(site.path() + "-wal"), std::size_t{16} << 20);
}

TEST_F(SqliteFile, TheDocumentedBackupNeedsNoWriteLockAndIsTheSameStore) {
    SqliteConnection writer{site.path(), false};
    writer.execute("BEGIN IMMEDIATE; DELETE FROM muster_entities");
    SqliteSite copy;
    site.sql("VACUUM INTO '" + copy.path() + "'");
    EXPECT_EQ(state_of(*copy.open(), owner(2)), "1:kept");
    EXPECT_EQ(copy.sql("SELECT id FROM muster_schema"), site.sql("SELECT id FROM muster_schema"));
}

/// Existing databases keep the text with which they were created. A change needs a new schema version.
TEST(Schema, VersionOneNeverChanges) {
    const auto fnv1a = [](std::string_view text) {
        std::uint64_t hash = 0xcbf29ce484222325;
        for (const char c : text) hash = (hash ^ static_cast<unsigned char>(c)) * 0x100000001b3;
        return hash;
    };
    EXPECT_EQ(fnv1a(sqlite_schema), 0x1fc58c6f0bd9c60aU);
    EXPECT_EQ(fnv1a(postgres_tables), 0x6f98cd6552e4f3e7U);
}

} // namespace

std::vector<EngineOf<Site>> all_engines() {
    return {{"Memory", [] { return std::make_unique<MemorySite>(); }},
            {"Sqlite", [] { return std::make_unique<SqliteSite>(); }}};
}

std::vector<EngineOf<DatabaseSite>> database_engines() {
    return {{"Sqlite", [] { return std::make_unique<SqliteSite>(); }}};
}

} // namespace muster::store::test

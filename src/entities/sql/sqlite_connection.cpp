// SPDX-License-Identifier: Apache-2.0
#include "sqlite_connection.hpp"

#include <chrono>
#include <filesystem>
#include <sys/stat.h>
#include <thread>

namespace muster::store {
namespace {

/// sqlite3_busy_timeout() backs off to pauses of 100 ms, in which a busy process takes the lock again.
int retry_every_millisecond(void* /*context*/, int attempts) {
    if (attempts >= 100) return 0;
    std::this_thread::sleep_for(std::chrono::milliseconds{1});
    return 1;
}

/// SQLite would let all users read a new file, and gives the side files the mode of the store. A file that
/// exists keeps its mode, and SQLite reports any other failure. mknod() needs no descriptor, whose closing
/// would release the locks of the process's other connections.
void create_private_file(std::filesystem::path path) {
    constexpr int links_max = 40;
    std::error_code ignored;
    for (int links = 0; links < links_max && std::filesystem::is_symlink(path, ignored); ++links)
        path = path.parent_path() / std::filesystem::read_symlink(path, ignored);
    static_cast<void>(::mknod(path.c_str(), S_IFREG | S_IRUSR | S_IWUSR, 0));
}

/// SQLite's default: 4 MB.
constexpr int checkpoint_pages = 1000;

/// A second connection takes the lock, because a checkpoint cannot run in a transaction, and because
/// SQLITE_CHECKPOINT_FULL goes on without the lock if it is busy. After a failure, the next commit tries
/// again.
int checkpoint_after_commit(void* lock_holder, sqlite3* connection, const char* database, int log_pages) {
    if (log_pages < checkpoint_pages) return SQLITE_OK;
    auto* const holder = static_cast<sqlite3*>(lock_holder);
    if (sqlite3_exec(holder, "BEGIN IMMEDIATE", nullptr, nullptr, nullptr) != SQLITE_OK) return SQLITE_OK;
    sqlite3_wal_checkpoint_v2(connection, database, SQLITE_CHECKPOINT_PASSIVE, nullptr, nullptr);
    // An error makes the commit's outcome unknown, upon which the store closes both connections.
    return sqlite3_exec(holder, "ROLLBACK", nullptr, nullptr, nullptr) == SQLITE_OK ? SQLITE_OK
                                                                                    : SQLITE_ERROR;
}

} // namespace

SqliteError::SqliteError(sqlite3* connection)
    : std::runtime_error(sqlite3_errmsg(connection)), code(sqlite3_extended_errcode(connection)),
      system_errno((code & 0xff) == SQLITE_IOERR || (code & 0xff) == SQLITE_CANTOPEN
                       ? sqlite3_system_errno(connection)
                       : 0) {}

void SqliteQuery::bind(int index, std::string_view bytes) {
    // A null pointer would bind NULL.
    if (index <= sqlite3_bind_parameter_count(statement_.get()))
        check(sqlite3_bind_blob64(statement_.get(), index, bytes.empty() ? "" : bytes.data(), bytes.size(),
                                  nullptr)); // SQLITE_STATIC
}

void SqliteQuery::bind(int index, std::int64_t number) {
    if (index <= sqlite3_bind_parameter_count(statement_.get()))
        check(sqlite3_bind_int64(statement_.get(), index, number));
}

bool SqliteQuery::next() {
    const int code = sqlite3_step(statement_.get());
    if (code != SQLITE_ROW && code != SQLITE_DONE) check(code);
    return code == SQLITE_ROW;
}

bool SqliteQuery::changes() {
    next();
    return sqlite3_changes(sqlite3_db_handle(statement_.get())) > 0;
}

std::int64_t SqliteQuery::number(int column) const { return sqlite3_column_int64(statement_.get(), column); }

std::optional<std::string> SqliteQuery::bytes(int column) const {
    if (sqlite3_column_type(statement_.get(), column) == SQLITE_NULL) return std::nullopt;
    const auto* const data = static_cast<const char*>(sqlite3_column_blob(statement_.get(), column));
    if (data != nullptr)
        return std::string(data, static_cast<std::size_t>(sqlite3_column_bytes(statement_.get(), column)));
    // The pointer is null both for an empty value and without memory.
    if (sqlite3_errcode(sqlite3_db_handle(statement_.get())) == SQLITE_NOMEM) check(SQLITE_NOMEM);
    return std::string{};
}

void SqliteQuery::reset(sqlite3_stmt* statement) {
    sqlite3_reset(statement);
    sqlite3_clear_bindings(statement);
}

void SqliteQuery::check(int code) const {
    if (code != SQLITE_OK) throw SqliteError{sqlite3_db_handle(statement_.get())};
}

SqliteConnection::SqliteConnection(const std::string& path, bool may_create) {
    if (may_create) create_private_file(path);
    sqlite3* opened = nullptr;
    const int code = sqlite3_open_v2(path.c_str(), &opened,
                                     SQLITE_OPEN_READWRITE | (may_create ? SQLITE_OPEN_CREATE : 0), nullptr);
    connection_.reset(opened);
    if (code != SQLITE_OK) throw SqliteError{opened};
    open_file_ = std::make_unique<SqliteOpenFile>(path);
    sqlite3_busy_handler(opened, retry_every_millisecond, nullptr);
}

SqliteQuery SqliteConnection::query(const char* sql) {
    auto& statement = statements_.try_emplace(sql, nullptr, sqlite3_finalize).first->second;
    if (!statement) {
        sqlite3_stmt* prepared = nullptr;
        if (sqlite3_prepare_v2(connection_.get(), sql, -1, &prepared, nullptr) != SQLITE_OK)
            throw SqliteError{connection_.get()};
        statement.reset(prepared);
    }
    return SqliteQuery{statement.get()};
}

void SqliteConnection::execute(const char* sql) {
    if (sqlite3_exec(connection_.get(), sql, nullptr, nullptr, nullptr) != SQLITE_OK)
        throw SqliteError{connection_.get()};
}

void SqliteConnection::checkpoint_under_write_lock() {
    lock_holder_ = std::make_unique<SqliteConnection>(sqlite3_db_filename(connection_.get(), "main"), false);
    sqlite3_wal_hook(connection_.get(), checkpoint_after_commit, lock_holder_->connection_.get());
}

bool SqliteConnection::has_moved() {
    int moved = 0;
    sqlite3_file_control(connection_.get(), "main", SQLITE_FCNTL_HAS_MOVED, &moved);
    return moved != 0;
}

bool SqliteConnection::roll_back() noexcept {
    return sqlite3_get_autocommit(connection_.get()) != 0 ||
           sqlite3_exec(connection_.get(), "ROLLBACK", nullptr, nullptr, nullptr) == SQLITE_OK;
}

} // namespace muster::store

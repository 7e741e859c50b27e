// SPDX-License-Identifier: Apache-2.0
#include "ledger.hpp"

#include <chrono>
#include <iostream>
#include <sqlite3.h>
#include <stdexcept>
#include <thread>

namespace bank {
namespace {

/// Another process holds a lock. The call has changed nothing.
struct Locked : std::runtime_error {
    using std::runtime_error::runtime_error;
};

/// Repeats `call` for as long as the file is locked. A frozen branch keeps its lock until it resumes or dies,
/// and that must not end the other branches. SQLite also reports a lock at once where waiting could deadlock.
template <class Call>
auto when_unlocked(Call call) {
    using namespace std::chrono_literals;
    auto warn_at = std::chrono::steady_clock::now() + 5s;
    for (;; std::this_thread::sleep_for(1ms)) {
        try {
            return call();
        } catch (const Locked& locked) {
            if (std::chrono::steady_clock::now() < warn_at) continue;
            std::cerr << "bank: waiting for another process: " + std::string{locked.what()} + '\n';
            warn_at += 1min;
        }
    }
}

/// Polls for a short transaction of another process. SQLite's own handler backs off to 100 ms a step.
int wait_for_lock(void* /*context*/, int attempts) {
    std::this_thread::sleep_for(std::chrono::microseconds(attempts < 500 ? 200 : 10'000));
    return attempts < 600 ? 1 : 0;
}

} // namespace

void Ledger::Close::operator()(sqlite3* database) const noexcept { sqlite3_close(database); }

void Ledger::Close::operator()(sqlite3_stmt* statement) const noexcept { sqlite3_finalize(statement); }

template <class... Integers>
void Ledger::bind(const Statement& statement, Integers... values) {
    sqlite3_reset(statement.get());
    int index = 0;
    (sqlite3_bind_int64(statement.get(), ++index, static_cast<sqlite3_int64>(values)), ...);
}

Ledger::Ledger(const std::string& path, std::int64_t accounts, std::int64_t opening_balance) : path_(path) {
    sqlite3* opened = nullptr;
    const int code = sqlite3_open(path.c_str(), &opened);
    database_.reset(opened);
    if (code != SQLITE_OK) fail();
    sqlite3_busy_handler(opened, wait_for_lock, nullptr);
    when_unlocked([&] { create(accounts, opening_balance); });
}

void Ledger::create(std::int64_t accounts, std::int64_t opening_balance) {
    // A commit survives the crash of a process. synchronous = FULL would make it survive a power loss.
    execute("PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL;"
            "CREATE TABLE IF NOT EXISTS fences (shard INTEGER PRIMARY KEY, epoch INTEGER, counter INTEGER);"
            "CREATE TABLE IF NOT EXISTS accounts (account INTEGER PRIMARY KEY, balance INTEGER)");
    if (balance(0)) return;
    const Statement open = prepare("WITH RECURSIVE numbers(n) AS"
                                   " (SELECT 0 UNION ALL SELECT n + 1 FROM numbers LIMIT ?1)"
                                   " INSERT OR IGNORE INTO accounts SELECT n, ?2 FROM numbers");
    bind(open, accounts, opening_balance);
    next_row(open);
}

muster::FencingToken Ledger::highest_token() {
    return when_unlocked([&]() -> muster::FencingToken {
        const Statement highest =
            prepare("SELECT epoch, counter FROM fences ORDER BY 1 DESC, 2 DESC LIMIT 1");
        if (!next_row(highest)) return {};
        return {static_cast<std::uint64_t>(sqlite3_column_int64(highest.get(), 0)),
                static_cast<std::uint64_t>(sqlite3_column_int64(highest.get(), 1))};
    });
}

void Ledger::claim(std::size_t shard, muster::FencingToken token) {
    when_unlocked([&] {
        const Statement raise = prepare("INSERT INTO fences VALUES (?1, ?2, ?3) ON CONFLICT (shard) DO UPDATE"
                                        " SET epoch = ?2, counter = ?3 WHERE (epoch, counter) < (?2, ?3)");
        bind(raise, shard, token.epoch, token.counter);
        next_row(raise);
        if (sqlite3_changes(database_.get()) == 0)
            throw std::runtime_error("shard " + std::to_string(shard) + " was claimed with a higher token");
    });
}

std::optional<std::int64_t> Ledger::balance(std::int64_t account) {
    return when_unlocked([&]() -> std::optional<std::int64_t> {
        const Statement select = prepare("SELECT balance FROM accounts WHERE account = ?1");
        bind(select, account);
        if (!next_row(select)) return std::nullopt;
        return sqlite3_column_int64(select.get(), 0);
    });
}

std::vector<bool> Ledger::commit(std::span<const Write> writes) {
    return when_unlocked([&] {
        const Statement store = prepare("UPDATE accounts SET balance = ?5 WHERE account = ?4 AND"
                                        " (?2, ?3) = (SELECT epoch, counter FROM fences WHERE shard = ?1)");
        std::vector<bool> accepted;
        execute("BEGIN IMMEDIATE");
        for (const Write& write : writes) {
            bind(store, write.shard, write.token.epoch, write.token.counter, write.account, write.balance);
            next_row(store);
            accepted.push_back(sqlite3_changes(database_.get()) != 0);
        }
        execute("COMMIT");
        return accepted;
    });
}

void Ledger::execute(const char* sql) {
    if (sqlite3_exec(database_.get(), sql, nullptr, nullptr, nullptr) != SQLITE_OK) fail();
}

Ledger::Statement Ledger::prepare(const char* sql) {
    sqlite3_stmt* statement = nullptr;
    if (sqlite3_prepare_v2(database_.get(), sql, -1, &statement, nullptr) != SQLITE_OK) fail();
    return Statement{statement};
}

bool Ledger::next_row(const Statement& statement) {
    const int code = sqlite3_step(statement.get());
    if (code != SQLITE_ROW && code != SQLITE_DONE) fail();
    return code == SQLITE_ROW;
}

/// Also rolls back an open transaction, which would lock out the other nodes.
void Ledger::fail() {
    const std::string message = path_ + ": " + sqlite3_errmsg(database_.get());
    const int code = sqlite3_errcode(database_.get());
    sqlite3_exec(database_.get(), "ROLLBACK", nullptr, nullptr, nullptr);
    // SQLITE_PROTOCOL: a reader has waited in vain for a process that is updating the index of the log.
    if (code == SQLITE_BUSY || code == SQLITE_PROTOCOL) throw Locked(message);
    throw std::runtime_error(message);
}

} // namespace bank

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The bank's store: one SQLite file that all nodes open. It stands for any database with transactions.
///
/// A lease cannot recall a write that is already under way when its owner freezes. The ledger therefore keeps
/// the highest fencing token of each shard, and refuses writes that carry another one.
#include <cstddef>
#include <cstdint>
#include <memory>
#include <muster/sharding/fencing_token.hpp>
#include <optional>
#include <span>
#include <string>
#include <vector>

struct sqlite3;
struct sqlite3_stmt;

namespace bank {

struct Write {
    std::size_t shard = 0;
    muster::FencingToken token;
    std::int64_t account = 0;
    std::int64_t balance = 0;
};

/// Every call blocks, for as long as another process has locked the file. Other failures throw
/// std::runtime_error with SQLite's message. One thread at a time.
class Ledger {
public:
    /// Creates the file if necessary, with the accounts 0 to `accounts` - 1.
    Ledger(const std::string& path, std::int64_t accounts, std::int64_t opening_balance);

    /// The highest token of all shards. A restarted cluster must issue higher ones.
    muster::FencingToken highest_token();
    /// Makes `token` the only one that may write to `shard`. Throws if a later owner has claimed the shard.
    void claim(std::size_t shard, muster::FencingToken token);
    /// In cents. Nothing if there is no such account.
    std::optional<std::int64_t> balance(std::int64_t account);
    /// Stores the writes in one transaction. Returns for each whether its token was still valid.
    std::vector<bool> commit(std::span<const Write> writes);

private:
    struct Close {
        void operator()(sqlite3* database) const noexcept;
        void operator()(sqlite3_stmt* statement) const noexcept;
    };
    using Statement = std::unique_ptr<sqlite3_stmt, Close>;

    void create(std::int64_t accounts, std::int64_t opening_balance);
    void execute(const char* sql);
    Statement prepare(const char* sql);
    template <class... Integers>
    void bind(const Statement& statement, Integers... values);
    bool next_row(const Statement& statement);
    [[noreturn]] void fail();

    std::string path_;
    std::unique_ptr<sqlite3, Close> database_;
};

} // namespace bank

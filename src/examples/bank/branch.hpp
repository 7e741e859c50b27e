// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A node of the bank. It hosts accounts as entities, and replies to a deposit once the ledger has stored it.
#include "ledger.hpp"
#include <atomic>
#include <boost/asio/thread_pool.hpp>
#include <muster/sharding/entities.hpp>
#include <mutex>

namespace bank {

inline constexpr std::int64_t account_count = 1'000'000;

/// The key is the account's number. An ask is an amount of cents as text, negative for a withdrawal.
/// The reply is the new balance with the manifest "balance", or a reason with the manifest "refused".
inline muster::ShardGroupOptions account_options() { return {.name = "accounts", .count = 100}; }

/// Accounts run on the node's loop. The ledger blocks, so it has a thread of its own.
class Branch {
public:
    /// Throws if the ledger cannot be opened. Destroy the Branch after the node has left.
    Branch(muster::ClusterDaemonHandle& node, boost::asio::any_io_executor loop,
           const std::string& ledger_path);
    ~Branch();

    std::size_t shards() const { return entities_->group().status().running.size(); }

private:
    class Account;
    class AccountEntity;
    struct Journal {
        std::vector<Write> writes;
        std::vector<muster::ActorAddress> askers;
    };

    boost::asio::awaitable<void> begin(std::size_t shard, muster::FencingToken token);
    boost::asio::awaitable<void> claim(std::size_t shard, muster::FencingToken token);
    boost::asio::awaitable<void> finish_writes();
    void load(std::shared_ptr<Account> account, std::int64_t number);
    void store(const Write& write, muster::ActorAddress asker);
    void commit();
    void reply(const muster::ActorAddress& asker, std::string_view manifest, std::string_view text);

    muster::ClusterDaemonHandle& node_;
    boost::asio::any_io_executor loop_;
    Ledger ledger_;
    std::atomic<std::size_t> unanswered_ = 0; ///< asks; bounds all queues of the branch
    std::mutex mutex_;
    Journal journal_; ///< waits for the next transaction; guarded by mutex_
    boost::asio::thread_pool ledger_thread_{1};
    std::optional<muster::Entities> entities_;
};

} // namespace bank

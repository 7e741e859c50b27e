// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A client of the bank: a member that hosts no accounts. Each function returns a line of JSON.
#include <atomic>
#include <condition_variable>
#include <muster/sharding/entities.hpp>
#include <mutex>
#include <thread>

namespace bank {

class Teller {
public:
    explicit Teller(muster::ClusterDaemonHandle& node);
    ~Teller() { stop(); }

    /// Waits for the reply.
    std::string deposit(const std::string& account, const std::string& cents) const;
    /// Deposits one cent into random accounts at this rate, whether replies come or not.
    std::string load(std::uint32_t per_second);
    /// Ends the load, waits for its replies, and reports them.
    std::string stop();

private:
    using Clock = std::chrono::steady_clock;
    struct Totals {
        std::uint64_t sent = 0;
        std::uint64_t confirmed = 0;
        std::uint64_t failed = 0;
        Clock::duration longest_wait{};
    };

    void send(std::uint32_t per_second);
    void count(const muster::result<muster::Answer>& reply, Clock::time_point due);

    muster::Entities accounts_;
    std::mutex mutex_;
    std::condition_variable replied_;
    Totals totals_; ///< guarded by mutex_
    std::atomic<bool> is_stopping_ = false;
    std::thread sender_;
};

} // namespace bank

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The handlers of the load program.
#include "stream.hpp"

#include <algorithm>
#include <boost/asio/awaitable.hpp>
#include <boost/asio/thread_pool.hpp>
#include <muster/version.hpp>

namespace load {

/// | path           | for each tell                                                           |
/// |----------------|-------------------------------------------------------------------------|
/// | /user/sink     | records it                                                              |
/// | /user/busy     | records it, and computes on its loop for the set cost                   |
/// | /user/slow     | records it, and sleeps for the set cost                                 |
/// | /user/reply    | replies with the request's manifest, and as many bytes as its text says |
/// | /user/awaiting | awaits a timer for the set cost, and then records it; not before 0.13   |
///
/// /user/slow has a mailbox on a thread of its own. The others each have a worker, if the node has workers.
class Recipients {
public:
    Recipients(muster::net::Runtime& runtime, muster::ClusterDaemonHandle& node) {
        using muster::Delivery;
        receive_on_a_worker(node, "/user/sink", [this](const Delivery& tell) { arrivals_.record(tell); });
        receive_on_a_worker(node, "/user/busy", [this](const Delivery& tell) { compute(tell); });
        const muster::MailboxOptions on_own_thread{worker_.get_executor()};
        node.receive(
                "/user/slow", [this](const Delivery& tell) { sleep(tell); }, on_own_thread)
            .value()
            .detach();
        receive_on_a_worker(node, "/user/reply", &reply);
        receive_awaiting(runtime, node);
    }

    void set_cost(std::chrono::microseconds cost) { cost_ = cost; }
    const Arrivals& arrivals() const { return arrivals_; }
    /// The most calls of /user/awaiting that were open at once.
    std::size_t open_calls_max() const { return open_calls_max_; }

private:
    void receive_awaiting(muster::net::Runtime& runtime, muster::ClusterDaemonHandle& node) {
        muster::MailboxOptions options;
        options.calls_max = 16;
        if (!node.workers().empty()) options.worker = 0;
        muster::net::Runtime* const loop = options.worker ? node.workers().front() : &runtime;
        const auto handler = [this, loop](const muster::Delivery& tell) { return await(*loop, tell); };
        node.receive("/user/awaiting", handler, options).value().detach();
    }

    /// A call ends no earlier than the one before it, so the record shows the order in which they began.
    boost::asio::awaitable<void> await(muster::net::Runtime& loop, const muster::Delivery& tell) {
        const std::uint64_t turn = calls_begun_++;
        open_calls_max_ = std::max<std::size_t>(open_calls_max_, calls_begun_ - calls_ended_);
        do {
            const auto slept = co_await loop.sleep_for(cost_.load());
            if (!slept) co_return;
        } while (calls_ended_ != turn);
        arrivals_.record(tell);
        ++calls_ended_;
    }

    /// Makes up for preemption, so that a backlog of expensive tells takes as long on a busy machine.
    void compute(const muster::Delivery& tell) {
        constexpr int catch_up_tells_max = 32;
        const std::chrono::microseconds cost = cost_;
        arrivals_.record(tell);
        const auto earliest = std::chrono::steady_clock::now() - catch_up_tells_max * cost;
        busy_until_ = std::max(busy_until_, earliest) + cost;
        while (std::chrono::steady_clock::now() < busy_until_) {
        }
    }

    void sleep(const muster::Delivery& tell) {
        arrivals_.record(tell);
        std::this_thread::sleep_for(cost_.load());
    }

    // Ignores the result of reply(), as most applications do.
    static void reply(const muster::Delivery& ask) {
        const std::string payload(std::stoul(std::string{ask.text()}), 'r');
        ask.reply(ask.manifest(), muster::payload_of(payload));
    }

    Arrivals arrivals_;
    std::atomic<std::chrono::microseconds> cost_{};
    std::chrono::steady_clock::time_point busy_until_;
    std::uint64_t calls_begun_ = 0; ///< without a lock, because calls never run in parallel
    std::uint64_t calls_ended_ = 0;
    std::atomic<std::size_t> open_calls_max_ = 0;
    boost::asio::thread_pool worker_{1};
};

} // namespace load

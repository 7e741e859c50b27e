// SPDX-License-Identifier: Apache-2.0
#include "teller.hpp"

#include "branch.hpp"
#include <boost/asio/use_future.hpp>
#include <iomanip>
#include <random>
#include <sstream>

namespace bank {

using namespace std::chrono_literals;

Teller::Teller(muster::ClusterDaemonHandle& node)
    : accounts_(muster::Entities::start_proxy(node, account_options()).value()) {}

std::string Teller::deposit(const std::string& account, const std::string& cents) const {
    const auto reply = accounts_.async_ask(account, muster::text(cents), 60s, boost::asio::use_future).get();
    std::ostringstream line;
    line << R"({"event":"deposit",)";
    if (reply && reply->manifest == "balance")
        line << R"("balance":)" << reply->payload.text() << '}';
    else
        line << R"("error":)"
             << std::quoted(reply ? std::string{reply->payload.text()} : reply.error().message()) << '}';
    return line.str();
}

std::string Teller::load(std::uint32_t per_second) {
    stop();
    is_stopping_ = false;
    sender_ = std::thread([this, per_second] { send(per_second); });
    return R"({"event":"load"})";
}

void Teller::send(std::uint32_t per_second) {
    std::minstd_rand random{std::random_device{}()};
    for (auto due = Clock::now(); !is_stopping_; due += Clock::duration{1s} / per_second) {
        std::this_thread::sleep_until(due);
        {
            const std::lock_guard lock{mutex_};
            ++totals_.sent;
        }
        accounts_.async_ask(std::to_string(random() % account_count), muster::text("1"), 10s,
                            [this, due](const muster::result<muster::Answer>& reply) { count(reply, due); });
    }
}

void Teller::count(const muster::result<muster::Answer>& reply, Clock::time_point due) {
    const std::lock_guard lock{mutex_};
    ++(reply && reply->manifest == "balance" ? totals_.confirmed : totals_.failed);
    totals_.longest_wait = std::max(totals_.longest_wait, Clock::now() - due);
    replied_.notify_one();
}

std::string Teller::stop() {
    is_stopping_ = true;
    if (sender_.joinable()) sender_.join();
    std::unique_lock lock{mutex_};
    replied_.wait(lock, [this] { return totals_.confirmed + totals_.failed == totals_.sent; });
    const Totals totals = std::exchange(totals_, {});
    std::ostringstream line;
    line << R"({"event":"stop","confirmed":)" << totals.confirmed << R"(,"failed":)" << totals.failed
         << R"(,"longest_wait_ms":)" << totals.longest_wait / 1ms << '}';
    return line.str();
}

} // namespace bank

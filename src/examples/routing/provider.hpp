// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The service "primes", which counts the primes below a number. Its metadata key holds its load.
#include <atomic>
#include <charconv>
#include <muster/muster.hpp>
#include <string>

namespace routing {

inline unsigned count_primes(unsigned limit) {
    unsigned count = 0;
    for (unsigned number = 2; number < limit; ++number) {
        unsigned divisor = 2;
        while (divisor * divisor <= number && number % divisor != 0) ++divisor;
        if (divisor * divisor > number) ++count;
    }
    return count;
}

/// Create it before the node runs, and destroy it after that.
class Provider {
public:
    Provider(muster::Node& node, const boost::asio::any_io_executor& executor) : node_(node) {
        const muster::MailboxOptions mailbox{
            .executor = executor, .tells_max = 100, .overflow = muster::MailboxOverflow::Reject};
        const auto handler = [this](const muster::Delivery& request) { handle(request); };
        handler_ = node.receive("/user/primes", handler, mailbox).value();
        advertise();
    }
    ~Provider() { handler_.end_and_wait(); }

private:
    void handle(const muster::Delivery& request) {
        const std::string_view text = request.text();
        if (text == "survey") {
            request.reply(muster::text(std::to_string(jobs_done_)));
            return;
        }
        unsigned limit = 0;
        const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), limit);
        if (error != std::errc{} || end != text.data() + text.size() || limit > 2'000'000)
            return request.fail(muster::application_error(400, "send a number from 0 to 2000000"));

        is_busy_ = true;
        const unsigned count = count_primes(limit);
        is_busy_ = false;
        ++jobs_done_;
        request.reply(muster::text(std::to_string(count)));
    }

    void advertise() {
        load_ = (load_ + (is_busy_ ? 100 : 0)) / 2; // a moving average, in percent
        if (node_.set_metadata({{"service.primes", std::to_string(load_)}}))
            timer_ = node_.call_after(std::chrono::milliseconds{100}, [this] { advertise(); });
    }

    muster::Node& node_;
    std::atomic<bool> is_busy_{false};
    std::size_t jobs_done_ = 0; ///< used on the executor
    int load_ = 0;              ///< used on the node's thread
    muster::Registration handler_;
    muster::Registration timer_;
};

} // namespace routing

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Durable accounts that list every payment, and clients that repeat a payment until they know its outcome.
#include "journal.hpp"
#include <boost/asio/steady_timer.hpp>
#include <filesystem>
#include <map>
#include <random>
#include <vector>

namespace actor_load::bank {

// As in bank_checker.py.
inline constexpr unsigned account_count = 16;
inline constexpr long opening_cents = 100;

struct Pay {
    static constexpr auto manifest = "pay";
    using Reply = std::size_t; ///< its place among the debits
    long id = 0;
    std::string to;
    long cents = 0;
};
struct Credit {
    static constexpr auto manifest = "credit";
    long id = 0;
    long cents = 0;
};
struct Receipt {
    static constexpr auto manifest = "receipt";
    long id = 0;
};
struct Statement {
    static constexpr auto manifest = "statement";
    using Reply = std::map<std::string, std::vector<long>>;
};

struct Account : muster::DurableActor<Account, Pay, Credit, Receipt, Statement> {
    explicit Account(const Journal& journal) : journal_(journal) {}

    /// It checks last, so that a declined payment has to be undone.
    muster::result<std::size_t> on(const Pay& pay) {
        state.cents -= pay.cents;
        state.debits.push_back(pay.id);
        send(pay.to, Credit{pay.id, pay.cents});
        remind(std::to_string(pay.id), Receipt{pay.id}, 200ms);
        if (state.cents < 0) return muster::application_error(402, "not enough money");
        return state.debits.size() - 1;
    }
    void on(Credit credit) {
        if (std::filesystem::exists(journal_.path() + ".holds-credits")) {
            journal_.add("held", key(), credit.id);
            throw std::runtime_error{"credits are held"};
        }
        state.cents += credit.cents;
        state.credits.push_back(credit.id);
        if (credit.id % 50 == 0) passivate();
    }
    void on(Receipt receipt) { state.receipts.push_back(receipt.id); }
    Statement::Reply on(Statement) const {
        return {{"cents", {state.cents}},
                {"debits", state.debits},
                {"credits", state.credits},
                {"receipts", state.receipts}};
    }

    struct Books {
        long cents = opening_cents;
        std::vector<long> debits, credits, receipts;
    } state;

private:
    const Journal& journal_;
};

/// It also repeats some payments that were acknowledged.
inline awaitable<void> pay(Client client, muster::ActorsRef<Account> accounts) {
    static std::atomic<long> count{0};
    std::mt19937 random{client.journal.process() * 1000 + client.number};
    const auto executor = co_await boost::asio::this_coro::executor;
    boost::asio::steady_timer pause{executor};
    const std::string from = client.key(client.number % account_count);
    while (client.goes_on) {
        const Pay order{client.journal.process() * 1'000'000'000L + ++count,
                        client.key(random() % account_count), static_cast<long>(1 + random() % 10)};
        const std::string request = std::to_string(order.id);
        const auto once = accounts.with_idempotency_key(request);
        client.journal.add("ordered", from, order.id, order.to, order.cents);
        for (bool repeats = true; repeats && client.goes_on;) {
            pause.expires_after(std::chrono::milliseconds{random() % 200});
            co_await pause.async_wait(boost::asio::use_awaitable);
            const auto place = co_await once.ask(from, order);
            if (!place && place.error() == muster::Errc::application) {
                client.journal.add("declined", from, order.id);
                repeats = false;
            } else if (client.journal.check(from, place)) {
                client.journal.add("acknowledged", from, order.id, *place);
                repeats = random() % 8 == 0;
            }
        }
    }
}

} // namespace actor_load::bank

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Accounts that await each other.
#include "journal.hpp"
#include <random>

namespace actor_load {

struct Pay {
    static constexpr auto manifest = "pay";
    std::string to;
    long cents = 0;
    void serialize(auto& archive, unsigned) { archive& to& cents; }
};
struct Credit {
    static constexpr auto manifest = "credit";
    static constexpr bool interleaves = true;
    long cents = 0;
    void serialize(auto& archive, unsigned) { archive& cents; }
};
struct Balance {
    static constexpr auto manifest = "balance";
    using Reply = long;
};

struct Account : muster::Actor<Account, Pay, Credit, Balance> {
    explicit Account(const Journal& to) : journal(to) {}

    void on_start(muster::StartReason reason) const { journal.add("start", key(), name_of(reason)); }
    awaitable<muster::result<void>> on(Pay pay) {
        state -= pay.cents;
        co_await sleep(20ms);
        const Credit credit{pay.cents};
        co_return co_await actors<Account>().ask(pay.to, credit, patience);
    }
    void on(Credit credit) { state += credit.cents; }
    long on(Balance) const { return state; }

    const Journal& journal;
    long state = 0;
};

/// The clients 2n and 2n + 1 choose the same pairs of 1000 accounts, and pay in opposite directions.
inline awaitable<void> pay(Client client, muster::ActorsRef<Account> accounts) {
    constexpr unsigned count = 1000;
    std::mt19937 random{client.number / 2};
    while (client.goes_on) {
        auto from = static_cast<unsigned>(random() % count);
        auto to = static_cast<unsigned>((from + 1 + random() % (count - 1)) % count);
        if (client.number % 2 == 1) std::swap(from, to);
        const std::string key = client.key(from);
        const Pay payment{client.key(to), 1 + client.number};
        const auto paid = co_await accounts.ask(key, payment, patience);
        if (client.journal.check(key, paid)) client.journal.add("paid", key, payment.to, payment.cents);
    }
}

} // namespace actor_load

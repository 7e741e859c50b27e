// SPDX-License-Identifier: Apache-2.0
#pragma once
/// An account of the simulated bank. It records every payment, so that an audit finds a lost or repeated one.
#include <map>
#include <muster/sharding/actors.hpp>
#include <stdexcept>
#include <vector>

namespace muster::sim::bank {

struct Pay {
    static constexpr auto manifest = "pay";
    using Reply = bool;
    std::uint32_t id = 0;
    std::uint32_t to = 0;
    std::int64_t cents = 0;
};
struct Credit {
    static constexpr auto manifest = "credit";
    std::uint32_t id = 0;
    std::uint32_t from = 0;
    std::int64_t cents = 0;
};
/// Its turn is a coroutine, which a Wake cannot carry.
struct AwaitedCredit {
    static constexpr auto manifest = "awaited credit";
    Credit credit;
};
/// Adds a coin to a till, which is an account that exists only while it has coins.
struct DropCoin {
    static constexpr auto manifest = "drop coin";
    using Reply = bool;
    std::uint32_t till = 0;
    std::uint32_t coin = 0;
};
/// Sends the till's coins to the vault, and erases the till.
struct EmptyTill {
    static constexpr auto manifest = "empty till";
    using Reply = bool;
};
using Coins = std::map<std::uint32_t, std::vector<std::uint32_t>>; ///< by till, in their order
struct Deposit {
    static constexpr auto manifest = "deposit";
    Coins coins;
};
inline constexpr std::string_view vault_key = "vault";

struct Books {
    std::int64_t cents = 0;
    // The payments to and from each account, in their order.
    std::map<std::uint32_t, std::vector<std::uint32_t>> paid;
    std::map<std::uint32_t, std::vector<std::uint32_t>> received;
    Coins coins; ///< of a till, or of the vault
};
struct Audit {
    static constexpr auto manifest = "audit";
    using Reply = Books;
};

struct Account : DurableActor<Account, Pay, Credit, AwaitedCredit, DropCoin, EmptyTill, Deposit, Audit> {
    explicit Account(const bool* flag) : credits_fail(flag) {}
    bool on(Pay pay) {
        state.cents -= pay.cents;
        state.paid[pay.to].push_back(pay.id);
        const auto self = static_cast<std::uint32_t>(std::stoul(std::string{key()}));
        const Credit credit{pay.id, self, pay.cents};
        if (pay.id % 25 == 0)
            send(std::to_string(pay.to), AwaitedCredit{credit});
        else
            send(std::to_string(pay.to), credit);
        return true;
    }
    void on(Credit credit) {
        if (*credits_fail && credit.id % 40 == 0 && entity_context().attempt() == 1)
            throw std::runtime_error{"not yet"};
        state.cents += credit.cents;
        state.received[credit.from].push_back(credit.id);
    }
    boost::asio::awaitable<void> on(AwaitedCredit awaited) {
        co_await sleep(std::chrono::milliseconds{5});
        on(awaited.credit);
    }
    bool on(DropCoin drop) {
        state.coins[drop.till].push_back(drop.coin);
        return true;
    }
    bool on(EmptyTill /*message*/) {
        if (!state.coins.empty()) send(vault_key, Deposit{state.coins});
        erase();
        return true;
    }
    /// Some wait for seconds, during which their till is erased and could be pruned.
    void on(const Deposit& deposit) {
        for (const auto& [till, coins] : deposit.coins) {
            if (*credits_fail && coins.front() % 8 == 0 && entity_context().attempt() == 1)
                throw std::runtime_error{"not yet"};
            state.coins[till].insert(state.coins[till].end(), coins.begin(), coins.end());
        }
    }
    Books on(Audit /*message*/) const { return state; }

    Books state;
    const bool* credits_fail;
};

} // namespace muster::sim::bank

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The entities of the drills. Each state is a set of coins, so that a lost one can be named.
#include <muster/sharding/actors.hpp>
#include <set>

namespace muster::sim::drills {

using Coins = std::set<std::uint64_t>;

struct Pay {
    using Reply = bool;
    static constexpr auto manifest = "pay";
    template <class Archive>
    void serialize(Archive& archive, unsigned /*version*/) {
        archive& coin& work_ms;
    }

    std::uint64_t coin = 0;
    std::int64_t work_ms = 0;
};

/// Saves each new coin, even if its work was cancelled.
struct Account : Actor<Account, Pay> {
    boost::asio::awaitable<bool> on(Pay pay) {
        bool has_worked = true;
        try {
            if (pay.work_ms > 0) co_await sleep(std::chrono::milliseconds{pay.work_ms});
        } catch (const std::exception&) {
            has_worked = false;
        }
        if (state.insert(pay.coin).second) co_await save();
        co_return has_worked;
    }

    Coins state;
};

/// Relies on save_interval.
struct Vault : Actor<Vault, Pay> {
    bool on(const Pay& pay) { return state.insert(pay.coin).second; }

    Coins state;
};

/// Has no store. It passes half of its coins to the Vault of its key at once, and the rest when it stops.
struct Purse : Actor<Purse, Pay> {
    boost::asio::awaitable<result<bool>> on(Pay pay) {
        if (pay.coin % 2 == 0) co_return state.insert(pay.coin).second;
        auto asked = actors<Vault>().ask(key(), pay);
        co_return co_await std::move(asked);
    }
    /// It ignores errors, since the leave has to report them.
    boost::asio::awaitable<void> on_stop(StopReason /*reason*/) {
        const Coins coins = std::exchange(state, {});
        for (const std::uint64_t coin : coins) {
            const Pay pay{coin};
            if (coin % 4 == 0) {
                static_cast<void>(actors<Vault>().tell(key(), pay));
            } else {
                auto asked = actors<Vault>().ask(key(), pay);
                static_cast<void>(co_await std::move(asked));
            }
        }
    }

    Coins state;
};

} // namespace muster::sim::drills

// SPDX-License-Identifier: Apache-2.0
#include "tills.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace muster::sim::bank {
namespace {

constexpr std::chrono::seconds till_ask_timeout{2};

std::string key_of_till(std::uint32_t till) { return "till " + std::to_string(till); }

} // namespace

void Tills::use(const Front& front) {
    const auto till = static_cast<std::uint32_t>(random_.below(till_count));
    if (random_.chance(1, 2))
        return front.async_ask(key_of_till(till), EmptyTill{}, till_ask_timeout, [](const result<bool>&) {});
    const auto coin = static_cast<std::uint32_t>(record_->coins.size());
    record_->coins.push_back({till});
    front.async_ask(key_of_till(till), DropCoin{till, coin}, till_ask_timeout,
                    [record = record_, coin](const result<bool>& reply) {
                        if (reply) record->coins[coin].acknowledged_at = record->coins.size();
                    });
}

std::string Tills::audit(const Front& front, const MemoryEntityStore& database, const StoreScope& scope) {
    std::string wrong;
    for (std::uint32_t till = 0; till < till_count; ++till) {
        const auto row = database.row(scope, key_of_till(till));
        if (row) wrong = fmt::format("till {} is erased, and still has a row", till);
        // A coin whose ask has timed out may arrive late.
        if (record_->is_emptied[till] && !(row && row->stored.state)) continue;
        wrong = fmt::format("till {} cannot be emptied", till);
        front.async_ask(key_of_till(till), EmptyTill{}, till_ask_timeout,
                        [record = record_, till](const result<bool>& reply) {
                            if (reply) record->is_emptied[till] = true;
                        });
    }
    if (!wrong.empty()) return wrong;

    front.async_ask(vault_key, Audit{}, till_ask_timeout, [record = record_](const result<Books>& books) {
        if (books) record->vault = books->coins;
    });
    return record_->vault ? check_vault(*record_->vault) : "the vault does not reply";
}

std::string Tills::check_vault(const Coins& vault) const {
    const std::vector<Coin>& coins = record_->coins;
    std::vector<bool> has_arrived(coins.size());
    for (const auto& [till, arrived] : vault) {
        std::size_t newest = 0;
        for (const std::uint32_t coin : arrived) {
            if (has_arrived.at(coin)) return fmt::format("coin {} has reached the vault twice", coin);
            has_arrived[coin] = true;
            if (coins[coin].acknowledged_at.value_or(coins.size()) <= newest)
                return fmt::format("coin {} of till {} has overtaken coin {}", newest, till, coin);
            newest = std::max<std::size_t>(newest, coin);
        }
    }
    for (std::size_t coin = first_safe_coin_; coin < coins.size(); ++coin)
        if (coins[coin].acknowledged_at && !has_arrived[coin])
            return fmt::format("coin {} of till {} was acknowledged, and is lost", coin, coins[coin].till);
    return {};
}

} // namespace muster::sim::bank

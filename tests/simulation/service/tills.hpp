// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Tills: keys of the simulated bank that are erased and created again all the time, and their checker. A
/// coin goes into a till, and reaches the vault when the till is emptied. The asks have no idempotency key,
/// because a kept reply would keep the till's row.
#include "account.hpp"
#include <muster/sharding/memory_entity_store.hpp>
#include <muster/sim/random.hpp>
#include <optional>

namespace muster::sim::bank {

class Tills {
public:
    using Front = ActorsRef<Account>;

    explicit Tills(std::uint64_t seed) : random_(seed ^ 0x74696c6c73ULL) {}

    /// Drops a coin into a till, or empties one.
    void use(const Front& front);
    /// The database has lost its last commits, and with them any of the coins so far.
    void excuse_losses() noexcept { first_safe_coin_ = record_->coins.size(); }

    /// After the last use(), call this about once a second until it returns nothing. It empties the tills,
    /// reads the vault, and returns what is still wrong: a coin that is lost, doubled or out of order, or the
    /// row of an erased till.
    std::string audit(const Front& front, const MemoryEntityStore& database, const StoreScope& scope);

private:
    static constexpr std::uint32_t till_count = 6;

    struct Coin {
        std::uint32_t till = 0;
        /// How many coins had been dropped when this one was acknowledged.
        std::optional<std::size_t> acknowledged_at{};
    };
    /// What the replies have shown. They may come after this object has ended.
    struct Record {
        std::vector<Coin> coins;
        std::vector<bool> is_emptied = std::vector<bool>(till_count); ///< by audit()
        std::optional<Coins> vault;
    };

    std::string check_vault(const Coins& vault) const;

    Random random_;
    std::shared_ptr<Record> record_ = std::make_shared<Record>();
    std::size_t first_safe_coin_ = 0;
};

} // namespace muster::sim::bank

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What the drills share: their types on each node, a database, and the coins that it must hold.
#include "../scenario.hpp"
#include "drill_types.hpp"
#include <muster/sharding/memory_entity_store.hpp>
#include <muster/sim/world.hpp>

namespace muster::sim::drills {

/// It must outlive the World. Its checks throw Violation.
class Ground {
public:
    struct Types {
        std::optional<Actors<Account>> accounts;
        std::optional<Actors<Account>> desks; ///< their asks expire
        std::optional<Actors<Vault>> vaults;
        std::optional<Actors<Purse>> purses;
        std::shared_ptr<void> tallies;     ///< the Actors of the durable drills
        std::shared_ptr<void> carts;       ///< the Actors of either build
        std::shared_ptr<void> application; ///< what the process ran before
    };
    struct Host {
        std::size_t node = 0;
        Types* types = nullptr; ///< its process owns them
        bool reaches_store = true;
        bool loses_only_replies = false; ///< without `reaches_store`, its calls still take effect
    };
    static constexpr std::size_t keys = 12;
    static constexpr Duration usual_store_delay_max = std::chrono::milliseconds{10};

    /// The cluster is at rest.
    Ground(World& in, const Scenario& scenario);

    Duration between(Duration low, Duration high) {
        return Duration{random.between(low.count(), high.count())};
    }
    Host& any_host() { return hosts[random.below(hosts.size())]; }
    /// With a client of the database.
    ActorOptions options_for(const Host& host, const char* name);
    template <class Type>
    Actors<Type> start(const Host& host, ActorOptions options) {
        return Actors<Type>::start(world[host.node].daemon(), std::move(options)).value();
    }

    /// A new coin, which that row must hold in the end.
    Pay mint(const char* type, const std::string& key);
    /// Its ask has failed, so the row need not hold it.
    void write_off(const Pay& pay) { minted_.at(pay.coin) = {}; }
    template <class Type, class Message, class Outcome = result<ReplyOf<Message>>>
    Outcome ask(const Actors<Type>& type, const std::string& key, const Message& message) {
        const auto reply = std::make_shared<std::optional<Outcome>>();
        type.async_ask(key, message, ask_timeout, [reply](Outcome outcome) { *reply = std::move(outcome); });
        require(world.run_until([&] { return reply->has_value(); }, 2 * ask_timeout),
                "an ask never completes");
        return **reply;
    }

    void require(bool holds, const std::string& otherwise) const;
    template <class T>
    void require_success(const result<T>& outcome, const std::string& of) const {
        if (!outcome) require(false, of + " fails: " + outcome.error().message());
    }
    void require_stored(const char* type, const std::string& after) const;

    World& world;
    Random random;
    Duration store_delay_max = usual_store_delay_max; ///< each way
    std::vector<Host> hosts;                          ///< the voting nodes, in a random order

private:
    const Scenario& scenario_;
    MemoryEntityStore database_;
    StoreScope scope_;                                             ///< without a type
    std::vector<std::pair<std::string_view, std::string>> minted_; ///< type and key, by coin
};

} // namespace muster::sim::drills

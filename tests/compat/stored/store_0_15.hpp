// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What 0.15.0 stored: the accounts of store_0_8.hpp, kept replies with the digests of their asks, the floor
/// of a shard whose erased key is pruned, and a state with links.
#include "store_0_8.hpp"
#include "support.hpp"
#include <cstdint>
#include <cstdlib>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <unordered_set>
#include <vector>

namespace reader::v0_15 {

inline constexpr std::chrono::seconds writing_time{1'799'500'000};

enum class Urgency : std::uint8_t { Low, High };
struct Line {
    std::string item;
    double price = 0;
};
/// Its fields are of the kinds that a digest treats differently.
struct Invoice {
    static constexpr auto manifest = "invoice";
    using Reply = long; ///< how many documents are filed
    std::string customer = "alice";
    Urgency urgency = Urgency::High;
    std::optional<long> discount = 5;
    std::vector<Line> lines{{"tea", 2.5}, {"a cake with a name of over sixteen bytes", 4}};
    std::map<std::string, long> taxes{{"city", 1}, {"state", 2}};
    std::unordered_set<long> coupons{3, 4, 5};
};
struct Decade {
    long y0 = 0, y1 = 1, y2 = 2, y3 = 3, y4 = 4, y5 = 5, y6 = 6, y7 = 7, y8 = 8, y9 = 9;
};
/// It has more fields than a digest has columns.
struct Census {
    static constexpr auto manifest = "census";
    using Reply = long;
    Decade first{};
    Decade second{};
    Decade third{};
};
struct Shred {
    static constexpr auto manifest = "shred";
    using Reply = long;
};

struct Cabinet : DurableActor<Cabinet, Invoice, Census, Shred> {
    long on(const Invoice& /*ask*/) { return ++state.documents; }
    long on(const Census& /*ask*/) { return ++state.documents; }
    long on(Shred /*ask*/) {
        erase();
        return state.documents;
    }

    struct State {
        long documents = 0;
    } state;
};

struct Purse {
    long cents = 0;
};
struct Marry {
    static constexpr auto manifest = "marry";
    using Reply = bool;
};
struct Earn {
    static constexpr auto manifest = "earn";
    using Reply = std::vector<long>; ///< the cents of each member
    long cents = 0;
};

/// Ann and Bob share a purse, and their child has its own with the same content.
struct Family : Actor<Family, Marry, Earn> {
    boost::asio::awaitable<bool> on(Marry /*ask*/) {
        state.ann = state.bob = std::make_shared<Purse>(Purse{10});
        state.child = std::make_shared<Purse>(Purse{10});
        co_await save();
        co_return true;
    }
    std::vector<long> on(Earn earn) {
        if (!state.ann) return {};
        state.ann->cents += earn.cents;
        return {state.ann->cents, state.child->cents, state.bob->cents};
    }

    struct State {
        std::shared_ptr<Purse> ann;
        std::shared_ptr<Purse> child;
        std::shared_ptr<Purse> bob;
    } state;
};

/// The cabinets have one shard, so all their keys have one floor.
inline Actors<Cabinet> start_cabinets(Host& host) {
    return Actors<Cabinet>::start(
               host.node, {.name = "cabinets", .count = 1, .store = host.store, .replies_kept_for = 24h})
        .value();
}
inline Actors<Family> start_families(Host& host) {
    return Actors<Family>::start(host.node, {.name = "families", .count = 4, .store = host.store}).value();
}

inline bool has_floor(Host& host) {
    const auto read_floor = [&](auto done) {
        host.store->prune_rows(std::make_shared<StoreScope>(host.scope_of("cabinets")), {}, std::move(done));
    };
    return host.await<PruneOutcome>(read_floor).value().floor != KeyFence{};
}

/// Ends as in a crash.
[[noreturn]] inline void write_store(const std::string& location) {
    set_wall_clock(writing_time);
    v0_8::Bank bank{location};
    Host& host = bank.host;
    const auto cabinets = start_cabinets(host);
    const auto families = start_families(host);
    host.ask(cabinets, "kept", Invoice{}, "invoice-1").value();
    host.ask(cabinets, "kept", Census{}, "census-1").value();
    host.ask(cabinets, "pruned", Invoice{}).value();
    host.ask(cabinets, "pruned", Shred{}).value();
    host.until([&] { return has_floor(host); });
    host.ask(families, "smith", Marry{}).value();
    v0_8::write_accounts(bank);
    std::_Exit(0);
}

/// Before a host of the type starts, which could raise the floor itself.
inline void check_floor(Host& host) {
    KeyClaim late = host.claim_of("cabinets", "pruned");
    late.fence = {.generation = 1, .token = {.epoch = 1}};
    const auto loaded = host.await<StoredEntityRow>(
        [&](auto done) { host.store->load_entity_row(late, 0, std::move(done)); });
    check("the floor refuses an earlier claim of a pruned key", !loaded && loaded.error() == Errc::fenced);
}

inline void check_digests(Host& host, const Actors<Cabinet>& cabinets) {
    const auto is_refused = [&](const auto& message, std::string_view idempotency_key) {
        const result<long> reply = host.ask(cabinets, "kept", message, idempotency_key);
        return !reply && reply.error() == Errc::invalid_argument;
    };
    check("a retry matches the digest of its ask",
          host.ask(cabinets, "kept", Invoice{}, "invoice-1").value() == 1 &&
              host.ask(cabinets, "kept", Census{}, "census-1").value() == 2);
    check("a digest refuses another message", is_refused(Invoice{.customer = "bob"}, "invoice-1") &&
                                                  is_refused(Invoice{.coupons = {3, 4}}, "invoice-1") &&
                                                  is_refused(Census{.third = {.y9 = 0}}, "census-1"));
    check("neither has run", host.ask(cabinets, "kept", Invoice{}).value() == 3);
}

inline void read_store(const std::string& location) {
    set_wall_clock(writing_time + 30min);
    v0_8::Bank bank{location};
    Host& host = bank.host;
    check_floor(host);
    const auto cabinets = start_cabinets(host);
    const auto families = start_families(host);
    v0_8::read_accounts(bank);

    check_digests(host, cabinets);
    check("a pruned key starts anew", host.ask(cabinets, "pruned", Invoice{}).value() == 1);
    check("only the pointers that shared an object still do",
          host.ask(families, "smith", Earn{5}).value() == std::vector<long>{15, 10, 15});
    host.stop();
}

} // namespace reader::v0_15

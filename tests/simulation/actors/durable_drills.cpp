// SPDX-License-Identifier: Apache-2.0
#include "durable_drills.hpp"

#include <algorithm>
#include <array>
#include <fmt/format.h>
#include <map>
#include <memory>
#include <muster/sharding/actors.hpp>
#include <string>
#include <utility>

namespace muster::sim::drills {
namespace {

using namespace std::chrono_literals;

/// Each sender numbers its entries for one key from 0.
struct TallyEntry {
    static constexpr auto manifest = "entry";
    void serialize(auto& archive, unsigned /*version*/) { archive& sender& number; }

    std::string sender;
    std::uint64_t number = 0;
};
/// Its key sends its next entry to the hub.
struct TallyFeed {
    static constexpr auto manifest = "feed";
};
struct TallyBook {
    void serialize(auto& archive, unsigned /*version*/) { archive& next_by_sender& entries& misplaced& fed; }

    std::map<std::string, std::uint64_t> next_by_sender;
    std::uint64_t entries = 0;
    std::uint64_t misplaced = 0; ///< entries that were repeated, or came after a gap
    std::uint64_t fed = 0;
};
struct TallyRead {
    using Reply = TallyBook;
    static constexpr auto manifest = "read";
};

constexpr const char* tally_hub = "hub";

struct Tally : DurableActor<Tally, TallyEntry, TallyFeed, TallyRead> {
    void on(const TallyEntry& entry) {
        ++state.entries;
        if (std::exchange(state.next_by_sender[entry.sender], entry.number + 1) != entry.number)
            ++state.misplaced;
    }
    void on(TallyFeed /*message*/) { send(tally_hub, TallyEntry{std::string{key()}, state.fed++}); }
    TallyBook on(TallyRead /*message*/) const { return state; }

    TallyBook state;
};

const Actors<Tally>& tallies_of(const Ground::Host& host) {
    return *static_cast<const Actors<Tally>*>(host.types->tallies.get());
}

void require_entries(Ground& ground, const std::string& key, std::uint64_t entries,
                     const std::string& after) {
    const result<TallyBook> book = ground.ask(tallies_of(ground.any_host()), key, TallyRead{});
    ground.require_success(book, "an ask after " + after);
    ground.require(book->entries == entries && book->misplaced == 0,
                   fmt::format("after {}, tally {} has {} of {} entries, and {} are out of order", after, key,
                               book->entries, entries, book->misplaced));
}

/// If only one host loses the store, it withdraws, and its shards move with their unsettled commits.
void drill_tells_in_outage(Ground& ground) {
    const Actors<Tally>& tallies = tallies_of(ground.any_host());
    std::array<std::uint64_t, Ground::keys> accepted{};
    const auto tell_for = [&](Duration time) {
        for (const Instant end = ground.world.now() + time; ground.world.now() < end;
             ground.world.run_for(40ms)) {
            const std::size_t key = ground.random.below(Ground::keys);
            if (tallies.tell(std::to_string(key), TallyEntry{"client", accepted.at(key)})) ++accepted.at(key);
        }
    };
    tell_for(2s);
    const Ground::Host* const victim = ground.random.chance(1, 2) ? &ground.any_host() : nullptr;
    for (Ground::Host& host : ground.hosts) {
        host.reaches_store = victim != nullptr && victim != &host;
        host.loses_only_replies = ground.random.chance(1, 2);
    }
    tell_for(ground.between(9s, 40s));
    for (Ground::Host& host : ground.hosts) {
        host.reaches_store = true;
        host.loses_only_replies = false;
    }
    tell_for(1s);
    ground.world.run_for(7s); // a failed start is repeated within 5 s
    for (std::size_t key = 0; key < Ground::keys; ++key)
        require_entries(ground, std::to_string(key), accepted.at(key), "an outage of the store");

    const auto is_back = [](const Ground::Host& host) {
        return !tallies_of(host).group().status().is_failing;
    };
    ground.require(ground.world.run_until([&] { return std::ranges::all_of(ground.hosts, is_back); }, 60s),
                   "a host stays withdrawn after an outage of the store");
    ground.world.run_for(2s);
}

/// The store is slow enough that a send arrives during each commit of the hub.
void drill_sends_beside_asks(Ground& ground) {
    struct Seen {
        Duration longest_ask{};
        std::uint64_t entries = 0;
        std::string failure;
    };
    constexpr std::size_t feeders = 8;
    constexpr Duration delay_max = 1500ms;
    const auto seen = std::make_shared<Seen>();
    const Actors<Tally>& tallies = tallies_of(ground.any_host());
    const auto ask = [&] {
        tallies.async_ask(
            tally_hub, TallyRead{}, ask_timeout,
            [seen, &world = ground.world, at = ground.world.now()](const result<TallyBook>& book) {
                seen->longest_ask = std::max(seen->longest_ask, world.now() - at);
                if (book) seen->entries = std::max(seen->entries, book->entries);
                if (!book) seen->failure = book.error().message();
            });
    };

    ground.store_delay_max = 50ms;
    const std::uint64_t feeds_per_ask = std::array{1U, 10U, 50U}.at(ground.random.below(3));
    const Duration period = ground.between(2ms, 5ms);
    std::uint64_t fed = 0;
    for (const Instant end = ground.world.now() + 2 * delay_max; ground.world.now() < end;
         ground.world.run_for(period)) {
        ground.require_success(tallies.tell(fmt::format("feeder {}", fed % feeders), TallyFeed{}), "a tell");
        if (++fed % feeds_per_ask == 0) ask();
    }
    const std::uint64_t entries_in_time = seen->entries;
    ground.store_delay_max = Ground::usual_store_delay_max;
    ground.world.run_for(ask_timeout);

    ground.require(seen->failure.empty(), "an ask fails beside steady sends: " + seen->failure);
    ground.require(seen->longest_ask < delay_max,
                   fmt::format("an ask waits {} ms beside steady sends", seen->longest_ask / 1ms));
    ground.require(2 * entries_in_time >= fed,
                   fmt::format("beside steady asks, only {} of {} sends are handled", entries_in_time, fed));
    require_entries(ground, tally_hub, fed, "steady sends");
}

} // namespace

void run_durable_drills(Ground& ground) {
    for (Ground::Host& host : ground.hosts) {
        ActorOptions options = ground.options_for(host, "tallies");
        const DurableActorOptions durable{.name = options.name,
                                          .count = options.count,
                                          .placement = options.placement,
                                          .store = std::move(options.store)};
        host.types->tallies = std::make_shared<Actors<Tally>>(
            Actors<Tally>::start(ground.world[host.node].daemon(), durable).value());
    }
    ground.world.run_for(2s);
    drill_sends_beside_asks(ground);
    drill_tells_in_outage(ground);
}

} // namespace muster::sim::drills

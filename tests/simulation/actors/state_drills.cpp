// SPDX-License-Identifier: Apache-2.0
#include "state_drills.hpp"

#include "rollout_drill.hpp"
#include <muster/sim/world/checker.hpp>

namespace muster::sim::drills {
namespace {

using namespace std::chrono_literals;

/// A longer freeze is still too short for any resolver.
constexpr std::chrono::milliseconds account_turn_timeout{800};

void start_accounts(Ground& ground, Ground::Host& host, bool has_other_database) {
    ActorOptions options = ground.options_for(host, "accounts");
    options.turn_timeout = account_turn_timeout;
    if (has_other_database) options.store = std::make_shared<MemoryEntityStore>();
    host.types->accounts.reset();
    host.types->accounts = ground.start<Account>(host, std::move(options));
}

void tell_accounts(Ground& ground, const Ground::Host& from, std::size_t first_key) {
    for (std::size_t number = first_key; number < first_key + Ground::keys; ++number) {
        const std::string key = std::to_string(number);
        const Pay pay{ground.mint("accounts", key).coin, ground.random.between(0, 30)};
        ground.require_success(from.types->accounts->tell(key, pay), "a tell");
    }
}

void drill_other_database(Ground& ground) {
    start_accounts(ground, ground.hosts.front(), false);
    ground.world.run_for(1s);
    std::vector<Ground::Host*> wrong;
    for (Ground::Host& host : std::span{ground.hosts}.subspan(1)) {
        const bool is_wrong = ground.random.chance(1, 2);
        if (is_wrong) wrong.push_back(&host);
        start_accounts(ground, host, is_wrong);
        if (ground.random.chance(1, 2)) ground.world.run_for(ground.between(0s, 200ms));
    }
    tell_accounts(ground, ground.hosts.front(), 0);
    ground.world.run_for(2s);
    for (Ground::Host* const host : wrong) {
        ground.require(host->types->accounts->group().status().refusal.has_value(),
                       "a host with another database is not refused");
        start_accounts(ground, *host, false);
    }
    ground.world.run_for(2s);
    for (const Ground::Host& host : ground.hosts)
        ground.require(!host.types->accounts->group().status().refusal,
                       "a host with the right database is refused");
    ground.require_stored("accounts", "a start with another database");
}

/// The keys are new, so the freeze meets loads, work and saves.
void drill_freeze(Ground& ground) {
    const Ground::Host& victim = ground.any_host();
    tell_accounts(ground, victim, Ground::keys);
    ground.world.run_for(ground.between(0s, 40ms));
    ground.world.pause(victim.node, ground.between(account_turn_timeout, 1500ms));
    ground.world.run_for(4s);
    ground.require_stored("accounts", "a freeze");
}

void drill_cancelled_save(Ground& ground) {
    const Actors<Account>& accounts = *ground.any_host().types->accounts;
    const std::string key = std::to_string(ground.random.below(3 * Ground::keys));
    const Pay pay = ground.mint("accounts", key);
    // The cancellation comes before the save, during it, or not at all.
    const Pay slow{pay.coin, account_turn_timeout.count() + ground.random.between(-20, 20)};
    if (!ground.ask(accounts, key, slow))
        ground.require_success(ground.ask(accounts, key, pay), "a repeated ask");
    ground.require_stored("accounts", "a cancelled turn");
}

void pay_purses(Ground& ground, const Ground::Host& from, std::size_t coins) {
    for (; coins > 0; --coins) {
        const std::string key = std::to_string(ground.random.below(Ground::keys));
        ground.require_success(ground.ask(*from.types->purses, key, ground.mint("vaults", key)),
                               "an ask to a type that calls another");
    }
}

/// Every host starts the calling type first, as all processes of one program would.
void drill_late_type(Ground& ground) {
    const std::chrono::milliseconds save_interval = ground.random.chance(1, 2) ? 300ms : 600'000ms;
    for (Ground::Host& host : ground.hosts) {
        ActorOptions options = ground.options_for(host, "purses");
        options.store = nullptr;
        host.types->purses = ground.start<Purse>(host, std::move(options));
        ground.world.run_for(ground.between(0s, 1s));
        if (&host != &ground.hosts.front()) pay_purses(ground, host, 6);
        options = ground.options_for(host, "vaults");
        options.save_interval = save_interval;
        host.types->vaults = ground.start<Vault>(host, std::move(options));
        ground.world.run_for(1s);
    }
}

void drill_halt(Ground& ground) {
    pay_purses(ground, ground.any_host(), 2 * Ground::keys);
    const bool has_store = ground.random.chance(2, 3);
    const Duration apart_max = std::array{0ms, 2ms, 30ms, 300ms}.at(ground.random.below(4));
    const auto leaves = std::make_shared<std::vector<result<void>>>();
    for (Ground::Host& host : ground.hosts) {
        host.reaches_store = has_store;
        ground.world.after(ground.between(0s, apart_max), [&world = ground.world, node = host.node, leaves] {
            world.checker().condemned(node);
            world.leave(node);
            world[node].daemon().async_leave(
                [leaves](result<void> left) { leaves->push_back(std::move(left)); });
        });
    }
    ground.require(ground.world.run_until([&] { return leaves->size() == ground.hosts.size(); }, 180s),
                   "a leave never completes");
    for (const result<void>& left : *leaves) {
        if (!left && !has_store) return;
        ground.require_success(left, "a leave of all nodes");
    }
    ground.require_stored("vaults", "all nodes have left without an error");
}

} // namespace

void run_state_drills(Ground& ground) {
    drill_other_database(ground);
    drill_freeze(ground);
    drill_cancelled_save(ground);
    if (ground.hosts.size() > 1 && ground.random.chance(1, 2)) drill_rollout(ground);
    drill_late_type(ground);
    drill_halt(ground);
}

} // namespace muster::sim::drills

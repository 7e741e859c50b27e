// SPDX-License-Identifier: Apache-2.0
#include "overload_drill.hpp"

#include <fmt/format.h>

namespace muster::sim::drills {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t desk_keys = 4;
constexpr std::chrono::milliseconds desk_work{90};
/// With its save.
constexpr Duration desk_turn_mean = desk_work + Ground::usual_store_delay_max;
constexpr std::chrono::seconds desk_timeout{2};

struct AskTally {
    std::int64_t sent = 0;
    std::int64_t answered = 0;
    std::string failure;
};

/// Offers each key that percentage of its capacity. Replies arrive for up to a timeout after the return.
std::shared_ptr<const AskTally> offer(Ground& ground, std::int64_t percent, Duration time) {
    const auto tally = std::make_shared<AskTally>();
    for (const Instant end = ground.world.now() + time; ground.world.now() < end;) {
        for (std::size_t number = 0; number < desk_keys; ++number, ++tally->sent) {
            const std::string key = std::to_string(number);
            const Pay pay{ground.mint("desks", key).coin, desk_work.count()};
            ground.any_host().types->desks->async_ask(key, pay, desk_timeout,
                                                      [&ground, tally, pay](const result<bool>& reply) {
                                                          tally->answered += reply ? 1 : 0;
                                                          if (reply) return;
                                                          tally->failure = reply.error().message();
                                                          ground.write_off(pay);
                                                      });
        }
        ground.world.run_for(desk_turn_mean * 100 / percent);
    }
    return tally;
}

void require_all_answers(Ground& ground, const std::string& when) {
    const auto tally = offer(ground, 40, 1s);
    ground.world.run_until([&] { return tally->answered == tally->sent; }, desk_timeout + 1s);
    ground.require(tally->answered == tally->sent, fmt::format("{}, {} of {} asks are answered: {}", when,
                                                               tally->answered, tally->sent, tally->failure));
}

void require_recovery(Ground& ground, const std::string& cause) {
    offer(ground, 40, desk_timeout);
    require_all_answers(ground, "one timeout after " + cause);
}

void require_no_withdrawal(const Ground& ground, const std::string& cause) {
    for (const Ground::Host& host : ground.hosts)
        ground.require(!host.types->desks->group().status().is_failing, "a host withdraws for " + cause);
}

void drill_overload(Ground& ground) {
    const Duration time = ground.between(4s, 10s);
    const auto tally = offer(ground, std::array{125, 300, 1000}.at(ground.random.below(3)), time);
    require_recovery(ground, "overload");
    const auto capacity = static_cast<std::int64_t>(desk_keys) * (time / desk_turn_mean);
    ground.require(
        tally->answered * 10 >= capacity * 9,
        fmt::format("under overload {} asks are answered, of {} possible", tally->answered, capacity));
}

void drill_slow_store(Ground& ground) {
    ground.store_delay_max = ground.between(200ms, 1s);
    offer(ground, 40, ground.between(3s, 15s));
    // The cause ends with the last slow call.
    offer(ground, 40, std::exchange(ground.store_delay_max, Ground::usual_store_delay_max));
    require_no_withdrawal(ground, "a slow store");
    require_recovery(ground, "a slow store");
}

void drill_outage(Ground& ground) {
    for (Ground::Host& host : ground.hosts) host.reaches_store = false;
    offer(ground, 40, ground.between(1s, 20s));
    for (Ground::Host& host : ground.hosts) host.reaches_store = true;
    require_recovery(ground, "an outage of the store");
    require_no_withdrawal(ground, "an outage that all hosts share");
}

void drill_host_without_store(Ground& ground) {
    Ground::Host& victim = ground.any_host();
    victim.reaches_store = false;
    if (ground.hosts.size() > 1 && ground.random.chance(1, 2)) {
        offer(ground, 40, 14s);
        require_all_answers(ground, "beside a host without a store");
    } else {
        offer(ground, 40, ground.between(1s, 12s));
    }
    victim.reaches_store = true;
    require_recovery(ground, "a host was without a store");
}

} // namespace

void run_overload_drill(Ground& ground) {
    for (Ground::Host& host : ground.hosts) {
        ActorOptions options = ground.options_for(host, "desks");
        options.asks_expire = true;
        host.types->desks = ground.start<Account>(host, std::move(options));
    }
    ground.world.run_for(2s);
    require_all_answers(ground, "below capacity");
    constexpr std::array causes{drill_overload, drill_slow_store, drill_outage, drill_host_without_store};
    causes.at(ground.random.below(causes.size()))(ground);
    ground.require_stored("desks", "a recovery");
}

} // namespace muster::sim::drills

// SPDX-License-Identifier: Apache-2.0
#include "stored_counters.hpp"

#include <algorithm>
#include <muster/sharding/actors.hpp>

namespace muster::histories {

struct Increment {
    static constexpr auto manifest = "increment";
    using Reply = std::int64_t;
};

struct StoredCounter : DurableActor<StoredCounter, Increment> {
    struct State {
        std::int64_t value = 0;
    } state;

    std::int64_t on(Increment) { return ++state.value; }
};

struct StoredCounters::Host {
    struct Tenure {
        std::optional<FencingToken> token{};
        std::size_t begin = 0; ///< Shard::begins when the token was first seen
    };

    std::string name;
    Actors<StoredCounter> counters;
    std::vector<Tenure> tenures; ///< the latest of each shard
};

std::shared_ptr<void> StoredCounters::host_on(sim::World::Node& node) {
    DurableActorOptions options{
        .name = "counters", .count = shards_.size(), .store = database_.another_client()};
    if (shards_.size() == 1) options.placement = ShardPlacement::Sticky;
    auto host = std::make_shared<Host>(
        Host{name_of(node), Actors<StoredCounter>::start(node.daemon(), std::move(options)).value(),
             std::vector<Host::Tenure>(shards_.size())});
    hosts_[node.index] = host;
    return host;
}

void StoredCounters::sample(bool is_excused) {
    std::vector<std::size_t> owners(shards_.size());
    for (const auto& machine : hosts_)
        if (const auto host = machine.lock())
            for (std::size_t shard = 0; shard < owners.size(); ++shard)
                if (sample_ownership(*host, shard, is_excused)) ++owners[shard];

    const auto [fewest, most] = std::ranges::minmax(owners);
    has_one_owner_per_shard_ = fewest == 1 && most == 1;
    const bool had_second_owner = std::exchange(has_second_owner_, most > 1);
    if (has_second_owner_)
        (is_excused ? outcome_.excused_owner_for : outcome_.second_owner_for) += sample_interval;
    if (has_second_owner_ != had_second_owner)
        journal_.note(has_second_owner_ ? "a shard has a second owner"
                                        : "no shard has a second owner any more");
}

/// Returns whether the host runs the shard.
bool StoredCounters::sample_ownership(Host& host, std::size_t shard, bool is_excused) {
    const std::optional<FencingToken> token = host.counters.group().token(shard);
    if (!token) return false;

    Host::Tenure& tenure = host.tenures[shard];
    if (tenure.token != token) {
        tenure = {token, ++shards_[shard].begins};
        increment(host, shard);
    }
    if (is_excused) tenure.begin = shards_[shard].begins; // either side may be the one that remains
    if (tenure.begin != shards_[shard].begins && !std::exchange(outcome_.had_stale_owner, true))
        journal_.note(host.name + " runs shard " + std::to_string(shard) + " after a later begin elsewhere");
    return true;
}

void StoredCounters::increment(const Host& host, std::size_t shard) {
    std::size_t key = 0;
    while (host.counters.group().shard_of(std::to_string(key)) != shard) ++key;

    auto on_reply = [this, shard, name = host.name,
                     before = shards_[shard].acknowledged](result<std::int64_t> value) {
        if (!value) return journal_.note(name + " cannot write: " + value.error().message());
        if (*value <= before) outcome_.has_lost_write = true;
        shards_[shard].acknowledged = std::max(shards_[shard].acknowledged, *value);
    };
    host.counters.async_ask(std::to_string(key), Increment{}, ask_timeout, std::move(on_reply));
}

bool StoredCounters::write_every_key(Duration limit) {
    const Instant deadline = world_.now() + limit;
    for (std::size_t shard = 0; shard < shards_.size(); ++shard) {
        const auto is_written = [this, shard, before = shards_[shard].acknowledged] {
            return shards_[shard].acknowledged > before;
        };
        do {
            const auto host = std::ranges::find_if(hosts_, [](const auto& one) { return !one.expired(); });
            if (host == hosts_.end() || world_.now() >= deadline) return false;
            increment(*host->lock(), shard);
        } while (!world_.run_until(is_written, std::chrono::seconds{1}));
    }
    return true;
}

} // namespace muster::histories

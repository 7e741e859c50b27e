// SPDX-License-Identifier: Apache-2.0
#include "balance.hpp"

#include <algorithm>
#include <muster/hash.hpp>
#include <set>
#include <tuple>

namespace muster::sharding {
namespace {

/// A host's *share* is its weight's part of the shards, and its *excess* what it runs beyond that. A shard
/// moves for balance only between hosts whose excess differs by more than one shard. Each such move lowers
/// the sum of the squared excesses, so the moves come to an end.
class Balance {
public:
    Balance(MovePlan& plan, std::string_view salt, std::span<const Shard> order)
        : plan_(plan), order_(order) {
        rank_hosts(salt);
        sum_up();
    }

    void place_forced() {
        for (const Shard shard : order_) {
            const auto targets = plan_.forced_targets(shard);
            if (targets.empty()) continue;
            const auto preference = [this](const Seat* seat) { return preference_of(part_of(*seat)); };
            plan_.assign(shard, **std::ranges::min_element(targets, {}, preference));
        }
    }

    void even_out() {
        for (const Shard shard : order_)
            if (plan_.may_move(shard)) part_of(*plan_.owner(shard)).movable.push_back(shard);
        for (std::size_t age = 0; age < ages_;) age = move_one_to(age) ? 0 : age + 1;
    }

private:
    using Seat = MovePlan::Seat;
    struct Part {
        Seat* seat = nullptr;
        std::size_t age = 0; ///< of its app_version: 0 is the newest
        std::uint64_t lot = 0;
        std::vector<Shard> movable{};
        bool is_served = false; ///< no host can give it a shard
    };

    static bool is_healthy(const Seat& seat) { return seat.host->health == Placement::Health::Healthy; }
    static std::int64_t load_of(const Seat& seat) { return static_cast<std::int64_t>(seat.load); }
    Part& part_of(const Seat& seat) { return parts_[static_cast<std::size_t>(&seat - plan_.seats().data())]; }

    void rank_hosts(std::string_view salt) {
        std::set<AppVersion, std::greater<>> versions;
        for (const Seat& seat : plan_.seats()) versions.insert(seat.host->member.app_version());
        ages_ = versions.size();
        for (Seat& seat : plan_.seats()) {
            const auto age = std::distance(versions.begin(), versions.find(seat.host->member.app_version()));
            const auto lot =
                Hasher{"muster.host"}.add(salt).add(static_cast<std::uint64_t>(seat.id)).finish();
            parts_.push_back({&seat, static_cast<std::size_t>(age), lot.low});
        }
    }

    /// Shares are parts of what the healthy hosts run or are about to get. A failing host has a share only
    /// if it can give shards away.
    void sum_up() {
        for (const Shard shard : order_) {
            const Seat* const owner = plan_.owner(shard);
            if (plan_.must_move(shard) && (owner == nullptr || !is_healthy(*owner))) ++shards_;
        }
        const auto add = [this](const Seat& seat) {
            shards_ += load_of(seat);
            weights_ += seat.host->weight;
        };
        for (const Seat& seat : plan_.seats())
            if (is_healthy(seat)) add(seat);
        for (const Part& part : parts_)
            if (part.seat->host->health == Placement::Health::Failing && excess(part) >= 0) add(*part.seat);
        weights_ = std::max<std::int64_t>(weights_, 1);
    }

    // In units of 1 / weights_ shards.
    std::int64_t share(const Part& part) const { return shards_ * part.seat->host->weight; }
    std::int64_t excess(const Part& part) const { return load_of(*part.seat) * weights_ - share(part); }

    /// The newest version comes first, until its hosts run twice their share.
    std::tuple<std::size_t, std::int64_t, std::uint64_t> preference_of(const Part& part) const {
        return {excess(part) < share(part) ? part.age : ages_, excess(part), part.lot};
    }

    bool may_give(const Part& from, const Part& to) const {
        if (to.seat->has_older_build_than(*from.seat)) return false;
        const bool is_overloaded = excess(from) - weights_ >= share(from);
        if (excess(from) - excess(to) <= weights_ || (from.age < to.age && !is_overloaded)) return false;
        return std::ranges::any_of(from.movable, [&](Shard shard) { return to.seat->welcomes(shard); });
    }

    /// The host that passes `test` with the highest excess, or with `sign` -1 the lowest.
    template <class Test>
    Part* extreme(std::int64_t sign, const Test& test) {
        const auto key = [&](const Part& part) { return std::pair{sign * excess(part), part.lot}; };
        Part* found = nullptr;
        for (Part& part : parts_)
            if ((found == nullptr || key(part) > key(*found)) && test(part)) found = &part;
        return found;
    }

    /// False if no host of that age should get a shard.
    bool move_one_to(std::size_t age) {
        const auto may_get = [age](const Part& p) {
            return p.age == age && !p.is_served && is_healthy(*p.seat);
        };
        while (Part* const to = extreme(-1, may_get)) {
            if (Part* const from = extreme(1, [&](const Part& part) { return may_give(part, *to); })) {
                move(*from, *to);
                return true;
            }
            // The other hosts have even less of a claim.
            if (to->seat->host->shunned.empty() && !plan_.has_mixed_builds()) break;
            to->is_served = true;
        }
        return false;
    }

    void move(Part& from, const Part& to) {
        const auto at = std::find_if(from.movable.rbegin(), from.movable.rend(),
                                     [&](Shard shard) { return to.seat->welcomes(shard); });
        plan_.assign(*at, *to.seat);
        from.movable.erase(std::next(at).base());
    }

    MovePlan& plan_;
    std::span<const Shard> order_;
    std::vector<Part> parts_; ///< as MovePlan::seats()
    std::size_t ages_ = 0;
    std::int64_t shards_ = 0;
    std::int64_t weights_ = 0;
};

} // namespace

void plan_balanced(MovePlan& plan, std::string_view salt, std::span<const Shard> order) {
    Balance balance{plan, salt, order};
    balance.place_forced();
    balance.even_out();
}

} // namespace muster::sharding

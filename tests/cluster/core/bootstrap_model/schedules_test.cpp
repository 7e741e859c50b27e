// SPDX-License-Identifier: Apache-2.0
// Random schedules of the model of the bootstrap (protocol.md §19.2).
#include "seeds.hpp"
#include "settings.hpp"

#include <algorithm>
#include <gtest/gtest.h>

namespace muster::testing::bootstrap_model {
namespace {

using namespace std::chrono_literals;

/// What a family of schedules may do.
struct Family {
    std::optional<DiscoveryCoverage> coverage{};
    /// Adds one of `size` machines. A pod is replaced by calling it again.
    std::function<std::size_t(Model&, std::size_t size)> add{};
    bool ends_processes = true;
    bool has_operators = false;
    /// No member ends while a reply that a node has sent before it joined may still count.
    bool ends_slowly = false;
    bool needs_operator_at_end = false;
    bool has_proxies = false;
};

class Schedule {
public:
    Schedule(const Family& family, std::uint64_t seed) : family_(family), model_(seed, family.coverage) {
        model_.network = {.loss = random_.chance(0.3) ? 0.05 : 0.0,
                          .straggler = random_.chance(0.5) ? 0.05 : 0.0};
        model_.lookup_max = random_.chance(0.5) ? Duration{2ms} : Duration{1500ms};
        model_.has_proxies = model_.closed_is_off = family.has_proxies;
        model_.cuts_refuse = random_.chance(0.3);
        for (std::size_t i = 0; i < size_; ++i) wanted_.push_back(family_.add(model_, size_));
        for (const std::size_t index : wanted_) start_after(random_.between({}, 1s), index);
    }

    void run_faults() {
        if (!family_.ends_processes) model_.run_for(8s); // until then the first seed remembers no cluster
        for (const Instant end = model_.now() + 40s; model_.now() < end;) {
            model_.run_for(random_.between({}, random_.chance(0.7) ? Duration{400ms} : Duration{4s}));
            fault();
        }
    }

    bool recovers() {
        model_.heal();
        model_.network = {};
        model_.lookup_max = 2ms;
        model_.run_for(std::max<Duration>(quiet_from_ - model_.now(), {}) + 1ms);
        for (const std::size_t index : wanted_)
            if (!model_[index].process) model_.start(index);
        const auto is_whole = [this] { return model_.is_whole(); };
        if (model_.run_until(is_whole, 25s)) return true;
        if (!family_.needs_operator_at_end) return false;
        const auto takes_command = [this](std::size_t index) { return model_[index].settings.voting; };
        const auto target = std::ranges::find_if(wanted_, takes_command);
        if (target == wanted_.end()) return true;
        model_.force(*target, machines_without_process());
        return model_.run_until(is_whole, 10s);
    }

    const Model& model() const noexcept { return model_; }

private:
    void later(Duration delay, std::function<void()> action) {
        quiet_from_ = std::max(quiet_from_, model_.now() + delay);
        model_.after(delay, std::move(action));
    }

    /// A node without `all` joins before it is listed, so the model assumes that it is listed first.
    void start_after(Duration delay, std::size_t index) {
        const bool may_be_late = model_[index].settings.bootstrap_expect_all && random_.chance(0.5);
        later(delay + (may_be_late ? random_.between({}, 3s) : Duration{}), [this, index] {
            model_[index].is_listed = std::ranges::count(wanted_, index) != 0 || model_[index].is_listed;
        });
        later(delay, [this, index] {
            const bool is_off = model_.now() < off_until_[index];
            if (!is_off && !model_[index].process && std::ranges::count(wanted_, index) != 0)
                model_.start(index);
        });
    }

    bool may_end(std::size_t index) const {
        return !family_.ends_slowly || !model_.is_member(index) || model_.now() - model_.last_join > 5s;
    }

    void fault() {
        std::vector<std::size_t> some;
        const double share = random_.chance(0.5) ? 0.3 : 0.9;
        for (const std::size_t index : wanted_)
            if (random_.chance(share)) some.push_back(index);
        const std::uint64_t kind = random_.below(9);
        if (kind == 0) model_.cut(some);
        if (kind == 1 && some.size() >= 2) model_.cut_link(some.front(), some.back());
        if (kind == 2 || kind == 3) model_.heal();
        for (const std::size_t index : some) {
            if (!model_[index].process || !may_end(index)) continue;
            if (kind == 4 && model_.is_member(index)) model_.down(index);
            if (kind == 5 && family_.ends_processes) restart(index);
            if (kind == 6 && family_.coverage) replace(index);
            if (kind >= 7 && family_.has_operators) force(index);
        }
    }

    void restart(std::size_t index) {
        random_.chance(0.5) ? model_.crash(index) : model_.power_off(index);
        start_after(random_.between({}, random_.chance(0.6) ? Duration{300ms} : Duration{10s}), index);
    }

    /// The pod terminates for a while, and stays listed until its process has ended.
    void replace(std::size_t index) {
        const std::size_t next = family_.add(model_, size_);
        std::ranges::replace(wanted_, index, next);
        start_after(random_.between({}, 2s), next);
        model_[index].is_terminating = true;
        const Duration ends = random_.between({}, random_.chance(0.7) ? Duration{500ms} : Duration{10s});
        later(ends, [this, index] { model_.power_off(index); });
        later(ends + random_.between(1ms, 1s), [this, index] { model_[index].is_listed = false; });
    }

    std::vector<std::size_t> machines_without_process() {
        std::vector<std::size_t> off;
        for (std::size_t index = 0; index < model_.size(); ++index)
            if (!model_[index].process) off.push_back(index);
        return off;
    }

    /// The operator tells the truth: what is confirmed as off stays so during the attempt.
    void force(std::size_t index) {
        const std::vector<std::size_t> off = machines_without_process();
        model_.force(index, off);
        if (model_[index].outcome && !*model_[index].outcome) return;
        const Duration attempt = BootstrapQuorum::forced_attempt_lasts;
        for (const std::size_t other : off) {
            off_until_[other] = model_.now() + attempt;
            start_after(attempt, other);
        }
    }

    const Family& family_;
    Model model_;
    Random& random_ = model_.random;
    const std::size_t size_ = 2 + random_.below(4);
    std::vector<std::size_t> wanted_;
    std::map<std::size_t, Instant> off_until_;
    Instant quiet_from_{};
};

void expect_one_cluster(const Family& family) {
    const std::uint64_t first = first_seed();
    const std::uint64_t count = schedule_count();
    std::uint64_t bootstraps = 0;
    for (std::uint64_t seed = first; seed < first + count; ++seed) {
        Schedule schedule(family, seed);
        schedule.run_faults();
        EXPECT_TRUE(schedule.recovers()) << "seed " << seed;
        ASSERT_FALSE(schedule.model().has_two_clusters) << "seed " << seed;
        bootstraps += schedule.model().bootstraps;
    }
    EXPECT_GE(bootstraps, count / 2) << "the schedules must reach their subject";
}

/// All machines in a random order, with or without the next one itself.
std::vector<std::size_t> random_seeds(Model& model, std::size_t size) {
    std::vector<std::size_t> seeds;
    const bool lists_itself = model.random.chance(0.5);
    for (std::size_t index = 0; index < size; ++index) {
        if (index == model.size() && !lists_itself) continue;
        seeds.insert(seeds.begin() + static_cast<std::ptrdiff_t>(model.random.below(seeds.size() + 1)),
                     index);
    }
    return seeds;
}

std::size_t add_pod_expecting_all(Model& model, std::size_t size) {
    const bool votes = model.size() % size == 0 || model.size() >= size || model.random.chance(0.8);
    return model.add(votes ? expecting_all() : not_voting());
}

TEST(BootstrapSchedules, PodsThatExpectAllReturnByThemselvesAsOneCluster) {
    expect_one_cluster({.coverage = DiscoveryCoverage::CompleteAndCurrent, .add = add_pod_expecting_all});
}

TEST(BootstrapSchedules, OperatorsAndPodsThatExpectAllFormOneCluster) {
    expect_one_cluster({.coverage = DiscoveryCoverage::CompleteAndCurrent,
                        .add = add_pod_expecting_all,
                        .has_operators = true});
}

TEST(BootstrapSchedules, PodsWithMixedManifestsFormOneCluster) {
    const auto add = [](Model& model, std::size_t) {
        if (model.random.chance(0.6)) return model.add(expecting_all());
        return model.add(model.random.chance(0.5) ? expecting(1000) : only_joining());
    };
    expect_one_cluster({.coverage = DiscoveryCoverage::CompleteAndCurrent,
                        .add = add,
                        .has_operators = true,
                        .needs_operator_at_end = true});
}

TEST(BootstrapSchedules, OperatorsOfNodesThatOnlyJoinFormOneCluster) {
    const auto add = [](Model& model, std::size_t size) {
        return model.add(only_joining(random_seeds(model, size)));
    };
    expect_one_cluster({.add = add, .has_operators = true, .needs_operator_at_end = true});
}

TEST(BootstrapSchedules, OperatorsBehindProxiesFormOneCluster) {
    const auto add = [](Model& model, std::size_t size) {
        return model.add(only_joining(random_seeds(model, size)));
    };
    expect_one_cluster(
        {.add = add, .has_operators = true, .needs_operator_at_end = true, .has_proxies = true});
}

TEST(BootstrapSchedules, MachinesWithSeedsInAnyOrderReturnByThemselvesAsOneCluster) {
    const auto add = [](Model& model, std::size_t size) {
        return model.add(expecting(size, random_seeds(model, size)));
    };
    expect_one_cluster({.add = add, .ends_slowly = true});
    expect_one_cluster({.add = add, .has_operators = true, .ends_slowly = true});
}

TEST(BootstrapSchedules, NodesThatOnlyRejoinReturnByThemselvesAsOneCluster) {
    const auto add = [](Model& model, std::size_t) { return model.add(expecting(0, {0, 1})); };
    expect_one_cluster({.add = add, .ends_processes = false, .ends_slowly = true});
}

} // namespace
} // namespace muster::testing::bootstrap_model

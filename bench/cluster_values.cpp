// SPDX-License-Identifier: Apache-2.0
// What do the values of the protocol cost per member, and does that stay the same from 10 to 10 000 members?
//
// Runs every operation at 10, 100, 1 000 and 10 000 members and prints nanoseconds per member. At the end it
// compares the cost per member at 10 000 with that at 100: caches make it a few times higher, quadratic work
// a hundred times. More than `growth_limit` times is a defect, and the exit code is 1. All options of Google
// Benchmark apply (--benchmark_filter, ..).
#include "cluster/core/core.hpp"
#include "cluster/core/gossip_targets.hpp"
#include <algorithm>
#include <fmt/format.h>
#include <map>
#include <memory>
#include <muster/cluster/state/events.hpp>
#include <muster/cluster/state/membership.hpp>
#include <string>
#include <variant>
#include <vector>

#include "checked_rows.hpp"
#include "cluster/sbr/voting_decider.hpp"
#include "settled_cluster.hpp"

namespace {

using namespace muster;
using namespace muster::bench;

constexpr double growth_limit = 12.0;
constexpr std::int64_t small_size = 100;
constexpr std::int64_t large_size = 10'000;

/// One row in a hundred members, each by three observers.
Reachability one_percent_rows(std::size_t count, std::size_t first) {
    std::vector<Reachability::Record> rows;
    std::map<std::size_t, std::int64_t> versions;
    for (std::size_t subject = first; subject < count; subject += 100) {
        for (std::size_t k = 1; k <= 3; ++k) {
            const auto observer = (subject + k) % count;
            rows.push_back(
                {node(observer), node(subject), ReachabilityStatus::Unreachable, ++versions[observer]});
        }
    }
    std::vector<Reachability::Version> list;
    list.reserve(versions.size());
    for (const auto& [observer, version] : versions) list.push_back({node(observer), version});
    return {std::move(rows), std::move(list)};
}

Gossip changed(const Gossip& g, std::size_t which) {
    const auto moved = g.members()[which].copy_with_status(MemberStatus::Leaving).value();
    return g.update(std::span{&moved, 1}).increment(moved.unique_address());
}

MembershipState state(Gossip g) {
    const UniqueAddress self = g.members().front().unique_address();
    return {self, "default", std::make_shared<const Gossip>(std::move(g))};
}

std::size_t size_of(const benchmark::State& run) { return static_cast<std::size_t>(run.range(0)); }

template <class Wanted, class Variants>
std::size_t count_of(const Variants& all) {
    return static_cast<std::size_t>(
        std::ranges::count_if(all, [](const auto& one) { return std::holds_alternative<Wanted>(one); }));
}

bool is_leaving(const Gossip& g, std::size_t which) {
    return g.members()[which].status() == MemberStatus::Leaving;
}

void by_size(benchmark::internal::Benchmark* row) { row->RangeMultiplier(10)->Range(10, large_size); }

// --- gossip

void clock_compare_same(benchmark::State& run) {
    const auto a = clock(size_of(run));
    const auto b = clock(size_of(run));
    repeat(run, [&] { return a.compare(b) == VectorRelation::Same; });
}
BENCHMARK(clock_compare_same)->Apply(by_size);

void gossip_merge_concurrent(benchmark::State& run) {
    const auto n = size_of(run);
    const auto a = changed(gossip(n), 1);
    const auto b = changed(gossip(n), n / 2);
    repeat(run, [&] { return is_leaving(a.merge(b), n / 2); });
}
BENCHMARK(gossip_merge_concurrent)->Apply(by_size);

void gossip_merge_with_rows(benchmark::State& run) {
    const auto n = size_of(run);
    const auto a = changed(gossip(n), 1).with_reachability(one_percent_rows(n, 0));
    const auto b = changed(gossip(n), n / 2).with_reachability(one_percent_rows(n, 4));
    repeat(run, [&] { return !a.merge(b).reachability().is_reachable(node(4)); });
}
BENCHMARK(gossip_merge_with_rows)->Apply(by_size);

void gossip_update_one(benchmark::State& run) {
    const auto n = size_of(run);
    const auto g = gossip(n);
    repeat(run, [&] { return is_leaving(changed(g, n / 2), n / 2); });
}
BENCHMARK(gossip_update_one)->Apply(by_size);

void gossip_seen(benchmark::State& run) {
    const auto g = gossip(size_of(run)).clear_seen();
    const auto who = node(size_of(run) / 2);
    repeat(run, [&] { return g.seen(who).seen_by(who); });
}
BENCHMARK(gossip_seen)->Apply(by_size);

// --- membership queries

void convergence(benchmark::State& run) {
    const auto s = state(gossip(size_of(run)));
    repeat(run, [&] { return s.convergence(); });
}
BENCHMARK(convergence)->Apply(by_size);

void convergence_with_rows(benchmark::State& run) {
    const auto n = size_of(run);
    const auto s = state(gossip(n).with_reachability(one_percent_rows(n, 1)));
    repeat(run, [&] { return !s.convergence(); });
}
BENCHMARK(convergence_with_rows)->Apply(by_size);

void role_leaders(benchmark::State& run) {
    const auto s = state(gossip(size_of(run)));
    repeat(run, [&] { return s.role_leaders().contains("web"); });
}
BENCHMARK(role_leaders)->Apply(by_size);

/// The leader's choice.
void gossip_target(benchmark::State& run) {
    const auto s = state(gossip(size_of(run)));
    const ClusterSettings settings;
    const RandomSource random = random_source();
    repeat(run, [&] { return select_gossip_target(s, settings, random).has_value(); });
}
BENCHMARK(gossip_target)->Apply(by_size);

// --- events

void diff_seen_only(benchmark::State& run) {
    const auto g = gossip(size_of(run));
    const auto before = state(g.clear_seen().seen(node(0)));
    const auto after = state(g);
    repeat(run, [&] { return !diff_events(&before, &after).empty(); });
}
BENCHMARK(diff_seen_only)->Apply(by_size);

void diff_one_member(benchmark::State& run) {
    const auto g = gossip(size_of(run));
    const auto before = state(g);
    const auto after = state(changed(g, size_of(run) / 2));
    repeat(run, [&] { return count_of<MemberLeft>(diff_events(&before, &after)) == 1; });
}
BENCHMARK(diff_one_member)->Apply(by_size);

void diff_everybody_new(benchmark::State& run) {
    const auto after = state(gossip(size_of(run)));
    repeat(run, [&] { return count_of<MemberUp>(diff_events(nullptr, &after)) == size_of(run); });
}
BENCHMARK(diff_everybody_new)->Apply(by_size);

void diff_many_unreachable(benchmark::State& run) {
    const auto n = size_of(run);
    const auto before = state(gossip(n));
    const auto after = state(gossip(n).with_reachability(one_percent_rows(n, 1)));
    repeat(run, [&] { return count_of<UnreachableMember>(diff_events(&before, &after)) >= (n + 99) / 100; });
}
BENCHMARK(diff_many_unreachable)->Apply(by_size);

// --- whole nodes

void core_envelope_same(benchmark::State& run) {
    auto core = core_in(gossip(size_of(run)));
    const ClusterMessage envelope =
        GossipEnvelope{node(1), node(0), std::make_shared<const Gossip>(gossip(size_of(run)))};
    repeat(run, [&] {
        Effects out;
        core.on_message(envelope, at().monotonic, at(), out);
        return has_count(out, "cluster.gossip.same");
    });
}
BENCHMARK(core_envelope_same)->Apply(by_size);

/// Everybody acknowledges one version, so that it converges at the leader.
void core_acks_of_one_version(benchmark::State& run) {
    const auto g = gossip(size_of(run)).increment(node(0)).only_seen(node(0));
    std::vector<ClusterMessage> acks;
    for (std::size_t i = 1; i < size_of(run); ++i)
        acks.emplace_back(SeenAck{node(i), node(0), g.version_id()});
    repeat(run, [&] {
        run.PauseTiming();
        auto core = core_in(g);
        Effects out;
        core.tick_gossip(at(), out); // its first input, on which it learns what it waits for
        run.ResumeTiming();
        for (const auto& ack : acks) core.on_message(ack, at().monotonic, at(), out);
        return core.state()->convergence();
    });
}
BENCHMARK(core_acks_of_one_version)->Apply(by_size);

/// The joins come in batches, because a node lets only 4 096 wait.
void core_join_storm(benchmark::State& run) {
    constexpr std::size_t batch = 4000;
    std::vector<ClusterMessage> joins;
    for (std::size_t i = 1; i < size_of(run); ++i) joins.emplace_back(Join{node(i), {"web"}, {}});
    const auto alone = gossip(1);
    repeat(run, [&] {
        auto core = core_in(alone);
        Effects out;
        std::chrono::milliseconds elapsed{};
        for (std::size_t i = 1; i <= joins.size(); ++i) {
            core.on_message(joins[i - 1], at(elapsed).monotonic, at(elapsed), out);
            if (i % batch != 0 && i != joins.size()) continue;
            elapsed += core.settings().eager.join_batch;
            core.on_timer({CoreTimer::JoinBatch, 0}, at(elapsed), out);
        }
        return core.state()->members().size() == size_of(run);
    });
}
BENCHMARK(core_join_storm)->Apply(by_size);

void core_welcome(benchmark::State& run) {
    const auto n = size_of(run);
    const Member joining{node(n), MemberStatus::Joining};
    const auto g = std::make_shared<const Gossip>(gossip(n).update(std::span(&joining, 1)));
    repeat(run, [&] {
        ClusterCore core(node(n), {}, random_source());
        core.check_invariants(false);
        Effects out;
        core.join(node(0).address(), at(), out);
        core.on_message(Welcome{node(0), node(n), g}, at().monotonic, at(), out);
        return core.is_joined();
    });
}
BENCHMARK(core_welcome)->Apply(by_size);

/// A resolver's decision against half of the cluster.
void core_down_half(benchmark::State& run) {
    const auto n = size_of(run);
    const auto g = gossip(n);
    std::vector<UniqueAddress> half;
    for (std::size_t i = n / 2; i < n; ++i) half.push_back(node(i));
    repeat(run, [&] {
        run.PauseTiming();
        auto core = core_in(g);
        Effects out;
        run.ResumeTiming();
        core.down(half, at(), out);
        return core.state()->members().back().status() == MemberStatus::Down;
    });
}
BENCHMARK(core_down_half)->Apply(by_size);

/// The events of a cluster that comes up, of its half that goes, is downed and removed.
void resolver_half_removed(benchmark::State& run) {
    const auto all = members(size_of(run));
    std::vector<ClusterEvent> up, gone, downed, removed;
    for (std::size_t i = 0; i < all.size(); ++i) {
        up.emplace_back(MemberUp{all[i]});
        if (i < all.size() / 2) continue;
        const auto down = all[i].copy_with_status(MemberStatus::Down).value();
        gone.emplace_back(UnreachableMember{all[i]});
        downed.emplace_back(MemberDowned{down});
        removed.emplace_back(
            MemberRemoved{down.copy_with_status(MemberStatus::Removed).value(), MemberStatus::Down});
    }
    repeat(run, [&] {
        VotingDecider resolver({node(0), "default", std::make_shared<KeepMajorityStrategy>()},
                               VotingDecider::Quorums::ByElectorate);
        Effects out;
        for (const auto* events : {&up, &gone, &downed, &removed}) resolver.on_events(*events, at(), out);
        return resolver.view().model().all_members().size() == all.size() / 2;
    });
}
BENCHMARK(resolver_half_removed)->Apply(by_size);

/// Remembers the nanoseconds per member of every run.
class PerMember : public benchmark::ConsoleReporter {
public:
    void ReportRuns(const std::vector<Run>& runs) override {
        for (const Run& run : runs) {
            if (run.error_occurred || run.run_type != Run::RT_Iteration) continue;
            const auto size = std::stoll(run.run_name.args);
            const double seconds = run.cpu_accumulated_time / static_cast<double>(run.iterations);
            cost_[run.run_name.function_name][size] = seconds * 1e9 / static_cast<double>(size);
        }
        ConsoleReporter::ReportRuns(runs);
    }

    /// Whether no operation grew beyond the limit; prints each one's cost per member.
    bool report_growth() const {
        bool ok = true;
        fmt::print("\n{:<34}{}\n", "ns per member at", "10 .. 10000 members, growth from 100 to 10000");
        for (const auto& [name, sizes] : cost_) {
            std::string line = fmt::format("{:<34}", name);
            for (const auto& [size, ns] : sizes) line += fmt::format("{:>10.2f}", ns);
            const auto small = sizes.find(small_size);
            const auto large = sizes.find(large_size);
            if (small != sizes.end() && large != sizes.end()) {
                const double growth = large->second / small->second;
                line += fmt::format("   x{:.1f}", growth);
                if (growth > growth_limit) {
                    line += "  GROWS";
                    ok = false;
                }
            }
            fmt::print("{}\n", line);
        }
        return ok;
    }

private:
    std::map<std::string, std::map<long long, double>> cost_;
};

} // namespace

int main(int argc, char** argv) {
    benchmark::Initialize(&argc, argv);
    if (benchmark::ReportUnrecognizedArguments(argc, argv)) return 2;
    PerMember reporter;
    benchmark::RunSpecifiedBenchmarks(&reporter);
    benchmark::Shutdown();
    return reporter.report_growth() ? 0 : 1;
}

// SPDX-License-Identifier: Apache-2.0
#include "site_workload.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <muster/sim/world/checker.hpp>
#include <set>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;

class SiteWorkload final : public Workload {
public:
    SiteWorkload(World& world, const Excuses& excuses) : world_(world), excuses_(excuses) {}

    std::shared_ptr<void> start(std::size_t /*node*/) override { return nullptr; }
    void finish() override {}

    void meet(const Fault& fault) override {
        const bool is_cut = cuts_off_site(fault) && fault.length > noticed_within;
        if (!is_cut && fault.kind != Fault::Kind::Pause) return;
        for (const std::size_t node : world_.running())
            for (const std::size_t other : world_.running()) {
                if (excuses_.center_of(node) == excuses_.center_of(other)) continue;
                if (is_cut && hits(fault, node) != hits(fault, other)) expect_notice(node, other);
                if (!is_cut && !hits(fault, other)) forbid_notice(node, other);
            }
    }

private:
    static constexpr Duration noticed_within = 40s;

    static bool hits(const Fault& fault, std::size_t node) {
        return std::ranges::count(fault.nodes, node) != 0;
    }

    bool cuts_off_site(const Fault& fault) const {
        if (fault.kind != Fault::Kind::Partition || fault.nodes.empty() || !fault.others.empty())
            return false;
        return std::ranges::all_of(world_.running(), [&](std::size_t node) {
            return hits(fault, node) == (excuses_.center_of(node) == excuses_.center_of(fault.nodes.front()));
        });
    }

    void expect_notice(std::size_t node, std::size_t other) {
        const auto on_fate = [this, node, other](NodeFate) { noticed_.emplace(node, other); };
        world_[node].daemon().watch_node(world_[other].daemon().unique_address(), on_fate, 0ms).detach();
        world_.after(noticed_within, [this, node, other, life = world_[node].lives] {
            if (noticed_.contains({node, other}) || !world_[node].running() || world_[node].lives != life)
                return;
            world_.checker().report(
                "site-cut-missed",
                fmt::format("node {} still counts node {} of the other site as reachable", node, other));
        });
    }

    /// Other checks judge the records of monitors.
    void forbid_notice(std::size_t node, std::size_t other) {
        const UniqueAddress member = world_[other].daemon().unique_address();
        const auto on_fate = [this, node, other, member](NodeFate fate) {
            if (fate != NodeFate::Unreachable || !world_[other].running()) return;
            const DaemonSnapshot there = world_[other].snapshot();
            if (there.self() == member && !there.shutdown_reason &&
                world_[node].snapshot().state->latest().reachability().is_reachable(member))
                world_.checker().report(
                    "site-cut-false",
                    fmt::format("node {} counts node {} as unreachable, which answers", node, other));
        };
        world_[node].daemon().watch_node(member, on_fate, 0ms).detach();
    }

    World& world_;
    const Excuses& excuses_;
    std::set<std::pair<std::size_t, std::size_t>> noticed_; ///< the watcher, and the node that it watches
};

} // namespace

std::unique_ptr<Workload> make_site_workload(World& world, const Excuses& excuses) {
    return std::make_unique<SiteWorkload>(world, excuses);
}

} // namespace muster::sim

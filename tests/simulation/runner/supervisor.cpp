// SPDX-License-Identifier: Apache-2.0
#include "supervisor.hpp"

#include "../promises.hpp"
#include <algorithm>
#include <muster/sim/world/checker.hpp>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;
using Kind = Fault::Kind;

/// The time between starts of processes at the first boot.
constexpr Duration boot_step = 50ms;

} // namespace

void Supervisor::kill(std::size_t node, bool is_silent) {
    is_silent ? world_.power_off(node) : world_.crash(node);
    processes_.erase(node);
    planned_.erase(node);
    gone_.insert(node);
}

void Supervisor::cut_leave_short(std::size_t node) {
    world_.crash(node);
    if (const auto back = back_after_.extract(node)) start_after(node, back.mapped());
}

void Supervisor::bring_back(std::size_t node) {
    gone_.erase(node);
    start(node);
}

void Supervisor::boot() {
    std::vector<bool> later(s_.nodes, false);
    for (const Fault& m : s_.faults)
        if (m.kind == Kind::Start)
            for (const std::size_t n : m.nodes) later[n] = true;
    for (std::size_t n = 0; n < world_.size(); ++n)
        if (!later[n]) world_.after(boot_step * static_cast<std::int64_t>(n), [this, n] { start(n); });
}

void Supervisor::start(std::size_t node) {
    if (world_[node].running()) return;
    std::vector<Address> seeds;
    const auto members = settled();
    const bool seeds_are_gone =
        std::ranges::none_of(members, [&](std::size_t n) { return n < s_.seed_nodes; });
    if (!is_supervised() && (node == 0 || seeds_are_gone)) {
        for (const std::size_t other : members) seeds.push_back(world_[other].address);
        if (seeds.size() > 5) seeds.resize(5);
    }
    planned_.erase(node);
    hosts_.set_wall_clock(node, 0ms); // or its certificate would not let it start
    hosts_.starting(node);
    if (is_survivable_unrest(s_)) protect_all_that_stay();
    settings_.override_seeds(std::move(seeds));
    processes_[node] = Process{};
    start_incarnation(node);
    settings_.override_seeds({});
}

void Supervisor::start_incarnation(std::size_t node) {
    world_.start(node);
    if (!s_.rejoin) return;
    processes_.at(node).node_started_at = world_.now();
    world_[node].daemon().on_stopped([this, node](ShutdownReason reason) {
        if (reason == ShutdownReason::Downed && !gone_.contains(node)) on_downed(node);
    });
}

void Supervisor::on_downed(std::size_t node) {
    Process& process = processes_.at(node);
    const auto restart = process.policy.on_downed(NodeInternals{world_[node].daemon()},
                                                  world_.now() - process.node_started_at);
    if (!restart) return;

    process.rejoins_at = world_.now() + restart->delay;
    world_.after(restart->delay, [this, node, former = restart->former_cluster] {
        // The process may have been ended meanwhile.
        if (!is_between_incarnations(node) || processes_.at(node).rejoins_at != world_.now()) return;
        processes_.at(node).rejoins_at.reset();
        ++restarts_;
        settings_.pass_on(former);
        start_incarnation(node);
    });
}

bool Supervisor::is_between_incarnations(std::size_t node) const {
    const auto found = processes_.find(node);
    return found != processes_.end() && found->second.rejoins_at;
}

void Supervisor::join_directly(std::size_t node, const std::vector<std::size_t>& others) {
    std::vector<std::size_t> known;
    for (std::size_t other = 0; other < world_.size(); ++other)
        if (other != node && world_[other].lives != 0) known.push_back(other);
    if (known.empty()) return;
    const std::size_t target = others.empty() ? known[random_.below(known.size())] : others.front();
    world_[node].daemon().join(world_[target].address);
}

void Supervisor::restart_voters() {
    for (std::size_t node = 0; node < world_.size(); ++node) {
        if (!s_.is_voting(node) || (!world_[node].running() && !is_between_incarnations(node))) continue;
        world_.crash(node);
        start(node);
    }
}

void Supervisor::start_after(std::size_t node, Duration delay) { planned_[node] = world_.now() + delay; }

void Supervisor::start_anew(std::size_t node) {
    world_.crash(node);
    gone_.insert(node);
    start_after(node, 300ms);
}

void Supervisor::start_all_anew() {
    for (std::size_t n = 0; n < world_.size(); ++n) {
        world_.crash(n);
        gone_.erase(n);
        start_after(n, restart_after + boot_step * static_cast<std::int64_t>(n));
    }
    world_.checker().corrupted(false);
}

void Supervisor::leave(std::size_t node, Duration back_after) {
    gone_.insert(node);
    if (is_between_incarnations(node)) {
        processes_.erase(node);
        if (back_after > 0s) start_after(node, back_after);
    }
    if (!world_[node].running()) return;
    world_.checker().condemned(node);
    world_.leave(node);
    for (const auto& workload : workloads_) workload->leaves(node);
    if (back_after > 0s) back_after_[node] = back_after;
}

void Supervisor::plan_restarts() {
    for (std::size_t n = 0; n < world_.size(); ++n) {
        auto& node = world_[n];
        if (node.running() || node.end != End::Stopped || planned_.contains(n)) continue;
        if (is_between_incarnations(n)) continue;
        if (const auto back = back_after_.find(n); back != back_after_.end()) {
            start_after(n, back->second);
            back_after_.erase(back);
            gone_.erase(n);
        } else if (!gone_.contains(n)) {
            ++restarts_;
            start_after(n, is_supervised() ? s_.supervisor : restart_after);
        }
    }
}

void Supervisor::start_planned() {
    // In a partitioned network no node knows whether others live, so none may found a cluster.
    for (std::size_t n = 0; n < world_.size(); ++n) {
        const auto due = planned_.find(n);
        if (due == planned_.end() || due->second > world_.now()) continue;
        if (n == 0 && !is_supervised() && !world_.links().is_healthy()) continue;
        if (!s_.is_voting(n) && !has_voter_in_center_of(n)) continue;
        bring_back(n);
    }
}

bool Supervisor::is_supervised() const { return s_.supervisor > 0s; }

bool Supervisor::is_restart_due() const {
    for (std::size_t n = 0; n < world_.size(); ++n)
        if (world_[n].end == End::Stopped && (back_after_.contains(n) || !gone_.contains(n))) return true;
    return !planned_.empty();
}

bool Supervisor::is_leave_under_way() const {
    return std::ranges::any_of(world_.running(), [this](std::size_t node) {
        return world_[node].snapshot().shutdown_reason.has_value();
    });
}

bool Supervisor::has_joined(std::size_t node) {
    return world_[node].running() && world_[node].snapshot().joined;
}

std::vector<std::size_t> Supervisor::settled() {
    std::vector<std::size_t> result;
    for (const std::size_t node : world_.running()) {
        const auto snapshot = world_[node].snapshot();
        const auto status = snapshot.self_status();
        const bool stays =
            status == MemberStatus::Up || status == MemberStatus::WeaklyUp || status == MemberStatus::Joining;
        if (snapshot.joined && stays && !snapshot.shutdown_reason && s_.is_voting(node))
            result.push_back(node);
    }
    return result;
}

void Supervisor::protect_all_that_stay() {
    std::vector<std::size_t> nodes;
    for (std::size_t n = 0; n < world_.size(); ++n)
        if (!gone_.contains(n)) nodes.push_back(n);
    world_.checker().protect(nodes);
}

bool Supervisor::has_voter_in_center_of(std::size_t node) {
    return std::ranges::any_of(
        settled(), [&](std::size_t voter) { return voter % s_.data_centers == node % s_.data_centers; });
}

} // namespace muster::sim

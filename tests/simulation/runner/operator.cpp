// SPDX-License-Identifier: Apache-2.0
#include "operator.hpp"

#include <algorithm>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;

/// A node that is no member for this long gets help.
constexpr Duration foundless_max = 30s;

} // namespace

void Operator::repair() {
    // Otherwise an orchestrated cluster needs a person only for a data center that is lost.
    if (s_.orchestrated && s_.data_centers == 1) return;
    down_the_dead();
    stop_who_cannot_leave();
    if (supervisor_.is_supervised()) return;
    merge_clusters();
    help_joiners();
}

void Operator::control_bootstrap() {
    std::vector<std::size_t> voters = world_.running();
    std::erase_if(voters, [this](std::size_t node) { return !s_.is_voting(node); });
    if (std::ranges::any_of(voters, [this](std::size_t node) { return supervisor_.has_joined(node); })) {
        settings_.forbid_bootstrap();
        cold_start_at_.reset();
        return;
    }
    if (voters.empty() || (cold_start_at_ && world_.now() < *cold_start_at_ + foundless_max)) return;

    // A person knows that no member is left only if every process replies.
    const auto is_frozen = [this](std::size_t node) { return world_[node].is_frozen(); };
    if (!world_.links().is_healthy() || std::ranges::any_of(voters, is_frozen)) return;
    if (supervisor_.is_leave_under_way()) return;

    if (s_.forced_bootstrap) return bootstrap_.advance();
    cold_start_at_ = world_.now();
    settings_.allow_bootstrap(voters.size());
    supervisor_.restart_voters();
}

void Operator::end_wait_for_the_gone() {
    if (!s_.rejoin || s_.manual_bootstrap || s_.bootstrap_expect_all) return;
    bool is_any_gone = false;
    for (std::size_t node = 0; node < world_.size(); ++node) {
        if (supervisor_.has_joined(node)) return no_member_since_.reset();
        is_any_gone = is_any_gone || pods_.is_gone(node);
    }
    if (!no_member_since_) no_member_since_ = world_.now();
    if (!is_any_gone || world_.now() < *no_member_since_ + foundless_max) return;
    if (s_.forced_bootstrap) return bootstrap_.advance();
    no_member_since_.reset();
    supervisor_.restart_voters();
}

bool Operator::is_of_lost_site(const Member& member) {
    const auto serves_site = [&](std::size_t node) {
        const DaemonSnapshot snapshot = world_[node].snapshot();
        return snapshot.self_status() == MemberStatus::Up &&
               snapshot.state->self_data_center == member.data_center();
    };
    return pods_.is_gone(world_.find(member.address()).value()) &&
           std::ranges::none_of(world_.running(), serves_site);
}

void Operator::down_the_dead() {
    auto alive = supervisor_.settled();
    // A leaving member cannot go before the dead ones are downed.
    if (alive.empty())
        for (const std::size_t node : world_.running())
            if (supervisor_.has_joined(node) && s_.is_voting(node)) alive.push_back(node);
    for (const std::size_t by : alive) {
        for (const Member& m : world_[by].snapshot().members()) {
            if (m.status() == MemberStatus::Down || !m.is_voting()) continue;
            if (s_.rejoin && !is_of_lost_site(m)) continue;
            const auto machine = world_.find(m.address());
            const auto& node = world_[*machine];
            if (node.running() && node.node->daemon().unique_address() == m.unique_address()) continue;
            if (node.running() && (s_.strategy != "none" && s_.data_centers == 1)) continue;
            const bool resolver = s_.strategy != "none" && s_.data_centers == 1;
            if (resolver && world_.now() < calm_for(45s)) continue;
            world_[by].daemon().down(m.address());
        }
        if (s_.data_centers == 1) break;
    }
}

Instant Operator::calm_for(Duration duration) const {
    return Instant(world_.now() - world_.elapsed()) + s_.fault_time + duration;
}

void Operator::stop_who_cannot_leave() {
    if (world_.now() < calm_for(60s)) return;
    for (const std::size_t n : world_.running()) {
        const auto snapshot = world_[n].snapshot();
        if (snapshot.self_status() != MemberStatus::Leaving || snapshot.shutdown_reason) continue;
        if (snapshot.state->latest().reachability().all_unreachable_or_terminated().empty()) continue;
        supervisor_.cut_leave_short(n);
    }
}

void Operator::merge_clusters() {
    if (!can_split_ || world_.now() < calm_for(40s)) return;
    const auto alive = supervisor_.settled();
    if (alive.empty()) return;
    const auto best = std::ranges::max(alive, {}, [&](std::size_t n) {
        return std::pair{companions(n, alive), -static_cast<std::int64_t>(n)};
    });
    for (const std::size_t n : alive) {
        if ((knows(best, n) && knows(n, best)) || world_.now() < merged_at_[n] + 30s) continue;
        merged_at_[n] = world_.now();
        world_.crash(n);
        supervisor_.start_after(n, Supervisor::restart_after);
    }
}

bool Operator::knows(std::size_t node, std::size_t other) {
    return world_[node].snapshot().state->latest().has_member(world_[other].daemon().unique_address());
}

std::ptrdiff_t Operator::companions(std::size_t node, const std::vector<std::size_t>& others) {
    return std::ranges::count_if(others, [&](std::size_t n) { return knows(node, n) && knows(n, node); });
}

void Operator::help_joiners() {
    const auto running = world_.running();
    const bool founded =
        std::ranges::any_of(running, [&](std::size_t n) { return supervisor_.has_joined(n); });
    for (const std::size_t n : running) {
        if (supervisor_.has_joined(n) || world_[n].is_frozen()) {
            outside_since_.erase(n);
            continue;
        }
        const auto [since, fresh] = outside_since_.try_emplace(n, world_.now());
        if (world_.now() - since->second < foundless_max || (!founded && n != 0)) continue;
        outside_since_.erase(n);
        world_.crash(n);
        supervisor_.start_after(n, 1s);
    }
    // A founder that stopped for good cannot found.
    if (!founded && !world_[0].running() && !supervisor_.is_planned(0) && !running.empty())
        supervisor_.start_after(0, 1s);
}

} // namespace muster::sim

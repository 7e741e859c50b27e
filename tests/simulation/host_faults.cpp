// SPDX-License-Identifier: Apache-2.0
#include "host_faults.hpp"

#include <algorithm>
#include <array>
#include <fmt/format.h>
#include <muster/sim/world/checker.hpp>

namespace muster::sim {

void HostFaults::begin(const Fault& fault) {
    if (fault.kind == Fault::Kind::Freeze) return freeze(fault);
    for (const std::size_t node : fault.nodes) {
        if (fault.kind == Fault::Kind::DnsOutage)
            point_name(node, fault, {});
        else
            moving_[node] = &fault;
    }
}

void HostFaults::set_wall_clock(std::size_t node, std::chrono::milliseconds off) {
    Clock clock = world_[node].clock;
    if (std::exchange(clock.wall_offset, off) != off) world_.set_clock(node, clock);
}

void HostFaults::pause(const Fault& fault) {
    for (const std::size_t node : fault.nodes) {
        if (fault.io_loop)
            world_.stall_io_loop(node, *fault.io_loop, fault.length);
        else
            world_.pause(node, fault.length);
    }
}

void HostFaults::freeze(const Fault& fault) {
    const Duration step(fault.amount);
    Duration begin{};
    for (const std::size_t node : fault.nodes) {
        const auto late = std::ranges::find(fault.others, node);
        const auto steps = late == fault.others.end() ? 0 : late - fault.others.begin() + 1;
        const Duration length = fault.length + steps * step - begin;
        world_.after(begin, [this, node, length] { world_.pause(node, length); });
        begin += step;
    }
}

void HostFaults::isolate(const std::vector<std::size_t>& nodes) {
    for (const std::size_t node : nodes)
        for (std::size_t other = 0; other < world_.size(); ++other)
            world_.links().cut(std::array{world_.host(node)}, std::array{world_.host(other)});
}

/// The machine keeps its address and the name points elsewhere, which peers cannot tell from a move.
void HostFaults::starting(std::size_t node) {
    const auto moving = moving_.extract(node);
    if (moving.empty()) return;
    const Fault* fault = moving.mapped();
    world_.note_fault({node}, "stale DNS", fault->length);
    point_name(node, *fault, stale_addresses(fault->amount));
}

/// Until the fault ends.
void HostFaults::point_name(std::size_t node, const Fault& fault, std::vector<net::Endpoint> addresses) {
    stale_[node] = &fault;
    world_.checker().disturbed(node);
    set_name(node, std::move(addresses));
    world_.after(fault.length, [this, node, &fault] {
        const auto found = stale_.find(node);
        if (found != stale_.end() && found->second == &fault) correct_name(node);
    });
}

std::vector<net::Endpoint> HostFaults::stale_addresses(std::int64_t amount) {
    if (amount == 2) return {};
    Network& network = world_.network();
    const auto [old, is_new] = old_hosts_.try_emplace(amount);
    if (is_new) {
        old->second = network.add_host(fmt::format("old-{}", amount));
        network.set_up(old->second, amount == 0);
    }
    return {network.address(old->second, 0)};
}

void HostFaults::correct_name(std::size_t node) {
    stale_.erase(node);
    world_.checker().disturbed(node);
    set_name(node, {world_.network().address(world_.host(node), 0)});
}

/// The name of every second machine also gets an AAAA record, to which there is no route.
void HostFaults::set_name(std::size_t node, std::vector<net::Endpoint> addresses) {
    if (node % 2 == 0 && !addresses.empty())
        addresses.insert(addresses.begin(), net::Endpoint::parse("2001:db8::1", 0).value());
    world_.network().set_name(world_[node].address.host.value_or(""), std::move(addresses));
}

void HostFaults::calm() {
    moving_.clear();
    while (!stale_.empty()) correct_name(stale_.begin()->first);
}

} // namespace muster::sim

// SPDX-License-Identifier: Apache-2.0
#include "network_faults.hpp"

#include "sim/firewall.hpp"
#include <algorithm>
#include <muster/sim/world/checker.hpp>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;
using Kind = Fault::Kind;

} // namespace

LinkFaults links_at(Scenario::Distance distance) {
    LinkFaults links;
    using Shape = DelayDistribution::Shape;
    switch (distance) {
    case Scenario::Distance::Lan: break;
    case Scenario::Distance::Metro: links.delay = {Shape::Uniform, 500us, 5ms, {}}; break;
    case Scenario::Distance::Wan: links.delay = {Shape::Uniform, 20ms, 60ms, {}}; break;
    case Scenario::Distance::HeavyTail: links.delay = {Shape::Pareto, 200us, 500ms, 5ms}; break;
    }
    return links;
}

void NetworkFaults::calm() {
    is_calm_ = true;
    active_.clear();
    apply_firewalls();
    world_.checker().united();
    world_.heal();
}

void NetworkFaults::begin_link_faults(const Fault& m) {
    active_.push_back(&m);
    apply_links();
    // Without a resolver nobody goes; with down-all, both sides do.
    const Fault* split = the_split();
    if (split != nullptr && s_.strategy != "none" && !s_.corrupts())
        world_.checker().split(split->nodes, split_max());
    if (m.kind == Kind::FlipFlop) flip(m, world_.now() + m.length, true);
    world_.after(m.length, [this, &m] {
        if (std::erase(active_, &m) == 0) return;
        world_.checker().united();
        apply_links();
    });
}

void NetworkFaults::heal(const std::vector<std::size_t>& nodes) {
    std::erase_if(active_, [&](const Fault* m) {
        return std::ranges::find_first_of(m->nodes, nodes) != m->nodes.end();
    });
    world_.checker().united();
    apply_links();
}

void NetworkFaults::reset(const std::vector<std::size_t>& nodes) {
    for (const std::size_t n : nodes)
        for (std::size_t other = 0; other < world_.size(); ++other) {
            if (other == n) continue;
            world_.checker().disturbed(other);
            world_.network().reset_connections(world_.host(n), world_.host(other));
        }
}

void NetworkFaults::forge_resets(const Fault& m, Instant until) {
    if (world_.now() >= until || is_calm_) return;
    for (const std::size_t n : m.nodes)
        for (const HostId other : others_of(m)) {
            world_.checker().disturbed(n);
            world_.network().reset_connections(world_.host(n), other);
        }
    world_.after(Duration(m.amount), [this, &m, until] { forge_resets(m, until); });
}

void NetworkFaults::apply_firewalls() {
    for (const HostId host : std::exchange(firewalled_, {}))
        set_drops_connects(world_.network(), host, false);
    for (const HostId host : std::exchange(without_descriptors_, {}))
        set_lacks_descriptors(world_.network(), host, false);
    for (const Fault* m : active_) {
        if (m->kind != Kind::NoNewConnections && m->kind != Kind::NoDescriptors) continue;
        for (const std::size_t node : m->nodes) {
            world_.checker().disturbed(node);
            if (m->kind == Kind::NoDescriptors)
                set_lacks_descriptors(world_.network(), without_descriptors_.emplace_back(world_.host(node)),
                                      true);
            else
                set_drops_connects(world_.network(), firewalled_.emplace_back(world_.host(node)), true);
        }
    }
}

void NetworkFaults::apply_links() {
    apply_firewalls();
    auto& links = world_.links();
    links.heal();
    std::map<HostId, LinkFaults> in, out, shared;
    const auto worsen = [](std::map<HostId, LinkFaults>& at, HostId host, const LinkFaults& faults) {
        const auto [found, fresh] = at.try_emplace(host, faults);
        if (!fresh) found->second = LinkFaults::worse(found->second, faults);
    };
    for (const Fault* m : active_) {
        if (m->kind == Kind::Partition) links.cut(hosts(m->nodes), others_of(*m));
        if (m->kind == Kind::Blackout) hosts_.isolate(m->nodes);
        if (m->kind == Kind::Reject) links.reject(hosts(m->nodes), others_of(*m));
        if (m->kind == Kind::OneWay) links.cut_one_way(hosts(m->nodes), others_of(*m));
        if (m->kind == Kind::FlipFlop && flipped_on_[m]) links.cut_one_way(others_of(*m), hosts(m->nodes));
        const auto faults = host_faults(*m);
        if (!faults) continue;
        const bool both = m->kind == Kind::Slow || m->kind == Kind::Narrow;
        for (const HostId host : hosts(m->nodes)) {
            worsen(m->kind == Kind::NarrowHost ? shared : in, host, *faults);
            if (both) worsen(out, host, *faults);
        }
    }
    for (const auto& [host, faults] : in) links.set_ingress(host, faults);
    for (const auto& [host, faults] : out) links.set_egress(host, faults);
    for (const auto& [host, faults] : shared) links.set_bandwidth(host, faults.bytes_per_second);
}

Duration NetworkFaults::split_max() const {
    const auto rounds =
        static_cast<std::int64_t>(s_.nodes / FailureDetectorSettings{}.monitored_by_nr_of_members);
    return 2 * s_.stable_after + 32s + rounds * 5s;
}

const Fault* NetworkFaults::the_split() const {
    const Fault* split = nullptr;
    for (const Fault* m : active_) {
        if (m->kind != Kind::Partition && m->kind != Kind::Reject) return nullptr;
        const bool is_one_link = m->nodes.size() == 1 && m->others.size() == 1;
        if (is_one_link) continue;
        if (!m->others.empty() || split != nullptr) return nullptr;
        split = m;
    }
    return split;
}

void NetworkFaults::flip(const Fault& m, Instant until, bool on) {
    if (world_.now() >= until || is_calm_) return;
    flipped_on_[&m] = on;
    apply_links();
    world_.after(Duration(m.amount), [this, &m, until, on] { flip(m, until, !on); });
}

std::vector<HostId> NetworkFaults::hosts(const std::vector<std::size_t>& nodes) const {
    std::vector<HostId> result;
    result.reserve(nodes.size());
    for (const std::size_t n : nodes) result.push_back(world_.host(n));
    return result;
}

std::vector<HostId> NetworkFaults::others_of(const Fault& m) const {
    if (!m.others.empty()) return hosts(m.others);
    std::vector<HostId> result;
    for (std::size_t n = 0; n < world_.size(); ++n)
        if (std::ranges::find(m.nodes, n) == m.nodes.end()) result.push_back(world_.host(n));
    return result;
}

std::optional<LinkFaults> NetworkFaults::host_faults(const Fault& m) const {
    LinkFaults faults = links_at(s_.distance);
    const auto amount = static_cast<double>(m.amount);
    switch (m.kind) {
    case Kind::Lossy: faults.loss = amount / 1000.0; return faults;
    case Kind::Slow:
        faults.delay = {DelayDistribution::Shape::Constant, Duration(m.amount), Duration(m.amount), {}};
        return faults;
    case Kind::Narrow:
    case Kind::NarrowHost:
        faults.bytes_per_second = static_cast<std::uint64_t>(std::max<std::int64_t>(m.amount, 1));
        return faults;
    case Kind::CompetingFlow:
        faults.competing_flow = true;
        faults.queue_max = Duration(m.amount);
        return faults;
    case Kind::Corrupt: faults.corruption = amount / 1e6; return faults;
    case Kind::Break: faults.reset = amount / 1e6; return faults;
    default: return std::nullopt;
    }
}

} // namespace muster::sim

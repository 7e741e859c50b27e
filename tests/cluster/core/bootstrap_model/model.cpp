// SPDX-License-Identifier: Apache-2.0
#include "model.hpp"

#include "cluster/core/emit.hpp"
#include <algorithm>
#include <string>
#include <variant>

namespace muster::testing::bootstrap_model {
namespace {

constexpr std::uint16_t model_first_port = 1000;
constexpr Duration model_tick_interval = std::chrono::milliseconds{100};
constexpr Duration model_lookup_interval = std::chrono::milliseconds{500};

} // namespace

Address Model::address_of(std::size_t index) {
    return Address::remote("akka.tcp", "model", "host", static_cast<std::uint16_t>(model_first_port + index));
}

std::vector<Address> Model::addresses_of(const std::vector<std::size_t>& indexes) {
    std::vector<Address> all;
    all.reserve(indexes.size());
    for (const std::size_t index : indexes) all.push_back(address_of(index));
    return all;
}

std::size_t Model::add(ClusterSettings settings) {
    machines_.push_back(std::make_unique<Machine>(Machine{address_of(size()), std::move(settings)}));
    return size() - 1;
}

// --- time

void Model::after(Duration delay, std::function<void()> action) {
    events_.emplace(now_ + delay, std::move(action));
}

void Model::in_process(std::size_t index, Duration delay, std::function<void()> action) {
    after(delay, [this, index, life = machines_[index]->life, action = std::move(action)] {
        if (machines_[index]->process && machines_[index]->life == life) action();
    });
}

bool Model::run_until(const std::function<bool()>& is_done, Duration limit) {
    const Instant end = now_ + limit;
    while (!is_done()) {
        if (events_.empty() || events_.begin()->first > end) {
            now_ = end;
            return false;
        }
        auto event = events_.extract(events_.begin());
        now_ = event.key();
        event.mapped()();
    }
    return true;
}

void Model::run_for(Duration time) {
    run_until([] { return false; }, time);
}

// --- processes

void Model::start(std::size_t index) { launch(index, std::nullopt); }

void Model::launch(std::size_t index, const std::optional<FormerCluster>& former) {
    Machine& machine = *machines_[index];
    ++machine.life;
    machine.refuses = true;
    machine.process = std::make_unique<Process>(UniqueAddress{machine.address, next_uid()}, machine.settings,
                                                [this] { return random.next(); });
    feed(index, [&](Joining& joining, const Now& now, Effects& out) {
        if (former) joining.expect_rejoin(*former);
        if (!coverage_) return joining.join_seed_nodes(machine.settings.seed_nodes, now, out);
        joining.set_discovery_coverage(*coverage_);
        return joining.join_by_discovery("list", now, out);
    });
    in_process(index, random.between({}, model_tick_interval), [this, index] { tick(index); });
    if (coverage_) look_up(index);
}

void Model::crash(std::size_t index) { machines_[index]->process.reset(); }

void Model::power_off(std::size_t index) {
    crash(index);
    machines_[index]->refuses = false;
}

void Model::down(std::size_t index) {
    const Process& process = *machines_[index]->process;
    FormerCluster former{process.core.self(), process.cluster, {}};
    for (std::size_t other = 0; other < size(); ++other)
        if (other != index && is_member(other) && machines_[other]->settings.voting)
            former.voters.push_back(address_of(other));
    launch(index, former);
}

void Model::force(std::size_t index, const std::vector<std::size_t>& confirmed_off) {
    machines_[index]->outcome.reset();
    feed(index, [&](Joining& joining, const Now& now, Effects& out) {
        const auto begun = joining.force_bootstrap({addresses_of(confirmed_off), closed_is_off}, now);
        if (!begun) machines_[index]->outcome.emplace(begun.error());
        return begun && joining.tick(now, out);
    });
}

void Model::cut(const std::vector<std::size_t>& some) {
    for (const std::size_t inside : some)
        for (std::size_t other = 0; other < size(); ++other)
            if (std::ranges::count(some, other) == 0) cut_link(inside, other);
}

void Model::tick(std::size_t index) {
    if (is_member(index)) return;
    feed(index, [](Joining& joining, const Now& now, Effects& out) { return joining.tick(now, out); });
    in_process(index, model_tick_interval, [this, index] { tick(index); });
}

/// The list is read at one instant of the lookup, and arrives at a later one.
void Model::look_up(std::size_t index) {
    if (is_member(index)) return;
    in_process(index, random.between({}, lookup_max / 2), [this, index] {
        std::vector<Address> nodes;
        std::vector<Address> terminating;
        const Machine& reader = *machines_[index];
        const bool omits_unstarted =
            reader.process->core.settings().bootstrap_expect_all && !reader.lists_unstarted;
        for (const auto& machine : machines_) {
            const bool omits_self = machine.get() == &reader && reader.is_unlisted_for_itself;
            if (omits_unstarted && (machine->has_never_started || omits_self)) continue;
            if (machine->is_listed) nodes.push_back(machine->address);
            if (machine->is_listed && machine->is_terminating) terminating.push_back(machine->address);
        }
        if (const auto& stale = machines_[index]->stale_list) nodes = addresses_of(*stale);
        in_process(index, random.between(lookup_max / 4, lookup_max / 2), [this, index, nodes, terminating] {
            feed(index, [&](Joining& joining, const Now& now, Effects& out) {
                return joining.on_discovered(nodes, terminating, now, out);
            });
            const bool is_awaited = machines_[index]->process->joining.awaits_lookup();
            in_process(index, is_awaited ? model_tick_interval : model_lookup_interval,
                       [this, index] { look_up(index); });
        });
        if (on_list_read) on_list_read(index);
    });
}

void Model::feed(std::size_t index, const Input& input) {
    Process& process = *machines_[index]->process;
    Effects out;
    bool bootstraps_now = input(process.joining, Now{now_, {}}, out);
    if (process.core.phase() == CorePhase::AwaitingIncarnation) {
        process.core.begin_incarnation({address_of(index), next_uid()});
        bootstraps_now = process.joining.on_new_incarnation(Now{now_, {}}, out);
    }
    process.joining.check();
    if (auto outcome = process.joining.take_forced_outcome()) machines_[index]->outcome = std::move(outcome);
    if (bootstraps_now) enter(index, ClusterId{1, ++bootstraps});
    for (Effect& one : out)
        if (auto* sent = std::get_if<effect::Send>(&one)) send(index, sent->to, std::move(sent->message));
}

void Model::enter(std::size_t index, ClusterId cluster) {
    machines_[index]->process->cluster = cluster;
    last_join = now_;
    if (!machines_[index]->settings.voting) return;
    for (std::size_t other = 0; other < size(); ++other)
        if (is_member(other) && machines_[other]->settings.voting &&
            machines_[other]->process->cluster != cluster)
            has_two_clusters = true;
}

bool Model::is_member(std::size_t index) const {
    return machines_[index]->process && machines_[index]->process->cluster;
}

bool Model::is_whole() const {
    const auto is_outside = [](const auto& machine) {
        return machine->process && !machine->process->cluster;
    };
    return std::ranges::none_of(machines_, is_outside);
}

// --- messages

void Model::send(std::size_t from, const Destination& to, ClusterMessage message) {
    const std::size_t index = std::size_t{*to.address.port} - model_first_port;
    const Machine& sender = *machines_[from];
    const Machine& receiver = *machines_.at(index);
    if (filter && !filter(from, index, message)) return;

    if (std::holds_alternative<Welcome>(message)) last_join = now_;

    Duration delay = random.between(network.delay_min, network.delay_max);
    const bool is_cut = cuts_.contains(std::minmax(from, index));
    if (has_proxies && (is_cut || !receiver.process))
        return in_process(from, delay, [this, from, index] {
            feed(from, [&](Joining& joining, const Now& now, Effects&) {
                joining.on_handshake_refused(address_of(index), {Errc::end_of_stream, "TLS", {}, {}}, now);
                return false;
            });
        });
    if (is_cut ? cuts_refuse : !receiver.process && receiver.refuses)
        return in_process(from, delay, [this, from, index] {
            feed(from, [&](Joining& joining, const Now& now, Effects& out) {
                return joining.on_connect_refused(address_of(index), now, out);
            });
        });
    if (is_cut || !receiver.process || random.chance(network.loss)) return;

    if (random.chance(network.straggler)) delay = random.between({}, network.straggler_max);
    Instant& arrival = last_arrival_[{from, index}]; // a connection keeps the order
    arrival = std::max(arrival, now_ + delay);
    delay = arrival - now_ + (std::holds_alternative<Welcome>(message) ? welcome_delay : Duration{});
    in_process(index, delay,
               [this, index, uid = to.uid, message = std::move(message), cluster = sender.process->cluster] {
                   if (!uid || *uid == machines_[index]->process->core.self().uid())
                       receive(index, message, cluster);
               });
}

void Model::receive(std::size_t index, const ClusterMessage& message,
                    std::optional<ClusterId> senders_cluster) {
    Process& process = *machines_[index]->process;
    if (const auto* welcome = std::get_if<Welcome>(&message)) {
        if (!process.joining.is_from_target(welcome->from, welcome->to)) return;
        process.joining.welcomed();
        return enter(index, *senders_cluster);
    }
    feed(index,
         [&](Joining&, const Now& now, Effects& out) { return reply_and_pass(process, message, now, out); });
}

/// What wiring_joining.cpp and wiring_identity.cpp do around Joining.
bool Model::reply_and_pass(Process& process, const ClusterMessage& message, const Now& now, Effects& out) {
    Joining& joining = process.joining;
    const UniqueAddress& self = process.core.self();
    const bool admits = process.cluster && process.core.settings().voting;
    if (const auto* m = std::get_if<InitJoin>(&message)) {
        if (admits)
            muster::send(out, m->from, InitJoinAck{self.address(), ConfigCheck::Unchecked, {}});
        else
            muster::send(out, m->from, InitJoinNack{self.address()});
        joining.on_init_join(*m, now, out);
    }
    if (const auto* m = std::get_if<ClusterProbe>(&message)) {
        const ClusterClaim claim{joining.seeds().deployment, admits, process.cluster, true};
        muster::send(out, m->from, ClusterInfo{self, m->from, m->nonce, claim, joining.detail_for(*m)});
    }
    if (const auto* m = std::get_if<Join>(&message); m != nullptr && admits)
        muster::send(out, m->node, Welcome{self, m->node, nullptr});
    if (const auto* m = std::get_if<BootstrapRequest>(&message)) joining.on_request(*m, now, out);
    if (const auto* m = std::get_if<BootstrapRelease>(&message)) joining.on_release(*m, out);
    if (const auto* m = std::get_if<InitJoinAck>(&message)) return joining.on_ack(*m, now, out);
    if (const auto* m = std::get_if<InitJoinNack>(&message)) return joining.on_nack(*m, now, out);
    if (const auto* m = std::get_if<ClusterInfo>(&message)) return joining.on_info(*m, now, out);
    if (const auto* m = std::get_if<BootstrapCommit>(&message)) return joining.on_commit(*m, now, out);
    return false;
}

} // namespace muster::testing::bootstrap_model

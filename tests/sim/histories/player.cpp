// SPDX-License-Identifier: Apache-2.0
#include "player.hpp"

#include <algorithm>
#include <muster/node/discovery.hpp>
#include <stdexcept>

namespace muster::histories {
namespace {

constexpr std::size_t shards_per_member = 2;
/// For 6 s a new elector may be taken for a crash loop (§15.12).
constexpr std::chrono::seconds warm_up{7};
constexpr std::chrono::hours endless{24 * 365};
/// From the end of an isolation until one of two sides has yielded. A dial that began during a cut has to
/// time out, and the next one may wait for backoff-max.
constexpr std::chrono::seconds sides_meet_within{15};
constexpr std::chrono::seconds slow_disk_delay{1};

/// Lists the first members, and every other machine from its first start on.
class MachineList final : public Discovery {
public:
    MachineList(const sim::World& world, const ClusterSetup& setup) : world_(world), setup_(setup) {}

    std::string name() const override { return "machines"; }
    DiscoveryCoverage node_coverage() const noexcept override {
        return setup_.contacts == Contacts::DiscoveryExpectingAll ? DiscoveryCoverage::CompleteAndCurrent
                                                                  : DiscoveryCoverage::Partial;
    }
    net::Task<Nodes> lookup(net::Runtime&, Address, Instant) override {
        std::vector<DiscoveredNode> nodes;
        for (std::size_t machine = 0; machine < world_.size(); ++machine)
            if (const sim::World::Node& node = world_[machine];
                node.lives > 0 || has_machine(setup_.members, machine))
                nodes.push_back({node.address.host.value(), node.address.port.value()});
        co_return nodes;
    }

private:
    const sim::World& world_;
    const ClusterSetup& setup_;
};

sim::DiskState disk_state_of(Kind kind) {
    if (kind == Kind::Full) return sim::DiskState::Full;
    if (kind == Kind::ReadOnly) return sim::DiskState::ReadOnly;
    return kind == Kind::Hang ? sim::DiskState::Hung : sim::DiskState::Healthy;
}

} // namespace

Player::Player(ClusterSetup setup, PlayOptions options)
    : setup_(std::move(setup)), options_(std::move(options)) {
    if (setup_.has_shards)
        counters_.emplace(world_, journal_, outcome_,
                          setup_.shards.value_or(shards_per_member * setup_.members.size()));
    for (const std::size_t machine : setup_.members) supervisor_.start(machine);
    if (!world_.run_until_agreed(options_.recovery_max))
        throw std::runtime_error{"no cluster has formed: " + world_.disagreement()};

    // The seed also shifts the events against the nodes' periodic timers.
    const Millis phase{world_.network().random().below(1000)};
    origin_ = world_.began() + std::chrono::ceil<Millis>(world_.elapsed()) + warm_up + phase;
    has_formed_ = true;
    keep_sampling();
    advance_to({});
}

/// The callbacks of the nodes use members that are destroyed before the world.
Player::~Player() {
    for (const std::size_t machine : world_.running()) world_.crash(machine);
}

sim::WorldOptions Player::world_options() {
    sim::WorldOptions options{.seed = setup_.seed, .nodes = setup_.machines};
    options.configure = [this](std::size_t machine, RemoteAdapterConfig& config) {
        configure(machine, config);
    };
    options.application = [this](std::size_t machine, ClusterRemoteAdapter&) {
        return start_application(world_[machine]);
    };
    if (setup_.delay != Millis{})
        options.links.delay = {sim::DelayDistribution::Shape::Uniform, setup_.delay / 2, setup_.delay};
    options.log_level = options_.log_level;
    options.log_lines_max = 100'000;
    options.keep_events = false;
    options.check = false;
    options.network.hash_payloads = false;
    return options;
}

void Player::configure(std::size_t machine, RemoteAdapterConfig& config) const {
    DaemonConfig& daemon = config.daemon;
    ClusterSettings& cluster = daemon.cluster;
    cluster.seed_nodes.clear();
    if (setup_.contacts == Contacts::Seeds) {
        for (const std::size_t seed : setup_.seeds.empty() ? setup_.members : setup_.seeds)
            cluster.seed_nodes.push_back(world_[seed].address);
    } else {
        daemon.discovery = std::make_shared<MachineList>(world_, setup_);
    }
    cluster.bootstrap_expect = has_formed_ && setup_.expected ? *setup_.expected : setup_.members.size();
    cluster.bootstrap_expect_all = setup_.contacts == Contacts::DiscoveryExpectingAll;
    if (cluster.bootstrap_expect_all) cluster.bootstrap_expect = 0;
    if (has_machine(setup_.east, machine)) cluster.multi_dc.self_data_center = "east";
    if (has_machine(setup_.folders, machine)) daemon.state_directory = "state";
    daemon.former_cluster = supervisor_.former_cluster(machine);
    if (setup_.failover_after) daemon.sbr->failover_after = *setup_.failover_after;
    if (options_.configure) options_.configure(machine, config);
}

std::shared_ptr<void> Player::start_application(sim::World::Node& node) {
    journal_.follow(node);
    journal_.note(name_of(node) + " starts");
    node.daemon().on_stopped([this, name = name_of(node)](ShutdownReason reason) {
        journal_.note(name + " stops: " + std::string{to_string(reason)});
    });

    auto application = std::make_shared<std::pair<SubscriptionHandle, std::shared_ptr<void>>>();
    application->first = membership_.follow(node);
    if (counters_ && !has_machine(setup_.east, node.index)) application->second = counters_->host_on(node);
    if (has_formed_ && !std::exchange(is_sampling_, true))
        world_.after(sample_interval, [this] { keep_sampling(); });
    return application;
}

void Player::keep_sampling() {
    membership_.sample();
    if (counters_)
        counters_->sample(has_downed_ && world_.now() < origin_ + isolations_end_ + sides_meet_within);
    is_sampling_ = !world_.running().empty();
    if (is_sampling_) world_.after(sample_interval, [this] { keep_sampling(); });
}

void Player::advance_to(Millis time) {
    if (origin_ + time > world_.now()) world_.run_for(origin_ + time - world_.now());
}

void Player::apply(const Event& event) {
    advance_to(event.at);
    journal_.note(to_text(event));
    last_end_ = std::max(last_end_, event.end());
    if (event.kind == Kind::Cut || event.kind == Kind::Reject || event.kind == Kind::Pause)
        isolations_end_ = std::max(isolations_end_, event.at + event.length.value_or(endless));

    if (event.kind == Kind::Down) return down(event);
    if (event.kind == Kind::Cut || event.kind == Kind::Reject) {
        set_isolated(event, true);
        if (event.length) world_.after(*event.length, [this, event] { set_isolated(event, false); });
        return;
    }
    for (const std::size_t machine : event.machines) {
        if (event.kind == Kind::Start)
            supervisor_.start(machine);
        else if (event.kind == Kind::Pause)
            world_.pause(machine, event.length.value_or(endless));
        else if (event.kind == Kind::Leave || event.kind == Kind::Crash || event.kind == Kind::Off)
            supervisor_.stop(machine, event.kind, event.length);
        else if (event.kind == Kind::Wipe)
            world_.wipe_disk(machine);
        else
            break_disk(machine, event);
    }
}

/// A fault replaces the one that the disk has.
void Player::break_disk(std::size_t machine, const Event& event) {
    world_.set_disk(machine, disk_state_of(event.kind));
    world_.set_disk_delay(machine, event.kind == Kind::Slow ? Duration{slow_disk_delay} : Duration{});
    const std::size_t fault = ++disk_faults_[machine];
    if (!event.length) return;
    world_.after(*event.length, [this, machine, fault] {
        if (disk_faults_[machine] != fault) return;
        journal_.note("the disk of machine " + std::to_string(machine) + " works again");
        world_.set_disk(machine, sim::DiskState::Healthy);
        world_.set_disk_delay(machine, {});
    });
}

void Player::down(const Event& event) {
    sim::World::Node& node = world_[event.by.value()];
    if (!node.running()) return;
    has_downed_ = has_downed_ || event.at < isolations_end_;
    for (const std::size_t machine : event.machines) node.daemon().down(world_[machine].address);
}

void Player::set_isolated(const Event& event, bool is_isolated) {
    if (!is_isolated) journal_.note(to_text(event) + " ends");
    if (event.kind == Kind::Cut)
        return is_isolated ? world_.partition(event.machines) : world_.rejoin(event.machines);

    const auto set_direction = [&](sim::HostId from, sim::HostId to) {
        int& firewalls = firewalls_[{from, to}];
        firewalls += is_isolated ? 1 : -1;
        world_.links().set(from, to, {.rejected = firewalls > 0});
    };
    for (std::size_t outside = 0; outside < world_.size(); ++outside) {
        if (has_machine(event.machines, outside)) continue;
        for (const std::size_t inside : event.machines) {
            set_direction(world_.host(inside), world_.host(outside));
            set_direction(world_.host(outside), world_.host(inside));
        }
    }
}

bool Player::serves() const {
    if (counters_ && !counters_->has_one_owner_per_shard()) return false;
    return supervisor_.are_all_running() && !world_.running().empty() && world_.agreed();
}

std::optional<Millis> Player::await_stable_service() {
    constexpr Millis step{250};
    Millis serves_from{};
    for (Millis waited{}; serves_from <= options_.recovery_max; waited += step) {
        if (!serves())
            serves_from = waited + step;
        else if (waited - serves_from >= options_.stable_for)
            return serves_from;
        world_.run_for(step);
    }
    return std::nullopt;
}

Outcome Player::finish() {
    advance_to(last_end_);
    while (supervisor_.has_pending_orders()) world_.run_for(sample_interval);

    outcome_.serves_after = await_stable_service();
    outcome_.stays_split = !outcome_.serves_after && membership_.is_split();
    outcome_.stays_down = !outcome_.serves_after && !membership_.is_split();
    outcome_.has_unwritable_key =
        outcome_.serves_after && counters_ && !counters_->write_every_key(options_.recovery_max);

    outcome_.unordered_stops = supervisor_.unordered_stops();

    journal_.note("the history ends:" + membership_.views());
    outcome_.log = journal_.text_since(origin_);
    return outcome_;
}

Outcome play(const History& history, PlayOptions options) {
    Player player{history.setup, std::move(options)};
    for (const Event& event : history.events) player.apply(event);
    return player.finish();
}

} // namespace muster::histories

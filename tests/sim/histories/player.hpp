// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Player plays a history on simulated nodes with the README's settings, unless its setup has others:
/// the defaults, the first members as seeds, and their number as bootstrap-expect. The same history always
/// gives the same run.
///
/// Most tests only call play(). A test that acts on a node between two events drives a Player itself.
#include "journal.hpp"
#include "membership_watch.hpp"
#include "outcome.hpp"
#include "process_supervisor.hpp"
#include "stored_counters.hpp"
#include <functional>
#include <map>

namespace muster::histories {

struct PlayOptions {
    /// Changes the settings before each start of a node.
    std::function<void(std::size_t machine, RemoteAdapterConfig&)> configure{};
    LogLevel log_level = LogLevel::Info;
    /// How long the cluster may take to serve after the last event, and then to write every key.
    Millis recovery_max{70'000};
    /// The history ends once one cluster has served for this long.
    Millis stable_for{1'000};
};

class Player {
public:
    /// Forms the cluster, and returns at the history's time 0. Throws std::runtime_error if none forms.
    explicit Player(ClusterSetup setup, PlayOptions options = {});
    ~Player();
    Player(const Player&) = delete;
    Player& operator=(const Player&) = delete;

    void advance_to(Millis time);
    /// Advances to the event, and begins it.
    void apply(const Event& event);
    /// Runs until all events have ended, and the cluster is stable or has missed its time.
    Outcome finish();

    /// The history's time.
    Millis now() const { return std::chrono::floor<Millis>(world_.now() - origin_); }
    sim::World& world() { return world_; }

private:
    sim::WorldOptions world_options();
    void configure(std::size_t machine, RemoteAdapterConfig& config) const;
    std::shared_ptr<void> start_application(sim::World::Node& node);
    void keep_sampling();
    void down(const Event& event);
    void set_isolated(const Event& event, bool is_isolated);
    void break_disk(std::size_t machine, const Event& event);
    bool serves() const;
    std::optional<Millis> await_stable_service();

    ClusterSetup setup_;
    PlayOptions options_;
    Outcome outcome_;
    sim::World world_{world_options()};
    Journal journal_{world_};
    ProcessSupervisor supervisor_{world_};
    MembershipWatch membership_{world_, journal_, outcome_, setup_.east};
    std::optional<StoredCounters> counters_;
    std::map<std::pair<sim::HostId, sim::HostId>, int> firewalls_; ///< how many reject each direction
    std::map<std::size_t, std::size_t> disk_faults_;               ///< how many each machine has had
    Instant origin_{};
    bool has_formed_ = false;
    bool is_sampling_ = false; ///< not while no node runs, so that a long outage costs nothing
    Millis last_end_{};        ///< of the events so far
    Millis isolations_end_{};  ///< of the cuts, firewalls and pauses so far
    bool has_downed_ = false;  ///< during an isolation
};

Outcome play(const History& history, PlayOptions options = {});

} // namespace muster::histories

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The model of the bootstrap (protocol.md §19.2): the production class Joining on machines in virtual time.
///
/// Membership is abstract. A member knows its cluster's number, admits every joiner, and stays until its
/// process ends or the schedule downs it. There are no connections, so only a proxy's close holds a bootstrap
/// back as a handshake does, and members contact nobody. Both omissions only make a second cluster easier.
#include "../../core_world.hpp"
#include "cluster/core/joining.hpp"
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

namespace muster::testing::bootstrap_model {

struct Process {
    Process(const UniqueAddress& self, const ClusterSettings& settings, RandomSource random)
        : core(self, settings, std::move(random)) {}

    CoreState core;
    ConfigCompat config;
    Joining joining{core, config};
    std::optional<ClusterId> cluster;
};

struct Machine {
    Address address;
    ClusterSettings settings;
    bool is_listed = false;
    bool is_terminating = false;
    bool has_never_started = false;                       ///< as in DiscoveredNode
    bool is_unlisted_for_itself = false;                  ///< its own lookups set that field in any case
    bool lists_unstarted = false;                         ///< its lookups ignore that field
    bool refuses = true;                                  ///< without a process; otherwise it is silent
    std::optional<std::vector<std::size_t>> stale_list{}; ///< what its lookups return in place of the list
    std::unique_ptr<Process> process{};
    std::uint64_t life = 0; ///< counts processes
    std::optional<result<ForcedBootstrap>> outcome{};
};

class Model {
public:
    /// Without `coverage` the nodes use the seeds of their settings.
    Model(std::uint64_t seed, std::optional<DiscoveryCoverage> coverage)
        : random(seed), coverage_(coverage) {}

    /// Addresses ascend with the index.
    static Address address_of(std::size_t index);
    static std::vector<Address> addresses_of(const std::vector<std::size_t>& indexes);
    std::size_t add(ClusterSettings settings);
    Machine& operator[](std::size_t index) { return *machines_.at(index); }
    std::size_t size() const noexcept { return machines_.size(); }

    /// Ends the running process, if there is one, and starts another.
    void start(std::size_t index);
    void crash(std::size_t index);
    void power_off(std::size_t index);
    /// A member stops, and starts again as under run_service.
    void down(std::size_t index);
    /// The outcome goes to Machine::outcome.
    void force(std::size_t index, const std::vector<std::size_t>& confirmed_off);
    /// Separates these machines from all others that exist.
    void cut(const std::vector<std::size_t>& some);
    void cut_link(std::size_t one, std::size_t other) { cuts_.insert(std::minmax(one, other)); }
    void heal() { cuts_.clear(); }

    void after(Duration delay, std::function<void()> action);
    void run_for(Duration time);
    bool run_until(const std::function<bool()>& is_done, Duration limit);
    Instant now() const noexcept { return now_; }

    bool is_member(std::size_t index) const;
    /// Whether every process is a member.
    bool is_whole() const;

    Random random;
    Network network;
    Duration lookup_max = std::chrono::milliseconds{2};
    bool cuts_refuse = false;   ///< as a firewall that rejects does
    bool has_proxies = false;   ///< a connection that reaches no process is accepted, and then closed
    bool closed_is_off = false; ///< for force()
    /// Sees every message and may change it; false drops it. A Welcome has no gossip.
    std::function<bool(std::size_t from, std::size_t to, ClusterMessage&)> filter;
    /// Called when a lookup of this machine has read the list.
    std::function<void(std::size_t)> on_list_read;
    Duration welcome_delay{};

    unsigned bootstraps = 0;
    Instant last_join{};
    bool has_two_clusters = false; ///< two voters have been members of different clusters at one instant

private:
    using Input = std::function<bool(Joining&, const Now&, Effects&)>;

    void launch(std::size_t index, const std::optional<FormerCluster>& former);
    /// Like after(), unless the present process of this machine has ended by then.
    void in_process(std::size_t index, Duration delay, std::function<void()> action);
    void tick(std::size_t index);
    void look_up(std::size_t index);
    void feed(std::size_t index, const Input& input);
    void enter(std::size_t index, ClusterId cluster);
    void send(std::size_t from, const Destination& to, ClusterMessage message);
    void receive(std::size_t index, const ClusterMessage& message, std::optional<ClusterId> senders_cluster);
    bool reply_and_pass(Process& process, const ClusterMessage& message, const Now& now, Effects& out);
    Uid next_uid() noexcept { return Uid{++uids_}; }

    std::optional<DiscoveryCoverage> coverage_;
    std::vector<std::unique_ptr<Machine>> machines_;
    std::set<std::pair<std::size_t, std::size_t>> cuts_;
    std::multimap<Instant, std::function<void()>> events_;
    std::map<std::pair<std::size_t, std::size_t>, Instant> last_arrival_;
    Instant now_ = Instant{} + std::chrono::hours{1};
    std::int64_t uids_ = 0;
};

} // namespace muster::testing::bootstrap_model

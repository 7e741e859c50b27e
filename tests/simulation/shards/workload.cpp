// SPDX-License-Identifier: Apache-2.0
#include "workload.hpp"

#include "cluster_trace.hpp"
#include "expectations.hpp"
#include "host.hpp"
#include <algorithm>
#include <fmt/format.h>
#include <muster/sim/world/checker.hpp>
#include <set>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;

class CounterWorkload final : public Workload, public SimulatedHost::Observer {
public:
    CounterWorkload(World& world, const Scenario& scenario)
        : world_(world), s_(scenario), expected_(ShardExpectations::of(scenario)),
          random_(scenario.seed ^ 0x656e74697479ULL) {
        tick();
    }

    std::shared_ptr<void> start(std::size_t node) override {
        // In half of the runs the application reads a floor from its store.
        const FencingToken floor = s_.seed % 4 < 2 ? highest_token_ : FencingToken{};
        auto host = std::make_shared<SimulatedHost>(*this, world_, node, s_, floor);
        hosts_[node] = host.get();
        burst();
        return host;
    }

    void leaves(std::size_t node) override {
        const SimulatedHost& host = *hosts_.at(node);
        const ShardHistory::Process process = host.process();
        if (!leaving_.insert(process).second || !host.is_voting() || !host.node().snapshot().joined) return;
        history_of(host).leaves(process);
        // States need a host that stays. A node that is not Up cannot deliver its buffered messages.
        auto& heirs = heirs_[process];
        for (const auto& [index, other] : hosts_)
            if (stays(*other)) heirs.insert(other->process());
        const bool is_last = heirs.empty();
        if (is_last)
            for (const ShardHistory::Process leaver : leaving_) history_of(host).failed(leaver);
        if (is_last || host.node().snapshot().self_status() != MemberStatus::Up)
            expected_.is_graceful = false;
        if (is_last) expected_.is_available = false;
        world_.after(stall_max, [this, process] { check_handed_over(process); });
        host.node().daemon().async_leave(
            [this, process, &history = history_of(host)](const result<void>& left) {
                if (left || is_finished_) return;
                history.failed(process);
                if (expected_.is_graceful)
                    report("shard-leave-failed",
                           fmt::format("node {}: {}", process.node, left.error().message()));
            });
    }

    /// A shard that is moving when the node fails may have been accepted by it.
    void meet(const Fault& fault) override {
        burst();
        Fault of_voters = fault;
        std::erase_if(of_voters.nodes, [this](std::size_t node) { return !s_.is_voting(node); });
        if (!expected_.is_available || !is_failure(of_voters)) return;
        victim_ = of_voters.nodes.front();
        for (std::size_t shard = 0; shard < s_.shards; ++shard) {
            const auto runs = [&](const auto& one) {
                return one.first != victim_ && one.second->group().runs(shard);
            };
            if (std::ranges::none_of(hosts_, runs)) excused_.insert(shard);
        }
    }

    void burst() {
        if (std::exchange(burst_left_, burst_rounds) == 0) continue_burst();
    }

    void on_next_end(std::function<void()> callback) override { at_next_end_.push_back(std::move(callback)); }

    void finish() override {
        is_sending_ = false;
        // The first round waits out a takeover, in which asks may fail.
        const Instant deadline = world_.now() + recovery_max;
        for (std::string failure; !(failure = ask_everybody()).empty(); world_.run_for(1s))
            if (world_.now() >= deadline) throw Violation("shard-unavailable", failure, world_.now());
        // An ask follows its sender's tells, but the tells of a node that has left may still be buffered.
        world_.run_for(1s);
        if (expected_.is_graceful)
            for (auto& [cluster, history] : histories_) history.expect_all_delivered();
        is_finished_ = true;
    }

private:
    static constexpr int burst_rounds = 30;
    static constexpr Duration recovery_max = 90s;
    /// Enough to notice a silent death, to give up an offer to that node, and for the hooks.
    static constexpr Duration stall_max = 5s;

    void check_handed_over(ShardHistory::Process leaver) {
        const auto host = hosts_.find(leaver.node);
        if (!expected_.is_available || leaver.node == victim_ || host == hosts_.end() ||
            host->second->process() != leaver)
            return;
        if (const auto left = host->second->group().status().running.size(); left != 0)
            report("shard-stalled",
                   fmt::format("node {} still runs {} shards 5 s into its leave", leaver.node, left));
    }

    void check_prompt(ShardHistory::Process asker, std::size_t shard, Duration took) {
        if (!expected_.is_available || took <= stall_max || asker.node == victim_ || excused_.contains(shard))
            return;
        report("shard-stalled",
               fmt::format("an ask of node {} to shard {} took {} ms", asker.node, shard, took / 1ms));
    }

    /// A new cluster starts a new history.
    ShardHistory& history_of(const SimulatedHost& host) override {
        const auto reporter = [this](std::string invariant, std::string detail) {
            report(std::move(invariant), std::move(detail));
        };
        return histories_.try_emplace(clusters_.of(host.node()), reporter).first->second;
    }

    void begins(const SimulatedHost& host, std::size_t shard, FencingToken token) override {
        if (!host.is_voting())
            report("non-voting-acts", fmt::format("node {} begins shard {}", host.process().node, shard));
        ShardHistory& history = history_of(host);
        const auto snapshot = host.node().snapshot();
        for (const auto& [node, other] : hosts_) {
            const UniqueAddress identity = other->node().daemon().unique_address();
            const Member* const member = snapshot.state->latest().find(identity);
            const bool is_out =
                member == nullptr ? clusters_.was_member(identity) : member->status() == MemberStatus::Down;
            if (is_out && other->is_voting() && !expected_.is_graceful) history.failed(other->process());
        }
        if (host.process().node == victim_) excused_.insert(shard);
        history.began(host.process(), shard, token);
        highest_token_ = std::max(highest_token_, token);
        observe(shard);
        burst();
    }

    void ends(const SimulatedHost& host, std::size_t shard) override {
        history_of(host).ended(host.process(), shard);
        const auto snapshot = host.node().snapshot();
        if (snapshot.self_status() == MemberStatus::Down ||
            snapshot.shutdown_reason == ShutdownReason::Downed)
            history_of(host).failed(host.process());
        for (const auto& callback : std::exchange(at_next_end_, {})) callback();
        burst();
    }

    void stops(const SimulatedHost& host) override {
        hosts_.erase(host.process().node);
        const World::Node& node = host.node();
        const bool has_left = node.end == End::Stopped && leaving_.contains(host.process());
        // A leaver whose heirs have all stopped meanwhile has become the last host.
        const auto& heirs = heirs_[host.process()];
        const auto is_heir = [&](const auto& one) { return heirs.contains(one.second->process()); };
        const bool is_safe = has_left && std::ranges::any_of(hosts_, is_heir);
        if (!is_safe && host.is_voting() && clusters_.has_traced(node))
            history_of(host).failed(host.process());
    }

    void report(std::string invariant, std::string detail) {
        world_.checker().report(std::move(invariant), std::move(detail));
    }

    bool stays(const SimulatedHost& host) const {
        const auto snapshot = host.node().snapshot();
        return host.is_voting() && !host.is_proxy() && snapshot.joined &&
               snapshot.self_status() == MemberStatus::Up && !leaving_.contains(host.process());
    }

    /// As another thread of each process would, also while its loop is paused.
    void observe(std::size_t shard) {
        for (const auto& [node, host] : hosts_)
            if (host->group().runs(shard)) history_of(*host).runs(host->process(), shard);
    }

    void tick() {
        if (!is_sending_) return;
        for (std::size_t shard = 0; shard < s_.shards; ++shard) observe(shard);
        if (expected_.is_uninterrupted)
            for (const auto& [node, host] : hosts_)
                if (host->group().status().is_suspended)
                    report("shard-suspended", fmt::format("the lease of node {} has expired", node));
        send_round();
        world_.after(100ms, [this] { tick(); });
    }

    void continue_burst() {
        const DelayDistribution& delay = world_.links().usual().delay;
        world_.after(Duration{random_.between(0, 2 * delay.min.count())}, [this] {
            if (is_sending_) send_round();
            if (--burst_left_ > 0) continue_burst();
        });
    }

    std::size_t keys() const { return 2 * s_.shards; }

    void send_round() {
        for (const auto& [node, host] : hosts_) {
            if (host->node().runtime->paused() || !host->node().snapshot().joined) continue;
            history_of(*host);
            const auto key = static_cast<std::size_t>(random_.below(keys()));
            if (random_.chance(1, 8))
                ask(*host, key);
            else
                host->tell(key);
        }
    }

    /// A node that leaves need not wait for its replies.
    void ask(SimulatedHost& host, std::size_t key) {
        const auto status = host.node().snapshot().self_status();
        const bool is_ready = status == MemberStatus::Up || status == MemberStatus::WeaklyUp;
        const std::size_t shard = host.group().shard_of(std::to_string(key));
        host.ask(key, 20s,
                 [this, key, shard, is_ready, process = host.process(),
                  began = world_.now()](const result<Answer>& reply) {
                     if (!s_.is_voting(process.node)) return;
                     if (is_ready && !leaving_.contains(process) && !is_finished_)
                         check_prompt(process, shard, world_.now() - began);
                     if (!reply && expected_.is_graceful && !leaving_.contains(process) && !is_finished_)
                         report("entity-lost", fmt::format("an ask of node {} to entity {} failed: {}",
                                                           process.node, key, reply.error().message()));
                 });
    }

    /// Returns the first failure, or nothing.
    std::string ask_everybody() {
        struct Round {
            std::size_t waiting = 0;
            std::string failure;
        };
        const auto round = std::make_shared<Round>();
        for (const auto& [node, host] : hosts_)
            for (std::size_t key = 0; key < keys(); ++key) {
                ++round->waiting;
                host->ask(key, 10s, [round, asker = node, key](const result<Answer>& reply) {
                    --round->waiting;
                    if (!reply && round->failure.empty())
                        round->failure =
                            fmt::format("node {} asks entity {}: {}", asker, key, reply.error().message());
                });
            }
        if (!world_.run_until([&] { return round->waiting == 0; }, 11s))
            return "an ask is still pending after its timeout";
        return round->failure;
    }

    World& world_;
    const Scenario& s_;
    ShardExpectations expected_;
    Random random_;
    /// By leaver, the hosts that stayed when its leave began.
    std::map<ShardHistory::Process, std::set<ShardHistory::Process>> heirs_;
    std::map<std::size_t, SimulatedHost*> hosts_;   ///< of the running processes, by node
    std::map<std::size_t, ShardHistory> histories_; ///< by cluster
    ClusterTrace clusters_;
    std::set<ShardHistory::Process> leaving_;
    std::vector<std::function<void()>> at_next_end_;
    std::optional<std::size_t> victim_; ///< the one node that has failed
    std::set<std::size_t> excused_;     ///< the shards that it may have had
    FencingToken highest_token_;
    int burst_left_ = 0;
    bool is_sending_ = true;
    bool is_finished_ = false;
};

} // namespace

std::unique_ptr<Workload> make_counter_workload(World& world, const Scenario& scenario) {
    return std::make_unique<CounterWorkload>(world, scenario);
}

} // namespace muster::sim

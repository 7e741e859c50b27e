// SPDX-License-Identifier: Apache-2.0
#include "actor_workload.hpp"

#include "../service/tills.hpp"
#include "../shards/cluster_trace.hpp"
#include "actor_process.hpp"
#include "base/ensure.hpp"
#include "durable_drills.hpp"
#include "overload_drill.hpp"
#include "share_drills.hpp"
#include "slow_store.hpp"
#include "state_drills.hpp"
#include <algorithm>
#include <fmt/format.h>
#include <muster/sim/world/checker.hpp>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;

class ActorWorkload final : public Workload {
public:
    ActorWorkload(World& world, const Scenario& scenario)
        : world_(world), stage_(world, scenario), store_(world, stage_.settings, scenario.seed) {
        tick();
    }

    std::shared_ptr<void> start(std::size_t node) override {
        const auto store = stage_.settings.has_store ? store_.connect(node) : nullptr;
        auto process = std::make_shared<ActorProcess>(stage_, node, store,
                                                      [this, node] { return clusters_.of(world_[node]); });
        processes_[node] = process;
        return process;
    }

    void leaves(std::size_t node) override {
        const auto leaver = processes_.at(node).lock();
        const auto snapshot = leaver->node().snapshot();
        if (std::exchange(leaver->is_leaving, true) || !snapshot.joined) return;
        // States need a host that stays. A node that is not Up cannot deliver its buffered messages.
        if (snapshot.self_status() != MemberStatus::Up || std::ranges::none_of(running(), stays))
            stage_.history.excuse_losses();
        ++open_leaves_;
        leaver->node().daemon().async_leave([this, node](const result<void>& left) {
            --open_leaves_;
            if (!left && stage_.history.is_graceful() && !stage_.is_finished)
                world_.checker().report("shard-leave-failed",
                                        fmt::format("node {}: {}", node, left.error().message()));
        });
    }

    void meet(const Fault& /*fault*/) override {
        if (std::exchange(burst_left_, burst_rounds) == 0) continue_burst();
    }

    void on_next_end(std::function<void()> /*callback*/) override {
        MUSTER_ENSURE(false, "validate() requires a step, since an application sees no shard of Actors end");
    }

    void finish() override {
        stage_.is_busy = false;
        store_.heal();
        // Before any further message, which would start the singleton and the entities with reminders.
        const std::uint64_t ticks = stage_.singleton_ticks;
        if (!world_.run_until([&] { return stage_.singleton_ticks > ticks; }, recovery_max))
            throw Violation("actor-timer", "the singleton does not tick", world_.now());
        const Instant deadline = world_.now() + recovery_max;
        while (const auto debt = first_debt()) {
            if (world_.now() >= deadline) throw Violation(debt->first, debt->second, world_.now());
            world_.run_for(500ms);
        }
        for (std::string failure; !(failure = ask_everybody()).empty(); world_.run_for(1s))
            if (world_.now() >= deadline) throw Violation("shard-unavailable", failure, world_.now());
        if (stage_.settings.has_store) audit_tills();
        stage_.is_finished = true;
    }

    void run_drills() override {
        if (!stage_.settings.has_drills || ground_.emplace(world_, stage_.scenario).hosts.empty()) return;
        stage_.history.excuse_losses();
        drills::run_overload_drill(*ground_);
        drills::run_share_drill(*ground_, stage_.scenario.seed);
        drills::run_durable_drills(*ground_);
        drills::run_state_drills(*ground_);
    }

private:
    using Process = std::shared_ptr<ActorProcess>;
    static constexpr int burst_rounds = 20;
    static constexpr Duration recovery_max = 90s;

    std::vector<Process> running() const {
        std::vector<Process> all;
        for (const auto& [node, weak] : processes_)
            if (Process process = weak.lock()) all.push_back(std::move(process));
        return all;
    }

    static bool stays(const Process& process) {
        const auto snapshot = process->node().snapshot();
        return !process->is_proxy() && !process->is_leaving && snapshot.joined &&
               snapshot.self_status() == MemberStatus::Up;
    }

    std::optional<std::pair<std::string, std::string>> first_debt() const {
        if (stage_.history.is_graceful() && open_leaves_ > 0)
            return {{"shard-leave-failed", "a leave has not completed"}};
        return stage_.history.first_debt();
    }

    void tick() {
        if (!stage_.is_busy) return;
        send_round();
        if (const Process front = stage_.settings.has_store ? draw_front() : nullptr)
            tills_.use(front->tills());
        world_.after(100ms, [this] { tick(); });
    }

    /// Null if the drawn process takes no request.
    Process draw_front() {
        const std::vector<Process> all = running();
        if (all.empty()) return nullptr;
        const Process& drawn = all[stage_.random.below(all.size())];
        return drawn->node().runtime->paused() || !drawn->node().snapshot().joined ? nullptr : drawn;
    }

    void audit_tills() {
        std::string wrong = "no node takes a request";
        for (const Instant deadline = world_.now() + recovery_max; world_.now() < deadline;
             world_.run_for(1s)) {
            const Process front = draw_front();
            if (!front) continue;
            const auto state = front->node().snapshot().state;
            wrong = tills_.audit(
                front->tills(), store_.database(),
                {state->self.address().system, state->self_data_center, ActorProcess::tills_name});
            if (wrong.empty()) return;
        }
        throw Violation("bank-tills", wrong, world_.now());
    }

    void continue_burst() {
        const DelayDistribution& delay = world_.links().usual().delay;
        world_.after(Duration{stage_.random.between(0, 2 * delay.min.count())}, [this] {
            if (stage_.is_busy) send_round();
            if (--burst_left_ > 0) continue_burst();
        });
    }

    void send_round() {
        for (const Process& process : running()) {
            if (process->node().runtime->paused() || !process->node().snapshot().joined) continue;
            clusters_.of(process->node());
            // The lower of two, so that some keys are busy and others become idle.
            const std::size_t first = stage_.random.below(ActorKey::per_type);
            const std::size_t index = std::min<std::size_t>(first, stage_.random.below(ActorKey::per_type));
            const auto type = static_cast<ActorKey::Type>(stage_.random.below(9) / 4);
            send(process, ActorKey::of(type, type == ActorKey::Type::Singleton ? 0 : index));
        }
    }

    /// A node that leaves need not wait for its replies.
    void send(const Process& process, ActorKey to) {
        ActorProcess::Done done;
        if (stage_.random.chance(1, 4))
            done = [this, to, weak = std::weak_ptr{process}](ActorHistory::Id message,
                                                             const result<ActorHistory::Id>& reply) {
                if (const Process asker = weak.lock(); asker && !asker->is_leaving)
                    stage_.check_reply(asker->name(), to, message, reply);
            };
        const auto kind = stage_.random.below(8);
        if (kind < 3) return process->send<actors::Count>(to, std::move(done));
        if (kind < 6) return process->send<actors::Work>(to, std::move(done));
        if (kind < 7) return process->send<actors::Credit>(to, std::move(done));
        process->send<actors::Visit>(to, std::move(done));
    }

    /// Returns the first failure, or nothing.
    std::string ask_everybody() {
        struct Round {
            std::size_t waiting = 0;
            std::string failure;
        };
        const auto round = std::make_shared<Round>();
        for (const Process& process : running())
            for (ActorKey to; to.number < ActorKey::count; ++to.number) {
                ++round->waiting;
                process->send<actors::Count>(
                    to, [this, round, to, asker = process->name()](ActorHistory::Id id,
                                                                   const result<ActorHistory::Id>& reply) {
                        --round->waiting;
                        stage_.check_reply(asker, to, id, reply);
                        if (!reply && round->failure.empty())
                            round->failure =
                                fmt::format("{} asks {}: {}", asker, to.name(), reply.error().message());
                    });
            }
        if (!world_.run_until([&] { return round->waiting == 0; }, ActorStage::ask_timeout + 1s))
            return "an ask is still pending after its timeout";
        return round->failure;
    }

    World& world_;
    ActorStage stage_;
    SlowStore store_;
    bank::Tills tills_{stage_.scenario.seed};
    std::optional<drills::Ground> ground_;
    ClusterTrace clusters_;
    std::map<std::size_t, std::weak_ptr<ActorProcess>> processes_; ///< the latest, by node
    std::size_t open_leaves_ = 0;
    int burst_left_ = 0;
};

} // namespace

std::unique_ptr<Workload> make_actor_workload(World& world, const Scenario& scenario) {
    return std::make_unique<ActorWorkload>(world, scenario);
}

} // namespace muster::sim

// SPDX-License-Identifier: Apache-2.0
#include "cycle_workload.hpp"

#include <algorithm>
#include <array>
#include <boost/asio/use_awaitable.hpp>
#include <fmt/format.h>
#include <muster/sim/world/checker.hpp>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;

constexpr const char* cycle_path = "/user/cycle";
constexpr const char* cycle_job_manifest = "job";
constexpr std::size_t cycle_mailbox_tells = 8;
/// A burst is two seconds of work, which is twice the mailbox's allowance.
constexpr int cycle_burst_jobs = 200;
constexpr Duration cycle_job_time = 10ms;
constexpr Duration cycle_burst_interval = 15s;
/// The timeout of a session, and the longest stalls that two doublings need.
constexpr Duration cycle_recovery_max = 240s;

/// The first two nodes send each other bursts of jobs. For each job the handler awaits a tell to itself, and
/// an acknowledgement to the other node's handler. Both find their recipient paused, so only the growth of a
/// stalled mailbox lets them finish.
class CycleWorkload final : public Workload {
public:
    CycleWorkload(World& world, const Scenario& scenario) : world_(world), s_(scenario) {
        world_.after(cycle_burst_interval, [this] { send_bursts(); });
    }

    std::shared_ptr<void> start(std::size_t node) override {
        if (node >= stages_.size()) return nullptr;
        ClusterDaemonHandle& daemon = world_[node].daemon();
        net::Runtime& loop = daemon.workers().empty() ? *world_[node].runtime : *daemon.workers().front();
        const auto stage = std::make_shared<Stage>(Stage{&daemon, &loop, handler_on(node), peer_of(node)});
        stages_.at(node) = stage;
        const auto handler = [stage](const Delivery& tell) { return handle(stage, tell); };
        const MailboxOptions mailbox{.tells_max = cycle_mailbox_tells, .worker = 0};
        const MailboxOptions on_loop{.tells_max = cycle_mailbox_tells};
        return std::make_shared<Registration>(
            daemon.receive(cycle_path, handler, daemon.workers().empty() ? on_loop : mailbox).value());
    }

    void finish() override {
        const auto is_done = [this] { return !is_in_job(0) && !is_in_job(1); };
        // Between two jobs no call is open either, so it has to hold for a while.
        for (const Instant end = world_.now() + cycle_recovery_max; world_.now() < end;)
            if (world_.run_until(is_done, 1s) && !world_.run_until([&] { return !is_done(); }, 1s)) return;
        throw Violation("cycle-stuck",
                        fmt::format("the handler on node {} does not finish its jobs", is_in_job(0) ? 0 : 1),
                        world_.now());
    }

private:
    /// A call that is cancelled by the end of its node uses neither pointer again.
    struct Stage {
        ClusterDaemonHandle* node = nullptr;
        net::Runtime* loop = nullptr;
        ActorAddress own;
        ActorAddress peer;
        bool is_in_job = false;
    };

    static boost::asio::awaitable<void> handle(std::shared_ptr<Stage> stage, const Delivery& tell) {
        if (tell.manifest() != cycle_job_manifest) co_return;
        stage->is_in_job = true;
        const Tell step{};
        result<void> done = co_await stage->loop->sleep_for(cycle_job_time);
        if (done) done = co_await stage->node->async_tell(stage->own, step, boost::asio::use_awaitable);
        if (done) done = co_await stage->node->async_tell(stage->peer, step, boost::asio::use_awaitable);
        stage->is_in_job = false;
    }

    ActorAddress handler_on(std::size_t node) const {
        return ActorAddress::of(world_[node].address, cycle_path).value();
    }
    /// A single node is its own peer.
    ActorAddress peer_of(std::size_t node) const { return handler_on(std::min(1 - node, s_.nodes - 1)); }
    bool is_in_job(std::size_t node) const {
        const std::shared_ptr<Stage> stage = stages_.at(node).lock();
        return stage && world_[node].running() && stage->is_in_job;
    }

    void send_bursts() {
        if (world_.elapsed() >= s_.fault_time) return;
        for (std::size_t node = 0; node < std::min(s_.nodes, stages_.size()); ++node) {
            if (!world_[node].running() || world_[node].runtime->paused()) continue;
            const DaemonSnapshot snapshot = world_[node].snapshot();
            if (!snapshot.joined || snapshot.shutdown_reason) continue;
            const ActorAddress to = peer_of(node);
            for (int job = 0; job < cycle_burst_jobs; ++job)
                static_cast<void>(world_[node].daemon().tell(to, {.manifest = cycle_job_manifest}));
        }
        world_.after(cycle_burst_interval, [this] { send_bursts(); });
    }

    World& world_;
    const Scenario& s_;
    std::array<std::weak_ptr<Stage>, 2> stages_;
};

} // namespace

std::unique_ptr<Workload> make_cycle_workload(World& world, const Scenario& scenario) {
    return std::make_unique<CycleWorkload>(world, scenario);
}

} // namespace muster::sim

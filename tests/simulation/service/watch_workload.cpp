// SPDX-License-Identifier: Apache-2.0
#include "watch_workload.hpp"

#include <algorithm>
#include <deque>
#include <fmt/format.h>
#include <muster/sim/world/checker.hpp>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;

class WatchWorkload final : public Workload {
public:
    WatchWorkload(World& world, const Excuses& excuses) : world_(world), excuses_(excuses) { tick(); }

    std::shared_ptr<void> start(std::size_t node) override {
        auto process = std::make_shared<Registrations>();
        processes_[node] = process;
        return process;
    }

    void finish() override {
        is_finished_ = true;
        for (std::size_t id = 0; id < watches_.size(); ++id) end_handler(id);
        const Instant deadline = world_.now() + notice_within;
        for (const Watched& watch : watches_)
            if (!world_.run_until([&] { return watch.is_notified || watch.watcher.expired(); },
                                  deadline - world_.now()))
                throw Violation("watch-missed", watch.name + " got no notice", world_.now());
    }

private:
    static constexpr std::size_t watches_per_process = 3;
    static constexpr Duration notice_within = 30s;

    struct Registrations {
        std::map<std::size_t, Registration> handlers; ///< by watch
        std::vector<Registration> watches;
    };
    struct Watched {
        std::string name;
        std::weak_ptr<Registrations> watcher;
        std::weak_ptr<Registrations> host;
        std::size_t watcher_node = 0;
        bool is_notified = false;
    };

    void tick() {
        if (is_finished_) return;
        for (std::size_t id = 0; id < watches_.size(); ++id) {
            const auto successor = processes_.at(watches_[id].watcher_node).lock();
            if (watches_[id].watcher.expired() && successor && !successor->watches.empty()) end_handler(id);
        }
        for (const std::size_t node : world_.running()) {
            const auto process = processes_.at(node).lock();
            if (!process->watches.empty() || !excuses_.must_serve(node)) continue;
            for (const std::size_t host : world_.running())
                if (host != node && process->watches.size() < watches_per_process &&
                    excuses_.must_serve(host))
                    add_watch(node, host);
        }
        world_.after(500ms, [this] { tick(); });
    }

    void add_watch(std::size_t node, std::size_t host) {
        const std::size_t id = watches_.size();
        const std::string path = fmt::format("/user/watched/{}", id);
        watches_.push_back({fmt::format("the watch of node {} on node {}", node, host), processes_.at(node),
                            processes_.at(host), node});
        processes_.at(host).lock()->handlers[id] =
            world_[host].node->receive(path, [](const Delivery&) {}).value();
        processes_.at(node).lock()->watches.push_back(world_[node].node->watch(
            world_[host].node->actor(path), [this, id, host](ActorFate fate) { check(id, host, fate); }));
    }

    void check(std::size_t id, std::size_t host, ActorFate fate) {
        Watched& watch = watches_[id];
        watch.is_notified = true;
        const auto process = watch.host.lock();
        if (fate != ActorFate::NodeRemoved && process && process->handlers.contains(id) &&
            !world_[host].snapshot().shutdown_reason)
            world_.checker().report("watch-false", watch.name + " reports the end of a living handler");
    }

    void end_handler(std::size_t id) {
        if (const auto host = watches_[id].host.lock()) host->handlers.erase(id);
    }

    World& world_;
    const Excuses& excuses_;
    std::map<std::size_t, std::weak_ptr<Registrations>> processes_; ///< by node
    std::deque<Watched> watches_;
    bool is_finished_ = false;
};

} // namespace

std::unique_ptr<Workload> make_watch_workload(World& world, const Excuses& excuses) {
    return std::make_unique<WatchWorkload>(world, excuses);
}

} // namespace muster::sim

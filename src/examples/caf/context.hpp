// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What the parts of a Bridge share while it serves one actor system.
#include "flow_control.hpp"
#include "local_actors.hpp"
#include <shared_mutex>

namespace caf_bridge {

/// Thread-safe.
class Context {
public:
    Context(caf::actor_system& actors, muster::ClusterDaemonHandle& member, const Limits& limits)
        : system(actors), node(member), services(member), flow(std::make_shared<FlowControl>(limits)),
          locals(std::make_shared<LocalActors>(actors)) {}

    /// muster's loops outlive the actor system, so they enter CAF only through this function. The node's loop
    /// and its I/O loops may be inside at the same time.
    template <class Action>
    void if_running(Action action) {
        if (!is_running_) return; // so that busy loops cannot keep stop() waiting
        const std::shared_lock lock{mutex_};
        const OnLoop on_loop;
        if (is_running_) action();
    }
    /// Waits for the calls of if_running(), and lets no further one act.
    void stop() {
        is_running_ = false;
        const std::scoped_lock lock{mutex_};
    }

    caf::actor_system& system;
    muster::ClusterDaemonHandle& node;
    const muster::NodeServices services;
    const std::shared_ptr<FlowControl> flow;
    const std::shared_ptr<LocalActors> locals;

private:
    std::shared_mutex mutex_;
    std::atomic<bool> is_running_{true};
};

/// Answers a request with an error. Does nothing for other messages.
inline void fail_request(const caf::strong_actor_ptr& sender, caf::message_id id, caf::error why) {
    if (sender && id.is_request())
        sender->enqueue(nullptr, id.response_id(), caf::make_message(std::move(why)), nullptr);
}

} // namespace caf_bridge

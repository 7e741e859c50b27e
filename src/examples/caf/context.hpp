// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What the parts of a Bridge share while it serves one actor system.
#include "flow_control.hpp"
#include "local_actors.hpp"

namespace caf_bridge {

/// Thread-safe.
class Context {
public:
    Context(caf::actor_system& actors, muster::ClusterDaemonHandle& member, const Limits& limits)
        : system(actors), node(member), services(member), flow(std::make_shared<FlowControl>(limits)),
          locals(std::make_shared<LocalActors>(actors)) {}

    /// muster's loop outlives the actor system, so it enters CAF only through this function.
    template <class Action>
    void if_running(Action action) {
        const std::scoped_lock lock{mutex_};
        if (is_running_) action();
    }
    /// Waits for a call of if_running(), and lets no further one act.
    void stop() {
        const std::scoped_lock lock{mutex_};
        is_running_ = false;
    }

    caf::actor_system& system;
    muster::ClusterDaemonHandle& node;
    const muster::NodeServices services;
    const std::shared_ptr<FlowControl> flow;
    const std::shared_ptr<LocalActors> locals;

private:
    std::mutex mutex_;
    bool is_running_ = true;
};

/// Answers a request with an error. Does nothing for other messages.
inline void fail_request(const caf::strong_actor_ptr& sender, caf::message_id id, caf::error why) {
    if (sender && id.is_request())
        sender->enqueue(nullptr, id.response_id(), caf::make_message(std::move(why)), nullptr);
}

} // namespace caf_bridge

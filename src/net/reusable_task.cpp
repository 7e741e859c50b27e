// SPDX-License-Identifier: Apache-2.0
#include "reusable_task.hpp"

#include "base/ensure.hpp"
#include <utility>

namespace muster::net {

struct ReusableTask::Node final : LoopTask {
    explicit Node(UniqueFunction<void()> what) : LoopTask(&act), callback(std::move(what)) {}

    static void act(LoopTask* task, Act how) {
        // NOLINTNEXTLINE(cppcoreguidelines-pro-type-static-cast-downcast): only a Node has this function
        auto* const node = static_cast<Node*>(task);
        node->is_queued = false;
        if (!node->has_owner) {
            delete node;
        } else if (std::exchange(node->is_wanted, false) && how == Act::Run) {
            node->run();
        }
    }

    void run() {
        struct Running {
            bool& flag;
            ~Running() { flag = false; }
        };
        is_running = true;
        const Running running{is_running};
        callback();
    }

    UniqueFunction<void()> callback;
    bool is_queued = false;
    bool is_wanted = false;
    bool is_running = false;
    bool has_owner = true;
};

ReusableTask::ReusableTask(UniqueFunction<void()> callback) : node_(new Node(std::move(callback))) {}

ReusableTask::~ReusableTask() {
    MUSTER_ENSURE(!node_->is_running, "a task is not destroyed inside its callback");
    node_->has_owner = false;
    if (!node_->is_queued) delete node_;
}

void ReusableTask::post(LoopContext& loop) noexcept {
    node_->is_wanted = true;
    if (!std::exchange(node_->is_queued, true)) loop.enqueue(node_);
}

void ReusableTask::cancel() noexcept { node_->is_wanted = false; }

} // namespace muster::net

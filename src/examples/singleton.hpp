// SPDX-License-Identifier: Apache-2.0
#pragma once
/// An application on muster: work that one node of the cluster must do, and never two at a time. The oldest
/// member does it, and hands over what it knows when it leaves.
#include <cstdint>
#include <muster/muster.hpp>
#include <muster/node/services.hpp>
#include <muster/sharding/singleton.hpp>
#include <string>

namespace example {

/// One of these runs on each node. It belongs to the Runtime's thread, as the node does, and is destroyed
/// before it.
class Singleton {
public:
    explicit Singleton(muster::ClusterRemoteAdapter& node)
        : node_(node), singleton_(muster::Singleton::start(
                                      node, {.name = "singleton"},
                                      {.begin = [this](const muster::ShardStart& start) { begin(start); },
                                       .end = [this] { return std::to_string(steps_); }})
                                      .value()) {}

    /// Whether the work is this node's at present.
    bool works() const noexcept { return !older_release_may_work() && singleton_.runs(); }
    /// The work: here it only counts its steps.
    void work() { steps_ += works() ? 1 : 0; }
    std::uint64_t steps() const noexcept { return steps_; }

private:
    void begin(const muster::ShardStart& start) {
        older_release_may_work(); // notices such a member even if nobody calls works() before its removal
        if (start.origin == muster::StateOrigin::HandedOver) steps_ = std::stoull(start.state);
    }

    /// For a rolling upgrade from 0.2.0, where this class works on the oldest member without a lease.
    bool older_release_may_work() const {
        const auto oldest = node_.snapshot().oldest();
        if (oldest && muster::NodeServices{node_}.runs_older_release(oldest->unique_address()))
            defers_ = true;
        else if (defers_)
            defers_ = !node_.are_removals_settled();
        return defers_;
    }

    muster::ClusterRemoteAdapter& node_;
    mutable bool defers_ = false;
    std::uint64_t steps_ = 0;
    muster::Singleton singleton_; ///< last, because its destructor calls `end`
};

} // namespace example

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// An application on muster: work that one node of the cluster must do, and never two at a time. The oldest
/// member does it, and hands over what it knows when it leaves.
#include <cstdint>
#include <muster/muster.hpp>
#include <muster/sharding/singleton.hpp>
#include <string>

namespace example {

/// One of these runs on each node. It belongs to the Runtime's thread, as the node does, and is destroyed
/// before it.
class Singleton {
public:
    explicit Singleton(muster::ClusterRemoteAdapter& node)
        : singleton_(
              muster::Singleton::start(node, {.name = "singleton"},
                                       {.begin = [this](const muster::ShardStart& start) { begin(start); },
                                        .end = [this] { return std::to_string(steps_); }})
                  .value()) {}

    /// Whether the work is this node's at present. It is also false while the node's lease has lapsed.
    bool works() const noexcept { return singleton_.runs(); }
    /// The work: here it only counts its steps.
    void work() { steps_ += works() ? 1 : 0; }
    std::uint64_t steps() const noexcept { return steps_; }

private:
    void begin(const muster::ShardStart& start) {
        if (start.origin == muster::StateOrigin::HandedOver) steps_ = std::stoull(start.state);
    }

    std::uint64_t steps_ = 0;
    muster::Singleton singleton_; ///< last, because its destructor calls `end`
};

} // namespace example

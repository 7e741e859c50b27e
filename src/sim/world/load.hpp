// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The application load of a running scenario: saturating senders and handlers that cost time.
#include <cstddef>
#include <memory>
#include <muster/sim/world.hpp>
#include <muster/sim/world/scenario.hpp>
#include <vector>

namespace muster::sim {

/// Executes the faults Saturate and Busy. The World must not run after this object is destroyed.
class Load {
public:
    /// All load ends `fault_time` after the start of the World.
    Load(World& world, Duration fault_time);

    /// The checker's sink for `node`, with the current handler cost added to each tell.
    std::shared_ptr<RemoteMessageSink> make_sink(std::size_t node);
    /// Starts a Saturate or Busy fault.
    void begin(const Fault& fault);

private:
    struct Sender {
        std::size_t from;
        std::size_t to;
        std::size_t tell_bytes;
        Instant until;
    };
    void refill(const Sender& sender);

    World& world_;
    Instant end_;
    std::vector<Duration> handler_costs_; ///< by node; overlapping faults add up
};

} // namespace muster::sim

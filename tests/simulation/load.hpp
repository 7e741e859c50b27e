// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The application load of a running scenario: saturating senders and handlers that cost time.
#include "scenario.hpp"
#include "worker_sink.hpp"
#include <cstddef>
#include <map>
#include <memory>
#include <muster/sim/world.hpp>

namespace muster::sim {

/// Executes the faults Saturate, Busy and WorkerStall. The World must not run after this object is destroyed.
class Load {
public:
    /// All load ends with the scenario's fault_time. The World need not be constructed yet.
    Load(World& world, const Scenario& scenario);

    /// The checker's sink for `node`, with the current handler cost added to each tell.
    std::shared_ptr<RemoteMessageSink> make_sink(std::size_t node);
    void begin(const Fault& fault);
    /// Sends up to `count` of the checker's tells, until one is refused. A node with workers uses one of
    /// them.
    void tell(std::size_t from, std::size_t to, std::size_t bytes, std::size_t count = 1);
    /// Runs the World until the workers have handled every tell that has arrived.
    void finish();

private:
    struct Sender {
        std::size_t from;
        std::size_t to;
        std::size_t tell_bytes;
        Instant until;
    };
    void refill(const Sender& sender);

    World& world_;
    Duration fault_time_;
    bool has_workers_;
    std::map<std::size_t, std::weak_ptr<WorkerSink>> worker_sinks_; ///< by node
    std::map<std::size_t, Duration> handler_costs_;                 ///< by node; overlapping faults add up
};

} // namespace muster::sim

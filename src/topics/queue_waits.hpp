// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Withdraws the tells of publications that skip unreachable nodes from their wait for the transport's queue.
/// Other tells can fill that queue although the window has room.
#include "base/sweep_threshold.hpp"
#include "publication.hpp"
#include <muster/cluster/state/reachability.hpp>
#include <vector>

namespace muster::topics {

/// Thread-safe.
class QueueWaits {
public:
    /// Ends the tell with Unreachable when `node` is unreachable, which may be now.
    void add(const UniqueAddress& node, const std::shared_ptr<Publication>& publication, WaitTicket ticket);
    /// `silent` is NodeInternals::silent_members().
    void on_reachability(const Reachability& reachability, std::vector<UniqueAddress> silent,
                         const UniqueAddress& self);

private:
    struct Entry {
        UniqueAddress node;
        std::weak_ptr<Publication> publication;
        WaitTicket ticket;
    };

    /// Under the mutex.
    bool is_unreachable(const UniqueAddress& node) const;

    std::mutex mutex_;
    Reachability reachability_;
    std::vector<UniqueAddress> silent_;
    UniqueAddress self_; ///< counts as reachable, whoever accuses it
    std::vector<Entry> entries_;
    SweepThreshold sweep_;
};

} // namespace muster::topics

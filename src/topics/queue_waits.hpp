// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Releases the publications that skip unreachable nodes from their wait for the transport's queue.
///
/// Other tells can fill that queue although the window has room. A tell that waits there cannot be
/// withdrawn, so it stays, and only its publication goes on. The windows limit the number of such tells.
#include "base/sweep_threshold.hpp"
#include "publication.hpp"
#include <atomic>
#include <muster/cluster/state/reachability.hpp>
#include <vector>

namespace muster::topics {

/// Thread-safe.
class QueueWaits {
public:
    /// One part of a publication. The callback of its tell owns it.
    class Wait {
    public:
        explicit Wait(std::shared_ptr<Publication> publication) noexcept
            : publication_(std::move(publication)) {}
        /// Only the first call counts.
        void settle(result<void> outcome) {
            if (!is_settled_.exchange(true)) publication_->settle(std::move(outcome));
        }
        bool is_settled() const noexcept { return is_settled_; }

    private:
        const std::shared_ptr<Publication> publication_;
        std::atomic<bool> is_settled_{false};
    };

    /// Fails `wait` when `node` is unreachable, which may be now.
    void add(const UniqueAddress& node, const std::shared_ptr<Wait>& wait);
    /// `silent` is NodeInternals::silent_members().
    void on_reachability(const Reachability& reachability, std::vector<UniqueAddress> silent,
                         const UniqueAddress& self);

private:
    struct Entry {
        UniqueAddress node;
        std::weak_ptr<Wait> wait;
    };

    /// Under the mutex.
    void fail_if_unreachable(const Entry& entry) const;

    std::mutex mutex_;
    Reachability reachability_;
    std::vector<UniqueAddress> silent_;
    UniqueAddress self_; ///< counts as reachable, whoever accuses it
    std::vector<Entry> entries_;
    SweepThreshold sweep_;
};

} // namespace muster::topics

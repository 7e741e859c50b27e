// SPDX-License-Identifier: Apache-2.0
#pragma once
/// UnhandledTells records from which incarnations the mailboxes of a node still have tells. The notice of a
/// sender's end must follow that sender's tells.
///
/// All Origins of an incarnation share one count. A Block raises it for each run of consecutive letters from
/// one Origin, and lowers it once the last of them is handled or dropped. A letter that moves to another
/// Block or mailbox counts there first, so the count is never 0 in between.
#include "base/sweep_threshold.hpp"
#include "letters.hpp"
#include <map>
#include <memory>
#include <mutex>

namespace muster::detail::mail {

/// The table forgets the incarnations without an Origin whenever its size has doubled. Thread-safe.
class UnhandledTells {
public:
    /// For Origin::runs.
    std::shared_ptr<RunCount> count_of(const UniqueAddress& sender) {
        const std::scoped_lock lock{mutex_};
        if (const auto known = counts_.find(sender); known != counts_.end()) return known->second;
        sweep_.sweep_if_reached(
            counts_, [](const auto& one) { return one.second.use_count() == 1 && is_zero(*one.second); });
        return counts_.emplace(sender, std::make_shared<RunCount>(0)).first->second;
    }

    /// Whether a tell of `sender` waits in a mailbox, or its call is running.
    bool has_any_from(const UniqueAddress& sender) const {
        const std::scoped_lock lock{mutex_};
        const auto known = counts_.find(sender);
        return known != counts_.end() && !is_zero(*known->second);
    }

private:
    /// If so, the effects of the handlers are visible to this thread.
    static bool is_zero(const RunCount& runs) noexcept { return runs.load(std::memory_order_acquire) == 0; }

    mutable std::mutex mutex_;
    std::map<UniqueAddress, std::shared_ptr<RunCount>> counts_;
    SweepThreshold sweep_;
};

} // namespace muster::detail::mail

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ObserverQueue: the changes that wait for one on_metadata callback.
///
/// Changes keep their order while the callback keeps up. It *lags* behind a member if a batch of calls leaves
/// a change that has waited for lag_max. That member's newest state then replaces all its changes, in the
/// place of the oldest. So no member's state goes back, and no member starves another.
///
/// Age alone is no lag, because a quick callback usually catches up in one batch after a pause of the
/// process.
#include <cstdint>
#include <list>
#include <map>
#include <muster/node/metadata.hpp>
#include <muster/time.hpp>
#include <span>
#include <utility>
#include <vector>

namespace muster::metadata {

class ObserverQueue {
public:
    static constexpr Duration lag_max = std::chrono::milliseconds{100};
    /// More changes of one member are merged at once.
    static constexpr std::size_t changes_per_member_max = 256;

    void push(std::span<const MetadataChanged> changes, Instant now);
    /// The queue must not be empty.
    MetadataChanged pop();
    /// A batch of calls has used up its time budget.
    void end_batch(Instant now) noexcept { overdue_until_ = now - lag_max; }
    /// Removes all changes of one of members(), and returns the newest.
    MetadataChanged take_newest(const UniqueAddress& member);

    bool is_empty() const noexcept { return order_.empty(); }
    /// Those with a waiting change.
    std::vector<UniqueAddress> members() const;
    /// The number of changes that newer ones have replaced since the last call.
    std::uint64_t take_skipped() noexcept { return std::exchange(skipped_, 0); }

private:
    struct Waiting {
        MetadataChanged change;
        Instant since;
    };
    /// Of one member's changes, oldest first; never empty.
    using Places = std::vector<std::list<Waiting>::iterator>;
    using ByMember = std::map<UniqueAddress, Places>;

    bool is_overdue(const Waiting& waiting) const noexcept { return waiting.since <= overdue_until_; }
    void merge(Places& places);
    MetadataChanged take_oldest(ByMember::iterator member);

    std::list<Waiting> order_;
    ByMember by_member_;
    Instant overdue_until_ = Instant::min();
    std::uint64_t skipped_ = 0;
};

} // namespace muster::metadata

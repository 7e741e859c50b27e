// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ObserverQueue: the changes that wait for one on_metadata callback.
///
/// Changes keep their order while the callback keeps up. It *lags* behind a member if a batch of calls leaves
/// a change that has waited for lag_max. That member's newest state then replaces all its changes, in the
/// place of the oldest. So no member's state goes back, and no member starves another.
///
/// A member's changes are also merged when one of them arrives while the queue has more than bytes_max.
///
/// Age alone is no lag, because a quick callback usually catches up in one batch after a pause of the
/// process.
#include "pairs.hpp"
#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <muster/time.hpp>
#include <span>
#include <utility>
#include <vector>

namespace muster::metadata {

class ObserverQueue {
public:
    static constexpr Duration lag_max = std::chrono::seconds{2};
    /// An estimate of the memory. The queue exceeds it by one change per member at most.
    static constexpr std::size_t bytes_max = std::size_t{64} << 20;

    void push(std::span<const MemberState> changes, Instant now);
    /// The queue must not be empty.
    MemberState pop();
    /// A batch of calls has used up its time budget.
    void end_batch(Instant now) noexcept { overdue_until_ = now - lag_max; }
    bool has(const UniqueAddress& member) const { return by_member_.contains(member); }
    /// Removes the oldest change of one of members().
    MemberState take_oldest(const UniqueAddress& member) { return take_oldest(by_member_.find(member)); }
    /// Removes all changes of one of members(), and returns the newest.
    MemberState take_newest(const UniqueAddress& member);

    bool is_empty() const noexcept { return order_.empty(); }
    /// Those with a waiting change.
    std::vector<UniqueAddress> members() const;
    /// The number of changes that newer ones have replaced since the last call.
    std::uint64_t take_skipped() noexcept { return std::exchange(skipped_, 0); }

private:
    struct Waiting {
        MemberState change;
        Instant since;
        std::size_t bytes;
    };
    /// Of one member's changes, oldest first; never empty.
    using Places = std::deque<std::list<Waiting>::iterator>;
    using ByMember = std::map<UniqueAddress, Places>;

    bool is_overdue(const Waiting& waiting) const noexcept { return waiting.since <= overdue_until_; }
    void merge(Places& places);
    MemberState take_oldest(ByMember::iterator member);

    std::list<Waiting> order_;
    ByMember by_member_;
    std::size_t bytes_ = 0; ///< of order_
    Instant overdue_until_ = Instant::min();
    std::uint64_t skipped_ = 0;
};

} // namespace muster::metadata

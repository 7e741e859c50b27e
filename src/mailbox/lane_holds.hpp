// SPDX-License-Identifier: Apache-2.0
#pragma once
/// LaneHolds keeps the backpressure of one full queue. A *hold* pauses a lane that feeds the queue, or one
/// recipient of that lane (flow-control.md, Paused recipients). Each hold remembers the queue position of its
/// latest tell, so that the hold can end although other lanes keep the queue full.
#include "letters.hpp"
#include <map>
#include <memory>
#include <string>
#include <vector>

namespace muster::wire {
class BacklogBound;
struct RecipientPaths;
} // namespace muster::wire

namespace muster::detail::mail {

/// The paths of a mailbox that serves a prefix. Null for any other, whose tells name its paths.
using PrefixPaths = std::shared_ptr<const wire::RecipientPaths>;

/// A lane is held as a whole, or for as many single recipients as the lane's gate allows. Not thread-safe.
class LaneHolds {
public:
    /// A place in the queue, in the queue's own unit.
    using Position = std::uint64_t;

    /// For the holds of single recipients from now on.
    void set_bound(std::shared_ptr<wire::BacklogBound> bound) noexcept { bound_ = std::move(bound); }
    /// Null if there is none.
    wire::BacklogBound* bound() const noexcept { return bound_.get(); }

    // These need an origin with a gate. They return true if they have added a hold.
    bool hold_lane(const Origin& origin, Position position = 0);
    /// Holds `prefix`, or else the path of `target`, for `holder`. It holds the lane if the gate cannot.
    bool hold_recipient(const Origin& origin, std::string_view target, const PrefixPaths& prefix,
                        const Mailbox& holder, Position position = 0);
    /// Replaces the recipients that `holder` holds by `prefix`, without a gap. Null only ends those holds.
    void replace_recipients(const Mailbox& holder, const PrefixPaths& prefix);

    template <class IsReleased>
    void release_if(const IsReleased& is_released) {
        std::erase_if(lanes_, [&](const Lane& lane) { return is_released(*lane.origin); });
    }
    /// Ends the holds for which `is_passed(origin, position)` is true. Returns how many are left.
    template <class IsPassed>
    std::size_t release_passed(const IsPassed& is_passed) {
        std::erase_if(lanes_, [&](const Lane& lane) { return is_passed(*lane.origin, lane.position); });
        std::size_t left = lanes_.size();
        for (Lane& lane : lanes_) {
            std::erase_if(lane.recipients,
                          [&](const auto& one) { return is_passed(*lane.origin, one.second.position); });
            left += lane.recipients.size();
        }
        return left;
    }
    /// Moves all holds on the lanes of `peer` to `position`.
    void postpone(const Address& peer, Position position) noexcept;
    /// After the bound has grown: resumes the recipients that are within it.
    void reconsider() const;
    void clear() noexcept { lanes_.clear(); }
    bool empty() const noexcept { return lanes_.empty(); }
    /// The number of lanes.
    std::size_t size() const noexcept { return lanes_.size(); }

private:
    struct Recipient {
        const Mailbox* holder = nullptr; ///< only compared
        std::shared_ptr<void> hold;
        Position position = 0;
    };
    struct Lane {
        bool hold_whole();
        void hold(const PrefixPaths& paths, const Mailbox& holder,
                  const std::shared_ptr<wire::BacklogBound>& bound);

        std::shared_ptr<const Origin> origin;
        std::optional<std::shared_ptr<void>> whole{};
        std::multimap<std::string, Recipient, std::less<>> recipients{}; ///< by path
        Position position = 0;                                           ///< the latest of all its holds
    };
    Lane& lane_at(const Origin& origin, Position position);

    std::vector<Lane> lanes_;
    std::shared_ptr<wire::BacklogBound> bound_;
};

} // namespace muster::detail::mail

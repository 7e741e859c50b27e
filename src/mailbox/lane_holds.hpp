// SPDX-License-Identifier: Apache-2.0
#pragma once
/// LaneHolds: what one full queue holds of the lanes that feed it (flow-control.md, Paused recipients).
#include "letters.hpp"
#include <map>
#include <memory>
#include <string>
#include <vector>

namespace muster::wire {
struct RecipientPaths;
}

namespace muster::detail::mail {

/// The paths of a mailbox that serves a prefix. Null for any other, whose tells name its paths.
using PrefixPaths = std::shared_ptr<const wire::RecipientPaths>;

/// Holds each lane as a whole, or some of its recipients, whose number its gate limits. Not thread-safe.
class LaneHolds {
public:
    // These need an origin with a gate. They return true if they have added a hold.
    bool hold_lane(const Origin& origin);
    /// Holds `prefix`, or else the path of `target`, for `holder`. It holds the lane if the gate cannot.
    bool hold_recipient(const Origin& origin, std::string_view target, const PrefixPaths& prefix,
                        const Mailbox& holder);
    /// Replaces the recipients that `holder` holds by `prefix`, without a gap. Null only ends those holds.
    void replace_recipients(const Mailbox& holder, const PrefixPaths& prefix);

    template <class IsReleased>
    void release_if(const IsReleased& is_released) {
        std::erase_if(lanes_, [&](const Lane& lane) { return is_released(*lane.origin); });
    }
    void clear() noexcept { lanes_.clear(); }
    bool empty() const noexcept { return lanes_.empty(); }
    /// The number of lanes.
    std::size_t size() const noexcept { return lanes_.size(); }

private:
    struct Recipient {
        const Mailbox* holder = nullptr; ///< only compared
        std::shared_ptr<void> hold;
    };
    struct Lane {
        bool hold_whole();
        void hold(const PrefixPaths& paths, const Mailbox& holder);

        std::shared_ptr<const Origin> origin;
        std::optional<std::shared_ptr<void>> whole{};
        std::multimap<std::string, Recipient, std::less<>> recipients{}; ///< by path
    };
    Lane& lane_of(const Origin& origin);

    std::vector<Lane> lanes_;
};

} // namespace muster::detail::mail

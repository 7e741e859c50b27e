// SPDX-License-Identifier: Apache-2.0
#include "lane_holds.hpp"

#include "wire/recipient_gate.hpp"
#include <algorithm>

namespace muster::detail::mail {

bool LaneHolds::Lane::hold_whole() {
    if (whole) return false;
    whole = origin->gate->hold();
    return true;
}

void LaneHolds::Lane::hold(const PrefixPaths& paths, const Mailbox& holder,
                           const std::shared_ptr<wire::BacklogBound>& bound) {
    if (std::shared_ptr<void> held = origin->recipient_gate->try_hold(paths, bound))
        recipients.emplace(paths->pattern.path, Recipient{&holder, std::move(held), position});
    else
        hold_whole();
}

LaneHolds::Lane& LaneHolds::lane_at(const Origin& origin, Position position) {
    const auto is_same = [&](const Lane& lane) { return lane.origin->gate == origin.gate; };
    const auto found = std::find_if(lanes_.rbegin(), lanes_.rend(), is_same);
    Lane& lane = found != lanes_.rend() ? *found : lanes_.emplace_back(Lane{origin.shared_from_this()});
    lane.position = position;
    return lane;
}

bool LaneHolds::hold_lane(const Origin& origin, Position position) {
    return lane_at(origin, position).hold_whole();
}

bool LaneHolds::hold_recipient(const Origin& origin, std::string_view target, const PrefixPaths& prefix,
                               const Mailbox& holder, Position position) {
    Lane& lane = lane_at(origin, position);
    if (lane.whole || origin.recipient_gate == nullptr) return lane.hold_whole();
    const auto [first, last] = lane.recipients.equal_range(prefix ? std::string_view{prefix->pattern.path}
                                                                  : wire::handler_path_of(target));
    const auto own = std::find_if(first, last, [&](const auto& one) { return one.second.holder == &holder; });
    if (own != last) {
        own->second.position = position;
        return false;
    }
    lane.hold(prefix ? prefix : wire::paths_of_target(target), holder, bound_);
    return true;
}

void LaneHolds::postpone(const Address& peer, Position position) noexcept {
    for (Lane& lane : lanes_) {
        if (!lane.origin->from || lane.origin->from->address() != peer) continue;
        lane.position = position;
        for (auto& [path, recipient] : lane.recipients) recipient.position = position;
    }
}

void LaneHolds::reconsider() const {
    for (const Lane& lane : lanes_)
        for (const auto& [path, recipient] : lane.recipients)
            lane.origin->recipient_gate->report_handled(path, {});
}

void LaneHolds::replace_recipients(const Mailbox& holder, const PrefixPaths& prefix) {
    for (Lane& lane : lanes_) {
        decltype(lane.recipients) former;
        for (auto at = lane.recipients.begin(); at != lane.recipients.end();) {
            const auto one = at++;
            if (one->second.holder == &holder) former.insert(lane.recipients.extract(one));
        }
        if (prefix && !former.empty()) lane.hold(prefix, holder, bound_);
    }
}

} // namespace muster::detail::mail

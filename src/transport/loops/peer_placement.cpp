// SPDX-License-Identifier: Apache-2.0
#include "peer_placement.hpp"

#include "base/ensure.hpp"
#include <algorithm>
#include <muster/hash.hpp>
#include <utility>

namespace muster::transport {

PeerPlacement::PeerPlacement(std::size_t loops, std::size_t addresses_max)
    : addresses_max_(addresses_max), loads_(loops) {
    MUSTER_ENSURE(loops != 0, "peers are placed on at least one loop");
}

std::optional<std::size_t> PeerPlacement::find_locked(const Address& address) const {
    if (const auto found = places_.find(address); found != places_.end()) return found->second.loop;
    if (places_.size() < addresses_max_) return std::nullopt;
    return Hasher{"muster io loop"}.add(address.to_string()).finish().low % loads_.size();
}

std::optional<std::size_t> PeerPlacement::find(const Address& address) const {
    const std::scoped_lock lock{mutex_};
    return find_locked(address);
}

std::size_t PeerPlacement::loop_of(const Address& address) {
    const std::scoped_lock lock{mutex_};
    if (const std::optional<std::size_t> known = find_locked(address)) return *known;

    const auto loop = static_cast<std::size_t>(std::ranges::min_element(loads_) - loads_.begin());
    places_.emplace(address, Place{.loop = loop});
    ++loads_[loop].active;
    ++loads_[loop].placed;
    return loop;
}

void PeerPlacement::set_active(const Address& address, bool is_active) {
    const std::scoped_lock lock{mutex_};
    const auto found = places_.find(address);
    if (found == places_.end() || std::exchange(found->second.is_active, is_active) == is_active) return;

    std::size_t& count = loads_[found->second.loop].active;
    MUSTER_ENSURE(is_active || count != 0, "an active address is counted for its loop");
    count = is_active ? count + 1 : count - 1;
}

} // namespace muster::transport

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The service frames that a node has added to its transport.
#include "base/ensure.hpp"
#include "transport/node_interface.hpp"
#include <algorithm>
#include <vector>

namespace muster::transport {

/// Constant once the transport has started. Each I/O loop has a copy.
class ServiceTable {
public:
    struct Entry {
        wire::ServiceFrame frame;
        FrameService* service = nullptr; ///< only the node's loop may call it
    };

    void add(const wire::ServiceFrame& frame, FrameService& service) {
        const auto number = std::to_integer<std::uint32_t>(frame.number);
        MUSTER_ENSURE(number >= wire::service_frame_number_first &&
                          number < wire::session_frame_number_first && find(frame.number) == nullptr,
                      "a service frame has a number of its own");
        MUSTER_ENSURE(frame.feature != 0 && (frame.feature & wire::features_offered) == 0,
                      "only a node with the service offers the feature of a service frame");
        entries_.push_back({frame, &service});
    }
    /// Null if no service has that number.
    const Entry* find(std::byte number) const noexcept {
        const auto found =
            std::ranges::find(entries_, number, [](const Entry& entry) { return entry.frame.number; });
        return found == entries_.end() ? nullptr : &*found;
    }
    std::span<const Entry> entries() const noexcept { return entries_; }

private:
    std::vector<Entry> entries_;
};

} // namespace muster::transport

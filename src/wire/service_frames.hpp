// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The frames that a node's services encode and decode themselves (transport.md, Service frames). Like the
/// frames of sessions, they are not part of the public ClusterFrame.
#include "session_frames.hpp"
#include <cstddef>
#include <cstdint>
#include <muster/wire/handshake.hpp>
#include <string_view>

namespace muster::wire {

/// All that a transport knows of one such frame.
struct ServiceFrame {
    enum class Queue : std::uint8_t {
        Membership, ///< in order with joins and gossip
        Background, ///< after all membership messages
    };

    std::byte number{};
    std::string_view name;     ///< a literal, for the log
    std::uint64_t feature = 0; ///< the bit of Feature that both nodes must offer
    Queue queue = Queue::Background;
    bool may_dial = false; ///< false: it is sent only on a connection that is open already
};

/// Their numbers end before session_frame_number_first. Deadline has 51.
inline constexpr std::uint32_t service_frame_number_first = 49;
static_assert(frame_number_end <= service_frame_number_first);

inline constexpr ServiceFrame metadata_gossip_frame{.number = std::byte{49},
                                                    .name = "MetadataGossip",
                                                    .feature = feature_metadata_gossip,
                                                    .queue = ServiceFrame::Queue::Background,
                                                    .may_dial = true};
inline constexpr ServiceFrame lease_grant_frame{.number = std::byte{50},
                                                .name = "LeaseGrant",
                                                .feature = feature_lease_grants,
                                                .queue = ServiceFrame::Queue::Membership,
                                                .may_dial = false};
inline constexpr ServiceFrame down_notice_frame{.number = std::byte{52},
                                                .name = "DownNotice",
                                                .feature = feature_down_notices,
                                                .queue = ServiceFrame::Queue::Membership,
                                                .may_dial = true};
inline constexpr ServiceFrame shortage_notice_frame{.number = std::byte{53},
                                                    .name = "ShortageNotice",
                                                    .feature = feature_shortage_notices,
                                                    .queue = ServiceFrame::Queue::Membership,
                                                    .may_dial = true};

} // namespace muster::wire

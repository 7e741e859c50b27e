// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The callbacks of TellRoute::when_room that wait for one queue.
#include <muster/error.hpp>
#include <muster/unique_function.hpp>
#include <muster/wire/frame.hpp>
#include <muster/wire/tell.hpp>
#include <string>
#include <vector>

namespace muster::transport {

/// What is kept of a tell that found no room.
struct RoomWaiter {
    RoomWaiter(const Tell& tell, UniqueFunction<void()> call)
        : recipient(tell.target_path), frame_bytes(wire::tell_frame_bytes(tell)), callback(std::move(call)) {}

    std::string recipient;
    std::size_t frame_bytes;
    UniqueFunction<void()> callback;
};

/// Removes the waiters for which `has_room(waiter)` holds, and returns their callbacks in order.
template <class HasRoom>
std::vector<UniqueFunction<void()>> take_ready(std::vector<RoomWaiter>& waiters, const HasRoom& has_room) {
    std::vector<UniqueFunction<void()>> ready;
    for (RoomWaiter& waiter : waiters)
        if (has_room(waiter)) ready.push_back(std::move(waiter.callback));
    std::erase_if(waiters, [](const RoomWaiter& waiter) { return !waiter.callback; });
    if (waiters.empty()) std::vector<RoomWaiter>{}.swap(waiters);
    return ready;
}

inline Error too_many_room_waiters(std::size_t max) {
    return {Errc::limit_reached, "when_room",
            "at most " + std::to_string(max) + " callbacks wait for one queue"};
}

inline Error route_has_ended() { return {Errc::closed, "when_room", "this node has stopped"}; }

} // namespace muster::transport

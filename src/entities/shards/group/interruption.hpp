// SPDX-License-Identifier: Apache-2.0
#pragma once
/// An ask is *interrupted* if its host fails it because of a move, a stop, a fence or an absent store. A turn
/// can return the same codes, so the host puts a mark in front of the advice, which the asker removes.
#include <muster/error.hpp>
#include <string_view>

namespace muster::sharding {

inline constexpr std::string_view interruption_mark = "muster.interrupted: ";
/// The advice with which a host interrupts a lookup (router_retries.hpp) that finds nothing.
inline constexpr std::string_view no_kept_reply = "a failover has interrupted it, and it has no kept reply";

inline bool is_interrupted(const Error& why) noexcept {
    return why != Errc::application && why.advice.starts_with(interruption_mark);
}

/// For a failure that no code of the application has caused. One that a repetition would meet again, such as
/// a full disk, gets no mark.
inline Error as_interrupted(Error why) {
    if (why == Errc::timed_out || why == Errc::unreachable || why == Errc::reset || why == Errc::closed ||
        why == Errc::fenced)
        why.advice.insert(0, interruption_mark);
    return why;
}

inline void remove_interruption_mark(Error& why) {
    if (is_interrupted(why)) why.advice.erase(0, interruption_mark.size());
}

} // namespace muster::sharding

// SPDX-License-Identifier: Apache-2.0
#include "send_pressure.hpp"

#include "entities/runtime/common/back_off.hpp"

namespace muster::sharding {
namespace {

/// The most that one turn can send. A pause begins above it, and doubles with each further such lag.
constexpr SendLoad lag_per_doubling{4096, std::uint64_t{16} << 20};
/// A database holds this much for many keys, and drains it in minutes.
constexpr SendLoad blocked_load_max{1'000'000, 2'000'000'000};

std::chrono::milliseconds pause_for_lag(SendLoad lag) noexcept {
    const std::uint64_t doublings =
        std::max(lag.count / (lag_per_doubling.count + 1), lag.bytes / (lag_per_doubling.bytes + 1));
    return doublings == 0 ? std::chrono::milliseconds{} : sender_back_off.after(doublings - 1);
}

} // namespace

SendLoad& SendLoad::operator+=(SendLoad other) noexcept {
    count += other.count;
    bytes += other.bytes;
    return *this;
}

SendLoad& SendLoad::operator-=(SendLoad other) noexcept {
    count -= std::min(count, other.count);
    bytes -= std::min(bytes, other.bytes);
    return *this;
}

std::chrono::milliseconds pause_behind_failure(SendLoad waiting) noexcept {
    const bool is_over_limit =
        waiting.count >= blocked_load_max.count || waiting.bytes >= blocked_load_max.bytes;
    return is_over_limit ? sender_back_off.longest : std::chrono::milliseconds{};
}

std::chrono::milliseconds SendPressure::pause(bool is_blocked) const noexcept {
    return is_blocked ? pause_behind_failure(blocked_) : pause_for_lag(lag_);
}

} // namespace muster::sharding

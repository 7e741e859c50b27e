// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Connects to one of a name's addresses, with attempts that overlap as in RFC 8305 ("Happy Eyeballs").
#include <chrono>
#include <cstddef>
#include <memory>
#include <muster/net/runtime.hpp>
#include <optional>
#include <vector>

namespace muster::net {

/// An attempt runs alone for this long at most. The value is the one that RFC 8305 recommends.
inline constexpr Duration connect_attempt_delay = std::chrono::milliseconds{250};
/// At a time. Further addresses wait, and the earlier attempts leave them a share of the time.
inline constexpr std::size_t connect_attempts_max = 8;

struct ConnectPlan {
    std::vector<Endpoint> endpoints; ///< in the order of the attempts; not empty
    /// So many at the end are unlikely to work. Once all others have refused, they get only `fallback_wait`,
    /// plus twice the time that the last refusal took.
    std::size_t fallbacks = 0;
    Duration fallback_wait{};
};

struct ConnectAttempts {
    std::unique_ptr<Connection> connection; ///< null if there is none
    std::size_t winner = 0;                 ///< its index in ConnectPlan::endpoints
    Duration round_trip{};                  ///< how long its attempt took
    /// For each endpoint, why it failed. Without a connection all are set, and after a cancellation all are
    /// Errc::cancelled.
    std::vector<std::optional<Error>> errors;
};

/// The first connection wins. No attempt outlives the call, which must run in a TaskGroup.
Task<ConnectAttempts> connect_staggered(Runtime& runtime, ConnectPlan plan, ConnectOptions options);

} // namespace muster::net

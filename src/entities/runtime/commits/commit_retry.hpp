// SPDX-License-Identifier: Apache-2.0
#pragma once
/// CommitRetry decides whether a failed commit of turns is attempted again, because nobody else repeats the
/// tells that those turns have handled (internals/actors.md, Durable turns). It does no I/O.
#include "entities/runtime/life/life_cycle.hpp"
#include <cstdint>
#include <muster/error.hpp>
#include <muster/time.hpp>
#include <optional>

namespace muster::sharding {

/// For one commit.
class CommitRetry {
public:
    /// The pause before the next attempt, or the error with which the commit ends. That is timed_out if an
    /// earlier attempt may have taken effect. `has_tells`: handled tells depend on the commit.
    result<Duration> after(const Error& failure, LifeCycle::ShardState shard, bool has_tells, Instant now);
    /// For the error with which a commit has ended.
    static bool may_have_landed(const Error& failure) noexcept {
        return failure == Errc::timed_out || failure == Errc::unreachable || failure == Errc::closed;
    }
    std::uint64_t repetitions() const noexcept { return repetitions_; }

private:
    std::uint64_t repetitions_ = 0;
    bool may_have_landed_ = false;
    std::optional<Instant> refused_since_; ///< the first of the refusals in a row
};

} // namespace muster::sharding

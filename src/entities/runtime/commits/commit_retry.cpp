// SPDX-License-Identifier: Apache-2.0
#include "commit_retry.hpp"

#include "base/back_off.hpp"
#include <chrono>

namespace muster::sharding {
namespace {

/// The longest pause is well below the default timeout of an ask, which waits for the commit.
constexpr BackOff commit_back_off{std::chrono::milliseconds{100}, std::chrono::seconds{1}};
/// A refusal may be a full disk or a changed password, which pass. It may also be due to the commit itself,
/// which must not block its key for ever. Tells wait as long for a start that fails.
constexpr std::chrono::minutes refused_commit_wait_max{1};

} // namespace

result<Duration> CommitRetry::after(const Error& failure, LifeCycle::ShardState shard, bool has_tells,
                                    Instant now) {
    const bool is_store_away = failure == Errc::timed_out || failure == Errc::unreachable;
    const bool is_refused = failure == Errc::io || failure == Errc::permission_denied;
    may_have_landed_ = may_have_landed_ || is_store_away;
    if (!is_refused) refused_since_.reset();
    if (is_refused && !refused_since_) refused_since_ = now;

    const bool may_pass =
        is_store_away || (has_tells && refused_since_ && now - *refused_since_ < refused_commit_wait_max);
    // The tells of a shard that leaves move with it. One that closes has no heir.
    const bool may_wait =
        shard == LifeCycle::ShardState::Stays || (shard == LifeCycle::ShardState::Closes && has_tells);
    if (may_pass && may_wait) return Duration{commit_back_off.after(repetitions_++)};
    if (is_store_away || !may_have_landed_) return failure;
    return Error{Errc::timed_out,
                 {},
                 "the outcome of the commit is unknown, and its repetition has failed: " + failure.message()};
}

} // namespace muster::sharding

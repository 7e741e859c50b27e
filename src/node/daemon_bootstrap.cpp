// SPDX-License-Identifier: Apache-2.0
/// What a node that is in no cluster offers its operator: the cause, and a forced bootstrap (protocol.md
/// §5.13).
#include "daemon_impl.hpp"
#include <utility>

namespace muster {

using Daemon = ClusterDaemonHandle::Daemon;

namespace {

constexpr std::chrono::milliseconds join_wait_interval{500};

} // namespace

std::optional<JoinWait> Daemon::join_wait() const {
    const std::lock_guard lock(snapshot_mutex_);
    return snapshot_.shutdown_reason ? std::nullopt : join_wait_;
}

void Daemon::update_join_wait() {
    const Instant now = runtime_.monotonic_now();
    if (core_.is_joined() || now < next_join_wait_) return;
    next_join_wait_ = now + join_wait_interval;

    std::optional<JoinWait> wait = core_.join_wait(now);
    if (wait) discoverer_.advise_on_terminating(wait->nodes);
    if (wait && wait->cause == JoinWaitCause::Nodes)
        if (std::string advice = discoverer_.advice_on(wait->nodes); !advice.empty())
            wait->advice = std::move(advice);
    if (wait) advise_on_ordered_start(*wait);
    const std::lock_guard lock(snapshot_mutex_);
    join_wait_.swap(wait);
}

void Daemon::force_bootstrap(ForcedBootstrapOptions options,
                             UniqueFunction<void(result<ForcedBootstrap>)> done) {
    if (life_.is_stopping_or_ended())
        return done(Error{Errc::closed, core_.self().to_string(), "the node has stopped or is stopping", {}});
    if (std::optional<ForcedBootstrap> outcome = removal_->release_site(options.confirmed_off))
        return done(*std::move(outcome));
    finish_forced_bootstrap(); // an earlier attempt may have ended since the last tick
    join_backoff_.reset();

    result<void> begun;
    feed([&](const Now& now, Effects& out) {
        begun = core_.force_bootstrap_with(std::move(options), now, out);
    });
    if (!begun) return done(begun.error());
    on_forced_bootstrap_ = std::move(done);
}

void Daemon::finish_forced_bootstrap() {
    if (!on_forced_bootstrap_) return;
    std::optional<result<ForcedBootstrap>> outcome = core_.take_forced_bootstrap();
    if (!outcome && life_.has_ended())
        outcome.emplace(Error{Errc::closed, core_.self().to_string(), "the node has stopped", {}});
    if (!outcome) return;
    auto done = std::exchange(on_forced_bootstrap_, {});
    done(std::move(*outcome));
}

} // namespace muster

// SPDX-License-Identifier: Apache-2.0
#include "lease_gate.hpp"

#include "base/sorted_vector.hpp"
#include <algorithm>
#include <muster/cluster/sbr/runtime.hpp>
#include <utility>

namespace muster {
namespace {

effect::Log lease_log(LogLevel level, std::string_view what, LogFields fields) {
    fields.insert(fields.begin(), {"lease", std::string(what)});
    return {level, sbr_code::lease, {}, std::move(fields)};
}

} // namespace

// --- the wait

void LeaseGate::begin(DowningVerdict verdict, LogFields about_decision, Instant now, Effects& out) {
    releasing_ = 0; // a release under way is superseded
    wait_ = Wait{std::move(verdict), std::move(about_decision), Step::Checking, ++generation_,
                 now + operation_timeout_};
    log_wait(LogLevel::Info, "check", {{"decision", std::string(to_string(wait_->verdict.decision))}}, out);
    out.emplace_back(effect::LeaseCheck{generation_});
}

bool LeaseGate::awaits_timer() const noexcept {
    return wait_ && (wait_->step == Step::Delaying || wait_->step == Step::Watching);
}

void LeaseGate::on_timer(TimerKey key, Instant now, Effects& out) {
    if (awaits_timer() && key == TimerKey{CoreTimer::LeaseDelay, wait_->generation}) acquire(now, out);
}

void LeaseGate::acquire(Instant now, Effects& out) {
    wait_->step = Step::Acquiring;
    wait_->generation = ++generation_;
    wait_->deadline = now + operation_timeout_;
    log_wait(LogLevel::Info, "acquire", {}, out);
    out.emplace_back(effect::LeaseAcquire{generation_});
}

LeaseGate::Outcome LeaseGate::on_answer(std::uint64_t generation, const LeaseAnswer& answer,
                                        bool is_owner_here, Instant now, Effects& out) {
    if (!wait_) {
        if (is_releasing() && generation == releasing_) on_released(answer, out);
        return Pending{};
    }
    if (generation != wait_->generation || awaits_timer()) return Pending{};
    if (wait_->step == Step::Checking) return on_checked(answer, now, out);
    return on_acquired(answer, is_owner_here, now, out);
}

LeaseGate::Outcome LeaseGate::on_checked(const LeaseAnswer& answer, Instant now, Effects& out) {
    if (answer.outcome == LeaseOutcome::Held) return pass(SbrTrigger::LeaseAlreadyHeld);
    if (answer.outcome == LeaseOutcome::Failed) // acquiring may still work
        log_wait(LogLevel::Warning, "check failed", {{"reason", answer.reason()}}, out);
    if (wait_->verdict.acquire_delay.count() == 0) {
        acquire(now, out);
        return Pending{};
    }
    wait_->step = Step::Delaying;
    wait_->generation = ++generation_;
    out.emplace_back(effect::SetTimer{{CoreTimer::LeaseDelay, generation_}, wait_->verdict.acquire_delay});
    return Pending{};
}

LeaseGate::Outcome LeaseGate::on_acquired(const LeaseAnswer& answer, bool is_owner_here, Instant now,
                                          Effects& out) {
    if (answer.outcome == LeaseOutcome::Held) return pass(SbrTrigger::LeaseAcquired);
    if (answer.outcome == LeaseOutcome::NotHeld && answer.watch && is_owner_here) {
        log_wait(LogLevel::Info, "held by another member of this side",
                 {{"owner", answer.watch->owner}, {"consequence", "the owner makes the decision"}}, out);
        wait_.reset();
        return LeftToOwner{answer.watch->owner};
    }
    // It is not known yet whether the grant's owner lives: a side that went now might yield to a dead owner.
    if (answer.outcome == LeaseOutcome::Watching && answer.watch) return watch(answer, now, out);
    return deny(answer.reason(), out);
}

/// Asks again a little later, until the grant must have expired.
LeaseGate::Outcome LeaseGate::watch(const LeaseAnswer& answer, Instant now, Effects& out) {
    const LeaseAnswer::Watch& grant = *answer.watch;
    wait_->watch = grant;
    wait_->watched = now;
    const bool is_first = !wait_->watch_until;
    if (is_first)
        wait_->watch_until =
            now + std::max<Duration>(grant.time_to_live - grant.unchanged_for, {}) + operation_timeout_;
    if (now >= *wait_->watch_until) return deny(answer.reason(), out);
    if (is_first) log_wait(LogLevel::Warning, "watching", {{"reason", answer.reason()}}, out);

    wait_->step = Step::Watching;
    wait_->generation = ++generation_;
    wait_->deadline = *wait_->watch_until;
    constexpr Duration least = std::chrono::milliseconds{1};
    const Duration again =
        std::clamp<Duration>(grant.retry_after, least, std::max<Duration>(wait_->deadline - now, least));
    out.emplace_back(effect::SetTimer{{CoreTimer::LeaseDelay, generation_}, again});
    return Pending{};
}

LeaseGate::Outcome LeaseGate::tick(Instant now, Effects& out) {
    if (wait_->step == Step::Delaying || now <= wait_->deadline) return Pending{};
    if (wait_->step == Step::Watching)
        return deny("the lease of " + wait_->watch->owner + " was not seen to expire in time", out);
    const std::string limit = std::to_string(operation_timeout_.count()) + " ms";
    if (wait_->step == Step::Checking) return deny("the backend did not answer a check within " + limit, out);
    return deny("the backend did not answer within " + limit, out);
}

void LeaseGate::on_stall(Instant now) noexcept {
    if (wait_ && !awaits_timer()) wait_->deadline = now + operation_timeout_;
}

LeaseGate::Outcome LeaseGate::pass(SbrTrigger trigger) {
    Passed passed{std::move(wait_->verdict), trigger};
    wait_.reset();
    return passed;
}

LeaseGate::Outcome LeaseGate::deny(std::string why, Effects& out) {
    DowningVerdict verdict = std::move(wait_->verdict);
    verdict.decision = reverse_of(verdict.decision);
    verdict.acquire_delay = {};
    verdict.rule = "the lease was not obtained and the other side may hold it, so this side is downed";
    log_wait(LogLevel::Warning, "not obtained",
             {{"reason", why}, {"decision", std::string(to_string(verdict.decision))}}, out);
    wait_.reset();
    release_.reset();
    return Passed{std::move(verdict), SbrTrigger::LeaseDenied, std::move(why)};
}

LeaseGate::Outcome LeaseGate::stash(Stashed item, Effects& out) {
    // Of the whole-table events only the latest matters, and nothing is decided between them.
    if (const auto* event = std::get_if<ClusterEvent>(&item)) {
        const auto replaces = [index = event->index()](const Stashed& other) {
            const auto* older = std::get_if<ClusterEvent>(&other);
            return older != nullptr && older->index() == index;
        };
        if (std::holds_alternative<SeenChanged>(*event) ||
            std::holds_alternative<ReachabilityChanged>(*event) ||
            std::holds_alternative<MemberTombstonesChanged>(*event))
            std::erase_if(stash_, replaces);
    }
    stash_.push_back(std::move(item));
    if (stash_.size() <= stash_max) return Pending{};
    out.emplace_back(
        effect::Log{LogLevel::Error, sbr_code::stash_full, {}, {{"limit", std::to_string(stash_max)}}});
    return deny("too many events arrived while waiting for the lease", out);
}

std::vector<LeaseGate::Stashed> LeaseGate::take_stash() noexcept { return std::exchange(stash_, {}); }

void LeaseGate::log_wait(LogLevel level, std::string_view what, LogFields fields, Effects& out) const {
    fields.insert(fields.end(), wait_->about_decision.begin(), wait_->about_decision.end());
    out.emplace_back(lease_log(level, what, std::move(fields)));
}

std::string LeaseGate::describe_wait(Instant now) const {
    if (!wait_) return {};
    if (!wait_->watch) return "the resolver waits for its lease";
    const auto in_seconds = [](Duration d) {
        return std::to_string(std::chrono::duration_cast<std::chrono::seconds>(d).count());
    };
    const LeaseAnswer::Watch& grant = *wait_->watch;
    return "the resolver waits for its lease: " + grant.owner + " holds it, and no renewal was seen for " +
           in_seconds(grant.unchanged_for + (now - wait_->watched)) + " s of the " +
           in_seconds(grant.time_to_live) + " s after which it expires";
}

// --- the release

void LeaseGate::hold_until_removed(const std::vector<UniqueAddress>& downed, Instant now) {
    // Also waits for members that an earlier decision downed and that are not removed yet.
    std::vector<UniqueAddress> waiting =
        release_ ? std::move(release_->downed) : std::vector<UniqueAddress>{};
    waiting.insert(waiting.end(), downed.begin(), downed.end());
    release_ = Release{sorted_unique(std::move(waiting))};
    if (release_->downed.empty()) release_->at = now + release_after_;
}

void LeaseGate::on_removed(std::vector<UniqueAddress> nodes, Instant now) {
    if (!release_ || release_->at) return;
    std::ranges::sort(nodes);
    std::erase_if(release_->downed, [&](const UniqueAddress& node) { return sorted_contains(nodes, node); });
    if (release_->downed.empty()) release_->at = now + release_after_;
}

void LeaseGate::release_when_due(Instant now, Effects& out) {
    if (wait_ || !release_ || !release_->at || now <= *release_->at) return;
    if (is_releasing() && now <= release_deadline_) return;
    releasing_ = ++generation_;
    release_deadline_ = now + operation_timeout_;
    out.emplace_back(effect::LeaseRelease{releasing_});
}

void LeaseGate::on_released(const LeaseAnswer& answer, Effects& out) {
    releasing_ = 0;
    if (answer.outcome == LeaseOutcome::NotHeld) {
        out.emplace_back(lease_log(LogLevel::Info, "released", {}));
        release_.reset();
    } else {
        out.emplace_back(lease_log(LogLevel::Error, "release failed",
                                   {{"reason", answer.reason()}, {"advice", "the request is retried"}}));
    }
}

void LeaseGate::stop(Effects& out) {
    // A lease that is not yet asked for must not be taken any more: the others would wait for it.
    if (awaits_timer()) out.emplace_back(effect::CancelTimer{{CoreTimer::LeaseDelay, wait_->generation}});
    wait_.reset();
    stash_.clear();
    release_.reset();
}

} // namespace muster

// SPDX-License-Identifier: Apache-2.0
#include "holdings.hpp"

#include "base/back_off.hpp"
#include "base/ensure.hpp"
#include "base/invariants.hpp"
#include <algorithm>
#include <new>

namespace muster::sharding {
namespace {

constexpr BackOff begin_back_off{std::chrono::milliseconds{100}, std::chrono::milliseconds{6400}};
/// The copy of a gigabyte takes about a second, for which the loop must not stall.
constexpr std::size_t copy_step_bytes = std::size_t{16} << 20;
constexpr std::chrono::milliseconds copy_step_pause{1};

enum class CopyOutcome : std::uint8_t { Complete, Partial, NoMemory };

CopyOutcome copy_some(const std::string& state, std::string& copy) {
    try {
        copy.reserve(state.size());
    } catch (const std::bad_alloc&) {
        return CopyOutcome::NoMemory;
    }
    copy.append(state, copy.size(), copy_step_bytes);
    return copy.size() == state.size() ? CopyOutcome::Complete : CopyOutcome::Partial;
}

} // namespace

Holdings::Holdings(const GroupSettings& settings, Port& port) : settings_(settings), port_(port) {}

Error Holdings::error_of(Shard shard, Errc code, std::string advice) const {
    return {code, "shard " + std::to_string(shard) + " of " + settings_.name, std::move(advice)};
}

void Holdings::report_loss(Incident incident, const Error& error) {
    port_.report(incident, error);
    if (is_leaving_ && !loss_) loss_ = error;
}

const Holdings::Held* Holdings::find(Shard shard) const noexcept {
    const auto at = shards_.find(shard);
    return at == shards_.end() ? nullptr : &at->second;
}

void Holdings::add(Shard shard, std::string state, StateOrigin origin, bool is_unlent) {
    const CheckOnReturn checked{[this, shard] { check(shard); }};
    shards_.try_emplace(shard, Held{.state = std::move(state), .origin = origin, .is_unlent = is_unlent});
}

void Holdings::erase(Shard shard) {
    const CheckOnReturn checked{[this, shard] { check(shard); }};
    shards_.erase(shard);
    version_ += pinned_.erase(shard);
}

void Holdings::begin(Shard shard, FencingToken token) {
    const CheckOnReturn checked{[this, shard] { check(shard); }};
    const auto at = shards_.find(shard);
    if (at == shards_.end() || at->second.phase != Phase::Parked) return;
    at->second.token = token;
    begins_.emplace(at->second.begin_at, shard);
}

bool Holdings::park(Shard shard) {
    const CheckOnReturn checked{[this, shard] { check(shard); }};
    Held& held = shards_.at(shard);
    if (held.phase == Phase::Beginning) held.must_end = true;
    if (held.phase == Phase::Running) end(shard, held);
    if (held.phase != Phase::Parked) return false;
    held.token.reset();
    std::string{}.swap(held.copy);
    return true;
}

bool Holdings::prepare_move(Shard shard) {
    const CheckOnReturn checked{[this, shard] { check(shard); }};
    const std::size_t bytes = shards_.at(shard).state.size();
    if (is_leaving_ || bytes <= settings_.state_bytes_max) return true;
    port_.report(Incident::StateTooLarge,
                 error_of(shard, Errc::too_large,
                          "its state has " + std::to_string(bytes) + " bytes, and state_bytes_max is " +
                              std::to_string(settings_.state_bytes_max) +
                              "; it stays until this node leaves"));
    if (pinned_.insert(shard).second) ++version_;
    return false;
}

std::optional<Shard> Holdings::take_changed() {
    while (!changed_.empty()) {
        const Shard shard = changed_.front();
        changed_.pop_front();
        const Held* const held = find(shard);
        if (held && (held->phase == Phase::Running || (held->phase == Phase::Parked && !held->token)))
            return shard;
    }
    return std::nullopt;
}

void Holdings::end(Shard shard, Held& held) {
    held.phase = Phase::Ending;
    port_.set_running(shard, std::nullopt);
    port_.call_end(shard);
}

/// The shard does not run, and no call counts for it. May erase it.
void Holdings::on_parked(Shard shard, Held& held) {
    held.phase = Phase::Parked;
    held.must_end = false;
    held.token.reset();
    if (!is_halted_) return changed_.push_back(shard);
    has_dropped_state_ = has_dropped_state_ || !held.state.empty();
    port_.note_dropped(held.state);
    erase(shard);
}

void Holdings::on_returned(Shard shard, Returned returned, Instant now) {
    const CheckOnReturn checked{[this, shard] { check(shard); }};
    if (overdue_.contains(shard)) return on_late_return(shard, returned);
    Held& held = shards_.at(shard);
    if (held.phase == Phase::Beginning)
        on_begin_returned(shard, held, returned, now);
    else
        on_end_returned(shard, held, std::move(returned));
}

void Holdings::on_begin_returned(Shard shard, Held& held, const Returned& returned, Instant now) {
    if (returned.kind == Returned::Kind::Threw) on_begin_failed(shard, held, returned.text, now);
    if (returned.kind != Returned::Kind::Succeeded) return on_parked(shard, held);
    std::string{}.swap(held.state);
    held.is_unlent = false;
    held.failed_begins = 0;
    if (failures_.on_succeeded(shard)) ++version_;
    if (is_halted_ || held.must_end) return end(shard, held);
    held.phase = Phase::Running;
    port_.set_running(shard, held.token);
    changed_.push_back(shard);
}

void Holdings::on_begin_failed(Shard shard, Held& held, const std::string& why, Instant now) {
    port_.report(Incident::BeginFailed, error_of(shard, Errc::closed, "begin failed: " + why));
    held.begin_at = now + begin_back_off.after(held.failed_begins++);
    const bool was_failing = failures_.is_failing();
    if (failures_.on_failed(shard, now)) ++version_;
    if (!was_failing && failures_.is_failing())
        port_.report(Incident::HostFailing,
                     {Errc::closed, "shard group " + settings_.name,
                      "every begin fails on this host, so it gets no shards for a while: " + why});
}

void Holdings::on_end_returned(Shard shard, Held& held, Returned returned) {
    if (returned.kind == Returned::Kind::Succeeded) {
        held.state = std::move(returned.text);
        held.origin = StateOrigin::HandedOver;
    } else {
        held.origin = StateOrigin::Lost;
        report_loss(Incident::EndFailed,
                    error_of(shard, Errc::closed, "end failed, so the state is lost: " + returned.text));
    }
    on_parked(shard, held);
}

void Holdings::on_overdue(Shard shard, Instant now) {
    const CheckOnReturn checked{[this, shard] { check(shard); }};
    if (overdue_.contains(shard)) return;
    const Phase phase = shards_.at(shard).phase;
    on_returned(shard, {Returned::Kind::Threw, "it did not complete within call_timeout"}, now);
    overdue_[shard] = phase;
}

void Holdings::on_late_return(Shard shard, const Returned& returned) {
    Phase& call = overdue_.at(shard);
    if (call == Phase::Beginning && returned.kind == Returned::Kind::Succeeded) {
        call = Phase::Ending; // the application gets its end(), whose state is not used
        return port_.call_end(shard);
    }
    overdue_.erase(shard);
    if (const auto at = shards_.find(shard); at != shards_.end() && at->second.token)
        begins_.emplace(at->second.begin_at, shard);
}

void Holdings::halt() {
    is_halted_ = true;
    begins_.clear();
    changed_.clear();
    for (auto at = shards_.begin(); at != shards_.end();) {
        auto& [shard, held] = *at++;
        const CheckOnReturn checked{[this, halted = shard] { check(halted); }};
        if (held.phase == Phase::Running) end(shard, held);
        if (held.phase == Phase::Parked) on_parked(Shard{shard}, held);
    }
}

void Holdings::tend(Instant now) {
    due_ = Instant::max();
    if (now >= failures_.next_due() && failures_.expire(now)) ++version_;
    if (begins_.empty() || !port_.has_lease()) return;
    while (!begins_.empty() && begins_.begin()->first <= now) {
        const Shard shard = begins_.extract(begins_.begin()).value().second;
        const CheckOnReturn checked{[this, shard] { check(shard); }};
        const auto at = shards_.find(shard);
        if (at == shards_.end() || overdue_.contains(shard)) continue;
        Held& held = at->second;
        if (held.phase != Phase::Parked || !held.token) continue;
        if (const CopyOutcome copied = copy_some(held.state, held.copy); copied != CopyOutcome::Complete) {
            if (copied == CopyOutcome::NoMemory)
                on_begin_failed(shard, held, "there is no memory for a copy of its state", now);
            else
                held.begin_at = now + copy_step_pause;
            begins_.emplace(held.begin_at, shard);
            continue;
        }
        held.phase = Phase::Beginning;
        port_.call_begin({shard, std::exchange(held.copy, {}), held.origin, *held.token}, held.is_unlent);
    }
    if (!begins_.empty()) due_ = begins_.begin()->first;
}

void Holdings::check(Shard shard) const {
    const Held* const held = find(shard);
    MUSTER_ENSURE(held || !pinned_.contains(shard), "only a shard that is here is pinned");
    if (!held) return;
    if (held->phase == Phase::Parked) {
        MUSTER_ENSURE(!held->must_end, "a parked shard has no begin to undo");
        MUSTER_ENSURE(!held->token || is_halted_ || overdue_.contains(shard) ||
                          begins_.contains({held->begin_at, shard}),
                      "a begin that was ordered is scheduled, or waits for an overdue call");
        return;
    }
    MUSTER_ENSURE(held->token.has_value(), "a shard begins, runs and ends under a fencing token");
    MUSTER_ENSURE(!overdue_.contains(shard), "a shard stays parked until its overdue call has returned");
    if (held->phase != Phase::Running) return;
    MUSTER_ENSURE(!is_halted_ && !held->must_end, "a shard that has to end does not run");
    MUSTER_ENSURE(held->state.empty(), "only the application has the state of a running shard");
}

} // namespace muster::sharding

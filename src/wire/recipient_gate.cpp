// SPDX-License-Identifier: Apache-2.0
#include "recipient_gate.hpp"

#include <algorithm>

namespace muster::wire {

ExcessLimits RecipientGate::current_limits() const noexcept {
    const bool has_exemption =
        may_be_exempt_ && budget_->exempt_bytes.load(std::memory_order_relaxed) < budget_->exempt_bytes_max();
    const bool accepts_bursts = is_local_ || budget_->accepts_bursts.load(std::memory_order_relaxed);
    return {.bytes_max = excess_bytes_max(),
            .burst_bytes = accepts_bursts ? budget_->limits.burst_bytes : 0,
            .exempt_bytes = has_exemption ? budget_->exempt_bytes_per_lane() : 0,
            .keeps_pauses = !accepts_bursts};
}

/// Calls `change(limits, of_other_lanes)` under the lock, and carries out the result.
template <class Change>
void RecipientGate::update(const Change& change) {
    decltype(lane_hold_) released; // destroyed without the lock
    std::unique_lock lock{mutex_};
    if (!budget_) return;
    const ExcessLimits limits = current_limits();
    const std::uint64_t version = held_.version();
    const std::size_t excess = held_.excess();
    const std::size_t of_other_lanes = budget_->bytes.load(std::memory_order_relaxed) - excess;

    change(limits, of_other_lanes);
    held_.reconsider(limits, of_other_lanes);

    if (held_.excess() != excess)
        budget_->bytes.fetch_add(held_.excess() - excess, std::memory_order_relaxed);
    const std::size_t exempt_before = std::min(excess, budget_->exempt_bytes_per_lane());
    const std::size_t exempt = std::min(held_.excess(), budget_->exempt_bytes_per_lane());
    if (exempt != exempt_before)
        budget_->exempt_bytes.fetch_add(exempt - exempt_before, std::memory_order_relaxed);
    holds_recipients_.store(!held_.empty(), std::memory_order_relaxed);
    if (!held_.needs_lane())
        released.swap(lane_hold_);
    else if (!lane_hold_)
        lane_hold_ = hold();
    const bool has_changed = held_.version() != version;
    lock.unlock();
    if (has_changed) on_rules_changed();
}

class RecipientGate::Hold {
public:
    Hold(std::shared_ptr<RecipientGate> gate, std::shared_ptr<const RecipientPaths> paths,
         std::shared_ptr<BacklogBound> bound) noexcept
        : gate_(std::move(gate)), paths_(std::move(paths)), bound_(std::move(bound)) {}
    ~Hold() {
        if (!has_begun_) return;
        gate_->update([this](const ExcessLimits& limits, std::size_t of_other_lanes) {
            gate_->held_.release(*paths_, bound_.get(), limits, of_other_lanes);
        });
    }
    Hold(const Hold&) = delete;
    Hold& operator=(const Hold&) = delete;

    bool begin() {
        gate_->update(
            [this](const ExcessLimits&, std::size_t) { has_begun_ = gate_->held_.hold(*paths_, bound_); });
        return has_begun_;
    }

private:
    const std::shared_ptr<RecipientGate> gate_;
    const std::shared_ptr<const RecipientPaths> paths_;
    const std::shared_ptr<BacklogBound> bound_;
    bool has_begun_ = false;
};

std::shared_ptr<void> RecipientGate::hold_recipient_at(std::string_view path) {
    std::shared_ptr<void> held = try_hold(paths_of_target(path), nullptr);
    return held ? std::move(held) : hold();
}

std::shared_ptr<void> RecipientGate::hold_full_mailbox_at(std::string_view path,
                                                          std::size_t mailbox_tells_max) {
    SinkBounds* const bounds = sink_bounds();
    if (bounds == nullptr) return hold_recipient_at(path);
    const std::shared_ptr<const RecipientPaths> paths = paths_of_target(path);
    std::shared_ptr<void> held = try_hold(paths, bounds->of(paths->pattern.path, mailbox_tells_max));
    return held ? std::move(held) : hold();
}

void RecipientGate::report_progress_at(std::string_view path, std::size_t tells, std::size_t payload_bytes) {
    if (!holds_recipients()) return;
    std::shared_ptr<BacklogBound> bound;
    update([&](const ExcessLimits& limits, std::size_t of_other_lanes) {
        bound = held_.sink_bound_of(path);
        held_.subtract(path, {.tells = tells, .payload_bytes = payload_bytes, .bound = bound.get()}, limits,
                       of_other_lanes);
    });
    if (bound) sink_bounds()->note_taken(*bound, tells);
}

void RecipientGate::report_handled(std::string_view path, const HeldRecipients::Handled& handled) {
    if (!holds_recipients()) return;
    update([&](const ExcessLimits& limits, std::size_t of_other_lanes) {
        held_.subtract(path, handled, limits, of_other_lanes);
    });
}

std::shared_ptr<void> RecipientGate::try_hold(std::shared_ptr<const RecipientPaths> paths,
                                              std::shared_ptr<BacklogBound> bound) {
    if (!can_hold_recipients()) return nullptr;
    auto held = std::make_shared<Hold>(shared_from_this(), std::move(paths), std::move(bound));
    if (!held->begin()) return nullptr;
    return held;
}

void RecipientGate::set_budget(std::shared_ptr<ExcessBudget> budget, bool is_of_member) {
    const std::scoped_lock lock{mutex_};
    excess_bytes_max_ = budget ? budget->limits.bytes_max / (is_of_member ? 1 : 8) : 0;
    may_be_exempt_ = budget && is_of_member;
    if (budget_ || !budget) return;
    budget_ = std::move(budget);
    sink_bounds_.store(budget_->sink_bounds.get(), std::memory_order_release);
}

void RecipientGate::set_local_budget(std::shared_ptr<ExcessBudget> budget) {
    set_budget(std::move(budget));
    const std::scoped_lock lock{mutex_};
    is_local_ = true;
}

void RecipientGate::count_each(std::span<const ReceivedTell> tells) {
    update([&](const ExcessLimits& limits, std::size_t of_other_lanes) {
        held_.count(tells, limits, of_other_lanes);
    });
}

bool RecipientGate::is_paused_at(std::string_view target) const {
    const std::scoped_lock lock{mutex_};
    return held_.is_paused(target);
}

RuleUpdate RecipientGate::take_rule_update(const void* reader, bool wants_all) {
    const std::scoped_lock lock{mutex_};
    const bool has_missed_changes = std::exchange(rule_reader_, reader) != reader;
    return held_.take_rule_update(wants_all || has_missed_changes);
}

std::vector<HeldRecipients::Paused> RecipientGate::sweep(std::size_t count_max) {
    std::vector<HeldRecipients::Paused> paused;
    update([&](const ExcessLimits&, std::size_t) {
        held_.check();
        if (can_hold_recipients()) paused = held_.paused(count_max);
    });
    return paused;
}

} // namespace muster::wire

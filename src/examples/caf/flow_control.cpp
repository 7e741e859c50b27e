// SPDX-License-Identifier: Apache-2.0
#include "flow_control.hpp"

#include <algorithm>
#include <future>
#include <muster/net/runtime.hpp>

namespace caf_bridge {
namespace {

/// About what CAF allocates for a message beside its content.
constexpr std::size_t message_overhead_bytes = 256;

std::size_t lane_of(const muster::Tell& tell) noexcept {
    if (tell.priority) return 2;
    return tell.reply ? 1 : 0;
}

} // namespace

// --- receiving

FlowControl::Waiting::Waiting(FlowControl& flow) : flow_(flow) {
    if (flow_.waiting_senders_++ != 0) return;
    const std::scoped_lock lock{flow_.mutex_};
    for (const auto& weak : flow_.backlogs_)
        if (const auto backlog = weak.lock()) backlog->resume_within_reserve();
}

void FlowControl::add(const std::shared_ptr<Backlog>& backlog) {
    const std::scoped_lock lock{mutex_};
    std::erase_if(backlogs_, [](const auto& weak) { return weak.expired(); });
    backlogs_.push_back(backlog);
}

Backlog::Share Backlog::add(const muster::ReceivedTell& tell) {
    const std::scoped_lock lock{mutex_};
    const Share share{.bytes = tell.payload.size() + message_overhead_bytes, .stalls_before = stalls_};
    recent_bytes_ += share.bytes;
    // Read under the lock, so that a sender that starts to wait later finds this hold.
    const bool is_full = recent_bytes_ > std::max(flow_->limits().backlog_bytes_max, stalled_bytes_) &&
                         !flow_->has_waiting_sender();
    if (tell.gate == nullptr || !(is_full || exceeds_reserve())) return share;
    if (auto hold = (*tell.gate)->hold()) holds_.push_back(std::move(hold));
    if (!is_check_due_) check_progress_later();
    return share;
}

std::optional<Backlog::Share> Backlog::add_urgent(const muster::ReceivedTell& tell) {
    const Share share{.bytes = tell.payload.size() + message_overhead_bytes, .is_urgent = true};
    const std::scoped_lock lock{mutex_};
    if (urgent_bytes_ >= flow_->limits().reserve_bytes_max) return std::nullopt;
    urgent_bytes_ += share.bytes;
    return share;
}

void Backlog::remove(const Share& share) {
    Holds lifted;
    const std::scoped_lock lock{mutex_};
    if (share.is_urgent) {
        urgent_bytes_ -= share.bytes;
        return;
    }
    (share.stalls_before == stalls_ ? recent_bytes_ : stalled_bytes_) -= share.bytes;
    has_progressed_ = true;
    if (recent_bytes_ <= flow_->limits().backlog_bytes_max / 2 && !exceeds_reserve()) lifted.swap(holds_);
}

void Backlog::resume_within_reserve() {
    Holds lifted;
    const std::scoped_lock lock{mutex_};
    if (!exceeds_reserve()) lifted.swap(holds_);
}

bool Backlog::exceeds_reserve() const noexcept {
    return recent_bytes_ + stalled_bytes_ > flow_->limits().reserve_bytes_max;
}

void Backlog::check_progress_later() {
    is_check_due_ = true;
    has_progressed_ = false;
    const auto check = [weak = weak_from_this()] {
        if (const auto self = weak.lock()) self->check_progress();
    };
    services_.call_after(flow_->limits().stall_timeout, check).detach();
}

void Backlog::check_progress() {
    Holds lifted;
    const std::scoped_lock lock{mutex_};
    is_check_due_ = false;
    if (holds_.empty()) return;
    if (has_progressed_ || exceeds_reserve()) return check_progress_later();
    ++stalls_;
    stalled_bytes_ += std::exchange(recent_bytes_, 0);
    services_.count("caf.backlog.stalls");
    lifted.swap(holds_);
}

// --- sending

Outlet::Outlet(muster::ClusterDaemonHandle& node, muster::Address to, std::shared_ptr<FlowControl> flow)
    : node_(node), services_(node), to_(std::move(to)), route_(node.route(to_)), flow_(std::move(flow)) {}

muster::TellResult Outlet::send(const muster::Tell& tell) {
    std::atomic<bool>& has_timed_out = has_timed_out_[lane_of(tell)];
    muster::TellResult told = route_.tell(tell);
    if (told == muster::TellResult::Full && !has_timed_out) {
        if (is_on_loop()) return send_without_waiting(tell);
        told = wait_and_send(tell);
    }
    if (const bool is_full = told == muster::TellResult::Full; has_timed_out != is_full)
        has_timed_out = is_full;
    return told;
}

muster::TellResult Outlet::send_without_waiting(const muster::Tell& tell) {
    if (const auto told = route_.tell(tell); told != muster::TellResult::Full) return told;
    node_.async_tell(to_, tell, [services = services_](const muster::result<void>& queued) {
        if (!queued) services.count("caf.dropped.unsent");
    });
    return muster::TellResult::Queued;
}

bool Outlet::is_on_loop() const {
    if (OnLoop::exists()) return true;
    bool found = false;
    services_.with_runtime([&](muster::net::Runtime& runtime) {
        found = runtime.in_runtime_thread() ||
                std::ranges::any_of(node_.workers(), &muster::net::Runtime::in_runtime_thread);
    });
    return found;
}

muster::TellResult Outlet::wait_and_send(const muster::Tell& tell) {
    const FlowControl::Waiting waiting{*flow_};
    services_.count("caf.sends.waited");
    const auto deadline = std::chrono::steady_clock::now() + flow_->limits().send_timeout;
    for (;;) {
        std::promise<void> room;
        const std::future<void> has_room = room.get_future();
        const bool waits =
            route_.when_room(tell, [room = std::move(room)]() mutable { room.set_value(); }).has_value();
        const bool is_last_try = !waits || has_room.wait_until(deadline) == std::future_status::timeout;
        const muster::TellResult told = route_.tell(tell);
        if (told != muster::TellResult::Full || is_last_try) return told;
    }
}

} // namespace caf_bridge

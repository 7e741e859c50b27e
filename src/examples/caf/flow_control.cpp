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
    const std::scoped_lock lock{flow_.mutex_};
    ++flow_.waiting_senders_;
    std::erase_if(flow_.holds_, [this](const auto& held) {
        return held.first->bytes() <= flow_.limits_.reserve_bytes_max;
    });
}

FlowControl::Waiting::~Waiting() {
    const std::scoped_lock lock{flow_.mutex_};
    --flow_.waiting_senders_;
}

void FlowControl::pause_if_over_limit(const Backlog& backlog, muster::DeliveryGate& gate, bool is_urgent) {
    const std::scoped_lock lock{mutex_};
    const bool has_reserve = is_urgent || waiting_senders_ != 0;
    // The backlog is read under the lock, so the resume() that it causes later finds this hold.
    if (backlog.bytes() <= (has_reserve ? limits_.reserve_bytes_max : limits_.backlog_bytes_max)) return;
    if (auto hold = gate.hold()) holds_[&backlog].push_back(std::move(hold));
}

void FlowControl::resume(const Backlog& backlog) {
    const std::scoped_lock lock{mutex_};
    holds_.erase(&backlog);
}

std::size_t Backlog::add(const muster::ReceivedTell& tell, bool is_urgent) {
    const std::size_t amount = tell.payload.size() + message_overhead_bytes;
    if (bytes_.fetch_add(amount) + amount > flow_->limits().backlog_bytes_max && tell.gate != nullptr)
        flow_->pause_if_over_limit(*this, **tell.gate, is_urgent);
    return amount;
}

void Backlog::remove(std::size_t amount) {
    const std::size_t half = flow_->limits().backlog_bytes_max / 2;
    const std::size_t before = bytes_.fetch_sub(amount);
    if (before > half && before - amount <= half) flow_->resume(*this);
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

// SPDX-License-Identifier: Apache-2.0
#include "loop_monitor.hpp"

#include <algorithm>
#include <cmath>
#include <muster/ensure.hpp>
#include <utility>

namespace muster {
namespace {

std::int64_t percent_of_load(double load) noexcept { return std::llround(100 * load); }

} // namespace

void LoopMonitor::start(const transport::IoLoopControl* io_loops) {
    MUSTER_ENSURE(runtime_.in_runtime_thread() && loops_.empty(), "a monitor starts once, on its loop");
    io_loops_ = io_loops;
    sampled_at_ = runtime_.monotonic_now();

    watch(runtime_, std::nullopt);
    if (io_loops != nullptr) {
        std::size_t number = 0;
        for (net::Runtime* const loop : io_loops->loops()) watch(*loop, number++);
    }
    publish();
}

void LoopMonitor::watch(net::Runtime& loop, std::optional<std::size_t> io_loop) {
    Watched watched{.name = io_loop ? std::to_string(*io_loop) : "node", .meter = net::LoopMeter::of(loop)};
    watched.status.io_loop = io_loop;
    if (watched.meter != nullptr) {
        watched.times = watched.meter->times(sampled_at_);
        watched.load_percent = &runtime_.metrics().gauge("node.loops.load_percent." + watched.name);
    }
    loops_.push_back(std::move(watched));
}

void LoopMonitor::stop() {
    runtime_.cancel(std::exchange(stall_timer_, net::TimerId::None));
    for (const Watched& loop : std::exchange(loops_, {}))
        if (loop.load_percent != nullptr) loop.load_percent->set(0);
    publish();
    io_loops_ = nullptr;
}

std::vector<LoopMonitor::Status> LoopMonitor::statuses() const {
    const std::scoped_lock lock{mutex_};
    return statuses_;
}

void LoopMonitor::publish() {
    const auto is_stalled = [](const Watched& loop) { return loop.status.stalled_for.count() != 0; };
    if (io_loops_ != nullptr)
        runtime_.metrics().gauge("node.io_loops.stalled").set(std::ranges::count_if(loops_, is_stalled));

    const std::scoped_lock lock{mutex_};
    statuses_.clear();
    for (const Watched& loop : loops_) statuses_.push_back(loop.status);
}

// --- load

void LoopMonitor::sample() {
    MUSTER_ENSURE(runtime_.in_runtime_thread(), "loops are sampled on the node's loop");
    const Instant now = runtime_.monotonic_now();
    const Duration elapsed = now - sampled_at_;
    if (elapsed < sample_interval_min) return;
    sampled_at_ = now;

    for (Watched& loop : loops_) {
        if (loop.meter == nullptr) continue;
        const net::LoopTimes before = std::exchange(loop.times, loop.meter->times(now));
        const Duration worked = std::min(loop.times.worked_since(before), elapsed);
        const double load = static_cast<double>(worked.count()) / static_cast<double>(elapsed.count());
        loop.status.load = load;
        loop.load_percent->set(percent_of_load(load));
        // A loop that hangs in one call is reported as stalled. More loops would not help it.
        if (loop.status.stalled_for.count() != 0) continue;

        if ((load > full_load) == loop.status.is_full)
            loop.contradicted_for = {};
        else
            loop.contradicted_for += std::min<Duration>(elapsed, sample_weight_max);
        if (loop.contradicted_for >= full_after) {
            loop.status.is_full = !loop.status.is_full;
            loop.contradicted_for = {};
        }
        report_fullness(loop, now);
    }
    publish();
}

void LoopMonitor::report_fullness(Watched& loop, Instant now) {
    if (loop.status.is_full == loop.is_reported_full) return;
    const bool may_warn = now >= loop.next_warning_at && loop.contradicted_for == Duration::zero();
    if (loop.status.is_full && !may_warn) return;
    loop.is_reported_full = loop.status.is_full;

    LogFields fields{{"loop", loop.name}, {"load_percent", std::to_string(loop.load_percent->value())}};
    if (!loop.status.is_full) return runtime_.log().info("node.loop.relieved", {}, std::move(fields));
    loop.next_warning_at = now + warning_interval_min;
    fields.push_back({"advice", advice_for(loop)});
    runtime_.log().warning("node.loop.full", {}, std::move(fields));
}

std::string LoopMonitor::advice_for(const Watched& loop) const {
    const std::string limit = "one peer never uses more than one loop";
    if (loop.status.io_loop) return "raise --io-loops; " + limit;

    const std::string move_handlers =
        has_workers_ ? "move handlers and entities to the workers" : "set --workers and run handlers there";
    if (loops_.size() > 1) return move_handlers + ", and let a sink of your own accept calls on I/O loops";
    if (has_workers_) return "set --io-loops (" + limit + "), or " + move_handlers + " if any run here";
    return "if handlers fill it, " + move_handlers + "; if network work does, set --io-loops (" + limit + ")";
}

// --- stalls

void LoopMonitor::on_stalled() {
    if (io_loops_ == nullptr || stall_timer_ != net::TimerId::None) return;
    stall_timer_ =
        runtime_.schedule(runtime_.monotonic_now() + sample_interval_min, [this] { sample_stall(); });
}

void LoopMonitor::sample_stall() {
    MUSTER_ENSURE(io_loops_ != nullptr, "stop() cancels the timer");
    stall_timer_ = net::TimerId::None;
    on_stalled();

    for (Watched& loop : loops_) {
        const bool is_silent = loop.status.io_loop && io_loops_->owes_reply(*loop.status.io_loop);
        set_silence(loop, is_silent ? loop.silent_for + sample_interval_min : std::chrono::milliseconds{0});
    }
    sample();
    publish();
}

void LoopMonitor::on_replied() {
    if (stall_timer_ == net::TimerId::None) return;
    runtime_.cancel(std::exchange(stall_timer_, net::TimerId::None));
    for (Watched& loop : loops_) set_silence(loop, std::chrono::milliseconds{0});
    publish();
}

void LoopMonitor::set_silence(Watched& loop, std::chrono::milliseconds silent_for) {
    const Status before = loop.status;
    const bool was_stalled = before.stalled_for.count() != 0;
    const bool is_stalled = silent_for >= stalled_after;
    loop.silent_for = silent_for;
    loop.status.stalled_for = is_stalled ? silent_for : std::chrono::milliseconds{0};
    loop.status.has_failed = silent_for >= timeout_;

    const auto fields = [&loop](const Status& stalled) {
        return LogFields{{"loop", loop.name}, {"for_ms", std::to_string(stalled.stalled_for.count())}};
    };
    Logger& log = runtime_.log();
    if (is_stalled && !was_stalled) log.warning("node.io_loop.stalled", {}, fields(loop.status));
    if (loop.status.has_failed && !before.has_failed)
        log.error("node.io_loop.failed", {}, fields(loop.status));
    if (was_stalled && !is_stalled) log.info("node.io_loop.resumed", {}, fields(before));
}

} // namespace muster

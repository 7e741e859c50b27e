// SPDX-License-Identifier: Apache-2.0
#include "loop_monitor.hpp"

#include "base/ensure.hpp"
#include <algorithm>
#include <cmath>
#include <utility>

namespace muster {
namespace {

std::int64_t percent_of_load(double load) noexcept { return std::llround(100 * load); }

double load_of(Duration worked, Duration elapsed) noexcept {
    if (elapsed <= Duration{}) return 0;
    return static_cast<double>(std::min(worked, elapsed).count()) / static_cast<double>(elapsed.count());
}

} // namespace

LoopMonitor::LoopMonitor(net::Runtime& runtime, const Messaging& messaging, const DaemonConfig& config)
    : runtime_(runtime), timeout_(config.worker_timeout), messaging_(messaging),
      workers_(messaging.workers().size()), worker_statuses_(workers_.size()) {}

void LoopMonitor::start(const transport::TransportControl* control) {
    MUSTER_ENSURE(runtime_.in_runtime_thread() && loops_.empty(), "a monitor starts once, on its loop");
    if (control != nullptr && !control->loops().empty()) io_loops_ = control;
    loads_sampled_at_ = workers_sampled_at_ = runtime_.monotonic_now();

    watch(runtime_, std::nullopt);
    if (io_loops_ != nullptr) {
        std::size_t number = 0;
        for (net::Runtime* const loop : io_loops_->loops()) watch(*loop, number++);
    }
    if (!workers_.empty()) runtime_.metrics().gauge("node.workers").set(std::ssize(workers_));
    sample();
}

void LoopMonitor::watch(net::Runtime& loop, std::optional<std::size_t> io_loop) {
    Watched watched{.name = io_loop ? std::to_string(*io_loop) : "node", .meter = net::LoopMeter::of(loop)};
    watched.status.io_loop = io_loop;
    if (watched.meter != nullptr) {
        watched.times = watched.meter->times(loads_sampled_at_);
        watched.load_percent = &runtime_.metrics().gauge("node.loops.load_percent." + watched.name);
    }
    loops_.push_back(std::move(watched));
}

void LoopMonitor::stop() {
    runtime_.cancel(std::exchange(timer_, net::TimerId::None));
    for (const Watched& loop : std::exchange(loops_, {}))
        if (loop.load_percent != nullptr) loop.load_percent->set(0);
    publish();
    io_loops_ = nullptr;
}

std::vector<LoopMonitor::Status> LoopMonitor::statuses() const {
    const std::scoped_lock lock{mutex_};
    return statuses_;
}

std::vector<WorkerStatus> LoopMonitor::worker_statuses() const {
    const std::scoped_lock lock{mutex_};
    return worker_statuses_;
}

void LoopMonitor::publish() {
    const auto is_stalled = [](const auto& loop) { return loop.silence.stalled_for().count() != 0; };
    if (io_loops_ != nullptr)
        runtime_.metrics().gauge("node.io_loops.stalled").set(std::ranges::count_if(loops_, is_stalled));
    if (!workers_.empty())
        runtime_.metrics().gauge("node.workers.stuck").set(std::ranges::count_if(workers_, is_stalled));

    const std::scoped_lock lock{mutex_};
    statuses_.clear();
    for (const Watched& loop : loops_) statuses_.push_back(loop.status);
    std::ranges::transform(workers_, worker_statuses_.begin(), &Worker::status);
}

// --- load

void LoopMonitor::sample_loads() {
    MUSTER_ENSURE(runtime_.in_runtime_thread(), "loops are sampled on the node's loop");
    const Instant now = runtime_.monotonic_now();
    const Duration elapsed = now - loads_sampled_at_;
    if (elapsed < sample_interval_min) return;
    loads_sampled_at_ = now;

    for (Watched& loop : loops_) {
        if (loop.meter == nullptr) continue;
        const net::LoopTimes before = std::exchange(loop.times, loop.meter->times(now));
        const double load = load_of(loop.times.worked_since(before), elapsed);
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

    const std::string move_handlers = !workers_.empty() ? "move handlers and entities to the workers"
                                                        : "set --workers and run handlers there";
    if (loops_.size() > 1) return move_handlers + ", and let a sink of your own accept calls on I/O loops";
    if (!workers_.empty()) return "set --io-loops (" + limit + "), or " + move_handlers + " if any run here";
    return "if handlers fill it, " + move_handlers + "; if network work does, set --io-loops (" + limit + ")";
}

// --- stalls

void LoopMonitor::on_stalled() {
    if (io_loops_ == nullptr || io_stalled_at_) return;
    io_stalled_at_ = runtime_.monotonic_now();
    set_timer();
}

void LoopMonitor::on_replied() {
    if (!std::exchange(io_stalled_at_, std::nullopt)) return;
    if (workers_.empty()) runtime_.cancel(std::exchange(timer_, net::TimerId::None));
    sample_io_loops();
    publish();
}

void LoopMonitor::set_timer() {
    if (timer_ != net::TimerId::None || (workers_.empty() && !io_stalled_at_)) return;
    timer_ = runtime_.schedule(runtime_.monotonic_now() + sample_interval_min, [this] { sample(); });
}

void LoopMonitor::sample() {
    timer_ = net::TimerId::None;
    set_timer();

    const Instant now = runtime_.monotonic_now();
    const Duration elapsed = now - std::exchange(workers_sampled_at_, now);
    for (std::size_t number = 0; number < workers_.size(); ++number) sample_worker(number, elapsed);
    // With workers, the stall may have begun just before this sample.
    if (io_stalled_at_ && now - *io_stalled_at_ >= sample_interval_min) {
        sample_io_loops();
        sample_loads(); // in place of the node's ticks, which pause
    }
    publish();
}

void LoopMonitor::sample_worker(std::size_t number, Duration elapsed) {
    Worker& worker = workers_[number];
    LoopMessaging& loop = *messaging_.loops()[1 + number];
    const bool is_silent = worker.probe.is_pending();
    if (!is_silent) messaging_.tend_worker(number, worker.probe.begin());
    loop.count_local_asks();

    std::string recipient = std::move(worker.status.stuck_in);
    if (is_silent) recipient = loop.inbox()->current_name();
    if (is_silent || worker.silence.time.count() != 0)
        count_silence(worker.silence, is_silent,
                      {"node.worker.stuck", "node.worker.failed", "node.worker.resumed"},
                      {{"worker", std::to_string(number)},
                       {"recipient", recipient.empty() ? "a timer or a coroutine" : recipient}});

    const mail::Inbox::Totals totals = loop.inbox()->totals();
    const Duration busy = totals.busy - std::exchange(worker.busy, totals.busy);
    runtime_.metrics()
        .counter("node.workers.busy_us")
        .add(static_cast<std::uint64_t>(busy / std::chrono::microseconds{1}));
    const bool is_stalled = worker.silence.stalled_for().count() != 0;
    worker.status = {.load = is_stalled ? 1 : load_of(busy, elapsed),
                     .handled = totals.handled,
                     .waiting_bytes = totals.waiting_bytes,
                     .stuck_for = worker.silence.stalled_for(),
                     .stuck_in = is_stalled ? std::move(recipient) : std::string{},
                     .has_failed = worker.silence.has_failed};
}

void LoopMonitor::sample_io_loops() {
    for (Watched& loop : loops_) {
        if (!loop.status.io_loop) continue;
        count_silence(loop.silence, io_loops_->owes_reply(*loop.status.io_loop),
                      {"node.io_loop.stalled", "node.io_loop.failed", "node.io_loop.resumed"},
                      {{"loop", loop.name}});
        loop.status.stalled_for = loop.silence.stalled_for();
        loop.status.has_failed = loop.silence.has_failed;
    }
}

void LoopMonitor::count_silence(Silence& silence, bool is_silent, const StallCodes& codes, LogFields fields) {
    const Silence before = silence;
    silence.time = is_silent ? before.time + sample_interval_min : std::chrono::milliseconds{0};
    silence.has_failed = silence.time >= timeout_;

    const bool was_stalled = before.stalled_for().count() != 0;
    const bool is_stalled = silence.stalled_for().count() != 0;
    fields.push_back({"for_ms", std::to_string(std::max(before.time, silence.time).count())});
    Logger& log = runtime_.log();
    if (is_stalled && !was_stalled) log.warning(codes.stalled, {}, fields);
    if (silence.has_failed && !before.has_failed) log.error(codes.failed, {}, fields);
    if (was_stalled && !is_stalled) log.info(codes.resumed, {}, fields);
}

} // namespace muster

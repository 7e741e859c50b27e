// SPDX-License-Identifier: Apache-2.0
#include "loop_meter.hpp"

#include <boost/asio/query.hpp>
#include <pthread.h>

namespace muster::net {
namespace {

/// Lets the holder of an executor find the meter of its loop.
class MeterService final : public boost::asio::execution_context::service {
public:
    using key_type = MeterService;
    static inline boost::asio::execution_context::id id;

    explicit MeterService(boost::asio::execution_context& context) : service(context) {}

    const LoopMeter* meter = nullptr;

private:
    void shutdown() override {}
};

/// 0 if the system has no such clock.
Duration read_cpu_clock(clockid_t clock) noexcept {
    timespec time{};
    if (clock_gettime(clock, &time) != 0) return {};
    return std::chrono::seconds{time.tv_sec} + Duration{time.tv_nsec};
}

} // namespace

LoopMeter::LoopMeter(boost::asio::execution_context& loop) {
    boost::asio::use_service<MeterService>(loop).meter = this;
}

const LoopMeter* LoopMeter::of(Runtime& runtime) {
    auto& loop = boost::asio::query(runtime.executor(), boost::asio::execution::context);
    return boost::asio::use_service<MeterService>(loop).meter;
}

void ThreadMeter::attach_thread() {
    clockid_t clock{};
    if (pthread_getcpuclockid(pthread_self(), &clock) != 0) return;

    const std::scoped_lock lock{mutex_};
    cpu_offset_ = cpu_total() - read_cpu_clock(clock);
    cpu_clock_ = clock;
    has_cpu_time_ = true;
}

void ThreadMeter::detach_thread() noexcept {
    const std::scoped_lock lock{mutex_};
    cpu_offset_ = cpu_total();
    cpu_clock_.reset();
}

Duration ThreadMeter::cpu_total() const noexcept {
    return cpu_clock_ ? cpu_offset_ + read_cpu_clock(*cpu_clock_) : cpu_offset_;
}

LoopTimes ThreadMeter::times(Instant now) const {
    const std::scoped_lock lock{mutex_};
    return {.awake = awake_.total(now),
            .cpu = has_cpu_time_ ? cpu_total() - spinning_.total(now) : Duration{}};
}

} // namespace muster::net

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// TurnMeter: counts and times the turns of one type on one loop (internals/actors.md, Measuring turns).
#include "call.hpp"
#include "sharding/actors/common/actor_loop.hpp"
#include <ctime>

namespace muster::sharding {

struct TurnTiming {
    enum class Mode : std::uint8_t { None, Untimed, Sample, Alone };
    Instant began_at{}; ///< of an Untimed one: by the coarse clock, once it has suspended
    Mode mode = Mode::None;
    bool is_exclusive = true;
};

/// `watch` belongs to the turn's key: that many of its next turns are timed.
class TurnMeter {
public:
    TurnMeter(const ActorContext& context, const ActorLoop& loop, std::size_t index);

    TurnTiming begin(std::uint8_t& watch, bool is_exclusive) noexcept {
        if (watch == 0 && --until_sample_ > 0) [[likely]]
            return {{}, TurnTiming::Mode::Untimed, is_exclusive};
        return {loop_.now(), next_mode(watch), is_exclusive};
    }
    void suspend(TurnTiming& timing, std::uint8_t& watch) noexcept {
        if (timing.mode != TurnTiming::Mode::Alone && timing.mode != TurnTiming::Mode::Sample)
            timing.began_at = is_simulated_ ? loop_.now() : tick(watch);
    }
    void end(const TurnTiming& timing, std::uint8_t& watch, const Call& call) {
        if (timing.mode == TurnTiming::Mode::None) return;
        activity.turns.add(1);
        if (timing.mode == TurnTiming::Mode::Untimed) [[likely]] {
            const Instant now = tick(watch);
            if (timing.began_at == Instant{} || now - timing.began_at < outlier_) return;
        }
        record(timing, call, true);
    }
    /// A turn that has not ended is recorded only if it is slow already.
    void record(const TurnTiming& timing, const Call& call, bool has_ended);

    LoopActivity& activity;

private:
    /// Above a tick of the coarse clock.
    static constexpr std::chrono::milliseconds long_turn{12};

    Instant tick(std::uint8_t& watch) noexcept {
        timespec time; // NOLINT(cppcoreguidelines-pro-type-member-init)
        ::clock_gettime(CLOCK_MONOTONIC_COARSE, &time);
        const Instant now{std::chrono::seconds{time.tv_sec} + Duration{time.tv_nsec}};
        if (now != ticked_at_) [[unlikely]]
            on_tick(now, watch);
        return now;
    }
    void on_tick(Instant now, std::uint8_t& watch) noexcept;
    TurnTiming::Mode next_mode(std::uint8_t& watch) noexcept;

    const ActorContext& context_;
    const ActorLoop& loop_;
    const bool is_simulated_; ///< every turn is timed, and no real clock is read
    Instant ticked_at_{};
    Duration outlier_ = long_turn; ///< doubles within a tick, since all turns may be long
    int until_sample_ = 0;
    int samples_in_tick_ = 0;
    std::uint32_t random_ = 1;
    std::uint64_t recorded_ = activity.turns.value();
};

} // namespace muster::sharding

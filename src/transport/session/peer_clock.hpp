// SPDX-License-Identifier: Apache-2.0
#pragma once
/// PeerClock: converts a sender's deadlines to this node's clock (sessions.md, Deadlines).
///
/// A sample's time of arrival minus its time of sending is the offset between the clocks plus its delay. The
/// estimate is the minimum, so it leaves out the time in socket buffers, and is late by the shortest delay.
#include <algorithm>
#include <muster/time.hpp>
#include <muster/wire/tell.hpp>
#include <optional>

namespace muster::transport {

class PeerClock {
public:
    void add_sample(Instant sent_at, Instant now) noexcept {
        const Duration sample = now - sent_at;
        offset_ = sampled_at_ ? std::min(sample, offset_ + (now - *sampled_at_) / drift_divisor) : sample;
        sampled_at_ = now;
        if (sample - offset_ <= jitter_max) return late_.reset();

        if (!late_) late_ = LateSamples{now, sample};
        late_->lowest = std::min(late_->lowest, sample);
        if (now - late_->since < step_after) return;
        offset_ = std::max(offset_, late_->lowest);
        late_.reset();
    }

    bool has_sample() const noexcept { return sampled_at_.has_value(); }
    /// No deadline before the first sample.
    muster::detail::AskTime to_local(const muster::detail::AskTime& time) const noexcept {
        if (!sampled_at_) return {};
        return {time.deadline + offset_, time.timeout};
    }

private:
    /// The estimate may rise by 1 % of the elapsed time, in case the sender's clock is the slower one.
    static constexpr int drift_divisor = 100;
    static constexpr Duration jitter_max = std::chrono::milliseconds{5};
    /// Samples that waited in a buffer arrive together. If they stay late for this long, the sender's clock
    /// has stood still, or the path has become longer.
    static constexpr Duration step_after = std::chrono::seconds{1};

    struct LateSamples {
        Instant since;
        Duration lowest;
    };

    Duration offset_{};
    std::optional<Instant> sampled_at_;
    std::optional<LateSamples> late_;
};

} // namespace muster::transport

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Statistics as plain values, for owners that have a lock anyway.
#include <algorithm>
#include <array>
#include <muster/time.hpp>
#include <string>

namespace muster {

/// A histogram whose bucket i ends at 4^i. The last one has no end.
struct Distribution {
    void add(double value, std::uint64_t times = 1) noexcept {
        std::size_t bucket = 0;
        while (bucket + 1 < buckets.size() && value > end_of(bucket)) ++bucket;
        buckets[bucket] += times;
        sum += value * static_cast<double>(times);
    }
    void add(Duration time, std::uint64_t times = 1) noexcept {
        add(std::chrono::duration<double, std::micro>(time).count(), times);
    }
    void add(const Distribution& other) noexcept {
        for (std::size_t i = 0; i < buckets.size(); ++i) buckets[i] += other.buckets[i];
        sum += other.sum;
    }
    static double end_of(std::size_t bucket) noexcept { return static_cast<double>(1U << (2 * bucket)); }

    std::array<std::uint64_t, 14> buckets{};
    double sum = 0;
};

inline constexpr std::chrono::seconds recent_period{5};

/// One T for the current period, and one for the period before. It needs no timer.
template <class T>
class Recent {
public:
    /// The current one comes first.
    std::array<T, 2>& at(Instant now) {
        if (const std::int64_t period = now.time_since_epoch() / recent_period; period > period_) {
            parts_[1] = period == period_ + 1 ? std::move(parts_[0]) : T{};
            parts_[0] = T{};
            period_ = period;
        }
        return parts_;
    }

private:
    std::int64_t period_ = 0;
    std::array<T, 2> parts_{};
};

/// Counts failures of one kind, and keeps a recent one as an example.
struct FailureTally {
    /// Calls `describe` for a new example, at most once a second.
    template <class Describe>
    void add(Instant now, const Describe& describe) {
        ++total;
        ++recent.at(now)[0];
        if (now < example_until) return;
        example_until = now + std::chrono::seconds{1};
        example = describe();
    }
    /// Within recent_span().
    std::uint64_t recent_count(Instant now) {
        const auto [last, before] = recent.at(now);
        return last + before;
    }

    std::uint64_t total = 0;
    Recent<std::uint64_t> recent;
    std::string example;
    Instant example_until = Instant::min();
};

/// The time that a Recent covers.
inline Duration recent_span(Instant now) noexcept {
    return recent_period + now.time_since_epoch() % recent_period;
}

} // namespace muster

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// One node's part in a series of metadata updates. bench/suite/clusters/systems.py defines the series.
/// The node makes its own updates and counts those of all members, so an update costs the driver nothing.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <istream>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace muster::bench {

/// Update `i` has the version `first + i`. The member of rank `i % owners` makes it at `begin + i /
/// per_second`.
struct Series {
    std::int64_t begin_ns = 0;
    double per_second = 1;
    std::uint64_t first = 0;
    std::uint64_t count = 0;
    std::uint64_t rank = 0; ///< of this node
    std::uint64_t owners = 1;
    std::uint64_t stride = 1; ///< the arrival of every update whose index is a multiple of this is timed

    static std::optional<Series> read(std::istream& words) {
        Series series;
        words >> series.begin_ns >> series.per_second >> series.first >> series.count >> series.rank >>
            series.owners >> series.stride;
        if (!words || series.per_second <= 0 || series.rank >= series.owners || series.stride == 0) return {};
        return series;
    }

    std::chrono::steady_clock::time_point due(std::uint64_t index) const {
        const auto offset_ns = static_cast<std::int64_t>(1e9 * static_cast<double>(index) / per_second);
        return std::chrono::steady_clock::time_point{std::chrono::nanoseconds{begin_ns + offset_ns}};
    }
};

/// The updates of one series that this node has seen.
class Tally {
public:
    using Arrival = std::pair<std::uint64_t, std::chrono::steady_clock::time_point>; ///< of a version

    explicit Tally(const Series& series = {})
        : series_(series), seen_(series.count), owners_pending_(std::min(series.owners, series.count)) {}

    /// Returns true once: when the last update of every owner has arrived.
    bool add(std::uint64_t version) {
        const std::uint64_t index = version - series_.first; // that of an earlier series wraps around
        if (index >= series_.count || seen_[index]) return false;

        seen_[index] = true;
        if (index % series_.stride == 0) arrivals_.emplace_back(version, std::chrono::steady_clock::now());
        return index + series_.owners >= series_.count && --owners_pending_ == 0;
    }

    const std::vector<Arrival>& arrivals() const { return arrivals_; }

    /// A hexadecimal number whose bit `i` says that update `i` was seen.
    std::string bitmap() const {
        std::string digits = "0x0";
        for (std::size_t digit = (seen_.size() + 3) / 4; digit-- > 0;) {
            unsigned value = 0;
            for (std::size_t bit = 0; bit < 4 && 4 * digit + bit < seen_.size(); ++bit)
                if (seen_[4 * digit + bit]) value |= 1U << bit;
            digits += "0123456789abcdef"[value];
        }
        return digits;
    }

private:
    Series series_;
    std::vector<bool> seen_;
    std::vector<Arrival> arrivals_;
    std::uint64_t owners_pending_;
};

} // namespace muster::bench

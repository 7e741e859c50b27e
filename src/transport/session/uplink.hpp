// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What the sessions of a node have in flight together (flow-control.md, Idle windows).
#include <atomic>
#include <cstddef>
#include <memory>
#include <utility>

namespace muster::transport {

/// Of one session, or the sum of several.
struct UplinkLoad {
    std::size_t bytes = 0;        ///< in flight
    std::size_t waking_bytes = 0; ///< those of them that are in idle windows
    std::size_t full_windows = 0;
};

/// The sum of all UplinkShares, on whichever loops they are. Thread-safe.
struct Uplink {
    std::atomic<std::size_t> bytes{0};
    std::atomic<std::size_t> waking_bytes{0};
    std::atomic<std::size_t> full_windows{0};
};

/// One session's part of the sum, which it gives back at its end. One thread at a time.
class UplinkShare {
public:
    explicit UplinkShare(std::shared_ptr<Uplink> uplink) noexcept : uplink_(std::move(uplink)) {}
    ~UplinkShare() { set({}); }
    UplinkShare(const UplinkShare&) = delete;
    UplinkShare& operator=(const UplinkShare&) = delete;

    void set(const UplinkLoad& own) noexcept {
        replace(uplink_->bytes, own_.bytes, own.bytes);
        replace(uplink_->waking_bytes, own_.waking_bytes, own.waking_bytes);
        replace(uplink_->full_windows, own_.full_windows, own.full_windows);
        own_ = own;
    }
    const UplinkLoad& own() const noexcept { return own_; }
    UplinkLoad of_others() const noexcept {
        return {uplink_->bytes.load(std::memory_order_relaxed) - own_.bytes,
                uplink_->waking_bytes.load(std::memory_order_relaxed) - own_.waking_bytes,
                uplink_->full_windows.load(std::memory_order_relaxed) - own_.full_windows};
    }

private:
    static void replace(std::atomic<std::size_t>& sum, std::size_t before, std::size_t after) noexcept {
        if (after != before) sum.fetch_add(after - before, std::memory_order_relaxed);
    }

    const std::shared_ptr<Uplink> uplink_;
    UplinkLoad own_;
};

} // namespace muster::transport

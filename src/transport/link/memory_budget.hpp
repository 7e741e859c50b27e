// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Memory that the peers of all links make this node keep (protocol.md §16).
#include <atomic>
#include <cstddef>

namespace muster::transport {

/// What one peer can make this node keep on each of its links has a limit, and so has the sum, of which those
/// who are no members nor seeds get half: they cannot keep members from theirs. Thread-safe.
class MemoryBudget {
public:
    explicit MemoryBudget(std::size_t bytes_max) noexcept : bytes_max_(bytes_max) {}

    /// Reserves `bytes`, or says that there is no room now.
    bool take(std::size_t bytes, bool acquainted) noexcept {
        const std::size_t limit = share(acquainted);
        std::size_t used = bytes_.load(std::memory_order_relaxed);
        while (bytes <= limit && used <= limit - bytes)
            if (bytes_.compare_exchange_weak(used, used + bytes, std::memory_order_relaxed)) return true;
        return false;
    }
    void give_back(std::size_t bytes) noexcept { bytes_.fetch_sub(bytes, std::memory_order_relaxed); }

    std::size_t bytes() const noexcept { return bytes_.load(std::memory_order_relaxed); }
    /// The most that is in use after a successful take().
    std::size_t share(bool acquainted) const noexcept { return acquainted ? bytes_max_ : bytes_max_ / 2; }

private:
    const std::size_t bytes_max_;
    std::atomic<std::size_t> bytes_{0};
};

} // namespace muster::transport

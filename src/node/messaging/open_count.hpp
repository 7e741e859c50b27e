// SPDX-License-Identifier: Apache-2.0
#pragma once
/// OpenCount: counts work that no mailbox is running, so that the end of a node can wait for it.
#include <atomic>
#include <cstdint>
#include <memory>

namespace muster {

/// Thread-safe.
class OpenCount {
    struct Close {
        void operator()(OpenCount* count) const noexcept { ++count->closed_; }
    };

public:
    /// Counts until it is destroyed. It must not outlive its OpenCount.
    using Entry = std::unique_ptr<OpenCount, Close>;

    Entry open() noexcept {
        ++opened_;
        return Entry{this};
    }
    /// If opened() equals an earlier value of closed(), nothing was open between the two calls.
    std::uint64_t opened() const noexcept { return opened_; }
    std::uint64_t closed() const noexcept { return closed_; }
    std::uint64_t still_open() const noexcept {
        const std::uint64_t before = closed();
        return opened() - before;
    }

private:
    std::atomic<std::uint64_t> opened_{0};
    std::atomic<std::uint64_t> closed_{0};
};

} // namespace muster

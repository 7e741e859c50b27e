// SPDX-License-Identifier: Apache-2.0
#pragma once
/// OpenCount: counts work that no mailbox is running, so that the end of a node can wait for it.
#include <array>
#include <atomic>
#include <cstddef>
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

/// Counts in two generations, so that one can wait for earlier work while more begins. Thread-safe.
class OpenGenerations {
public:
    OpenCount::Entry open() noexcept { return counts_[young_].open(); }
    /// If the old generation has ended, makes all that is open the old one. Says whether it did.
    bool advance() noexcept {
        const std::size_t old = 1 - young_;
        if (counts_[old].still_open() != 0) return false;
        young_ = old;
        return true;
    }
    std::uint64_t opened() const noexcept { return counts_[0].opened() + counts_[1].opened(); }
    std::uint64_t still_open() const noexcept { return counts_[0].still_open() + counts_[1].still_open(); }

private:
    std::array<OpenCount, 2> counts_;
    std::atomic<std::size_t> young_{0};
};

} // namespace muster

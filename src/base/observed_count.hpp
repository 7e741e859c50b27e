// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A count that one thread changes and any thread may read.
#include <atomic>

namespace muster {

/// A change costs no more than that of a plain number. Two threads must not change it at the same time.
template <class Number>
class ObservedCount {
public:
    Number get() const noexcept { return value_.load(std::memory_order_relaxed); }
    void set(Number value) noexcept { value_.store(value, std::memory_order_relaxed); }
    void add(Number amount) noexcept { set(get() + amount); }
    void subtract(Number amount) noexcept { set(get() - amount); }

private:
    std::atomic<Number> value_{0};
};

} // namespace muster

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A queue that allocates nothing in the steady state, unlike std::deque.
#include <algorithm>
#include <boost/circular_buffer.hpp>

namespace muster::transport {

/// Grows on demand; its user bounds it. Gives a large ring back once it is empty.
template <class T>
class Fifo : private boost::circular_buffer<T> {
    using Ring = boost::circular_buffer<T>;

public:
    using Ring::back;
    using Ring::clear;
    using Ring::empty;
    using Ring::front;
    using Ring::size;
    using Ring::operator[];

    T& push_back(T value) {
        if (Ring::full()) Ring::set_capacity(std::max(capacity_min, 2 * size()));
        Ring::push_back(std::move(value));
        return back();
    }
    void pop_front() noexcept {
        Ring::pop_front();
        if (empty() && Ring::capacity() > capacity_kept_max) Ring{}.swap(*this);
    }

private:
    static constexpr std::size_t capacity_min = 8;
    static constexpr std::size_t capacity_kept_max = 1024;
};

} // namespace muster::transport

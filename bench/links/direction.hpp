// SPDX-License-Identifier: Apache-2.0
#pragma once
/// One direction of an emulated link, without I/O: random loss, a tail-drop queue that drains at a fixed
/// rate, and a fixed delay. Packets stay in order. It holds at most the bytes of the queue's time and the
/// delay.
#include <algorithm>
#include <deque>
#include <random>
#include <span>

#include "commands.hpp"

namespace muster::bench::links {

struct Shape {
    long mbit_per_s;
    Clock::duration delay;
    Clock::duration queue_time_max;
};

struct PacketCounts {
    std::size_t delivered = 0;
    std::size_t lost = 0;
    std::size_t overflowed = 0;
    Clock::duration lateness{}; ///< by which the delivered packets have missed their time, in sum
};

class Direction {
public:
    Direction(Shape shape, PacketCounts& counts) : shape_(shape), counts_(counts) {}

    void set_loss(double share, unsigned seed) {
        is_lost_ = std::bernoulli_distribution{share};
        random_.seed(seed);
    }

    void accept(std::span<const char> packet, Clock::time_point now) {
        if (is_lost_(random_)) {
            ++counts_.lost;
        } else if (drained_at_ - now > shape_.queue_time_max) {
            ++counts_.overflowed;
        } else {
            const std::chrono::nanoseconds transmission{std::ssize(packet) * 8000 / shape_.mbit_per_s};
            drained_at_ = std::max(drained_at_, now) + transmission;
            packets_.push_back({drained_at_ + shape_.delay, {packet.begin(), packet.end()}});
        }
    }

    Clock::time_point next_due() const {
        return packets_.empty() ? Clock::time_point::max() : packets_.front().due;
    }

    /// Requires next_due() <= now.
    std::vector<char> take(Clock::time_point now) {
        Packet packet = std::move(packets_.front());
        packets_.pop_front();
        ++counts_.delivered;
        counts_.lateness += now - packet.due;
        return std::move(packet.bytes);
    }

private:
    struct Packet {
        Clock::time_point due;
        std::vector<char> bytes;
    };

    Shape shape_;
    PacketCounts& counts_;
    std::mt19937 random_;
    std::bernoulli_distribution is_lost_{0};
    Clock::time_point drained_at_;
    std::deque<Packet> packets_;
};

} // namespace muster::bench::links

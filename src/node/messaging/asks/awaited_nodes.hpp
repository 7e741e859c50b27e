// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The nodes for which asks with fail_if_suspected wait, and when each is due for a ping (protocol.md
/// §12.13).
///
/// A node is pinged at its second tick, so a quick reply costs nothing. The pauses then double, because a
/// long ask would otherwise cost 50 pings a second. Each further ask begins that series anew.
#include <bit>
#include <chrono>
#include <cstddef>
#include <map>
#include <muster/address.hpp>
#include <muster/time.hpp>
#include <utility>
#include <vector>

namespace muster {

/// It has an entry for each node with a waiting ask, and for those that had one since the last tick.
class AwaitedNodes {
public:
    static constexpr Duration tick_interval = std::chrono::milliseconds{10};
    /// After so many ticks the failure detector is as fast as a further ping.
    static constexpr unsigned ticks_max = 64;

    /// True if tick() has to be called soon.
    bool add(const Address& node) {
        Entry& entry = nodes_[node];
        if (entry.asks == 0 || entry.ticks > 1) entry.ticks = 0;
        ++entry.asks;
        if (next_tick_ != Instant::max()) return false;
        next_tick_ = Instant::min();
        return true;
    }
    void remove(const Address& node) noexcept {
        if (const auto entry = nodes_.find(node); entry != nodes_.end()) --entry->second.asks;
    }

    /// Returns the nodes to ping. Does nothing before next_tick().
    std::vector<Address> tick(Instant now) {
        std::vector<Address> due;
        if (now < next_tick_) return due;
        // The first call only begins the interval.
        if (std::exchange(next_tick_, now + tick_interval) == Instant::min()) return due;
        std::erase_if(nodes_, [](const auto& entry) { return entry.second.asks == 0; });
        bool goes_on = false;
        for (auto& [node, entry] : nodes_) {
            if (entry.ticks == ticks_max) continue;
            goes_on = true;
            ++entry.ticks;
            if (entry.ticks > 1 && std::has_single_bit(entry.ticks)) due.push_back(node);
        }
        if (!goes_on) next_tick_ = Instant::max();
        return due;
    }
    /// Instant::max() while no ping is to come.
    Instant next_tick() const noexcept { return next_tick_; }

private:
    struct Entry {
        std::size_t asks = 0;
        unsigned ticks = 0;
    };

    std::map<Address, Entry> nodes_;
    Instant next_tick_ = Instant::max();
};

} // namespace muster

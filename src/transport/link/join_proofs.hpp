// SPDX-License-Identifier: Apache-2.0
#pragma once
/// JoinProofs: the Joins that wait until their sender has echoed a nonce from its address.
///
/// A Join downs the member that has the joiner's address (protocol.md §5.6). Without connections, a delayed
/// Join of a dead process would therefore down its successor. An echo shows that the joiner still runs.
#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <muster/cluster/protocol/messages.hpp>
#include <muster/time.hpp>
#include <optional>
#include <utility>
#include <vector>

namespace muster::transport {

class JoinProofs {
public:
    /// Beyond this number the oldest Join is dropped. A joiner repeats its Join.
    static constexpr std::size_t joins_max = 1024;
    /// A later echo proves nothing, because an echo can be delayed as a Join can.
    static constexpr std::chrono::seconds echo_timeout{5};

    /// Returns the nonce to send: `fresh_nonce`, unless this incarnation waits already.
    std::int64_t hold(Join join, std::int64_t fresh_nonce, Instant now) {
        expire(now);
        if (const auto known = find(join.node); known != held_.end()) return known->nonce;
        if (held_.size() == joins_max) {
            held_.erase(held_.begin());
            ++dropped_;
        }
        held_.push_back({std::move(join), fresh_nonce, now + echo_timeout});
        return fresh_nonce;
    }

    /// The Join that this echo proves, if any. Other Joins from the same address are dropped.
    std::optional<Join> on_echo(const UniqueAddress& from, std::int64_t nonce, Instant now) {
        expire(now);
        const auto found = find(from);
        if (found == held_.end() || found->nonce != nonce) return std::nullopt;
        Join proven = std::move(found->join);
        held_.erase(found);
        dropped_ +=
            std::erase_if(held_, [&](const Held& one) { return one.join.node.address() == from.address(); });
        return proven;
    }

    /// The number of Joins that were dropped since the last call.
    std::size_t take_dropped() noexcept { return std::exchange(dropped_, 0); }

private:
    struct Held {
        Join join;
        std::int64_t nonce = 0;
        Instant until;
    };

    std::vector<Held>::iterator find(const UniqueAddress& node) {
        return std::ranges::find_if(held_, [&](const Held& one) { return one.join.node == node; });
    }
    void expire(Instant now) {
        dropped_ += std::erase_if(held_, [now](const Held& one) { return one.until <= now; });
    }

    std::vector<Held> held_; ///< the oldest first
    std::size_t dropped_ = 0;
};

} // namespace muster::transport

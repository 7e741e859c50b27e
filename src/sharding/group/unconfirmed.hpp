// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Unconfirmed: the messages that one node has sent to one shard, until the owner has handled them.
#include "envelope.hpp"
#include "sent_ask.hpp"
#include <functional>
#include <vector>

namespace muster::sharding {

/// Messages lie one behind the other in one block, and are sent from there. Not thread-safe.
class Unconfirmed {
public:
    using Visitor = std::function<void(const Tell&, const Envelope&, const std::shared_ptr<SentAsk>&)>;

    /// The first message gets the number after `sequence`.
    explicit Unconfirmed(std::uint64_t sequence) noexcept : confirmed_(sequence) {}

    /// Numbers the envelope. Returns its bytes, which are valid until the next call. Ignores `tell.payload`.
    std::span<const std::byte> add(const Tell& tell, Envelope& envelope, const std::shared_ptr<SentAsk>& ask);
    /// Undoes the add() just before.
    void take_back() noexcept;
    /// Forgets the messages up to this number, which is at most last().
    void confirm(std::uint64_t sequence);
    /// In order. The Tell has no payload, and the ask is null for a tell. Skips asks that have ended.
    void for_each(const Visitor& visit) const;

    std::size_t size() const noexcept { return size_; }
    std::size_t bytes() const noexcept { return records_.size() - begin_; }
    std::uint64_t confirmed() const noexcept { return confirmed_; }
    std::uint64_t last() const noexcept { return confirmed_ + size_; }

private:
    /// The manifest, the sender path, the trace context and the envelope follow it.
    struct Header {
        std::size_t bytes() const noexcept { return sizeof(Header) + manifest + sender + trace + envelope; }
        std::uint32_t manifest = 0;
        std::uint32_t sender = 0;
        std::uint32_t envelope = 0;
        std::uint16_t trace = 0;
        std::uint16_t has_sender = 0;
    };
    Header header_at(std::size_t offset) const noexcept;

    std::string records_;
    std::size_t begin_ = 0;
    std::size_t last_begin_ = 0;
    std::size_t size_ = 0;
    std::uint64_t confirmed_;
    /// By number. The node keeps a pending ask; one that is over must not stay in its caller's allocator.
    std::vector<std::pair<std::uint64_t, std::weak_ptr<SentAsk>>> asks_;
};

} // namespace muster::sharding

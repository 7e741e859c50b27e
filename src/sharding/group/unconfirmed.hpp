// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Unconfirmed: the messages that one node has sent to one shard, until the owner has handled them.
///
/// This is the Router's *window*. Each message is a *record*, and their numbers run without a gap from
/// confirmed() + 1 to last().
#include "envelope.hpp"
#include <muster/wire/tell.hpp>

namespace muster::sharding {

/// Their records lie one behind the other in one block, and are sent from there. Not thread-safe.
class Unconfirmed {
public:
    /// Valid until the next change.
    using Records = std::span<const std::byte>;

    /// The first message gets the number after `sequence`.
    explicit Unconfirmed(std::uint64_t sequence) noexcept : confirmed_(sequence) {}

    /// Numbers the envelope. Returns its bytes, which are valid until the next call. Ignores `tell.payload`.
    /// `tell.ask` is empty, or belongs to the sender path.
    std::span<const std::byte> add(const Tell& tell, Envelope& envelope);
    /// What add() adds to bytes().
    static std::size_t bytes_of(const Tell& tell, const Envelope& envelope) noexcept {
        return sizeof(Header) + tell.manifest.size() + tell.sender_path.value_or("").size() +
               tell.trace_context.size() + envelope.bytes();
    }
    /// Undoes the add() just before.
    void take_back() noexcept;
    /// Forgets the messages up to this number, which is at most last().
    void confirm(std::uint64_t sequence) noexcept;
    /// Frees the block if it is empty, and larger than `bytes`.
    void trim(std::size_t bytes) noexcept {
        if (size_ == 0 && block_.size() > bytes) block_ = {};
    }

    Records records() const noexcept { return block_.bytes().subspan(begin_, bytes()); }
    Records oldest() const noexcept { return records().first(header_of(records()).bytes()); }
    static Instant sent_at(Records records) noexcept { return header_of(records).sent_at; }
    /// Removes the first of `records`. The payload of the result is its envelope.
    static Tell pop(Records& records) noexcept;

    std::size_t size() const noexcept { return size_; }
    std::size_t bytes() const noexcept { return end_ - begin_; }
    std::uint64_t confirmed() const noexcept { return confirmed_; }
    std::uint64_t last() const noexcept { return confirmed_ + size_; }

private:
    /// The manifest, the sender path, the trace context and the envelope follow it.
    struct Header {
        std::size_t bytes() const noexcept { return sizeof(Header) + manifest + sender + trace + envelope; }
        std::uint64_t ask = 0;
        Instant sent_at{};
        std::uint32_t manifest = 0;
        std::uint32_t sender = 0;
        std::uint32_t envelope = 0;
        std::uint16_t digits_at = 0; ///< of `ask`, in the sender path
        std::uint8_t trace = 0;
        bool has_sender = false;
    };
    static Header header_of(Records records) noexcept {
        Header header;
        std::memcpy(&header, records.data(), sizeof header);
        return header;
    }
    void make_room(std::size_t needed);

    Slice block_;
    std::size_t begin_ = 0;
    std::size_t last_begin_ = 0;
    std::size_t end_ = 0;
    std::size_t size_ = 0;
    std::uint64_t confirmed_;
};

} // namespace muster::sharding

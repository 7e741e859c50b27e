// SPDX-License-Identifier: Apache-2.0
#include "undelivered_bytes.hpp"

#include <algorithm>
#include <cstring>

namespace muster::transport {
namespace {

constexpr std::size_t inbox_block_bytes = 16 * 1024;
/// Smaller slices are merged when they queue up, which bounds the number of slices.
constexpr std::size_t inbox_slice_bytes_min = 256;
constexpr std::size_t inbox_small_slices_max = 64;

} // namespace

void UndeliveredBytes::push(Slice bytes) {
    const std::size_t size = bytes.size();
    if (size == 0) return;
    Buffer* const owner = bytes.owner();
    const std::size_t pins = !owner || (!empty() && slices_.back().owner() == owner) ? 0 : owner->size();
    const bool is_fragment = size < inbox_slice_bytes_min && slices_.size() >= inbox_small_slices_max;
    if (!owner || is_fragment || pinned_ + pins > 2 * (queued_ + size) + pinned_bytes_free) {
        copy(bytes.bytes());
    } else {
        slices_.push_back(std::move(bytes));
        pinned_ += pins;
        owns_last_ = false;
    }
    queued_ += size;
    position_.received += size;
    sender_blocked_ = false;
}

void UndeliveredBytes::copy(std::span<const std::byte> bytes) {
    if (empty() || !owns_last_ || slices_.back().owner()->size() - slices_.back().size() < bytes.size()) {
        Buffer* const block = Buffer::allocate(std::max(bytes.size(), inbox_block_bytes));
        slices_.push_back(Slice::adopt(block, {block->data(), 0}));
        pinned_ += block->size();
        owns_last_ = true;
    }
    Slice& last = slices_.back();
    std::memcpy(last.owner()->data() + last.size(), bytes.data(), bytes.size());
    last.view({last.data(), last.size() + bytes.size()});
}

void UndeliveredBytes::complete(const wire::Segment& segment) noexcept {
    sender_blocked_ = segment.blocked;
    if (segment.ack_now) ack_now_ = ack_when_drained_ = true;
}

Slice UndeliveredBytes::pop() noexcept {
    Slice first = std::move(slices_.front());
    slices_.pop_front();
    queued_ -= first.size();
    if (empty() || slices_.front().owner() != first.owner()) pinned_ -= first.owner()->size();
    return first;
}

void UndeliveredBytes::consumed(std::size_t unread, std::uint64_t tells) noexcept {
    processed_ = std::max(processed_, position_.received - queued_ - unread);
    if (awaits_detour()) [[unlikely]]
        unconfirmed_.back() = {unconfirmed_.back().detoured, processed_, tells};
    else
        set_confirmed(processed_, tells);
}

void UndeliveredBytes::consumed_after(std::uint64_t detoured, std::size_t unread, std::uint64_t tells) {
    unconfirmed_.push_back({.detoured = detoured});
    consumed(unread, tells);
}

void UndeliveredBytes::confirm(std::uint64_t detoured) noexcept {
    for (; awaits_detour() && unconfirmed_.front().detoured <= detoured; unconfirmed_.pop_front()) {
        set_confirmed(unconfirmed_.front().bytes, unconfirmed_.front().tells);
        // The sender may be waiting for room in its queue.
        if (position_.consumed - acked_.consumed >= ack_step()) ack_now_ = true;
    }
}

void UndeliveredBytes::set_confirmed(std::uint64_t bytes, std::uint64_t tells) noexcept {
    position_.consumed = bytes;
    position_.tells = tells;
    if (bytes == position_.received && std::exchange(ack_when_drained_, false)) ack_now_ = true;
}

void UndeliveredBytes::grant(std::size_t window_max) noexcept {
    // The handlers are idle while the sender waits for credit, so the window is the bottleneck.
    if (backlog() == 0 && std::exchange(sender_blocked_, false)) window_ *= 2;
    // Several segments of one round trip may report that. The window must not outgrow what the handlers took.
    window_ = std::min<std::uint64_t>(window_, processed_ + 3 * window_initial);
    window_ = std::max(std::min(window_, window_max), window_initial);
    position_.limit = std::max(position_.limit, processed_ + window_);
}

wire::LanePosition UndeliveredBytes::acknowledge() noexcept {
    ack_now_ = false;
    return acked_ = position_;
}

} // namespace muster::transport

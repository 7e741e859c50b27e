// SPDX-License-Identifier: Apache-2.0
#include <muster/wire/payload_sink.hpp>

#include "payload_margins.hpp"
#include <algorithm>
#include <array>
#include <bit>
#include <memory>
#include <new>
#include <utility>

namespace muster::wire {
namespace {

constexpr std::size_t payload_capacity_min = 2 * PayloadSink::shared_bytes_min;
/// Free memory that each pool keeps. More goes back to the heap.
constexpr std::size_t payload_pool_bytes_max = std::size_t{4} << 20;

constexpr std::size_t payload_pool_index(std::size_t capacity) noexcept {
    return static_cast<std::size_t>(std::countr_zero(capacity / payload_capacity_min));
}

/// A power of two, so that a payload of shared_bytes_min or more fills at least half of it.
std::size_t payload_capacity(std::size_t bytes) noexcept {
    return std::bit_ceil(std::max(bytes, payload_capacity_min));
}

/// The part of a block between its margins. The object lies at the start of that block.
class PayloadBuffer final : public Buffer {
public:
    static constexpr std::size_t object_bytes = 64;
    static constexpr std::size_t overhead_bytes = object_bytes + 2 * payload_margin_bytes;

    /// Takes over the caller's reference on `block`.
    static Buffer* create_in(Buffer* block) noexcept { return new (block->data()) PayloadBuffer(block); }
    Buffer* block() const noexcept { return block_; }

private:
    explicit PayloadBuffer(Buffer* block) noexcept
        : Buffer(block->data() + object_bytes + payload_margin_bytes, block->size() - overhead_bytes),
          block_(block) {}
    ~PayloadBuffer() = default;
    void recycle() noexcept override {
        Buffer* const held = block_;
        this->~PayloadBuffer();
        held->release();
    }

    Buffer* const block_;
};
static_assert(sizeof(PayloadBuffer) <= PayloadBuffer::object_bytes);

Buffer* take_payload_block(std::size_t capacity) {
    using Pools =
        std::array<std::shared_ptr<ChunkPool>, payload_pool_index(PayloadSink::pooled_bytes_max) + 1>;
    // Never destroyed: threads may still send while the process exits.
    static const Pools& pools = *[] {
        auto made = std::make_unique<Pools>();
        for (std::size_t size = payload_capacity_min; size <= PayloadSink::pooled_bytes_max; size *= 2)
            (*made)[payload_pool_index(size)] =
                ChunkPool::create(size + PayloadBuffer::overhead_bytes, payload_pool_bytes_max / size);
        return made.release();
    }();
    if (capacity > PayloadSink::pooled_bytes_max)
        return Buffer::allocate(capacity + PayloadBuffer::overhead_bytes);
    return pools[payload_pool_index(capacity)]->take();
}

} // namespace

Buffer* block_around(Buffer& buffer) noexcept { return static_cast<PayloadBuffer&>(buffer).block(); }

PayloadSink::~PayloadSink() {
    if (buffer_ != nullptr) buffer_->release();
}

void PayloadSink::grow(std::size_t need) {
    const std::size_t capacity = std::max(payload_capacity(size() + need), next_capacity_);
    move_to(capacity);
    if (capacity > payload_capacity_min) next_capacity_ = capacity;
}

void PayloadSink::move_to(std::size_t capacity) {
    Buffer* const fresh = PayloadBuffer::create_in(take_payload_block(capacity));
    std::byte* const end = put_bytes(fresh->data(), std::span<const std::byte>{begin(), size()});
    if (buffer_ != nullptr) buffer_->release();
    buffer_ = fresh;
    window_ = {end, fresh->data() + fresh->size()};
}

Slice PayloadSink::finish_large() {
    const std::size_t bytes = size();
    const std::size_t capacity = payload_capacity(bytes);
    // Queues are limited by payload bytes, so a payload must not hold a much larger buffer.
    if (buffer_ != nullptr && buffer_->size() > capacity) move_to(capacity);
    if (bytes < shared_bytes_min) {
        next_capacity_ = 0;
        return finish();
    }
    next_capacity_ = capacity;
    const std::span<const std::byte> payload{begin(), bytes};
    window_ = {};
    return Slice::adopt(std::exchange(buffer_, nullptr), payload);
}

} // namespace muster::wire

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// PayloadSink: encodes a value straight into a recycled buffer that the transport sends.
#include <cstddef>
#include <muster/buffer.hpp>
#include <muster/wire/bytes.hpp>
#include <span>

namespace muster::wire {

/// A Sink for one payload at a time. Its buffers come from pools that all threads share, and return there
/// when the peer has confirmed the tell. One thread at a time.
class PayloadSink final : public Sink {
public:
    /// A smaller payload is not shared: the transport packs it with others, which costs less than a buffer
    /// and a reference per tell.
    static constexpr std::size_t shared_bytes_min = std::size_t{32} << 10;
    /// A larger payload gets its buffer from the heap.
    static constexpr std::size_t pooled_bytes_max = std::size_t{1} << 20;

    PayloadSink() = default;
    PayloadSink(const PayloadSink&) = delete;
    PayloadSink& operator=(const PayloadSink&) = delete;
    ~PayloadSink() override;

    std::size_t size() const noexcept override { return static_cast<std::size_t>(window_.begin - begin()); }
    void truncate(std::size_t size) noexcept override { window_.begin = begin() + size; }

    /// Adds `bytes` bytes for the caller to fill. They stay in place until the next write.
    std::span<std::byte> append(std::size_t bytes) {
        std::byte* const first = more(window_.begin, bytes).begin;
        commit(first + bytes);
        return {first, bytes};
    }

    /// Ends the payload; the sink is empty afterwards. The result owns its buffer and fills at least half of
    /// it, or else is smaller than shared_bytes_min and borrows the sink's memory until the next write.
    Slice finish() {
        const std::size_t bytes = size();
        if (bytes >= shared_bytes_min || next_capacity_ != 0) return finish_large();
        window_.begin = begin();
        return Slice{{begin(), bytes}};
    }

private:
    void grow(std::size_t need) override;
    Slice finish_large();
    void move_to(std::size_t capacity);
    std::byte* begin() const noexcept { return buffer_ != nullptr ? buffer_->data() : nullptr; }

    Buffer* buffer_ = nullptr;
    /// Not 0 while payloads are large. The next one is expected to be as large, so that it is not moved.
    std::size_t next_capacity_ = 0;
};

} // namespace muster::wire

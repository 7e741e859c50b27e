// SPDX-License-Identifier: Apache-2.0
#pragma once
/// An interned text, stored beside its table entry so that a look-up touches one cache line.
#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

namespace muster::transport {

/// Up to 65 535 bytes, of which `InlineBytes` need no allocation. Takes InlineBytes + 2 bytes.
template <std::size_t InlineBytes>
class SmallText {
public:
    SmallText() noexcept = default;
    ~SmallText() { release(); }
    SmallText(const SmallText&) = delete;
    SmallText& operator=(const SmallText&) = delete;

    /// Reuses the heap block for a text of similar length. Changes nothing if it throws.
    void assign(std::string_view text) {
        if (heap_bytes(text.size()) != heap_bytes(size_)) {
            char* const block = text.size() > InlineBytes ? new char[heap_bytes(text.size())] : nullptr;
            release();
            std::memcpy(bytes_.data(), &block, sizeof block);
        }
        size_ = static_cast<std::uint16_t>(text.size());
        std::ranges::copy(text, size_ > InlineBytes ? heap() : bytes_.data());
    }
    std::string_view view() const noexcept { return {size_ > InlineBytes ? heap() : bytes_.data(), size_}; }
    std::size_t size() const noexcept { return size_; }

private:
    static_assert(InlineBytes >= sizeof(char*) && InlineBytes % 2 == 0);
    static constexpr std::size_t heap_step = 32;

    static std::size_t heap_bytes(std::size_t size) noexcept {
        return size > InlineBytes ? (size + heap_step - 1) / heap_step * heap_step : 0;
    }
    char* heap() const noexcept {
        char* block = nullptr;
        std::memcpy(&block, bytes_.data(), sizeof block);
        return block;
    }
    void release() noexcept {
        if (size_ > InlineBytes) delete[] heap();
    }

    std::uint16_t size_ = 0;
    std::array<char, InlineBytes> bytes_{}; ///< the text, or a pointer to it
};

} // namespace muster::transport

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Parses frames in place, without allocation or exceptions.
#include <cstring>
#include <muster/wire/frame.hpp>

namespace muster::wire {

/// Reads fields off a body; every function answers false at the first byte that is wrong.
class FieldCursor {
public:
    explicit FieldCursor(std::span<const std::byte> body) noexcept
        : cursor_(body.data()), end_(body.data() + body.size()) {}

    bool at_end() const noexcept { return cursor_ == end_; }
    const std::byte* cursor() const noexcept { return cursor_; }
    bool u64(std::uint64_t& value) noexcept {
        if (cursor_ == end_) return false;
        const auto first = std::to_integer<std::uint8_t>(*cursor_++);
        value = first;
        return first <= 250 || wide(first, value);
    }
    bool u32(std::uint32_t& value) noexcept {
        std::uint64_t wider = 0;
        // Marked as u64: refused whatever the value, as bincode does.
        if (cursor_ == end_ || *cursor_ == std::byte{253} || !u64(wider)) return false;
        value = static_cast<std::uint32_t>(wider);
        return true;
    }
    bool bytes(std::span<const std::byte>& out) noexcept {
        std::uint64_t size = 0;
        if (!u64(size) || size > static_cast<std::uint64_t>(end_ - cursor_)) return false;
        out = {cursor_, static_cast<std::size_t>(size)};
        cursor_ += size;
        return true;
    }
    bool text(std::string_view& out) noexcept {
        std::span<const std::byte> raw;
        if (!bytes(raw)) return false;
        out = {reinterpret_cast<const char*>(raw.data()), raw.size()};
        return is_utf8(out);
    }
    bool option(bool& present) noexcept {
        if (cursor_ == end_ || *cursor_ > std::byte{1}) return false;
        present = *cursor_++ == std::byte{1};
        return true;
    }
    bool kind(FrameKind expected) noexcept {
        std::uint32_t index = 0;
        return u32(index) && index == static_cast<std::uint32_t>(expected);
    }

private:
    bool wide(std::uint8_t marker, std::uint64_t& value) noexcept {
        if (marker > 253) return false;
        const std::size_t size = std::size_t{1} << (marker - 250U);
        if (static_cast<std::size_t>(end_ - cursor_) < size) return false;
        value = 0;
        std::memcpy(&value, cursor_, size);
        cursor_ += size;
        return true;
    }

    const std::byte* cursor_;
    const std::byte* end_;
};

} // namespace muster::wire

// SPDX-License-Identifier: Apache-2.0
#include "asks_in_frames.hpp"

#include "wire/ask_path.hpp"
#include <algorithm>
#include <array>
#include <muster/wire/frame.hpp>

namespace muster::transport {
namespace {

/// Reads pieces as one stream of bytes.
class PieceCursor {
public:
    explicit PieceCursor(std::span<const Slice> pieces) noexcept : pieces_(pieces) {}

    void skip(std::size_t bytes) noexcept { offset_ += bytes; }
    /// False at the end of the stream.
    bool read(std::span<std::byte> out) noexcept {
        while (!out.empty() && !pieces_.empty()) {
            const std::span<const std::byte> piece = pieces_.front().bytes();
            if (offset_ >= piece.size()) {
                offset_ -= piece.size();
                pieces_ = pieces_.subspan(1);
                continue;
            }
            const std::size_t count = std::min(out.size(), piece.size() - offset_);
            std::ranges::copy(piece.subspan(offset_, count), out.begin());
            offset_ += count;
            out = out.subspan(count);
        }
        return out.empty();
    }

private:
    std::span<const Slice> pieces_;
    std::size_t offset_ = 0; ///< from the beginning of the first piece
};

/// Such a frame ends with the text of its sender, or with a zero byte if it has none.
bool ends_with_sender(std::byte kind) noexcept {
    return kind == static_cast<std::byte>(wire::FrameKind::RemoteTell) ||
           kind == static_cast<std::byte>(wire::FrameKind::TracedTell);
}

} // namespace

std::vector<std::uint64_t> asks_in_frames(std::span<const Slice> frames) {
    std::vector<std::uint64_t> numbers;
    std::array<std::byte, wire::frame_header_bytes + 1> length_and_kind{};
    std::array<char, wire::ask_path_front.size() + wire::ask_digits_max> end{};
    for (PieceCursor cursor{frames}; cursor.read(length_and_kind);) {
        const std::size_t field_bytes = wire::get_frame_length(length_and_kind.data()) - 1;
        const std::size_t end_bytes =
            ends_with_sender(length_and_kind.back()) ? std::min(field_bytes, end.size()) : 0;
        cursor.skip(field_bytes - end_bytes);
        if (!cursor.read(std::as_writable_bytes(std::span{end}.first(end_bytes)))) break;
        if (const auto ask = wire::split_ask_path({end.data(), end_bytes})) numbers.push_back(ask->number);
    }
    return numbers;
}

} // namespace muster::transport

// SPDX-License-Identifier: Apache-2.0
#include "deadline_filter.hpp"

#include "wire/deadline_frame.hpp"
#include <array>

namespace muster::transport {
namespace {

/// A position in a sequence of slices.
class SliceCursor {
public:
    explicit SliceCursor(std::span<const Slice> parts) noexcept : parts_(parts) {}

    /// Moves on by `bytes`, and calls `use(slice, offset, count)` for each range. False if fewer are left.
    template <class Use>
    bool advance(std::size_t bytes, Use use) {
        while (bytes != 0 && !parts_.empty()) {
            const std::size_t count = std::min(bytes, parts_.front().size() - offset_);
            use(parts_.front(), offset_, count);
            bytes -= count;
            offset_ += count;
            if (offset_ != parts_.front().size()) continue;
            parts_ = parts_.subspan(1);
            offset_ = 0;
        }
        return bytes == 0;
    }
    void skip(std::size_t bytes) {
        advance(bytes, [](const Slice&, std::size_t, std::size_t) {});
    }
    bool read(std::span<std::byte> out) {
        return advance(out.size(), [&out](const Slice& part, std::size_t offset, std::size_t count) {
            std::ranges::copy(part.bytes().subspan(offset, count), out.begin());
            out = out.subspan(count);
        });
    }
    void share(std::size_t bytes, std::vector<Slice>& out) {
        advance(bytes, [&out](const Slice& part, std::size_t offset, std::size_t count) {
            out.push_back(part.sub(offset, count));
        });
    }

private:
    std::span<const Slice> parts_;
    std::size_t offset_ = 0;
};

} // namespace

void remove_deadlines(std::vector<Slice>& parts) {
    std::vector<Slice> kept;
    SliceCursor next{parts};
    SliceCursor run = next; // the frames since the last deadline
    std::size_t run_bytes = 0;
    bool has_found = false;

    for (std::array<std::byte, wire::frame_header_bytes + 1> head{}; next.read(head);) {
        const std::size_t body_bytes = wire::get_frame_length(head.data());
        next.skip(body_bytes - 1);
        if (head.back() != wire::deadline_number) {
            run_bytes += wire::frame_header_bytes + body_bytes;
            continue;
        }
        run.share(std::exchange(run_bytes, 0), kept);
        run = next;
        has_found = true;
    }
    if (!has_found) return;

    run.share(run_bytes, kept);
    parts = std::move(kept);
}

} // namespace muster::transport

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The parts of one gathered send.
#include "base/ensure.hpp"
#include "wire/session_frames.hpp"
#include <muster/buffer.hpp>
#include <vector>

namespace muster::transport {

/// Must stay where it is until the send has completed, since session frames are encoded into it.
class SendBatch {
public:
    SendBatch() = default;
    SendBatch(const SendBatch&) = delete;
    SendBatch& operator=(const SendBatch&) = delete;

    void clear() noexcept {
        parts_.clear();
        bytes_ = scratch_used_ = 0;
    }
    void add(Slice part) {
        if (part.empty()) return;
        bytes_ += part.size();
        parts_.push_back(std::move(part));
    }
    /// Leaves `parts` empty.
    void add_all(std::vector<Slice>& parts) {
        for (Slice& part : parts) add(std::move(part));
        parts.clear();
    }
    void add_frame(const wire::SessionFrame& frame) {
        MUSTER_ENSURE(scratch_.size() - scratch_used_ >= wire::session_frame_bytes_max,
                      "a send has few session frames");
        std::byte* const begin = scratch_.data() + scratch_used_;
        const std::span<const std::byte> encoded{begin, wire::write_session_frame(begin, frame)};
        scratch_used_ += encoded.size();
        add(Slice{encoded});
    }

    /// Removes what a short write has sent from parts(). bytes() still counts it.
    void skip(std::size_t sent) {
        auto first = parts_.begin();
        for (; first != parts_.end() && sent >= first->size(); ++first) sent -= first->size();
        if (first != parts_.end()) first->remove_prefix(sent);
        parts_.erase(parts_.begin(), first);
    }

    bool empty() const noexcept { return parts_.empty(); }
    std::span<const Slice> parts() const noexcept { return parts_; }
    std::size_t bytes() const noexcept { return bytes_; }

private:
    std::vector<Slice> parts_;
    std::size_t bytes_ = 0;
    /// Fits a SessionTicket, a Resume, a Resumed, a ClockSample, and an Ack and a Segment per lane.
    std::array<std::byte, 4 * wire::session_frame_bytes_max> scratch_{};
    std::size_t scratch_used_ = 0;
};

} // namespace muster::transport

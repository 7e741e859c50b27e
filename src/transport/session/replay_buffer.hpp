// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The bytes of a lane that may have to be sent again, or whose tells are unconfirmed.
#include "fifo.hpp"
#include <algorithm>
#include <cstdint>
#include <muster/buffer.hpp>
#include <vector>

namespace muster::transport {

/// Shares the buffers of the outbox, whose byte limit bounds it. Positions count from the start of the
/// session.
class ReplayBuffer {
public:
    std::uint64_t released() const noexcept { return begin_; }
    std::uint64_t sent() const noexcept { return sent_; }
    std::uint64_t end() const noexcept { return end_; }
    std::size_t unsent() const noexcept { return end_ - sent_; }
    /// From released() to end().
    std::vector<Slice> slices() const {
        std::vector<Slice> all;
        all.reserve(slices_.size());
        for (std::size_t i = 0; i < slices_.size(); ++i) all.push_back(slices_[i]);
        return all;
    }

    void append(Slice bytes) {
        if (bytes.empty()) return;
        slices_.push_back(std::move(bytes));
        end_ += slices_.back().size();
    }
    /// Appends the next `count` unsent bytes to `out`.
    void read(std::size_t count, std::vector<Slice>& out) {
        while (count != 0) {
            const Slice& slice = slices_[next_];
            const std::size_t part = std::min(count, slice.size() - offset_);
            out.push_back(slice.sub(offset_, part));
            count -= part;
            sent_ += part;
            offset_ += part;
            if (offset_ < slice.size()) continue;
            ++next_;
            offset_ = 0;
        }
    }
    /// Frees what lies before `position`, which is at most sent().
    void release(std::uint64_t position) noexcept {
        for (; next_ != 0 && begin_ + slices_.front().size() <= position; --next_) {
            begin_ += slices_.front().size();
            slices_.pop_front();
        }
    }
    /// Makes `position` the next byte to send. It is at most sent(), and was not released.
    void rewind(std::uint64_t position) noexcept {
        sent_ = position;
        offset_ = position - begin_;
        for (next_ = 0; next_ < slices_.size() && offset_ >= slices_[next_].size(); ++next_)
            offset_ -= slices_[next_].size();
    }

private:
    Fifo<Slice> slices_;
    std::uint64_t begin_ = 0;
    std::uint64_t sent_ = 0;
    std::uint64_t end_ = 0;
    // Where sent_ lies.
    std::size_t next_ = 0;
    std::size_t offset_ = 0;
};

} // namespace muster::transport

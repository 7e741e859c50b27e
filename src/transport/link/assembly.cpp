// SPDX-License-Identifier: Apache-2.0
#include "assembly.hpp"

#include <algorithm>
#include <cstring>
#include <utility>

namespace muster::transport {

Assembly::Outcome Assembly::refuse(std::string_view why) noexcept {
    wrong_ = why;
    return Outcome::Wrong;
}

Assembly::Outcome Assembly::add(const wire::TellPartView& part, bool acquainted, Instant now) {
    if (part.bytes.empty()) return refuse("a fragment is empty");
    if (!is_under_way()) {
        if (const Outcome begun = begin(part, acquainted, now); begun != Outcome::More) return begun;
    } else {
        if (part.tell != number_)
            return refuse("a fragment belongs to a different tell than the one being reassembled");
        if (part.total_bytes != total_)
            return refuse("a fragment's total size differs from that of the first fragment");
        if (part.offset != came_) return refuse("a fragment does not begin where the previous one ended");
    }
    came_ += part.bytes.size();
    last_fragment_at_ = now;
    const std::uint64_t step = std::min(total_ / progress_parts, is_on_probation_ ? probation_bytes : total_);
    if (part.offset == 0 || came_ - progress_mark_ >= step) {
        progressed_at_ = now;
        progress_mark_ = came_;
        is_on_probation_ = false;
    }
    if (block_)
        put(part.bytes);
    else
        early_.push_back(Slice::copy_of(part.bytes));
    // Complete before there was room: what comes next may not overtake it, and it takes no more than it has.
    if (!block_ && came_ == total_) {
        block_ = Buffer::allocate(total_);
        put_early();
    }
    return outcome();
}

Assembly::Outcome Assembly::begin(const wire::TellPartView& part, bool acquainted, Instant now) {
    if (part.tell != number_ + 1) return refuse("a fragmented tell is out of sequence");
    if (part.offset != 0) return refuse("the first fragment of a tell is missing");
    if (part.total_bytes > tell_bytes_max_) return refuse("a tell exceeds this node's tell_bytes_max");
    number_ = part.tell;
    total_ = part.total_bytes;
    came_ = filled_ = looked_at_ = 0;
    since_ = now;
    return make_block(acquainted) || acquainted ? Outcome::More : Outcome::NoRoom;
}

bool Assembly::make_block(bool acquainted) {
    if (!budget_.take(total_, acquainted)) return false;
    give_back();
    reserved_ = total_;
    if (block_) return true; // it was set aside, and counts as stalled until it shows progress
    block_ = take_block(acquainted);
    progressed_at_.reset();
    is_on_probation_ = came_ != 0;
    return true;
}

/// total_ is reserved. A larger block is used only if the budget has room for all of it.
Buffer* Assembly::take_block(bool acquainted) {
    if (pool_ == nullptr) return Buffer::allocate(total_);
    Buffer* const block = pool_->take(total_);
    if (budget_.take(block->size() - total_, acquainted)) {
        reserved_ = block->size();
        return block;
    }
    block->release();
    return Buffer::allocate(total_);
}

void Assembly::give_back() noexcept {
    (aside_ ? *aside_ : budget_).give_back(std::exchange(reserved_, 0));
    aside_ = nullptr;
}

bool Assembly::set_aside_if_stalled(MemoryBudget& aside, Instant now) noexcept {
    if (!is_under_way() || waits_for_room()) return false;
    if (!progressed_at_) progressed_at_ = now;
    if (now - *progressed_at_ < (is_on_probation_ ? probation_time : stall_time)) return false;
    const std::size_t charged = std::max(filled_, total_ / progress_parts);
    const bool is_silent = now - last_fragment_at_ >= stall_time;
    if (!aside.take(charged, is_silent)) return false;
    give_back();
    discard_unused_pages(*block_, filled_);
    aside_ = &aside;
    gives_way_until_ = now + give_way_time;
    reserved_ = charged;
    return true;
}

void Assembly::put(std::span<const std::byte> bytes) noexcept {
    std::memcpy(block_->data() + filled_, bytes.data(), bytes.size());
    filled_ += bytes.size();
}

Assembly::Outcome Assembly::settle(bool acquainted) {
    if (!waits_for_room() || !make_block(acquainted)) return Outcome::More;
    put_early();
    return outcome();
}

void Assembly::put_early() noexcept {
    for (const Slice& part : early_) put(part.bytes());
    std::vector<Slice>{}.swap(early_);
}

Slice Assembly::take() noexcept {
    Buffer* const block = std::exchange(block_, nullptr);
    give_back();
    return Slice::adopt(block, {block->data(), std::exchange(total_, 0)});
}

bool Assembly::forget() noexcept {
    const bool any = is_under_way();
    if (block_) std::exchange(block_, nullptr)->release();
    give_back();
    total_ = 0;
    std::vector<Slice>{}.swap(early_);
    return any;
}

bool Assembly::is_late(Instant now, Duration timeout, bool excused) noexcept {
    if (!is_under_way()) return false;
    if (excused || waits_for_room() || came_ - looked_at_ >= bytes_per_timeout) {
        since_ = now;
        looked_at_ = came_;
    }
    return now - since_ >= timeout;
}

} // namespace muster::transport

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Counts the memory of received tells that is kept, so that a slow consumer cannot pin the receive buffers.
/// Peers get no more credit while muster's own queues hold too much (architecture.md, Associations).
#include <atomic>
#include <cstddef>
#include <memory>
#include <muster/buffer.hpp>
#include <utility>

namespace muster::transport {

/// Bytes kept by sinks over one transport. Thread-safe.
class RetainedBytes {
public:
    /// `total`, if any, counts the same bytes among others.
    explicit RetainedBytes(std::size_t bytes_max, std::shared_ptr<RetainedBytes> total = nullptr) noexcept
        : bytes_max_(bytes_max), total_(std::move(total)) {}
    /// Whether it is the account of a lane, whose credit depends on it.
    bool limits_credit() const noexcept { return total_ != nullptr; }
    bool exhausted() const noexcept { return bytes() >= bytes_max_; }
    /// Whether peers may tell more. Strangers get only half, so that they cannot take the members' room.
    bool has_room(bool acquainted) const noexcept {
        return bytes() <= (acquainted ? bytes_max_ : bytes_max_ / 2);
    }
    /// Queues borrow only a quarter of the limit, so what they borrow costs no peer its credit.
    bool has_room_for_queues(std::size_t more = 0) const noexcept { return bytes() + more < bytes_max_ / 4; }
    void add(std::size_t n) noexcept {
        bytes_.fetch_add(n, std::memory_order_relaxed);
        if (total_) total_->add(n);
    }
    void remove(std::size_t n) noexcept {
        bytes_.fetch_sub(n, std::memory_order_release);
        if (total_) total_->remove(n);
    }
    std::size_t bytes() const noexcept { return bytes_.load(std::memory_order_relaxed); }
    /// Of a total: what this count no longer includes is gone from its parts too, if they are read later.
    std::size_t bytes_before_parts() const noexcept { return bytes_.load(std::memory_order_acquire); }

private:
    const std::size_t bytes_max_;
    const std::shared_ptr<RetainedBytes> total_;
    std::atomic<std::size_t> bytes_{0};
};

/// Stands between a receive buffer, or the block of one tell, and the payloads cut from it. Retaining a
/// payload retains the hold, so the transport sees it when it is done with the buffer.
class ReceiveHold final : public Buffer {
public:
    /// The caller holds the first reference.
    static ReceiveHold* create(std::shared_ptr<RetainedBytes> retained, Buffer& source) {
        return new ReceiveHold(std::move(retained), source);
    }
    Buffer* source() const noexcept { return source_; }
    /// A receive buffer stays counted, which at the limit only makes the transport copy.
    Buffer* uncharged() noexcept override { return retained_->limits_credit() ? source_ : this; }
    /// Moves the hold on to another receive buffer, or to none. False when a payload is still retained: then
    /// nothing changes.
    bool repoint(Buffer* next) noexcept {
        if (references() != 1) return false;
        // references() is a relaxed read. The last payload may have been read and released on another thread;
        // this pair makes that reading happen before the buffer is filled again.
        retain();
        release();
        if (next) next->retain();
        if (Buffer* last = std::exchange(source_, next)) last->release();
        return true;
    }
    /// To be called before the transport drops its own reference: counts the buffer if a payload is retained.
    void charge() noexcept {
        if (!source_ || references() == 1) return;
        charged_ = source_->size();
        retained_->add(charged_);
    }

private:
    ReceiveHold(std::shared_ptr<RetainedBytes> retained, Buffer& source)
        : Buffer(source.data(), source.size()), retained_(std::move(retained)), source_(&source) {
        source.retain();
    }
    ~ReceiveHold() = default;
    void recycle() noexcept override {
        if (charged_) retained_->remove(charged_);
        if (source_) source_->release();
        delete this;
    }

    const std::shared_ptr<RetainedBytes> retained_;
    Buffer* source_;
    std::size_t charged_ = 0;
};

} // namespace muster::transport

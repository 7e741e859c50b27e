// SPDX-License-Identifier: Apache-2.0
#include "block_pool.hpp"

#include "base/fork.hpp"
#include <algorithm>
#include <sys/mman.h>
#include <unistd.h>
#include <utility>

namespace muster::transport {

/// A block while it is in use.
class BlockPool::Block final : public Buffer {
public:
    Block(std::weak_ptr<BlockPool> pool, Slice block) noexcept
        : Buffer(block.owner()->data(), block.size()), pool_(std::move(pool)), block_(std::move(block)) {}

private:
    ~Block() = default;
    void recycle() noexcept override {
        if (const auto pool = made_.is_orphaned() ? nullptr : pool_.lock()) pool->put(std::move(block_));
        delete this;
    }

    const std::weak_ptr<BlockPool> pool_;
    const ForkStamp made_{};
    Slice block_;
};

Buffer* BlockPool::take(std::size_t bytes) {
    if (bytes < block_bytes_min || bytes > free_bytes_max) return Buffer::allocate(bytes);
    Slice block = take_free(bytes);
    if (block.empty()) {
        Buffer* const fresh = Buffer::allocate(bytes);
        block = Slice::adopt(fresh, {fresh->data(), bytes});
    }
    return new Block(weak_from_this(), std::move(block));
}

/// The newest that fits, because it may still be in the cache.
Slice BlockPool::take_free(std::size_t bytes) {
    const std::scoped_lock lock{mutex_};
    free_.reserve(free_blocks_max); // put() must not allocate: it runs in destructors
    was_used_ = true;
    is_idle_ = false;

    const auto found = std::find_if(free_.rbegin(), free_.rend(), [bytes](const Free& one) {
        return bytes <= one.block.size() && one.block.size() <= bytes + bytes / 4;
    });
    if (found == free_.rend()) return {};
    Slice block = std::move(found->block);
    free_.erase(std::prev(found.base()));
    free_bytes_ -= block.size();
    return block;
}

void BlockPool::put(Slice block) noexcept {
    const std::scoped_lock lock{mutex_};
    if (is_idle_) return;
    free_bytes_ += block.size();
    std::size_t evicted = 0;
    while (free_bytes_ > free_bytes_max || free_.size() - evicted == free_blocks_max)
        free_bytes_ -= free_[evicted++].block.size();
    free_.erase(free_.begin(), free_.begin() + static_cast<std::ptrdiff_t>(evicted));
    free_.push_back({std::move(block)});
}

bool BlockPool::sweep(Instant now) {
    const std::scoped_lock lock{mutex_};
    if (now < next_sweep_) return !is_idle_;
    next_sweep_ = now + idle_time;
    is_idle_ = !std::exchange(was_used_, false);

    std::erase_if(free_, [this](const Free& one) { return is_idle_ || one.is_old; });
    free_bytes_ = 0;
    for (Free& one : free_) {
        one.is_old = true;
        free_bytes_ += one.block.size();
    }
    return !is_idle_;
}

std::size_t BlockPool::free_bytes() const {
    const std::scoped_lock lock{mutex_};
    return free_bytes_;
}

void discard_unused_pages(Buffer& block, std::size_t used) noexcept {
    const auto page = static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));
    void* begin = block.data() + used;
    std::size_t size = block.size() - used;
    if (std::align(page, page, begin, size) != nullptr)
        static_cast<void>(::madvise(begin, size / page * page, MADV_DONTNEED));
}

} // namespace muster::transport

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// BlockPool: the memory in which a node assembles large tells. glibc returns large free blocks to the
/// system, so a stream of fresh ones costs a page fault per 4 KiB, which is half of the receiver's work.
///
/// A new block has exactly the requested size, and a reused one at most a quarter more. Free blocks are
/// limited in number and bytes, beyond which the oldest is freed, and are kept only while large tells arrive.
#include <chrono>
#include <memory>
#include <muster/buffer.hpp>
#include <muster/time.hpp>
#include <mutex>
#include <vector>

namespace muster::transport {

/// Thread-safe. It is owned by a shared_ptr, and its blocks may outlive it.
class BlockPool : public std::enable_shared_from_this<BlockPool> {
public:
    /// Other sizes come from the heap, which has huge pages for the largest.
    static constexpr std::size_t block_bytes_min = std::size_t{16} << 10;
    static constexpr std::size_t free_bytes_max = std::size_t{32} << 20;
    static constexpr std::size_t free_blocks_max = 256;
    static constexpr Duration idle_time = std::chrono::seconds{1};

    BlockPool() = default;
    BlockPool(const BlockPool&) = delete;
    BlockPool& operator=(const BlockPool&) = delete;

    /// A block of at least `bytes` with one reference, held by the caller.
    Buffer* take(std::size_t bytes);
    /// Frees the blocks that nobody has needed for idle_time or longer. Returns whether to call it again.
    bool sweep(Instant now);
    std::size_t free_bytes() const;

private:
    class Block; // destroys itself. NOLINT(cppcoreguidelines-virtual-class-destructor)
    struct Free {
        Slice block;
        bool is_old = false; ///< it was already free at the last sweep
    };

    Slice take_free(std::size_t bytes);
    void put(Slice block) noexcept;

    mutable std::mutex mutex_;
    std::vector<Free> free_; ///< oldest first
    std::size_t free_bytes_ = 0;
    bool was_used_ = false; ///< since the last sweep
    bool is_idle_ = true;   ///< no further sweep is certain, so nothing is kept
    Instant next_sweep_ = Instant::min();
};

/// Returns the whole pages of `block` behind its first `used` bytes to the system. They stay writable.
void discard_unused_pages(Buffer& block, std::size_t used) noexcept;

} // namespace muster::transport

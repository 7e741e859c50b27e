// SPDX-License-Identifier: Apache-2.0
#include "block_stash.hpp"

#include <boost/asio/detail/thread_context.hpp>
#include <muster/net/build_flags.hpp>
#include <utility>

namespace muster {
namespace {

using AsioCache = boost::asio::detail::thread_info_base;
using AsioBlocks = void * [AsioCache::max_mem_index]; // NOLINT(*-avoid-c-arrays): Asio's type

/// Only an explicit instantiation may name a private member. It does not compile if Asio changes that one.
AsioBlocks& blocks_of(AsioCache& cache) noexcept;
template <AsioBlocks AsioCache::*blocks>
struct AsioBlocksAccess {
    friend AsioBlocks& blocks_of(AsioCache& cache) noexcept { return cache.*blocks; }
};
template struct AsioBlocksAccess<&AsioCache::reusable_memory_>;

void move_blocks(AsioCache* from, AsioCache* to) noexcept {
    if (from == nullptr || to == nullptr) return;
    AsioBlocks& source = blocks_of(*from);
    AsioBlocks& target = blocks_of(*to);
#pragma GCC unroll 16
    for (int i = 0; i < AsioCache::max_mem_index; ++i)
        if (source[i] != nullptr && target[i] == nullptr) target[i] = std::exchange(source[i], nullptr);
}

} // namespace

void BlockStash::take() noexcept {
    if constexpr (detail::has_address_sanitizer) return;
    move_blocks(boost::asio::detail::thread_context::top_of_thread_call_stack(), &kept_);
    has_taken_ = true;
}

void BlockStash::give_taken() noexcept {
    move_blocks(&kept_, boost::asio::detail::thread_context::top_of_thread_call_stack());
    has_taken_ = false;
}

} // namespace muster

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// HeldLoops: the loops of a destroyed Runtime, of which at least one has a hold (loop_holds.hpp).
///
/// Nothing waits for the holds. The process keeps the loops, and the next Runtime that ends after the last
/// hold frees them. They are kept together, because a coroutine on one loop may own a timer of another.
#include "base/fork.hpp"
#include "late_posts.hpp"
#include "owned_loop.hpp"
#include <memory>
#include <vector>

namespace muster::net {

/// The loops have no work and no I/O left, and `late_posts` destroys whatever is posted to them.
struct HeldLoops {
    /// Any thread. A process keeps at most one set of loops for each Runtime that it has destroyed.
    static void keep(std::unique_ptr<HeldLoops> loops) noexcept;
    /// Frees the kept loops whose holds have all ended. Any thread.
    static void free_released() noexcept;

    std::vector<std::unique_ptr<OwnedLoop>> owned;
    std::unique_ptr<LoopContext> owners_loop;
    std::shared_ptr<LatePosts> late_posts;
    ForkStamp fork_stamp{};
    HeldLoops* next = nullptr; ///< in the list of the process
};

} // namespace muster::net

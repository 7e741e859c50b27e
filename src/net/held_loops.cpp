// SPDX-License-Identifier: Apache-2.0
#include "held_loops.hpp"

#include "loop_holds.hpp"
#include <algorithm>
#include <atomic>
#include <utility>

namespace muster::net {
namespace {

/// Without a lock, which a forked child might find taken. The exit of the process leaves the loops alone,
/// because a thread may still post to them.
std::atomic<HeldLoops*> first_held_loops{nullptr};

/// A loop counts as running while a late post is being destroyed, which may take any time.
bool is_in_use(LoopContext& loop) { return LoopHolds::of(loop).has_any() || loop.running_in_any_thread(); }

bool may_be_freed(const HeldLoops& loops) {
    return !loops.fork_stamp.is_inherited() && !is_in_use(*loops.owners_loop) &&
           std::ranges::none_of(loops.owned, [](const auto& owned) { return is_in_use(owned->loop()); });
}

} // namespace

void HeldLoops::keep(std::unique_ptr<HeldLoops> loops) noexcept {
    HeldLoops* const kept = loops.release();
    kept->next = first_held_loops.load();
    while (!first_held_loops.compare_exchange_weak(kept->next, kept)) {
    }
}

void HeldLoops::free_released() noexcept {
    for (HeldLoops* rest = first_held_loops.exchange(nullptr); rest != nullptr;) {
        std::unique_ptr<HeldLoops> loops{std::exchange(rest, rest->next)};
        if (may_be_freed(*loops))
            loops->late_posts->stop();
        else
            keep(std::move(loops));
    }
}

} // namespace muster::net

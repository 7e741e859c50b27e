// SPDX-License-Identifier: Apache-2.0
#include "archive_losses.hpp"

#include <algorithm>
#include <atomic>
#include <muster/wire/archive.hpp>
#include <utility>

namespace muster::wire {
namespace {

thread_local ArchiveLosses* current_losses = nullptr;
std::atomic<std::uint64_t> order_loss_count{0};

} // namespace

ArchiveLosses::ArchiveLosses() noexcept : outer_(std::exchange(current_losses, this)) {}

ArchiveLosses::~ArchiveLosses() { current_losses = outer_; }

bool ArchiveLosses::has_duplicated_object() {
    std::ranges::sort(shared_objects_); // NOLINT(bugprone-nondeterministic-pointer-iteration-order)
    // Of the pointers to one object, the mutable ones come last.
    const auto is_duplicate = [](const auto& one, const auto& next) {
        return one.first == next.first && next.second;
    };
    return std::ranges::adjacent_find(shared_objects_, is_duplicate) != shared_objects_.end();
}

void detail::note_shared_object(const void* object, bool is_mutable) {
    if (current_losses) current_losses->note_shared_object(object, is_mutable);
}

void detail::note_skipped_fields() noexcept {
    if (current_losses) current_losses->note_skipped_fields();
}

void detail::note_other_comparator() noexcept {
    if (current_losses)
        current_losses->note_other_comparator();
    else
        order_loss_count.fetch_add(1, std::memory_order_relaxed);
}

std::uint64_t unobserved_order_losses() noexcept { return order_loss_count.load(std::memory_order_relaxed); }

} // namespace muster::wire

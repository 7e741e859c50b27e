// SPDX-License-Identifier: Apache-2.0
#include "archive_losses.hpp"

#include <algorithm>
#include <muster/wire/archive.hpp>
#include <utility>

namespace muster::wire {
namespace {

thread_local ArchiveLosses* current_losses = nullptr;

} // namespace

ArchiveLosses::ArchiveLosses(SharedLinks links) noexcept
    : outer_(std::exchange(current_losses, this)), links_(std::move(links)) {}

ArchiveLosses::~ArchiveLosses() { current_losses = outer_; }

std::any* ArchiveLosses::note_saved_pointer(const void* shared_object, bool is_mutable) {
    const std::uint64_t pointer = saved_pointers_++;
    if (shared_object == nullptr) return nullptr;
    SavedObject& object = saved_objects_[shared_object];
    object.pointers.push_back(pointer);
    object.is_mutable = object.is_mutable || is_mutable;
    return object.pointers.size() == 1 ? &object.owner : nullptr;
}

std::any* ArchiveLosses::note_loaded_pointer() {
    const std::uint64_t pointer = loaded_pointers_++;
    if (next_link_ == links_.firsts.size() || links_.firsts[next_link_].first != pointer) return nullptr;
    return &loaded_objects_[links_.firsts[next_link_++].second];
}

SharedLinks ArchiveLosses::saved_links() const {
    SharedLinks links{saved_pointers_};
    for (const auto& [address, object] : saved_objects_) {
        if (!object.is_mutable || object.pointers.size() == 1) continue;
        for (const std::uint64_t pointer : object.pointers)
            links.firsts.emplace_back(pointer, object.pointers.front());
    }
    std::ranges::sort(links.firsts);
    return links;
}

bool ArchiveLosses::do_links_fit() const noexcept {
    return links_.firsts.empty() || loaded_pointers_ == links_.pointers ||
           (loaded_pointers_ == 0 && !has_skipped_fields_);
}

std::any* detail::note_saved_pointer(const void* shared_object, bool is_mutable) {
    return current_losses ? current_losses->note_saved_pointer(shared_object, is_mutable) : nullptr;
}

std::any* detail::note_loaded_pointer() {
    return current_losses ? current_losses->note_loaded_pointer() : nullptr;
}

void detail::note_skipped_fields() noexcept {
    if (current_losses) current_losses->note_skipped_fields();
}

} // namespace muster::wire

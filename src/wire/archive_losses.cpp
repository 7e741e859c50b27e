// SPDX-License-Identifier: Apache-2.0
#include "archive_losses.hpp"

#include "object_table.hpp"
#include <algorithm>
#include <atomic>
#include <muster/hash.hpp>
#include <muster/wire/serializer.hpp>
#include <string_view>
#include <utility>

namespace muster::wire {
namespace {

thread_local ArchiveLosses* current_losses = nullptr;
std::atomic<std::uint64_t> order_loss_count{0};

std::uint32_t hash_of_place(std::uint64_t pointer, std::uint64_t place) {
    return static_cast<std::uint32_t>(Hasher{"place"}.add(pointer).add(place).finish().low);
}

} // namespace

ArchiveLosses::ArchiveLosses(SharedLinks links) noexcept
    : outer_(std::exchange(current_losses, this)), links_(std::move(links)) {}

ArchiveLosses::~ArchiveLosses() { current_losses = outer_; }

std::any* ArchiveLosses::note_saved_pointer(const void* type, std::uint32_t place, const void* shared_object,
                                            bool is_mutable) {
    const std::uint64_t pointer = saved_pointers_++;
    if (shared_object == nullptr) return nullptr;
    SavedObject& object = saved_objects_.try_emplace(shared_object, SavedObject{type}).first->second;
    object.pointers.push_back(pointer);
    object.places += hash_of_place(pointer, place);
    object.is_mutable = object.is_mutable || is_mutable;
    object.has_other_type = object.has_other_type || object.type != type;
    return object.pointers.size() == 1 ? &object.owner : nullptr;
}

std::any* ArchiveLosses::note_loaded_pointer(const void* type, std::uint32_t place,
                                             std::span<const std::byte> bytes) {
    const std::uint64_t pointer = loaded_pointers_++;
    if (!has_unused_links() || links_.firsts[next_link_].first != pointer) return nullptr;
    const std::uint64_t first = links_.firsts[next_link_++].second;
    loaded_places_ += hash_of_place(pointer, place);
    const std::size_t digest =
        std::hash<std::string_view>{}({reinterpret_cast<const char*>(bytes.data()), bytes.size()});
    LoadedObject& object = loaded_objects_.try_emplace(first, LoadedObject{type, digest}).first->second;
    if (object.type != type) {
        has_linked_other_type_ = true;
        return nullptr;
    }
    if (object.digest != digest) has_linked_other_bytes_ = true;
    return &object.pointer;
}

void ArchiveLosses::note_comparator(std::span<const std::byte> comparator, std::size_t saved_elements) {
    if (saved_elements > 1) has_saved_comparator_ = true;
    const bool is_known = comparators_ != 0 && !comparator.empty();
    comparators_ = is_known ? Hasher{"comparator"}.add(comparators_).add(comparator).finish().low : 0;
}

std::optional<SharedLinks> ArchiveLosses::saved_links() const {
    SharedLinks links{saved_pointers_};
    for (const auto& [address, object] : saved_objects_) {
        if (!object.is_mutable || object.pointers.size() == 1) continue;
        if (object.has_other_type) return std::nullopt;
        links.places += object.places;
        for (const std::uint64_t pointer : object.pointers)
            links.firsts.emplace_back(pointer, object.pointers.front());
    }
    std::ranges::sort(links.firsts);
    return links;
}

bool ArchiveLosses::do_links_fit() const noexcept {
    if (links_.firsts.empty()) return true;
    if (has_linked_other_type_) return false;
    // A skipped field can hold any number of pointers, so only those before it have a known number and place.
    const std::uint64_t linked_end = links_.firsts.back().first + 1;
    const bool has_same_places = links_.places == 0 || links_.places == loaded_places_;
    if (links_.places != 0 && pointers_before_skip_.value_or(loaded_pointers_) >= linked_end)
        return has_same_places;

    if (loaded_pointers_ == links_.pointers) return has_same_places || !has_linked_other_bytes_;
    if (has_linked_other_bytes_) return false;
    if (loaded_pointers_ > links_.pointers) return links_.may_more_follow;
    return pointers_before_skip_.value_or(0) >= std::min(loaded_pointers_, linked_end);
}

std::any* detail::note_saved_pointer(const void* type, std::uint32_t place, const void* shared_object,
                                     bool is_mutable) {
    return current_losses ? current_losses->note_saved_pointer(type, place, shared_object, is_mutable)
                          : nullptr;
}

std::any* detail::note_loaded_pointer(const void* type, std::uint32_t place,
                                      std::span<const std::byte> bytes) {
    return current_losses ? current_losses->note_loaded_pointer(type, place, bytes) : nullptr;
}

void detail::note_skipped_fields() noexcept {
    if (current_losses) current_losses->note_skipped_fields();
    ObjectTable::note_skipped_fields();
}

void detail::note_comparator(std::span<const std::byte> comparator, std::size_t saved_elements) {
    if (current_losses) current_losses->note_comparator(comparator, saved_elements);
}

void detail::note_other_comparator() noexcept {
    if (current_losses)
        current_losses->note_other_comparator();
    else
        order_loss_count.fetch_add(1, std::memory_order_relaxed);
}

result<void> detail::check_order(const void* context, result<void> (*reload)(const void*)) {
    ArchiveLosses losses; // NOLINT(misc-const-correctness): the archive changes it
    if (auto loaded = reload(context); !loaded) return loaded;
    if (!losses.has_other_comparator()) return {};
    return Error{
        Errc::mismatch, "a container of this message",
        "its receiver would reorder it, because the state of a comparator is not sent; set it in the "
        "constructor of the class that holds the container, or send a vector"};
}

std::uint64_t unobserved_order_losses() noexcept { return order_loss_count.load(std::memory_order_relaxed); }

} // namespace muster::wire

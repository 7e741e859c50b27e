// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ArchiveLosses: what the bytes of a value do not keep (internals/wire.md, What is not written).
#include "shared_links.hpp"
#include <any>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <vector>

namespace muster::wire {

/// While it lives, it observes the archives of the thread that has constructed it.
class ArchiveLosses {
public:
    /// The value that is loaded meanwhile gets `links`.
    explicit ArchiveLosses(SharedLinks links = {}) noexcept;
    ~ArchiveLosses();
    ArchiveLosses(const ArchiveLosses&) = delete;
    ArchiveLosses& operator=(const ArchiveLosses&) = delete;

    // As the functions of these names in archive.hpp.
    std::any* note_saved_pointer(const void* type, std::uint32_t place, const void* shared_object,
                                 bool is_mutable);
    std::any* note_loaded_pointer(const void* type, std::uint32_t place, std::span<const std::byte> bytes);
    void note_skipped_fields() noexcept {
        if (!pointers_before_skip_) pointers_before_skip_ = loaded_pointers_;
    }
    void note_comparator(std::span<const std::byte> comparator, std::size_t saved_elements);
    void note_other_comparator() noexcept { has_other_comparator_ = true; }

    /// Lists the objects that were saved through two shared_ptrs, and can change through one of them. Nothing
    /// if the pointers to one of those have different types, which no reader can join.
    std::optional<SharedLinks> saved_links() const;
    /// False if the links may have joined the wrong pointers, because this program numbers them differently.
    bool do_links_fit() const noexcept;
    /// Whether the links name a pointer that was not loaded.
    bool has_unused_links() const noexcept { return next_link_ != links_.firsts.size(); }
    /// Whether a loaded object had fields that its reader lacks.
    bool has_skipped_fields() const noexcept { return pointers_before_skip_.has_value(); }
    /// Whether a container of several elements was saved whose comparator has a state.
    bool has_saved_comparator() const noexcept { return has_saved_comparator_; }
    /// A hash of all comparators that have a state, in their order. 0 if one of them cannot be hashed.
    std::uint64_t comparators() const noexcept { return comparators_; }
    bool has_other_comparator() const noexcept { return has_other_comparator_; }

private:
    struct SavedObject {
        const void* type = nullptr;
        std::any owner{};
        std::vector<std::uint64_t> pointers{};
        std::uint32_t places = 0; ///< its part of SharedLinks::places
        bool is_mutable = false;
        bool has_other_type = false;
    };
    struct LoadedObject {
        const void* type = nullptr;
        std::size_t digest = 0; ///< of its bytes
        std::any pointer{};
    };

    ArchiveLosses* const outer_;
    std::uint64_t saved_pointers_ = 0;
    std::map<const void*, SavedObject> saved_objects_; ///< at most one for each saved byte
    const SharedLinks links_;
    std::size_t next_link_ = 0;
    std::uint64_t loaded_pointers_ = 0;
    std::uint32_t loaded_places_ = 0;
    std::map<std::uint64_t, LoadedObject> loaded_objects_; ///< by their first pointer
    std::optional<std::uint64_t> pointers_before_skip_;    ///< those loaded before the first skipped field
    bool has_linked_other_type_ = false;
    bool has_linked_other_bytes_ = false;
    bool has_other_comparator_ = false;
    bool has_saved_comparator_ = false;
    std::uint64_t comparators_ = 1;
};

/// Grows when any thread loads a container with another comparator, and no ArchiveLosses observes that.
std::uint64_t unobserved_order_losses() noexcept;

} // namespace muster::wire

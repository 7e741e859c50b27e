// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ArchiveLosses: what the bytes of a value do not keep (internals/wire.md, What is not written).
#include "shared_links.hpp"
#include <any>
#include <cstdint>
#include <map>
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
    std::any* note_saved_pointer(const void* shared_object, bool is_mutable);
    std::any* note_loaded_pointer();
    void note_skipped_fields() noexcept { has_skipped_fields_ = true; }

    /// Lists the objects that were saved through two shared_ptrs, and can change through one of them.
    SharedLinks saved_links() const;
    /// False if the loaded value has other shared_ptrs than its links count, which may then have joined the
    /// wrong ones. A program that has replaced them all with another type needs no links.
    bool do_links_fit() const noexcept;
    /// Whether a loaded object had fields that its reader lacks.
    bool has_skipped_fields() const noexcept { return has_skipped_fields_; }

private:
    struct SavedObject {
        std::any owner{};
        std::vector<std::uint64_t> pointers{};
        bool is_mutable = false;
    };

    ArchiveLosses* const outer_;
    std::uint64_t saved_pointers_ = 0;
    std::map<const void*, SavedObject> saved_objects_; ///< at most one for each saved byte
    const SharedLinks links_;
    std::size_t next_link_ = 0;
    std::uint64_t loaded_pointers_ = 0;
    std::map<std::uint64_t, std::any> loaded_objects_; ///< by their first pointer
    bool has_skipped_fields_ = false;
};

} // namespace muster::wire

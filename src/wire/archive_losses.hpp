// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ArchiveLosses: what the bytes of a value do not keep (internals/wire.md, What is not written).
#include <cstdint>
#include <utility>
#include <vector>

namespace muster::wire {

/// While it lives, it observes the archives of the thread that has constructed it.
class ArchiveLosses {
public:
    ArchiveLosses() noexcept;
    ~ArchiveLosses();
    ArchiveLosses(const ArchiveLosses&) = delete;
    ArchiveLosses& operator=(const ArchiveLosses&) = delete;

    void note_shared_object(const void* object, bool is_mutable) {
        shared_objects_.emplace_back(object, is_mutable);
    }
    void note_skipped_fields() noexcept { has_skipped_fields_ = true; }
    void note_other_comparator() noexcept { has_other_comparator_ = true; }

    /// Whether one object was saved through two shared_ptrs, and can change through one of them.
    bool has_duplicated_object();
    /// Whether a loaded object had fields that its reader lacks.
    bool has_skipped_fields() const noexcept { return has_skipped_fields_; }
    bool has_other_comparator() const noexcept { return has_other_comparator_; }

private:
    ArchiveLosses* const outer_;
    std::vector<std::pair<const void*, bool>> shared_objects_; ///< at most one for each saved byte
    bool has_skipped_fields_ = false;
    bool has_other_comparator_ = false;
};

/// Grows when any thread loads a container with another comparator, and no ArchiveLosses observes that.
std::uint64_t unobserved_order_losses() noexcept;

} // namespace muster::wire

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ArchiveLosses: what the bytes of a value do not keep (internals/wire.md, What is not written).
#include <cstdint>
#include <vector>

namespace muster::wire {

/// While it lives, it observes the archives of the thread that has constructed it.
class ArchiveLosses {
public:
    ArchiveLosses() noexcept;
    ~ArchiveLosses();
    ArchiveLosses(const ArchiveLosses&) = delete;
    ArchiveLosses& operator=(const ArchiveLosses&) = delete;

    void note_shared_object(const void* object) { shared_objects_.push_back(object); }
    void note_other_comparator() noexcept { has_other_comparator_ = true; }

    /// Whether one object was saved through two shared_ptrs.
    bool has_duplicated_object();
    bool has_other_comparator() const noexcept { return has_other_comparator_; }

private:
    ArchiveLosses* const outer_;
    std::vector<const void*> shared_objects_; ///< at most one for each saved byte
    bool has_other_comparator_ = false;
};

/// Grows when any thread loads a container with another comparator, and no ArchiveLosses observes that.
std::uint64_t unobserved_order_losses() noexcept;

} // namespace muster::wire

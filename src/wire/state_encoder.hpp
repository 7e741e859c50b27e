// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Chooses the form of a state, and writes it (internals/wire.md, The object table).
///
/// In the usual *tree form* each shared_ptr writes its object in place. That form grows exponentially with
/// objects that share each other, and cannot hold a long chain. A node of 0.15.0 reads no other, so a state
/// gets an object table only if its tree form is too deep, or above 1 MiB and many times as large.
#include "shape.hpp"
#include "shared_links.hpp"
#include <cstddef>
#include <muster/wire/archive.hpp>
#include <optional>
#include <string>

namespace muster::wire {

struct StateToEncode {
    const void* value = nullptr;
    /// Its Serializer, which is called up to three times. Null for a state without bytes.
    result<void> (*encode)(const void* value, PayloadSink& sink) = nullptr;
    ArchiveLimits limits{}; ///< those of `encode`
    /// The tree form is kept up to this size, however much of it is repeated.
    std::size_t tree_bytes_kept = std::size_t{1} << 20;
};

struct EncodedState {
    std::string bytes{};
    /// As ArchiveLosses::saved_links(). An object table needs none.
    std::optional<SharedLinks> links{};
    bool has_comparator = false;   ///< as ArchiveLosses::has_saved_comparator()
    std::uint64_t comparators = 0; ///< as ArchiveLosses::comparators()
};

/// Time and memory grow with the objects and pointers of the state, and not with the paths through them.
/// A specialised Serializer always writes the tree form. `scratch` is overwritten. Errors: those of the
/// Serializer, and invalid_argument for a cycle.
result<EncodedState> encode_state(const Shape& shape, const StateToEncode& state, PayloadSink& scratch);

} // namespace muster::wire

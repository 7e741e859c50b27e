// SPDX-License-Identifier: Apache-2.0
#pragma once
/// UnknownFields: what a newer program has appended to a state, kept while an older one changes the rest
/// (guide/persistence.md).
#include "shape.hpp"
#include <optional>

namespace muster::wire {

/// Immutable; any thread.
///
/// A struct that is reached through structs and tuples alone is the same object for the life of the state, so
/// its trailing fields are appended again. An element of a container, optional or variant has no such
/// identity. That whole value keeps its stored bytes until it changes.
class UnknownFields {
public:
    /// `stored` has been decoded as `reader`, and that value encodes as `own`. Nothing if `own` lacks
    /// nothing.
    static std::optional<UnknownFields> find(const Shape& reader, std::string_view stored,
                                             std::string_view own);

    struct Merged {
        std::string bytes{};
        bool has_kept = false;
        /// The first value whose unknown fields are missing, such as "state.lines". Empty if there is none.
        std::string lost_in{};
    };
    /// Adds them to `changed`, a later encoding of the state. `reader` is the shape that find() got.
    Merged merge(const Shape& reader, std::string_view changed) const;

    /// A value with unknown fields in it.
    struct Place {
        std::size_t part = 0; ///< of its parent
        /// Not 0: `bytes` is the whole stored value, and counts while the reader's encoding has this digest.
        std::uint64_t own_digest = 0;
        std::string bytes{};       ///< otherwise its trailing fields, if any
        std::uint32_t version = 0; ///< the class version that they need
        std::vector<Place> inner{};
    };

private:
    explicit UnknownFields(Place root) noexcept : root_(std::move(root)) {}

    Place root_;
};

} // namespace muster::wire

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// UnknownFields: what a newer program has appended to a state, kept while an older one changes the rest
/// (internals/actors.md, Unknown fields).
#include "shape.hpp"
#include <optional>

namespace muster::wire {

/// Immutable; any thread.
///
/// The fields belong to a value, and follow it. A field of a struct is the same value as before by its place,
/// an entry of a map by its key, and any other element by the bytes that the reader knows of it.
class UnknownFields {
public:
    /// `stored` has been decoded as `reader`, and that value encodes as `own`. Nothing if `own` lacks
    /// nothing.
    static std::optional<UnknownFields> find(const Shape& reader, std::string_view stored,
                                             std::string_view own);

    struct Merged {
        std::string bytes{};
        bool has_kept = false;
        /// The first value with unknown fields that has changed beyond recognition, such as "state.lines".
        /// Empty if there is none. An element that was only removed is no such value.
        std::string lost_in{};
    };
    /// Adds them to `changed`, a later encoding of the state. `reader` is the shape that find() got.
    Merged merge(const Shape& reader, std::string_view changed) const;
    /// False if they all belong to fields of structs, which every change keeps.
    bool can_be_lost(const Shape& reader) const;
    /// Whether all of them follow the last field that the reader knows.
    bool are_trailing() const noexcept { return !root_.is_whole && root_.inner.empty(); }

    /// A value with unknown fields in it.
    struct Place {
        bool operator==(const Place&) const = default;

        std::size_t part = 0; ///< of its parent, in the reader's encoding
        /// The value cannot be taken apart. `bytes` is all of it as it was stored, and counts until it
        /// changes.
        bool is_whole = false;
        std::string bytes{};        ///< otherwise its trailing fields, if any
        std::uint32_t version = 0;  ///< the class version that they need
        std::vector<Place> inner{}; ///< in the order of their parts
    };

private:
    UnknownFields(Place root, std::string_view own) : root_(std::move(root)), own_(own) {}

    Place root_;
    std::string own_; ///< the value that the places refer to
};

} // namespace muster::wire

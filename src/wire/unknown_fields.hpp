// SPDX-License-Identifier: Apache-2.0
#pragma once
/// UnknownFields: what a newer program has appended to a state, kept while an older one changes the rest
/// (internals/actors.md, Unknown fields). There are two rules:
/// - The fields that follow the state's last known one always stay.
/// - A field of the state keeps the unknown fields inside it while its known bytes stay the same.
///
/// Nothing follows an element through a change, because bytes do not tell a changed element from a replaced
/// or a copied one. For the same reason a field counts by its type: an empty list could get the copy of an
/// element without its unknown fields.
#include "shape.hpp"
#include <optional>

namespace muster::wire {

/// Immutable; any thread.
class UnknownFields {
public:
    /// `stored` has been decoded as `reader`, and that value encodes as `own`. Nothing if `own` lacks
    /// nothing.
    static std::optional<UnknownFields> find(const Shape& reader, std::string_view stored,
                                             std::string_view own);
    /// For a state that is known to have some, and cannot be taken apart. It keeps them until it changes.
    static UnknownFields in_whole(std::string_view stored, std::string_view own);

    struct Merged {
        std::string bytes{};
        /// The first changed field that had unknown ones inside it, such as "state.lines". Empty if there is
        /// none. `bytes` lack the unknown fields of every such field.
        std::string lost_in{};
    };
    /// Adds them to `changed`, a later encoding of the state. `reader` is the shape that find() got.
    Merged merge(const Shape& reader, std::string_view changed) const;
    /// Whether all of them follow the last field that the reader knows, so that every change keeps them.
    bool are_trailing() const noexcept { return holders_.empty(); }

private:
    /// A field of the state whose type has unknown fields inside it.
    struct Holder {
        std::optional<std::size_t> field; ///< absent: the whole state, which cannot be taken apart
        std::string own;
        std::string stored;
    };

    std::vector<Holder> holders_;
    std::string trailing_;
    std::uint32_t version_ = 0; ///< the class version that `trailing_` needs
};

} // namespace muster::wire

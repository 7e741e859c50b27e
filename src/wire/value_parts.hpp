// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ValueParts: takes the bytes of a value in the evolving format apart, by its shape (internals/wire.md).
#include "shape.hpp"
#include <muster/wire/archive.hpp>
#include <optional>

namespace muster::wire {

/// A field, an element, or a key or value of a map.
struct ValuePart {
    std::size_t index = 0;    ///< in Shape::Node::parts
    std::string_view bytes{}; ///< empty for a field that the writer lacks
};

/// Reads one level of a value. Each call throws Failure at wrong bytes and at an unknown node.
class ValueParts {
public:
    /// Whether that kind has parts. A class counts, although its shape lists none.
    static bool is_compound(const Shape::Node& node) noexcept;

    /// `node` is compound. The arguments must outlive this object.
    ValueParts(const Shape& shape, const Shape::Node& node, std::string_view bytes);

    /// Of an object, otherwise 0.
    std::uint32_t version() const noexcept { return version_; }
    /// The count of a container, or the tag of an optional or variant.
    std::string_view head() const noexcept { return head_; }
    /// Nothing after the last part. Elements that have no bytes may be left out.
    std::optional<ValuePart> next();
    /// What next() has not read. After the last part, these are the fields that the shape lacks.
    std::string_view rest() const noexcept { return bytes_.substr(archive_.offset()); }

private:
    void skip(const Shape::Node& node);
    void skip_parts(const Shape::Node& node, std::uint64_t times);
    std::size_t read_alternative(const Shape::Node& node);

    const Shape& shape_;
    const Shape::Node& node_;
    const std::string_view bytes_;
    IArchive archive_;
    std::uint32_t version_ = 0;
    std::string_view head_;
    // A round reads each of the node's parts once, or the one alternative of a variant.
    std::uint64_t rounds_left_ = 1;
    std::size_t round_offset_ = 0;
    std::size_t index_ = 0;
};

/// Returns the root's value in what a Serializer has written.
std::string_view without_marker(const Shape& shape, std::string_view bytes) noexcept;

} // namespace muster::wire

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Shape: the parsed form of what detail::shape_of() writes (internals/wire.md, Shapes).
#include <cstdint>
#include <muster/error.hpp>
#include <string>
#include <string_view>
#include <vector>

namespace muster::wire {

/// Immutable; any thread.
class Shape {
public:
    /// Room for some 4000 fields.
    static constexpr std::size_t text_bytes_max = std::size_t{64} << 10;
    /// As ArchiveLimits::depth_max.
    static constexpr std::size_t depth_max = 128;

    enum class Kind : std::uint8_t {
        Unknown,
        Bool,
        Byte,
        Signed,
        Unsigned,
        Float,
        Char,
        String,
        Enum,
        Option,
        List,
        Set,
        Map,
        Array,
        Tuple,
        Variant,
        Struct,
        Class, ///< with a serialize()
        Chrono,
        Actor, ///< an ActorAddress
    };
    /// A field, an alternative or an element.
    struct Part {
        std::string name; ///< may be empty
        std::size_t node = 0;
    };
    struct Enumerator {
        std::string name;
        std::string value; ///< in decimal
        std::string index; ///< empty if it is written as its value
    };
    struct Node {
        /// Whether its bytes have the frame of an object.
        bool is_object() const noexcept {
            return kind == Kind::Struct || kind == Kind::Class || kind == Kind::Chrono || kind == Kind::Actor;
        }

        Kind kind = Kind::Unknown;
        std::string word{};
        std::string unit{};     ///< of a duration, in seconds: "1/1000"
        std::uint64_t size = 0; ///< the bytes of a scalar, or the elements of an array
        std::vector<Part> parts{};
        std::vector<Enumerator> enumerators{};
    };

    /// The shape "unknown".
    Shape() : nodes_{Node{.word = "unknown"}} {}
    /// A word of a later release becomes an unknown node. Errors: malformed, too_large.
    static result<Shape> parse(std::string_view text);

    const Node& root() const noexcept { return nodes_.front(); }
    const Node& operator[](const Part& part) const noexcept { return nodes_[part.node]; }

private:
    explicit Shape(std::vector<Node> nodes) noexcept : nodes_(std::move(nodes)) {}

    std::vector<Node> nodes_;
};

/// What a stored state carries in place of its shape. From 1 to 2^63 - 1.
std::uint64_t tag_of_shape(std::string_view text);

} // namespace muster::wire

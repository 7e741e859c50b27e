// SPDX-License-Identifier: Apache-2.0
/// A *path* leads from a message's root to a field or element, and its *column* sums the hashes of all values
/// there. A field that only one build has is a column that only one digest has, so the common columns must
/// agree. If both messages have the same paths, a hash of the whole must agree too. That one also shows which
/// values belong together in an element.
#include "message_digest.hpp"

#include "base/byte_order.hpp"
#include "value_parts.hpp"
#include <algorithm>
#include <charconv>
#include <map>
#include <muster/hash.hpp>
#include <utility>

namespace muster::wire {
namespace {

/// Further columns are left out of a digest. They still count in the hash of the whole.
constexpr std::size_t digest_columns_max = 24;
constexpr auto enum_number_marker = static_cast<char>(detail::EnumCodec<Shape::Kind>::number_marker);

struct MessageDigest {
    std::uint64_t paths = 0; ///< the sum of all
    std::uint64_t whole = 0;
    std::map<std::uint32_t, std::uint32_t> columns{};
};

/// The finalizer of SplitMix64, over two numbers whose order counts.
std::uint64_t digest_mix(std::uint64_t one, std::uint64_t other) noexcept {
    std::uint64_t bits = (one + 1) * 0x9e3779b97f4a7c15ULL + other;
    bits = (bits ^ (bits >> 30U)) * 0xbf58476d1ce4e5b9ULL;
    bits = (bits ^ (bits >> 27U)) * 0x94d049bb133111ebULL;
    return bits ^ (bits >> 31U);
}

std::uint64_t hash_in_order(std::string_view bytes) {
    if (bytes.size() > 16) return Hasher{"message digest"}.add(bytes).finish().low;
    std::uint64_t hash = 0;
    for (const char byte : bytes) hash = digest_mix(hash, static_cast<unsigned char>(byte));
    return hash;
}

std::uint64_t hash_in_any_order(std::string_view bytes) noexcept {
    std::uint64_t sum = 0;
    for (const char byte : bytes) sum += digest_mix(0, static_cast<unsigned char>(byte));
    return sum;
}

/// An enumerator may be written as its index by one build, and as its number by another.
std::uint64_t number_of_enumerator(const Shape::Node& node, std::string_view bytes) {
    IArchive archive{detail::Evolving{}, std::as_bytes(std::span{bytes}), {}};
    if (bytes.starts_with(enum_number_marker)) {
        archive.get_byte();
        Int128 number = 0;
        archive >> number;
        return static_cast<std::uint64_t>(number);
    }
    const auto index = archive.get_varint<std::uint32_t>();
    const std::string index_text = std::to_string(index);
    std::int64_t number = index;
    for (const Shape::Enumerator& enumerator : node.enumerators)
        if (enumerator.index == index_text)
            std::from_chars(enumerator.value.data(), enumerator.value.data() + enumerator.value.size(),
                            number);
    return static_cast<std::uint64_t>(number);
}

class DigestWalk {
public:
    explicit DigestWalk(const Shape& shape) noexcept : shape_(shape) {}

    /// `with_length`: the length of a root with a serialize() is a column too. Throws Failure.
    MessageDigest run(std::string_view root, bool with_length) && {
        MessageDigest digest{.whole = visit(shape_.root(), root, 0, 0)};
        for (const auto& [path, column] : columns_) {
            // Classes can be compared only if no field was appended to them, or to an object inside them.
            const std::uint64_t name = digest_mix(digest_mix(path, column.class_form()), column.class_bytes);
            digest.paths += name;
            if (column.has_values && digest.columns.size() < digest_columns_max)
                digest.columns[static_cast<std::uint32_t>(name)] = static_cast<std::uint32_t>(column.sum);
        }
        if (with_length && shape_.root().kind == Shape::Kind::Class) {
            const Column& column = columns_.begin()->second;
            digest.columns[static_cast<std::uint32_t>(digest_mix(0, column.class_form()))] =
                static_cast<std::uint32_t>(column.class_bytes);
        }
        return digest;
    }

private:
    struct Column {
        std::uint64_t add(std::uint64_t hash) noexcept {
            has_values = true;
            sum += hash;
            return hash;
        }

        /// An enumerator that only one build writes as its number changes a class's length, but has a marker.
        std::uint64_t class_form() const noexcept { return class_markers << 32U | class_version; }

        bool has_values = false;
        std::uint64_t sum = 0;
        std::uint32_t class_version = 0;
        std::uint64_t class_bytes = 0;
        std::uint64_t class_markers = 0;
    };

    /// Returns the hash of the whole value.
    std::uint64_t visit(const Shape::Node& node, std::string_view bytes, std::uint64_t path,
                        std::size_t depth) {
        using enum Shape::Kind;
        if (node.kind == Unknown || depth == Shape::depth_max) detail::refuse(0, "this value has no digest");
        path = digest_mix(path, node.kind == Class ? 1 : 0);
        Column& column = columns_[path];
        if (node.kind == Enum) return column.add(digest_mix(0, number_of_enumerator(node, bytes)));
        if (!ValueParts::is_compound(node)) return column.add(hash_in_order(bytes));

        ValueParts parts{shape_, node, bytes};
        if (node.kind == Class) {
            column.class_version = parts.version();
            column.class_bytes += parts.rest().size();
            column.class_markers +=
                static_cast<std::uint64_t>(std::ranges::count(parts.rest(), enum_number_marker));
            return column.add(hash_in_any_order(parts.rest())); // it may hold a hash table
        }
        if (node.kind == List && is_single_byte(shape_[node.parts.front()]))
            return column.add(hash_in_any_order(parts.rest()));
        const std::uint64_t head = parts.head().empty() ? 0 : column.add(hash_in_order(parts.head()));
        return digest_mix(head, visit_parts(node, parts, path, depth));
    }

    /// A list may be a hash table with equal keys, or have been filled from one, so its order does not count.
    std::uint64_t visit_parts(const Shape::Node& node, ValueParts& parts, std::uint64_t path,
                              std::size_t depth) {
        std::uint64_t sum = 0;
        std::uint64_t element = 0;
        while (const auto part = parts.next()) {
            // With its name in the path, a field that was retired under another name is not compared.
            const Shape::Part& declared = node.parts[part->index];
            const std::uint64_t step = digest_mix(part->index, hash_in_order(declared.name));
            if (!part->bytes.empty())
                element = digest_mix(element,
                                     visit(shape_[declared], part->bytes, digest_mix(path, step), depth + 1));
            if (node.kind != Shape::Kind::Array && part->index + 1 == node.parts.size())
                sum += std::exchange(element, 0);
        }
        return sum + element;
    }

    static bool is_single_byte(const Shape::Node& node) noexcept {
        return node.size == 1 && !ValueParts::is_compound(node);
    }

    const Shape& shape_;
    std::map<std::uint64_t, Column> columns_; ///< by path
};

std::optional<MessageDigest> make_digest(const Shape& shape, std::string_view message, bool with_length) try {
    if (shape.root().kind == Shape::Kind::Unknown) return std::nullopt;
    return DigestWalk{shape}.run(without_marker(shape, message), with_length);
} catch (const Failure&) {
    return std::nullopt;
}

} // namespace

std::string digest_of_message(const Shape& shape, std::string_view message, bool is_flat) {
    const auto digest = make_digest(shape, message, is_flat);
    if (!digest) return {};
    std::string bytes;
    append_big_endian<std::uint64_t>(bytes, digest->paths);
    append_big_endian<std::uint64_t>(bytes, digest->whole);
    for (const auto& [name, sum] : digest->columns)
        append_big_endian<std::uint64_t>(bytes, std::uint64_t{name} << 32U | sum);
    return bytes;
}

bool is_other_message(std::string_view digest, const Shape& shape, std::string_view message, bool is_flat) {
    constexpr std::size_t word_bytes = sizeof(std::uint64_t);
    const std::size_t words = digest.size() / word_bytes;
    const auto own = words < 2 ? std::nullopt : make_digest(shape, message, is_flat);
    if (!own) return false;

    const auto word = [digest](std::size_t i) {
        return read_big_endian<std::uint64_t>(digest, i * word_bytes);
    };
    if (word(0) == own->paths) return word(1) != own->whole;
    for (std::size_t i = 2; i < words; ++i) {
        const auto column = own->columns.find(static_cast<std::uint32_t>(word(i) >> 32U));
        if (column != own->columns.end() && column->second != static_cast<std::uint32_t>(word(i)))
            return true;
    }
    return false;
}

} // namespace muster::wire

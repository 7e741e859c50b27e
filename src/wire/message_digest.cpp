// SPDX-License-Identifier: Apache-2.0
/// A *path* leads from a message's root to a field or element, and its *column* sums the hashes of all values
/// there. A field that only one build has is a column that only one digest has, so the common columns must
/// agree. If both messages have the same paths, a hash of the whole must agree too. That one also shows which
/// values belong together in an element. The hash of a value includes its *place* in the lists around it.
///
/// A shape does not show what a serialize() writes, so the bytes of a class are one value. Its *form* is part
/// of the column's name, and differs whenever two builds write other bytes for the same value.
///
/// The form also differs if one build writes two values with different numbers of objects. So a class has a
/// further column for each *level* of its objects, which hashes their bytes without the objects inside them.
/// Its name includes the versions down to that level. The bytes of a level decide which objects the next one
/// has, so two values of one build have the same names down to the first level at which they differ.
#include "message_digest.hpp"

#include "archive_losses.hpp"
#include "base/byte_order.hpp"
#include "value_parts.hpp"
#include <algorithm>
#include <charconv>
#include <map>
#include <muster/hash.hpp>
#include <utility>
#include <vector>

namespace muster::wire {
namespace {

/// Further columns are not stored. They still count in the hash of the whole. Only a type with that many
/// fields has more, or a tree of that many nodes.
constexpr std::size_t digest_columns_max = 65'536;
constexpr auto enum_number_marker = static_cast<char>(detail::EnumCodec<Shape::Kind>::number_marker);

struct MessageDigest {
    std::uint64_t paths = 0; ///< the sum of all
    std::uint64_t whole = 0;
    std::map<std::uint32_t, std::uint32_t> columns{}; ///< sums, by the low bits of their names
};

struct DigestLevel {
    std::uint64_t versions = 0; ///< the sum of their hashes
    std::uint64_t sum = 0;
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

/// What only the reader's own type can tell about the bytes of a message. Each argument is a part of those.
class MessageTrace final : public detail::LoadObserver {
public:
    MessageTrace(MessageReader reader, std::string_view root) : root_(root) {
        if (reader.load == nullptr) return;
        const auto bytes = std::as_bytes(std::span{root});
        ArchiveLosses losses; // NOLINT(misc-const-correctness): it keeps this decoding from being reported
        try {
            IArchive archive{detail::Evolving{}, bytes, {}, this};
            reader.load(archive);
            is_complete_ = true;
        } catch (...) { // a serialize() may throw anything; the turn reports that
            is_complete_ = false;
        }
        std::ranges::sort(marks_, {}, &Mark::order);
    }

    /// Sums the versions of the objects in a class, which every appended field raises, and counts the
    /// enumerators that are written as numbers. Nothing if the reader does not understand all of the bytes.
    std::optional<std::uint64_t> form_of(std::string_view object) const {
        if (!is_complete_) return std::nullopt;
        const std::size_t begin = offset_of(object);
        std::uint64_t form = 0;
        for (auto mark = std::ranges::lower_bound(marks_, begin, {}, &Mark::offset);
             mark != marks_.end() && mark->offset < begin + object.size(); ++mark) {
            if (mark->kind == Mark::Kind::Skip) return std::nullopt;
            if (mark->kind == Mark::Kind::Object) form += mark->number;
            if (mark->kind == Mark::Kind::Enum && root_[mark->offset] == enum_number_marker)
                form += std::uint64_t{1} << 32U;
        }
        return form;
    }

    /// For an object that has a form.
    void add_levels(std::string_view object, std::uint64_t place, std::vector<DigestLevel>& levels) const {
        const std::size_t begin = offset_of(object);
        const Mark outer{Mark::Kind::Object, begin, begin, begin + object.size()};
        auto next = std::ranges::lower_bound(marks_, outer.order(), {}, &Mark::order);
        hash_own_bytes(outer, next, place, 0, levels);
    }

    bool begins_with_hashed_element(std::string_view bytes) const {
        return element_ends_.contains(offset_of(bytes));
    }

    /// The order of the bytes counts, but not that of the elements of a hash table among them.
    std::uint64_t hash_of(std::string_view value) const {
        return hash_between(offset_of(value), offset_of(value) + value.size());
    }

private:
    struct Mark {
        /// An element of a hash table comes before the object or enum with which it begins.
        enum class Kind : std::uint8_t { Element, Object, Enum, Skip };
        std::pair<std::size_t, Kind> order() const noexcept { return {offset, kind}; }

        Kind kind = Kind::Skip;
        std::size_t offset = 0;
        std::size_t content = 0; ///< the offset after an object's header and version
        std::size_t end = 0;
        std::uint64_t number = 0; ///< the version of an object, or the value of an enum
    };

    void on_object(std::size_t begin, std::size_t fields, std::size_t end, std::uint32_t version) override {
        marks_.push_back({Mark::Kind::Object, begin, fields, end, version});
    }
    void on_skipped_fields(std::size_t offset) override { marks_.push_back({Mark::Kind::Skip, offset}); }
    void on_enum(std::size_t begin, std::size_t end, std::uint64_t value) override {
        marks_.push_back({Mark::Kind::Enum, begin, end, end, value});
    }
    void on_hash_table_element(std::size_t begin, std::size_t end) override {
        if (begin == end) return;
        element_ends_.emplace(begin, end);
        marks_.push_back({Mark::Kind::Element, begin, begin, end});
    }

    /// Continues `hash` with the content of `outer`, but adds the objects in it to the levels from `depth`
    /// on. Moves `next` past the marks inside `outer`.
    std::uint64_t hash_own_bytes(const Mark& outer, std::vector<Mark>::const_iterator& next,
                                 std::uint64_t hash, std::size_t depth,
                                 std::vector<DigestLevel>& levels) const {
        std::size_t at = outer.content;
        std::uint64_t table = 0; // the sum of adjacent elements
        const auto add_up_to = [&](std::size_t end) {
            hash = digest_mix(hash + std::exchange(table, 0), hash_in_order(root_.substr(at, end - at)));
        };
        while (next != marks_.end() && next->offset < outer.end) {
            const Mark& inner = *next++;
            if (inner.kind != Mark::Kind::Element || inner.offset != at) add_up_to(inner.offset);
            at = inner.end;
            if (inner.kind == Mark::Kind::Element) {
                table += hash_own_bytes(inner, next, hash, depth, levels);
            } else if (inner.kind == Mark::Kind::Enum) {
                hash = digest_mix(hash, inner.number);
            } else {
                const std::uint64_t own = hash_own_bytes(inner, next, hash, depth + 1, levels);
                if (levels.size() <= depth) levels.resize(depth + 1);
                levels[depth].versions += digest_mix(0, inner.number);
                levels[depth].sum += own;
            }
        }
        add_up_to(outer.end);
        return hash;
    }

    std::size_t offset_of(std::string_view part) const noexcept {
        return static_cast<std::size_t>(part.data() - root_.data());
    }

    /// A table begins with its count. So its elements begin after `begin`, and none follows another table's.
    std::uint64_t hash_between(std::size_t begin, std::size_t end) const {
        std::uint64_t hash = 0;
        auto element = element_ends_.upper_bound(begin);
        const auto is_inside = [&] { return element != element_ends_.end() && element->first < end; };
        while (is_inside()) {
            hash = digest_mix(hash, hash_in_order(root_.substr(begin, element->first - begin)));
            std::uint64_t table = 0;
            for (begin = element->first; is_inside() && element->first == begin;
                 element = element_ends_.lower_bound(begin)) {
                table += hash_between(element->first, element->second);
                begin = element->second;
            }
            hash = digest_mix(hash, table);
        }
        return digest_mix(hash, hash_in_order(root_.substr(begin, end - begin)));
    }

    std::string_view root_;
    std::vector<Mark> marks_;                         ///< in their order(); at most two for each byte
    std::map<std::size_t, std::size_t> element_ends_; ///< of hash tables, by their first byte
    bool is_complete_ = false;
};

class DigestWalk {
public:
    DigestWalk(MessageReader reader, std::string_view message) noexcept
        : reader_(reader), shape_(*reader.shape), root_(without_marker(shape_, message)) {}

    /// Throws Failure.
    MessageDigest run() && {
        MessageDigest digest{.whole = visit(shape_.root(), root_, {})};
        std::vector<std::uint32_t> ambiguous; // another build may have only one of the two columns
        const auto add = [&](std::uint64_t name, std::uint64_t sum) {
            const auto [entry, is_new] =
                digest.columns.emplace(static_cast<std::uint32_t>(name), static_cast<std::uint32_t>(sum));
            if (!is_new) ambiguous.push_back(entry->first);
        };
        for (const auto& [path, column] : columns_) {
            const std::uint64_t name = digest_mix(path, column.class_form);
            digest.paths += name; // without the levels, which 0.15.0 lacks
            if (column.has_values) add(name, column.sum);
            std::uint64_t level_name = path;
            for (const DigestLevel& level : column.levels) {
                level_name = digest_mix(level_name, level.versions);
                add(level_name, level.sum);
            }
        }
        for (const std::uint32_t name : ambiguous) digest.columns.erase(name);
        return digest;
    }

private:
    struct Column {
        bool has_values = false;
        std::uint64_t sum = 0;
        std::uint64_t class_form = 0;
        std::vector<DigestLevel> levels{};
    };
    struct Position {
        std::uint64_t path = 0;
        std::uint64_t place = 0;
        std::size_t depth = 0;
    };

    /// Returns the hash of the whole value.
    std::uint64_t visit(const Shape::Node& node, std::string_view bytes, Position at) {
        using enum Shape::Kind;
        if (node.kind == Unknown || at.depth == Shape::depth_max)
            detail::refuse(0, "the shape does not describe this value");
        at.path = digest_mix(at.path, node.kind == Class ? 1 : 0);
        Column& column = columns_[at.path];
        const auto add = [&column, place = at.place](std::uint64_t value) {
            const std::uint64_t hash = digest_mix(place, value);
            column.has_values = true;
            column.sum += hash;
            return hash;
        };
        if (node.kind == Enum) return add(number_of_enumerator(node, bytes));
        if (!ValueParts::is_compound(node)) return add(hash_in_order(bytes));
        if (node.kind == Class) return add(visit_class(bytes, at.place, column));
        if (node.kind == List && is_single_byte(shape_[node.parts.front()]))
            return add(trace().hash_of(bytes));

        ValueParts parts{shape_, node, bytes};
        const std::uint64_t head = parts.head().empty() ? 0 : add(hash_in_order(parts.head()));
        return digest_mix(head, visit_parts(node, parts, at));
    }

    std::uint64_t visit_class(std::string_view bytes, std::uint64_t place, Column& column) {
        if (const auto form = trace().form_of(bytes)) {
            column.class_form += *form;
            trace().add_levels(bytes, place, column.levels);
            return trace().hash_of(bytes);
        }
        // The bytes of a newer release may hold anything: further fields, enumerators or a hash table.
        const auto markers = static_cast<std::uint64_t>(std::ranges::count(bytes, enum_number_marker));
        column.class_form += digest_mix(bytes.size(), markers);
        return hash_in_any_order(bytes);
    }

    std::uint64_t visit_parts(const Shape::Node& node, ValueParts& parts, Position at) {
        // A hash table with equal keys has the shape of a list.
        const bool is_sequence =
            node.kind == Shape::Kind::Array ||
            (node.kind == Shape::Kind::List && !trace().begins_with_hashed_element(parts.rest()));
        std::uint64_t sum = 0;
        std::uint64_t element = 0;
        for (std::uint64_t count = 0; const auto part = parts.next(); ++count) {
            // With its name in the path, a field that was retired under another name is not compared.
            const Shape::Part& declared = node.parts[part->index];
            const std::uint64_t step = digest_mix(part->index, hash_in_order(declared.name));
            const Position inner{digest_mix(at.path, step),
                                 is_sequence ? digest_mix(at.place, count) : at.place, at.depth + 1};
            if (!part->bytes.empty())
                element = digest_mix(element, visit(shape_[declared], part->bytes, inner));
            if (part->index + 1 == node.parts.size()) sum += std::exchange(element, 0);
        }
        return sum + element;
    }

    static bool is_single_byte(const Shape::Node& node) noexcept {
        return node.size == 1 && !ValueParts::is_compound(node);
    }

    /// A message without lists and classes is not decoded.
    const MessageTrace& trace() { return trace_ ? *trace_ : trace_.emplace(reader_, root_); }

    MessageReader reader_;
    const Shape& shape_;
    std::string_view root_;
    std::optional<MessageTrace> trace_;
    std::map<std::uint64_t, Column> columns_; ///< by path
};

/// A message that its shape does not describe has no paths, so only the same bytes are its retry.
MessageDigest make_digest(MessageReader reader, std::string_view message) try {
    if (reader.shape->root().kind == Shape::Kind::Unknown) return {.whole = hash_in_order(message)};
    return DigestWalk{reader, message}.run();
} catch (const Failure&) {
    return {.whole = hash_in_order(message)};
}

} // namespace

std::string digest_of_message(MessageReader reader, std::string_view message) {
    MessageDigest digest = make_digest(reader, message);
    while (digest.columns.size() > digest_columns_max) digest.columns.erase(digest.columns.begin());
    std::string bytes;
    append_big_endian<std::uint64_t>(bytes, digest.paths);
    append_big_endian<std::uint64_t>(bytes, digest.whole);
    for (const auto& [name, sum] : digest.columns)
        append_big_endian<std::uint64_t>(bytes, std::uint64_t{name} << 32U | sum);
    return bytes;
}

bool is_other_message(std::string_view digest, MessageReader reader, std::string_view message) {
    constexpr std::size_t word_bytes = sizeof(std::uint64_t);
    const std::size_t words = digest.size() / word_bytes;
    if (words < 2) return false;
    const MessageDigest own = make_digest(reader, message);

    const auto word = [digest](std::size_t i) {
        return read_big_endian<std::uint64_t>(digest, i * word_bytes);
    };
    if (word(0) == own.paths) return word(1) != own.whole;
    for (std::size_t i = 2; i < words; ++i) {
        const auto column = own.columns.find(static_cast<std::uint32_t>(word(i) >> 32U));
        if (column != own.columns.end() && column->second != static_cast<std::uint32_t>(word(i))) return true;
    }
    return false;
}

} // namespace muster::wire

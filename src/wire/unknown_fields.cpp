// SPDX-License-Identifier: Apache-2.0
#include "unknown_fields.hpp"

#include <muster/hash.hpp>
#include <muster/wire/serializer.hpp>

namespace muster::wire {
namespace {

using UnknownPlace = UnknownFields::Place;

constexpr char evolving_marker_char = static_cast<char>(detail::evolving_marker);

std::uint64_t digest_of_value(std::string_view bytes) {
    return Hasher{"unknown fields"}.add(bytes).finish().low | 1U;
}

/// Passes over values of the evolving format. Throws Failure at wrong bytes and at an unknown node.
class ValueSkipper {
public:
    ValueSkipper(const Shape& shape, std::string_view bytes) noexcept
        : shape_(shape), bytes_(bytes), archive_(detail::Evolving{}, std::as_bytes(std::span{bytes}), {}) {}

    std::string_view rest() const noexcept { return bytes_.substr(archive_.offset()); }
    /// Enters the object that the bytes hold, and returns its version.
    std::uint32_t open_object() {
        const std::uint32_t version = archive_.begin_object(0).written;
        if (archive_.remaining() != rest().size()) detail::refuse(0, "bytes follow the object");
        return version;
    }
    std::string_view next(const Shape::Part& part) {
        const std::size_t begin = archive_.offset();
        skip(shape_[part]);
        return bytes_.substr(begin, archive_.offset() - begin);
    }

private:
    void skip(const Shape::Node& node) {
        using enum Shape::Kind;
        archive_.enter();
        switch (node.kind) {
        case Unknown: detail::refuse(archive_.offset(), "the length of this value is unknown");
        case Bool:
        case Byte:
        case Float: archive_.get_bytes(node.size); break;
        case Signed:
        case Unsigned: node.size == 1 ? archive_.get_byte() : archive_.get_varint<Uint128>(); break;
        case Char: skip_as<char32_t>(); break;
        case String: archive_.get_text(); break;
        case Enum: skip_enum(); break;
        case Option: skip_parts(node, archive_.get_flag("an option's tag must be 0 or 1") ? 1 : 0); break;
        case List:
        case Set:
        case Map: skip_parts(node, archive_.get_varint<std::uint64_t>()); break;
        case Array: skip_parts(node, node.size); break;
        case Tuple: skip_parts(node, 1); break;
        case Variant: skip_alternative(node); break;
        case Struct:
        case Class:
        case Actor:
        case Chrono: archive_.get_bytes(archive_.get_varint<std::uint64_t>() / 2); break;
        }
        archive_.leave();
    }
    template <class T>
    void skip_as() {
        T value{};
        archive_ >> value;
    }
    void skip_enum() {
        constexpr auto marker = static_cast<char>(detail::EnumCodec<Shape::Kind>::number_marker);
        if (rest().starts_with(marker)) archive_.get_byte();
        archive_.get_varint<Uint128>();
    }
    void skip_parts(const Shape::Node& node, std::uint64_t times) {
        for (; times > 0; --times) {
            const std::size_t begin = archive_.offset();
            for (const Shape::Part& part : node.parts) skip(shape_[part]);
            if (archive_.offset() == begin) return; // so are all the others
        }
    }
    void skip_alternative(const Shape::Node& node) {
        const auto index = archive_.get_varint<std::uint32_t>();
        if (index >= node.parts.size()) detail::refuse(archive_.offset(), "there is no such alternative");
        skip(shape_[node.parts[index]]);
    }

    const Shape& shape_;
    const std::string_view bytes_;
    IArchive archive_;
};

/// The bytes of an object or a tuple.
struct SplitValue {
    std::uint32_t version = 0;
    std::vector<std::string_view> parts{}; ///< as far as the bytes and the shape go
    std::string_view rest{};
};

/// Nothing for another kind of value, or one that cannot be taken apart.
std::optional<SplitValue> split_value(const Shape& shape, const Shape::Node& node,
                                      std::string_view bytes) try {
    if (node.kind != Shape::Kind::Struct && node.kind != Shape::Kind::Class &&
        node.kind != Shape::Kind::Tuple)
        return std::nullopt;
    ValueSkipper skipper{shape, bytes};
    SplitValue split{.version = node.is_object() ? skipper.open_object() : 0};
    split.parts.reserve(node.parts.size());
    for (const Shape::Part& part : node.parts)
        split.parts.push_back(skipper.rest().empty() ? std::string_view{} : skipper.next(part));
    split.rest = skipper.rest();
    return split;
} catch (const Failure&) {
    return std::nullopt;
}

/// Where the fields cannot be told apart, a stored value that is longer than the reader's has unknown ones.
std::optional<UnknownPlace> whole_place(std::string_view stored, std::string_view own) {
    if (stored.size() <= own.size()) return std::nullopt;
    return UnknownPlace{.own_digest = digest_of_value(own), .bytes = std::string{stored}};
}

std::optional<UnknownPlace> find_place(const Shape& shape, const Shape::Node& node, std::string_view stored,
                                       std::string_view own, std::size_t depth) {
    // An enumerator that was stored without an index is longer, but has no fields.
    if (stored.empty() || stored == own || node.kind == Shape::Kind::Enum) return std::nullopt;
    const auto theirs = depth < Shape::depth_max ? split_value(shape, node, stored) : std::nullopt;
    const auto ours = theirs ? split_value(shape, node, own) : std::nullopt;
    if (!ours) return whole_place(stored, own);

    UnknownPlace place{.version = theirs->version};
    if (node.kind == Shape::Kind::Class) {
        if (theirs->version < ours->version) return std::nullopt;
        // Only the reader's own bytes show where the fields of its serialize() end.
        if (theirs->version == ours->version || !theirs->rest.starts_with(ours->rest))
            return whole_place(stored, own);
        place.bytes = theirs->rest.substr(ours->rest.size());
    } else if (node.kind == Shape::Kind::Struct) {
        place.bytes = theirs->rest;
    }
    for (std::size_t i = 0; i < node.parts.size(); ++i)
        if (auto inner =
                find_place(shape, shape[node.parts[i]], theirs->parts[i], ours->parts[i], depth + 1)) {
            inner->part = i;
            place.inner.push_back(*std::move(inner));
        }
    if (place.bytes.empty() && place.inner.empty()) return std::nullopt;
    return place;
}

void append_varint(std::string& bytes, std::uint64_t value) {
    std::array<std::byte, varint_bytes_max> buffer{};
    const std::byte* const end = put_varint(buffer.data(), value);
    bytes.append(reinterpret_cast<const char*>(buffer.data()), static_cast<std::size_t>(end - buffer.data()));
}

/// Appends `changed` with the unknown fields of `place` to merged.bytes.
void merge_place(const Shape& shape, const Shape::Node& node, const UnknownPlace& place,
                 std::string_view changed, const std::string& path, UnknownFields::Merged& merged) {
    const auto split = place.own_digest == 0 ? split_value(shape, node, changed) : std::nullopt;
    if (!split) {
        const bool is_unchanged = place.own_digest == digest_of_value(changed);
        merged.bytes += is_unchanged ? place.bytes : changed;
        merged.has_kept = merged.has_kept || is_unchanged;
        if (!is_unchanged && merged.lost_in.empty()) merged.lost_in = path;
        return;
    }

    const std::size_t begin = merged.bytes.size();
    const std::uint32_t version = place.bytes.empty() ? split->version : place.version;
    if (version != 0) append_varint(merged.bytes, version);
    auto inner = place.inner.begin();
    for (std::size_t i = 0; i < node.parts.size(); ++i) {
        const Shape::Part& part = node.parts[i];
        if (inner != place.inner.end() && inner->part == i)
            merge_place(shape, shape[part], *inner++, split->parts[i],
                        part.name.empty() ? path : path + '.' + part.name, merged);
        else
            merged.bytes += split->parts[i];
    }
    merged.bytes.append(split->rest).append(place.bytes);
    merged.has_kept = merged.has_kept || !place.bytes.empty();
    if (!node.is_object()) return;

    std::string header;
    append_varint(header, 2 * (merged.bytes.size() - begin) + (version != 0 ? 1 : 0));
    merged.bytes.insert(begin, header);
}

/// What precedes the root's value.
std::size_t marker_bytes_of(const Shape& shape, std::string_view bytes) noexcept {
    return shape.root().kind != Shape::Kind::Unknown && bytes.starts_with(evolving_marker_char) ? 1 : 0;
}

} // namespace

std::optional<UnknownFields> UnknownFields::find(const Shape& reader, std::string_view stored,
                                                 std::string_view own) {
    stored.remove_prefix(marker_bytes_of(reader, stored));
    own.remove_prefix(marker_bytes_of(reader, own));
    auto root = find_place(reader, reader.root(), stored, own, 0);
    if (!root) return std::nullopt;
    return UnknownFields{*std::move(root)};
}

UnknownFields::Merged UnknownFields::merge(const Shape& reader, std::string_view changed) const {
    const std::size_t marker = marker_bytes_of(reader, changed);
    Merged merged{.bytes = std::string{changed.substr(0, marker)}};
    merge_place(reader, reader.root(), root_, changed.substr(marker), "state", merged);
    return merged;
}

} // namespace muster::wire

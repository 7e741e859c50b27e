// SPDX-License-Identifier: Apache-2.0
#include "value_parts.hpp"

#include <muster/wire/serializer.hpp>

namespace muster::wire {
namespace {

constexpr const char* option_tag_advice = "an option's tag must be 0 or 1";

/// Whether a value follows. The root of an object table may have a reference in its place.
bool read_option_head(IArchive& archive) {
    if (archive.remaining() == 0 || archive.rest().front() != detail::reference_tag)
        return archive.get_flag(option_tag_advice);
    archive.get_byte();
    archive.get_varint<std::uint64_t>();
    return false;
}

} // namespace

bool ValueParts::is_compound(const Shape::Node& node) noexcept {
    using enum Shape::Kind;
    return node.kind == Option || node.kind == List || node.kind == Set || node.kind == Map ||
           node.kind == Array || node.kind == Tuple || node.kind == Variant || node.kind == Struct ||
           node.kind == Class;
}

ValueParts::ValueParts(const Shape& shape, const Shape::Node& node, std::string_view bytes)
    : shape_(shape), node_(node), bytes_(bytes),
      archive_(detail::Evolving{}, std::as_bytes(std::span{bytes}), {}) {
    using enum Shape::Kind;
    if (node.is_object()) {
        version_ = archive_.begin_object(0).written;
        if (archive_.remaining() != rest().size()) detail::refuse(0, "bytes follow the object");
        return;
    }
    if (node.kind == Option)
        rounds_left_ = read_option_head(archive_) ? 1 : 0;
    else if (node.kind == Variant)
        index_ = read_alternative(node);
    else if (node.kind == Array)
        rounds_left_ = node.size;
    else if (node.kind != Tuple)
        rounds_left_ = archive_.get_varint<std::uint64_t>();
    round_offset_ = archive_.offset();
    head_ = bytes.substr(0, round_offset_);
}

std::optional<ValuePart> ValueParts::next() {
    if (rounds_left_ == 0 || node_.parts.empty()) return std::nullopt;
    const std::size_t begin = archive_.offset();
    if (node_.kind != Shape::Kind::Struct || !rest().empty()) skip(shape_[node_.parts[index_]]);
    const ValuePart part{index_, bytes_.substr(begin, archive_.offset() - begin)};

    if (++index_ == node_.parts.size() || node_.kind == Shape::Kind::Variant) {
        // If a round has taken no bytes, so do all the others.
        rounds_left_ = archive_.offset() == round_offset_ ? 0 : rounds_left_ - 1;
        round_offset_ = archive_.offset();
        index_ = 0;
    }
    return part;
}

void ValueParts::skip(const Shape::Node& node) {
    using enum Shape::Kind;
    archive_.enter();
    switch (node.kind) {
    case Unknown: detail::refuse(archive_.offset(), "the length of this value is unknown");
    case Bool:
    case Byte:
    case Float: archive_.get_bytes(node.size); break;
    case Signed:
    case Unsigned: node.size == 1 ? archive_.get_byte() : archive_.get_varint<Uint128>(); break;
    case Char: {
        char32_t character{};
        archive_ >> character;
        break;
    }
    case String: archive_.get_text(); break;
    case Enum:
        if (rest().starts_with(static_cast<char>(detail::EnumCodec<Shape::Kind>::number_marker)))
            archive_.get_byte();
        archive_.get_varint<Uint128>();
        break;
    case Option: skip_parts(node, read_option_head(archive_) ? 1 : 0); break;
    case List:
    case Set:
    case Map: skip_parts(node, archive_.get_varint<std::uint64_t>()); break;
    case Array: skip_parts(node, node.size); break;
    case Tuple: skip_parts(node, 1); break;
    case Variant: skip(shape_[node.parts[read_alternative(node)]]); break;
    case Struct:
    case Class:
    case Actor:
    case Chrono: archive_.get_bytes(archive_.get_varint<std::uint64_t>() / 2); break;
    }
    archive_.leave();
}

void ValueParts::skip_parts(const Shape::Node& node, std::uint64_t times) {
    for (; times > 0; --times) {
        const std::size_t begin = archive_.offset();
        for (const Shape::Part& part : node.parts) skip(shape_[part]);
        if (archive_.offset() == begin) return; // so are all the others
    }
}

std::size_t ValueParts::read_alternative(const Shape::Node& node) {
    const auto index = archive_.get_varint<std::uint32_t>();
    if (index >= node.parts.size()) detail::refuse(archive_.offset(), "there is no such alternative");
    return index;
}

std::string_view without_marker(const Shape& shape, std::string_view bytes) noexcept {
    const bool has_marker = shape.root().kind != Shape::Kind::Unknown &&
                            bytes.starts_with(static_cast<char>(detail::evolving_marker));
    return bytes.substr(has_marker ? 1 : 0);
}

} // namespace muster::wire

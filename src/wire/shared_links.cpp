// SPDX-License-Identifier: Apache-2.0
#include "shared_links.hpp"

#include "base/byte_order.hpp"
#include "value_parts.hpp"
#include <muster/hash.hpp>
#include <muster/wire/serializer.hpp>

namespace muster::wire {
namespace {

/// Added to the root's version. No class has such a version, and no field's content can imitate it.
constexpr std::uint32_t linked_version = std::uint32_t{1} << 30U;
/// No integer, length or tag begins with it, so a reader that expects a field there fails.
constexpr std::uint8_t links_marker = 0xff;
constexpr std::size_t links_length_bytes = sizeof(std::uint32_t);
/// 0.15.0 accepts no further field, but only compares the first pointers with each other. So the places are
/// in the high bits of one of those, wherever it occurs.
constexpr unsigned link_places_shift = 32;

/// The marker, the digest of the value without its links, and the fields of SharedLinks.
using LinksField =
    std::tuple<std::uint8_t, std::uint64_t, std::uint64_t, decltype(SharedLinks::firsts), bool>;

std::uint64_t digest_of_linked(std::string_view bytes) { return Hasher{"linked"}.add(bytes).finish().low; }

std::string bincode_of(const auto& value) { return std::string{encode(value).value().text()}; }

struct RootFrame {
    /// Nothing unless `bytes` are an object in the evolving format.
    static std::optional<RootFrame> of(const Shape& shape, std::string_view bytes) try {
        const std::string_view object = without_marker(shape, bytes);
        if (!shape.root().is_object() || object.size() == bytes.size()) return std::nullopt;
        const ValueParts parts{shape, shape.root(), object};
        return RootFrame{parts.version(), parts.rest()};
    } catch (const Failure&) {
        return std::nullopt;
    }

    std::string bytes() const {
        const std::string written = version != 0 ? bincode_of(version) : std::string{};
        const std::uint64_t header = 2 * (written.size() + fields.size()) + (version != 0 ? 1 : 0);
        return (static_cast<char>(detail::evolving_marker) + bincode_of(header) + written).append(fields);
    }

    std::uint32_t version = 0;
    std::string_view fields{};
};

} // namespace

std::string field_of_links(std::string_view bytes, const SharedLinks& links) {
    auto firsts = links.firsts;
    for (auto& [pointer, first] : firsts)
        if (first == links.firsts.front().second) first |= std::uint64_t{links.places} << link_places_shift;
    return bincode_of(LinksField{links_marker, digest_of_linked(bytes), links.pointers, std::move(firsts),
                                 links.may_more_follow});
}

std::optional<SharedLinks> links_of_field(std::string_view bytes, std::string_view field) {
    auto decoded = decode<LinksField>(std::as_bytes(std::span{field}));
    if (!decoded || std::get<0>(*decoded) != links_marker) return std::nullopt;
    auto& [marker, digest, pointers, firsts, may_more_follow] = *decoded;
    if (digest != digest_of_linked(bytes) || firsts.empty()) return SharedLinks{};
    const auto places = static_cast<std::uint32_t>(firsts.front().second >> link_places_shift);
    return SharedLinks{pointers, std::move(firsts), may_more_follow, places};
}

std::optional<std::string> with_links(const Shape& shape, std::string_view bytes, const SharedLinks& links) {
    const auto root = RootFrame::of(shape, bytes);
    if (!root) return std::nullopt;
    std::string fields{root->fields};
    fields += field_of_links(bytes, links);
    append_little_endian<std::uint32_t>(fields,
                                        static_cast<std::uint32_t>(fields.size() - root->fields.size()));
    return RootFrame{root->version + linked_version, fields}.bytes();
}

std::optional<UnlinkedValue> without_links(const Shape& shape, std::string_view bytes) {
    const auto root = RootFrame::of(shape, bytes);
    if (!root || root->version < linked_version || root->fields.size() < links_length_bytes)
        return std::nullopt;
    const std::size_t end = root->fields.size() - links_length_bytes;
    const std::size_t length = read_little_endian<std::uint32_t>(root->fields, end);
    if (length > end) return std::nullopt;
    std::string value =
        RootFrame{root->version - linked_version, root->fields.substr(0, end - length)}.bytes();
    auto links = links_of_field(value, root->fields.substr(end - length, length));
    if (!links) return std::nullopt;
    return UnlinkedValue{std::move(value), *std::move(links)};
}

} // namespace muster::wire

// SPDX-License-Identifier: Apache-2.0
/// How the unknown fields of a stored value are found.
#include "unknown_fields.hpp"

#include "known_values.hpp"
#include "part_matches.hpp"
#include <algorithm>
#include <array>

namespace muster::wire {
namespace {

/// A hash table inside a serialize() changes only the order of its object's bytes.
bool have_same_bytes(std::string_view one, std::string_view other) {
    if (one == other) return true;
    std::array<std::ptrdiff_t, 256> surplus{};
    for (const char byte : one) ++surplus[static_cast<unsigned char>(byte)];
    for (const char byte : other) --surplus[static_cast<unsigned char>(byte)];
    return std::ranges::all_of(surplus, [](std::ptrdiff_t count) { return count == 0; });
}

class PlaceSearch {
public:
    using Place = UnknownFields::Place;

    explicit PlaceSearch(const Shape& shape) noexcept : shape_(shape) {}

    std::optional<Place> find(const Shape::Node& node, std::string_view stored, std::string_view own,
                              std::size_t depth) const {
        if (stored.empty() || stored == own || is_plain(shape_, node)) return std::nullopt;
        const auto theirs = split_value(shape_, node, stored, depth);
        const auto ours = theirs ? split_value(shape_, node, own, depth) : std::nullopt;
        const auto matches = ours ? pair_parts(node, *theirs, *ours, depth) : std::nullopt;
        if (!matches) return whole(stored, own);

        Place place{.version = theirs->version};
        if (node.kind == Shape::Kind::Class) {
            if (theirs->version < ours->version) return std::nullopt;
            // Only the reader's own bytes show where the fields of its serialize() end.
            if (theirs->version == ours->version ||
                !have_same_bytes(theirs->rest.substr(0, ours->rest.size()), ours->rest))
                return whole(stored, own);
            place.bytes = theirs->rest.substr(ours->rest.size());
        } else if (node.kind == Shape::Kind::Struct) {
            place.bytes = theirs->rest;
        }
        for (std::size_t i = 0; i < ours->parts.size(); ++i) {
            const ValuePart& part = ours->parts[i];
            const std::string_view source = theirs->parts[matches->sources[i]].bytes;
            if (auto inner = find(shape_[node.parts[part.index]], source, part.bytes, depth + 1)) {
                inner->part = i;
                place.inner.push_back(*std::move(inner));
            }
        }
        if (place.bytes.empty() && place.inner.empty()) return std::nullopt;
        return place;
    }

private:
    /// Where the fields cannot be told apart, a stored value that is longer than the reader's has unknown
    /// ones.
    static std::optional<Place> whole(std::string_view stored, std::string_view own) {
        if (stored.size() <= own.size()) return std::nullopt;
        return Place{.is_whole = true, .bytes = std::string{stored}};
    }

    /// Finds the stored part from which each own one was decoded. A hash table may have changed their order.
    std::optional<PartMatches> pair_parts(const Shape::Node& node, const SplitValue& theirs,
                                          const SplitValue& ours, std::size_t depth) const {
        using enum Shape::Kind;
        if (theirs.head != ours.head || theirs.parts.size() != ours.parts.size()) return std::nullopt;
        const bool may_reorder = node.kind == List || node.kind == Set || node.kind == Map;
        if (!may_reorder || do_parts_agree(node, theirs, ours, node.kind == Map ? 2 : 1, depth))
            return PartMatches::in_order(ours.parts.size());
        PartMatches matches = PartMatches::of(shape_, node, theirs, ours);
        if (std::ranges::count(matches.sources, PartMatches::none) != 0) return std::nullopt;
        return matches;
    }

    bool do_parts_agree(const Shape::Node& node, const SplitValue& theirs, const SplitValue& ours,
                        std::size_t stride, std::size_t depth) const {
        if (theirs.head != ours.head || theirs.parts.size() != ours.parts.size()) return false;
        for (std::size_t i = 0; i < ours.parts.size(); i += stride)
            if (!agrees(shape_[node.parts[ours.parts[i].index]], theirs.parts[i].bytes, ours.parts[i].bytes,
                        depth + 1))
                return false;
        return true;
    }

    /// Whether they are equal in all fields that both have.
    bool agrees(const Shape::Node& node, std::string_view stored, std::string_view own,
                std::size_t depth) const {
        if (stored.empty() || stored == own) return true;
        const auto theirs = split_value(shape_, node, stored, depth);
        const auto ours = theirs ? split_value(shape_, node, own, depth) : std::nullopt;
        if (!ours) return false;
        if (node.kind == Shape::Kind::Class)
            return theirs->rest.starts_with(ours->rest) || ours->rest.starts_with(theirs->rest);
        if (do_parts_agree(node, *theirs, *ours, 1, depth)) return true;
        return (node.kind == Shape::Kind::Set || node.kind == Shape::Kind::Map) &&
               known_digest(shape_, node, stored) == known_digest(shape_, node, own);
    }

    const Shape& shape_;
};

bool lie_in_container(const Shape& shape, const Shape::Node& node, const UnknownFields::Place& place) {
    if (place.is_whole || (!node.is_object() && node.kind != Shape::Kind::Tuple)) return true;
    return std::ranges::any_of(place.inner, [&](const UnknownFields::Place& inner) {
        return lie_in_container(shape, shape[node.parts[inner.part]], inner);
    });
}

} // namespace

std::optional<UnknownFields> UnknownFields::find(const Shape& reader, std::string_view stored,
                                                 std::string_view own) {
    own = without_marker(reader, own);
    auto root = PlaceSearch{reader}.find(reader.root(), without_marker(reader, stored), own, 0);
    if (!root) return std::nullopt;
    return UnknownFields{*std::move(root), own};
}

bool UnknownFields::can_be_lost(const Shape& reader) const {
    return lie_in_container(reader, reader.root(), root_);
}

} // namespace muster::wire

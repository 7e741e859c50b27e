// SPDX-License-Identifier: Apache-2.0
#include "known_values.hpp"

#include <map>
#include <numeric>

namespace muster::wire {
namespace {

constexpr std::string_view known_domain = "known value";

Hash128 known_digest_at(const Shape& shape, const Shape::Node& node, std::string_view bytes,
                        std::size_t depth) {
    const auto split =
        node.kind == Shape::Kind::Class ? std::nullopt : split_value(shape, node, bytes, depth);
    if (!split) return Hasher{known_domain}.add(bytes).finish();

    const auto digest_of_part = [&](std::size_t i) {
        return known_digest_at(shape, shape[node.parts[split->parts[i].index]], split->parts[i].bytes,
                               depth + 1);
    };
    Hasher hasher{known_domain};
    hasher.add(split->head);
    Hash128 unordered;
    for (std::size_t i = 0; i < split->parts.size(); ++i) {
        if (node.kind == Shape::Kind::Set)
            unordered += digest_of_part(i);
        else if (node.kind != Shape::Kind::Map)
            hasher.add(digest_of_part(i));
        else if (i % 2 == 1)
            unordered += Hasher{known_domain}.add(digest_of_part(i - 1)).add(digest_of_part(i)).finish();
    }
    return hasher.add(unordered).finish();
}

} // namespace

bool is_plain(const Shape& shape, const Shape::Node& node) noexcept {
    const auto is_scalar = [](const Shape::Node& one) {
        return !ValueParts::is_compound(one) && !one.is_object() && one.kind != Shape::Kind::Unknown;
    };
    const bool is_sequence =
        node.kind == Shape::Kind::List || node.kind == Shape::Kind::Array || node.kind == Shape::Kind::Option;
    return is_scalar(is_sequence ? shape[node.parts.front()] : node);
}

std::optional<SplitValue> split_value(const Shape& shape, const Shape::Node& node, std::string_view bytes,
                                      std::size_t depth) try {
    if (bytes.empty() || depth >= Shape::depth_max || !ValueParts::is_compound(node) || is_plain(shape, node))
        return std::nullopt;
    ValueParts parts{shape, node, bytes};
    SplitValue split{.version = parts.version(), .head = parts.head()};
    split.parts.reserve(node.parts.size());
    while (const auto part = parts.next()) split.parts.push_back(*part);
    split.rest = parts.rest();
    return split;
} catch (const Failure&) {
    return std::nullopt;
}

Hash128 known_digest(const Shape& shape, const Shape::Node& node, std::string_view bytes) {
    return known_digest_at(shape, node, bytes, 0);
}

PartMatches PartMatches::in_order(std::size_t parts) {
    PartMatches matches{.sources = std::vector<std::size_t>(parts)};
    std::iota(matches.sources.begin(), matches.sources.end(), std::size_t{0});
    return matches;
}

PartMatches PartMatches::of(const Shape& shape, const Shape::Node& node, const SplitValue& before,
                            const SplitValue& after) {
    if (node.is_object() || node.kind == Shape::Kind::Tuple) return in_order(after.parts.size());

    struct Equals {
        std::vector<std::size_t> parts;
        std::size_t taken = 0;
    };
    const auto identity = [&](const ValuePart& part) {
        return std::pair{part.index, known_digest(shape, shape[node.parts[part.index]], part.bytes)};
    };
    const std::size_t stride = node.kind == Shape::Kind::Map ? 2 : 1;
    std::map<std::pair<std::size_t, Hash128>, Equals> earlier;
    for (std::size_t i = 0; i < before.parts.size(); i += stride)
        earlier[identity(before.parts[i])].parts.push_back(i);

    PartMatches matches{.sources = std::vector<std::size_t>(after.parts.size(), none)};
    for (std::size_t i = 0; i < after.parts.size(); i += stride) {
        const auto found = earlier.find(identity(after.parts[i]));
        if (found == earlier.end() || found->second.taken == found->second.parts.size()) continue;
        const std::size_t source = found->second.parts[found->second.taken++];
        for (std::size_t part = 0; part < stride; ++part) matches.sources[i + part] = source + part;
    }
    for (auto& [key, equals] : earlier)
        if (equals.taken != 0 && equals.taken < equals.parts.size())
            matches.thinned.push_back(std::move(equals.parts));
    return matches;
}

} // namespace muster::wire

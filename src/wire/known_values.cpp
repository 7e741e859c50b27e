// SPDX-License-Identifier: Apache-2.0
#include "known_values.hpp"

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

} // namespace muster::wire

// SPDX-License-Identifier: Apache-2.0
#include "unknown_fields.hpp"

#include "object_table.hpp"
#include "value_parts.hpp"
#include <algorithm>
#include <array>
#include <map>
#include <set>

namespace muster::wire {
namespace {

/// Whether it is a number, an enum or a string, or a sequence of those. Such a value cannot gain fields.
bool cannot_gain_fields(const Shape& shape, const Shape::Node& node) noexcept {
    using enum Shape::Kind;
    const bool is_sequence = node.kind == List || node.kind == Array || node.kind == Option;
    const Shape::Node& item = is_sequence ? shape[node.parts.front()] : node;
    return !ValueParts::is_compound(item) && !item.is_object() && item.kind != Unknown;
}

/// All that ValueParts reads of a value.
struct SplitValue {
    /// Nothing if the value cannot be taken apart.
    static std::optional<SplitValue> of(const Shape& shape, const Shape::Node& node,
                                        std::string_view bytes) try {
        if (!ValueParts::is_compound(node)) return std::nullopt;
        ValueParts parts{shape, node, bytes};
        SplitValue split{.version = parts.version()};
        while (const auto part = parts.next()) split.parts.push_back(*part);
        split.rest = parts.rest();
        return split;
    } catch (const Failure&) {
        return std::nullopt;
    }

    std::uint32_t version = 0;
    std::vector<ValuePart> parts{};
    std::string_view rest{};
};

using NodeSet = std::set<const Shape::Node*>;

/// The signs of unknown fields in one state. They do not depend on the order of a hash table.
struct FieldSigns {
    FieldSigns(const Shape& shape, std::string_view bytes) {
        add(shape, shape.root(), without_marker(shape, bytes), 0);
    }

    void add(const Shape& shape, const Shape::Node& node, std::string_view bytes, std::size_t depth) {
        if (bytes.empty() || cannot_gain_fields(shape, node)) return;
        const auto split = depth < Shape::depth_max ? SplitValue::of(shape, node, bytes) : std::nullopt;
        if (!split || node.kind == Shape::Kind::Class) {
            auto& [version, size] = opaque[&node];
            version = std::max(version, split ? split->version : 0);
            size += bytes.size();
            return;
        }
        if (node.kind == Shape::Kind::Struct && !split->rest.empty()) longer_structs.insert(&node);
        for (const ValuePart& part : split->parts)
            add(shape, shape[node.parts[part.index]], part.bytes, depth + 1);
    }

    NodeSet longer_structs;
    /// The highest version and the total bytes of the values into which the shape does not look, such as
    /// those of a class. A higher version has unknown fields, and so have more bytes of the same version.
    std::map<const Shape::Node*, std::pair<std::uint32_t, std::size_t>> opaque;
};

/// The types of which a stored state has values with unknown fields.
class GrownTypes {
public:
    GrownTypes(const Shape& shape, std::string_view stored, std::string_view own)
        : shape_(shape), stored_(shape, stored), grown_(stored_.longer_structs) {
        FieldSigns ours{shape, own};
        for (const auto& [node, extent] : stored_.opaque) {
            if (extent <= ours.opaque[node]) continue;
            grown_.insert(node);
            has_grown_class_ = has_grown_class_ || node->kind == Shape::Kind::Class;
        }
    }

    /// Whether a value of that type can hold one of them.
    bool occur_in(const Shape::Node& type) const {
        NodeSet seen{&type};
        for (std::vector<const Shape::Node*> open{&type}; !open.empty();) {
            const Shape::Node* const node = open.back();
            open.pop_back();
            if (may_have_grown(*node)) return true;
            for (const Shape::Part& part : node->parts)
                if (seen.insert(&shape_[part]).second) open.push_back(&shape_[part]);
        }
        return false;
    }

private:
    /// A shape does not name its classes, so one without a stored value may be one that has grown.
    bool may_have_grown(const Shape::Node& node) const {
        return grown_.contains(&node) ||
               (has_grown_class_ && node.kind == Shape::Kind::Class && !stored_.opaque.contains(&node));
    }

    const Shape& shape_;
    const FieldSigns stored_;
    NodeSet grown_;
    bool has_grown_class_ = false;
};

/// Nothing unless the state has fields.
std::optional<SplitValue> split_state(const Shape& shape, std::string_view bytes) {
    const Shape::Node& root = shape.root();
    if (!root.is_object() && root.kind != Shape::Kind::Tuple) return std::nullopt;
    return SplitValue::of(shape, root, without_marker(shape, bytes));
}

/// A hash table inside a serialize() changes only the order of its object's bytes.
bool have_same_bytes(std::string_view one, std::string_view other) {
    if (one == other) return true;
    std::array<std::ptrdiff_t, 256> surplus{};
    for (const char byte : one) ++surplus[static_cast<unsigned char>(byte)];
    for (const char byte : other) --surplus[static_cast<unsigned char>(byte)];
    return std::ranges::all_of(surplus, [](std::ptrdiff_t count) { return count == 0; });
}

/// Whether the stored state has the reader's fields, and any further ones after them. In a class, only the
/// reader's own bytes show where the fields of its serialize() end.
bool have_same_front(const Shape::Node& root, const SplitValue& stored, const SplitValue& own) {
    if (root.kind != Shape::Kind::Class) return stored.parts.size() == own.parts.size() && own.rest.empty();
    return stored.version > own.version && have_same_bytes(stored.rest.substr(0, own.rest.size()), own.rest);
}

std::string varint_of(std::uint64_t value) {
    std::array<std::byte, varint_bytes_max> buffer{};
    const std::byte* const end = put_varint(buffer.data(), value);
    return {reinterpret_cast<const char*>(buffer.data()), static_cast<std::size_t>(end - buffer.data())};
}

std::string path_of_field(const Shape::Part& field) {
    return field.name.empty() ? "state" : "state." + field.name;
}

} // namespace

std::optional<UnknownFields> UnknownFields::find(const Shape& reader, std::string_view stored,
                                                 std::string_view own) {
    const Shape::Node& root = reader.root();
    const auto theirs = split_state(reader, stored);
    const auto ours = split_state(reader, own);
    const GrownTypes grown{reader, stored, own};
    UnknownFields found;
    if (theirs && ours && have_same_front(root, *theirs, *ours)) {
        found.trailing_ = theirs->rest.substr(ours->rest.size());
        found.version_ = theirs->version;
        for (std::size_t i = 0; i < ours->parts.size(); ++i)
            if (grown.occur_in(reader[root.parts[i]]))
                found.holders_.push_back(
                    {i, std::string{ours->parts[i].bytes}, std::string{theirs->parts[i].bytes}});
    } else if (grown.occur_in(root)) {
        found.holders_.push_back({std::nullopt, std::string{own}, std::string{stored}});
    }
    if (found.holders_.empty() && found.trailing_.empty()) return std::nullopt;
    return found;
}

UnknownFields UnknownFields::in_whole(std::string_view stored, std::string_view own) {
    UnknownFields found;
    found.holders_.push_back({std::nullopt, std::string{own}, std::string{stored}});
    return found;
}

UnknownFields::Merged UnknownFields::merge(const Shape& reader, std::string_view changed) const {
    if (are_trailing() && has_object_table(reader, changed)) {
        const Merged root = merge(reader, root_of_table(changed));
        return {table_with_root(changed, root.bytes), root.lost_in};
    }
    const bool is_whole = !holders_.empty() && !holders_.front().field;
    if (is_whole && changed == holders_.front().own) return {holders_.front().stored};
    auto state = is_whole ? std::nullopt : split_state(reader, changed);
    if (!state) return {std::string{changed}, "state"};

    Merged merged;
    for (const Holder& holder : holders_) {
        std::string_view& bytes = state->parts.at(*holder.field).bytes;
        if (bytes == holder.own)
            bytes = holder.stored;
        else if (merged.lost_in.empty())
            merged.lost_in = path_of_field(reader.root().parts[*holder.field]);
    }

    const std::uint32_t version = trailing_.empty() ? state->version : version_;
    std::string fields = version != 0 ? varint_of(version) : std::string{};
    for (const ValuePart& part : state->parts) fields += part.bytes;
    fields.append(state->rest).append(trailing_);
    merged.bytes = changed.substr(0, changed.size() - without_marker(reader, changed).size());
    if (reader.root().is_object()) merged.bytes += varint_of(2 * fields.size() + (version != 0 ? 1 : 0));
    merged.bytes += fields;
    return merged;
}

} // namespace muster::wire

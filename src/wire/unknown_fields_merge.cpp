// SPDX-License-Identifier: Apache-2.0
/// How unknown fields get back into a changed value.
///
/// The first pass walks the values that have such fields, and collects the elements that are gone. If one of
/// those had unknown fields, a second pass walks all that has changed, and looks for them among the new
/// values.
#include "known_values.hpp"
#include "part_matches.hpp"
#include "removed_values.hpp"
#include "unknown_fields.hpp"
#include <algorithm>
#include <array>

namespace muster::wire {
namespace {

void append_varint(std::string& bytes, std::uint64_t value) {
    std::array<std::byte, varint_bytes_max> buffer{};
    const std::byte* const end = put_varint(buffer.data(), value);
    bytes.append(reinterpret_cast<const char*>(buffer.data()), static_cast<std::size_t>(end - buffer.data()));
}

class FieldMerge {
public:
    using Place = UnknownFields::Place;

    /// `changed` begins with the marker of the format.
    FieldMerge(const Shape& shape, std::string_view changed) noexcept : shape_(shape), changed_(changed) {}

    UnknownFields::Merged run(const Place& root, std::string_view before) && {
        pass(root, before);
        if (removed_.has_fields()) {
            is_second_pass_ = true;
            pass(root, before);
            if (merged_.lost_in.empty()) merged_.lost_in = removed_.lost_in();
        }
        return std::move(merged_);
    }

private:
    void pass(const Place& root, std::string_view before) {
        const std::string_view after = without_marker(shape_, changed_);
        merged_ = {.bytes = std::string{changed_.substr(0, changed_.size() - after.size())}};
        merge(shape_.root(), &root, before, after);
    }

    /// Appends `after`, the later form of `before`, with the fields of `place`. That may be null.
    void merge(const Shape::Node& node, const Place* place, std::string_view before, std::string_view after) {
        if (place == nullptr && (!is_second_pass_ || before == after)) return append(after);
        if (place != nullptr && place->is_whole) return merge_whole(node, *place, before, after);
        const auto earlier = split_value(shape_, node, before, path_.size());
        const auto later = earlier ? split_value(shape_, node, after, path_.size()) : std::nullopt;
        if (!later) {
            if (place != nullptr) note_loss();
            return append(after);
        }

        const PartMatches matches = before == after ? PartMatches::in_order(later->parts.size())
                                                    : PartMatches::of(shape_, node, *earlier, *later);
        for (const std::vector<std::size_t>& equals : matches.thinned)
            if (!std::ranges::all_of(equals, [&](std::size_t part) {
                    return have_same_fields(inner_place(place, part), inner_place(place, equals.front()));
                }))
                note_loss();
        // The offset tells one container from another, and is the same in both passes.
        const auto container = static_cast<std::size_t>(after.data() - changed_.data());
        if (!is_second_pass_ && before != after)
            removed_.add({&node, before, container, false, place}, *earlier, matches, path());

        append_parts(node, *later, place, [&](const Shape::Node& inner, std::size_t part) {
            const std::size_t source = matches.sources[part];
            if (source == PartMatches::none) return add({&inner, later->parts[part].bytes, container});
            merge(inner, inner_place(place, source), earlier->parts[source].bytes, later->parts[part].bytes);
        });
    }

    void merge_whole(const Shape::Node& node, const Place& place, std::string_view before,
                     std::string_view after) {
        if (before == after || known_digest(shape_, node, before) == known_digest(shape_, node, after)) {
            merged_.has_kept = true;
            return append(place.bytes);
        }
        note_loss();
        append(after);
    }

    /// Appends a value that its container did not have before.
    void add(const RemovedValues::Value& value) {
        const Shape::Node& node = *value.node;
        if (!is_second_pass_ || is_plain(shape_, node)) return append(value.bytes);
        if (const RemovedValues::Value* const moved = removed_.take(value))
            return merge(node, moved->place, moved->bytes, value.bytes);
        const auto split = split_value(shape_, node, value.bytes, path_.size());
        if (!split) return append(value.bytes);
        append_parts(node, *split, nullptr, [&](const Shape::Node& inner, std::size_t part) {
            add({&inner, split->parts[part].bytes, value.container, false});
        });
    }

    /// Appends a value whose parts `append_part` appends, and the trailing fields of `place`.
    template <class AppendPart>
    void append_parts(const Shape::Node& node, const SplitValue& value, const Place* place,
                      const AppendPart& append_part) {
        const std::size_t begin = merged_.bytes.size();
        const bool has_fields = place != nullptr && !place->bytes.empty();
        const std::uint32_t version = has_fields ? place->version : value.version;
        if (version != 0) append_varint(merged_.bytes, version);
        append(value.head);
        for (std::size_t i = 0; i < value.parts.size(); ++i) {
            const Shape::Part& part = node.parts[value.parts[i].index];
            path_.emplace_back(part.name);
            append_part(shape_[part], i);
            path_.pop_back();
        }
        append(value.rest);
        if (has_fields) append(place->bytes);
        merged_.has_kept = merged_.has_kept || has_fields;
        if (!node.is_object()) return;

        std::string header;
        append_varint(header, 2 * (merged_.bytes.size() - begin) + (version != 0 ? 1 : 0));
        merged_.bytes.insert(begin, header);
    }

    void append(std::string_view bytes) { merged_.bytes += bytes; }
    void note_loss() {
        if (merged_.lost_in.empty()) merged_.lost_in = path();
    }
    std::string path() const {
        std::string text = "state";
        for (const std::string_view name : path_)
            if (!name.empty()) text.append(".").append(name);
        return text;
    }

    const Shape& shape_;
    const std::string_view changed_;
    UnknownFields::Merged merged_;
    std::vector<std::string_view> path_; ///< the name of each enclosing part; an element has an empty one
    RemovedValues removed_{shape_};
    bool is_second_pass_ = false;
};

} // namespace

UnknownFields::Merged UnknownFields::merge(const Shape& reader, std::string_view changed) const {
    return FieldMerge{reader, changed}.run(root_, own_);
}

} // namespace muster::wire

// SPDX-License-Identifier: Apache-2.0
#include "removed_values.hpp"

#include <algorithm>
#include <iterator>

namespace muster::wire {

bool have_same_fields(const UnknownFields::Place* one, const UnknownFields::Place* other) {
    if (one == nullptr || other == nullptr) return one == other;
    return one->is_whole == other->is_whole && one->bytes == other->bytes && one->inner == other->inner;
}

const UnknownFields::Place* inner_place(const UnknownFields::Place* parent, std::size_t part) noexcept {
    if (parent == nullptr) return nullptr;
    const auto found = std::ranges::lower_bound(parent->inner, part, {}, &UnknownFields::Place::part);
    return found != parent->inner.end() && found->part == part ? &*found : nullptr;
}

std::size_t RemovedValues::number_of(const Shape::Node& node) const noexcept {
    return static_cast<std::size_t>(&node - &shape_.root());
}

/// A struct has one node wherever it occurs. A class has a node for each place, so all classes count as one.
std::pair<std::size_t, Hash128> RemovedValues::identity_of(const Value& value) const {
    return {value.node->kind == Shape::Kind::Class ? SIZE_MAX : number_of(*value.node),
            known_digest(shape_, *value.node, value.bytes)};
}

void RemovedValues::add(const Value& container, const SplitValue& split, const PartMatches& matches,
                        std::string path) {
    std::vector<bool> remains(split.parts.size());
    bool has_gained = false;
    for (const std::size_t source : matches.sources)
        source == PartMatches::none ? void(has_gained = true) : void(remains[source] = true);
    if (std::find(remains.begin(), remains.end(), false) == remains.end()) return;

    paths_.push_back(std::move(path));
    const std::set<Field> repeating = has_gained ? repeating_fields(container) : std::set<Field>{};
    for (std::size_t i = 0; i < split.parts.size(); ++i) {
        if (remains[i]) continue;
        const Value element{&shape_[container.node->parts[split.parts[i].index]], split.parts[i].bytes,
                            container.container, true, inner_place(container.place, i)};
        has_fields_ = has_fields_ || element.place != nullptr;
        elements_.push_back({paths_.size() - 1, container.node->kind == Shape::Kind::Map,
                             !has_gained || std::ranges::binary_search(matches.replaced, i)});
        add_entries(element, 0);
        if (elements_.back().may_have_changed) continue;

        std::vector<FieldValue> fields;
        collect_fields(*element.node, element.bytes, 0, fields);
        for (const FieldValue& field : fields)
            if (!repeating.contains(field.first)) identifying_.emplace(field, elements_.size() - 1);
    }
}

void RemovedValues::add_entries(const Value& value, std::size_t depth) {
    if (is_plain(shape_, *value.node)) return;
    const std::size_t number = entries_.size();
    entries_.push_back({value, elements_.size() - 1});
    Equals& equals = equals_[identity_of(value)];
    equals.entries.push_back(number);
    equals.differ =
        equals.differ || !have_same_fields(entries_[equals.entries.front()].value.place, value.place);

    const bool is_whole = value.place != nullptr && value.place->is_whole;
    if (const auto split = is_whole ? std::nullopt : split_value(shape_, *value.node, value.bytes, depth))
        for (std::size_t i = 0; i < split->parts.size(); ++i)
            add_entries({&shape_[value.node->parts[split->parts[i].index]], split->parts[i].bytes,
                         value.container, false, inner_place(value.place, i)},
                        depth + 1);
    entries_[number].end = entries_.size();
}

// --- identifying fields

/// A shape does not describe the fields of a class, so each prefix of its first bytes counts as one.
std::vector<RemovedValues::FieldValue> RemovedValues::fields_of(const Shape::Node& node,
                                                                const SplitValue& split) const {
    constexpr std::size_t prefix_bytes_max = 16;
    std::vector<FieldValue> fields;
    if (node.kind == Shape::Kind::Class)
        for (std::size_t size = 1; size <= std::min(split.rest.size(), prefix_bytes_max); ++size)
            fields.emplace_back(Field{number_of(node), size},
                                known_digest(shape_, node, split.rest.substr(0, size)));
    if (node.kind == Shape::Kind::Struct || node.kind == Shape::Kind::Tuple)
        for (const ValuePart& part : split.parts)
            fields.emplace_back(Field{number_of(node), part.index},
                                known_digest(shape_, shape_[node.parts[part.index]], part.bytes));
    return fields;
}

void RemovedValues::collect_fields(const Shape::Node& node, std::string_view bytes, std::size_t depth,
                                   std::vector<FieldValue>& found) const {
    const auto split = split_value(shape_, node, bytes, depth);
    if (!split) return;
    std::ranges::copy(fields_of(node, *split), std::back_inserter(found));
    for (const ValuePart& part : split->parts)
        collect_fields(shape_[node.parts[part.index]], part.bytes, depth + 1, found);
}

std::set<RemovedValues::Field> RemovedValues::repeating_fields(const Value& container) const {
    std::vector<FieldValue> fields;
    collect_fields(*container.node, container.bytes, 0, fields);
    std::ranges::sort(fields);
    std::set<Field> repeating;
    for (std::size_t i = 1; i < fields.size(); ++i)
        if (fields[i] == fields[i - 1]) repeating.insert(fields[i].first);
    return repeating;
}

// --- the new values

void RemovedValues::note_new(const Value& added) {
    new_types_.insert(number_of(*added.node));
    const auto split = identifying_.empty() ? std::nullopt : split_value(shape_, *added.node, added.bytes, 0);
    if (!split) return;
    for (const FieldValue& field : fields_of(*added.node, *split))
        for (auto found = identifying_.find(field); found != identifying_.end();
             found = identifying_.find(field)) {
            elements_[found->second].may_have_changed = true;
            identifying_.erase(found);
        }
}

RemovedValues::Entry* RemovedValues::find_equal(const Value& added) {
    const auto found = equals_.find(identity_of(added));
    if (found == equals_.end()) return nullptr;
    Equals& equals = found->second;
    while (equals.next < equals.entries.size() && entries_[equals.entries[equals.next]].is_taken)
        ++equals.next;
    if (equals.next == equals.entries.size()) return nullptr;

    Entry& entry = entries_[equals.entries[equals.next]];
    const Value& removed = entry.value;
    const Element& element = elements_[entry.element];
    // Two elements of one container, of which neither has become the other, may well hold equal values.
    if (added.container == removed.container && !added.is_element && !removed.is_element &&
        !element.may_have_changed)
        return nullptr;
    // The order of a map does not tell equal values apart, and another class must not get these fields.
    const bool is_same_type = added.node == removed.node;
    if (!doubtful_element_ && (is_same_type ? equals.differ && element.is_in_map : removed.place != nullptr))
        doubtful_element_ = entry.element;
    equals.was_found = equals.was_found || is_same_type;
    return is_same_type ? &entry : nullptr;
}

const RemovedValues::Value* RemovedValues::take(const Value& added) {
    Entry* const entry = find_equal(added);
    if (entry == nullptr) {
        note_new(added);
        return nullptr;
    }
    for (Entry* inner = entry; inner != entries_.data() + entry->end; ++inner) inner->is_taken = true;
    return &entry->value;
}

std::string RemovedValues::lost_in() const {
    if (doubtful_element_) return paths_[elements_[*doubtful_element_].path];
    for (const Entry& entry : entries_) {
        if (entry.is_taken) continue;
        const Value& removed = entry.value;
        const Element& element = elements_[entry.element];
        const Equals& equals = equals_.at(identity_of(removed));
        const bool has_own_fields = removed.place != nullptr && !removed.place->bytes.empty();
        // Of equal values, the wrong ones may have been taken.
        if ((equals.was_found && equals.differ) ||
            (has_own_fields && element.may_have_changed && new_types_.contains(number_of(*removed.node))))
            return paths_[element.path];
    }
    return {};
}

} // namespace muster::wire

// SPDX-License-Identifier: Apache-2.0
#include "removed_values.hpp"

#include "known_values.hpp"
#include <algorithm>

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

void RemovedValues::add(const Value& element, std::string path) {
    if (paths_.empty() || paths_.back() != path) paths_.push_back(std::move(path));
    add_entries(element, 0);
}

void RemovedValues::add_entries(const Value& value, std::size_t depth) {
    if (is_plain(shape_, *value.node)) return;
    const std::size_t number = entries_.size();
    entries_.push_back({value, paths_.size() - 1});
    Equals& equals = equals_[identity_of(value)];
    equals.entries.push_back(number);
    equals.differ =
        equals.differ || !have_same_fields(entries_[equals.entries.front()].value.place, value.place);

    const bool is_whole = value.place != nullptr && value.place->is_whole;
    if (const auto split = is_whole ? std::nullopt : split_value(shape_, *value.node, value.bytes, depth))
        for (std::size_t i = 0; i < split->parts.size(); ++i)
            add_entries({&shape_[value.node->parts[split->parts[i].index]], split->parts[i].bytes, value.map,
                         false, inner_place(value.place, i)},
                        depth + 1);
    entries_[number].end = entries_.size();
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
    const bool has_other_key = added.map != 0 && added.map == removed.map;
    if (has_other_key && !(added.is_element && removed.is_element)) return nullptr;
    // An equal value under another key, or of what may be another class, may have moved or may be unrelated.
    const bool may_be_unrelated = has_other_key || added.node != removed.node;
    if (!doubtful_path_ && (equals.differ || (may_be_unrelated && removed.place != nullptr)))
        doubtful_path_ = entry.path;
    return may_be_unrelated ? nullptr : &entry;
}

const RemovedValues::Value* RemovedValues::take(const Value& added) {
    Entry* const entry = find_equal(added);
    if (entry == nullptr) {
        new_values_[number_of(*added.node)].insert(added.map);
        return nullptr;
    }
    for (Entry* inner = entry; inner != entries_.data() + entry->end; ++inner) inner->is_taken = true;
    return &entry->value;
}

std::string RemovedValues::lost_in() const {
    if (doubtful_path_) return paths_[*doubtful_path_];
    for (const Entry& entry : entries_) {
        const Value& removed = entry.value;
        if (entry.is_taken || removed.place == nullptr || removed.place->bytes.empty()) continue;
        const auto found = new_values_.find(number_of(*removed.node));
        if (found == new_values_.end()) continue;
        const std::set<std::size_t>& maps = found->second;
        const bool all_have_other_keys = removed.map != 0 && maps.size() == 1 && maps.contains(removed.map);
        if (!all_have_other_keys) return paths_[entry.path];
    }
    return {};
}

} // namespace muster::wire

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// RemovedValues: the elements that one change of a state has taken out of their containers.
///
/// An element that has moved looks like one that was removed and an equal one that was added, and keeps its
/// unknown fields. An element that has changed looks like one that was removed and another of its type that
/// was added, and would lose them. So a removed element counts as changed if a new value of its type
/// - stands in its place,
/// - has the same value in an *identifying* field, in which all elements of its container have differed, or
/// - has come to another container, while its own has gained nothing.
#include "known_values.hpp"
#include "part_matches.hpp"
#include "unknown_fields.hpp"
#include <map>
#include <muster/hash.hpp>
#include <set>

namespace muster::wire {

/// It borrows the shape, the places and the bytes.
class RemovedValues {
public:
    using Place = UnknownFields::Place;

    /// An element that only one of two encodings has, or a value inside it.
    struct Value {
        const Shape::Node* node = nullptr;
        std::string_view bytes{};
        std::size_t container = 0;    ///< numbers the element's container
        bool is_element = true;       ///< it is not inside one
        const Place* place = nullptr; ///< of a removed value; null if it has no unknown fields
    };

    explicit RemovedValues(const Shape& shape) noexcept : shape_(shape) {}

    /// Adds the parts of `container` that `matches` leaves out. `split` has them, and `path` names it.
    void add(const Value& container, const SplitValue& split, const PartMatches& matches, std::string path);
    /// Whether any of them has unknown fields.
    bool has_fields() const noexcept { return has_fields_; }
    /// Returns the removed value that `added` is, or null. Each is returned once. Call it after all add(),
    /// and for a value before those inside it.
    const Value* take(const Value& added);
    /// As UnknownFields::Merged::lost_in. Call it after all take().
    std::string lost_in() const;

private:
    struct Element {
        std::size_t path = 0; ///< in paths_
        bool is_in_map = false;
        bool may_have_changed = false;
    };
    struct Entry {
        Value value;
        std::size_t element = 0; ///< in elements_
        std::size_t end = 0;     ///< the entries up to this one lie inside it
        bool is_taken = false;
    };
    /// Entries whose known bytes are the same.
    struct Equals {
        std::vector<std::size_t> entries;
        std::size_t next = 0;   ///< those before it are taken
        bool differ = false;    ///< in their unknown fields
        bool was_found = false; ///< take() has returned one
    };
    /// The number of a node, and that of one of its fields.
    using Field = std::pair<std::size_t, std::size_t>;
    using FieldValue = std::pair<Field, Hash128>;

    void add_entries(const Value& value, std::size_t depth);
    std::vector<FieldValue> fields_of(const Shape::Node& node, const SplitValue& split) const;
    void collect_fields(const Shape::Node& node, std::string_view bytes, std::size_t depth,
                        std::vector<FieldValue>& found) const;
    std::set<Field> repeating_fields(const Value& container) const;
    void note_new(const Value& added);
    std::size_t number_of(const Shape::Node& node) const noexcept;
    std::pair<std::size_t, Hash128> identity_of(const Value& value) const;
    Entry* find_equal(const Value& added);

    const Shape& shape_;
    std::vector<std::string> paths_;
    std::vector<Element> elements_;
    std::vector<Entry> entries_;
    std::map<std::pair<std::size_t, Hash128>, Equals> equals_;
    std::multimap<FieldValue, std::size_t> identifying_; ///< to the element that has it
    std::set<std::size_t> new_types_;                    ///< the numbers of the new values' nodes
    std::optional<std::size_t> doubtful_element_;
    bool has_fields_ = false;
};

/// Either may be null.
bool have_same_fields(const UnknownFields::Place* one, const UnknownFields::Place* other);

/// The place of that part of `parent`, or null. `parent` may be null.
const UnknownFields::Place* inner_place(const UnknownFields::Place* parent, std::size_t part) noexcept;

} // namespace muster::wire

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// RemovedValues: the elements that one change of a state has taken out of their containers.
///
/// An element that has moved looks like one that was removed and an equal one that was added. An element that
/// has changed looks like one that was removed and another of its type that was added. The first keeps its
/// unknown fields, and the second is a loss. Only the keys of a map show that two entries are unrelated.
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
        std::size_t map = 0;          ///< numbers the map whose entry the element is; 0 in another container
        bool is_element = true;       ///< it is not inside one
        const Place* place = nullptr; ///< of a removed value; null if it has no unknown fields
    };

    explicit RemovedValues(const Shape& shape) noexcept : shape_(shape) {}

    /// `path` names the element's container.
    void add(const Value& element, std::string path);
    /// Returns the removed value that `added` is, or null. Each is returned once. Call it after all add().
    const Value* take(const Value& added);
    /// As UnknownFields::Merged::lost_in. Call it after all take().
    std::string lost_in() const;

private:
    struct Entry {
        Value value;
        std::size_t path = 0; ///< in paths_
        std::size_t end = 0;  ///< the entries up to this one lie inside it
        bool is_taken = false;
    };
    /// Entries whose known bytes are the same.
    struct Equals {
        std::vector<std::size_t> entries;
        std::size_t next = 0; ///< those before it are taken
        bool differ = false;  ///< in their unknown fields
    };

    void add_entries(const Value& value, std::size_t depth);
    std::size_t number_of(const Shape::Node& node) const noexcept;
    std::pair<std::size_t, Hash128> identity_of(const Value& value) const;
    Entry* find_equal(const Value& added);

    const Shape& shape_;
    std::vector<std::string> paths_;
    std::vector<Entry> entries_;
    std::map<std::pair<std::size_t, Hash128>, Equals> equals_;
    std::map<std::size_t, std::set<std::size_t>>
        new_values_; ///< their Value::map, by the number of their node
    std::optional<std::size_t> doubtful_path_;
};

/// Either may be null.
bool have_same_fields(const UnknownFields::Place* one, const UnknownFields::Place* other);

/// The place of that part of `parent`, or null. `parent` may be null.
const UnknownFields::Place* inner_place(const UnknownFields::Place* parent, std::size_t part) noexcept;

} // namespace muster::wire

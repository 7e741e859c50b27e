// SPDX-License-Identifier: Apache-2.0
#include "object_table.hpp"

#include <algorithm>
#include <memory>
#include <span>

namespace muster::wire {
namespace {

thread_local ObjectTable* current_object_table = nullptr;

} // namespace

bool has_object_table(const Shape& shape, std::string_view bytes) noexcept {
    return shape.root().kind != Shape::Kind::Unknown && bytes.starts_with(object_table_marker);
}

std::string_view root_of_table(std::string_view bytes) {
    bytes.remove_prefix(object_table_marker.size());
    return IArchive{detail::Evolving{}, std::as_bytes(std::span{bytes}), {}}.get_text();
}

std::string table_with_root(std::string_view bytes, std::string_view root) {
    const std::string_view old = root_of_table(bytes);
    std::string table{object_table_marker};
    table.append(encode(root.size()).value().text()).append(root);
    table.append(bytes.substr(static_cast<std::size_t>(old.data() - bytes.data()) + old.size()));
    return table;
}

void ObjectTable::note_skipped_fields() noexcept {
    if (current_object_table != nullptr) ++current_object_table->skips_;
}

ObjectTable::ObjectTable(std::string_view bytes, const ArchiveLimits& limits)
    : limits_(limits), root_(parse(bytes)), position_{.entry = entries_.size()},
      outer_(std::exchange(current_object_table, this)) {}

ObjectTable::~ObjectTable() {
    current_object_table = outer_;
    // An object ends before those that it points to, so no destructor runs through a chain.
    while (!pointers_.empty()) pointers_.pop_back();
}

result<std::string_view> ObjectTable::parse(std::string_view bytes) try {
    constexpr std::size_t entry_bytes_min = 4;
    IArchive in{detail::Evolving{}, std::as_bytes(std::span{bytes}), limits_};
    in.get_bytes(object_table_marker.size());
    const std::string_view root = in.get_text();
    unread_root_references_ = in.get_varint<std::uint64_t>();
    const std::size_t count = in.get_count(entry_bytes_min);
    entry_of_number_.assign(count, count);
    for (std::size_t entry = 0; entry < count; ++entry) {
        const std::size_t at = in.offset();
        const auto number = in.get_varint<std::uint64_t>();
        if (number >= count || std::exchange(entry_of_number_[number], entry) != count)
            detail::refuse(at, "the number of this object is repeated, or beyond the object table");
        const auto type = in.get_varint<std::uint64_t>();
        std::vector<std::size_t>& of_type = entries_of_type_[type];
        entries_.push_back({type, of_type.size(), in.get_bytes(in.get_length())});
        of_type.push_back(entry);
    }
    in.finish();
    return root;
} catch (Failure& failure) {
    return std::move(failure.error());
}

const std::any& ObjectTable::load_reference(IArchive& ar, const void* type,
                                            std::any (*load_object)(IArchive&)) {
    const std::size_t at = ar.offset();
    ar.get_byte();
    const auto number = ar.get_varint<std::uint64_t>();
    if (!root_ || number >= entries_.size() || entry_of_number_[number] >= position_.entry)
        detail::refuse(at, "this pointer names no earlier object of the object table");

    if (position_.entry == entries_.size()) --unread_root_references_;
    const Entry& wanted = entries_[entry_of_number_[number]];
    std::vector<const std::any*>& loaded = loaded_[{wanted.type, reinterpret_cast<std::uintptr_t>(type)}];
    const std::uint32_t depth_left = std::min(ar.depth_left(), limits_.depth_max);
    const std::uint64_t depth = position_.depth + (limits_.depth_max - depth_left) + 1;
    while (loaded.size() <= wanted.rank) {
        if (depth > limits_.depth_max)
            detail::refuse(at, "the types of the object table are nested too deeply");
        loaded.push_back(&load({entries_of_type_[wanted.type][loaded.size()], depth}, load_object));
    }
    return *loaded[wanted.rank];
}

const std::any& ObjectTable::load(Position inner, std::any (*load_object)(IArchive&)) {
    const auto restore = [outer = std::exchange(position_, inner)](Position* now) { *now = outer; };
    const std::unique_ptr<Position, decltype(restore)> inside{&position_, restore};
    IArchive archive{detail::Evolving{}, entries_[inner.entry].bytes, limits_};
    std::any pointer = load_object(archive);
    archive.finish();
    return pointers_.emplace_back(std::move(pointer));
}

const std::any& detail::load_reference(IArchive& ar, const void* type, std::any (*load_object)(IArchive&)) {
    if (current_object_table == nullptr) refuse(ar.offset(), "an option's tag must be 0 or 1");
    return current_object_table->load_reference(ar, type, load_object);
}

} // namespace muster::wire

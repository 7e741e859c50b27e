// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ObjectTable reads the form of a state in which the object of each shared_ptr is written once, and a
/// pointer is the number of its object (internals/wire.md, The object table).
///
/// An object refers only to objects before it. Its C++ type is known once a pointer to it is read. Then all
/// earlier objects of its type are loaded first, in their order. So every object is complete before anything
/// points to it, and the stack grows with the number of types, and not with the length of a chain.
#include "shape.hpp"
#include <any>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <muster/wire/archive.hpp>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace muster::wire {

/// Begins that form. A reader of the evolving format refuses its first byte.
inline constexpr std::string_view object_table_marker = "\xfe"
                                                        "muster\x01";

/// Whether the bytes of a state with that shape have an object table. Those of a specialised Serializer never
/// have one.
bool has_object_table(const Shape& shape, std::string_view bytes) noexcept;

// For `bytes` that encode_state() has written with an object table.
std::string_view root_of_table(std::string_view bytes);
/// `root` has the same references as the one that it replaces.
std::string table_with_root(std::string_view bytes, std::string_view root);

/// While it lives, the archives of the thread that has constructed it resolve references with it.
class ObjectTable {
public:
    /// `bytes` begin with the marker, and outlive this object. `limits` apply to each object.
    ObjectTable(std::string_view bytes, const ArchiveLimits& limits);
    ~ObjectTable();
    ObjectTable(const ObjectTable&) = delete;
    ObjectTable& operator=(const ObjectTable&) = delete;

    /// The state in the evolving format, with references. Error: malformed, if the table is.
    const result<std::string_view>& root() const noexcept { return root_; }

    /// After the root is loaded: whether fields were skipped in one place only, and no reference of the root
    /// with them. If they end the root, they are valid in any other table too.
    bool has_skipped_once_without_references() const noexcept {
        return skips_ == 1 && unread_root_references_ == 0;
    }

    /// As detail::note_skipped_fields(), for the table of this thread.
    static void note_skipped_fields() noexcept;
    /// As detail::load_reference(). Throws Failure.
    const std::any& load_reference(IArchive& ar, const void* type, std::any (*load_object)(IArchive&));

private:
    struct Entry {
        std::size_t type = 0;
        std::size_t rank = 0; ///< among the entries of its type
        std::span<const std::byte> bytes{};
    };
    /// What is being loaded.
    struct Position {
        std::size_t entry = 0;   ///< for the root, the number of entries
        std::uint64_t depth = 0; ///< summed over the pointers that have led here
    };

    result<std::string_view> parse(std::string_view bytes);
    const std::any& load(Position inner, std::any (*load_object)(IArchive&));

    const ArchiveLimits limits_;
    std::uint64_t unread_root_references_ = 0;
    std::size_t skips_ = 0;
    std::vector<Entry> entries_;
    std::vector<std::size_t> entry_of_number_;
    std::map<std::size_t, std::vector<std::size_t>> entries_of_type_;
    const result<std::string_view> root_;
    Position position_;
    std::deque<std::any> pointers_; ///< in the order in which their objects were completed
    /// By the writer's type and the reader's, then by rank.
    std::map<std::pair<std::size_t, std::uintptr_t>, std::vector<const std::any*>> loaded_;
    ObjectTable* const outer_;
};

} // namespace muster::wire

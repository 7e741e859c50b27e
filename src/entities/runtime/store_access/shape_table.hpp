// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ShapeTable: the calls that change a type's ShapeRecord, and that look for the rows of a shape.
#include "shape_record.hpp"
#include "storage.hpp"
#include <limits>

namespace muster::sharding {

/// Use it on the node's loop, where its callbacks run too. Once the type has stopped, they are destroyed
/// instead. A call does not need the object to live on.
class ShapeTable {
public:
    /// Passes on the record as it should be. It runs again after each write, and then changes nothing unless
    /// another writer has won.
    using Edit = std::function<void(ShapeRecord, EntityStore::Done<ShapeRecord>)>;
    struct Found {
        StateShapePage page{}; ///< empty if no row has one of the tags
        std::string from{};    ///< where that page begins
        bool is_cut = false;   ///< it has stopped before the last page, without finding any
    };
    static constexpr std::size_t all_pages = std::numeric_limits<std::size_t>::max();

    ShapeTable(NodeInternals node, std::shared_ptr<Storage> storage) noexcept
        : node_(std::move(node)), storage_(std::move(storage)) {}

    void read(EntityStore::Done<ShapeRecord> done) const;
    /// `done` gets the record that the store has.
    void update(Edit edit, EntityStore::Done<ShapeRecord> done) const {
        update(std::move(edit), 0, std::move(done));
    }
    void count(std::string from, EntityStore::Done<StateShapePage> done) const;
    /// Counts from `from` on, until a page has rows with one of `tags`.
    void find_rows(std::vector<std::uint64_t> tags, std::string from, std::size_t pages_max,
                   EntityStore::Done<Found> done) const;

private:
    template <class T, class Next>
    EntityStore::Done<T> on_loop(Next next) const;
    void update(Edit edit, int writes, EntityStore::Done<ShapeRecord> done) const;
    void write(const ShapeRecord& record, std::uint64_t version, EntityStore::Done<void> done) const;

    NodeInternals node_;
    std::shared_ptr<Storage> storage_;
};

} // namespace muster::sharding

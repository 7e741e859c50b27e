// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ShapeRegistry: the shape of a type's state in this program, and those that other programs have recorded in
/// the store (internals/actors.md, Shapes).
#include "sharding/actors/common/records.hpp"
#include "storage.hpp"
#include "wire/shape.hpp"
#include <muster/sharding/actor_base.hpp>

namespace muster::sharding {

/// Which shape wrote a state.
struct ShapeMark {
    std::uint64_t tag = 0; ///< 0: unknown
    std::string text{};    ///< only in a hand-over, of a type without a store
};

/// Any thread.
class ShapeRegistry : public std::enable_shared_from_this<ShapeRegistry> {
public:
    /// `storage` is null without a store.
    ShapeRegistry(NodeServices node, std::string name, const detail::ActorType& type,
                  std::shared_ptr<Storage> storage);

    const wire::Shape& own_shape() const noexcept { return own_shape_; }
    /// 0 for a type without a state.
    std::uint64_t own_tag() const noexcept { return own_tag_; }
    /// What a handed-over state of this program carries.
    ShapeMark own_mark() const;

    /// Errors: mismatch if such a state does not fit this program, not_found if nobody can tell.
    result<void> check(const ShapeMark& mark);
    /// Whether a stored state whose tag is not known may be incompatible.
    bool has_incompatible_shape() const;

    /// Whether check() needs a refresh() first. `doubts` is Generation::doubts(), which rises when the
    /// database may have lost its last commits.
    bool is_outdated(std::uint64_t tag, std::uint32_t doubts) const;
    /// Reads the recorded shapes, and records those that the store lacks. `done` may be empty, and runs on
    /// the node's loop.
    void refresh(std::uint32_t doubts, EntityStore::Done<void> done);
    /// Fails the waiting calls.
    void stop();

private:
    struct Entry {
        bool fits() const noexcept { return fit.has_value(); }

        std::uint64_t tag = 0;
        std::string text{};
        result<void> fit{};
    };
    using Waiting = std::vector<EntityStore::Done<void>>;

    Entry compare(std::string text) const;
    const Entry* find(std::uint64_t tag) const noexcept;
    bool complete(ShapeRecord& record) const;
    void learn(const ShapeRecord& record);

    // The node's loop.
    void begin_round();
    void read(int writes);
    void on_read(const StoredState& row, int writes);
    void end_round(const result<void>& outcome);

    const NodeServices node_;
    const std::string name_;
    const std::shared_ptr<Storage> storage_;
    const bool has_hook_; ///< on_unreadable_state
    std::string own_text_;
    wire::Shape own_shape_;
    std::uint64_t own_tag_ = 0;
    std::atomic<std::uint32_t> settled_doubts_{0}; ///< those of the last refresh that succeeded

    mutable std::mutex mutex_;
    std::vector<Entry> recorded_; ///< as in the store
    bool has_mixed_untagged_rows_ = false;
    Entry handed_over_; ///< the last one; a hand-over brings many states of one shape
    // A refresh needs a read that begins after it. Each list has at most one call per starting entity.
    Waiting this_round_;
    Waiting next_round_;
    std::uint32_t round_doubts_ = 0;
    std::uint32_t next_doubts_ = 0;
    bool is_busy_ = false;
};

} // namespace muster::sharding

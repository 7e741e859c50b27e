// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ShapeRegistry: the shape of a type's state in this program, and those that other programs have recorded in
/// the store (internals/actors.md, Shapes).
///
/// A *round* reads the record, and completes it. The *own* shape is recorded only for a write or a hand-over,
/// so a release that makes neither leaves no trace. Until then the host is *refused* if stored states do not
/// fit.
#include "shape_table.hpp"
#include "wire/shape.hpp"
#include <muster/sharding/actor/base.hpp>
#include <muster/sharding/shard_group.hpp>

namespace muster::sharding {

/// Which shape wrote a state.
struct ShapeMark {
    std::uint64_t tag = 0; ///< 0: unknown
    std::string text{};    ///< only in a hand-over, if no store has recorded it
};

/// Any thread. Each `done` may be empty, and runs on the node's loop or inside the call.
class ShapeRegistry : public std::enable_shared_from_this<ShapeRegistry> {
public:
    /// Gets each change of refusal(), on the node's loop.
    using OnRefusal = std::function<void(const std::optional<Error>&)>;

    /// `storage` is null without a store.
    ShapeRegistry(NodeInternals node, const ActorOptions& options, const detail::ActorType& type,
                  std::shared_ptr<Storage> storage, OnRefusal on_refusal);

    const wire::Shape& own_shape() const noexcept { return own_shape_; }
    /// Empty for a type without a state.
    const std::string& own_text() const noexcept { return own_text_; }
    /// 0 for a type without a state.
    std::uint64_t own_tag() const noexcept { return own_tag_; }
    /// What a handed-over state of this program carries.
    ShapeMark own_mark() const;
    /// Without a store, the texts that are too long for a mark travel once with each shard. These are the own
    /// one and those that earlier shards have brought, whose states may not have started here.
    std::vector<std::string> long_shapes() const;
    void learn_long_shapes(std::vector<std::string> texts);

    /// Errors: mismatch if such a state does not fit this program, not_found if nobody can tell.
    result<void> check(const ShapeMark& mark);
    /// Whether a stored state whose tag is not known may be incompatible.
    bool has_incompatible_shape() const;

    /// Whether check() needs a refresh() first. `tag` is absent without a state. `doubts` is
    /// Generation::doubts(), which rises when the database may have lost its last commits.
    bool is_outdated(std::optional<std::uint64_t> tag, std::uint32_t doubts) const;
    /// Reads the recorded shapes, and records those that the store has lost.
    void refresh(std::uint32_t doubts, EntityStore::Done<void> done);

    /// A refresh() that also decides refusal(). While the host is refused, it repeats itself.
    void check_stored_states(EntityStore::Done<void> done);
    /// Why this host must take no shard and write no state.
    std::optional<Error> refusal() const;

    /// Whether the type has a state and a store, and that lacks the own shape.
    bool needs_record() const noexcept { return needs_record_.load(std::memory_order_acquire); }
    /// Call it before a state gets own_tag(). False if record() must come first.
    bool use_own_tag() noexcept;
    /// A check_stored_states() that records the own shape if it passes. Fails at once with refusal().
    void record(EntityStore::Done<void> done);
    /// The same, but it never fails, and does not wait long: an entity must move also without the store.
    void record_for_hand_over(EntityStore::Done<void> done);

    /// Fails the waiting calls.
    void stop();

private:
    struct Entry {
        bool fits() const noexcept { return fit.has_value(); }

        std::uint64_t tag = 0;
        std::string text{};
        result<void> fit{};
    };
    /// Each includes those before it.
    enum class Purpose : std::uint8_t { Read, Check, Record };
    /// Each has at most one call per starting, writing or moving entity.
    using Waiting = std::vector<EntityStore::Done<void>>;
    struct Round {
        Waiting waiting{};
        std::uint32_t doubts = 0;
        Purpose purpose = Purpose::Read;
    };

    Entry compare(std::string text) const;
    const Entry* find(std::uint64_t tag) const noexcept;
    void request_round(Purpose purpose, std::uint32_t doubts, EntityStore::Done<void> done);

    // The node's loop.
    void begin_round();
    void complete(ShapeRecord stored, EntityStore::Done<ShapeRecord> done);
    void decide_refusal(ShapeMisfits misfits, EntityStore::Done<void> done);
    void set_refusal(const Error* misfit);
    void on_searched(ShapeMisfits misfits, const ShapeTable::Found& found, EntityStore::Done<void> done);
    void check_again_later();
    void learn(const ShapeRecord& stored);
    void end_round(const result<ShapeRecord>& outcome);
    void release_hand_overs();

    const NodeInternals node_;
    const std::string name_;
    const std::shared_ptr<Storage> storage_;
    const ShapeTable table_{node_, storage_};
    const OnRefusal on_refusal_;
    const bool has_hook_;       ///< on_unreadable_state
    const bool allows_misfits_; ///< ActorOptions::allows_incompatible_states
    std::string own_text_;
    wire::Shape own_shape_;
    std::uint64_t own_tag_ = 0;
    std::atomic<std::uint32_t> settled_doubts_{0}; ///< those of the last refresh that succeeded
    std::atomic<bool> needs_record_{false};
    std::atomic<bool> has_used_own_tag_{false};

    // The node's loop.
    Purpose purpose_ = Purpose::Read; ///< of the round under way
    std::string misfit_page_;         ///< where the last search has found a row that does not fit
    bool is_check_planned_ = false;
    std::vector<std::uint64_t> unused_tags_; ///< of which the last whole search has found no row

    mutable std::mutex mutex_;
    std::vector<Entry> recorded_; ///< as in the store
    bool has_mixed_untagged_rows_ = false;
    result<void> untagged_fit_;
    std::vector<std::pair<std::uint64_t, std::string>> long_shapes_; ///< with their tags, oldest first
    Entry handed_over_; ///< the last one; a hand-over brings many states of one shape
    std::optional<Error> refusal_;
    // A refresh needs a read that begins after it.
    std::optional<Round> this_round_;
    std::optional<Round> next_round_;
    Waiting hand_overs_;
    bool has_delayed_hand_overs_ = false;
};

} // namespace muster::sharding

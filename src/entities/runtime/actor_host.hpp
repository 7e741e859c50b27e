// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ActorHost: the shards of one type that run on one loop, and their cells.
///
/// A shard is activated, ended and closed by a *walk* over its keys, which takes many batches
/// (HostQueue::walk). The keys that a walk has not reached keep running. An ending shard gets no new key, so
/// its walk completes.
#include "entities/shards/plain_entities/entity_table.hpp"
#include "late_keys/borrower.hpp"
#include "late_keys/lender.hpp"
#include "store_access/row_pruner.hpp"

namespace muster::sharding {

/// For the loop's thread, unless noted.
class ActorHost final : public CellHost {
public:
    /// An entity is idle after this many sweeps without a use.
    static constexpr std::uint32_t sweeps_per_timeout = 4;

    /// `index` is the loop's lowest shard.
    ActorHost(ActorContext& context, std::shared_ptr<ActorLoop> loop, std::size_t index);
    /// Any thread, under the mutex of the stopped loop.
    ~ActorHost();
    ActorHost(const ActorHost&) = delete;
    ActorHost& operator=(const ActorHost&) = delete;

    /// Nothing of the shard runs yet, since the group may take this begin for failed. `loans` are those of
    /// all shards. Throws ErrorException for a malformed state.
    void begin(ShardStart start, std::span<const RunningLoan> loans);
    /// Starts the keys that have work, once the group runs the shard.
    void activate(Shard shard);
    void receive(Shard shard, std::string_view key, const Delivery& message);
    /// An operator's command for one key.
    using Operation = std::function<void(Cell&, Responder)>;
    void operate(Shard shard, std::string_view key, const Operation& operation, Responder asker);
    /// For a move: stops and saves the keys, and lends those that cannot stop at once. Calls `done` when no
    /// key is left, or the group has halted.
    void end(Shard shard, UniqueFunction<void()> done);
    /// What end() has saved.
    std::string take_state(Shard shard) { return shards_[shard].table->take_unloaded(); }
    /// Ends the shard for good: its entities handle their letters and stop. Then it calls `done`.
    void close(Shard shard, UniqueFunction<void()> done);
    /// For a node that stops without a valid lease, which may never return. No code of an entity may run
    /// meanwhile, but its changed state may be written, because the store fences that write.
    void save_during_lapse();
    /// Destroys the shard's entities as they are.
    void discard(Shard shard, const Error& why);

    /// Whether a key that has not started holds a state that its last stop could not write.
    static bool has_unsaved(EntityTable& table);
    /// Whether tells wait for such a key.
    static bool has_dormant_tells(EntityTable& table);

    Lender& lender() noexcept { return lender_; }
    bool has_keys(Shard shard) const {
        return shards_.at(shard).table && shards_.at(shard).table->size() > 0;
    }
    const EntityTable* table(Shard shard) const noexcept { return shards_[shard].table.get(); }

    // CellHost
    void drive(Cell& cell) override;
    Cell* find(Shard shard, std::string_view key) override;
    bool has_borrowed_keys(Shard shard) override;
    bool has_lost_states(Shard shard) const override { return shards_.at(shard).table->has_lost_states(); }
    KeyFence next_fence(Shard shard) override {
        return {.token = shards_.at(shard).token, .activation = ++activations_};
    }
    KeyFence sent_floor(Shard shard) const override { return pruner_.sent_floor(shard); }
    std::shared_ptr<ActorSender> sender_for(const std::type_info& tag) override;
    std::size_t key_count() const noexcept override { return keys_; }
    bool evict_dormant() override;

private:
    struct Hosted {
        std::unique_ptr<EntityTable> table; ///< null unless the shard has begun
        FencingToken token;
        std::uint32_t begun_at = 0; ///< in sweeps; the last use of its dormant states
        bool is_active = false;
        bool is_ending = false; ///< by end() or close()
        std::size_t cells = 0;
        /// The keys with work that activate() has not reached, last first. They may be dormant, and yet
        /// borrowed.
        std::vector<std::string> unstarted;
        UniqueFunction<void()> on_closed;
        std::vector<std::string> borrowed; ///< includes the keys that are still on an earlier host
    };

    static Cell& cell_in(const EntityTable::Slot& slot) noexcept { return static_cast<Cell&>(*slot.entity); }
    static std::vector<Cell*> cells_of(const Hosted& hosted);
    Cell& add_cell(Hosted& hosted, std::string_view key);
    Cell& wake(Hosted& hosted, EntityTable::Slot& slot);
    /// Null for an unknown key.
    Cell* find_or_wake(Hosted& hosted, std::string_view key);
    void remove(Hosted& hosted, EntityTable::Slot& slot);
    void add_keys(std::int64_t keys) noexcept;
    void prune(Shard shard, const Delivery& request);
    void refuse_new_key(std::string_view key, const Delivery& message);
    /// As HostQueue::walk, inside the loop's gate. The walk ends if the shard is discarded.
    void walk(Shard shard, HostQueue::WalkSome some);
    // These are true when their walk is complete.
    bool start_some(Hosted& hosted, net::TimeBudget& budget);
    bool end_some(Shard shard, net::TimeBudget& budget);
    void stop_or_lend(Shard shard, EntityTable::Slot& slot);
    void close_cells(Shard shard, UniqueFunction<void()> done);
    void sweep_some();
    /// True if it has emptied the slot.
    bool sweep(Hosted& hosted, EntityTable::Slot& slot);

    std::uint64_t seed_ = 0;
    std::uint64_t activations_ = 0;
    std::size_t keys_ = 0;
    std::size_t evicted_shard_ = 0; ///< no active shard below it has a dormant key
    std::size_t evicted_slot_ = 0;
    std::vector<Hosted> shards_;
    Lender lender_;
    Borrower borrower_;
    RowPruner pruner_{context()};
    std::vector<std::shared_ptr<ActorSender>> senders_; ///< with reference counts that no other loop uses

    Alarm sweep_alarm_{[this] { sweep_some(); }};
    std::uint32_t sweeps_ = 0; ///< wraps
    std::size_t swept_shard_ = 0;
    std::size_t swept_slot_ = 0;
};

} // namespace muster::sharding

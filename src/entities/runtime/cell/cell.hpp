// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A Cell is the state of one key on one host. The cell outlasts the key's entity, so messages can wait while
/// no entity runs. The cell activates and deactivates the entity, and decides which turn runs next
/// (internals/actors.md).
#include "admission.hpp"
#include "entities/runtime/commits/entity_state.hpp"

namespace muster::sharding {

class EntityTimers;

/// Functions that run the application's code leave the follow-up work to drive(), which may destroy the cell.
/// So only the outermost function calls drive().
class Cell final : public EntityPort {
public:
    explicit Cell(CellHost& host) noexcept;
    ~Cell() override;
    Cell(const Cell&) = delete;
    Cell& operator=(const Cell&) = delete;

    // --- for its host

    void receive(const Delivery& message) override;
    /// For a letter from the shard's owner.
    void take_relayed(EntityLetter letter);
    /// Starts the turns that may run, and the hooks that are due.
    void advance();
    /// advance() has nothing to do.
    bool is_at_rest() const noexcept {
        return life_.is_undisturbed() && !pending_ && !(saving_ && saving_->has_work());
    }
    /// Without an entity, a state or a letter.
    bool is_vacant() const noexcept { return life_.is_inactive() && !pending_; }
    bool is_borrowed() const noexcept { return pending_ && pending_->borrow; }
    /// Whether destroying it would lose changes that its stop would save.
    bool has_unsaved_state() const noexcept;
    /// Whether a message was handled since the last call.
    bool take_use() noexcept;
    void on_shard_closing();
    /// Writes a changed state, unless it may hold half of a turn. It needs no lease, and the entity stays.
    void save_before_stop();
    /// Passivates the entity, and runs the command before the next one starts.
    void submit(std::unique_ptr<KeyCommand> command);

    /// Takes the record out of a cell without an entity. Its first byte says whether it needs a cell at once.
    std::optional<std::string> save() override;
    /// Appends the record's letters. The cell has no entity.
    void restore(KeyRecord record);
    PendingWork& pending();
    const PendingWork* pending_if_any() const noexcept { return pending_.get(); }
    const Turn* exclusive_turn() const noexcept { return exclusive_; }

    // --- for its entity

    CellHost& host() const noexcept { return host_; }
    Saving& saving() const noexcept { return saving_ ? *saving_ : no_saving(); }
    EntityTimers& timers();
    bool cancel_timer(std::string_view name) noexcept;
    /// The cell whose entity this thread constructs, once.
    static Cell* take_constructing() noexcept;

    // --- TurnOwner and EntityPort

    void on_resumed_to_end(Turn& turn) override;
    const std::shared_ptr<ActorBase>& actor() const noexcept override { return state_.actor(); }
    bool is_lent() const noexcept override { return pending_ && pending_->loan != 0; }
    Claim claim() const noexcept override { return saving_ ? saving_->claim() : Claim::Valid; }
    void verify_claim() override { saving().verify_claim(); }
    result<void> check_change() override { return state_.check_change(*this); }

    const ActorContext& context() const noexcept override { return host_.context(); }
    ActorLoop& loop() const noexcept override { return host_.loop(); }
    EntityState& state() noexcept override { return state_; }
    void construct_entity() override;
    std::uint64_t note_state_write(std::size_t bytes) override { return state_.note_write(*this, bytes); }
    LifeCycle life() const noexcept override { return life_; }
    void request(LifeEvent event) noexcept override { apply(life_, event); }
    void note_progress() noexcept override { restarts_ = 0; }
    bool has_exclusive_turn() const noexcept override { return exclusive_ != nullptr; }
    bool is_idle() const noexcept override;
    KeyFence next_fence() override { return host_.next_fence(shard()); }
    KeyFence sent_floor() const override { return host_.sent_floor(shard()); }
    bool may_release_claim() override;
    void run_task(const TurnPlan& plan, boost::asio::awaitable<void> task,
                  TurnCompletion completion) override;
    void run_stored_message(const detail::ActorHandler& handler, Incoming message,
                            TurnCompletion completion) override;
    void drive() override { host_.drive(*this); }
    void drive_at(Instant due) override;

private:
    /// Where a message comes from. A timer that does not keep its entity alive is Background.
    enum class Origin : std::uint8_t { Sender, Timer, Background, Store };

    Admission admission() const noexcept;
    bool has_letters() const noexcept { return pending_ && !pending_->backlog.empty(); }
    bool may_run_at_once(const detail::ActorHandler& handler, const Incoming& message) const;
    bool closes_cycle(const Incoming& message, const detail::ActorHandler* handler) const;
    void take_wake(const Incoming& wake);

    bool step();
    bool must_end() const noexcept;
    bool run_next_message();
    std::size_t ready_letters() const noexcept;
    const EntityLetter* next_letter();

    void run_letter(EntityLetter letter);
    void run_handler(const detail::ActorHandler& handler, Incoming& message, Origin origin,
                     TurnCompletion completion);
    void run_coroutine(const detail::ActorHandler& handler, const Incoming& message, Origin origin,
                       TurnCompletion completion);
    void start_turn(Turn& turn, boost::asio::awaitable<void> job);
    void finish_turn(Turn& turn);
    TurnCompletion keep_if_refused(const detail::ActorHandler& handler, const Incoming& tell);
    void keep_change(Call& call, const Incoming& message);
    void note_handled(Origin origin, bool has_thrown, bool has_refused);

    bool activate_if_due();
    bool wants_entity();
    boost::asio::awaitable<void> activate();
    void on_activated(const TurnOutcome& outcome);
    void on_activation_failed(Error why);
    void run_command();

    void end_entity();
    void discard_entity();
    boost::asio::awaitable<void> call_stop_hook();
    boost::asio::awaitable<void> write_state();
    boost::asio::awaitable<void> deactivate();
    void pass_state_to(Inheritance& next, std::string state);
    void on_deactivated(const TurnOutcome& outcome);
    void remove_entity(std::optional<Inheritance> next);
    void destroy_entity() noexcept;

    // The small ones first, in the padding of the base classes.
    LifeCycle life_;
    bool was_used_ : 1 = true;
    bool has_handled_ : 1 = false;    ///< its entity has handled a message from memory
    bool is_letter_next_ : 1 = false; ///< a stored message has ended the last entity while letters waited
    /// An interleaving turn that may change the state has suspended, and not all interleaving ones have
    /// ended.
    bool has_interleaved_change_ : 1 = false;
    std::uint8_t restarts_ : 4 = 0; ///< since a sender's message or a send last succeeded
    std::uint16_t turns_ = 0;       ///< coroutines that have not ended
    CellHost& host_;
    EntityState state_;
    std::unique_ptr<PendingWork> pending_;
    std::unique_ptr<EntityTimers> timers_;
    std::unique_ptr<Saving> saving_; ///< null without a store, and between activations
    Turn* exclusive_ = nullptr;
};

} // namespace muster::sharding

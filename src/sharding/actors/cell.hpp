// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Cell: one key on one host. It starts and stops the key's entity, and decides which turn runs next
/// (internals/actors.md).
#include "back_off.hpp"
#include "overload/ask_expiry.hpp"
#include "turns/backlog.hpp"
#include "turns/turns.hpp"
#include <muster/sharding/entities.hpp>

namespace muster::sharding {

class ActorHost;
class EntityTimers;
class Row;

/// Functions that run the application's code leave the rest to ActorHost::drive(), which may destroy the
/// cell. So only the outermost one calls that.
class Cell final : public Entity {
public:
    /// Why the entity is to end. A later one overrides an earlier one. From Reload on it gets no on_stop.
    enum class Fate : std::uint8_t {
        None,
        Drained, ///< as Idle, once no letter waits
        Idle,
        Erased, ///< as Idle, but it handles and saves nothing more
        Reload, ///< a save has failed, or the state is stale; the timers stay
        Restart,
        Fenced,
    };
    enum class Place : std::uint8_t {
        Home,
        Leaving, ///< its shard ends for a move, or has moved
        Closing, ///< its shard ends for good
    };

    /// An operator's stop or erase. It goes ahead of the letters, and does not move with the key.
    struct Order {
        Responder asker;
        bool erases = false;
        bool was_in_memory = false;
        bool had_state = false; ///< in the store
        std::size_t reminders = 0;
        std::size_t sends = 0;
    };

    /// What a key needs only for a while.
    struct Pending {
        explicit Pending(Cell& cell);

        Backlog backlog;
        QueuePace pace;
        std::unique_ptr<Order> order;
        std::optional<Inheritance> inheritance;
        std::optional<Borrow> borrow; ///< the entity is on another host
        bool is_relaying = false;     ///< for `borrow`
        std::uint64_t loan = 0;       ///< the number under which this host holds the key
        Alarm alarm;                  ///< calls ActorHost::drive()
        Instant not_before{};         ///< of the next start, relay or admission
        unsigned attempts = 0;        ///< of those
        std::size_t admitted = 0;     ///< interleaving letters that may run although the entity is to move
        bool is_prolonged = false;    ///< the exclusive turn began although the entity is to move
    };

    explicit Cell(ActorHost& host) noexcept;
    ~Cell() override;
    Cell(const Cell&) = delete;
    Cell& operator=(const Cell&) = delete;

    void receive(const Delivery& message) override;
    /// Takes the record out of a cell without an entity. Its first byte says whether it needs a cell at once.
    std::optional<std::string> save() override;
    KeyRecord take_record();
    /// Appends the record's letters. The cell has no entity.
    void restore(KeyRecord record);
    /// For a letter from the shard's owner.
    void take_relayed(EntityLetter letter);
    // For an operator.
    void show(Responder asker) const;
    void take_order(bool erases, Responder asker);

    void enqueue(EntityLetter letter);
    /// For a letter that goes to another host.
    void pack_time(EntityLetter& letter) const;
    /// Starts the turns that may run, and the hooks that are due.
    void advance();
    /// Without an entity, a state or a letter.
    bool is_vacant() const noexcept { return phase_ == Phase::Absent && !pending_; }
    bool is_absent() const noexcept { return phase_ == Phase::Absent; }
    bool is_borrowed() const noexcept { return pending_ && pending_->borrow; }
    bool is_lent() const noexcept { return pending_ && pending_->loan != 0; }
    /// advance() has nothing to do.
    bool is_at_rest() const noexcept {
        return phase_ == Phase::Running && !pending_ && fate_ == Fate::None && place_ == Place::Home;
    }
    bool is_idle() const noexcept;
    /// Its entity is not about to end.
    bool stays() const noexcept { return place_ == Place::Home && fate_ < Fate::Idle; }
    /// Whether a message was handled since the last call.
    bool take_use() noexcept {
        const bool was_used = was_used_;
        was_used_ = false;
        return was_used;
    }
    void move_to(Place place);
    void doom(Fate fate) noexcept;
    /// It will be destroyed without on_stop, and handles nothing more.
    bool is_doomed() const noexcept { return fate_ >= Fate::Reload; }
    Fate fate() const noexcept { return fate_; }
    bool is_starting() const noexcept { return phase_ == Phase::Starting; }
    /// A second cluster may have claimed its row, so no code of the entity may run.
    bool is_in_doubt() const noexcept { return row_ && is_row_in_doubt(); }
    // For a cell in doubt.
    bool is_stale() const noexcept;
    /// False if Row::verify() is under way already.
    bool verify();
    /// A handler has thrown or timed out.
    void note_failure() noexcept;
    void drop_letters(const Error& why);

    // These call ActorHost::drive().
    void on_resumed_to_end(Turn& turn);
    /// `manifest` is that of the message which the letter stands for.
    void on_due(EntityLetter letter, std::string_view manifest);

    ActorHost& host() const noexcept { return host_; }
    Shard shard() const noexcept;
    /// For TurnMeter.
    std::uint8_t& watch() noexcept { return watch_; }
    const std::shared_ptr<ActorBase>& actor() const noexcept { return actor_; }
    Pending& pending();
    void drive_at(Instant due);
    EntityTimers& timers();
    bool cancel_timer(std::string_view name) noexcept;
    /// Throws ErrorException without a store.
    Row& row() const;
    /// Null unless a DurableActor has its state.
    Commits* commits() const noexcept;
    /// An unchanged state keeps the bytes that it came in, if they have fields which this program lacks.
    /// Throws ErrorException if the Serializer refuses it.
    std::string encode_state() const;
    void forget_original() noexcept { original_.reset(); }
    /// Null once the entity has ended.
    static Cell* of(const ActorBase& entity) noexcept { return entity.cell_; }
    /// The cell whose entity this thread constructs, once.
    static Cell* take_constructing() noexcept;

private:
    enum class Phase : std::uint8_t { Absent, Starting, Running, Stopping, Stopped, Sealing };
    struct Original {
        std::string bytes;
        std::uint64_t digest = 0; ///< of this program's encoding of them
    };

    // cell.cpp: messages
    bool may_run_at_once(const detail::ActorHandler& handler, const Incoming& message) const noexcept;
    bool closes_cycle(const Incoming& message, const detail::ActorHandler* handler);
    bool refuses(const Incoming& ask, const detail::ActorHandler& handler);
    bool has_expired(const Incoming& ask, const detail::ActorHandler& handler, bool was_queued);
    void run_reminder_step();
    void notify_if_busy(const UniqueAddress& sender, const detail::ActorHandler* handler);
    bool is_row_in_doubt() const noexcept;
    bool step();
    const EntityLetter* next_letter();
    const EntityLetter* next_before_end();
    bool step_durable(Commits& commits);
    void refuse_awaited_interleavers();
    void refuse_idempotent_asks(const Error& why);
    bool is_admitted();
    void run(EntityLetter letter);
    void run(const detail::ActorHandler& handler, Incoming& message, Turn::Kind kind);
    template <class MakeJob>
    void run_turn(Turn::Kind kind, bool is_exclusive, const Incoming& message, MakeJob make_job);
    void finish(Turn& turn);
    void note_handled(Turn::Kind kind, bool has_failed);
    bool has_letters() const noexcept { return pending_ && !pending_->backlog.empty(); }

    // cell_life.cpp: starts and stops
    void run_hook(Turn::Kind kind, std::string_view name, boost::asio::awaitable<void> job);
    bool start_if_due();
    bool wants_start();
    boost::asio::awaitable<void> starting();
    boost::asio::awaitable<bool> answer_wakes_without_entity();
    void adopt_state(std::string_view bytes, bool is_inherited);
    void on_started(const std::optional<Error>& failure);
    bool must_end() const noexcept;
    /// Changes under save_interval are lost to a later owner.
    void note_fenced_state() const;
    void end_entity();
    boost::asio::awaitable<void> stopping();
    boost::asio::awaitable<void> sealing();
    void on_sealed(const std::optional<Error>& failure);
    void retire(std::optional<Inheritance> next, const std::optional<Error>& failure = {});
    void destroy_entity() noexcept;
    void back_off(BackOff pauses);

    // operating/orders.cpp
    bool obey();
    boost::asio::awaitable<void> erasing();
    void end_order(const std::optional<Error>& failure);

    // The small ones first, in the padding of Entity.
    Phase phase_ = Phase::Absent;
    Fate fate_ = Fate::None;
    Place place_ = Place::Home;
    StopReason stop_reason_ = StopReason::Idle;
    bool was_used_ : 1 = true;
    bool has_turned_ : 1 = false;   ///< its entity has handled a message
    std::uint8_t restarts_ : 4 = 0; ///< since a sender's message last succeeded
    std::uint8_t watch_ = 0;
    std::uint16_t turns_ = 0; ///< coroutines that have not ended
    ActorHost& host_;
    std::shared_ptr<ActorBase> actor_;
    std::unique_ptr<Pending> pending_;
    std::unique_ptr<EntityTimers> timers_;
    std::unique_ptr<Row> row_; ///< also while the entity waits for its load
    std::unique_ptr<Original> original_;
    Turn* exclusive_ = nullptr;
};

} // namespace muster::sharding

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Saving: how the state and the reminders of one activation reach the store (internals/actors.md, Saving).
/// It is implemented as none, manual and transactional, and no other code knows which one a type has.
#include "entities/runtime/durable_messages/row_tasks.hpp"
#include "entities/runtime/store_access/key_command.hpp"

namespace muster::sharding {

class LoopMemory;
class SendWakes;
class StartQueue;
class VerifyQueue;

/// What is known of a key when its activation begins.
struct Activation {
    const Inheritance& inheritance;
    bool has_lost_states = false; ///< its shard, at some time
    bool has_wakes = false;
    bool has_only_wakes = false; ///< nothing else needs an entity
};

/// The state that a new entity starts with.
struct StartingState {
    enum class Source : std::uint8_t { Constructor, Inheritance, Store };

    StartReason reason = StartReason::New;
    Source source = Source::Constructor;
    std::optional<std::string> stored{};
    std::uint64_t stored_shape = 0; ///< its tag
    // What the claim has left and found in the row. Zero without a store.
    KeyFence fence{};
    std::uint64_t stored_version = 0;
};

class Saving {
public:
    enum class Step : std::uint8_t { None, Waits, Started };

    Saving() = default;
    Saving(const Saving&) = delete;
    Saving& operator=(const Saving&) = delete;
    virtual ~Saving() = default;

    // --- activation, in this order

    /// If not, the key is driven when it may. A key with an ask goes ahead.
    virtual bool may_activate(bool has_ask) = 0;
    /// Nothing if the key needs no entity after all. Throws ErrorException.
    virtual boost::asio::awaitable<std::optional<StartingState>> load(Activation activation) = 0;
    /// Gives the constructed entity its state. Throws ErrorException.
    virtual void adopt(EntityPort& entity, const StartingState& start, const Inheritance& inheritance) = 0;
    /// Completes what on_start has asked for. It may return no coroutine.
    virtual boost::asio::awaitable<void> after_start_hook() = 0;
    /// After a failed activation: the store was out of reach, and may come back.
    virtual bool is_unavailable() const noexcept = 0;
    /// After one that failed for another cause: what makes the key's stored messages wait. It may be null.
    virtual std::unique_ptr<KeyCommand> after_failed_start(const Error& /*why*/) const { return nullptr; }

    // --- which turn runs next

    /// Whether write_or_verify() or run_stored_message() has something to do, now or after a turn.
    virtual bool has_work() const noexcept = 0;
    /// Begins a turn that must precede the others, or says that they wait for one.
    virtual Step write_or_verify(bool is_ending) = 0;
    /// No exclusive turn runs, and the entity is not ending. `waiting` messages wait in memory.
    virtual Step run_stored_message(std::size_t waiting) = 0;
    /// For a message that has just arrived at an idle key. `chain` is its call chain.
    virtual bool lets_run_at_once(const detail::ActorHandler& handler, std::string_view chain) const = 0;
    /// For the first waiting message. None: it leaves the queue, and runs. Started: a read that it needs.
    virtual Step admit(const detail::ActorHandler* handler, std::string_view chain, bool is_read) = 0;
    /// Its sends pile up, so of the waiting messages it admits only reads.
    virtual bool is_slowed() const noexcept { return false; }
    /// The store may have a reminder or a send for this key.
    virtual void wake(Wake wake, Responder waker) = 0;
    /// For an entity that takes stored messages.
    virtual void resolve(Resolution resolution) = 0;
    /// Whether the next entity of this key must be woken, because this one has left stored messages.
    virtual bool leaves_stored_messages() const noexcept = 0;

    virtual TurnOwner::Claim claim() const noexcept = 0;
    /// Does nothing if a verification is under way already.
    virtual void verify_claim() = 0;

    // --- a turn of the application

    /// Answers the ask if it repeats an earlier one. Otherwise its turn must begin next.
    virtual bool answers_repetition(const Incoming& ask, std::string_view idempotency_key) = 0;
    virtual void begin_turn(Call& call) = 0;
    virtual void end_turn(Call& call, detail::StateAccess access, bool has_thrown, bool is_from_sender) = 0;
    /// A handler or on_stop that may change the state has thrown, or has timed out.
    virtual void note_thrown_turn() noexcept {}
    /// After on_start, and after each message. A use keeps the entity in memory.
    virtual void note_turn(bool is_use) = 0;

    // --- what a turn asks for. These throw ErrorException, and may return no coroutine.

    virtual boost::asio::awaitable<void> save(EntityPort& entity) = 0;
    virtual boost::asio::awaitable<void> erase(EntityPort& entity) = 0;
    virtual boost::asio::awaitable<void> set_reminder(EntityPort& entity, ReminderMessage reminder) = 0;
    virtual boost::asio::awaitable<void> cancel_reminder(EntityPort& entity, std::string name) = 0;
    /// These three exist only in a transaction.
    virtual void set_reminder_in_turn(ReminderMessage reminder);
    virtual void send(const detail::ActorLink& to, std::string_view key, const detail::ActorMessage& message);
    virtual void erase_all();
    /// Without transactions it is called at once.
    virtual void after_commit(Transaction::Output output) { output(nullptr); }

    // --- deactivation

    /// A turn has thrown since the last save, and so the state is not written when the entity stops.
    virtual bool has_thrown() const noexcept { return false; }
    /// Whether a changed state is written when the entity stops.
    virtual bool saves_at_stop() const noexcept { return false; }
    /// For one that does: whether the store lacks the entity's state, or these bytes, and their write.
    virtual bool has_unsaved_state() const noexcept { return false; }
    virtual bool is_unsaved(std::string_view /*state*/) const { return false; }
    virtual boost::asio::awaitable<void> save_at_stop(std::string /*state*/) { co_return; }
    /// Whether the entity's commits have left a state in its row. False without transactions.
    virtual bool has_committed_state() const noexcept { return false; }
    /// Of the last write that was attempted.
    virtual std::uint64_t version() const noexcept = 0;
    virtual KnownRow known_row() const noexcept { return {}; }
    /// The entity is passivated, and nothing waits for its key.
    virtual void release_if_unused() const = 0;
};

/// What the activations of one loop share.
struct SavingServices {
    StartQueue& starts;
    VerifyQueue& verifications;
    SendWakes& send_wakes;
    LoopMemory& memory;
    /// The claim of this key has been verified, or could not be.
    std::function<void(const TurnOwner&)> on_verified;
    /// Fails the waiting asks of this key that have an idempotency key.
    std::function<void(EntityPort&, const Error&)> refuse_idempotent_asks;
    /// Visits their keys, oldest first, until the visitor returns false.
    std::function<void(EntityPort&, const std::function<bool(std::string_view)>&)> visit_idempotency_keys;
    /// Gives the key the tells of its failed commit, and then the later ones that were in no commit.
    std::function<void(EntityPort&, UnsettledTells, std::vector<EntityLetter>)> return_tells;
};

/// Null for a type without a store. Such an entity uses no_saving(), which has no state, and so costs it no
/// memory.
std::unique_ptr<Saving> make_saving(EntityPort& entity, SavingServices& services);
Saving& no_saving() noexcept;

/// Error: not_supported, if the type needs a store and `store` is null.
result<void> check_store(const detail::ActorType& type, const std::string& name, const EntityStore* store);
/// How work that runs no handler writes the rows of such a type.
RowWrites row_writes_of(const detail::ActorType& type) noexcept;
/// Whether a host must be allowed to commit turns before it takes a shard.
bool needs_commits(const detail::ActorType& type) noexcept;

// For the implementations.
StartingState starting_state_of(const Inheritance& inheritance, StartReason without_state);
void adopt_starting_state(EntityPort& entity, const StartingState& start, const Inheritance& inheritance);

} // namespace muster::sharding

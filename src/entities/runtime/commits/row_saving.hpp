// SPDX-License-Identifier: Apache-2.0
#pragma once
/// RowSaving is the base of manual and transactional saving, which differ only in how they write. The class
/// loads and verifies a key's row, decides whether a woken key starts, and owns the key's stored messages.
#include "entities/runtime/durable_messages/stored_messages.hpp"
#include "saving.hpp"
#include "start_queue.hpp"
#include "verify_queue.hpp"

namespace muster::sharding {

class RowSaving : public Saving, protected StoredRowWriter {
public:
    bool may_activate(bool has_ask) final { return seat_.may_load(has_ask); }
    boost::asio::awaitable<std::optional<StartingState>> load(Activation activation) final;
    bool is_unavailable() const noexcept final { return row_.is_unavailable(); }
    std::unique_ptr<KeyCommand> after_failed_start(const Error& why) const final;

    bool has_work() const noexcept final;
    Step write_or_verify(bool is_ending) final;
    Step run_stored_message(std::size_t waiting) final;
    void wake(Wake wake, Responder waker) final { stored_messages().wake(std::move(wake), std::move(waker)); }
    void resolve(Resolution resolution) final { stored_messages().submit(std::move(resolution)); }
    bool leaves_stored_messages() const noexcept final { return stored_ && stored_->has_messages_left(); }
    TurnOwner::Claim claim() const noexcept final;
    void verify_claim() final;

    std::uint64_t version() const noexcept final { return row_.version(); }
    KnownRow known_row() const noexcept final { return known_row_; }
    void release_if_unused() const final { row_.release_if_unused(); }

protected:
    RowSaving(EntityPort& entity, SavingServices& services) noexcept
        : entity_(entity), services_(services), seat_(services.starts, entity), row_(entity) {}

    /// For a key that has neither a stored nor an inherited state.
    virtual StartReason reason_without_state(const Inheritance& inheritance) const noexcept = 0;
    /// Whether a handed-over state counts although the store has a lower version.
    virtual bool may_be_ahead_of_store(const Inheritance& inheritance) const noexcept = 0;
    virtual bool is_write_due() const noexcept = 0;
    virtual void begin_write() = 0;

    EntityPort& entity() const noexcept { return entity_; }
    SavingServices& services() const noexcept { return services_; }
    Row& row() noexcept { return row_; }
    const Row& row() const noexcept { return row_; }
    RowWrites row_writes() const noexcept final { return row_writes_of(entity_.context().type); }
    /// The store has acknowledged this write of a plain Actor.
    void note_written(KnownRow written) noexcept {
        if (written.version > known_row_.version) known_row_ = written;
    }
    /// At the load.
    bool had_archived_replies() const noexcept { return had_archived_replies_; }
    StoredMessages& stored_messages();
    std::string encode_state() const;
    void note_use() { seat_.note_use(); }

    /// A stored message is ready, and a new message must not pass it.
    bool has_stored_rows() const noexcept { return stored_ && stored_->has_ready_message(); }
    void note_message_taken() noexcept;
    void note_row_changed(const std::string& name);
    bool has_row_changed(const std::string& name) const { return stored_ && stored_->has_changed(name); }
    /// What is to be written for the reminders that on_start sets.
    struct StartRows {
        std::vector<ReminderChange> replaced;
        std::vector<ReminderChange> due; ///< they only gain a successor, so they still run
    };
    boost::asio::awaitable<StartRows> reconcile_start_reminders(std::vector<ReminderMessage> reminders);

private:
    enum class Verification : std::uint8_t { Passed, Failed, Fenced };

    boost::asio::awaitable<bool> needs_entity(bool has_other_cause, std::uint64_t waiting_sends);
    bool must_claim_anew() const noexcept;
    bool may_end_unverified() const noexcept;
    void begin_verification();
    boost::asio::awaitable<void> verify();

    EntityPort& entity_;
    SavingServices& services_;
    StartQueue::Seat seat_;
    Row row_;
    KnownRow known_row_;
    std::unique_ptr<StoredMessages> stored_;           ///< null while there is nothing to remember
    std::unique_ptr<VerifyQueue::Ticket> ticket_;      ///< while a verification waits or runs
    Verification verification_ = Verification::Passed; ///< the last one that has ended
    bool had_archived_replies_ = false;
    bool was_woken_ = false; ///< a Wake is among the causes of this activation
};

} // namespace muster::sharding

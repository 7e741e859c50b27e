// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ManualSaving: the Saving of an Actor with a store (guide/persistence.md). Each call of the entity writes
/// at once. A changed state is also written after ActorOptions::save_interval, and when the entity stops.
/// Without that option, only save() writes a state that may hold half of a turn.
#include "row_saving.hpp"

namespace muster::sharding {

class ManualSaving final : public RowSaving {
public:
    ManualSaving(EntityPort& entity, SavingServices& services) noexcept : RowSaving(entity, services) {}

    void adopt(EntityPort& entity, const StartingState& start, const Inheritance& inheritance) override;
    boost::asio::awaitable<void> after_start_hook() override { return {}; }

    bool lets_run_at_once(const detail::ActorHandler& handler, std::string_view /*chain*/) const override {
        return handler.interleaves || !has_stored_rows();
    }
    Step admit(const detail::ActorHandler* handler, std::string_view chain, bool is_read) override;

    bool answers_repetition(const Incoming& /*ask*/, std::string_view /*idempotency_key*/) override {
        return false;
    }
    void begin_turn(Call& /*call*/) override {}
    void end_turn(Call& /*call*/, detail::StateAccess /*access*/, bool /*has_thrown*/,
                  bool /*is_from_sender*/) override {}
    void note_thrown_turn() noexcept override;
    void note_turn(bool is_use) override;

    boost::asio::awaitable<void> save(EntityPort& entity) override;
    boost::asio::awaitable<void> erase(EntityPort& entity) override;
    boost::asio::awaitable<void> set_reminder(EntityPort& entity, ReminderMessage reminder) override;
    boost::asio::awaitable<void> cancel_reminder(EntityPort& entity, std::string name) override;

    bool saves_at_stop() const noexcept override;
    bool has_thrown() const noexcept override { return has_thrown_; }
    bool has_unsaved_state() const noexcept override;
    bool is_unsaved(std::string_view state) const override;
    boost::asio::awaitable<void> save_at_stop(std::string state) override;

private:
    class ReloadOnFailure;

    StartReason reason_without_state(const Inheritance& inheritance) const noexcept override {
        return inheritance.is_lost ? StartReason::Lost : StartReason::New;
    }
    bool may_be_ahead_of_store(const Inheritance& /*inheritance*/) const noexcept override { return true; }
    bool is_write_due() const noexcept override;
    void begin_write() override;

    bool lets_turn_start(TurnKind /*kind*/) const noexcept override { return true; }
    void write_before_turn(ReminderChange change, TurnCompletion completion) override;
    void write_after_turn(std::optional<ReminderChange> change, bool has_succeeded) override;
    void expect_stored_turn(TurnKind /*kind*/) noexcept override {}
    void note_unsettled(Pass& /*pass*/) const override {}
    std::optional<Instant> paused_until() const noexcept override { return std::nullopt; }

    boost::asio::awaitable<void> write_or_reload(bool erases, ReloadOnFailure until_started);
    boost::asio::awaitable<void> write_state(std::optional<std::string> state);
    boost::asio::awaitable<void> save_if_changed();
    boost::asio::awaitable<void> save_and_write(std::optional<ReminderChange> change, bool saves);
    boost::asio::awaitable<void> change_reminder(ReminderChange change);
    boost::asio::awaitable<void> set_start_reminder(ReminderMessage reminder);
    std::uint64_t current_digest() const noexcept;
    bool saves_by_interval() const noexcept;
    void plan_save();

    /// ActorOptions::save_interval.
    enum class Interval : std::uint8_t { Idle, Running, Over };

    std::uint64_t digest_ = 0; ///< of the stored state; 0 if that is unknown
    std::unique_ptr<Alarm> save_alarm_;
    Interval interval_ = Interval::Idle;
    bool is_saving_ = false;  ///< because an interval is over
    bool has_thrown_ = false; ///< as Saving::has_thrown()
};

} // namespace muster::sharding

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Drain: waits for the work that a node has accepted, before its transport closes (workers.md, The drain).
///
/// A *round* passes a token through every busy mailbox, open call and Outlet, and then through the node's
/// tells to itself. It waits for what was queued at its start, so a handler that keeps telling itself cannot
/// prolong it. Each further round follows the work one local tell further. The rounds begin again after a
/// Responder was open or a waiting reply had paused a mailbox, because no token waits for those.
///
/// A node that still takes tells may never be without a Responder. Its rounds do not begin again. Instead,
/// each waits for the handlers' Responders that were open at the start of the round before.
#include "messaging.hpp"

namespace muster {

/// The node's loop.
class Drain : public std::enable_shared_from_this<Drain> {
public:
    static constexpr int rounds = 8;

    enum class Intake : std::uint8_t { Stopped, Open };

    /// `runtime` and `messaging` must outlive it.
    Drain(net::Runtime& runtime, const Messaging& messaging, Intake intake = Intake::Stopped) noexcept
        : runtime_(runtime), messaging_(messaging), port_(*messaging.port()), intake_(intake) {}

    /// Beyond `deadline` it waits only for the tells that the workers have now, or with Intake::Open for
    /// nothing. Does nothing after stop().
    void start(Instant deadline, UniqueFunction<void()> done);
    /// In place of start(): waits only for the tells that the workers have now.
    void await_workers(UniqueFunction<void()> done);
    /// Brings the deadline forward, before or after start().
    void end_by(Instant deadline);
    /// Ends a wait that has begun at `time` at the latest, also if the workers are still busy.
    void give_up_at(Instant time);
    std::optional<Instant> began_at() const noexcept { return began_at_; }
    /// Counts and logs the work that is left. Call it once, when the node stops sending.
    void stop();
    /// In the mailboxes of handlers.
    std::size_t unfinished_tells() const;

private:
    using Step = void (Drain::*)();
    enum class Walk : std::uint8_t { OnExecutors, WithCalls };

    void await_deadline();
    void end_calls();
    void keep_until(Instant time, const mail::Token& token);
    bool is_round_due();
    void begin_round();
    void pass_mailboxes(Walk walk, const mail::Token& token, std::size_t position);
    void pass_own_tells();
    void end_round();
    void finish();
    /// Its release, on any thread, leads to `step` on the node's loop.
    mail::Token token_for(Step step);
    std::uint64_t opened() const noexcept {
        return port_.responders.opened() + port_.mailbox_pauses.opened();
    }

    net::Runtime& runtime_;
    const Messaging& messaging_;
    Delivery::Port& port_;
    const Intake intake_;
    UniqueFunction<void()> done_;
    std::optional<Instant> began_at_;
    Instant deadline_ = Instant::max();
    int rounds_left_ = rounds;
    std::uint64_t closed_before_round_ = 0;      ///< Responders and pauses
    std::optional<std::size_t> cancelled_tells_; ///< what the coroutine handlers had left at the deadline
    bool is_over_ = false;
};

} // namespace muster

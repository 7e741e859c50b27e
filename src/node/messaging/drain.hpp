// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Drain: waits for the work that a node has accepted, before its transport closes (leave.md, The drain).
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

/// Keeps `token` until the transport has delivered the tells that the node has sent to itself so far.
void keep_behind_own_tells(const Messaging& messaging, mail::Token token);

/// The node's loop.
class Drain : public std::enable_shared_from_this<Drain> {
public:
    static constexpr int rounds = 8;

    enum class Intake : std::uint8_t { Stopped, Open };

    /// `runtime` and `messaging` must outlive it.
    Drain(net::Runtime& runtime, const Messaging& messaging, Intake intake = Intake::Stopped) noexcept
        : runtime_(runtime), messaging_(messaging), port_(*messaging.port()), intake_(intake) {}

    /// Calls `done` after the last round, unless the Drain is destroyed before. Call it once.
    void start(UniqueFunction<void()> done);

private:
    using Step = void (Drain::*)();
    enum class Walk : std::uint8_t { OnExecutors, WithCalls };

    bool is_round_due();
    void begin_round();
    void pass_mailboxes(Walk walk, const mail::Token& token, std::size_t position);
    void pass_own_tells();
    void end_round();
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
    int rounds_left_ = rounds;
    std::uint64_t closed_before_round_ = 0; ///< Responders and pauses
};

} // namespace muster

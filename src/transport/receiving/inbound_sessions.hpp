// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The sessions in which peers send to this node.
#include "delivery_scheduler.hpp"
#include "transport/session/forgotten_sessions.hpp"
#include <map>

namespace muster::transport {

/// Runtime's thread.
class InboundSessions {
public:
    /// A peer needs one. Others may be left from an association that it has forgotten, or be opened in its
    /// name.
    static constexpr std::size_t per_address_max = 4;

    InboundSessions(Context& context, ReceiveBudget& budget)
        : context_(context), budget_(budget), count_(context.budgets, &NodeBudgets::inbound_sessions),
          scheduler_(context) {}

    /// Both empty: there is no such session.
    struct Found {
        std::shared_ptr<InboundSession> session;
        std::optional<StreamFault> refusal;
    };
    /// The session that `resume` continues or opens.
    Found find(const TellOrigin& origin, const wire::Resume& resume);
    /// The number for a SessionTicket.
    std::uint64_t ticket() const noexcept { return forgotten_.ticket(); }
    /// Ends the sessions of a quarantined peer.
    void end(const UniqueAddress& peer);
    /// Ends the sessions of other incarnations at the address of `peer`.
    void end_predecessors(const UniqueAddress& peer);
    void end_all();
    // As the functions of TransportControl, for the peers of this loop.
    void pause_senders(wire::PauseRules rules);
    void close_intake();
    std::size_t count_last_senders();
    void stop_intake();

    /// As InboundSession::schedule_rules(), for the sessions of `peer`.
    void schedule_rules(const Address& peer) const;
    void sweep(Instant now);
    bool empty() const noexcept { return by_address_.empty(); }
    /// The sum of LaneDelivery::held_position() over the lanes of `peer`. Empty if none has one.
    std::optional<std::uint64_t> held_position(const Address& peer) const;

    DeliveryScheduler& scheduler() noexcept { return scheduler_; }
    ReceiveBudget& budget() noexcept { return budget_; }

private:
    using Sessions = std::vector<std::shared_ptr<InboundSession>>;
    Found open(const TellOrigin& origin, const wire::Resume& resume);
    Sessions at(const Address& address) const;
    void remove(const std::shared_ptr<InboundSession>& session);

    Context& context_;
    ReceiveBudget& budget_;
    std::map<wire::Token, std::shared_ptr<InboundSession>> by_token_;
    std::map<Address, Sessions> by_address_; ///< the oldest first
    ForgottenSessions forgotten_;
    BudgetShare count_;
    DeliveryScheduler scheduler_;
};

} // namespace muster::transport

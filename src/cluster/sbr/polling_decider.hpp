// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A node's decider for a strategy that holds no vote: lease-majority, down-all, or the application's own
/// strategy or provider. One node's view may be stale, so each decision first waits for a poll of the members
/// (protocol.md §15.1). It also answers the polls and votes of others.
#include "consultation.hpp"
#include "lone_decider.hpp"
#include <chrono>

namespace muster {

class PollingDecider final : public LoneDecider {
public:
    explicit PollingDecider(const DeciderSetup& setup);

    /// Before each tick and each poll of another member.
    void set_health(SbrHealth health, const Now& now);
    SbrAction tick(const Now& now, Effects& out) override;
    void on_message(const VoteRequest& request, Effects& out);
    void on_message(const VoteReply& reply, const Now& now, Effects& out);

    /// What early verdicts of others add to the removal margin of `member`, before its removal is applied.
    std::chrono::milliseconds margin_extension(const Member& member, Instant now) const;

private:
    bool has_evidence(Grounds grounds, Instant now, Effects& out) override;
    bool is_left_to_leader(const DowningVerdict& verdict, Instant now) const override;
    bool has_heard_from(std::string_view owner) const override;
    void discard_evidence() override { members_.cancel_poll(); }

    Consultation members_; ///< proposes nothing
};

} // namespace muster

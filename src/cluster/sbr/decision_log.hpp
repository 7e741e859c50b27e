// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What a resolver says about its decisions: their records, their log lines, and what the next one waits for.
/// All lines about one decision carry its number.
#include "stable_view.hpp"
#include <chrono>
#include <cstdint>
#include <memory>
#include <muster/cluster/sbr/record.hpp>
#include <muster/cluster/sbr/runtime.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace muster {

class DecisionLog {
public:
    /// Adds the number of the decision that is being prepared.
    LogFields about_decision(LogFields fields = {}) const;

    /// After the number of unreachable members has changed. `earliest`: the least time until a decision.
    void report_unreachable(const StableView& view, std::chrono::milliseconds earliest, Effects& out);
    void report_unstable(const StableView& view, Duration unrest, Duration limit, Effects& out) const;
    /// Logs that `remote` has quarantined this node. Returns the decision that follows, unless that
    /// incarnation is no member (protocol.md §15.6).
    std::optional<SbrDecisionRecord> on_quarantine(const StableView& view, const UniqueAddress& remote,
                                                   const Now& now, Effects& out) const;
    /// Numbers and publishes a decision. Returns null for one that downs nobody: that is repeated at every
    /// tick until the removals come through.
    std::shared_ptr<const SbrDecisionRecord> publish(SbrDecisionRecord decision, Effects& out);

private:
    std::uint64_t number_ = 1;
};

/// With the members that `verdict` downs.
SbrDecisionRecord make_record(const StableView& view, const DowningVerdict& verdict, SbrTrigger trigger,
                              const Now& now);
/// Its own Down may end this process before the others are downed.
std::vector<UniqueAddress> with_self_last(std::vector<UniqueAddress> nodes, const UniqueAddress& self);
SbrAction action_of(const SbrDecisionRecord& record);

// --- the parts of a sentence about what the next decision waits for

std::string who_decides(bool is_this_node);
/// What is left of the stable timer, rounded up.
std::chrono::seconds seconds_until_stable(const StableView& view, Instant now);
/// Empty unless the run is dry.
std::string dry_run_note(const StableView& view);
std::string describe_stable_wait(const std::string& who, std::chrono::seconds left, const std::string& note);

} // namespace muster

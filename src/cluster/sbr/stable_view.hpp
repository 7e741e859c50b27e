// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What one node's resolver knows of its data center, and for how long that has been so (protocol.md §15.1).
///
/// It follows the cluster events, and keeps the model and the stable timer. Every kind of decider has one. It
/// decides nothing: its verdicts are pure queries.
#include "blame.hpp"
#include "cluster/protocol/electorate.hpp"
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <muster/cluster/protocol/effects.hpp>
#include <muster/cluster/sbr/model.hpp>
#include <muster/cluster/sbr/settings.hpp>
#include <muster/cluster/sbr/strategy.hpp>
#include <muster/cluster/state/events.hpp>
#include <muster/time.hpp>
#include <set>
#include <span>
#include <string>
#include <vector>

namespace muster {

/// What a decider is made of.
struct DeciderSetup {
    UniqueAddress self{};
    std::string data_center{};
    std::shared_ptr<const DowningStrategy> strategy{};
    SbrSettings settings{}; ///< for times, lease and dry-run
    /// How long this cluster's monitors may take to miss a member. A monitor whose neighbours are lost gets
    /// new ones, and misses those later.
    std::chrono::milliseconds detection_max{5000};
    SbrIndirect indirect = SbrIndirect::Blamed;
    /// `monitored_by_nr_of_members` if the settings allow bystanders at a roll call (§15.5), and otherwise 0.
    std::size_t monitor_count = 0;
};

/// A value; time is passed in.
class StableView {
public:
    /// How many stalls may put off a decision while somebody is unreachable: a node that is always late has
    /// to decide, too.
    static constexpr unsigned oversleeps_excused = 3;
    /// How long a node listens after a stall: links come back, then heartbeats and gossip.
    static constexpr std::chrono::milliseconds listen_min{3000};

    enum class Counting : std::uint8_t {
        Alone,   ///< joiners count against this side, because another may have made them Up
        ForVote, ///< Down members count as absent, and joiners for neither side (§15.10)
    };
    /// The reachability changes since the last decision or calm (§15.5).
    struct Changes {
        Instant first{};
        Instant latest{};
        std::uint64_t count = 0;
    };
    struct Absence {
        Instant since;
        bool is_heard = false; ///< has seen a gossip meanwhile
    };
    /// What events have changed for the other parts of a decider.
    struct Applied {
        bool is_stopped = false;    ///< this node has ended, and later events were dropped
        bool has_restarted = false; ///< the stable timer
        std::vector<UniqueAddress> removed{};
        std::vector<UniqueAddress> up_with_electorate{};
    };

    StableView(const DeciderSetup& setup, Counting counting);

    // --- inputs
    /// Takes events that were published together.
    Applied apply(std::span<const ClusterEvent> events, Instant now, Effects& out);
    /// Takes the Leaving and Exiting members that announced their stop, sorted, before the events that
    /// follow.
    void set_departed(std::vector<UniqueAddress> departed);
    void set_electorate(const SbrElectoratePtr& electorate);
    /// The LocalHealth score, from 0 (healthy) to 1.
    void set_degradation(double degradation) noexcept;
    /// Logs if the strategy cannot cope with the members that have come since the last call.
    void warn_of_strategy(Effects& out);

    // --- the timers
    /// After a split nobody on the other side hears of the records about it, so only members that are
    /// informed from now on are of this side.
    void restart_stable(Instant now);
    void reset_changes(Instant now) noexcept { changes_ = {now, now, 0}; }
    /// Without a guard, this keeps old changes out of later records.
    void forget_old_changes(Instant now) noexcept;
    /// Whether one more stall may put off the decision.
    bool use_excuse() noexcept;
    /// At each tick.
    void renew_excuses() noexcept;

    // --- queries
    const UniqueAddress& self() const noexcept { return model_.self(); }
    const SbrSettings& settings() const noexcept { return settings_; }
    const DowningStrategy& strategy() const noexcept { return *strategy_; }
    const SbrModel& model() const noexcept { return model_; }
    /// To note who is informed.
    SbrModel& model() noexcept { return model_; }
    std::chrono::milliseconds detection_max() const noexcept { return detection_max_; }
    bool blames() const noexcept { return indirect_ == SbrIndirect::Blamed; }

    bool is_responsible() const noexcept { return is_leader_ && self_was_up_; }
    bool is_converged() const noexcept { return converged_; }
    bool is_self_down() const noexcept { return is_self_down_; }
    bool is_stopped() const noexcept { return stopped_; }
    bool has_ended() const noexcept { return stopped_ || is_self_down_; }
    /// Whether `event` stops this node's resolver.
    bool is_own_end(const ClusterEvent& event) const noexcept;
    /// In any data center.
    bool is_voter(const UniqueAddress& node) const;
    /// The members that became Up without an electorate, and so without proof of their links, shortly before
    /// the present accusations began (protocol.md §15.4). Sorted. Empty while this node is one of them,
    /// because the members that it found may be just as new.
    std::vector<UniqueAddress> newcomers() const;

    Instant stable_since() const noexcept { return stable_since_; }
    /// Stable-after, stretched by local health.
    Duration patience() const;
    /// Negative until the stable timer has expired.
    Duration overdue(Instant now) const { return now - stable_since_ - patience(); }
    /// Whether nothing has changed for stable-after.
    bool is_quiet(Instant now) const noexcept { return now - stable_since_ > settings_.stable_after; }
    const Changes& changes() const noexcept { return changes_; }
    const WithdrawnSuspicions& withdrawn() const noexcept { return withdrawn_; }
    /// Of the unreachable members.
    const std::map<UniqueAddress, Absence>& absences() const noexcept { return absent_; }
    /// Stable-after, less the time for which `member` has been unreachable.
    std::chrono::milliseconds stable_time_left_of(const Member& member, Instant now) const;

    /// The strategy's verdict on a stable view.
    DowningVerdict verdict() const { return verdict_on_model(model_); }
    /// Whether this node's side would survive, as far as it can see. Costs one decision.
    bool has_quorum() const;

private:
    void apply_one(const ClusterEvent& event, Instant now, Applied& applied, Effects& out);
    /// Adds the members that the events at the front announce to the model; returns the number of those
    /// events.
    std::size_t arrived(std::span<const ClusterEvent> events);
    /// Applies the removals at the front of `events`; returns their number.
    std::size_t removed(std::span<const ClusterEvent> events, Applied& applied);
    void joining(const Member& member, bool weakly_up, Effects& out);
    void up(const Member& member, Instant now, Applied& applied, Effects& out);
    void establish_newcomers(Instant now);
    void unreachable(const Member& member, Instant now);
    void reachable(const Member& member, Instant now);
    void seen(const SeenChanged& event);
    void set_reachability(const Reachability& reachability, Instant now);
    void leader_changed(const std::optional<UniqueAddress>& leader, Effects& out);
    void track_foreign(const ClusterEvent& event);
    void count_change(Instant now);
    DowningVerdict verdict_on_model(const SbrModel& model) const;

    SbrSettings settings_;
    std::shared_ptr<const DowningStrategy> strategy_;
    std::chrono::milliseconds detection_max_;
    SbrIndirect indirect_;
    Counting counting_;

    SbrModel model_;
    std::set<UniqueAddress> foreign_; ///< the voters of other data centers
    bool is_leader_ = false;
    bool self_was_up_ = false;
    bool converged_ = false; ///< as the last SeenChanged said
    bool stopped_ = false;
    bool is_self_down_ = false;
    bool may_have_settled_ = false; ///< after an event, nobody unreachable may be left to decide about
    bool members_came_up_ = false;  ///< since the strategy was last asked whether it can cope

    Instant stable_since_{};
    std::uint64_t restarts_ = 0;
    Changes changes_;
    WithdrawnSuspicions withdrawn_; ///< empty unless blames()
    std::map<UniqueAddress, Absence> absent_;
    unsigned excuses_ = 0; ///< since everybody was reachable
    double degradation_ = 0;
    std::map<UniqueAddress, Instant> up_since_; ///< of the newcomers
};

} // namespace muster

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Settings of the resolver (protocol.md §18).
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <muster/cluster/sbr/strategy.hpp>
#include <muster/error.hpp>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace muster {

/// Names as in split-brain-resolver.active-strategy.
std::span<const std::string_view> sbr_strategy_names() noexcept;

/// Settings of the resolver (protocol.md §18, split-brain-resolver.*).
struct SbrSettings {
    /// split-brain-resolver.down-all-when-unstable.
    class Unstable {
    public:
        /// After max(4 s, 3/4 of stable-after) beyond stable-after.
        static Unstable on() noexcept { return Unstable(Mode::Derived, {}); }
        static Unstable off() noexcept { return Unstable(Mode::Off, {}); }
        /// A time beyond stable-after; > 0, and at most stable-after recommended.
        static Unstable after(std::chrono::milliseconds limit) noexcept {
            return Unstable(Mode::After, limit);
        }
        /// With this stable-after; nullopt: off.
        std::optional<std::chrono::milliseconds> limit(std::chrono::milliseconds stable) const noexcept;
        bool operator==(const Unstable&) const = default;

    private:
        enum class Mode : std::uint8_t { Derived, Off, After };
        Unstable(Mode mode, std::chrono::milliseconds limit) noexcept : mode_(mode), limit_(limit) {}
        Mode mode_;
        std::chrono::milliseconds limit_;
    };

    std::string strategy = "keep-majority";         ///< one of sbr_strategy_names()
    std::chrono::milliseconds stable_after{20'000}; ///< >= 0; see recommended_stable_after
    Unstable down_all_when_unstable = Unstable::on();
    /// Only members with this role count (keep-majority, static-quorum, keep-oldest, lease-majority); "":
    /// all.
    std::string role;
    /// Weights by role (keep-majority, static-quorum, role-weighted-quorum).
    std::map<std::string, std::uint32_t> weights;
    std::uint32_t weight_of_others = 1; ///< of members none of whose roles has a weight
    /// static-quorum: >= 1, required. role-weighted-quorum: 0 means keep the majority by weight.
    std::uint64_t quorum_size = 0;
    bool down_if_alone = true;                   ///< keep-oldest
    std::optional<Address> referee;              ///< keep-referee: required
    std::size_t down_all_if_less_than_nodes = 1; ///< keep-referee
    /// lease-majority: which backend, e.g. "file" or "memory" or an application's own name; required. Of a
    /// strategy of the application's own: required if it asks a lease.
    std::string lease_implementation;
    std::string lease_name;                                           ///< "": default_lease_name(cluster)
    std::chrono::milliseconds acquire_lease_delay_for_minority{2000}; ///< >= 0
    std::chrono::milliseconds release_after{40'000};                  ///< >= 0
    /// A lease operation that is not answered within this time has failed; > 0.
    std::chrono::milliseconds lease_operation_timeout{5000};
    /// Decide and record, but down nobody and ask for no lease. The node still votes, and completes what a
    /// quorum has accepted from another member.
    bool dry_run = false;
    /// A majority downs members that have been unreachable and silent for this long, and the ownership lease
    /// shrinks to match (protocol.md §15.11). A longer pause or cut costs that member. It takes effect once
    /// all voting members of the data center have it. Not set: 3 s with DaemonConfig::restarts_when_downed,
    /// if the other settings allow that, and otherwise off. 0: off. Otherwise from 100 ms to below
    /// stable_after, with a strategy that votes. Below 1 s the failure detector follows from it, and a cut is
    /// tolerated for only half of it.
    std::optional<std::chrono::milliseconds> failover_after{};
    /// A majority downs this member once its address has refused connections for this long, as after a crash
    /// (protocol.md §15.13). A firewall or a restarting proxy refuses too. Not set: as failover_after, but 4
    /// s. 0: off. Otherwise from 1 s to below stable_after, with a strategy that votes, and without dry_run.
    /// Up to 4 s, the others also act at once on the FIN of its exit. A proxy that keeps the ports feigns
    /// that.
    std::optional<std::chrono::milliseconds> crash_after{};

    bool operator==(const SbrSettings&) const = default;
    /// 0 if it is off or not set. A running node has set both.
    std::chrono::milliseconds failover_after_or_zero() const noexcept {
        return failover_after.value_or(std::chrono::milliseconds{});
    }
    std::chrono::milliseconds crash_after_or_zero() const noexcept {
        return crash_after.value_or(std::chrono::milliseconds{});
    }

    /// The first setting that cannot work: Errc::invalid_argument, with "setting split-brain-resolver.<name>"
    /// (or the strategy's own sub-setting) as subject and a right value as advice.
    result<void> validate() const;
    /// The strategy these settings name; the error of validate() otherwise.
    result<std::shared_ptr<const DowningStrategy>> make_strategy() const;
    /// validate() for a strategy of the application's own (DaemonConfig::downing_strategy), which these
    /// settings give times, lease and dry-run. Its name must not be one of sbr_strategy_names(). `strategy`
    /// and the settings that only built-in strategies read must keep their defaults: nothing would read them.
    result<void> validate_with(const DowningStrategy& own) const;
    RoleWeights role_weights() const;
    /// Canonical values for the join check (protocol.md §5.5): strategy, and weights.
    std::string config_strategy() const { return strategy; }
    std::string config_weights() const { return role_weights().canonical(); }
    /// Every other setting that decides who stays, by full key, in canonical text: two nodes that differ in
    /// one may both stay, or both go. `cluster_name` makes the default lease's name.
    std::map<std::string, std::string> config_deciding(std::string_view cluster_name) const;
    /// The same with a strategy of the application's own: its describe() stands for its settings, under
    /// split-brain-resolver.own-strategy.
    std::map<std::string, std::string> config_deciding_with(const DowningStrategy& own,
                                                            std::string_view cluster_name) const;
    /// The settings that decide when to act, and dry-run: a difference is worth a warning.
    std::map<std::string, std::string> config_timing() const;

    static constexpr std::chrono::milliseconds tick_interval{1000};
    /// A twentieth of stable-after, between 50 ms and tick_interval.
    std::chrono::milliseconds scaled_tick_interval() const noexcept;
    /// By cluster size: 5: 7 s, 10: 10 s, 20: 13 s, 50: 17 s, 100: 20 s, more: 30 s (protocol.md §15.7).
    static std::chrono::milliseconds recommended_stable_after(std::size_t members) noexcept;
    static std::string default_lease_name(std::string_view cluster_name);
};

} // namespace muster

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Holds a verdict back until its lease is obtained or denied, and releases the lease later (protocol.md
/// §15.3, lease-majority): check, delay, acquire, and watch a grant whose owner may be dead.
///
/// One verdict waits at a time. Meanwhile the gate keeps the resolver's inputs, so that the verdict is
/// carried out on the view that it was made for. Each request and timer has its own generation, and others
/// are stale.
#include <chrono>
#include <cstdint>
#include <muster/cluster/protocol/effects.hpp>
#include <muster/cluster/sbr/lease.hpp>
#include <muster/cluster/sbr/record.hpp>
#include <muster/cluster/sbr/settings.hpp>
#include <muster/cluster/state/events.hpp>
#include <muster/time.hpp>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace muster {

class LeaseGate {
public:
    /// The most inputs that are kept during a wait. One more fails the wait, which is safe.
    static constexpr std::size_t stash_max = 100'000;

    struct Pending {};
    /// The verdict that has waited, or its reverse if the trigger is LeaseDenied.
    struct Passed {
        DowningVerdict verdict;
        SbrTrigger trigger{};
        std::string denial{};
    };
    /// Another member of this side has the lease, so no other side can. That member decides.
    struct LeftToOwner {
        std::string owner;
    };
    using Outcome = std::variant<Pending, Passed, LeftToOwner>;
    /// An event, or who has quarantined this node.
    using Stashed = std::variant<ClusterEvent, UniqueAddress>;

    explicit LeaseGate(const SbrSettings& settings) noexcept
        : operation_timeout_(settings.lease_operation_timeout), release_after_(settings.release_after) {}

    // --- the wait
    /// `about_decision`: the fields that end each log line of this wait.
    void begin(DowningVerdict verdict, LogFields about_decision, Instant now, Effects& out);
    /// Takes CoreTimer::LeaseDelay, and ignores others.
    void on_timer(TimerKey key, Instant now, Effects& out);
    /// `is_owner_here`: the owner that `answer` names is a member of this side.
    Outcome on_answer(std::uint64_t generation, const LeaseAnswer& answer, bool is_owner_here, Instant now,
                      Effects& out);
    /// While it waits. Gives up a backend that does not answer.
    Outcome tick(Instant now, Effects& out);
    /// The backend may have answered during the stall, so its time begins anew.
    void on_stall(Instant now) noexcept;
    /// While it waits.
    Outcome stash(Stashed item, Effects& out);
    std::vector<Stashed> take_stash() noexcept;

    // --- the release
    /// The lease is kept until `downed` are removed, and release-after longer: they may not have noticed yet.
    void hold_until_removed(const std::vector<UniqueAddress>& downed, Instant now);
    void on_removed(std::vector<UniqueAddress> nodes, Instant now);
    void release_when_due(Instant now, Effects& out);
    /// A lease that is held is kept until its time to live ends.
    void stop(Effects& out);

    bool is_waiting() const noexcept { return wait_.has_value(); }
    bool is_held() const noexcept { return release_.has_value(); }
    bool is_releasing() const noexcept { return releasing_ != 0; }
    /// One sentence about the wait; empty if there is none.
    std::string describe_wait(Instant now) const;

private:
    enum class Step : std::uint8_t { Checking, Delaying, Acquiring, Watching };
    struct Wait {
        DowningVerdict verdict;
        LogFields about_decision;
        Step step = Step::Checking;
        std::uint64_t generation = 0;
        Instant deadline{}; ///< of the operation under way; Watching: of the whole watch
        std::optional<LeaseAnswer::Watch> watch{}; ///< what the last answer told of somebody's grant
        Instant watched{};                         ///< when that was
        std::optional<Instant> watch_until{};      ///< then the lease counts as denied
    };
    struct Release {
        std::vector<UniqueAddress> downed; ///< sorted; waits for their removal first
        std::optional<Instant> at{};       ///< and then until here
    };

    bool awaits_timer() const noexcept;
    void acquire(Instant now, Effects& out);
    Outcome on_checked(const LeaseAnswer& answer, Instant now, Effects& out);
    Outcome on_acquired(const LeaseAnswer& answer, bool is_owner_here, Instant now, Effects& out);
    Outcome watch(const LeaseAnswer& answer, Instant now, Effects& out);
    void on_released(const LeaseAnswer& answer, Effects& out);
    Outcome pass(SbrTrigger trigger);
    Outcome deny(std::string why, Effects& out);
    void log_wait(LogLevel level, std::string_view what, LogFields fields, Effects& out) const;

    std::chrono::milliseconds operation_timeout_;
    std::chrono::milliseconds release_after_;
    std::uint64_t generation_ = 0;
    std::optional<Wait> wait_;
    std::vector<Stashed> stash_;
    std::optional<Release> release_;
    std::uint64_t releasing_ = 0; ///< the generation of the release under way; 0: none
    Instant release_deadline_{};
};

} // namespace muster

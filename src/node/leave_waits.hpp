// SPDX-License-Identifier: Apache-2.0
#pragma once
/// LeaveWaits holds what the waits for a backlog have in common while a node stops: each ends in time for the
/// exit deadline, and a long one is logged (workers.md, The exit deadline). The node, its shard groups and
/// Topics share one object.
#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <muster/log.hpp>
#include <muster/node/services.hpp>
#include <muster/time.hpp>
#include <set>
#include <string>
#include <string_view>
#include <utility>

namespace muster::detail {

class LeaveSteps {
public:
    virtual bool drains_as_member() const = 0;
    virtual bool poll_member_drain() = 0;

protected:
    ~LeaveSteps() = default;
};

/// The node's loop.
class LeaveWaits {
public:
    /// Its name in NodeServices::find().
    static constexpr std::string_view name = "muster.leave-waits";
    /// The drain leaves this much of the time to the exit deadline, or a quarter if that is less.
    static constexpr std::chrono::milliseconds drain_reserve_max{500};
    static constexpr std::chrono::seconds log_after{2};
    static constexpr std::chrono::seconds log_interval{5};
    static constexpr std::string_view backlog_advice =
        "the node stays a member while this backlog makes progress; set exit-deadline below the time after "
        "which the process is killed";

    /// The waits that precede the exit deadline, in their order.
    enum class Wait : std::uint8_t { LastMessages, Workers, Transport, LastTells };

    /// Not null once the node's shutdown has begun.
    static std::shared_ptr<LeaveWaits> of(const NodeServices& node) { return node.find<LeaveWaits>(name); }

    void set_exit_deadline(Instant deadline, Instant now) noexcept {
        deadline_ = deadline;
        set_at_ = now;
    }
    bool has_exit_deadline() const noexcept { return deadline_ != Instant::max(); }
    Duration drain_reserve() const noexcept {
        return std::clamp<Duration>((deadline_ - set_at_) / 4, {}, drain_reserve_max);
    }
    /// Each wait leaves time for those that follow it. A wait that begins late still gets half of the time
    /// that is left. Instant::max() without an exit deadline.
    Instant latest_end(Wait wait, Instant began) const noexcept {
        if (!has_exit_deadline()) return Instant::max();
        // The exit from the cluster may have yet to follow the first two, and takes about ten link delays.
        constexpr std::array quarters_of_drain_reserve = {6, 4, 2, 1};
        const Duration reserve =
            drain_reserve() * quarters_of_drain_reserve.at(static_cast<std::size_t>(wait)) / 4;
        return deadline_ - std::clamp<Duration>((deadline_ - std::max(began, set_at_)) / 2, {}, reserve);
    }

    /// A backlog prolongs the routing of a shard group only while the group has a host that stays. A last
    /// host would wait for it, and its entities need that time to stop. `task` is the group's shutdown task.
    void set_has_staying_host(const std::string& task, bool has_one) {
        if (has_one)
            tasks_with_staying_host_.insert(task);
        else
            tasks_with_staying_host_.erase(task);
    }
    const std::set<std::string>& tasks_with_staying_host() const noexcept { return tasks_with_staying_host_; }
    /// Whether NodeServices::poll_member_drain() would have ended without a backlog, as of its latest call.
    bool is_routing_prolonged() const noexcept { return is_routing_prolonged_; }
    void set_routing_prolonged(bool is_prolonged) noexcept { is_routing_prolonged_ = is_prolonged; }

    /// Whether a wait that has lasted since `began` should log node.stop.waiting now. True at most once in
    /// log_interval.
    bool take_log_turn(Instant began, Instant now) noexcept {
        if (now < std::max(began + log_after, next_log_at_)) return false;
        next_log_at_ = now + log_interval;
        return true;
    }
    static std::string seconds_of(Duration left) {
        return std::to_string(std::chrono::ceil<std::chrono::seconds>(std::max(left, Duration{})).count());
    }
    static LogFields log_fields(std::string awaited, Duration left,
                                std::string_view advice = backlog_advice) {
        return {{"waits_for", std::move(awaited)},
                {"at_most_s", seconds_of(left)},
                {"advice", std::string{advice}}};
    }

private:
    Instant deadline_ = Instant::max();
    Instant set_at_{};
    Instant next_log_at_ = Instant::min();
    std::set<std::string> tasks_with_staying_host_; ///< at most one for each shard group
    bool is_routing_prolonged_ = false;
};

} // namespace muster::detail

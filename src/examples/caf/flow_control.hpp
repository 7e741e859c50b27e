// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Backpressure for an actor system whose mailboxes have no bound and whose send cannot fail.
#include <array>
#include <atomic>
#include <chrono>
#include <memory>
#include <muster/node/services.hpp>
#include <mutex>
#include <optional>
#include <vector>

namespace caf_bridge {

struct Limits {
    /// A peer's lane pauses while so many bytes of its messages are unhandled, until half of them are left.
    std::size_t backlog_bytes_max = std::size_t{2} << 20;
    /// The limit instead while a sender of this node waits for room, and the most that stalls can add up to.
    /// A peer's urgent messages may take as much again, and are dropped beyond that.
    std::size_t reserve_bytes_max = std::size_t{256} << 20;
    /// How long a send waits for room. Then messages are dropped until the queue accepts one again.
    std::chrono::milliseconds send_timeout{30'000};
    /// A paused lane resumes when none of the peer's messages was handled for so long.
    std::chrono::milliseconds stall_timeout{1000};
    /// How long a proxy lives while its node and this one do not know each other as members.
    std::chrono::milliseconds watch_timeout{30'000};
};

class Backlog;

/// What the senders and the backlogs of one node share. Thread-safe.
///
/// An actor that waits for room does not empty its mailbox. If its node paused the peer meanwhile, two nodes
/// that flood each other would wait for each other. So a waiting sender lifts the pauses, up to the reserve.
class FlowControl {
public:
    /// Exists while a sender waits for room.
    class Waiting {
    public:
        explicit Waiting(FlowControl& flow);
        ~Waiting() { --flow_.waiting_senders_; }
        Waiting(const Waiting&) = delete;
        Waiting& operator=(const Waiting&) = delete;

    private:
        FlowControl& flow_;
    };

    explicit FlowControl(const Limits& limits) : limits_(limits) {}
    const Limits& limits() const noexcept { return limits_; }
    bool has_waiting_sender() const noexcept { return waiting_senders_ != 0; }
    /// Lets waiting senders lift the pauses of `backlog`, for as long as it exists.
    void add(const std::shared_ptr<Backlog>& backlog);

private:
    const Limits limits_;
    std::atomic<std::size_t> waiting_senders_{0};
    std::mutex mutex_;
    std::vector<std::weak_ptr<Backlog>> backlogs_;
};

/// The bytes of one peer's messages that are in mailboxes or being handled. Thread-safe.
///
/// An actor may skip messages until one arrives that is behind the pause. So after a stall the messages that
/// are here count only against the reserve, and as many bytes again may arrive.
class Backlog : public std::enable_shared_from_this<Backlog> {
public:
    /// One message's part of the backlog.
    struct Share {
        std::size_t bytes = 0;
        std::uint64_t stalls_before = 0;
        bool is_urgent = false;
    };

    Backlog(std::shared_ptr<FlowControl> flow, muster::NodeServices services) noexcept
        : flow_(std::move(flow)), services_(std::move(services)) {}
    /// Pauses the lane of `tell` at the limit.
    Share add(const muster::ReceivedTell& tell);
    /// Nothing at the limit. It never pauses the priority lane, which muster's leases and shards need.
    std::optional<Share> add_urgent(const muster::ReceivedTell& tell);
    void remove(const Share& share);
    void resume_within_reserve();

private:
    /// Destroyed without the lock.
    using Holds = std::vector<std::shared_ptr<void>>;

    void check_progress();
    // These need the lock.
    bool exceeds_reserve() const noexcept;
    void check_progress_later();

    const std::shared_ptr<FlowControl> flow_;
    const muster::NodeServices services_;
    std::mutex mutex_;
    std::size_t recent_bytes_ = 0;  ///< arrived since the last stall
    std::size_t stalled_bytes_ = 0; ///< arrived before it
    std::size_t urgent_bytes_ = 0;
    std::uint64_t stalls_ = 0;
    bool is_check_due_ = false;
    bool has_progressed_ = false; ///< since the check was scheduled
    Holds holds_;
};

/// While it exists, this thread is known to be one of muster's loops, which must not wait for room.
class OnLoop {
public:
    OnLoop() noexcept { ++depth; }
    ~OnLoop() { --depth; }
    OnLoop(const OnLoop&) = delete;
    OnLoop& operator=(const OnLoop&) = delete;
    static bool exists() noexcept { return depth != 0; }

private:
    static inline thread_local int depth = 0;
};

/// Sends to one node, and makes the calling thread wait while the queue is full. Thread-safe.
class Outlet {
public:
    /// `node` must outlive all calls.
    Outlet(muster::ClusterDaemonHandle& node, muster::Address to, std::shared_ptr<FlowControl> flow);
    /// Full only after Limits::send_timeout. On one of muster's own loops it acts as send_without_waiting().
    muster::TellResult send(const muster::Tell& tell);
    /// A tell that finds no room waits inside muster. It is counted as caf.dropped.unsent if that fails.
    muster::TellResult send_without_waiting(const muster::Tell& tell);

private:
    bool is_on_loop() const;
    muster::TellResult wait_and_send(const muster::Tell& tell);

    muster::ClusterDaemonHandle& node_;
    const muster::NodeServices services_;
    const muster::Address to_;
    const muster::TellRoute route_;
    const std::shared_ptr<FlowControl> flow_;
    std::array<std::atomic<bool>, 3> has_timed_out_{}; ///< by lane
};

} // namespace caf_bridge

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Backpressure for an actor system whose mailboxes have no bound and whose send cannot fail.
#include <array>
#include <atomic>
#include <chrono>
#include <map>
#include <memory>
#include <muster/node/services.hpp>
#include <mutex>
#include <vector>

namespace caf_bridge {

struct Limits {
    /// A peer's lane pauses while so many bytes of its messages are unhandled, until half of them are left.
    std::size_t backlog_bytes_max = std::size_t{2} << 20;
    /// The limit instead while a sender of this node waits for room, and for urgent messages.
    std::size_t reserve_bytes_max = std::size_t{256} << 20;
    /// How long a send waits for room. Then messages are dropped until the queue accepts one again.
    std::chrono::milliseconds send_timeout{30'000};
};

class Backlog;

/// The lanes that one node has paused. Thread-safe.
///
/// An actor that waits for room does not empty its mailbox. If its node paused the peer meanwhile, two nodes
/// that flood each other would wait for each other. So a waiting sender lifts the pauses, up to the reserve.
class FlowControl {
public:
    /// Exists while a sender waits for room.
    class Waiting {
    public:
        explicit Waiting(FlowControl& flow);
        ~Waiting();
        Waiting(const Waiting&) = delete;
        Waiting& operator=(const Waiting&) = delete;

    private:
        FlowControl& flow_;
    };

    explicit FlowControl(const Limits& limits) : limits_(limits) {}
    const Limits& limits() const noexcept { return limits_; }
    void pause_if_over_limit(const Backlog& backlog, muster::DeliveryGate& gate, bool is_urgent);
    void resume(const Backlog& backlog);

private:
    const Limits limits_;
    std::mutex mutex_;
    std::size_t waiting_senders_ = 0;
    std::map<const Backlog*, std::vector<std::shared_ptr<void>>> holds_;
};

/// The bytes of one peer's messages that are in mailboxes or being handled. Thread-safe.
class Backlog {
public:
    explicit Backlog(std::shared_ptr<FlowControl> flow) noexcept : flow_(std::move(flow)) {}
    /// Pauses the lane of `tell` at the limit. Returns the amount to pass to remove().
    std::size_t add(const muster::ReceivedTell& tell, bool is_urgent);
    void remove(std::size_t amount);
    std::size_t bytes() const noexcept { return bytes_.load(); }

private:
    const std::shared_ptr<FlowControl> flow_;
    std::atomic<std::size_t> bytes_{0};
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

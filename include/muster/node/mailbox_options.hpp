// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Options for a handler that runs on a worker or an executor, behind a bounded mailbox
/// (Dispatcher::receive).
#include <muster/language.hpp> // first

#include <boost/asio/any_io_executor.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>

namespace muster {

/// What a full mailbox does.
enum class MailboxOverflow : std::uint8_t {
    /// Takes tells_max more tells from all nodes together, or one second of the handler's work if that is
    /// more, and at most 8 MiB from each. It then pauses this recipient at the nodes that send more than
    /// their share, until the handler has caught up a little. During the pause tell() answers Full,
    /// async_tell() waits, and an ask fails with Errc::limit_reached. What those nodes have queued still
    /// arrives. A worker of this node gets Full at once.
    ///
    /// The ask of a node that has little waiting passes the backlog of other nodes, but never its own node's
    /// earlier tells. Such asks get only a small share of the calls, so give frequent ones a handler of their
    /// own.
    ///
    /// A full mailbox that handles nothing for a second accepts more, because its handler may be waiting for
    /// a paused sender. The limits in bytes of other nodes still hold, and workers get twice as much.
    Backpressure,
    /// Drops new tells and counts them (node.mailbox.dropped.full). An ask fails with Errc::limit_reached.
    Reject,
};

struct MailboxOptions {
    /// Runs the handler. Its context must outlive the Registration (or the Runtime, after detach()). An idle
    /// mailbox is not outstanding work, so an io_context needs a work guard.
    boost::asio::any_io_executor executor{};
    /// The mailbox is full once its waiting tells reach either limit. Both are at least 1.
    std::size_t tells_max = 4096;
    std::size_t bytes_max = std::size_t{8} << 20; ///< includes paths, and about 200 bytes per tell
    MailboxOverflow overflow = MailboxOverflow::Backpressure;
    /// With Backpressure: room beyond bytes_max for senders that cannot be paused at once, such as the nodes
    /// of atomr-cluster. Beyond it their tells are rejected.
    std::size_t reserve_bytes_max = std::size_t{256} << 20;
    /// If lanes are paused and the executor does not start the mailbox's work for this long (at most twice as
    /// long), it counts as stopped: the lanes resume, and new tells are rejected until it runs again. Time
    /// inside this mailbox's handler does not count, unless that is a coroutine which blocks after it has
    /// suspended. More than 0, at most a year.
    std::chrono::milliseconds executor_timeout{30'000};
    /// In place of `executor`: the index of the node's worker that runs the handler, or any_worker.
    std::optional<std::size_t> worker{};
    /// Overrides DaemonConfig::asks_expire for the asks that reach this mailbox.
    std::optional<bool> asks_expire{};
    /// For a handler that is a coroutine: how many of its calls may be open at once. At least 1. With 1, a
    /// call begins when the previous one has ended. With more, calls begin in order, and take turns wherever
    /// they suspend. Further tells wait in the mailbox. Any other handler requires 1.
    /// An open call does not count towards tells_max or bytes_max.
    std::size_t calls_max = 1;
};

/// Lets the node choose: the workers get such mailboxes in turn. Without workers the node's loop runs them.
inline constexpr std::size_t any_worker = SIZE_MAX;

/// `node.receive("/user/greeter", handler, muster::on_worker())`
inline MailboxOptions on_worker(std::size_t index = any_worker) { return {.worker = index}; }

} // namespace muster

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// InProcessEndpoint: one node of an InProcessRegistry, as the other nodes see it.
///
/// A sender calls the receiver's endpoint on the sender's thread, and the endpoint posts the delivery to the
/// receiver's Runtime. Routes and posted deliveries share ownership of the endpoint, so they stay safe after
/// the transport is destroyed. No thread holds the locks of two endpoints, and no code of the application
/// runs under a lock.
#include "heartbeat_bypass.hpp"
#include "overrun_lines.hpp"
#include "transport/link/quarantine_list.hpp"
#include "wire/shape_directory.hpp"
#include <atomic>
#include <memory>
#include <muster/net/runtime.hpp>
#include <muster/transport/transport.hpp>
#include <mutex>
#include <optional>
#include <set>
#include <string_view>
#include <vector>

namespace muster::transport {

/// Any thread.
class InProcessEndpoint : public std::enable_shared_from_this<InProcessEndpoint> {
public:
    using Done = UniqueFunction<void(TellResult)>;

    InProcessEndpoint(net::Runtime& runtime, UniqueAddress self);

    // --- for its own transport
    void start(TransportHandler& handler, std::shared_ptr<RemoteMessageSink> sink);
    void use_shapes(std::shared_ptr<wire::ShapeDirectory> shapes);
    bool has_started() const;
    /// Delivers what was posted before, and then calls `done`.
    void shutdown(UniqueFunction<void()> done);
    /// The transport is gone. The endpoint posts nothing to its Runtime from now on.
    void detach();
    void renew_incarnation(Uid uid);
    void quarantine(const UniqueAddress& other, bool harmless);
    // As the functions of InProcessIntake.
    void begin_refusing_peers() noexcept;
    bool has_delivered_tells_of_peers();
    void begin_refusing_itself() noexcept { refuses_itself_ = true; }

    /// Whether its node leaves, and refuses the application's tells from `sender`.
    bool refuses(const InProcessEndpoint& sender) const noexcept {
        return &sender == this ? refuses_itself_ : refuses_peers_;
    }
    UniqueAddress address() const;
    bool has_quarantined(const UniqueAddress& other);
    void count(const char* metric);
    /// Counts a tell of this node, and passes its outcome to `done`, if that is set, on this node's thread.
    void finish_tell(TellResult outcome, Done done);
    /// False after detach().
    bool post(UniqueFunction<void()> action);

    // --- what arrives
    /// False after detach().
    bool accept_message(const UniqueAddress& from, std::optional<Uid> to, const ClusterMessage& message);
    /// Calls from.finish_tell(), for an awaited tell perhaps later. The result is that of a plain tell.
    TellResult accept_tell(InProcessEndpoint& from, const Tell& tell, Done done);
    void accept_refusal(const Address& by);
    void accept_quarantine(const UniqueAddress& by, const UniqueAddress& of);
    /// Fails the awaited tells of `sender` that wait here.
    void withdraw_tells_of(const InProcessEndpoint& sender);

private:
    /// A task that calls `deliver` in its turn. If the node has ended by then, it counts `dropped` instead.
    template <class Deliver>
    UniqueFunction<void()> in_turn(const char* dropped, Deliver deliver);
    /// Under the lock. Posts `task` once the node has started. False after detach().
    bool enqueue(UniqueFunction<void()>& task);
    bool lock_and_enqueue(UniqueFunction<void()> task);
    std::optional<Instant> now() const;
    muster::detail::AskTime to_local(const muster::detail::AskTime& time,
                                     const InProcessEndpoint& from) const;

    std::shared_ptr<wire::ShapeDirectory> shapes() const;
    void copy_shapes(const UniqueAddress& from, const wire::ShapeDirectory& theirs) const;
    void deliver_tell(const Tell& tell, const UniqueAddress& from, muster::detail::AskTime time);
    void deliver_awaited(const Tell& tell, const UniqueAddress& from, muster::detail::AskTime time);

    void settle(OverrunLines::Settled tells, std::unique_lock<std::mutex>& lock);
    void update_lines();
    void poll_lines(const std::shared_ptr<InProcessEndpoint>& sender);

    const std::shared_ptr<HeartbeatBypass> heartbeats_;
    /// Owned until begin_refusing_peers(), and by each undelivered tell that would be refused after that.
    std::shared_ptr<void> open_intake_ = std::make_shared<char>();
    const std::weak_ptr<void> intake_ = open_intake_;
    std::atomic<bool> refuses_peers_{false};
    std::atomic<bool> refuses_itself_{false};
    mutable std::mutex mutex_;
    net::Runtime* runtime_; ///< null after detach()
    UniqueAddress self_;
    bool has_started_ = false;
    bool is_closing_ = false;
    std::vector<UniqueFunction<void()>> before_start_;
    QuarantineList quarantined_;
    std::shared_ptr<wire::ShapeDirectory> shapes_; ///< null without a node
    OverrunLines lines_;
    std::set<const InProcessEndpoint*> polling_; ///< the senders with a pending poll_lines()

    // This node's thread.
    TransportHandler* handler_ = nullptr;
    std::shared_ptr<RemoteMessageSink> sink_;
};

} // namespace muster::transport

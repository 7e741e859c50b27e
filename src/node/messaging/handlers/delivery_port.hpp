// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What a Dispatcher uses of the node that it belongs to. Mailboxes keep it beyond the end of the node.
#include "delivery_shapes.hpp"
#include "node/messaging/sending/send_port.hpp"
#include "open_count.hpp"
#include "parked_calls.hpp"
#include <algorithm>
#include <array>
#include <string>

namespace muster {

class Delivery::Port : public SendPort {
public:
    Port(NodeAccess access, std::shared_ptr<Replies> sender, Loops all_loops, Metrics& metrics)
        : SendPort(std::move(access), std::move(sender), std::move(all_loops), metrics),
          shapes(make_shape_directory(node, metrics)),
          unhandled(metrics.counter("node.tells.dropped.no_sink")),
          for_other_incarnation(metrics.counter("node.tells.dropped.other_incarnation")),
          forwards(metrics.counter("node.forwards")),
          forwards_failed(metrics.counter("node.forwards.dropped.failed")),
          forwards_looped(metrics.counter("node.forwards.dropped.hop_limit")),
          asks_expired(metrics.counter("node.asks.expired")),
          reports_sent(metrics.counter("node.reports.sent")),
          reports_delivered(metrics.counter("node.reports.delivered")), parked_calls(loops.size()) {
        std::ranges::generate(parked_calls, [] { return std::make_shared<ParkedCalls>(); });
    }

    /// Empty once the node has ended. Any thread.
    std::optional<Instant> now() const;
    /// As Delivery::time_left().
    std::optional<std::chrono::milliseconds> time_left(const detail::AskTime& time) const;
    /// For the Dispatcher, while it delivers on the node's loop. Valid until the next call.
    const mail::Origin& origin_of(const ReceivedTell& tell) {
        if (!last_origin_ || !last_origin_->is_of(tell)) [[unlikely]]
            find_origin(tell);
        return *last_origin_;
    }
    /// A new Origin, for any thread. `port` is null without a node.
    static std::shared_ptr<const mail::Origin> make_origin(const ReceivedTell& tell, Port* port);
    /// That of the calling worker, or else the node's loop. It may outlive the Runtime. Any thread.
    boost::asio::any_io_executor current_executor() const;
    /// The origins refer to this object.
    void forget_origins() noexcept;

    const std::shared_ptr<wire::ShapeDirectory> shapes;
    std::atomic<std::size_t> placed{0}; ///< mailboxes on any_worker
    // The counters are valid while the Dispatcher delivers, and inside node.pass().
    Counter& unhandled;
    Counter& for_other_incarnation;
    Counter& forwards;
    Counter& forwards_failed;
    Counter& forwards_looped;
    Counter& asks_expired;
    Counter& reports_sent; ///< see is_report_path()
    Counter& reports_delivered;
    void count_answered_report() const {
        reports_delivered.add(); // the ask
        reports_sent.add();
    }

    // Set before the node starts.
    bool asks_expire = false;
    std::vector<std::shared_ptr<ParkedCalls>> parked_calls; ///< by loop
    // For the Dispatcher, while it delivers on the node's loop.
    std::span<const ReceivedTell> batch;
    std::function<std::string()> encode_downings;
    std::function<void(std::uint64_t number, const ReceivedTell&)> on_answer;
    std::function<bool(const ReceivedTell&)> on_watch_tell; ///< false if the tell is refused

    // Any thread. On their own cache line, since each tell reads the fields around them.
    alignas(64) OpenCount responders;
    OpenGenerations handler_responders;       ///< those of the application's handlers, without entities
    OpenCount mailbox_pauses;                 ///< by replies that wait for room
    std::atomic<bool> has_ended_calls{false}; ///< no call of a coroutine handler begins any more
    /// The tells to coroutine handlers that were cancelled or dropped since has_ended_calls.
    std::atomic<std::size_t> abandoned_tells{0};

private:
    void find_origin(const ReceivedTell& tell);

    alignas(64) std::array<std::shared_ptr<const mail::Origin>, 64> origins_; ///< by a hash of the gate
    const mail::Origin* last_origin_ = nullptr;
};

/// Where an async_reply goes, and what it pauses while it waits.
struct detail::ReplyRoute {
    std::shared_ptr<Replies> replies;
    Address to;
    std::string target_path;
    std::optional<std::string> sender_path{};
    Address peer{}; ///< from which the request came
    std::shared_ptr<DeliveryGate> gate{};
    std::weak_ptr<mail::Mailbox> mailbox{};
    std::shared_ptr<Delivery::Port> port{}; ///< set with `mailbox`
};

} // namespace muster

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The queue of a TopicSubscription.
///
/// The node's loop puts messages, and one *reader* on any thread waits for them and takes them. A reader
/// waits only while the queue is empty and open, and has no error to report. *Missed* messages were dropped
/// for lack of room, and the next take() reports them.
#include "base/backlog.hpp"
#include "base/once_a_minute.hpp"
#include "node/node_internals.hpp"
#include "reader_pace.hpp"
#include <deque>
#include <muster/sharding/topic_subscription.hpp>
#include <mutex>

namespace muster::topics {

/// Beyond either limit it drops its oldest messages, but never the newest one. Thread-safe.
class SubscriptionQueue final : public detail::TopicQueue,
                                public std::enable_shared_from_this<SubscriptionQueue> {
public:
    using Reader = std::shared_ptr<detail::Completable<result<void>>>;
    static constexpr std::size_t bytes_max = std::size_t{8} << 20;

    /// `gap_warning` is shared by the queues of a node.
    SubscriptionQueue(NodeInternals services, std::string_view topic, std::size_t messages_max,
                      std::shared_ptr<OnceAMinute> gap_warning);

    void put(std::span<const std::byte> payload, std::string_view topic);
    /// The next take() returns `error`, ahead of the waiting messages.
    void report(Error error);
    /// The waiting messages can still be taken.
    void close() noexcept;

    // For a leave. A *position* counts the messages that have been put.
    std::uint64_t end_position();
    /// Whether the subscription is open, and has been read at any time.
    bool has_been_read();
    /// Whether it has been read, and a message before `position` still waits.
    bool has_unread_before(std::uint64_t position);
    /// Until when to wait for the reader to finish the messages before `position`. It has finished a message
    /// when it starts its next read. Instant::min() if there is nothing to wait for. `has_unread` covers all
    /// queues, because one reader may serve several.
    Instant awaited_until(std::uint64_t position, bool has_unread);
    struct Unread {
        std::size_t messages = 0; ///< 0 if it has never been read
        bool is_backlog = false;  ///< as ReaderPace::has_left_backlog()
    };
    Unread unread(Instant since);

    void wait(Timeout timeout, Reader reader) override;
    result<Entry> take() override;
    boost::asio::any_io_executor executor() const override { return services_.current_executor(); }

private:
    struct Waiting {
        Reader reader;
        Registration timer;
    };

    Entry pop();
    Instant now() const;
    /// Releases `lock`, and then completes the reader, if one waits.
    void wake(std::unique_lock<std::mutex>& lock);
    Error second_reader() const;
    Error report_gap(std::uint64_t missed) const;
    /// As BacklogMonitor::Probe.
    std::optional<detail::Backlog> sample_backlog();

    const NodeInternals services_;
    const std::string subject_;
    const std::size_t messages_max_;
    const std::shared_ptr<OnceAMinute> gap_warning_;

    std::mutex mutex_;
    std::deque<Entry> messages_;
    std::size_t bytes_ = 0;
    std::uint64_t missed_ = 0;   ///< dropped since the last take()
    std::uint64_t overflow_ = 0; ///< dropped since the last sample_backlog()
    std::optional<Error> reported_;
    bool has_probe_ = false;
    bool is_closed_ = false;
    Waiting waiting_;
    std::uint64_t popped_ = 0;
    std::uint64_t finished_ = 0; ///< popped_ at the start of the last read
    ReaderPace pace_;
};

} // namespace muster::topics

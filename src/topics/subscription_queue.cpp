// SPDX-License-Identifier: Apache-2.0
#include "subscription_queue.hpp"

#include "base/ensure.hpp"
#include "mailbox/backlog_monitor.hpp"
#include "net/reads.hpp"
#include <muster/net/runtime.hpp>

namespace muster::topics {

SubscriptionQueue::SubscriptionQueue(NodeInternals services, std::string_view topic, std::size_t messages_max,
                                     std::shared_ptr<OnceAMinute> gap_warning)
    : services_(std::move(services)), subject_("subscription to " + std::string{topic}),
      messages_max_(messages_max), gap_warning_(std::move(gap_warning)) {}

void SubscriptionQueue::put(std::span<const std::byte> payload, std::string_view topic) {
    // A copy, because a shared payload would keep its whole receive buffer.
    Entry message{Slice::copy_of(payload), std::string{topic}};
    std::unique_lock lock{mutex_};
    if (is_closed_) return;
    bytes_ += message.bytes();
    std::uint64_t dropped = 0;
    for (; !messages_.empty() && (messages_.size() == messages_max_ || bytes_ > bytes_max); ++dropped) pop();
    missed_ += dropped;
    overflow_ += dropped;
    const bool needs_probe = dropped != 0 && !std::exchange(has_probe_, true);
    messages_.push_back(std::move(message));
    MUSTER_ENSURE(messages_.size() <= messages_max_, "the oldest messages have made room");
    if (waiting_.reader) pace_.on_message(now(), waiting_.reader->is_over());
    wake(lock);
    if (dropped != 0) services_.count("sharding.topics.dropped.unread", dropped);
    if (!needs_probe) return;
    services_.messenger().backlogs().watch([weak = weak_from_this()] {
        const auto self = weak.lock();
        return self ? self->sample_backlog() : std::nullopt;
    });
}

std::optional<detail::Backlog> SubscriptionQueue::sample_backlog() {
    const std::scoped_lock lock{mutex_};
    has_probe_ =
        !is_closed_ && (overflow_ != 0 || messages_.size() > messages_max_ / 2 || bytes_ > bytes_max / 2);
    if (!has_probe_) return std::nullopt;
    return detail::Backlog{detail::Backlog::Kind::Topic, subject_, messages_.size(), bytes_,
                           std::exchange(overflow_, 0)};
}

void SubscriptionQueue::report(Error error) {
    std::unique_lock lock{mutex_};
    reported_ = std::move(error);
    if (waiting_.reader) pace_.on_message(now(), waiting_.reader->is_over());
    wake(lock);
}

void SubscriptionQueue::close() noexcept {
    std::unique_lock lock{mutex_};
    is_closed_ = true;
    wake(lock);
}

void SubscriptionQueue::wait(Timeout timeout, Reader reader) {
    ++net::started_reads();
    Instant began{};
    if (!services_.with_runtime([&began](net::Runtime& runtime) { began = runtime.monotonic_now(); }))
        close();
    std::unique_lock lock{mutex_};
    if (waiting_.reader && !waiting_.reader->is_over()) {
        lock.unlock();
        return reader->complete(second_reader());
    }
    waiting_ = {reader, {}};
    finished_ = popped_;
    pace_.on_read(began);
    if (!messages_.empty()) pace_.on_message(began, /*is_read_over=*/false);
    if (is_closed_ || reported_ || !messages_.empty()) return wake(lock);
    if (!timeout) return;
    waiting_.timer = services_.call_after(*timeout, [weak = std::weak_ptr{reader}, subject = subject_] {
        if (const auto late = weak.lock())
            late->complete(Error{Errc::timed_out, subject, "no message has arrived"});
    });
}

result<SubscriptionQueue::Entry> SubscriptionQueue::take() {
    std::unique_lock lock{mutex_};
    MUSTER_ENSURE(!waiting_.reader || (messages_.empty() && !is_closed_),
                  "a message or the end wakes the reader");
    if (reported_) return *std::exchange(reported_, std::nullopt);
    if (const std::uint64_t missed = std::exchange(missed_, 0); missed != 0) {
        lock.unlock();
        return report_gap(missed);
    }
    if (!messages_.empty()) {
        pace_.on_take(messages_.size() > 1);
        return pop();
    }
    return is_closed_ ? Error{Errc::closed, subject_, "it, its Topics or its node has ended"}
                      : second_reader();
}

Error SubscriptionQueue::report_gap(std::uint64_t missed) const {
    services_.with_runtime([&](net::Runtime& runtime) {
        if (!gap_warning_->is_due(runtime.monotonic_now())) return;
        runtime.log().warning(
            "sharding.topics.reader_behind", {},
            {{"reader", subject_},
             {"dropped", std::to_string(missed)},
             {"advice", "next() has failed with limit_reached; a loop that ends at an error "
                        "has stopped reading, although later messages follow"}});
    });
    return {Errc::limit_reached, subject_,
            "its queue was full and dropped " + std::to_string(missed) +
                " messages; read faster, or subscribe with a mailbox"};
}

SubscriptionQueue::Entry SubscriptionQueue::pop() {
    Entry oldest = std::move(messages_.front());
    messages_.pop_front();
    MUSTER_ENSURE(oldest.bytes() <= bytes_, "each waiting message is counted");
    bytes_ -= oldest.bytes();
    ++popped_;
    return oldest;
}

Instant SubscriptionQueue::now() const {
    Instant time{};
    services_.with_runtime([&time](net::Runtime& runtime) { time = runtime.monotonic_now(); });
    return time;
}

std::uint64_t SubscriptionQueue::end_position() {
    const std::scoped_lock lock{mutex_};
    return popped_ + messages_.size();
}

bool SubscriptionQueue::has_been_read() {
    const std::scoped_lock lock{mutex_};
    return !is_closed_ && pace_.has_read();
}

bool SubscriptionQueue::has_unread_before(std::uint64_t position) {
    const std::scoped_lock lock{mutex_};
    return !is_closed_ && pace_.has_read() && popped_ < position;
}

Instant SubscriptionQueue::awaited_until(std::uint64_t position, bool has_unread) {
    const std::scoped_lock lock{mutex_};
    if (is_closed_ || finished_ >= position) return Instant::min();
    return pace_.expected_until(has_unread);
}

SubscriptionQueue::Unread SubscriptionQueue::unread(Instant since) {
    const std::scoped_lock lock{mutex_};
    if (is_closed_ || !pace_.has_read()) return {};
    return {messages_.size(), pace_.has_left_backlog(since)};
}

void SubscriptionQueue::wake(std::unique_lock<std::mutex>& lock) {
    const Waiting woken = std::exchange(waiting_, {});
    lock.unlock();
    const net::WakingReader waking;
    if (woken.reader) woken.reader->complete({});
}

Error SubscriptionQueue::second_reader() const {
    return {Errc::invalid_argument, subject_, "another read is in progress; give each reader a subscription"};
}

} // namespace muster::topics

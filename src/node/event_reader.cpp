// SPDX-License-Identifier: Apache-2.0
#include <muster/node/event_reader.hpp>

#include "base/fork.hpp"
#include "bus_node.hpp"
#include "net/reads.hpp"
#include <boost/asio/system_executor.hpp>
#include <deque>
#include <functional>
#include <mutex>

namespace muster {

template <>
detail::CancelledReads<boost::asio::any_io_executor>*&
detail::CancelledReads<boost::asio::any_io_executor>::current() noexcept {
    static thread_local CancelledReads* innermost = nullptr;
    return innermost;
}

/// Takes one publication at a time from its subscription, and only for a read. So the backlog of a slow
/// reader stays in the bus, which folds it. Thread-safe.
class detail::ClusterEventQueue : public std::enable_shared_from_this<ClusterEventQueue> {
public:
    using Reader = std::shared_ptr<Completable<result<void>>>;

    explicit ClusterEventQueue(ClusterEventBus bus) noexcept : bus_(std::move(bus)) {}

    void subscribe(EventCategory categories, ClusterEventBus::InitialState initial) {
        const auto on_published = [weak = weak_from_this()](const std::function<void()>& /*deliver_all*/) {
            if (const auto self = weak.lock()) self->wake_if_ready(std::unique_lock{self->mutex_});
        };
        const auto keep = [this](const ClusterEvent& event) { events_.push_back(event); };
        subscription_ = bus_.subscribe_reader({categories, keep, {}, initial, on_published});
    }

    void wait(Reader reader) {
        ++net::started_reads();
        std::unique_lock lock{mutex_};
        if (reader_ && !reader_->is_over()) {
            lock.unlock();
            return reader->complete(second_reader());
        }
        reader_ = std::move(reader);
        wake_if_ready(std::move(lock));
    }

    result<ClusterEvent> take() {
        const std::scoped_lock lock{mutex_};
        if (!is_ready()) return second_reader();
        if (events_.empty()) return Error{Errc::closed, subject, "the reader or its node has ended"};
        ClusterEvent oldest = std::move(events_.front());
        events_.pop_front();
        return oldest;
    }

    void close() noexcept {
        std::unique_lock lock{mutex_};
        subscription_ = {}; // unsubscribe() would hide a reader that was not kept
        wake_if_ready(std::move(lock));
    }

    boost::asio::any_io_executor default_executor() const {
        if (const BusNode* const node = bus_.node()) return node->reader_executor();
        return boost::asio::system_executor{};
    }

    const ForkStamp fork_stamp{};

private:
    static constexpr const char* subject = "reader of cluster events";

    static Error second_reader() {
        return {Errc::invalid_argument, subject, "another read is in progress; give each reader its own"};
    }

    /// Whether take() has an event or the end. Under mutex_.
    bool is_ready() {
        if (!subscription_) return true;
        const bool is_closed = bus_.has_ended_reading(); // first, because the last events come before that
        while (events_.empty() && bus_.deliver_next(subscription_)) {
        }
        return is_closed || !events_.empty();
    }

    void wake_if_ready(std::unique_lock<std::mutex> lock) {
        if (!reader_ || !is_ready()) return;
        const Reader woken = std::exchange(reader_, nullptr);
        lock.unlock();
        const net::WakingReader waking;
        woken->complete({});
    }

    ClusterEventBus bus_;
    std::mutex mutex_; ///< of everything below
    SubscriptionHandle subscription_;
    std::deque<ClusterEvent> events_; ///< the rest of one publication
    Reader reader_;
};

ClusterEventReader ClusterEventBus::read(EventCategory categories, InitialState initial) {
    auto queue = std::make_shared<detail::ClusterEventQueue>(*this);
    queue->subscribe(categories, initial);
    return ClusterEventReader{std::move(queue)};
}

ClusterEventReader& ClusterEventReader::operator=(ClusterEventReader&& other) noexcept {
    if (this != &other) const ClusterEventReader ended{std::exchange(queue_, std::move(other.queue_))};
    return *this;
}

ClusterEventReader::~ClusterEventReader() {
    if (!queue_) return;
    if (queue_->fork_stamp.is_orphaned())
        keep_for_ever(std::move(queue_));
    else
        queue_->close();
}

ReadAwaitable<result<ClusterEvent>> ClusterEventReader::next() const {
    return detail::ReadRaces::of<ClusterEvent>(default_executor(), Source{queue_});
}

boost::asio::any_io_executor ClusterEventReader::default_executor() const {
    return queue_->default_executor();
}

void ClusterEventReader::Source::wait(std::shared_ptr<detail::Completable<result<void>>> reader) const {
    queue->wait(std::move(reader));
}

result<ClusterEvent> ClusterEventReader::Source::take() const { return queue->take(); }

} // namespace muster

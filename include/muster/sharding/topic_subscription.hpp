// SPDX-License-Identifier: Apache-2.0
#pragma once
/// TopicSubscription: the messages of one type in a topic, to be awaited one by one.
#include <atomic>
#include <boost/asio/associator.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <chrono>
#include <memory>
#include <muster/node/completion.hpp>
#include <muster/node/dispatcher.hpp>
#include <muster/wire/serializer.hpp>
#include <optional>
#include <utility>
#include <vector>

namespace muster {

class Topics;

namespace detail {

/// The encoded messages that wait for one reader. Thread-safe.
class TopicQueue {
public:
    using Timeout = std::optional<std::chrono::milliseconds>;

    virtual ~TopicQueue() = default;
    /// Completes `reader` when take() has a message or an error.
    virtual void wait(Timeout timeout, std::shared_ptr<Completable<result<void>>> reader) = 0;
    virtual result<Slice> take() = 0;
    virtual boost::asio::any_io_executor executor() const = 0;
};

/// Takes the message only once the wait has succeeded, so that a cancellation loses none.
template <class Message, class Handler>
struct TopicReader {
    /// Returns what the handler does, for refuse_coroutine().
    decltype(auto) operator()(const result<void>& waited) { return std::move(handler)(read(waited)); }
    result<Message> read(const result<void>& waited) const {
        if (!waited) return waited.error();
        const result<Slice> payload = queue->take();
        if (!payload) return payload.error();
        Message message{};
        if (auto decoded = wire::detail::decode_with_serializer(message, payload->bytes()); !decoded)
            return std::move(decoded).error();
        return message;
    }

    std::shared_ptr<TopicQueue> queue;
    Handler handler;
};

/// While it lives, a read completes on this thread, or a turn runs a dispatch. It collects the reads of the
/// same executor that are cancelled meanwhile, so that they complete next, ahead of the executor's queue.
///
/// `a || b || c` means `(a || b) || c`, and `a || b` ends only when both have. If the cancelled `b` waited in
/// the queue, `c` could win and discard the message that `a` has taken.
template <class Executor>
class CancelledReads {
public:
    explicit CancelledReads(Executor executor) noexcept
        : executor_(std::move(executor)), outer_(std::exchange(current(), this)) {}
    ~CancelledReads() { current() = outer_; }
    CancelledReads(const CancelledReads&) = delete;
    CancelledReads& operator=(const CancelledReads&) = delete;

    static CancelledReads*& current() noexcept {
        static thread_local CancelledReads* innermost = nullptr;
        return innermost;
    }
    const Executor& executor() const noexcept { return executor_; }
    void add(UniqueFunction<void()> completion) { completions_.push_back(std::move(completion)); }
    void complete_all() {
        for (auto& completion : std::exchange(completions_, {})) completion();
    }

private:
    const Executor executor_;
    CancelledReads* const outer_;
    std::vector<UniqueFunction<void()>> completions_;
};

/// In the library, because the turns of entities share it with programs that hide their symbols.
template <>
CancelledReads<boost::asio::any_io_executor>*&
CancelledReads<boost::asio::any_io_executor>::current() noexcept;

/// The completion of a TopicReader. A cancellation also wins over a success that is posted already.
template <class T, class Reader>
class PendingRead final : public PendingHandler<T, Reader> {
public:
    using PendingHandler<T, Reader>::PendingHandler;

private:
    using Cancelled = CancelledReads<HandlerExecutor<Reader>>;
    /// The posted completion stays in the queue, where it must not keep memory of the handler's allocator.
    static constexpr bool may_complete_early = HasOwnExecutor<Reader> && !HasOwnAllocator<Reader>;

    HandlerExecutor<Reader> own_executor() const { return this->executor_of(this->waiting_handler(), {}); }

    void cancel() override {
        is_cancelled_ = true;
        if constexpr (may_complete_early)
            if (Cancelled* const reads = Cancelled::current(); reads && reads->executor() == own_executor())
                reads->add([this, self = this->shared_from_this()] { run({}); });
        PendingHandler<T, Reader>::cancel();
    }
    void run(T&& waited) override {
        if (has_run_.exchange(true)) return;
        if (waited && is_cancelled_) waited = Error{Errc::cancelled, {}, {}, {}};
        if constexpr (may_complete_early) {
            Cancelled reads{own_executor()};
            PendingHandler<T, Reader>::run(std::move(waited));
            reads.complete_all();
        } else {
            PendingHandler<T, Reader>::run(std::move(waited));
        }
    }

    std::atomic<bool> is_cancelled_{false};
    std::atomic<bool> has_run_{false};
};

} // namespace detail

/// Made by Topics::subscribe<Message>(). The subscription lasts while this lives. Movable; any thread, with
/// one read at a time. It may outlive its Topics.
template <class Message>
class TopicSubscription {
public:
    /// Completes with the oldest waiting message. Without a `timeout` it waits for as long as that takes.
    ///
    /// Errors after which reading goes on: limit_reached (the queue was full, and messages are missing at
    /// this point), those of the Serializer (that message is skipped), and timed_out, cancelled and
    /// invalid_argument (another read waits), which lose nothing. After the last message of a subscription,
    /// Topics or node that has ended: closed.
    template <boost::asio::completion_token_for<void(result<Message>)> Token>
    auto async_next(std::optional<std::chrono::milliseconds> timeout, Token&& token) const {
        const auto start = [queue = queue_, timeout]<class Handler>(
                               Handler handler, const boost::asio::any_io_executor& fallback) {
            detail::TopicReader<Message, Handler> reader{queue, std::move(handler)};
            queue->wait(timeout, detail::pending_completion<result<void>, detail::PendingRead>(
                                     std::move(reader), fallback));
        };
        return boost::asio::async_initiate<Token, void(result<Message>)>(
            detail::Initiation{queue_->executor(), start}, token);
    }
    /// The same for co_await. On one thread or strand, a read that loses in Asio's `||` takes no message. In
    /// a chain of three or more operands, all but the last must be such reads: `a.next() || b.next() ||
    /// timer`.
    boost::asio::awaitable<result<Message>>
    next(std::optional<std::chrono::milliseconds> timeout = {}) const {
        return async_next(timeout, boost::asio::use_awaitable);
    }

private:
    friend class Topics;
    TopicSubscription(std::shared_ptr<detail::TopicQueue> queue, Registration registration) noexcept
        : queue_(std::move(queue)), registration_(std::move(registration)) {}

    std::shared_ptr<detail::TopicQueue> queue_;
    Registration registration_;
};

} // namespace muster

/// A reader has the executor, allocator and cancellation slot of its handler.
template <template <class, class> class Associator, class Message, class Handler, class Default>
struct boost::asio::associator<Associator, muster::detail::TopicReader<Message, Handler>, Default>
    : Associator<Handler, Default> {
    template <class... Fallback>
    static auto get(const muster::detail::TopicReader<Message, Handler>& reader,
                    const Fallback&... fallback) noexcept {
        return Associator<Handler, Default>::get(reader.handler, fallback...);
    }
};

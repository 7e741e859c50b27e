// SPDX-License-Identifier: Apache-2.0
#pragma once
/// next_of(): one read of several subscriptions, with a timeout.
///
/// It waits on all sources and takes from the first that is ready, so no other source gives up a message.
#include <atomic>
#include <chrono>
#include <cstddef>
#include <limits>
#include <memory>
#include <muster/node/completion.hpp>
#include <muster/node/event_reader.hpp>
#include <muster/node/read_awaitable.hpp>
#include <muster/sharding/topic_subscription.hpp>
#include <optional>
#include <tuple>
#include <utility>
#include <variant>

namespace muster {
namespace detail {

/// The index of the source whose wait has ended first.
struct FirstReady {
    static constexpr std::size_t none = std::numeric_limits<std::size_t>::max();
    std::atomic<std::size_t> index{none};
};

/// Waits on one source, and completes the reader unless another source has. Thread-safe.
class SourceWaiter final : public Completable<result<void>> {
public:
    using Reader = std::shared_ptr<Completable<result<void>>>;

    SourceWaiter(Reader reader, std::shared_ptr<FirstReady> first, std::size_t index) noexcept
        : reader_(std::move(reader)), first_(std::move(first)), index_(index) {}

    void complete(result<void> waited) override {
        std::size_t none = FirstReady::none;
        if (first_->index.compare_exchange_strong(none, index_)) reader_->complete(std::move(waited));
    }
    bool is_over() const noexcept override { return first_->index != FirstReady::none || reader_->is_over(); }

private:
    const Reader reader_;
    const std::shared_ptr<FirstReady> first_;
    const std::size_t index_;
};

/// For initiate_read(), and for one read. The first of `Sources` is a TopicSource, which has the timeout.
template <class... Sources>
class AnySource {
public:
    using Value = std::variant<decltype(std::declval<const Sources&>().take())...>;

    explicit AnySource(Sources... sources) : sources_(std::move(sources)...) {}

    void wait(const SourceWaiter::Reader& reader) const {
        const std::size_t start = lead().preferred_source;
        for (std::size_t i = 0; i < count && first_->index == FirstReady::none; ++i)
            wait_at((start + i) % count, reader, std::index_sequence_for<Sources...>{});
    }
    result<Value> take() const {
        lead().preferred_source = first_->index + 1;
        return result<Value>{boost::system::in_place_value, take_at(first_->index)};
    }
    TopicQueue& lead() const noexcept { return *std::get<0>(sources_).queue; }

private:
    static constexpr std::size_t count = sizeof...(Sources);

    template <std::size_t... place>
    void wait_at(std::size_t index, const SourceWaiter::Reader& reader,
                 std::index_sequence<place...> /*places*/) const {
        const auto waiter = std::make_shared<SourceWaiter>(reader, first_, index);
        ((place == index ? std::get<place>(sources_).wait(waiter) : void()), ...);
    }
    template <std::size_t place = 0>
    Value take_at([[maybe_unused]] std::size_t index) const {
        if constexpr (place + 1 < count)
            if (index != place) return take_at<place + 1>(index);
        return Value{std::in_place_index<place>, std::get<place>(sources_).take()};
    }

    std::tuple<Sources...> sources_;
    std::shared_ptr<FirstReady> first_ = std::make_shared<FirstReady>();
};

struct ReaderAccess {
    template <class Message>
    static TopicSource<Message> source_of(const TopicSubscription<Message>& topic,
                                          TopicQueue::Timeout timeout = {}) {
        return topic.source(timeout);
    }
    static auto source_of(const ClusterEventReader& events) {
        return ClusterEventReader::Source{events.queue_};
    }
};

} // namespace detail

/// Awaits the next message of any of these subscriptions. Each of `others` is a TopicSubscription or a
/// ClusterEventReader. Those that have messages take turns. Any thread or executor. It counts as the one read
/// of each subscription.
///
/// The value is a std::variant. Its index is the subscription's place among the arguments, and it holds the
/// result of that one's next(), which may be a gap or its end.
///
/// Errors, which lose nothing: timed_out, cancelled, and invalid_argument (another read waits).
///
///     const auto next = co_await muster::next_of(5s, prices, trades);
///     if (next && next->index() == 0) show(std::get<0>(*next).value());
template <class Message, class... Others>
    requires(sizeof...(Others) > 0)
[[nodiscard]] auto next_of(std::optional<std::chrono::milliseconds> timeout,
                           const TopicSubscription<Message>& first, const Others&... others) {
    const detail::AnySource any{detail::ReaderAccess::source_of(first, timeout),
                                detail::ReaderAccess::source_of(others)...};
    return detail::ReadRaces::of<typename decltype(any)::Value>(any.lead().executor(), any);
}

} // namespace muster

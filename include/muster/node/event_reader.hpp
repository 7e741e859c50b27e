// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ClusterEventReader: cluster events, to be awaited one by one.
#include <muster/language.hpp> // first

#include <memory>
#include <muster/node/completion.hpp>
#include <muster/node/event_bus.hpp>
#include <muster/node/read_awaitable.hpp> // IWYU pragma: export
#include <utility>

namespace muster {

namespace detail {
struct ReaderAccess;
} // namespace detail

/// Made by ClusterEventBus::read(). The subscription lasts while this lives. Movable; any thread, with one
/// read at a time. It may outlive its node.
///
///     auto events = node.events().read(muster::EventCategory::Member);
///     while (const auto event = co_await events.next()) show(*event);
class ClusterEventReader {
public:
    ClusterEventReader(ClusterEventReader&&) noexcept = default;
    ClusterEventReader& operator=(ClusterEventReader&& other) noexcept;
    /// A read that waits completes with closed.
    ~ClusterEventReader();

    /// Completes with the oldest waiting event, or waits for one. A reader that falls behind misses
    /// intermediate states, but never the final one (see ClusterEventBus). A token without an executor
    /// completes on the calling worker, or else on the Runtime's thread. For a bus without a node, it
    /// completes on Asio's system_executor.
    ///
    /// Errors: closed, after the last event of a node that has ended. cancelled and invalid_argument (another
    /// read waits) lose no event.
    template <boost::asio::completion_token_for<void(result<ClusterEvent>)> Token>
    auto async_next(Token&& token) const {
        return detail::initiate_read<ClusterEvent>(default_executor(), std::forward<Token>(token),
                                                   Source{queue_});
    }
    /// The same for co_await. A read that loses in Asio's `||` takes no event.
    ReadAwaitable<result<ClusterEvent>> next() const;

private:
    friend class ClusterEventBus;
    friend struct detail::ReaderAccess;
    /// For detail::initiate_read().
    struct Source {
        void wait(std::shared_ptr<detail::Completable<result<void>>> reader) const;
        result<ClusterEvent> take() const;

        std::shared_ptr<detail::ClusterEventQueue> queue;
    };

    explicit ClusterEventReader(std::shared_ptr<detail::ClusterEventQueue> queue) noexcept
        : queue_(std::move(queue)) {}
    boost::asio::any_io_executor default_executor() const;

    std::shared_ptr<detail::ClusterEventQueue> queue_;
};

} // namespace muster

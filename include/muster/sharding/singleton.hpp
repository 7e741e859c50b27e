// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Singleton: work that runs on one node of a data center at a time, and that every node can send messages
/// to.
#include <chrono>
#include <functional>
#include <muster/node/remote_adapter.hpp>
#include <muster/sharding/shard_group.hpp>
#include <muster/sync_function.hpp>
#include <optional>
#include <string>
#include <utility>

namespace muster {

/// ShardHost for the one shard of a Singleton, with the same rules. Give one form of begin and one of end.
struct SingletonHost {
    SyncFunction<void(ShardStart)> begin{};
    std::function<std::string()> end{};
    std::function<boost::asio::awaitable<void>(ShardStart)> async_begin{};
    std::function<boost::asio::awaitable<std::string>()> async_end{};
    SyncFunction<void(const Delivery&)> receive{}; ///< optional
    boost::asio::any_io_executor executor{};
    bool on_workers = false; ///< on the first one
};

/// A ShardGroup with one shard. It begins on the oldest host, and stays there until that host leaves,
/// withdraws or is removed. Every node's Singleton is a proxy for it. Movable; any thread.
class Singleton {
public:
    /// Ignores `options.count` and `options.placement`. Errors: those of ShardGroup::start.
    static result<Singleton> start(ClusterDaemonHandle& node, ShardGroupOptions options, SingletonHost host);
    /// For a node that only sends messages.
    static result<Singleton> start_proxy(ClusterDaemonHandle& node, ShardGroupOptions options);

    // As the functions of ShardGroup.
    bool runs() const noexcept { return group_.runs(0); }
    std::optional<FencingToken> token() const noexcept { return group_.token(0); }
    TellResult tell(const Tell& message) const { return group_.tell(0, {}, message); }
    template <boost::asio::completion_token_for<void(result<void>)> Token>
    auto async_tell(const Tell& message, std::chrono::milliseconds timeout, Token&& token) const {
        return group_.async_tell(0, {}, message, timeout, std::forward<Token>(token));
    }
    template <boost::asio::completion_token_for<void(result<Answer>)> Token>
    auto async_ask(const Tell& question, std::chrono::milliseconds timeout, Token&& token) const {
        return group_.async_ask(0, {}, question, timeout, std::forward<Token>(token));
    }

    /// For post() and status().
    const ShardGroup& group() const noexcept { return group_; }

private:
    explicit Singleton(ShardGroup group) noexcept : group_(std::move(group)) {}
    ShardGroup group_;
};

} // namespace muster

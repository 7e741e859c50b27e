// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ShardGroup: numbered shards with one owner each, and messages that find the owner. Entities and
/// Singleton are built on it. The protocol is in internals/sharding.md.
#include <boost/asio/awaitable.hpp>
#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <muster/node/daemon.hpp>
#include <muster/sharding/shard_types.hpp>
#include <muster/sync_function.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace muster {

/// What a host does with its shards. All functions run on `executor`, one at a time; a suspended coroutine
/// lets others run. A shard gets messages only between the completion of its begin and the call of its end.
/// Give one form of begin and one form of end.
struct ShardHost {
    /// If it throws or times out, the group keeps the state and tries again after a pause, with a new token.
    /// After three failures the shard tries another host.
    SyncFunction<void(ShardStart)> begin{};
    /// Returns the state for the next owner. If it throws or times out, that one gets StateOrigin::Lost.
    /// It is also called when the node or the group stops; then the state may go nowhere.
    std::function<std::string(std::size_t shard)> end{};
    /// The same as coroutines. At call_timeout they get terminal cancellation.
    std::function<boost::asio::awaitable<void>(ShardStart)> async_begin{};
    std::function<boost::asio::awaitable<std::string>(std::size_t shard)> async_end{};
    /// Handles a message. The Delivery replies to the original sender. An exception is counted, and fails the
    /// ask. Optional.
    SyncFunction<void(std::size_t shard, std::string_view key, const Delivery&)> receive{};
    /// For ShardGroupStatus::entities. Optional. Called on any thread, at any time.
    std::function<std::size_t()> entities{};
    /// Absent: the Runtime's thread. It may be a thread pool. Its context must outlive the group.
    boost::asio::any_io_executor executor{};
    /// In place of `executor`: shard s runs on the node's worker s % workers, or on its loop if it has none.
    /// The functions then run one at a time per worker, and at the same time for shards of different workers.
    bool on_workers = false;
    /// Optional. If async_end reaches call_timeout, it is cancelled. If it then throws, or has not returned
    /// after 1 s, this returns the state in its place. The coroutine may resume later, even after the shard's
    /// next begin; that result is ignored.
    std::function<std::string(std::size_t shard)> end_at_timeout{};
};

struct ShardGroupOptions {
    std::string name{};      ///< 1 to 200 bytes
    std::size_t count = 100; ///< 1 to ShardGroup::count_max; the same on all nodes
    std::string role{};      ///< a node without it is a proxy; empty: any node may host
    ShardPlacement placement = ShardPlacement::Spread; ///< the same on all nodes
    /// Every token is higher. Read it from the store, so that tokens also rise across a restart of the whole
    /// cluster. The epoch must be below 2^62.
    FencingToken token_floor{};
    /// A shard with a larger state begins again on its host and moves only when that host leaves, since
    /// its messages wait for the whole move. At most 1 GiB.
    std::size_t state_bytes_max = std::size_t{64} << 20;
    /// Messages that wait on this node for an owner, with about 200 bytes of overhead each. Beyond it
    /// tell() answers Full. One shard gets half of what the others leave.
    std::size_t buffer_bytes_max = std::size_t{64} << 20;
    /// The longest time for a begin or an end, not counting other work that the executor completes.
    std::chrono::milliseconds call_timeout{10'000};
    /// How long a leaving node waits until the messages that it sent are handled. Then its leave fails. The
    /// time restarts while a host is unreachable.
    std::chrono::milliseconds drain_timeout{15'000};
    /// This host's share with ShardPlacement::Balanced, relative to the other hosts' weights: 1 to
    /// ShardGroup::weight_max. Other placements require 1.
    std::size_t weight = 1;
};

/// One node's part of a group. Every data center has its own shards. Only members that have started the group
/// as hosts get shards, and only while they are Up. Every function may be called from any thread, also inside
/// the functions of ShardHost.
///
/// Messages of one node to one shard keep their order. Graceful joins and leaves lose and duplicate none.
/// After a crash delivery is at most once.
///
/// The shards of a host that fails begin elsewhere, without their states, once it is removed and its lease
/// has run out. A host that only stalls, or that no member answers for half a second, pauses its shards, and
/// resumes with their states if it is still a member. Keep the group until the node has left, or its states
/// are lost.
class ShardGroup {
public:
    static constexpr std::size_t count_max = 65'536;
    static constexpr std::size_t key_bytes_max = 1024;
    static constexpr std::size_t weight_max = 10'000;

    /// Errors: invalid_argument for an option outside its range, a host without begin or end, and a name that
    /// is in use on this node; closed if the node has ended. A mismatch with other nodes shows later, in
    /// ShardGroupStatus::refusal and in the log.
    static result<ShardGroup> start(ClusterDaemonHandle& node, ShardGroupOptions options, ShardHost host);
    /// Starts a part that only sends messages.
    static result<ShardGroup> start_proxy(ClusterDaemonHandle& node, ShardGroupOptions options);
    /// The groups of this node, by name.
    static std::vector<ShardGroupStatus> statuses(const ClusterDaemonHandle& node);

    ShardGroup(ShardGroup&&) noexcept = default;
    ShardGroup& operator=(ShardGroup&&) noexcept;
    /// Waits for a call on another thread, then calls ShardHost::end on this thread for the shards that have
    /// begun. Their states and the buffered messages are lost, unless the node has left. No call starts
    /// later, not even async_end. A suspended coroutine is cancelled, and may resume afterwards.
    /// On the Runtime's thread it deadlocks if a call on ShardHost::executor waits for that thread.
    ~ShardGroup();

    /// Whether the shard has begun here and the node's lease is valid. Takes no lock, and turns false by
    /// itself while the loop is blocked, or the lease has lapsed (OwnershipLease::is_valid). Inside a plain
    /// begin it is already true for that thread.
    bool runs(std::size_t shard) const noexcept;
    /// The token of the shard's begin while runs(shard). Takes no lock.
    std::optional<FencingToken> token(std::size_t shard) const noexcept;
    std::size_t count() const noexcept;
    /// The same on every node, release and platform.
    std::size_t shard_of(std::string_view key) const noexcept;
    ShardGroupStatus status() const;

    /// Sends a message to the shard's owner, or buffers it while there is none. Ignores the target and the
    /// priority of `message`. Full: the buffer or the queue to the owner is full, or 4096 messages or 8 MiB
    /// of this node wait for this shard's handler. TooLarge: the key or the message. NoRoute: no such shard,
    /// the group was refused, or the node has left. A buffered message is checked against this node's size
    /// limit at once, and against the owner's when it is sent. If it is too large then, it is dropped and
    /// counted (sharding.messages.dropped.unsendable).
    TellResult tell(std::size_t shard, std::string_view key, const Tell& message) const;
    /// As tell(), but waits for room up to `timeout` instead of answering Full, and completes when the
    /// message is queued. The operation may outlive the memory of `key` and `message`. Waiting tells keep
    /// their order per shard. While one waits, tell() to that shard answers Full, and async_ask() to its key
    /// fails with limit_reached. Asks to other keys pass it.
    ///
    /// Errors, which name the group and the key: timed_out, too_large, limit_reached (64 MiB of tells wait in
    /// this group; one shard gets half of what the others leave), invalid_argument (no such shard), mismatch
    /// (the group was refused), closed (the group has stopped or the node has left). The message is not sent
    /// then. Nor is it after cancelled, unless another thread was just queuing it.
    template <boost::asio::completion_token_for<void(result<void>)> Token>
    auto async_tell(std::size_t shard, std::string_view key, const Tell& message,
                    std::chrono::milliseconds timeout, Token&& token) const {
        if constexpr (detail::UseAwaitable<Token>)
            return detail::await_send(token, prepare_tell(shard, key, message, timeout));
        else
            return boost::asio::async_initiate<Token, void(result<void>)>(
                tells(), token, shard, std::string{key}, KeptTell{message}, timeout);
    }
    /// As ClusterDaemonHandle::async_ask, in order with tell(). `timeout` includes the time in the buffer.
    /// Further errors: mismatch (the group was refused), invalid_argument (no such shard).
    template <boost::asio::completion_token_for<void(result<Answer>)> Token>
    auto async_ask(std::size_t shard, std::string_view key, const Tell& question,
                   std::chrono::milliseconds timeout, Token&& token) const {
        return boost::asio::async_initiate<Token, void(result<Answer>)>(
            asks(), token, shard, std::string{key}, KeptTell{question}, timeout);
    }

    /// Runs `action` on the host's executor, one at a time with the functions of ShardHost and never inside
    /// this call. An exception is counted. Actions alternate with waiting messages. False if `action` will
    /// not run: on a proxy, once the group has stopped, or beyond 65,536 waiting actions (counted as
    /// sharding.actions.refused.full).
    bool post(UniqueFunction<void()> action) const { return post(0, std::move(action)); }
    /// The same for a host on workers, on the worker of `shard`. False also if there is no such shard.
    bool post(std::size_t shard, UniqueFunction<void()> action) const;

    class Impl; ///< internal
    /// The initiation of async_ask, for wrappers that decode the answer. It may outlive the group.
    struct StartAsk {
        using executor_type = boost::asio::any_io_executor;
        executor_type get_executor() const noexcept { return fallback; }
        executor_type fallback;
        std::shared_ptr<Impl> impl;
        template <class Handler>
        void operator()(Handler handler, std::size_t shard, std::string_view key, const KeptTell& question,
                        std::chrono::milliseconds timeout) const {
            start(shard, key, question.view(), timeout,
                  detail::pending_completion<result<Answer>>(std::move(handler), fallback));
        }
        void start(std::size_t shard, std::string_view key, const Tell& question,
                   std::chrono::milliseconds timeout,
                   std::shared_ptr<detail::Completable<result<Answer>>> asker) const;
    };
    StartAsk asks() const;
    /// The initiation of async_tell, for wrappers that encode the message. It may outlive the group.
    struct StartTell {
        using executor_type = boost::asio::any_io_executor;
        executor_type get_executor() const noexcept { return fallback; }
        executor_type fallback;
        std::shared_ptr<Impl> impl;
        template <class Handler>
        void operator()(Handler handler, std::size_t shard, std::string_view key, const KeptTell& message,
                        std::chrono::milliseconds timeout) const {
            detail::start_send(std::move(handler), fallback, [&](detail::SendCaller caller) {
                start(shard, key, message.view(), timeout, std::move(caller));
            });
        }
        /// Calls `caller->complete()` outside of the group's locks: inside this call, or later on any thread.
        void start(std::size_t shard, std::string_view key, const Tell& message,
                   std::chrono::milliseconds timeout,
                   std::shared_ptr<detail::Completable<result<void>>> caller) const;
    };
    StartTell tells() const;

private:
    explicit ShardGroup(std::shared_ptr<Impl> impl) noexcept;
    std::shared_ptr<detail::PreparedSend> prepare_tell(std::size_t shard, std::string_view key,
                                                       const Tell& message,
                                                       std::chrono::milliseconds timeout) const;
    std::shared_ptr<Impl> impl_;
};

} // namespace muster

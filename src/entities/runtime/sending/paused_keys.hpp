// SPDX-License-Identifier: Apache-2.0
#pragma once
/// PausedKeys: the keys to which this node sends nothing for now, because their backlog is long.
#include "base/waiting_line.hpp"
#include "entities/runtime/common/records.hpp"
#include "entities/shards/group/group_impl.hpp"
#include <map>
#include <muster/sharding/actor/base.hpp>
#include <muster/sharding/shard_group.hpp>
#include <mutex>

namespace muster::sharding {

/// A key is paused from its host's notice until it answers an ask that has waited behind this node's
/// messages. That ask moves with the backlog, so no host has to remember its senders. Any thread.
class PausedKeys : public std::enable_shared_from_this<PausedKeys> {
public:
    using Caller = std::shared_ptr<detail::Completable<result<void>>>;

    explicit PausedKeys(std::shared_ptr<ShardGroup::Impl> group) noexcept : group_(std::move(group)) {}

    void pause(const BusyKey& notice);
    bool refuses(std::string_view key, bool interleaves) const {
        return count_.load(std::memory_order_acquire) != 0 && is_paused(key, interleaves);
    }
    /// Passes the tell to the group once its key is not paused. `large` is empty, or its payload with
    /// margins. `limit` is that of this key's line and of its shard's.
    void tell(detail::ActorRequest request, Caller caller, Slice large = {},
              Router::LineLimit limit = Router::LineLimit::Applies);
    /// The line in which tell() would find too many bytes now.
    enum class FullLine : std::uint8_t { None, OfKey, OfShard };
    FullLine full_line_for(const detail::ActorRequest& request) const;
    /// Fails the waiting tells.
    void stop();

    Error error_of(std::string_view key, Errc code, std::string advice) const;

private:
    struct Waiting;
    using Line = WaitingLine<std::shared_ptr<Waiting>>;
    struct Paused {
        explicit Paused(std::atomic<std::size_t>& total_bytes) noexcept : waiting(total_bytes) {}
        bool refuses(bool interleaves) const noexcept { return refuses_all || !interleaves; }

        bool refuses_all = false;
        Line waiting;
    };

    bool is_paused(std::string_view key, bool interleaves) const;
    bool has_room(const Line& line, std::size_t bytes) const noexcept;
    bool is_shard_full_for(const detail::ActorRequest& request, const Slice& large) const;
    Instant now() const;
    void ask_for_room(const std::string& key, unsigned failures = 0);
    void ask_again(const std::string& key, unsigned failures);
    void on_room(const std::string& key, unsigned failures, const result<Answer>& answer);
    void on_timeout(const std::weak_ptr<Waiting>& tell);
    void send(const detail::ActorRequest& request, const Slice& large, std::chrono::milliseconds timeout,
              Caller caller, Router::LineLimit limit) const;

    const std::shared_ptr<ShardGroup::Impl> group_;
    std::atomic<std::size_t> count_{0};
    mutable std::mutex mutex_;
    std::map<std::string, Paused, std::less<>> keys_;
    std::atomic<std::size_t> waiting_bytes_{0};
};

} // namespace muster::sharding

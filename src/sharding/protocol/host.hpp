// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Host: the shards that this node holds, from the arrival of a state to its acknowledged departure.
#include "port.hpp"
#include <deque>
#include <map>
#include <set>
#include <utility>

namespace muster::sharding {

/// How a call of begin() or end() has ended.
struct Returned {
    enum class Kind : std::uint8_t {
        Succeeded,
        Threw,
        NotCalled, ///< a begin() for which the lease had expired
    };
    Kind kind{};
    std::string text{}; ///< the state from end(), or what was thrown
};

class Host {
public:
    Host(const GroupSettings& settings, Outbox& outbox, Port& port);

    /// Drops the orders and transfers of the previous epoch. Returns what this host holds.
    std::vector<Holding> follow(NodeId coordinator, Epoch epoch);
    // The caller has checked sender and epoch of these orders.
    void on(const Plan& plan);
    void on(const Release& release, Instant now);
    void on(const Begin& begin);
    void on(NodeId from, Chunk chunk);
    void on(NodeId from, const Accepted& accepted, Instant now);

    void on_returned(Shard shard, Returned returned, Instant now);
    /// The call counts as failed. The shard does not begin here again before the call has returned.
    void on_overdue(Shard shard, Instant now);
    /// From now on neither a slow drain nor a state above the limit keeps a shard here.
    void leave() noexcept { is_leaving_ = true; }
    /// Ends all shards and drops their states.
    void halt();

    void tend(Instant now);
    Instant next_due() const noexcept { return due_; }
    bool is_empty() const noexcept { return shards_.empty(); }
    /// Whether halt() has dropped a state that was not empty.
    bool has_dropped_state() const noexcept { return has_dropped_state_; }
    /// The first loss of a state or of messages since leave().
    const std::optional<Error>& loss() const noexcept { return loss_; }

private:
    enum class Phase : std::uint8_t { Receiving, Parked, Beginning, Running, Ending, Sending };
    struct Held {
        Phase phase = Phase::Parked;
        std::string state{};
        StateOrigin origin{};
        bool is_pinned = false;
        NodeId peer{}; ///< the target of the move; while receiving, the source
        std::size_t sent_bytes = 0;
        std::optional<FencingToken> token{}; ///< of the begin that is ordered or under way
        unsigned failed_begins = 0;
        Instant begin_at{};
    };
    struct Drain {
        std::vector<ShardAt> moves;
        std::vector<Mark> marks; ///< not yet reached
        Instant nudge_at;
        Instant deadline;
    };

    void tend_drain(Instant now);
    void tend_begins(Instant now);
    void tend_transfers();
    void end(Shard shard, Held& held);
    void on_begin_returned(Shard shard, Held& held, const Returned& returned, Instant now);
    void on_end_returned(Shard shard, Held& held, Returned returned);
    void on_late_return(Shard shard, const Returned& returned);
    void park(Shard shard, Held& held);
    void progress(Shard shard, Step step);
    Error error_of(Shard shard, Errc code, std::string advice) const;
    void report_loss(Incident incident, const Error& error);

    const GroupSettings& settings_;
    Outbox& outbox_;
    Port& port_;
    NodeId coordinator_{};
    Epoch epoch_ = 0;
    std::map<Shard, Held> shards_;
    std::map<Shard, Phase> overdue_; ///< calls that have timed out and not yet returned
    std::set<std::pair<Instant, Shard>> begins_;
    std::map<NodeId, std::deque<Shard>> transfers_;
    std::optional<Drain> drain_;
    Instant released_at_{};
    Instant last_drain_deadline_ = Instant::max(); ///< of a leave
    bool is_leaving_ = false;
    bool is_halted_ = false;
    bool has_dropped_state_ = false;
    std::optional<Error> loss_;
    Instant due_ = Instant::max();
};

} // namespace muster::sharding

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Holdings: the shards whose state is on this node, and the calls of their begin and end.
///
/// The application's begin() and end() take time, and may fail or hang, while the protocol wants to start or
/// move a shard at any moment. A shard is *parked* while no call counts for it and this class holds its
/// state. Only a parked shard begins or moves, and each begin has a fencing token of its own.
///
/// A shard has at most one call under way. A call that is *overdue* counts as failed, but the shard stays
/// parked until that call has returned.
#include "failed_begins.hpp"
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
        NotCalled, ///< a begin() for which the lease was not valid
    };
    Kind kind{};
    std::string text{}; ///< the state from end(), or what was thrown
};

class Holdings {
public:
    enum class Phase : std::uint8_t { Parked, Beginning, Running, Ending };
    struct Held {
        Phase phase = Phase::Parked;
        std::string state{};
        std::string copy{}; ///< the first bytes of the copy that begin gets; `state` stays in case it fails
        StateOrigin origin{};
        /// It was created anew while no host ran a lent key, and has not begun since.
        bool is_unlent = false;
        bool must_end = false;               ///< after the begin that is under way
        std::optional<FencingToken> token{}; ///< of the begin that is ordered or under way
        unsigned failed_begins = 0;
        Instant begin_at{};
    };

    Holdings(const GroupSettings& settings, Port& port);

    /// The shard is parked.
    void add(Shard shard, std::string state, StateOrigin origin, bool is_unlent);
    void erase(Shard shard);
    /// Calls begin for a parked shard, as soon as the lease and the pause after a failure allow.
    void begin(Shard shard, FencingToken token);
    /// Ends the shard, or withdraws its begin. True if it is parked already.
    bool park(Shard shard);
    /// False, and the parked shard is pinned, if its state is above state_bytes_max and this host stays.
    bool prepare_move(Shard shard);
    /// The next shard that has started to run or has been parked by a call.
    std::optional<Shard> take_changed();

    void on_returned(Shard shard, Returned returned, Instant now);
    /// The call counts as failed. The shard does not begin here again before the call has returned.
    void on_overdue(Shard shard, Instant now);
    void leave() noexcept { is_leaving_ = true; }
    /// Ends all shards and drops their states.
    void halt();
    void report_loss(Incident incident, const Error& error);
    Error error_of(Shard shard, Errc code, std::string advice) const;

    void tend(Instant now);
    Instant next_due() const noexcept { return std::min(due_, failures_.next_due()); }

    const std::map<Shard, Held>& all() const noexcept { return shards_; }
    /// Null if the shard is not here.
    const Held* find(Shard shard) const noexcept;
    bool is_leaving() const noexcept { return is_leaving_; }
    const std::set<Shard>& pinned() const noexcept { return pinned_; }
    const FailedBegins& failures() const noexcept { return failures_; }
    /// Rises when is_leaving(), pinned() or failures() changes.
    std::uint64_t version() const noexcept { return version_ + (is_leaving_ ? 1 : 0); }
    /// Whether halt() has dropped a state that was not empty.
    bool has_dropped_state() const noexcept { return has_dropped_state_; }
    /// The first loss of a state or of messages since leave().
    const std::optional<Error>& loss() const noexcept { return loss_; }

private:
    void end(Shard shard, Held& held);
    void on_begin_returned(Shard shard, Held& held, const Returned& returned, Instant now);
    void on_begin_failed(Shard shard, Held& held, const std::string& why, Instant now);
    void on_end_returned(Shard shard, Held& held, Returned returned);
    void on_late_return(Shard shard, const Returned& returned);
    void on_parked(Shard shard, Held& held);
    /// Invariants (ENSURE), at the end of an input that concerns this shard.
    void check(Shard shard) const;

    const GroupSettings& settings_;
    Port& port_;
    std::map<Shard, Held> shards_;
    std::map<Shard, Phase> overdue_; ///< calls that have timed out and not yet returned
    std::set<std::pair<Instant, Shard>> begins_;
    std::deque<Shard> changed_;
    std::set<Shard> pinned_;
    FailedBegins failures_;
    std::uint64_t version_ = 0;
    bool is_leaving_ = false;
    bool is_halted_ = false;
    bool has_dropped_state_ = false;
    std::optional<Error> loss_;
    Instant due_ = Instant::max();
};

} // namespace muster::sharding

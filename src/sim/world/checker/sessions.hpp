// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Checks that no tell is lost silently, and that no session ends without a cause (sessions.md).
#include <cstdint>
#include <deque>
#include <map>
#include <muster/sim/world.hpp>
#include <optional>
#include <string>
#include <utility>

namespace muster::sim {

struct CheckerState;

/// The tells that a transport accepted and then reported as dropped.
std::uint64_t tells_dropped_by_sender(const Metrics& metrics);

/// Reports tell-lost and session-ended. Order and duplicates are checked in tells.cpp.
class SessionChecker {
public:
    explicit SessionChecker(CheckerState& state) : state_(state) {}

    void started(std::size_t node);
    /// Tell `number` of the process on `from` was answered Queued.
    void accepted(std::size_t from, std::size_t to, std::uint64_t number);
    /// Tell `number` has arrived, and `skipped` tells directly before it for the same recipient have not.
    void delivered(const UniqueAddress& sender, std::size_t to, std::uint64_t number, std::uint64_t skipped);
    void logged(std::size_t node, const LogRecord& record);
    /// To be called once per virtual second.
    void second();
    /// The process has stopped gracefully or is idle, so each of its tells is delivered or reported.
    void check_accounted(std::size_t node, const Metrics& metrics);
    /// Runs the World until tells for stopped nodes have timed out, if any are queued.
    void at_rest();

private:
    using Route = std::pair<std::size_t, std::size_t>; ///< the machines of sender and receiver

    /// The tells of one process, to all peers: the drop counters do not name the peer.
    struct Account {
        std::uint64_t accepted = 0;
        std::uint64_t delivered = 0;
        std::uint64_t skipped = 0;
    };
    /// A session between two members. A delivery proves that it exists, and later tells must all arrive.
    struct Session {
        UniqueAddress sender;
        UniqueAddress receiver;
        std::uint64_t first = UINT64_MAX; ///< the first tell accepted after that delivery
        std::uint64_t outstanding = 0;    ///< from `first` on
    };
    /// The latest time in which a route may have carried nothing.
    struct Outage {
        Instant from;
        Instant until;
    };
    /// Judged a second later: a skipped tell may still arrive, which is tell-order, and a node may end a
    /// session before it publishes the removal that caused it.
    struct Suspicion {
        Instant when;
        std::string invariant;
        std::string detail;
        Route route;
        std::optional<Session> session; ///< if set, only a violation while this session has to last
    };

    bool is_accounted(std::size_t node, const Metrics& metrics);
    Session* session_of(const Route& route);
    bool must_last(const Route& route, const Session& session);
    bool counts_as_member(std::size_t node, const UniqueAddress& self, const UniqueAddress& peer);
    void track_outage(const Route& route, Outage& outage);
    void judge(Instant until);

    CheckerState& state_;
    std::map<std::size_t, Account> accounts_; ///< by machine, for its latest process
    std::map<Route, Session> sessions_;
    std::map<Route, Outage> outages_;
    std::deque<Suspicion> suspicions_; ///< of the last two seconds
};

} // namespace muster::sim

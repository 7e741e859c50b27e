// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What a node knows, as JSON: the forms of Pekko Management (operations.md names the differences), and
/// muster's own. Free of Asio.
#include "http.hpp"
#include "node/common/recent_downings.hpp"
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <muster/cluster/core/report.hpp>
#include <muster/cluster/failure/peer_health.hpp>
#include <muster/cluster/state/events.hpp>
#include <muster/cluster/state/membership.hpp>
#include <muster/node/daemon.hpp>
#include <span>

namespace muster::management {

/// {"node":"akka.tcp://sys@host:port","nodeUid":"..","status":"Up","roles":[..]}. A uid is text: it has 64
/// bits, and many read a JSON number as a double.
boost::json::object member_json(const Member& member);

/// Everybody, in pieces of `members_per_piece` when there are more.
Response members_response(std::shared_ptr<const MembershipState> state,
                          const std::optional<UniqueAddress>& leader);
inline constexpr std::size_t members_per_piece = 256;

/// The member at a whole address or host:port; of several incarnations the one that is not on its way out.
const Member* find_member(const MembershipState& state, std::string_view address);

/// Who sees whom: one entry for each row of the table.
boost::json::object reachability_json(const MembershipState& state);
boost::json::object why_json(const ConvergenceReport& report, const MembershipState& state);
boost::json::array holds_json(std::span<const BootstrapHold> holds);
/// The member "joinWait" of /cluster/why.
boost::json::object join_wait_json(const JoinWait& wait);
/// The member "withdrawn" of /cluster/why.
boost::json::object withdrawn_json(const UniqueAddress& self, std::span<const std::string> types,
                                   std::span<const UniqueAddress> peers);
/// The member "recentDownings" of /cluster/why, latest first.
boost::json::array downings_json(std::span<const DownedMember> downings, WallTime now);
boost::json::object peers_json(std::span<const PeerHealth> peers);
boost::json::object workers_json(std::span<const WorkerStatus> workers);
boost::json::array loops_json(std::span<const ClusterDaemonHandle::LoopStatus> loops);

/// The event as data of a server-sent event, with its name as "type".
boost::json::object event_json(const ClusterEvent& event);
/// Whether a subscription to `types` wants events of this name. Groups as in Pekko: ClusterDomainEvent (all),
/// MemberEvent, ReachabilityEvent, DataCenterReachabilityEvent. No types: all.
bool wants_event(const std::vector<std::string>& types, std::string_view name) noexcept;

} // namespace muster::management

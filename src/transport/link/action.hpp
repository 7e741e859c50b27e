// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What the values of this room want done. Whoever drives one carries its actions out in order, and drives no
/// other input of it from inside but those that the action itself calls for.
#include "cluster/protocol/side_report.hpp"
#include <cstddef>
#include <cstdint>
#include <memory>
#include <muster/address.hpp>
#include <muster/buffer.hpp>
#include <muster/cluster/protocol/messages.hpp>
#include <muster/error.hpp>
#include <muster/log.hpp>
#include <optional>
#include <string_view>
#include <variant>
#include <vector>

namespace muster::transport {

/// What is counted, by the name that the counter has in Counters (metrics.md says what each means).
enum class Counted : std::uint8_t {
    frames_unknown,
    frames_rest,
    frames_foreign,
    frames_malformed,
    frames_too_large,
    frames_no_room,
    texts_no_room,
    frames_waited,
    frames_timed_out,
    handshakes_done,
    handshakes_refused,
    handshakes_failed,
    handshakes_timed_out,
    same_host_failed,
    same_host_refused,
    accepts_strangers,
    claims_taken,
    claims_unanswered,
    connects_failed,
    connects_refused,
    resolves_failed,
    links_broken,
    links_half_open,
    links_idle_closed,
    links_superseded,
    links_mute,
    links_no_memory,
    messages_received,
    messages_rate,
    messages_stranger,
    messages_no_route,
    messages_quarantined,
    messages_other_incarnation,
    messages_shutdown,
    joins_unproven,
    proofs_unknown,
    peers_unproven,
    tells_foreign_sender,
    tells_unreachable,
    tells_refused_by_peer,
    tells_quarantined,
    tells_shutdown,
};

namespace action {

// --- for the node
struct Count {
    Counted what{};
};
/// About the peer of the value that says it.
struct Log {
    LogLevel level{};
    std::string_view code;
    LogFields fields;
    bool is_quarantine_notice = false; ///< a peer has quarantined this node; see Context::level_of()
    std::string alias{};               ///< a host name that leads to a node with another address; likewise
};
struct Report {
    UniqueAddress peer;
    LinkEvent event{};
};
/// All addresses of the dialled name refused.
struct ReportConnectRefused {};
/// The peer has quarantined this incarnation.
struct ReportQuarantinedBy {
    UniqueAddress peer;
};
/// The same, from a peer that has not proven its address.
struct ReportQuarantineClaimed {
    UniqueAddress peer;
};
/// The dialled peer does not believe that this node lives at its advertised address.
struct ReportAddressDenied {
    Address peer;
    std::string detail;
};
/// The dialled peer has described its side of the cluster.
struct ReportSide {
    UniqueAddress peer;
    std::shared_ptr<const SideReport> report;
};

/// `peer` says that it stops.
struct PeerStops {
    UniqueAddress peer;
};

// --- of a Link, for its connection
/// To be sent, then Link::written(). A link has one at a time.
struct Write {
    Slice bytes;
};
struct CloseStream {
    enum class How : std::uint8_t { Graceful, Abort } how{};
};
/// A message of the peer, for the node.
struct Deliver {
    ClusterMessage message;
};
/// A message for the peer, to be sent like those of the node.
struct Answer {
    ClusterMessage message;
};
/// The Credit frame: to be sent in its turn beside Write, unless a Goodbye takes its place.
struct Grant {
    Slice credit;
};
/// A tell has come in parts: the body of its frame, for TellReader::read() as if it had just been received.
struct Assembled {
    Slice body;
};
/// The link that the peer opened is open: older ones that it replaces end.
struct Opened {};
/// To be asked at the peer's address who lives there, then Link::verdict().
struct AskVerdict {};
/// The peer has announced Link::About::tell_bytes_max.
struct Credited {};
/// The peer that opened the link lives at its address: this node may send on it, too, from Link::serve() on.
struct Proven {};
/// The handshake of a dialled connection is over.
struct Shaken {
    enum class Outcome : std::uint8_t {
        Open,
        Failed,         ///< no answer, or none that can be understood
        RefusedForNow,  ///< another attempt may succeed
        RefusedForGood, ///< it would be refused again
        Renewed,        ///< this node has another uid by now: again
        Quarantined,    ///< `peer` is, here
        Elsewhere,      ///< the connection that `peer` opened stays, and is about to be proven
    } outcome{};
    UniqueAddress peer;
    std::optional<Error> refusal;   ///< somebody runs there who may be a member, but no link came about
    bool has_other_address = false; ///< `peer` has this cluster name, but not the dialled address
    std::string cause{};            ///< of a refusal or a failure, for users; empty for a timeout
};
/// Sent as the last frame of a connection that nobody needs any more: whoever does it lingers.
struct Leave {
    Slice goodbye;
};

// --- of a Dialling, for the queues of its association
/// Drops what is queued.
struct DropTells {
    Counted as{};
};
struct DropMessages {
    Counted as{};
};
/// Drops the tells that were accepted while the link led to the former incarnation.
struct DropStaleTells {};
/// Whether tells are accepted: no NoRoute.
struct SetRoute {
    bool open = false;
};
/// An attempt to connect for a stranger's answer has begun, or is over.
struct StrangerDial {
    bool begins = false;
};

} // namespace action

using DiallingAction =
    std::variant<action::Count, action::Log, action::Report, action::ReportConnectRefused, action::DropTells,
                 action::DropMessages, action::DropStaleTells, action::SetRoute, action::StrangerDial>;
using DiallingActions = std::vector<DiallingAction>;
using LinkAction =
    std::variant<action::Count, action::Log, action::Report, action::ReportQuarantinedBy, action::PeerStops,
                 action::Write, action::CloseStream, action::Deliver, action::Answer, action::Grant,
                 action::Assembled, action::Opened, action::AskVerdict, action::Credited, action::Proven,
                 action::Shaken, action::Leave, action::ReportQuarantineClaimed, action::ReportSide,
                 action::ReportAddressDenied>;
using LinkActions = std::vector<LinkAction>;

} // namespace muster::transport

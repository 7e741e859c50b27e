// SPDX-License-Identifier: Apache-2.0
#include "cluster_json.hpp"

#include "base/address_text.hpp"
#include "base/utf8.hpp"
#include "cluster/core/data_center_outage.hpp"
#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/serialize.hpp>
#include <chrono>
#include <fmt/format.h>
#include <map>

namespace muster::management {
namespace json = boost::json;
namespace {

json::string text_of(const UniqueAddress& node) { return json::string(to_utf8(node.address().to_string())); }

json::array texts_of(std::span<const UniqueAddress> nodes) {
    json::array texts;
    for (const UniqueAddress& node : nodes) texts.emplace_back(text_of(node));
    return texts;
}

json::array roles_of(const Member& member) {
    json::array roles;
    for (const std::string& role : member.roles()) roles.emplace_back(to_utf8(role));
    return roles;
}

std::string uid_of(const UniqueAddress& node) { return fmt::to_string(node.uid().value); }

/// Everything but the members.
json::object overview(const MembershipState& state, const std::optional<UniqueAddress>& leader) {
    json::object about;
    about["selfNode"] = text_of(state.self);
    json::array unreachable;
    std::set<UniqueAddress> unobserved = members_in_outages(state);
    for (const auto& [subject, observers] : state.latest().reachability().observers_by_unreachable()) {
        unreachable.push_back(json::object{{"node", text_of(subject)}, {"observedBy", texts_of(observers)}});
        unobserved.erase(subject);
    }
    for (const UniqueAddress& node : unobserved)
        unreachable.push_back(json::object{{"node", text_of(node)}, {"observedBy", json::array{}}});
    about["unreachable"] = std::move(unreachable);
    if (leader) about["leader"] = text_of(*leader);
    const Member* oldest = nullptr;
    std::map<std::string_view, const Member*> per_role;
    const auto older = [](const Member& member, const Member* than) {
        return than == nullptr || member.up_number() < than->up_number();
    };
    for (const Member& member : state.members()) {
        if (member.status() != MemberStatus::Up || !state.is_own_dc(member)) continue;
        if (member.is_voting() && older(member, oldest)) oldest = &member;
        for (const std::string& role : member.roles())
            if (const Member*& first = per_role[role]; older(member, first)) first = &member;
    }
    if (oldest) about["oldest"] = text_of(oldest->unique_address());
    json::object oldest_per_role;
    for (const auto& [role, member] : per_role)
        oldest_per_role[to_utf8(role)] = text_of(member->unique_address());
    about["oldestPerRole"] = std::move(oldest_per_role);
    return about;
}

/// The members from `begin` on, at most one piece of them, separated by commas.
std::string members_from(std::span<const Member> members, std::size_t begin) {
    std::string text;
    for (const Member& member : members.subspan(begin, std::min(members_per_piece, members.size() - begin))) {
        if (begin != 0 || !text.empty()) text += ',';
        text += json::serialize(member_json(member));
    }
    return text;
}

json::value in_seconds(const std::optional<Duration>& time) {
    if (!time) return nullptr;
    return std::chrono::duration<double>(*time).count();
}

struct EventFields {
    json::object& data;

    void member(const Member& member) const {
        data["member"] =
            json::object{{"uniqueAddress", json::object{{"address", text_of(member.unique_address())},
                                                        {"longUid", uid_of(member.unique_address())}}},
                         {"status", to_string(member.status())},
                         {"roles", roles_of(member)},
                         {"dataCenter", to_utf8(member.data_center())}};
    }
    void operator()(const LeaderChanged& e) const {
        if (e.to) data["address"] = text_of(*e.to);
    }
    void operator()(const RoleLeaderChanged& e) const {
        data["role"] = to_utf8(e.role);
        if (e.leader) data["address"] = text_of(*e.leader);
    }
    void operator()(const MemberRemoved& e) const {
        member(e.member);
        data["previousStatus"] = to_string(e.previous);
    }
    void operator()(const UnreachableDataCenter& e) const { data["dataCenter"] = to_utf8(e.data_center); }
    void operator()(const ReachableDataCenter& e) const { data["dataCenter"] = to_utf8(e.data_center); }
    void operator()(const Convergence& e) const { data["converged"] = e.converged; }
    void operator()(const ClusterShuttingDown&) const {}
    void operator()(const MemberTombstonesChanged&) const {}
    void operator()(const SeenChanged&) const {}
    void operator()(const ReachabilityChanged&) const {}
    template <class MemberEvent>
    void operator()(const MemberEvent& e) const {
        member(e.member);
    }
};

} // namespace

json::object member_json(const Member& member) {
    return {{"node", text_of(member.unique_address())},
            {"nodeUid", uid_of(member.unique_address())},
            {"status", to_string(member.status())},
            {"roles", roles_of(member)}};
}

Response members_response(std::shared_ptr<const MembershipState> state,
                          const std::optional<UniqueAddress>& leader) {
    Response response;
    response.body = json::serialize(overview(*state, leader));
    response.body.back() = ',';
    response.body += "\"members\":[";
    if (state->members().size() <= members_per_piece) {
        response.body += members_from(state->members(), 0) + "]}";
        return response;
    }
    response.more = [state = std::move(state), at = std::size_t{0}]() mutable -> std::optional<std::string> {
        const auto members = state->members();
        if (at >= members.size()) return std::nullopt;
        std::string piece = members_from(members, at);
        at += members_per_piece;
        if (at >= members.size()) piece += "]}";
        return piece;
    };
    return response;
}

const Member* find_member(const MembershipState& state, std::string_view address) {
    const auto name = NodeName::parse(address);
    const Member* found = nullptr;
    for (const Member& member : state.members()) {
        // A program may have given its node a host that is no DNS name; the exact text still finds it.
        const Address& its = member.address();
        if (name ? !name->names(its) : its.host_port() != address && its.to_string() != address) continue;
        if (found == nullptr || skip_unreachable.contains(found->status())) found = &member;
    }
    return found;
}

json::object reachability_json(const MembershipState& state) {
    json::array rows;
    for (const auto& row : state.latest().reachability().records())
        rows.push_back(json::object{{"observer", text_of(row.observer)},
                                    {"subject", text_of(row.subject)},
                                    {"status", to_string(row.status)}});
    return {{"selfNode", text_of(state.self)}, {"rows", std::move(rows)}};
}

json::array holds_json(std::span<const BootstrapHold> holds) {
    json::array list;
    for (const BootstrapHold& hold : holds)
        list.push_back(json::object{{"node", to_utf8(hold.node.to_string())},
                                    {"reason", to_utf8(hold.reason)},
                                    {"advice", to_utf8(hold.advice)},
                                    {"terminating", hold.is_terminating},
                                    {"silent", hold.is_silent}});
    return list;
}

json::object join_wait_json(const JoinWait& wait) {
    return {{"cause", to_string(wait.cause)},
            {"reason", to_utf8(wait.reason)},
            {"advice", to_utf8(wait.advice)},
            {"nodes", holds_json(wait.nodes)}};
}

json::array downings_json(std::span<const DownedMember> downings, WallTime now) {
    json::array list;
    for (const DownedMember& downed : downings) {
        if (downed.downed_at < now - RecentDownings::shown_for) continue;
        json::object one{{"node", text_of(downed.node)},
                         {"nodeUid", uid_of(downed.node)},
                         {"downedAt", to_utc(downed.downed_at)}};
        if (downed.back_at) one["backAt"] = to_utc(*downed.back_at);
        list.insert(list.begin(), std::move(one));
    }
    return list;
}

json::object why_json(const ConvergenceReport& report, const MembershipState& state) {
    json::object why{{"converged", report.converged},
                     {"selfIsLeader", report.self_is_leader},
                     {"notSeen", texts_of(report.not_seen)},
                     {"notConvergedTicks", report.not_converged_ticks}};
    if (report.leader) why["leader"] = text_of(*report.leader);
    json::array unreachable;
    for (const UnreachableReport& one : report.unreachable)
        unreachable.push_back(json::object{{"node", text_of(one.node)},
                                           {"status", to_string(one.status)},
                                           {"reachability", to_string(one.reachability)},
                                           {"observedBy", texts_of(one.observers)},
                                           {"reachableFor", texts_of(one.others)},
                                           {"blocks", one.blocks}});
    why["unreachable"] = std::move(unreachable);
    json::array waits;
    for (const std::string& sentence : report.leader_waits_for) waits.emplace_back(to_utf8(sentence));
    why["leaderWaitsFor"] = std::move(waits);
    if (!report.resolver_waits_for.empty()) why["resolverWaitsFor"] = to_utf8(report.resolver_waits_for);
    if (!report.failover_after.empty()) why["failoverAfter"] = to_utf8(report.failover_after);
    if (!report.bootstrap_waits_for.empty()) why["bootstrapWaitsFor"] = to_utf8(report.bootstrap_waits_for);
    if (!report.bootstrap_holds.empty()) why["bootstrapHolds"] = holds_json(report.bootstrap_holds);
    json::array outages;
    for (const DataCenterOutage& outage : data_center_outages(state))
        outages.push_back(json::object{{"dataCenter", to_utf8(outage.data_center)},
                                       {"members", texts_of(outage.old_members)},
                                       {"advice", to_utf8(outage.advice())}});
    if (!outages.empty()) why["dataCenterOutages"] = std::move(outages);
    why["report"] = to_utf8(report.to_string());
    return why;
}

json::object withdrawn_json(const UniqueAddress& self, std::span<const std::string> types,
                            std::span<const UniqueAddress> peers) {
    json::array names;
    for (const std::string& type : types) names.emplace_back(to_utf8(type));
    return {{"node", text_of(self)}, {"types", std::move(names)}, {"brokenLinksTo", texts_of(peers)}};
}

json::array loops_json(std::span<const ClusterDaemonHandle::LoopStatus> loops) {
    json::array list;
    for (const ClusterDaemonHandle::LoopStatus& loop : loops) {
        json::object one{{"name", loop.io_loop ? std::to_string(*loop.io_loop) : "node"},
                         {"full", loop.is_full},
                         {"stalledForMs", loop.stalled_for.count()},
                         {"failed", loop.has_failed}};
        if (loop.load) one["load"] = *loop.load;
        list.push_back(std::move(one));
    }
    return list;
}

json::object workers_json(std::span<const WorkerStatus> workers) {
    json::array list;
    for (const WorkerStatus& worker : workers)
        list.push_back({{"load", worker.load},
                        {"handled", worker.handled},
                        {"waitingBytes", worker.waiting_bytes},
                        {"stuckForMs", worker.stuck_for.count()},
                        {"stuckIn", worker.stuck_in},
                        {"failed", worker.has_failed}});
    return {{"workers", std::move(list)}};
}

json::object peers_json(std::span<const PeerHealth> peers) {
    json::array list;
    for (const PeerHealth& peer : peers) {
        json::object one{{"node", text_of(peer.node)},
                         {"available", peer.available},
                         {"otherDataCenter", peer.cross_dc},
                         {"lastSignOfLifeSeconds", in_seconds(peer.since_last)},
                         {"roundTripSeconds", in_seconds(peer.round_trip)},
                         {"sentBytes", peer.traffic.sent_bytes},
                         {"receivedBytes", peer.traffic.received_bytes},
                         {"waitingMessages", peer.traffic.waiting_messages},
                         {"waitingBytes", peer.traffic.waiting_bytes}};
        if (!peer.cross_dc) {
            one["phi"] = std::min(peer.phi, 1000.0); // JSON knows no infinity
            one["threshold"] = peer.threshold;
        }
        list.emplace_back(std::move(one));
    }
    return {{"peers", std::move(list)}};
}

json::object event_json(const ClusterEvent& event) {
    json::object data{{"type", name_of(event)}};
    std::visit(EventFields{data}, event);
    return data;
}

bool wants_event(const std::vector<std::string>& types, std::string_view name) noexcept {
    const auto wants = [name](std::string_view type) {
        if (type == "ClusterDomainEvent") return true;
        if (type == "MemberEvent") return name.starts_with("Member");
        if (type == "ReachabilityEvent") return name == "UnreachableMember" || name == "ReachableMember";
        if (type == "DataCenterReachabilityEvent") return name.ends_with("ableDataCenter");
        return type == name;
    };
    return types.empty() || std::ranges::any_of(types, wants);
}

} // namespace muster::management

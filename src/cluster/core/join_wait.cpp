// SPDX-License-Identifier: Apache-2.0
// The part of Joining that explains why this node is in no cluster. It changes no protocol state.
#include "joining.hpp"

#include "base/dial_back_advice.hpp"
#include "emit.hpp"
#include "listed.hpp"
#include <algorithm>
#include <iterator>
#include <muster/cluster/core/bootstrap.hpp>
#include <string>
#include <utility>

namespace muster {
namespace {

constexpr const char* terminating_advice = "discovery-terminating-timeout limits this wait";
constexpr const char* objection_advice =
    "if this lasts, check the credentials, cluster name, release and host name of the awaited nodes, or "
    "stop those that hang; behind a proxy, a node that is off looks the same: see \"Beside a service mesh\" "
    "in deployment.md";
constexpr const char* mixed_settings_advice =
    "if this lasts, run all nodes with this release and bootstrap-expect all; on Kubernetes, scale the "
    "Deployment to 0, and up again once its pods are gone";
constexpr const char* refusal_reason = "a seed refuses this node";
constexpr const char* refusal_advice =
    "give this node the cluster name and TLS settings of its seeds, or correct the seeds; behind a proxy, a "
    "node that is off looks the same: see \"Beside a service mesh\" in deployment.md";
constexpr const char* running_cluster_advice = "to join that cluster, give this node the seeds of its "
                                               "members; otherwise correct the seeds, or stop that cluster";
constexpr const char* no_member_advice = "if no cluster runs anywhere, run `muster bootstrap`";

/// Pods have no write access as shipped, and need none: their cluster forms once the silent ones are
/// unlisted.
std::string advice_on_silent_nodes(bool trusts_list, bool may_force) {
    if (trusts_list)
        return "repair the network, or remove the silent nodes from discovery; on Kubernetes, find them with "
               "`kubectl get pods -o wide`, and run `kubectl delete node NAME` for a machine that is off; "
               "if a pod runs but does not listen, correct its release and delete the pod with "
               "kubectl delete pod NAME";
    return std::string{"start the silent nodes, or repair the network"} +
           (may_force ? "; if they are off and stay off, run `muster bootstrap`" : "");
}

JoinWait wait_of_unreachable_node(const Address& self, std::vector<BootstrapHold> nodes) {
    return {JoinWaitCause::Nodes, "the seeds answer, but " + cannot_reach_text(self),
            dial_back_advice(self) + "; seeds that are overloaded look the same", std::move(nodes)};
}

/// Sorted. Of several reasons for one node, the first stays.
std::vector<BootstrapHold> one_per_node(std::vector<BootstrapHold> holds) {
    // With a pointer to the member, the shared library would export parts of stable_sort.
    std::ranges::stable_sort(holds, {}, [](const BootstrapHold& hold) { return hold.node; });
    const auto repeated = std::ranges::unique(holds, {}, &BootstrapHold::node);
    holds.erase(repeated.begin(), repeated.end());
    return holds;
}

/// A warning about a wait also says for whom, and what helps. A `veto` of discovery is the first reason.
void explain_in_log(const std::optional<JoinWait>& wait, const char* veto, LogFields& fields) {
    if (!wait) return;
    const auto host_port = [](const BootstrapHold& hold) { return hold.node.host_port(); };
    if (!wait->nodes.empty()) fields.push_back({"waits_for", listed(wait->nodes, host_port)});
    fields.push_back({"reason", veto != nullptr ? veto : wait->reason});
    if (!wait->advice.empty()) fields.push_back({"advice", wait->advice});
}

} // namespace

std::string_view to_string(JoinWaitCause cause) noexcept {
    switch (cause) {
    case JoinWaitCause::Starting: return "starting";
    case JoinWaitCause::DiscoveryFailed: return "discovery-failed";
    case JoinWaitCause::NotListed: return "not-listed";
    case JoinWaitCause::Admission: return "admission";
    case JoinWaitCause::Nodes: return "nodes";
    case JoinWaitCause::NoBootstrap: return "no-bootstrap";
    case JoinWaitCause::TooFewNodes: return "too-few-nodes";
    case JoinWaitCause::Bootstrapping: break;
    }
    return "bootstrapping";
}

std::vector<BootstrapHold> Joining::seed_holds(Instant now) const {
    std::vector<BootstrapHold> holds;
    for (SeedProcess::Objection& hold : process_->objections(now))
        holds.push_back({std::move(hold.seed), std::move(hold.reason),
                         hold.is_terminating && !expects_all() ? terminating_advice : "", hold.is_terminating,
                         hold.is_terminating});
    return holds;
}

std::vector<BootstrapHold> Joining::awaited_nodes(Instant now) const {
    std::vector<BootstrapHold> all = seed_holds(now);
    if (waits_for_former_voters()) std::ranges::move(rejoin_->holds(now), std::back_inserter(all));
    if (unanimity_) {
        // Only the seed process knows which nodes have been silent for longer than a round trip.
        for (BootstrapHold& hold : unanimity_->missing())
            if (!hold.is_silent) all.push_back(std::move(hold));
    }
    for (SeedProcess::Peer& peer : process_->peers(now))
        if (peer.is_silent)
            all.push_back({std::move(peer.address), "it does not reply", {}, peer.is_terminating, true});
    all = one_per_node(std::move(all));
    show_failed_handshakes(all, now);
    return all;
}

void Joining::show_failed_handshakes(std::vector<BootstrapHold>& holds, Instant now) const {
    for (BootstrapHold& hold : holds) {
        // The proxy of a terminating pod closes connections, and its own reason says what helps.
        if (!hold.is_silent || hold.is_terminating) continue;
        if (auto reason = failed_handshakes_.reason_of(hold.node, now)) hold.reason = *std::move(reason);
    }
}

/// A former voter that is no seed does not count: its address may have passed to another program, and then
/// only an operator's bootstrap ends the wait for it.
std::optional<JoinWait> Joining::wait_for_refusing_seed(const std::vector<BootstrapHold>& awaited,
                                                        Instant now) const {
    const auto refuses = [&](const BootstrapHold& hold) {
        return hold.is_silent && !hold.is_terminating && process_->is_seed(hold.node) &&
               failed_handshakes_.reason_of(hold.node, now);
    };
    if (std::ranges::none_of(awaited, refuses)) return std::nullopt;
    JoinWait wait{JoinWaitCause::Nodes, refusal_reason, refusal_advice, awaited};
    for (BootstrapHold& hold : wait.nodes)
        if (refuses(hold)) hold.is_silent = false;
    return wait;
}

std::optional<JoinWait> Joining::wait_beside_member(const std::vector<BootstrapHold>& awaited,
                                                    Instant now) const {
    std::vector<BootstrapHold> nodes;
    for (const auto& [node, member] : other_members_)
        if (std::ranges::count(awaited, node, &BootstrapHold::node) == 0) // else it has stopped replying
            nodes.push_back(
                {node,
                 "it replies at " + member.seed.host_port() + " as a member of a cluster with other seeds",
                 {}});
    const bool is_foreign =
        !nodes.empty() || (waits_for_former_voters() && rejoin_->has_voter_in_other_cluster(now));
    const bool is_own = (unanimity_ && unanimity_->member() != nullptr) ||
                        (waits_for_former_voters() && rejoin_->has_voter_in_own_cluster(now));
    if (!is_foreign && !is_own) return std::nullopt;

    nodes.insert(nodes.end(), awaited.begin(), awaited.end());
    // A cluster of this deployment admits the node or ends, so that wait needs no operator.
    return JoinWait{JoinWaitCause::Nodes, "a cluster runs, and has not admitted this node",
                    is_foreign ? running_cluster_advice : "", one_per_node(std::move(nodes))};
}

std::optional<JoinWait> Joining::wait(Instant now) const {
    if (core_.is_initialized() || core_.is_stopped() || given_up_) return std::nullopt;
    if (core_.phase() == CorePhase::AwaitingIncarnation || forced_)
        return JoinWait{JoinWaitCause::Bootstrapping, "this node is forming a cluster"};
    if (pending_) {
        const std::string& why = pending_->deferred_because();
        return JoinWait{JoinWaitCause::Admission,
                        why.empty() ? "this node has asked to join" : "its join is deferred: " + why,
                        {},
                        {{pending_->target(), "it has not admitted this node yet", {}}}};
    }
    if (!process_)
        return JoinWait{JoinWaitCause::Starting, version_pending_
                                                     ? "the application has not set its version yet"
                                                     : "this node has no seeds or join command yet"};
    JoinWait wait = wait_in_seed_process(now);
    explain_notes(wait, now);
    wait.can_force_bootstrap = may_force().has_value();
    return wait;
}

JoinWait Joining::wait_in_seed_process(Instant now) const {
    if (discovered_ && !discovered_->is_current)
        return {JoinWaitCause::DiscoveryFailed, discovery_veto(),
                "repair discovery; node.discovery.failed in the log has the cause"};
    if (expects_all() && !may_join())
        return {JoinWaitCause::NotListed, "discovery does not list this node, so it may not join",
                "add its advertised address to the file, or give its pod the labels of the selector; a pod "
                "may also be unlisted until all its containers have started"};
    if (quorum_.supports(BootstrapRule::Forced))
        return {JoinWaitCause::Bootstrapping,
                "a forced bootstrap is under way on " + quorum_.proposer()->host_port()};

    std::vector<BootstrapHold> nodes = awaited_nodes(now);
    // These two come before every advice to bootstrap, which would form a second cluster.
    if (auto wait = wait_for_refusing_seed(nodes, now)) return *std::move(wait);
    if (auto wait = wait_beside_member(nodes, now)) return *std::move(wait);
    if (nodes.empty()) return wait_among_waiting_nodes(now);
    // Within the first seed timeout, the replies may only be slow.
    if (!was_dialled_ && process_->attempts() > 1 && process_->has_only_handshakes(now))
        return wait_of_unreachable_node(core_.self().address(), std::move(nodes));
    const auto is_silent = [](const BootstrapHold& hold) { return hold.is_silent; };
    const bool has_silent = std::ranges::any_of(nodes, is_silent);
    // A forced bootstrap fails beside a process that runs and does not reply, or that is a member.
    const bool has_objection = !std::ranges::all_of(seed_holds(now), is_silent);
    const auto has_refused = [&](const BootstrapHold& hold) {
        return !hold.is_silent && failed_handshakes_.reason_of(hold.node, now);
    };
    if (has_objection && std::ranges::any_of(nodes, has_refused))
        return {JoinWaitCause::Nodes, refusal_reason, objection_advice, std::move(nodes)};
    std::string advice;
    if (has_objection)
        advice = objection_advice;
    else if (has_silent)
        advice = advice_on_silent_nodes(trusts_list(), may_force().has_value());
    else
        advice = trusts_list() ? mixed_settings_advice : (may_force() ? no_member_advice : "");
    return {JoinWaitCause::Nodes,
            has_silent ? "no member replies, and a cluster may run on the nodes that are silent"
                       : "not all nodes agree to form a cluster",
            std::move(advice), std::move(nodes)};
}

/// Every node that this one knows has replied that it is in no cluster.
JoinWait Joining::wait_among_waiting_nodes(Instant now) const {
    const ClusterSettings& settings = core_.settings();
    if (!settings.voting)
        return {JoinWaitCause::NoBootstrap, "no member is left, and a non-voting node forms no cluster",
                "ask a voting node why it forms none"};
    if (!settings.bootstrap)
        return {JoinWaitCause::NoBootstrap, "no member replies, and this node has no-bootstrap",
                may_force() ? no_member_advice : ""};
    if (const char* const veto = discovery_veto()) return {JoinWaitCause::NotListed, veto};

    const Address* const proposer = quorum_.proposer();
    if (quorum_.supports(BootstrapRule::AllListed))
        return {JoinWaitCause::Nodes,
                "this node has committed to another node's bootstrap",
                "ask that node whom it waits for",
                {{*proposer, "it has proposed a bootstrap", {}}}};
    if (proposer == nullptr && !quorum_.rule() && process_->kind() != SeedChoice::FirstSeed)
        return {JoinWaitCause::NoBootstrap, "no member replies, and no first seed forms a cluster",
                no_member_advice};
    const std::size_t supporters = quorum_.supporters(now);
    if (expects_all() || !needs_quorum() || supporters >= settings.bootstrap_expect.value_or(0))
        return {JoinWaitCause::Bootstrapping, "this node is forming a cluster"};
    return {JoinWaitCause::TooFewNodes, describe_commits(now),
            std::string{"start more nodes; or "} + no_member_advice};
}

std::string Joining::describe_commits(Instant now) const {
    if (const Address* const proposer = quorum_.proposer())
        return "this node is committed to the attempt of " + proposer->host_port();
    if (expects_all()) return "every listed node must confirm that it is in no cluster";
    const std::size_t supporters = quorum_.supporters(now);
    const std::size_t expected = core_.settings().bootstrap_expect.value_or(0);
    if (supporters >= expected) return have_seeds_committed(now) ? "" : "not all seeds have committed";
    return std::to_string(supporters) + " of the " + std::to_string(expected) +
           " nodes of bootstrap-expect have committed";
}

void Joining::explain_wait(ConvergenceReport& report) const {
    if (!process_ || process_->has_ended() || !core_.settings().bootstrap) return;
    if (expects_all()) {
        report.bootstrap_holds = awaited_nodes(driven_at_);
    } else {
        if (rejoin_) report.bootstrap_holds = rejoin_->holds(driven_at_);
        if (process_->kind() != SeedChoice::FirstSeed && !needs_quorum()) return;
        std::ranges::move(seed_holds(driven_at_), std::back_inserter(report.bootstrap_holds));
    }
    if (!needs_quorum() || process_->kind() != SeedChoice::FirstSeed) return;
    const char* const veto = discovery_veto();
    report.bootstrap_waits_for = veto != nullptr ? veto : describe_commits(driven_at_);
}

void Joining::report_wait(const Now& now, Effects& out) {
    if (!needs_quorum() || process_->kind() != SeedChoice::FirstSeed || now.monotonic < next_wait_report_)
        return;
    next_wait_report_ = now.monotonic + core_.settings().seed_node_timeout;
    if (!core_.settings().bootstrap) return report_silent_seeds(out);

    LogFields fields;
    if (expects_all()) {
        fields = {{"bootstrap_expect", "all"}};
    } else {
        const std::size_t supporters = quorum_.supporters(now.monotonic);
        const bool has_enough = supporters >= core_.settings().bootstrap_expect.value_or(0);
        if (has_enough && have_seeds_committed(now.monotonic)) return;
        fields = {{"committed", std::to_string(supporters)},
                  {"bootstrap_expect", std::to_string(core_.settings().bootstrap_expect.value_or(0))}};
    }
    explain_in_log(wait(now.monotonic), discovery_veto(), fields);
    log(out, LogLevel::Warning, "cluster.bootstrap.waiting", {}, std::move(fields));
}

void Joining::report_rejoin_wait(Instant now, Effects& out) {
    if (!rejoin_->take_report_turn(now)) return;
    LogFields fields;
    explain_in_log(wait(now), nullptr, fields);
    count(out, "cluster.rejoin.waiting");
    log(out, LogLevel::Warning, "cluster.rejoin.waiting", {}, std::move(fields));
}

void Joining::report_silent_seeds(Effects& out) const {
    count(out, "cluster.join.seeds_silent");
    LogFields fields{{"attempt", std::to_string(process_->attempts())},
                     {"seeds", std::to_string(seeds_.addresses.size())}};
    explain_in_log(wait(driven_at_), nullptr, fields);
    log(out, LogLevel::Warning, "cluster.join.seeds_silent", {}, std::move(fields));
}

} // namespace muster

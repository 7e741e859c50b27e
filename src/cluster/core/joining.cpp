// SPDX-License-Identifier: Apache-2.0
#include "joining.hpp"

#include "base/sorted_vector.hpp"
#include "emit.hpp"
#include "upgrade_window.hpp"
#include <algorithm>
#include <boost/algorithm/string/join.hpp>
#include <muster/cluster/state/member.hpp>
#include <muster/ensure.hpp>
#include <string>
#include <utility>

namespace muster {
namespace {

/// Over slow links: for hundreds that join at once to shake hands with the first seed, one after the other.
constexpr Duration seed_link_time = std::chrono::seconds{2};
constexpr Duration invitation_interval = std::chrono::milliseconds{50};
/// Longer than a commit counts, so that one partial answer does not end a commitment.
constexpr Duration proposer_unlisted_max = std::chrono::seconds{10};
/// Every joiner asks the lowest addresses. A commit for each InitJoin would trip the proposer's flood limit.
constexpr Duration commit_repeat_interval = std::chrono::milliseconds{100};
/// As many as a seed process finds under its seeds' names. Further ones are only logged.
constexpr std::size_t other_members_max = 256;
constexpr const char* terminating_advice = "discovery-terminating-timeout limits this wait";

} // namespace

void warn_of_settings(const std::vector<std::string>& keys, const Address& peer, Effects& out) {
    if (keys.empty()) return;
    count(out, "cluster.join.settings_differ");
    log(out, LogLevel::Warning, "cluster.join.settings_differ", peer.to_string(),
        {{"keys", boost::algorithm::join(keys, ",")}});
    const auto is_lease = [](const std::string& key) { return key.starts_with(config_key_lease_record_id); };
    if (std::ranges::none_of(keys, is_lease)) return;
    count(out, "cluster.join.lease_differs");
    log(out, LogLevel::Warning, "cluster.join.lease_differs", peer.to_string(),
        {{"reason", "its lease is another file or is in another store, so both sides of a split can survive"},
         {"advice", "make lease-file, etcd-endpoint or kubernetes-api-url lead to the same record on all "
                    "nodes; ignore this if the record has just been created again"}});
}

Join own_join(const CoreState& core) {
    std::vector<std::string> roles = core.settings().roles;
    roles.push_back(dc_role(core.settings().multi_dc.self_data_center));
    if (!core.settings().voting) roles.emplace_back(NON_VOTING_ROLE);
    return {core.self(), sorted_unique(std::move(roles)), core.settings().app_version};
}

bool Joining::join(const Address& to, const Now& now, Effects& out) {
    // Only the reply to an InitJoin shows, before it is too late, that the member would count this node.
    if (!core_.settings().voting) return join_seed_nodes({to}, now, out);
    if (to != core_.self().address() || core_.is_initialized()) return join_now(to, now, out);
    if (core_.settings().bootstrap)
        return needs_permission() ? join_seed_nodes({to}, now, out) : join_now(to, now, out);
    log(out, LogLevel::Error, "cluster.join.bootstrap_disabled", {},
        {{"reason", "this node was told to join itself, but the setting bootstrap is off"}});
    return false;
}

bool Joining::join_now(const Address& to, const Now& now, Effects& out) {
    if (core_.phase() == CorePhase::AwaitingIncarnation)
        return false; // the self-join goes on with the fresh uid
    if (core_.is_initialized()) {
        log(out, LogLevel::Info, "cluster.join.already_joined", to.to_string());
        return false;
    }
    if (to.protocol != core_.self().address().protocol || to.system != core_.self().address().system) {
        count(out, "cluster.join.ignored.other_cluster");
        log(out, LogLevel::Warning, "cluster.join.other_cluster", to.to_string(),
            {{"own_cluster", core_.self().address().system}, {"their_cluster", to.system}});
        return false;
    }
    end_seed_process();
    given_up_ = false;
    if (version_pending_) {
        waiting_target_ = to;
        waiting_seeds_.clear();
        log(out, LogLevel::Info, "cluster.join.waits_for_app_version", to.to_string());
        return false;
    }
    core_.enter(CorePhase::Uninitialized);
    if (to == core_.self().address()) return self_join(out);
    core_.enter(CorePhase::TryingToJoin);
    target_ = to;
    has_sent_join_ = true;
    retry_at_.reset();
    ask_again_at_.reset();
    if (core_.settings().retry_unsuccessful_join_after)
        retry_at_ = now.monotonic + *core_.settings().retry_unsuccessful_join_after;
    log(out, LogLevel::Info, "cluster.join.asking", to.to_string());
    send(out, to, own_join(core_));
    return false;
}

bool Joining::self_join(Effects& out) {
    if (has_sent_join_) {
        // A cluster may have admitted this uid: founding another cluster with it would let one uid live in
        // two.
        core_.enter(CorePhase::AwaitingIncarnation);
        log(out, LogLevel::Info, "cluster.join.new_incarnation");
        out.emplace_back(effect::NewIncarnation{});
        return false;
    }
    core_.enter(CorePhase::Initialized);
    // Where other seeds are listed, this is the moment at which one cluster can become two (§5.3).
    const bool alone = needs_permission() ||
                       choose_seed_process(core_.self().address(), seeds_.addresses) != SeedChoice::FirstSeed;
    log(out, alone ? LogLevel::Info : LogLevel::Warning, "cluster.join.self", {},
        {{"self", core_.self().to_string()},
         {"seeds", std::to_string(has_seeds_ ? seeds_.addresses.size() : 0)}});
    count(out, "cluster.join.self");
    return true;
}

bool Joining::on_new_incarnation(Effects& out) {
    has_sent_join_ = false;
    return self_join(out);
}

bool Joining::app_version(AppVersion version, const Now& now, Effects& out) {
    if (!std::exchange(version_pending_, false)) return false;
    core_.set_app_version(std::move(version));
    if (!waiting_seeds_.empty() || ((discovered_ || rejoin_) && !waiting_target_))
        return join_seed_nodes(std::exchange(waiting_seeds_, {}), now, out);
    const auto target = std::exchange(waiting_target_, std::nullopt);
    return target && join(*target, now, out);
}

bool Joining::join_seed_nodes(std::vector<Address> seeds, const Now& now, Effects& out) {
    if (core_.phase() == CorePhase::AwaitingIncarnation) return false;
    if (core_.is_initialized()) {
        log(out, LogLevel::Info, "cluster.join.already_joined");
        return false;
    }
    // Other seeds would bypass discovery's veto on a bootstrap.
    if (discovered_ && !std::exchange(seeds, {}).empty())
        log(out, LogLevel::Warning, "cluster.join.seeds_ignored", {},
            {{"reason", "discovery is on, and supplies the seeds"},
             {"advice", "use join() with the address of a member, or turn discovery off"}});
    given_up_ = false;
    overall_deadline_.reset();
    if (core_.settings().shutdown_after_unsuccessful_join_seed_nodes)
        overall_deadline_ = now.monotonic + *core_.settings().shutdown_after_unsuccessful_join_seed_nodes;
    if (version_pending_) {
        waiting_seeds_ = std::move(seeds);
        waiting_target_.reset();
        log(out, LogLevel::Info, "cluster.join.waits_for_app_version");
        return false;
    }
    return start_seed_process(std::move(seeds), now, out);
}

bool Joining::start_seed_process(std::vector<Address> seeds, const Now& now, Effects& out) {
    const bool has_no_seeds = seeds.empty() && !discovered_;
    if (has_no_seeds && !rejoin_) return false;
    core_.enter(CorePhase::Uninitialized);
    end_seed_process();
    SeedChoice choice = SeedChoice::OtherSeed; // without seeds it only joins a former voter
    if (!has_no_seeds) {
        if (!discovered_) seeds_ = SeedList::configured(std::move(seeds));
        has_seeds_ = true;
        choice = choose_seed_process(core_.self().address(), seeds_.addresses);
    }
    if (choice == SeedChoice::JoinSelf && !core_.settings().voting && !discovered_) {
        log(out, LogLevel::Error, "cluster.join.unsuccessful", {},
            {{"reason", "a non-voting node cannot form a cluster"},
             {"advice", "use voting members as seeds"}});
        give_up(ShutdownReason::JoinUnsuccessful, out);
        return false;
    }
    if (!core_.settings().bootstrap) choice = SeedChoice::OtherSeed;
    if (discovered_) choice = SeedChoice::FirstSeed; // process() decides whether it proposes
    if (choice == SeedChoice::JoinSelf && needs_permission()) choice = SeedChoice::FirstSeed;
    if (choice == SeedChoice::JoinSelf) return join_now(core_.self().address(), now, out);
    next_wait_report_ = now.monotonic + core_.settings().seed_node_timeout;
    SeedProcess::Options options;
    options.seed_node_timeout = core_.settings().seed_node_timeout;
    if (!core_.settings().seed_refused_is_nack) options.refusals_apart.reset();
    options.ask_again_after = core_.settings().seed_ask_again_after;
    if (core_.link_cost() == LinkCost::Encrypted) options.ask_others_after = seed_link_time;
    options.listen_min = listen_min_;
    // The option lets another seed become the first, which is safe only with commitments.
    options.needs_permission = choice == SeedChoice::FirstSeed ? needs_permission() : needs_quorum();
    options.is_discovered = discovered_.has_value();
    options.terminating_timeout = core_.settings().discovery_terminating_timeout;
    if (discovered_) options.retry_interval = options.ask_again_after.value_or(options.retry_interval);
    process_.emplace(choice, core_.self().address(), seeds_.addresses, options);
    if (discovered_) process_->relist(seeds_.addresses, discovered_->terminating, now.monotonic);
    return carry_out(process(now).start(now.monotonic), now, out);
}

void Joining::end_seed_process() noexcept {
    process_.reset();
    held_request_.reset();
    other_members_.clear();
    quorum_.abandon();
}

SeedProcess& Joining::process(const Now& now) {
    driven_at_ = now.monotonic;
    bool has_quorum = !needs_quorum();
    if (needs_quorum() && process_->kind() == SeedChoice::FirstSeed) {
        const bool may_propose = core_.settings().bootstrap && discovery_veto() == nullptr;
        may_propose ? quorum_.propose() : quorum_.abandon();
        const std::size_t supporters = quorum_.supporters(now.monotonic);
        has_quorum = supporters > 0 && supporters >= core_.settings().bootstrap_expect;
    }
    process_->set_permitted(has_quorum && !may_former_cluster_run(now.monotonic));
    return *process_;
}

bool Joining::is_held(Instant now) const {
    return may_former_cluster_run(now) || !process_->objections(now).empty();
}

void Joining::report_wait(const Now& now, Effects& out) {
    if (!needs_quorum() || process_->kind() != SeedChoice::FirstSeed || now.monotonic < next_wait_report_)
        return;
    next_wait_report_ = now.monotonic + core_.settings().seed_node_timeout;
    const std::size_t supporters = quorum_.supporters(now.monotonic);
    if (!core_.settings().bootstrap) return report_silent_seeds(out);
    if (supporters >= core_.settings().bootstrap_expect) return;
    LogFields fields{{"committed", std::to_string(supporters)},
                     {"bootstrap_expect", std::to_string(core_.settings().bootstrap_expect)}};
    if (const char* const veto = discovery_veto()) fields.push_back({"reason", veto});
    log(out, LogLevel::Warning, "cluster.bootstrap.waiting", {}, std::move(fields));
}

void Joining::report_silent_seeds(Effects& out) const {
    count(out, "cluster.join.seeds_silent");
    log(out, LogLevel::Warning, "cluster.join.seeds_silent", {},
        {{"attempt", std::to_string(process_->attempts())},
         {"seeds", std::to_string(seeds_.addresses.size())}});
}

void Joining::explain_wait(ConvergenceReport& report) const {
    if (!process_ || process_->has_ended() || !core_.settings().bootstrap) return;
    if (rejoin_) report.bootstrap_holds = rejoin_->holds(driven_at_);
    if (process_->kind() != SeedChoice::FirstSeed && !needs_quorum()) return;
    for (SeedProcess::Objection& hold : process_->objections(driven_at_))
        report.bootstrap_holds.push_back({std::move(hold.seed), std::move(hold.reason),
                                          hold.is_terminating ? terminating_advice : "",
                                          hold.is_terminating});
    if (!needs_quorum() || process_->kind() != SeedChoice::FirstSeed) return;
    const std::size_t supporters = quorum_.supporters(driven_at_);
    const std::size_t expected = core_.settings().bootstrap_expect;
    if (const char* const veto = discovery_veto())
        report.bootstrap_waits_for = veto;
    else if (const Address* const proposer = quorum_.proposer())
        report.bootstrap_waits_for = "this node is committed to the attempt of " + proposer->host_port();
    else if (supporters < expected)
        report.bootstrap_waits_for = std::to_string(supporters) + " of the " + std::to_string(expected) +
                                     " nodes of bootstrap-expect have committed";
}

/// Names every reason to believe that this bootstrap forms a second cluster.
void Joining::report_bootstrap(const Now& now, Effects& out) const {
    const auto warn = [&out](const Address& node, LogFields fields) {
        count(out, "cluster.join.bootstrap_in_doubt");
        log(out, LogLevel::Warning, "cluster.join.bootstrap_in_doubt", node.to_string(), std::move(fields));
    };
    for (const auto& [node, member] : other_members_)
        warn(node,
             {{"seed", member.seed.to_string()},
              {"reason", "a member with other seeds replies at this seed's address, so this node may "
                         "be forming a second cluster"},
              {"advice", "to join that member, list the address that it advertises, or use its seeds"}});
    for (const Address& node : process_->overdue(now.monotonic))
        warn(node, {{"reason", "it is terminating and has not replied for discovery-terminating-timeout; if "
                               "it still runs, this node is forming a second cluster"}});
    if (needs_permission()) return;
    log(out, LogLevel::Warning, "cluster.join.founding_cluster", {},
        {{"reason", other_members_.empty() ? "no seed replied as a member" : "no member has the same seeds"},
         {"seeds", std::to_string(seeds_.addresses.size())},
         {"advice", "set bootstrap-expect, or a restart during a partition forms a second cluster"}});
}

bool Joining::carry_out(const SeedProcess::Step& step, const Now& now, Effects& out) {
    if (step.retried) report_silent_seeds(out);
    for (const SeedProcess::Objection& objection : step.objections) {
        if (!core_.settings().bootstrap) break;
        count(out, "cluster.join.founding_held");
        log(out, LogLevel::Error, "cluster.join.founding_held", objection.seed.to_string(),
            {{"reason", objection.reason},
             {"next", "this node keeps probing: the seed may be a member, and bootstrapping would form a "
                      "second cluster"}});
    }
    for (const Address& seed : step.init_join_to)
        send(out, seed, InitJoin{core_.self().address(), config_.required_digests()});
    for (const Address& node : step.probe_to)
        send(out, node, ClusterProbe{core_.self(), 0, {.deployment = seeds_.deployment}});
    if (!step.join) return false;
    if (*step.join == core_.self().address()) report_bootstrap(now, out);
    return join_now(Address(*step.join), now, out);
}

bool Joining::tick(const Now& now, Effects& out) {
    if (core_.is_initialized() || given_up_) return false;
    if (overall_deadline_ && now.monotonic >= *overall_deadline_) {
        log(out, LogLevel::Error, "cluster.join.unsuccessful", {},
            {{"reason",
              core_.settings().voting
                  ? "no seed admitted this node before shutdown-after-unsuccessful-join-seed-nodes"
                  : "no voting member admitted this node before "
                    "shutdown-after-unsuccessful-join-seed-nodes, and non-voting nodes cannot form a "
                    "cluster"}});
        give_up(ShutdownReason::JoinUnsuccessful, out);
        return false;
    }
    if (core_.phase() == CorePhase::TryingToJoin && retry_at_ && now.monotonic > *retry_at_) {
        return retry(now, out);
    }
    if (core_.phase() == CorePhase::TryingToJoin && ask_again_at_ && now.monotonic >= *ask_again_at_) {
        ask_again_at_.reset();
        send(out, target_, own_join(core_));
        return false;
    }
    if (process_) report_wait(now, out);
    if (process_ && rejoin_) {
        rejoin_->tick(seeds_.deployment, now.monotonic, out);
        rejoin_->report_wait(now.monotonic, out);
    }
    return process_ && carry_out(process(now).tick(now.monotonic), now, out);
}

bool Joining::retry(const Now& now, Effects& out) {
    count(out, "cluster.join.retried");
    log(out, LogLevel::Warning, "cluster.join.no_welcome", target_.to_string(),
        {{"next", has_seeds_ ? "retrying the seeds" : "retrying the same node"}});
    if (!has_seeds_) return rejoin_ ? start_seed_process({}, now, out) : join(Address(target_), now, out);
    const bool bootstraps = start_seed_process(seeds_.addresses, now, out);
    if (process_ && core_.settings().seed_ask_again_after)
        process_->on_handshake_refused(target_, "it replied as a member, but sent no Welcome", now.monotonic);
    return bootstraps;
}

void Joining::give_up(ShutdownReason reason, Effects& out) {
    core_.enter(CorePhase::Uninitialized);
    end_seed_process();
    given_up_ = true;
    out.emplace_back(effect::Shutdown{reason});
}

// --- discovery (§5.8)

bool Joining::join_by_discovery(std::string_view source, const Now& now, Effects& out) {
    discovered_ = Discovered{};
    seeds_ = SeedList::discovered(source);
    return join_seed_nodes({}, now, out);
}

bool Joining::on_discovered(std::vector<Address> nodes, std::vector<Address> terminating, const Now& now,
                            Effects& out) {
    if (!discovered_) return false;
    seeds_.addresses = sorted_unique(std::move(nodes));
    discovered_->terminating = sorted_unique(std::move(terminating));
    discovered_->is_current = true;
    if (!process_) return false;
    process_->relist(seeds_.addresses, discovered_->terminating, now.monotonic);
    drop_unlisted_proposer(now.monotonic);
    return carry_out(process(now).tick(now.monotonic), now, out);
}

void Joining::on_discovery_failed() noexcept {
    if (!discovered_) return;
    discovered_->is_current = false;
    discovered_->proposer_unlisted_since.reset();
}

const char* Joining::discovery_veto() const {
    if (!discovered_) return nullptr;
    if (!discovered_->is_current) return "discovery has failed or has not returned a result yet";
    if (seeds_.addresses.empty()) return "discovery finds no node";
    return process_->lists_self() ? nullptr : "discovery does not list this node, or lists it as terminating";
}

/// The address of a deleted pod may stay silent for ever, and then nothing else would end the commitment.
/// A pod that stays terminating beyond its timeout counts as deleted.
void Joining::drop_unlisted_proposer(Instant now) {
    const Address* const proposer = quorum_.proposer();
    std::optional<Instant>& since = discovered_->proposer_unlisted_since;
    if (proposer == nullptr || discovery_veto() != nullptr) return since.reset();
    if (process_->is_seed(*proposer) && std::ranges::count(process_->overdue(now), *proposer) == 0)
        return since.reset();
    if (!since) since = now;
    if (now - *since < proposer_unlisted_max) return;
    since.reset();
    quorum_.on_gone(Address(*proposer));
}

// --- what comes

bool Joining::on_connect_refused(const Address& peer, const Now& now, Effects& out) {
    quorum_.on_gone(peer);
    return process_ && carry_out(process(now).on_refused(peer, now.monotonic), now, out);
}

void Joining::on_handshake_refused(const Address& peer, const Error& why, const Now& now) {
    if (process_) process_->on_handshake_refused(peer, why.message(), now.monotonic);
}

void Joining::on_connected(const Address& peer) {
    if (process_) process_->on_connected(peer);
}

void Joining::on_disconnected(const Address& peer, const Now& now) {
    if (process_) process_->on_disconnected(peer, now.monotonic);
}

void Joining::on_lookup_delayed(const Address& peer, const Now& now) {
    if (process_) process_->on_lookup_delayed(peer, now.monotonic);
}

bool Joining::on_other_address(const Address& dialled, const Address& advertised, const Now& now,
                               Effects& out) {
    return process_ && carry_out(process(now).on_other_address(dialled, advertised, now.monotonic), now, out);
}

bool Joining::on_info(const ClusterInfo& m, const Now& now, Effects& out) {
    const Address& node = m.from.address();
    if (process_ && rejoin_ && rejoin_->on_info(m, seeds_.deployment, out))
        send(out, node, InitJoin{core_.self().address(), config_.required_digests()});
    const std::optional<Address> name = process_ ? process_->name_of(node) : std::nullopt;
    if (!name) return false;
    // The node may list itself by its own address where this node lists it by another name.
    std::vector<Address> renamed = seeds_.addresses;
    std::ranges::replace(renamed, *name, node);
    const bool is_same = m.claim.deployment == seeds_.deployment ||
                         m.claim.deployment == SeedList::configured(std::move(renamed)).deployment;
    if (!is_same)
        log(out, LogLevel::Warning, "cluster.join.other_deployment", node.to_string(),
            {{"seed", name->to_string()},
             {"reason", "it replies at this seed's address, but has other seeds"}});
    other_members_.erase(node);
    if (!is_same && m.claim.is_member && other_members_.size() < other_members_max)
        other_members_.emplace(node, OtherMember{*name, m.claim.deployment});
    return carry_out(process(now).on_deployment(node, is_same, now.monotonic), now, out);
}

std::shared_ptr<const ClusterInfoDetail> Joining::detail_for(const ClusterProbe& m) const {
    if (!m.query) return nullptr;
    ClusterInfoDetail detail;
    if (rejoin_ && !core_.is_initialized()) detail.voters = rejoin_->voters_for(*m.query);
    return std::make_shared<const ClusterInfoDetail>(std::move(detail));
}

void Joining::on_probe(const ClusterProbe& m, const Now& now, Effects& out) {
    if (!process_ || !m.claim.is_member) return;
    // Members probe their seeds. If this node's seed leads to their deployment too, the lists name one
    // cluster.
    const auto is_theirs = [&](const auto& other) { return other.second.deployment == m.claim.deployment; };
    if (m.claim.deployment != seeds_.deployment && std::ranges::none_of(other_members_, is_theirs)) return;
    if (now.monotonic < next_invitation_) return;
    next_invitation_ = now.monotonic + invitation_interval;
    send(out, m.from.address(), InitJoin{core_.self().address(), config_.required_digests()});
}

void Joining::on_init_join(const InitJoin& m, const Now& now, Effects& out) {
    if (!process_ || !needs_quorum() || process_->kind() != SeedChoice::FirstSeed ||
        m.from == core_.self().address() || discovery_veto() != nullptr ||
        may_former_cluster_run(now.monotonic))
        return;
    // A supporter repeats its commit here, but not during a hold that began after the first one.
    if (discovered_ && quorum_.proposer() != nullptr) {
        if (now.monotonic < discovered_->next_commit || is_held(now.monotonic)) return;
        discovered_->next_commit = now.monotonic + commit_repeat_interval;
    }
    quorum_.on_candidate(m.from, out);
}

void Joining::on_request(const BootstrapRequest& m, const Now& now, Effects& out) {
    if (!process_ || !core_.settings().bootstrap || !process_->is_seed(m.from.address()))
        return count(out, "cluster.bootstrap.ignored");
    if (std::exchange(held_request_, m)) count(out, "cluster.bootstrap.ignored");
    commit_unless_held(now, out);
}

/// A request may overtake the other seeds' Nacks in every round, so it waits for them.
void Joining::commit_unless_held(const Now& now, Effects& out) {
    if (!held_request_ || !process_ || is_held(now.monotonic)) return;
    const BootstrapRequest request = *std::exchange(held_request_, std::nullopt);
    if (discovery_veto() != nullptr) return count(out, "cluster.bootstrap.ignored");
    quorum_.on_request(request, out);
}

bool Joining::on_commit(const BootstrapCommit& m, const Now& now, Effects& out) {
    quorum_.on_commit(m, now.monotonic, out);
    return process_ && carry_out(process(now).tick(now.monotonic), now, out);
}

bool Joining::on_nack(const InitJoinNack& m, const Now& now, Effects& out) {
    const bool founds = process_ && carry_out(process(now).on_nack(m.from, now.monotonic), now, out);
    commit_unless_held(now, out);
    return founds;
}

bool Joining::on_ack(const InitJoinAck& m, const Now& now, Effects& out) {
    if (!process_ || process_->has_ended()) return false;
    const ConfigCompat::Outcome own = config_.check(m.config);
    const bool incompatible = m.check == ConfigCheck::Incompatible || own.check == ConfigCheck::Incompatible;
    if (incompatible) {
        count(out, "cluster.join.incompatible_configuration");
        log(out, core_.settings().enforce_config_on_join ? LogLevel::Error : LogLevel::Warning,
            "cluster.join.incompatible_configuration", m.from.to_string(),
            {{"refused_by", m.check == ConfigCheck::Incompatible ? "member" : "self"},
             {"keys", own.conflicts.empty() ? "not reported by the member: see its log"
                                            : boost::algorithm::join(own.conflicts, ",")}});
        if (core_.settings().enforce_config_on_join) {
            give_up(ShutdownReason::IncompatibleConfiguration, out);
            return false;
        }
    } else if (m.check == ConfigCheck::Unchecked && config_.has_checkers()) {
        log(out, LogLevel::Warning, "cluster.join.configuration_unchecked", m.from.to_string());
    }
    warn_of_settings(own.warnings, m.from, out);
    return carry_out(process(now).on_ack(m.from, now.monotonic), now, out);
}

void Joining::refuse_older(const Address& member, Effects& out) {
    if (!process_ || process_->has_ended()) return;
    report_older_cluster(member, out);
    give_up(ShutdownReason::JoinUnsuccessful, out);
}

bool Joining::is_from_target(const UniqueAddress& from, const UniqueAddress& to) const noexcept {
    return core_.phase() == CorePhase::TryingToJoin && from.address() == target_ && to == core_.self();
}

bool Joining::is_expected(const Welcome& m) const noexcept {
    return is_from_target(m.from, m.to) && m.gossip && m.gossip->has_member(core_.self());
}

void Joining::welcomed() noexcept {
    core_.enter(CorePhase::Initialized);
    end_seed_process();
}

void Joining::on_deferred(const JoinDeferred& m, const Now& now, Effects& out) {
    if (!is_from_target(m.from, m.to)) return;
    // Advice only: without it the retry timer asks again, some seconds later.
    if (core_.settings().seed_ask_again_after)
        ask_again_at_ = now.monotonic + *core_.settings().seed_ask_again_after;
    count(out, "cluster.join.deferred");
    log(out, LogLevel::Warning, "cluster.join.deferred", m.from.to_string(), {{"reason", m.reason}});
}

void Joining::on_refused(const JoinRefused& m, Effects& out) {
    if (!is_from_target(m.from, m.to)) return;
    count(out, "cluster.join.refused");
    log(out, LogLevel::Error, "cluster.join.refused", m.from.to_string(), {{"reason", m.reason}});
    give_up(ShutdownReason::JoinUnsuccessful, out);
}

void Joining::check() const {
    MUSTER_ENSURE(core_.phase() != CorePhase::TryingToJoin || has_sent_join_,
                  "whoever may be known by its Join founds no cluster with this uid");
    MUSTER_ENSURE(core_.phase() != CorePhase::AwaitingIncarnation || has_sent_join_,
                  "only who sent a Join needs another incarnation");
    MUSTER_ENSURE(!core_.is_initialized() || !process_ || process_->has_ended(), "who is in asks no seeds");
    MUSTER_ENSURE(!given_up_ || !process_, "who has given up asks nobody");
    MUSTER_ENSURE(version_pending_ || (!waiting_target_ && waiting_seeds_.empty()),
                  "a join waits for nothing but the version");
}

} // namespace muster

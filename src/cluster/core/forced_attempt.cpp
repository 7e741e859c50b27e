// SPDX-License-Identifier: Apache-2.0
#include "forced_attempt.hpp"

#include "base/sorted_vector.hpp"
#include "emit.hpp"
#include "listed.hpp"
#include "rejoin.hpp"
#include <algorithm>
#include <iterator>
#include <utility>

namespace muster {
namespace {

/// A node counts as silent after this time. It covers the pause between two dials, and a lost SYN.
constexpr Duration silent_after = std::chrono::seconds{3};
/// Two attempts whose proposers do not know each other can split the commits. After this time the one without
/// the lowest voter gives up, which leaves the other one enough of its own time to collect the rest.
constexpr Duration split_commits_max = std::chrono::seconds{4};
constexpr Duration own_commit_interval = std::chrono::milliseconds{250};

std::vector<Address> union_of_addresses(const std::vector<Address>& some,
                                        const std::vector<Address>& others) {
    std::vector<Address> all;
    std::ranges::set_union(some, others, std::back_inserter(all));
    return all;
}

Error voter_supports_other_bootstrap(const Address& voter) {
    return {Errc::illegal_transition,
            "bootstrap",
            voter.host_port() + " supports another bootstrap; if this node has not joined in 15 s, try again",
            {}};
}

const char* advice_on_unconfirmed(const Unanimity& unanimity) {
    if (unanimity.is_held_by(Unanimity::Answer::Closed))
        return "a proxy, such as the sidecar of a service mesh, closes the connections to a node that is "
               "off, but so does a running node with other credentials or at its limit of connections; if "
               "you are sure that those nodes are off, repeat the command with --closed-is-off";
    if (unanimity.is_held_by(Unanimity::Answer::Handshake))
        return "check the credentials and releases of those nodes, or stop those that hang";
    return "another operator may be at work, so try again in 15 s; if that fails too, ask those nodes why";
}

} // namespace

Error member_forbids_bootstrap(const Address& member) {
    return {Errc::illegal_transition,
            "bootstrap",
            member.host_port() + " is in a cluster, so this would form a second one; let this node join it, "
                                 "or stop that cluster first",
            {}};
}

Error other_bootstrap_goes_first(const Address& proposer) {
    return {Errc::illegal_transition,
            "bootstrap",
            "another operator's bootstrap is under way on " + proposer.host_port() +
                "; if this node has not joined in 15 s, try again",
            {}};
}

ForcedAttempt::ForcedAttempt(const CoreState& core, BootstrapQuorum& quorum,
                             std::vector<Address> confirmed_off, Options options, Instant now)
    : core_(core), quorum_(quorum), options_(options), unanimity_(core, quorum, options.has_discovery),
      confirmed_off_(std::move(confirmed_off)), began_(now), silent_changed_at_(now) {
    update_nodes();
}

void ForcedAttempt::require(std::vector<Address> known) {
    known = sorted_unique(std::move(known));
    if (known == known_) return;
    known_ = std::move(known);
    update_nodes();
}

void ForcedAttempt::update_nodes() {
    std::vector<Address> nodes = union_of_addresses(union_of_addresses(known_, named_), confirmed_off_);
    sorted_erase(nodes, core_.self().address());
    unanimity_.require(nodes);
    unanimity_.excuse(confirmed_off_, began_ + silent_after);
    if (options_.takes_voters) query_.voters_digest = digest_of_voters(core_.self().address(), nodes);
}

void ForcedAttempt::on_info(const ClusterInfo& m, Effects& out) {
    if (!unanimity_.on_info(m) || !options_.takes_voters) return;
    std::vector<Address> named = union_of_addresses(named_, m.detail->voters);
    if (named.size() == named_.size()) return;
    if (named.size() > Rejoin::voters_max) return count(out, "cluster.rejoin.replies_dropped");
    named_ = std::move(named);
    update_nodes();
}

void ForcedAttempt::on_commit(const BootstrapCommit& m) {
    unanimity_.on_commit(m.from);
    if (std::exchange(notes_attempt_, m.attempt) != m.attempt) notes_.clear();
    if (m.note && notes_.size() < Rejoin::voters_max) notes_.insert_or_assign(m.from.address(), m.note);
}

NoteCount ForcedAttempt::notes() const {
    std::vector<const ElectorNote*> handed;
    const std::shared_ptr<const ElectorNote> own = quorum_.note_for(core_.self());
    if (own) handed.push_back(own.get());
    if (notes_attempt_ == quorum_.attempt())
        for (const auto& [node, note] : notes_) handed.push_back(note.get());
    return count_notes(handed);
}

/// Only a process can send a refusal or a wrong proof. A close may also come from a proxy.
void ForcedAttempt::on_handshake_refused(const Address& peer, const Error& why) {
    if (is_by_notes()) return; // whatever runs there, it cannot be a quorum
    const bool is_closed = why == Errc::end_of_stream || why == Errc::reset;
    if (!is_closed)
        unanimity_.on_contact(peer);
    else if (!options_.closed_is_off)
        unanimity_.on_closed(peer);
}

std::optional<result<ForcedBootstrap>> ForcedAttempt::advance(Instant now, Effects& out) {
    if (now >= next_commit_) {
        next_commit_ = now + own_commit_interval;
        quorum_.repeat_commit(out);
    }
    unanimity_.advance(query_, now, out);
    return verdict(now);
}

std::optional<result<ForcedBootstrap>> ForcedAttempt::verdict(Instant now) {
    using Outcome = result<ForcedBootstrap>;
    if (const Address* const member = unanimity_.member()) return Outcome{member_forbids_bootstrap(*member)};
    const bool is_overdue = now - began_ >= BootstrapQuorum::forced_attempt_lasts;
    const bool has_listened = now - began_ >= options_.listen_min;
    const bool is_free =
        quorum_.proposer() == nullptr && !quorum_.is_in_first_round() && quorum_.hand_over_own_note();
    if (has_listened && !is_overdue && unanimity_.is_reached(now) && is_free)
        return Outcome{
            ForcedBootstrap{.is_formed = !is_by_notes() || notes().permits_bootstrap(*options_.machines)}};

    const std::vector<BootstrapHold> missing = unanimity_.missing();
    std::vector<BootstrapHold> silent;
    std::ranges::copy_if(missing, std::back_inserter(silent), &BootstrapHold::is_silent);
    // The replies of many nodes take their time, so the wait goes on while they keep coming.
    if (std::exchange(silent_, silent.size()) != silent.size()) silent_changed_at_ = now;
    if (!silent.empty() && (is_overdue || now - silent_changed_at_ >= silent_after))
        return Outcome{ForcedBootstrap{.silent = std::move(silent)}};
    if (is_overdue) return Outcome{overdue(missing)};
    if (now - began_ < split_commits_max || !silent.empty()) return std::nullopt;
    if (const Address* const voter = unanimity_.withholding_lowest_voter())
        return Outcome{voter_supports_other_bootstrap(*voter)};
    return std::nullopt;
}

Error ForcedAttempt::overdue(const std::vector<BootstrapHold>& missing) const {
    const auto text = [](const BootstrapHold& hold) {
        return hold.node.host_port() + " (" + hold.reason + ')';
    };
    std::string advice = "the list of nodes keeps changing, or its lookup is slow; try again";
    if (!missing.empty())
        advice = "no confirmation from " + listed(missing, text) + "; " + advice_on_unconfirmed(unanimity_);
    else if (const Address* const proposer = quorum_.proposer())
        advice = proposer->host_port() + " does not give up its own attempt; stop it and confirm it as off";
    return {Errc::timed_out, "bootstrap", std::move(advice), {}};
}

} // namespace muster

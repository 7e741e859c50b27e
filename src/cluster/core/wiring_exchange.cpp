// SPDX-License-Identifier: Apache-2.0
// What the exchange of gossip needs of the others (protocol.md §6).
#include "cluster/state/differences.hpp"
#include "cluster/state/voters.hpp"
#include "core_impl.hpp"
#include <algorithm>

namespace muster {
namespace {

/// Whether the sender has taken the place of a voter of `own`, which has missed both the removal and the
/// join.
bool is_from_replacement(const GossipEnvelope& m, const Gossip& own) {
    if (own.has_member(m.from) || own.is_tombstoned(m.from) || !m.gossip->has_member(m.to)) return false;
    const Member* const sender = m.gossip->find(m.from);
    return sender != nullptr && sender->is_voting() &&
           std::ranges::any_of(own.find_all(m.from.address()), [&](const Member& former) {
               return former.is_voting() && m.gossip->is_tombstoned(former.unique_address());
           });
}

} // namespace

bool ClusterCore::Impl::is_sender_valid(const UniqueAddress& from, const UniqueAddress& to,
                                        std::string_view counter, const Now& now, Effects& out) {
    if (may_tell(core, from, to)) return true;
    count(out, counter);
    if (to == self && !is_member(from)) admission.answer_not_member(from, now, out);
    return false;
}

void ClusterCore::Impl::on_envelope(const GossipEnvelope& m, Instant received, const Now& now, Effects& out) {
    if (!is_initialized()) return;
    constexpr std::string_view ignored = "cluster.gossip.ignored";
    const bool expired = now.monotonic - received > settings.gossip_time_to_live;
    if (expired || !m.gossip || m.gossip->members().empty()) {
        count(out, ignored);
        return;
    }
    if (m.to == self && reunite(m.from, m.gossip, now, out)) return;
    if (m.to == self && is_from_replacement(m, gossip()) && admission.is_proven(m.from)) {
        if (exchange.is_possible(m.from, *m.gossip, out)) take(m.from, m.gossip, now, out);
        return;
    }
    if (!is_sender_valid(m.from, m.to, ignored, now, out)) return;
    if (!m.gossip->has_member(self)) {
        const bool is_credible = !settings.voting || !is_non_voting(gossip(), m.from);
        if (is_credible && m.gossip->is_tombstoned(self)) return stop_as_removed(m.from, now, out);
        count(out, ignored);
        return;
    }
    if (!exchange.is_possible(m.from, *m.gossip, out)) return;
    eager.leader() == m.from ? versions.remember_leaders(m.gossip) : versions.remember(m.gossip);
    books.note_held(m.from, m.gossip->version_id());
    if (!may_take(m.from, *m.gossip, now, out)) return;
    // The joiners of one batch know each other, whatever the cluster knows.
    if (!is_joiner(*gossip().find(m.from))) repeated_join.on_known();
    const Hash128 before = gossip().version_id();
    take(m.from, m.gossip, now, out);
    if (gossip().version_id() != before && eager.leader() == m.from) eager.on_news_from_leader(now.monotonic);
}

void ClusterCore::Impl::on_delta(const DeltaEnvelope& m, Instant received, const Now& now, Effects& out) {
    if (!is_initialized() || m.delta == nullptr) return;
    if (!is_sender_valid(m.from, m.to, "cluster.gossip.ignored", now, out)) return;
    // A version that is known needs no more than who has seen it.
    GossipPtr known = versions.find(m.delta->version_id);
    if (known && known->members().size() == m.seen.size())
        return on_envelope(
            {m.from, m.to, std::make_shared<const Gossip>(known->clear_seen().merge_seen(m.seen))}, received,
            now, out);
    // The own version is among the known ones only if it came or went: not when it was merged here, and not
    // when as many others have come since.
    const bool is_own = m.delta->base == gossip().version_id();
    if (const GossipPtr base = is_own ? state->gossip : versions.find(m.delta->base)) {
        auto gossip = apply(*m.delta, *base, m.seen);
        if (gossip) {
            count(out, "cluster.gossip.deltas");
            return on_envelope({m.from, m.to, std::make_shared<const Gossip>(*std::move(gossip))}, received,
                               now, out);
        }
        log(out, LogLevel::Warning, "cluster.gossip.delta_refused", m.from.to_string(),
            {{"reason", gossip.error().message()}});
    }
    // Its sender then sends the whole gossip, or what changed since the version that is named here.
    count(out, "cluster.gossip.deltas.without_base");
    sender.send_brief_status(m.from, out);
}

void ClusterCore::Impl::take(const UniqueAddress& from, const GossipPtr& remote, const Now& now,
                             Effects& out) {
    const GossipPtr local = state->gossip;
    const MemberStatus status_before = self_status();
    GossipExchange::Verdict verdict = exchange.judge(from, remote, out);
    if (verdict.is_local_change) {
        core.local_change(*verdict.gossip);
    } else if (verdict.gossip) {
        core.held().install(*std::move(verdict.gossip), verdict.origin);
    }
    if (state->gossip != local) forget_newcomers(*local);
    publish(now, out);
    react_to_own_status(status_before, out);

    // Its sender may be waiting for just this before it stops.
    if (const Member* teller = remote->find(from);
        !verdict.is_forged && teller != nullptr && teller->status() == MemberStatus::Down)
        leaving.answer_farewell(from, out);

    const bool always = verdict.outcome == GossipOutcome::Older || verdict.outcome == GossipOutcome::Merge;
    if (always || verdict.wants_answer) {
        eager.reply(from, verdict.outcome, *remote, out);
    } else if (verdict.outcome == GossipOutcome::Same) {
        settling.answer(from, remote->seen_digest(), out);
    }
}

bool ClusterCore::Impl::reunite(const UniqueAddress& from, const GossipPtr& remote, const Now& now,
                                Effects& out) {
    if (!remote || !split_watch.is_reunion(from, *remote, now.monotonic)) return false;
    if (!exchange.is_possible(from, *remote, out)) return true;
    count(out, "cluster.data_center.reunited");
    log(out, LogLevel::Info, "cluster.data_center.reunited", from.to_string());
    take(from, remote, now, out);
    return true;
}

void ClusterCore::Impl::forget_newcomers(const Gossip& before) {
    for_each_difference(before.members(), gossip().members(), &Member::unique_address,
                        [&](const Member* old, const Member* now) {
                            if (old == nullptr) heartbeats.forget(now->address());
                        });
}

void ClusterCore::Impl::on(const GossipStatus& m, const Now& now, Effects& out) {
    if (!is_initialized() || !is_sender_valid(m.from, m.to, "cluster.gossip_status.ignored", now, out))
        return;
    books.note_held(m.from, m.version_id);
    if (m.version.size() == 0 && m.version_id != gossip().version_id()) return answer_unlike(m, out);
    switch (exchange.judge(m)) {
    case GossipExchange::Answer::None: return;
    case GossipExchange::Answer::Status: return sender.send_status(m.from, out);
    case GossipExchange::Answer::Settled:
        if (settling.answer(m.from, *m.seen_digest, out)) return;
        break;
    case GossipExchange::Answer::Gossip: break;
    }
    answer_unlike(m, out);
}

void ClusterCore::Impl::answer_unlike(const GossipStatus& m, Effects& out) {
    const bool is_known = versions.find(m.version_id) != nullptr;
    if (m.version_id != gossip().version_id() && books.was_sent(m.from, gossip().version_id())) {
        // It lacked what a delta began from, or could not apply it, or has yet to get it. What it cannot take
        // must not be sent to it for ever.
        if (!books.note_lack(m.from)) return sender.send_whole_gossip(m.from, out);
        // Where its version is unknown here only the settled one may be known to both.
        if (is_known) books.note_held(m.from, m.version_id);
        return sender.send_gossip(m.from, out);
    }
    const bool is_comparable = m.version.size() != 0 || m.version_id == gossip().version_id();
    is_known || is_comparable ? sender.send_gossip(m.from, out) : sender.send_status(m.from, out);
}

} // namespace muster

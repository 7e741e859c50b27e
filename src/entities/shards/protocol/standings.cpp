// SPDX-License-Identifier: Apache-2.0
#include "standings.hpp"

#include "base/utf8.hpp"
#include <algorithm>
#include <numeric>

namespace muster::sharding {

Standings::Standings(const GroupSettings& settings, Roster& roster, const Holdings& holdings)
    : settings_(settings), roster_(roster), holdings_(holdings), own_{.weight = settings.weight} {}

void Standings::on(NodeId from, const Hail& hail) {
    publish();
    Standing reply = own_;
    reply.hail = hail.number;
    roster_.send(from, std::move(reply));
}

void Standings::on(NodeId from, Standing standing) {
    Peer& peer = peers_[from];
    peer.answered = std::max(peer.answered, std::exchange(standing.hail, 0));
    note_epoch(std::exchange(standing.epoch, 0));
    if (peer.is_silent || peer.standing != standing) ++version_;
    const Roster::Entry* const entry = roster_.participant(from);
    const bool was_ready = peer.standing && peer.standing->is_ready;
    if (standing.is_ready && !was_ready && entry != nullptr && entry->is_host()) ++arrivals_;
    peer.is_silent = false;
    peer.standing = std::move(standing);
}

/// Between nodes that start together the first standings would say nothing, so they are not sent.
void Standings::on_admitted(NodeId node) {
    const Roster::Entry* const entry = roster_.participant(node);
    const bool omits_default = entry != nullptr && node != roster_.self();
    if (omits_default && !entry->profile->is_ready && of(node) == nullptr) on(node, Standing{});
    if (!omits_default || own_.is_ready || own_.is_leaving || !own_.misfit.empty()) roster_.send(node, own_);
}

void Standings::on_dismissed(NodeId node) {
    peers_.erase(node);
    ++version_;
}

void Standings::set_accused(std::set<NodeId> accused) {
    accused.erase(roster_.self());
    if (accused != accused_) ++version_;
    accused_ = std::move(accused);
}

void Standings::set_misfit(std::string_view why) {
    constexpr std::size_t misfit_bytes_max = 4096; // room for the SQL that renames a data center
    misfit_ = utf8_front(why, misfit_bytes_max);
    holdings_version_.reset();
}

const std::string& Standings::misfit_of_all_hosts() const {
    if (misfit_of_all_.first != version()) misfit_of_all_ = {version(), find_misfit_of_all_hosts()};
    return misfit_of_all_.second;
}

/// A host that was refused at its start stays early, so early hosts count too.
std::string Standings::find_misfit_of_all_hosts() const {
    std::string_view misfit;
    for (const auto& [id, entry] : roster_.entries()) {
        if (!entry.profile || !entry.profile->is_host) continue;
        const Standing* const standing = of(id);
        if (!standing || standing->misfit.empty()) return {};
        misfit = standing->misfit;
    }
    return std::string{misfit};
}

void Standings::note_epoch(Epoch epoch) noexcept { own_.epoch = std::max(own_.epoch, epoch); }

bool Standings::is_last_resort() const {
    return advisor() == roster_.self() && std::ranges::none_of(peers_, [this](const auto& one) {
               return one.first != roster_.self() && can_receive(one.first) &&
                      one.second.standing->shunned.empty();
           });
}

void Standings::publish() {
    const bool is_ready = roster_.is_ready();
    const bool is_sending = holdings_.is_leaving() && !has_sent_all_;
    const bool shuns_all = is_withdrawn_ || (are_starts_failing_ && !is_last_resort());
    if (shuns_all_ == shuns_all && own_.is_ready == is_ready && own_.is_sending == is_sending &&
        holdings_version_ == holdings_.version())
        return;
    holdings_version_ = holdings_.version();
    shuns_all_ = shuns_all;
    own_ = {.is_ready = is_ready,
            .is_leaving = holdings_.is_leaving(),
            .is_failing = is_failing(),
            .weight = settings_.weight,
            .shunned = holdings_.failures().shunned(),
            .pinned = {holdings_.pinned().begin(), holdings_.pinned().end()},
            .epoch = own_.epoch,
            .is_sending = is_sending,
            .misfit = misfit_,
            .nested_fields = {settings_.nested_fields}};
    if (shuns_all) {
        own_.shunned.resize(settings_.count);
        std::iota(own_.shunned.begin(), own_.shunned.end(), Shard{0});
    }
    on(roster_.self(), own_);
    roster_.send_to_all(own_);
}

std::uint64_t Standings::hail(NodeId node) {
    roster_.send(node, Hail{++hails_});
    return hails_;
}

bool Standings::has_answered(NodeId node, std::uint64_t hail) const {
    const auto found = peers_.find(node);
    return found != peers_.end() && found->second.answered >= hail;
}

void Standings::note_silence(NodeId node) {
    if (!roster_.participant(node) || std::exchange(peers_[node].is_silent, true)) return;
    ++version_;
    hail(node);
}

const Standing* Standings::of(NodeId node) const {
    const auto found = peers_.find(node);
    return found != peers_.end() && found->second.standing ? &*found->second.standing : nullptr;
}

Placement::Health Standings::health_of(NodeId node, const Peer& peer) const {
    using enum Placement::Health;
    // A leaver would choose an accused host as its last resort, but must not wait for a silent one.
    if (peer.standing->is_leaving || (peer.is_silent && holdings_.is_leaving())) return Leaving;
    if (peer.is_silent || accused_.contains(node)) return Accused;
    return peer.standing->is_failing ? Failing : Healthy;
}

bool Standings::can_receive(NodeId node) const {
    const Roster::Entry* const entry = roster_.participant(node);
    const Standing* const standing = of(node);
    if (!entry || !entry->is_host() || !standing || !standing->is_ready) return false;
    const auto worst = holdings_.is_leaving() ? Placement::Health::Accused : Placement::Health::Failing;
    return health_of(node, peers_.at(node)) <= worst;
}

bool Standings::is_complete() const {
    return std::ranges::all_of(roster_.entries(), [this](const auto& one) {
        return !one.second.is_host() || of(one.first) != nullptr || accused_.contains(one.first);
    });
}

bool Standings::are_hosts_ready() const {
    return std::ranges::all_of(roster_.entries(), [this](const auto& one) {
        const Standing* const standing = one.second.is_host() ? of(one.first) : nullptr;
        return !one.second.is_host() || (standing != nullptr && standing->is_ready);
    });
}

bool Standings::is_any_host_leaving() const {
    return std::ranges::any_of(roster_.entries(), [this](const auto& one) {
        const Standing* const standing = one.second.is_host() ? of(one.first) : nullptr;
        return standing != nullptr && standing->is_leaving && !accused_.contains(one.first);
    });
}

std::vector<Placement::Host> Standings::hosts() const {
    std::vector<Placement::Host> all;
    for (const auto& [id, peer] : peers_) {
        const Roster::Entry* const entry = roster_.participant(id);
        if (entry && entry->is_host() && peer.standing && peer.standing->is_ready)
            all.push_back({entry->member, peer.standing->weight, health_of(id, peer), peer.standing->shunned,
                           peer.standing->nested_fields.count});
    }
    return all;
}

NodeId Standings::advisor() const {
    if (!advisor_ || advisor_->first != version()) advisor_ = {version(), find_advisor()};
    return advisor_->second;
}

NodeId Standings::find_advisor() const {
    for (const Roster::Entry* const entry : roster_.by_age()) {
        const Standing* const standing = entry->is_host() ? of(entry->id) : nullptr;
        if (standing && standing->is_ready && !standing->is_leaving && !accused_.contains(entry->id))
            return entry->id;
    }
    return NodeId::None;
}

Remaining Standings::remaining() const {
    Remaining remaining = Remaining::Nobody;
    for (const auto& [id, entry] : roster_.entries()) {
        const Standing* const standing = of(id);
        if (id == roster_.self() || !entry.takes_part() || !entry.member.is_voting() ||
            (standing && standing->is_leaving))
            continue;
        if (entry.is_host()) return Remaining::Hosts;
        remaining = Remaining::Proxies;
    }
    return remaining;
}

} // namespace muster::sharding

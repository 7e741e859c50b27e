// SPDX-License-Identifier: Apache-2.0
#include "note_survey.hpp"

#include "base/sorted_vector.hpp"
#include "emit.hpp"
#include <algorithm>
#include <memory>
#include <utility>

namespace muster {
namespace {

constexpr Duration survey_round_interval = std::chrono::milliseconds{250};
constexpr Duration survey_reply_margin = std::chrono::seconds{2};
/// A node with discovery sends most nodes an InitJoin only now and then.
constexpr Duration survey_candidate_lasts = std::chrono::seconds{15};
/// Every node begins as a collector, so it asks few more per round than have replied. Up to so many nodes it
/// goes on asking all of them, and can then say what they wait for.
constexpr std::size_t survey_fanout = 16;

} // namespace

void NoteSurvey::on_candidate(const Address& node, Instant now) {
    if (!is_wanted(now) || node == core_.self().address()) return;
    if (nodes_.size() < listed_count_ + unlisted_max || nodes_.contains(node))
        nodes_[node].known_until = now + survey_candidate_lasts;
}

void NoteSurvey::on_wanted(Instant now) noexcept { wanted_until_ = now + survey_reply_margin; }

bool NoteSurvey::is_wanted(Instant now) const noexcept {
    return now < wanted_until_ || (notes_ != nullptr && notes_->holds_back_bootstrap());
}

Duration NoteSurvey::reply_counts_for() const noexcept {
    // Rounds begin at join ticks, so each may come late.
    const auto rounds = static_cast<Duration::rep>(nodes_.size() / survey_fanout);
    return 2 * rounds * survey_round_interval + survey_reply_margin;
}

void NoteSurvey::on_info(const ClusterInfo& m, Instant now) {
    const auto found = nodes_.find(m.from.address());
    if (found == nodes_.end() || m.nonce != nonce_ || !m.detail) return;
    Node& node = found->second;
    node.replied_until = now + reply_counts_for();
    node.standing = m.detail->standing;
    node.report = m.detail->notes;
}

void NoteSurvey::set_listed(std::span<const Address> listed, Instant now) {
    const Address& self = core_.self().address();
    listed_count_ = listed.size();
    is_self_listed_ = sorted_contains(listed, self);
    for (const Address& address : listed)
        if (address != self) nodes_.try_emplace(address);
    for (auto& [address, node] : nodes_) node.is_listed = sorted_contains(listed, address);
    std::erase_if(nodes_, [now](const auto& item) {
        return !item.second.is_listed && now >= std::max(item.second.known_until, item.second.replied_until);
    });
}

const Address* NoteSurvey::collector(Instant now) const {
    for (const auto& [address, node] : nodes_) {
        // Only a listed node hears of the others.
        if (is_self_listed_ && core_.self().address() < address) break;
        if (node.is_listed && now < node.replied_until && node.report) return &address;
    }
    return nullptr;
}

void NoteSurvey::ask(const Hash128& deployment, bool erases, Instant now, Effects& out) {
    if (std::exchange(has_ordered_erase_, erases) == erases && now < next_round_) return;
    next_round_ = now + survey_round_interval;
    if (nonce_ == 0) nonce_ = core_.random()() | 1U;
    const auto probe = [&](const Address& node, NoteQuery kind) {
        const auto query = std::make_shared<const ClusterProbeQuery>(ClusterProbeQuery{.notes = kind});
        send(out, node, ClusterProbe{core_.self(), nonce_, {.deployment = deployment}, query});
    };

    const Address* const other = collector(now);
    if (other != nullptr) probe(*other, NoteQuery::Collect);
    if (other != nullptr && (!is_self_listed_ || nodes_.size() > survey_fanout)) return;

    auto next = asked_last_ ? nodes_.upper_bound(*asked_last_) : nodes_.begin();
    const std::size_t asked =
        erases ? nodes_.size()
               : std::min({survey_fanout + waiting_voters(now), 4 * survey_fanout, nodes_.size()});
    for (std::size_t i = 0; i < asked; ++i, ++next) {
        if (next == nodes_.end()) next = nodes_.begin();
        if (&next->first != other) probe(next->first, erases ? NoteQuery::Erase : NoteQuery::Report);
        asked_last_ = next->first;
    }
}

bool NoteSurvey::is_collector(Instant now) const {
    return collector(now) == nullptr && std::ranges::none_of(nodes_, [now](const auto& item) {
               return now < item.second.replied_until && item.second.standing == JoinStanding::InCluster;
           });
}

std::size_t NoteSurvey::waiting_voters(Instant now) const {
    return 1 + static_cast<std::size_t>(std::ranges::count_if(nodes_, [now](const auto& item) {
               return now < item.second.replied_until && item.second.standing == JoinStanding::Waiting;
           }));
}

bool NoteSurvey::do_all_wait(std::span<const Address> nodes, Instant now) const {
    return std::ranges::all_of(nodes, [&](const Address& address) {
        const auto found = nodes_.find(address);
        if (found == nodes_.end()) return address == core_.self().address();
        const Node& node = found->second;
        return now < node.replied_until &&
               (node.standing == JoinStanding::Waiting || node.standing == JoinStanding::NonVoting);
    });
}

std::size_t NoteSurvey::listed_voters(Instant now) const {
    return 1 + static_cast<std::size_t>(std::ranges::count_if(nodes_, [now](const auto& item) {
               const Node& node = item.second;
               return node.is_listed &&
                      (now >= node.replied_until || node.standing != JoinStanding::NonVoting);
           }));
}

std::vector<Address> NoteSurvey::silent_nodes(Instant now) const {
    std::vector<Address> found;
    for (const auto& [address, node] : nodes_)
        if (now >= node.replied_until) found.push_back(address);
    return found;
}

std::vector<Address> NoteSurvey::nodes_with_notes(Instant now) const {
    std::vector<Address> found;
    for (const auto& [address, node] : nodes_)
        if (node.note(true, now) != nullptr) found.push_back(address);
    return found;
}

NoteCount NoteSurvey::count(bool has_waited, Instant now) const {
    std::vector<const ElectorNote*> notes;
    const auto own = notes_ != nullptr && notes_->can_bootstrap() ? notes_->note_for(core_.self()) : nullptr;
    if (own && (!has_waited || notes_->has_waited())) notes.push_back(own.get());
    for (const auto& [address, node] : nodes_)
        if (const ElectorNote* const note = node.note(has_waited, now)) notes.push_back(note);
    return count_notes(notes);
}

} // namespace muster

// SPDX-License-Identifier: Apache-2.0
#include "group_core.hpp"

#include "base/setting_limits.hpp"
#include "timer_grid.hpp"
#include <algorithm>
#include <type_traits>

namespace muster::sharding {
namespace {

constexpr std::chrono::seconds ping_interval{5};
/// The coordinator meets a new member soon, because one that dies unmet holds up recovery until its removal.
constexpr std::chrono::milliseconds coordinator_meeting_after{100};

template <class T, class... Types>
constexpr bool is_any_of = (std::is_same_v<T, Types> || ...);

} // namespace

GroupCore::GroupCore(GroupSettings settings, std::string role, const UniqueAddress& self, Port& port)
    : settings_(std::move(settings)), role_(std::move(role)), port_(port), roster_(settings_, self, port),
      placement_(settings_.name, settings_.count), holdings_(settings_, port),
      standings_(settings_, roster_, holdings_), outages_(settings_, roster_, port),
      directory_(settings_, roster_, port), broadcast_(settings_, roster_, standings_, port),
      search_(roster_, standings_, directory_, port), joins_(settings_, role_, roster_, standings_, port),
      host_(settings_, roster_, standings_, holdings_, directory_, placement_, port),
      advisor_(settings_, roster_, standings_, directory_, placement_, joins_, port), takeover_(port),
      recovery_(settings_, roster_, standings_, takeover_, port) {}

void GroupCore::on_members(std::span<const Member> members, Instant now) {
    const auto own =
        std::ranges::find(members, roster_.self(), [](const Member& m) { return id_of(m.unique_address()); });
    const MemberStatus status = own == members.end() ? MemberStatus::Removed : own->status();
    if (status == MemberStatus::Leaving || status == MemberStatus::Exiting) leave();
    if (status == MemberStatus::Down || (status == MemberStatus::Removed && was_member_)) halt();
    was_member_ = was_member_ || status != MemberStatus::Removed;
    // Only now: a removed node sees no members, and halt() asks who remains.
    const Roster::MemberChanges changes = roster_.on_members(members, now);
    if (changes.has_lost_holder) takeover_.on_removal();
    if (changes.has_lost_unmet) on_host_gone();
    for (const Roster::Entry* const entry : changes.added) joins_.on_member_added(*entry, now);
}

void GroupCore::on_segment(const UniqueAddress& from, std::string_view bytes, Instant now) {
    roster_.on_segment(from, bytes, now);
    if (settings_.is_host && roster_.participant(id_of(from))) host_.on_heard(id_of(from), now);
}

void GroupCore::on_host_gone() {
    takeover_.on_host_gone();
    recovery_.restart();
}

void GroupCore::on_takeover(Epoch lease_epoch) {
    takeover_.on_completed(lease_epoch);
    recovery_.on_takeover();
}

void GroupCore::leave() {
    if (holdings_.is_leaving()) return;
    holdings_.leave();
    outages_.silence();
}

void GroupCore::halt() {
    if (std::exchange(is_halted_, true)) return;
    had_successor_ = remaining() == Remaining::Hosts;
    was_cut_short_ = !holdings_.is_leaving() || remaining() != Remaining::Nobody || has_bystander(false);
    is_coordinator_ = false;
    host_.halt();
    holdings_.halt();
    outages_.silence();
}

Instant GroupCore::tend(Instant now) {
    if (has_ended()) return Instant::max();
    for (auto& [sender, receipts] : std::exchange(receipts_, {})) roster_.send(sender, std::move(receipts));
    do { // messages to this node itself are handled at once
        while (auto event = roster_.take_event())
            if (!is_halted_) handle(*event, now);
        if (!is_halted_) advance(now);
    } while (roster_.has_events());
    ping(now);
    const bool is_done = is_halted_ && holdings_.all().empty();
    if (is_done) host_.end_tenures(now);
    roster_.flush(now);
    if (is_done) roster_.say_goodbye();
    if (has_ended()) return Instant::max();

    const Instant due = std::min(roster_.next_due(), ping_at_);
    if (is_halted_) return due;
    return std::min({due, holdings_.next_due(), host_.next_due(), advisor_.next_due(), recovery_.next_due(),
                     broadcast_.next_due(), search_.next_due(), creates_at_,
                     successor_deadline_ > now ? *successor_deadline_ : Instant::max()});
}

void GroupCore::advance(Instant now) {
    if (roster_.is_holding_back())
        roster_.tend_hold(standings_.is_any_host_leaving(), !directory_.missing().shards.empty(), now);
    standings_.publish();
    if (survey_) answer_survey();
    joins_.tend(now);
    coordinate(now);
    host_.tend(now);
    holdings_.tend(now);
    broadcast_.tend(now);
    search_.tend(now);
    standings_.publish();
    if (!holdings_.is_leaving()) return;
    if (remaining() == Remaining::Hosts)
        successor_deadline_.reset();
    else if (!successor_deadline_)
        successor_deadline_ = now + limits::successor_wait;
}

void GroupCore::coordinate(Instant now) {
    is_coordinator_ = roster_.is_ready() && roster_.oldest_host() == roster_.self();
    if (is_coordinator_)
        roster_.hasten_meetings(recovery_.is_needed() ? now : now + coordinator_meeting_after);
    const Instant creates_at = is_coordinator_ && recovery_.is_needed() ? joins_.creation_at(now) : now;
    creates_at_ = now < creates_at ? creates_at : Instant::max();
    if (!is_coordinator_ || now < creates_at) {
        recovery_.forget_missing();
        recovery_.restart();
    } else if (const auto missing = recovery_.tend(joins_.owes_first_shards(), now)) {
        const bool are_lost = roster_.has_existed();
        if (are_lost) outages_.on_lost(missing->shards, now);
        host_.create(missing->shards, missing->tenure, are_lost ? StateOrigin::Lost : StateOrigin::First,
                     missing->is_unlent);
    }
    advisor_.tend(now);
}

void GroupCore::ping(Instant now) {
    if (now < ping_at_) return;
    ping_at_ = on_timer_grid(now + ping_interval);
    if (!joins_.may_delay_creation()) outages_.inspect(standings_.accused(), now);
    if (!is_coordinator_) return roster_.ping(roster_.oldest_host());
    for (const auto& [id, entry] : roster_.entries()) roster_.ping(id);
}

void GroupCore::handle(Roster::Event& event, Instant now) {
    if (auto* const message = std::get_if<Message>(&event.what)) return dispatch(event.node, *message, now);
    const auto* const dismissed = std::get_if<Roster::Dismissed>(&event.what);
    if (!dismissed) {
        directory_.on_admitted(event.node, outages_, now);
        host_.on_admitted(event.node);
        broadcast_.on_admitted(event.node);
        return standings_.on_admitted(event.node);
    }
    standings_.on_dismissed(event.node);
    host_.on_dismissed(event.node);
    if (survey_ && survey_->from == event.node) survey_.reset();
    if (!dismissed->was_host) return;
    directory_.on_dismissed(event.node);
    outages_.on_dismissed(dismissed->address, now);
    on_host_gone();
}

void GroupCore::dispatch(NodeId from, Message& message, Instant now) {
    const auto handle_one = [&]<class T>(T& m) {
        if constexpr (is_any_of<T, Hail, Standing>)
            standings_.on(from, std::move(m));
        else if constexpr (is_any_of<T, Offer, OfferPart, Commit, Abort, Suggest, MarkRequest>)
            host_.on(from, std::move(m));
        else if constexpr (std::is_same_v<T, OfferReply>)
            host_.on(from, m, now);
        else if constexpr (std::is_same_v<T, Whereabouts>)
            on_whereabouts(from, m, now);
        else if constexpr (std::is_same_v<T, Hints>)
            on_hints(m, now);
        else if constexpr (std::is_same_v<T, ForwardHints>)
            on_forward_hints(m, now);
        else if constexpr (std::is_same_v<T, Locate>)
            broadcast_.on(from, m);
        else if constexpr (std::is_same_v<T, Demand>)
            joins_.on_demand();
        else if constexpr (std::is_same_v<T, Receipts>)
            directory_.on(from, m);
        else if constexpr (std::is_same_v<T, Decline>)
            advisor_.on(from, m, now);
        else if constexpr (std::is_same_v<T, Survey>)
            on_survey(from, std::move(m));
        else if constexpr (std::is_same_v<T, SurveyReply>)
            recovery_.on(from, m);
        else if constexpr (std::is_same_v<T, SurveyRefusal>)
            recovery_.on(m);
    };
    std::visit(handle_one, message);
}

void GroupCore::on_whereabouts(NodeId from, const Whereabouts& whereabouts, Instant now) {
    directory_.on(from, whereabouts, outages_, now);
    broadcast_.on(from, whereabouts);
}

void GroupCore::on_hints(const Hints& hints, Instant now) {
    directory_.on(hints, outages_, now);
    broadcast_.on(hints);
}

void GroupCore::on_forward_hints(const ForwardHints& request, Instant now) {
    roster_.send_to_each(request.recipients, request.hints);
    on_hints(request.hints, now);
}

void GroupCore::on_survey(NodeId from, Survey survey) {
    if (survey.epoch <= roster_.promised()) return roster_.send(from, SurveyRefusal{roster_.promised()});
    roster_.promise(survey.epoch);
    if (from != roster_.self()) recovery_.forget_missing();
    standings_.note_epoch(survey.epoch);
    if (survey_ && survey_->from != from) drop_survey();
    survey_ = OpenSurvey{from, std::move(survey)};
    // A goodbye may have been lost.
    for (const Participant& host : roster_.hosts())
        if (!std::ranges::binary_search(survey_->survey.hosts, host)) roster_.ping(host.node);
}

void GroupCore::drop_survey() {
    if (survey_) roster_.send(survey_->from, SurveyRefusal{roster_.promised()});
    survey_.reset();
}

void GroupCore::answer_survey() {
    // A host that the coordinator believes gone must not be able to commit an offer here any more.
    if (settings_.is_host) {
        if (!std::ranges::includes(survey_->survey.hosts, roster_.hosts())) return;
        roster_.send(survey_->from, SurveyReply{survey_->survey.epoch, roster_.has_existed(),
                                                host_.sightings(), !port_.runs_lent_keys()});
    }
    survey_.reset();
}

bool GroupCore::has_bystander(bool could_host) const {
    static constexpr StatusSet staying =
        status_set(MemberStatus::Joining, MemberStatus::WeaklyUp, MemberStatus::Up);
    return std::ranges::any_of(roster_.entries(), [&](const auto& one) {
        const Roster::Entry& entry = one.second;
        return entry.member.is_voting() && !entry.takes_part() &&
               (entry.ended_instance == 0 || entry.differs) && staying.contains(entry.member.status()) &&
               (!could_host || role_.empty() || entry.member.has_role(role_));
    });
}

bool GroupCore::has_handed_over(Instant now) const {
    if (!holdings_.is_leaving() || host_.holds_offers() || !host_.has_passed_on()) return false;
    if (holdings_.all().empty()) return true;
    if (remaining() == Remaining::Hosts) return false;
    const bool may_change = remaining() == Remaining::Proxies || has_bystander(true);
    return !may_change || now >= successor_deadline_.value_or(now);
}

bool GroupCore::expects_owners(Instant now) const {
    if (remaining() == Remaining::Hosts && roster_.oldest_host() != NodeId::None) return true;
    const bool awaits_creation = joins_.awaits_first_shards() && roster_.oldest_host() != NodeId::None;
    return (awaits_creation || remaining() == Remaining::Proxies || has_bystander(false)) &&
           now < successor_deadline_.value_or(now);
}

std::vector<UniqueAddress> GroupCore::hosts() const {
    std::vector<UniqueAddress> all;
    for (const auto& [id, entry] : roster_.entries())
        if (entry.is_host()) all.push_back(entry.member.unique_address());
    return all;
}

std::vector<UniqueAddress> GroupCore::former_participants() const {
    std::vector<UniqueAddress> all;
    for (const auto& [id, entry] : roster_.entries())
        if (entry.may_have_hosted && (entry.ended_instance != 0 || !entry.profile))
            all.push_back(entry.member.unique_address());
    return all;
}

std::uint64_t GroupCore::database() const {
    for (const auto& [id, entry] : roster_.entries())
        if (const Standing* const standing = standings_.of(id);
            entry.is_host() && standing && standing->is_ready)
            return entry.profile->traits.database;
    return 0;
}

Duration GroupCore::replies_kept_by(NodeId node) const noexcept {
    const Roster::Entry* const entry = roster_.participant(node);
    if (!entry || !entry->profile->is_host) return Duration::max();
    return std::chrono::milliseconds{
        std::min<std::uint64_t>(entry->profile->replies_kept_for.ms, setting_duration_max.count())};
}

std::vector<UniqueAddress> GroupCore::peers(HostKind kind) const {
    std::vector<UniqueAddress> all;
    for (const auto& [id, entry] : roster_.entries()) {
        const Standing* const standing = standings_.of(id);
        if (id != roster_.self() && entry.is_host() && entry.profile->traits.kind == kind &&
            !(standing && standing->is_leaving))
            all.push_back(entry.member.unique_address());
    }
    return all;
}

bool GroupCore::has_accused_host() const {
    return std::ranges::any_of(standings_.accused(), [this](NodeId node) {
        const Roster::Entry* const entry = roster_.participant(node);
        return entry != nullptr && entry->is_host();
    });
}

bool GroupCore::expects_messages() const {
    const bool is_needed = has_shards() || (is_coordinator_ && joins_.owes_first_shards());
    return is_needed && std::ranges::any_of(roster_.entries(), [this](const auto& one) {
               const Standing* const standing = standings_.of(one.first);
               return one.first != roster_.self() && one.second.member.is_voting() && standing &&
                      standing->is_sending && !standings_.accused().contains(one.first);
           });
}

bool GroupCore::may_have_complete_host() const {
    return std::ranges::any_of(roster_.entries(), [this](const auto& one) {
        const Standing* const standing = standings_.of(one.first);
        const Roster::Entry& entry = one.second;
        if (!entry.member.is_voting() || standings_.accused().contains(one.first)) return false;
        if (!entry.profile) return roster_.is_greeting(entry);
        const HostTraits& traits = entry.profile->traits;
        const bool has_actors = traits.kind == HostKind::Actors;
        return entry.is_host() && has_actors && !traits.lacks_callees && !(standing && standing->is_leaving);
    });
}

std::optional<Error> GroupCore::leave_failure() const {
    if (!holdings_.is_leaving() || holdings_.loss()) return holdings_.loss();
    // A shard that is still here is in a call that has not returned.
    if ((!holdings_.has_dropped_state() && holdings_.all().empty()) || !was_cut_short_) return std::nullopt;
    return Error{had_successor_ ? Errc::timed_out : Errc::not_found, "shard group " + settings_.name,
                 had_successor_ ? "the node stopped before the hand-over had finished, so states are lost"
                                : "no remaining member hosts it, so the states are lost"};
}

} // namespace muster::sharding

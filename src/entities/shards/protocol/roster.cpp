// SPDX-License-Identifier: Apache-2.0
#include "roster.hpp"

#include "base/back_off.hpp"
#include "base/ensure.hpp"
#include "timer_grid.hpp"
#include <algorithm>
#include <utility>

namespace muster::sharding {
namespace {

/// A late reply still counts, but a greeting or its reply can also be lost with its session.
constexpr BackOff greeting_timeout{std::chrono::seconds{2}, std::chrono::seconds{8}};
/// After a greeting without a reply. It doubles with each further one, up to 0.8 s.
constexpr std::chrono::milliseconds greet_again_after{100};
constexpr BackOff greeting_back_off{greet_again_after, 8 * greet_again_after};
/// A joiner is normally Up within this time, and then has to greet only once.
constexpr std::chrono::seconds early_greeting_after{1};

/// A member that runs the group greets within this time of becoming Up, and then needs no greeting.
constexpr std::chrono::seconds meeting_after{2};
/// One that does not run it is greeted by all participants, at this interval on average.
constexpr std::chrono::milliseconds meeting_spacing{10};

/// A node that has stayed up for this long is in no crash loop, and takes part although members keep dying.
constexpr std::chrono::seconds hold_back_max{60};

/// Two newcomers that differ wait this long for a running host to refuse one of them.
constexpr std::chrono::seconds rival_wait{1};

bool has_been_up(const Member& member) noexcept { return member.up_number() != Member::never_up; }

std::string describe_kind(HostKind kind) {
    if (kind == HostKind::Actors) return "Actors";
    return kind == HostKind::Entities ? "Entities" : "plain shards";
}

std::string describe_layout(std::uint32_t count, ShardPlacement placement) {
    if (placement == ShardPlacement::Balanced) return std::to_string(count) + " balanced shards";
    return std::to_string(count) + (placement == ShardPlacement::Sticky ? " sticky shards" : " shards");
}

} // namespace

Roster::Roster(const GroupSettings& settings, UniqueAddress self, Port& port)
    : settings_(settings), self_(std::move(self)), port_(port), greetings_(self_id_),
      promised_(settings.epoch_floor + 1) {}

Roster::Entry* Roster::find(const UniqueAddress& node) {
    const auto found = entries_.find(id_of(node));
    return found != entries_.end() && found->second.member.unique_address() == node ? &found->second
                                                                                    : nullptr;
}

Profile Roster::own_profile() const {
    return {.instance = instance(),
            .count = settings_.count,
            .placement = settings_.placement,
            .is_host = settings_.is_host,
            .promised = promised_,
            .has_existed = has_existed_,
            .is_early = phase_ == Phase::Early,
            .is_ready = is_ready(),
            .traits = traits_.value_or(HostTraits{}),
            .takes_hints = true,
            .forwards_hints = true,
            .replies_kept_for = settings_.replies_kept_for};
}

bool Roster::matches(const Profile& theirs) const noexcept {
    return theirs.count == settings_.count && theirs.placement == settings_.placement;
}

std::optional<std::string> Roster::conflict_with(const Profile& theirs) const {
    if (!traits_ || phase_ < Phase::Greeting || theirs.is_early) return std::nullopt;
    const auto differ = []<class T>(T a, T b) { return a != b && a != T{} && b != T{}; };
    // A ShardGroup may write and read the states of Entities.
    const bool has_actors = traits_->kind == HostKind::Actors || theirs.traits.kind == HostKind::Actors;
    if (has_actors && differ(traits_->kind, theirs.traits.kind))
        return "hosts it as " + describe_kind(theirs.traits.kind) + ", and this node as " +
               describe_kind(traits_->kind) +
               ", which cannot read those states; give the new type another name";
    if (differ(traits_->database, theirs.traits.database))
        return "has its entity store in another database than this node; give all hosts the same one";
    return std::nullopt;
}

Roster::MemberChanges Roster::on_members(std::span<const Member> members, Instant now) {
    MemberChanges changes;
    const bool greets_early = phase_ == Phase::Early && early_greeting_at_ == Instant::max();
    const bool has_begun_to_greet = phase_ == Phase::Greeting || is_ready();
    std::vector<NodeId> present;
    present.reserve(members.size());
    for (const Member& member : members) {
        const auto [at, is_new] = entries_.try_emplace(id_of(member.unique_address()), member);
        Entry& entry = at->second;
        const bool has_come_up = has_been_up(member) && (is_new || !has_been_up(entry.member));
        entry.member = member;
        present.push_back(entry.id);
        if (is_new) {
            entry.may_have_hosted = member.is_voting() && (!is_ready() || has_come_up);
            entry.is_unmet = member.is_voting() && has_begun_to_greet;
            changes.added.push_back(&entry);
        }
        if (has_come_up && entry.is_unmet) plan_meeting(entry, members.size(), now);
        if (greets_early && has_come_up && entry.id != self()) greet_at(entry, now);
    }

    std::ranges::sort(present);
    for (auto next = entries_.begin(); next != entries_.end();) {
        const auto at = next++;
        if (std::ranges::binary_search(present, at->first)) continue;
        changes.has_lost_holder = changes.has_lost_holder || at->second.may_have_hosted;
        if (meetings_.erase(at->first) != 0) changes.has_lost_unmet = true;
        if (at->second.member.is_voting()) crash_loops_.on_removed(at->second.member, now);
        dismiss(at->second);
        awaited_voters_.erase(at->first);
        greetings_.cancel(at->first);
        greetings_.on_completed(at->first);
        entries_.erase(at);
    }
    index_members();
    ++version_; // a member's age is final only once it is Up
    advance_phase(now);
    return changes;
}

void Roster::index_members() {
    std::vector<Entry*> all;
    all.reserve(entries_.size());
    for (auto& [id, entry] : entries_) all.push_back(&entry);

    std::ranges::sort(
        all, [](const Entry* a, const Entry* b) { return a->member.address() < b->member.address(); });
    for (Entry* const entry : all) entry->shares_address = false;
    for (std::size_t i = 1; i < all.size(); ++i)
        if (all[i]->member.address() == all[i - 1]->member.address())
            all[i]->shares_address = all[i - 1]->shares_address = true;

    by_age_.assign(all.begin(), all.end());
    std::ranges::sort(by_age_, [](const Entry* a, const Entry* b) {
        const auto order = Member::age_ordering(a->member, b->member);
        return order != 0 ? order < 0 : a->id < b->id;
    });
}

void Roster::on_prepared(const HostTraits& traits, Instant now) {
    traits_ = traits;
    advance_phase(now);
}

void Roster::set_accused(const std::set<NodeId>& accused) {
    if (phase_ < Phase::Greeting) accused_ = accused;
}

/// A host that has started beside a dead one may soon die too. The lost shards would then wait for its
/// removal, so it lets the other hosts create them first.
bool Roster::awaits_recovery() const {
    if (!settings_.is_host || !has_existed_ || !are_shards_missing_) return false;
    return std::ranges::any_of(entries_, [this](const auto& item) {
        return item.second.is_host() && !accused_.contains(item.first);
    });
}

/// False if no other host could run the shards meanwhile.
bool Roster::may_be_in_crash_loop() const {
    if (!settings_.is_host || !settings_.has_restarted_often) return false;
    return std::ranges::any_of(entries_, [this](const auto& item) {
        const auto& [id, entry] = item;
        if (id == self() || accused_.contains(id)) return false;
        if (is_in_crash_loop_) return entry.is_host();
        return entry.member.is_voting() && has_been_up(entry.member) && !entry.has_replied && !entry.profile;
    });
}

bool Roster::sees_crash_loop(const Entry& entry) const {
    return settings_.is_host && is_ready() && crash_loops_.is_looping(entry.member.address());
}

void Roster::note_crash_loop() {
    if (phase_ != Phase::Early || !settings_.is_host || !settings_.has_restarted_often) return;
    if (std::exchange(is_in_crash_loop_, true)) return;
    port_.report(Incident::HostFailing, {Errc::closed, "shard group " + settings_.name,
                                         "the last two processes at this address ended without a leave, so "
                                         "this host takes shards only after a minute"});
}

bool Roster::holds_back(Instant now) {
    const auto is_silent_voter = [this](NodeId node) {
        const auto found = entries_.find(node);
        return node != self() && found != entries_.end() && found->second.member.is_voting() &&
               !found->second.has_replied;
    };
    if (std::ranges::none_of(accused_, is_silent_voter) && !awaits_recovery() && !may_be_in_crash_loop())
        return false;
    if (hold_until_ == Instant::max()) hold_until_ = now + hold_back_max;
    return now < hold_until_;
}

void Roster::tend_hold(bool is_needed, bool are_shards_missing, Instant now) {
    are_shards_missing_ = are_shards_missing;
    if (is_needed) hold_until_ = now;
    advance_phase(now);
}

void Roster::advance_phase(Instant now) {
    const Entry* const own = find(self_);
    if (own && phase_ < Phase::Greeting) {
        const Phase next =
            has_been_up(own->member) && traits_ && !holds_back(now) ? Phase::Greeting : Phase::Early;
        if (std::exchange(phase_, next) != next) start_greeting(now);
        if (is_holding_back() && early_greeting_at_ != Instant::max()) early_greeting_at_ = now;
    }
    check_ready();
}

void Roster::start_greeting(Instant now) {
    phase_since_ = now;
    admit(entries_.at(self()), own_profile());
    early_greeting_at_ = Instant::max();
    if (phase_ == Phase::Early) {
        // A host that is not prepared asks the others whether they can do its work meanwhile.
        early_greeting_at_ = traits_ ? now + port_.patience() * early_greeting_after : now;
        return;
    }
    for (auto& [id, entry] : entries_) {
        if (id == self()) continue;
        entry.must_reply = true;
        entry.failed_greetings = 0;
        if (entry.member.is_voting()) awaited_voters_.insert(id);
        greet_at(entry, now);
    }
}

/// Only a member that has been Up can have shards.
void Roster::start_early_greeting_if_due(Instant now) {
    if (early_greeting_at_ == Instant::max()) return;
    if (now < early_greeting_at_ && !port_.has_waiting_messages()) return;
    early_greeting_at_ = Instant::max();
    for (const auto& [id, entry] : entries_)
        if (id != self() && has_been_up(entry.member) && !entry.profile) greet_at(entry, now);
}

void Roster::plan_meeting(Entry& entry, std::size_t members, Instant now) {
    const std::uint64_t place =
        (static_cast<std::uint64_t>(self()) ^ static_cast<std::uint64_t>(entry.id)) % members;
    const Duration wait = meeting_after + static_cast<Duration::rep>(place) * meeting_spacing;
    const Instant due = on_timer_grid(now + port_.patience() * wait);
    entry.must_reply = true;
    meetings_.emplace(entry.id, due);
    greet_at(entry, due);
}

void Roster::hasten_meetings(Instant due) {
    for (auto& [id, planned] : meetings_) {
        if (planned <= due) continue;
        planned = due;
        greet_at(entries_.at(id), due);
    }
}

void Roster::greet_at(const Entry& entry, Instant due) {
    greetings_.schedule(entry.id, entry.member.is_voting(), due);
}

void Roster::greet_again(Entry& entry, Instant now) {
    const Duration pause = port_.patience() * greeting_back_off.after(entry.failed_greetings++);
    greet_at(entry, on_timer_grid(now + pause + greetings_.extra_wait(now)));
}

void Roster::note_reply(Entry& entry) {
    entry.failed_greetings = 0;
    entry.is_unmet = false;
    if (!std::exchange(entry.must_reply, false)) return;
    meetings_.erase(entry.id);
    greetings_.cancel(entry.id);
    awaited_voters_.erase(entry.id);
    check_ready();
}

void Roster::check_ready() {
    if (phase_ == Phase::Greeting && awaited_voters_.empty()) phase_ = Phase::Ready;
}

void Roster::admit(Entry& entry, const Profile& profile) {
    const bool is_new = profile.instance > (entry.profile ? entry.profile->instance : entry.ended_instance);
    // A host's tokens exceed its own floor, and later epochs must exceed those.
    if (is_new || phase_ == Phase::Greeting) promised_ = std::max(promised_, profile.promised);
    has_existed_ = has_existed_ || profile.has_existed;
    if (is_new) {
        dismiss(entry);
        entry.profile = profile;
        entry.channel =
            std::make_shared<SharedChannel>(entry.member.unique_address(), instance(), profile.instance);
        port_.add_peer(entry.member.unique_address());
        events_.push_back({id_of(entry.member.unique_address()), Admitted{}});
    } else if (!entry.profile || entry.takes_part() || entry.profile->instance != profile.instance) {
        return;
    }
    entry.profile->is_early = profile.is_early;
    entry.profile->traits = profile.traits;
    entry.may_have_hosted = entry.may_have_hosted || entry.is_host();
    if (entry.takes_part()) note_change(entry);
}

void Roster::note_change(const Entry& entry) noexcept {
    ++version_;
    if (entry.member.is_voting()) ++voters_version_;
}

void Roster::dismiss(Entry& entry) {
    if (!entry.profile) return;
    const NodeId id = id_of(entry.member.unique_address());
    events_.push_back({id, Dismissed{entry.member.unique_address(), entry.is_host()}});
    if (entry.takes_part()) note_change(entry);
    entry.ended_instance = entry.profile->instance;
    entry.profile.reset();
    std::exchange(entry.channel, nullptr)->close();
    flush_at(entry, Instant::max());
    std::erase_if(deferred_, [id](const Event& event) { return event.node == id; });
    port_.remove_peer(id);
}

void Roster::refuse(const UniqueAddress& other, const Profile& theirs) {
    refuse("this node has " + describe_layout(settings_.count, settings_.placement) + ", but " +
           other.address().to_string() + " has " + describe_layout(theirs.count, theirs.placement) +
           "; use the same on all nodes");
}

void Roster::refuse(std::string why) {
    refusal_ = Error{Errc::mismatch, "shard group " + settings_.name, std::move(why)};
    port_.report(Incident::Mismatch, *refusal_);
    say_goodbye();
}

/// Of two newcomers exactly one gives way, and a non-voting member always does.
bool Roster::gives_way_to(const Entry& other) {
    if (!other.member.is_voting()) return false;
    const Entry* const own = find(self_);
    return (own && !own->member.is_voting()) ||
           (phase_ == Phase::Greeting && other.member.unique_address() < self_);
}

Greeted Roster::on_greeting(const UniqueAddress& from, const Profile& theirs) {
    // A joining node greets the others later.
    if (is_silent()) return {.has_replied = true};
    Entry* const entry = find(from);
    if (!entry) return {};
    // Even an early sender has this node among its members, and so greets it again before it is ready.
    if (entry->is_unmet) note_reply(*entry);
    // This node sends no early greeting to a participant, and would miss the news in its reply.
    if (theirs.sees_crash_loop) note_crash_loop();
    entry->differs = !matches(theirs) || conflict_with(theirs);
    if (matches(theirs)) {
        if (!entry->differs) admit(*entry, theirs);
        // Before the sender is ready, it learns from a reply what this node's own greeting would say. A
        // greeting that has been sent must be completed, because the sender may rely on it in the same way.
        const bool replaces_own =
            theirs.awaited == self() && phase_ == Phase::Greeting && !entry->is_greeting_sent;
        if (replaces_own && !entry->differs && entry->takes_part()) note_reply(*entry);
    } else if (!theirs.is_early && gives_way_to(*entry)) {
        refuse(from, theirs);
        return {.has_replied = true};
    }
    Profile own = own_profile();
    own.sees_crash_loop = sees_crash_loop(*entry);
    return {true, own};
}

void Roster::on_greeted(const UniqueAddress& by, const Greeted& outcome, Instant now) {
    Entry* const entry = find(by);
    if (!entry || has_ended()) return;
    const SentGreeting& greeting = entry->greeting;
    entry->awaits_outcome = false;
    greetings_.on_completed(entry->id);
    if (outcome.has_replied) {
        entry->timeouts = 0;
        greetings_.on_reply(greeting.sent_at, now);
    } else if (now - greeting.sent_at >= greeting.timeout) {
        ++entry->timeouts;
    }
    take_outcome(*entry, greeting, outcome, now);
}

void Roster::on_late_reply(const UniqueAddress& by, const SentGreeting& greeting, const Greeted& outcome,
                           Instant now) {
    Entry* const entry = find(by);
    if (!entry || has_ended() || !outcome.has_replied || greeting.shares_address) return;
    greetings_.on_reply(greeting.sent_at, now);

    // A member that took no part may have begun to since, and then relies on its reply to the later greeting.
    const std::optional<Profile>& theirs = outcome.profile;
    const bool takes_part = theirs && !theirs->is_early && matches(*theirs) && !conflict_with(*theirs);
    if (greeting != entry->greeting && !takes_part) return;
    if (phase_ == Phase::Early) greetings_.cancel(entry->id);
    take_outcome(*entry, greeting, outcome, now);
}

void Roster::take_outcome(Entry& entry, const SentGreeting& greeting, const Greeted& outcome, Instant now) {
    const UniqueAddress& by = entry.member.unique_address();
    if (entry.profile && outcome.has_replied && greeting == entry.greeting) {
        entry.channel->on_greeted(now);
        flush_at(entry, Instant::min());
    }
    // While two incarnations are members, the reply may be the other one's.
    const bool counts = outcome.has_replied && !entry.shares_address;
    entry.has_replied = entry.has_replied || counts;
    if (counts && outcome.profile && outcome.profile->sees_crash_loop) note_crash_loop();
    if (greeting.is_early && phase_ != Phase::Early) {
        if (entry.must_reply) greet_at(entry, now);
        if (counts && outcome.profile && matches(*outcome.profile)) admit(entry, *outcome.profile);
        return;
    }
    if (!counts) {
        if (entry.must_reply || (phase_ == Phase::Early && !entry.profile)) greet_again(entry, now);
        return;
    }
    if (const auto conflict = outcome.profile ? conflict_with(*outcome.profile) : std::nullopt) {
        if (is_ready()) return note_reply(entry);
        if (outcome.profile->is_ready || (by < self_ && now >= phase_since_ + rival_wait))
            return refuse(by.address().to_string() + ' ' + *conflict);
        greet_at(entry, now + greet_again_after);
        return;
    }
    if (outcome.profile && matches(*outcome.profile))
        admit(entry, *outcome.profile);
    else if (outcome.profile && !outcome.profile->is_early && phase_ == Phase::Greeting &&
             entry.member.is_voting())
        return refuse(by, *outcome.profile);
    else if (entry.profile && greeting.instance == entry.profile->instance)
        dismiss(entry); // an instance that has appeared since the greeting stays
    note_reply(entry);
}

void Roster::on_segment(const UniqueAddress& from, std::string_view bytes, Instant now) {
    const auto malformed = [&] {
        port_.report(Incident::Malformed, {Errc::malformed, "shard group " + settings_.name,
                                           from.to_string() + " sent a message that cannot be read"});
    };
    const std::optional<Segment> segment = decode_segment(bytes);
    if (!segment) return malformed();
    Entry* const entry = find(from);
    if (!entry || has_ended()) return;
    const bool is_current = entry->profile && entry->profile->instance == segment->from_instance;
    if (segment->is_goodbye) {
        if (is_current) dismiss(*entry);
        entry->ended_instance = std::max(entry->ended_instance, segment->from_instance);
        return;
    }
    if (!is_current || segment->to_instance != instance()) return;
    flush_at(*entry, Instant::min());
    for (const std::string& encoded : entry->channel->receive(*segment, now)) {
        std::optional<Message> message = decode_message(encoded, settings_.count);
        if (!message)
            malformed();
        else
            receive(id_of(from), *std::move(message));
    }
    // Any greeting that still waits is about a stall that has ended.
    if (phase_ != Phase::Early && !entry->must_reply && !entry->channel->has_stalled()) {
        greetings_.cancel(entry->id);
        entry->timeouts = 0;
    }
}

void Roster::receive(NodeId from, Message message) {
    if (std::holds_alternative<Ping>(message)) return;
    const bool needs_readiness = std::holds_alternative<Survey>(message);
    (needs_readiness ? deferred_ : events_).push_back({from, std::move(message)});
}

std::optional<Roster::Event> Roster::take_event() {
    if (!has_events()) return std::nullopt;
    std::deque<Event>& queue = events_.empty() ? deferred_ : events_;
    Event next = std::move(queue.front());
    queue.pop_front();
    return next;
}

void Roster::send(NodeId to, const Message& message) {
    const auto found = entries_.find(to);
    if (found == entries_.end() || !found->second.profile) return;
    if (to == self())
        receive(to, message);
    else
        put(found->second, encode(message));
}

void Roster::send_to_all(const Message& message) {
    const std::string encoded = encode(message);
    for (auto& [id, entry] : entries_)
        if (id != self() && entry.profile) put(entry, encoded);
}

void Roster::send_to_each(std::span<const NodeId> recipients, const Message& message) {
    const std::string encoded = encode(message);
    for (const NodeId id : recipients)
        if (id != self() && participant(id)) put(entries_.at(id), encoded);
}

void Roster::put(Entry& entry, std::string_view encoded) {
    entry.channel->put(encoded);
    flush_at(entry, Instant::min());
}

void Roster::ping(NodeId to) {
    const Entry* const entry = participant(to);
    if (to != self() && entry && entry->channel->is_idle()) send(to, Ping{});
}

void Roster::on_channel_due(NodeId node) {
    if (participant(node)) flush_at(entries_.at(node), Instant::min());
}

void Roster::flush_at(Entry& entry, Instant due) {
    if (entry.flush_at == due) return;
    flushes_.erase({entry.flush_at, entry.id});
    entry.flush_at = due;
    if (due != Instant::max()) flushes_.emplace(due, entry.id);
}

void Roster::flush_channels(Instant now) {
    const unsigned patience = port_.patience();
    while (!flushes_.empty() && flushes_.begin()->first <= now) {
        Entry& entry = entries_.at(flushes_.begin()->second);
        MUSTER_ENSURE(entry.profile, "only a participant has a channel");
        const auto send = [&](const std::string& segment) {
            return port_.send(entry.member.unique_address(), segment);
        };
        const auto [is_stalled, due] = entry.channel->flush(patience, now, send);
        flush_at(entry, due);
        if (is_stalled && !is_greeting(entry)) greet_at(entry, now + greetings_.extra_wait(now));
    }
}

void Roster::flush(Instant now) {
    if (is_silent()) return;
    flush_channels(now);
    start_early_greeting_if_due(now);
    while (const auto member = greetings_.take(port_.patience(), now)) {
        Entry& entry = entries_.at(*member);
        // Otherwise on_greeted() decides whether another one is needed.
        if (!entry.awaits_outcome) send_greeting(entry, now);
    }
}

void Roster::send_greeting(Entry& entry, Instant now) {
    entry.greeting = {.sent_at = now,
                      .timeout = port_.patience() * greeting_timeout.after(entry.timeouts),
                      .instance = entry.profile ? entry.profile->instance : 0,
                      .is_early = phase_ == Phase::Early,
                      .shares_address = entry.shares_address};
    entry.awaits_outcome = true;
    entry.is_greeting_sent = entry.is_greeting_sent || entry.must_reply;

    Profile own = own_profile();
    // After a timeout, the late reply may make this node ready without the reply to this greeting.
    if (awaited_voters_.contains(entry.id) && entry.timeouts == 0) own.awaited = entry.id;
    own.sees_crash_loop = sees_crash_loop(entry);
    port_.greet(entry.member.unique_address(), own, entry.greeting);
}

Instant Roster::next_due() const {
    if (is_silent()) return Instant::max();
    const Instant flush_due = flushes_.empty() ? Instant::max() : flushes_.begin()->first;
    return std::min({flush_due, greetings_.next_due(), early_greeting_at_,
                     is_holding_back() ? hold_until_ : Instant::max()});
}

void Roster::say_goodbye() {
    if (std::exchange(phase_, Phase::Ended) == Phase::Ended) return;
    const std::string goodbye = encode(Segment{.from_instance = instance(), .is_goodbye = true});
    // A member whose reply is under way may have admitted this node already.
    for (const auto& [id, entry] : entries_)
        if (id != self() && (entry.profile || entry.must_reply || entry.awaits_outcome))
            port_.send(entry.member.unique_address(), goodbye);
    for (auto& [id, entry] : entries_) dismiss(entry);
    events_.clear();
    deferred_.clear();
}

const Roster::Entry* Roster::participant(NodeId node) const noexcept {
    const auto found = entries_.find(node);
    return found != entries_.end() && found->second.profile ? &found->second : nullptr;
}

std::vector<Participant> Roster::hosts() const {
    std::vector<Participant> all;
    for (const auto& [id, entry] : entries_)
        if (entry.is_host()) all.push_back({id, entry.profile->instance});
    return all;
}

NodeId Roster::oldest_host() const {
    const auto oldest = std::ranges::find_if(by_age_, &Entry::is_host);
    return oldest == by_age_.end() ? NodeId::None : (*oldest)->id;
}

} // namespace muster::sharding

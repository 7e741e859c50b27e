// SPDX-License-Identifier: Apache-2.0
#include "roster.hpp"

#include <algorithm>
#include <set>
#include <utility>

namespace muster::sharding {
namespace {

constexpr std::chrono::milliseconds greet_again_after{100};
constexpr std::chrono::milliseconds greet_early_again_after{250};

/// Two newcomers that differ wait this long for a running host to refuse one of them.
constexpr std::chrono::seconds rival_wait{1};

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
    : settings_(settings), self_(std::move(self)), port_(port), promised_(settings.epoch_floor + 1) {}

Roster::Entry* Roster::find(const UniqueAddress& node) {
    const auto found = entries_.find(id_of(node));
    return found != entries_.end() && found->second.member.unique_address() == node ? &found->second
                                                                                    : nullptr;
}

Profile Roster::own_profile() const {
    return {instance(),
            settings_.count,
            settings_.placement,
            settings_.is_host,
            promised_,
            has_existed_,
            phase_ == Phase::Early,
            is_ready(),
            traits_.value_or(HostTraits{})};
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

bool Roster::on_members(std::span<const Member> members, Instant now) {
    std::set<NodeId> present;
    for (const Member& member : members) {
        const NodeId id = id_of(member.unique_address());
        present.insert(id);
        const auto [at, is_new] = entries_.try_emplace(id, member);
        at->second.member = member;
        if (is_new && phase_ == Phase::Early) at->second.greet_at = now;
    }
    const bool has_removals = std::ranges::any_of(entries_, [&](const auto& one) {
        return one.second.member.is_voting() && !present.contains(one.first);
    });
    for (auto at = entries_.begin(); at != entries_.end();) {
        if (!present.contains(at->first)) dismiss(at->second);
        at = present.contains(at->first) ? std::next(at) : entries_.erase(at);
    }
    advance_phase(now);
    return has_removals;
}

void Roster::on_prepared(const HostTraits& traits, Instant now) {
    traits_ = traits;
    advance_phase(now);
}

void Roster::advance_phase(Instant now) {
    const Entry* const own = find(self_);
    if (own && phase_ < Phase::Greeting) {
        const bool was_up = own->member.up_number() != Member::never_up;
        const Phase next = was_up && traits_ ? Phase::Greeting : Phase::Early;
        if (std::exchange(phase_, next) != next) start_greeting(now);
    }
    check_ready();
}

void Roster::start_greeting(Instant now) {
    greeting_since_ = now;
    for (auto& [id, entry] : entries_) {
        entry.must_reply = id != self() && phase_ == Phase::Greeting;
        if (id != self())
            entry.greet_at = now;
        else
            admit(entry, own_profile());
    }
}

void Roster::check_ready() {
    const auto must_reply = [](const auto& one) {
        return one.second.must_reply && one.second.member.is_voting();
    };
    if (phase_ == Phase::Greeting && std::ranges::none_of(entries_, must_reply)) phase_ = Phase::Ready;
}

void Roster::admit(Entry& entry, const Profile& profile) {
    const bool is_new = profile.instance > (entry.profile ? entry.profile->instance : entry.ended_instance);
    // A host's tokens exceed its own floor, and later epochs must exceed those.
    if (is_new || phase_ == Phase::Greeting) promised_ = std::max(promised_, profile.promised);
    has_existed_ = has_existed_ || profile.has_existed;
    if (is_new) {
        dismiss(entry);
        entry.profile = profile;
        port_.add_peer(entry.member.unique_address());
        events_.push_back({id_of(entry.member.unique_address()), Admitted{}});
    } else if (!entry.profile || entry.takes_part() || entry.profile->instance != profile.instance) {
        return;
    }
    entry.profile->is_early = profile.is_early;
    entry.profile->traits = profile.traits;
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
    entry.channel = {};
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
    entry->differs = !matches(theirs) || conflict_with(theirs);
    if (matches(theirs)) {
        if (!entry->differs) admit(*entry, theirs);
    } else if (!theirs.is_early && gives_way_to(*entry)) {
        refuse(from, theirs);
        return {.has_replied = true};
    }
    return {true, own_profile()};
}

void Roster::on_greeted(const UniqueAddress& by, const Greeted& outcome, Instant now) {
    Entry* const entry = find(by);
    if (!entry || has_ended()) return;
    const auto greeted_instance = std::exchange(entry->greeted_instance, std::nullopt);
    // While two incarnations are members, the reply may be the other one's.
    const auto has_address = [&](const auto& one) { return one.second.member.address() == by.address(); };
    const bool counts = outcome.has_replied && std::ranges::count_if(entries_, has_address) == 1;
    if (entry->is_greeted_early && phase_ != Phase::Early) {
        entry->greet_at = now;
        if (counts && outcome.profile && matches(*outcome.profile)) admit(*entry, *outcome.profile);
        return;
    }
    if (!counts) {
        if (entry->must_reply) entry->greet_at = now + greet_again_after;
        if (phase_ == Phase::Early && !entry->profile) entry->greet_at = now + greet_early_again_after;
        return;
    }
    if (const auto conflict = outcome.profile ? conflict_with(*outcome.profile) : std::nullopt) {
        if (is_ready()) return;
        if (outcome.profile->is_ready || (by < self_ && now >= greeting_since_ + rival_wait))
            return refuse(by.address().to_string() + ' ' + *conflict);
        entry->greet_at = now + greet_again_after;
        return;
    }
    if (outcome.profile && matches(*outcome.profile))
        admit(*entry, *outcome.profile);
    else if (outcome.profile && !outcome.profile->is_early && phase_ == Phase::Greeting &&
             entry->member.is_voting())
        return refuse(by, *outcome.profile);
    else if (entry->profile && greeted_instance == entry->profile->instance)
        dismiss(*entry); // an instance that has appeared since the greeting stays
    entry->must_reply = false;
    check_ready();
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
    for (const std::string& encoded : entry->channel.receive(*segment, now)) {
        std::optional<Message> message = decode_message(encoded, settings_.count);
        if (!message)
            malformed();
        else
            receive(id_of(from), *std::move(message));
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
        found->second.channel.put(encode(message));
}

bool Roster::has_room(NodeId to) const {
    const auto found = entries_.find(to);
    return found != entries_.end() && found->second.profile && found->second.channel.has_room();
}

void Roster::ping(NodeId to) {
    const auto found = entries_.find(to);
    if (to != self() && found != entries_.end() && found->second.channel.is_idle()) send(to, Ping{});
}

void Roster::flush(Instant now) {
    if (is_silent()) return;
    for (auto& one : entries_) {
        Entry& entry = one.second;
        const UniqueAddress& node = entry.member.unique_address();
        const bool is_stalled = entry.profile && entry.channel.flush(now, [&](Segment segment) {
            segment.from_instance = instance();
            segment.to_instance = entry.profile->instance;
            return port_.send(node, encode(segment));
        });
        if (!is_stalled && now < entry.greet_at) continue;
        entry.greet_at = Instant::max();
        if (entry.greeted_instance) continue;
        entry.greeted_instance = entry.profile ? entry.profile->instance : 0;
        entry.is_greeted_early = phase_ == Phase::Early;
        port_.greet(node, own_profile());
    }
}

Instant Roster::next_due() const {
    Instant due = Instant::max();
    if (is_silent()) return due;
    for (const auto& [id, entry] : entries_) due = std::min({due, entry.greet_at, entry.channel.next_due()});
    return due;
}

void Roster::say_goodbye() {
    if (std::exchange(phase_, Phase::Ended) == Phase::Ended) return;
    const std::string goodbye = encode(Segment{.from_instance = instance(), .is_goodbye = true});
    // A member whose reply is under way may have admitted this node already.
    for (const auto& [id, entry] : entries_)
        if (id != self() && (entry.profile || entry.must_reply || entry.greeted_instance))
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
    const Member* oldest = nullptr;
    for (const auto& [id, entry] : entries_)
        if (entry.is_host() && (!oldest || entry.member.is_older_than(*oldest))) oldest = &entry.member;
    return oldest ? id_of(oldest->unique_address()) : NodeId::None;
}

} // namespace muster::sharding

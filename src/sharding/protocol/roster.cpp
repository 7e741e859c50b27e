// SPDX-License-Identifier: Apache-2.0
#include "roster.hpp"

#include <algorithm>
#include <set>
#include <utility>

namespace muster::sharding {
namespace {

constexpr std::chrono::milliseconds greet_again_after{100};

std::string describe_layout(std::uint32_t count, ShardPlacement placement) {
    return std::to_string(count) + (placement == ShardPlacement::Sticky ? " sticky shards" : " shards");
}

} // namespace

Roster::Roster(const GroupSettings& settings, UniqueAddress self, Port& port)
    : settings_(settings), self_(std::move(self)), port_(port), promised_(settings.epoch_floor) {}

Roster::Entry* Roster::find(const UniqueAddress& node) {
    const auto found = entries_.find(id_of(node));
    return found != entries_.end() && found->second.member.unique_address() == node ? &found->second
                                                                                    : nullptr;
}

Profile Roster::own_profile() const {
    return {settings_.instance, settings_.count, settings_.placement,
            settings_.is_host,  promised_,       has_existed_};
}

bool Roster::matches(const Profile& theirs) const noexcept {
    return theirs.count == settings_.count && theirs.placement == settings_.placement;
}

bool Roster::on_members(std::span<const Member> members, Instant now) {
    std::set<NodeId> present;
    for (const Member& member : members) {
        const NodeId id = id_of(member.unique_address());
        present.insert(id);
        entries_.try_emplace(id, member).first->second.member = member;
    }
    const bool has_removals = present.size() != entries_.size();
    for (auto at = entries_.begin(); at != entries_.end();) {
        if (!present.contains(at->first)) dismiss(at->second);
        at = present.contains(at->first) ? std::next(at) : entries_.erase(at);
    }
    const Entry* const own = find(self_);
    if (phase_ == Phase::Joining && own && own->member.up_number() != Member::never_up) start_greeting(now);
    check_ready();
    return has_removals;
}

void Roster::start_greeting(Instant now) {
    phase_ = Phase::Greeting;
    for (auto& [id, entry] : entries_) {
        entry.must_reply = id != self();
        if (entry.must_reply)
            entry.greet_at = now;
        else
            admit(entry, own_profile());
    }
}

void Roster::check_ready() {
    const auto must_reply = [](const auto& one) { return one.second.must_reply; };
    if (phase_ == Phase::Greeting && std::ranges::none_of(entries_, must_reply)) phase_ = Phase::Ready;
}

void Roster::admit(Entry& entry, const Profile& profile) {
    if (phase_ == Phase::Greeting) promised_ = std::max(promised_, profile.promised);
    has_existed_ = has_existed_ || profile.has_existed;
    if (profile.instance <= (entry.profile ? entry.profile->instance : entry.ended_instance)) return;
    dismiss(entry);
    entry.profile = profile;
    ++version_;
    port_.add_peer(entry.member.unique_address());
}

void Roster::dismiss(Entry& entry) {
    if (!entry.profile) return;
    const NodeId id = id_of(entry.member.unique_address());
    entry.ended_instance = entry.profile->instance;
    entry.profile.reset();
    entry.channel = {};
    // A state or its acknowledgement still counts, but the orders of a former coordinator do not.
    std::erase_if(inbox_, [id](const Received& one) {
        return one.from == id && std::holds_alternative<Claim>(one.message);
    });
    ++version_;
    dismissed_.push_back(entry.member.unique_address());
    port_.remove_peer(id);
}

void Roster::refuse(const UniqueAddress& other, const Profile& theirs) {
    refusal_ = Error{Errc::mismatch, "shard group " + settings_.name,
                     "this node has " + describe_layout(settings_.count, settings_.placement) + ", but " +
                         other.address().to_string() + " has " +
                         describe_layout(theirs.count, theirs.placement) + "; use the same on all nodes"};
    port_.report(Incident::Mismatch, *refusal_);
    say_goodbye();
}

Greeted Roster::on_greeting(const UniqueAddress& from, const Profile& theirs) {
    // A joining node greets the others later.
    if (phase_ == Phase::Joining || phase_ == Phase::Ended) return {.has_replied = true};
    Entry* const entry = find(from);
    if (!entry) return {};
    if (matches(theirs)) {
        admit(*entry, theirs);
    } else if (phase_ == Phase::Greeting && from < self_) { // of two newcomers exactly one gives way
        refuse(from, theirs);
        return {.has_replied = true};
    }
    return {true, own_profile()};
}

bool Roster::on_greeted(const UniqueAddress& by, const Greeted& outcome, Instant now) {
    Entry* const entry = find(by);
    if (!entry || has_ended()) return false;
    const auto greeted_instance = std::exchange(entry->greeted_instance, std::nullopt);
    // While two incarnations are members, the reply may be the other one's.
    const auto has_address = [&](const auto& one) { return one.second.member.address() == by.address(); };
    if (!outcome.has_replied || std::ranges::count_if(entries_, has_address) > 1) {
        if (entry->must_reply) entry->greet_at = now + greet_again_after;
        return false;
    }
    bool is_gone = false;
    if (outcome.profile && matches(*outcome.profile)) {
        admit(*entry, *outcome.profile);
    } else if (outcome.profile && phase_ == Phase::Greeting) {
        refuse(by, *outcome.profile);
        return false;
    } else { // an instance that has appeared since the greeting stays
        is_gone = entry->profile && greeted_instance == entry->profile->instance;
    }
    if (is_gone) dismiss(*entry);
    entry->must_reply = false;
    check_ready();
    return is_gone;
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
    if (!is_current || segment->to_instance != settings_.instance) return;
    for (const std::string& encoded : entry->channel.receive(*segment, now)) {
        std::optional<Message> message = decode_message(encoded, settings_.count);
        if (!message)
            malformed();
        else if (!std::holds_alternative<Ping>(*message))
            inbox_.push_back({id_of(from), *std::move(message)});
    }
}

std::optional<Roster::Received> Roster::take_message() {
    if (!has_messages()) return std::nullopt;
    Received next = std::move(inbox_.front());
    inbox_.pop_front();
    return next;
}

void Roster::send(NodeId to, const Message& message) {
    const auto found = entries_.find(to);
    if (found == entries_.end() || !found->second.profile) return;
    if (to == self())
        inbox_.push_back({to, message});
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
    if (has_ended()) return;
    for (auto& one : entries_) {
        Entry& entry = one.second;
        const UniqueAddress& node = entry.member.unique_address();
        const bool is_stalled = entry.profile && entry.channel.flush(now, [&](Segment segment) {
            segment.from_instance = settings_.instance;
            segment.to_instance = entry.profile->instance;
            return port_.send(node, encode(segment));
        });
        if (!is_stalled && now < entry.greet_at) continue;
        entry.greet_at = Instant::max();
        if (entry.greeted_instance) continue;
        entry.greeted_instance = entry.profile ? entry.profile->instance : 0;
        port_.greet(node, own_profile());
    }
}

Instant Roster::next_due() const {
    Instant due = Instant::max();
    if (has_ended()) return due;
    for (const auto& [id, entry] : entries_) due = std::min({due, entry.greet_at, entry.channel.next_due()});
    return due;
}

void Roster::say_goodbye() {
    if (std::exchange(phase_, Phase::Ended) == Phase::Ended) return;
    const std::string goodbye = encode(Segment{.from_instance = settings_.instance, .is_goodbye = true});
    for (auto& [id, entry] : entries_) {
        // A member whose reply is under way may have admitted this node already.
        if (id != self() && (entry.profile || entry.must_reply))
            port_.send(entry.member.unique_address(), goodbye);
        dismiss(entry);
    }
    inbox_.clear();
}

NodeId Roster::oldest_host() const {
    const Member* oldest = nullptr;
    for (const auto& [id, entry] : entries_)
        if (entry.profile && entry.profile->is_host && (!oldest || entry.member.is_older_than(*oldest)))
            oldest = &entry.member;
    return oldest ? id_of(oldest->unique_address()) : NodeId::None;
}

} // namespace muster::sharding

// SPDX-License-Identifier: Apache-2.0
#include "contact.hpp"

#include <algorithm>
#include <utility>

namespace muster::ownership {
namespace {

/// Six attempts fit between the renewal of a contact and its end.
constexpr int attempts_per_contact = 10;
/// An attempt asks one more neighbour for so many that have not answered, so six attempts reach ten.
constexpr std::size_t silent_per_extra_request = 3;
/// A waiver lasts this long after the last slow grant.
constexpr Duration waiver_length = lease_length;

} // namespace

void Contact::waive_for_good(Instant now) noexcept {
    waived_at_ = std::min(waived_at_, now);
    waived_until_ = Instant::max();
}

void Contact::on_electorate(const View& view, Instant now) {
    const bool is_needed = length_ != Duration{} && view.needs_contact(view.electorate(), view.self());
    // No takeover shortens its wait for a lease from a version that needed no contact.
    if (!std::exchange(is_needed_, is_needed) && is_needed) until_ = std::max(until_, now + length_);
    last_answerer_.reset(); // it may be no neighbour, and need a connection of its own
}

void Contact::on_grant(const UniqueAddress& from, Instant asked_at, Duration length, Instant lease_until,
                       const View& view, Instant now) {
    if (asked_at > now || asked_at <= now - lease_length) return;
    if (!view.electorate()->has(from, ElectorStatus::Voting)) return;
    // A grant that was recorded in full counts for the present lease, but `from` may be gone before the next.
    const Instant limit = std::max(asked_at + length_, asked_at > waived_at_ ? lease_until : Instant::min());
    until_ = std::max(until_, std::min(asked_at + length, limit));
    if (is_answer(length)) turn_ = 0;
    if (asked_at <= answered_) return;

    answered_ = asked_at;
    retry_at_ = Instant::min();
    if (is_answer(length)) last_answerer_ = from;
    note_round_trip(now - asked_at, now);
}

/// One slow member does not count, because another one answers a later request first.
void Contact::note_round_trip(Duration round_trip, Instant now) noexcept {
    round_trip_ = round_trip;
    if (round_trip > renewal_age()) {
        waived_until_ = std::max(waived_until_, now + waiver_length);
        waived_at_ = std::min(waived_at_, now);
    } else if (now >= waived_until_) {
        waived_at_ = Instant::max();
    }
}

Instant Contact::due(Instant lease_until) const noexcept {
    if (until() >= lease_until) return Instant::max();
    const Instant due = std::max(retry_at_, until_ - length_ + renewal_age());
    return due < lease_until ? due : Instant::max();
}

void Contact::on_time(Instant lease_until, const View& view, Instant now, Outbox& out) {
    if (now < due(lease_until)) return;
    retry_at_ = now + std::max({length_ / attempts_per_contact, round_trip_, now - until_});

    // With `is_failing`, a member of 0.15.0 does not take the sender for a substitute relay.
    const Message request{.kind = Message::Kind::Renew,
                          .asked_at = now,
                          .length = length_,
                          .is_failing = true,
                          .contact = length_};
    // Any other member costs a connection, so those are asked one at a time.
    const std::size_t extra = turn_ < neighbours_.size() ? turn_ / silent_per_extra_request : 0;
    for (std::size_t count = 0; count <= extra; ++count)
        if (const UniqueAddress* const node = next_candidate(view)) out.push_back({*node, request});
}

/// The member that answered last, then the neighbours, and then all electors in turn.
const UniqueAddress* Contact::next_candidate(const View& view) {
    const std::vector<ElectorateEntry>& entries = view.electorate()->entries;
    const auto may_ask = [&view](const UniqueAddress& node) {
        return node != view.self() && view.electorate()->has(node, ElectorStatus::Voting) &&
               view.is_live(node);
    };
    if (turn_ == 0) {
        ++turn_;
        if (last_answerer_ && may_ask(*last_answerer_)) return &*last_answerer_;
    }
    const std::uint64_t offset = view.self().key().low / 2; // so that the holders ask different members
    for (std::size_t left = neighbours_.size() + entries.size(); left > 0; --left) {
        const std::uint64_t place = offset + turn_;
        const bool is_neighbour = turn_++ <= neighbours_.size();
        const UniqueAddress& node =
            is_neighbour ? neighbours_[place % neighbours_.size()] : entries[place % entries.size()].node;
        if (may_ask(node) && !(is_neighbour && node == last_answerer_)) return &node;
    }
    return nullptr;
}

} // namespace muster::ownership

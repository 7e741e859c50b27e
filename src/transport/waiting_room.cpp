// SPDX-License-Identifier: Apache-2.0
#include "waiting_room.hpp"

#include "wire/shared_payloads.hpp"
#include <algorithm>
#include <muster/wire/frame.hpp>
#include <vector>

namespace muster::transport {
namespace {

/// Only the asks of applications have a deadline.
WaitingRoom::Kind waiting_kind_of(const Tell& tell, WaitKind kind) noexcept {
    if (kind == WaitKind::Reply) return WaitingRoom::Kind::Reply;
    return tell.time ? WaitingRoom::Kind::Ask : WaitingRoom::Kind::Tell;
}

Instant start_of_ask(const Tell& ask) noexcept { return ask.time.deadline - ask.time.timeout; }

/// All paths below a paused prefix lead to one mailbox.
NamedParty waiting_party_of(const Tell& tell, const std::optional<std::string>& pause) noexcept {
    return party_named(pause ? std::string_view{*pause} : wire::handler_path_of(tell.target_path));
}

bool admits_waiting(WaitingRoom::Kind kind, const PartyHoldings<NamedParty>& held, NamedParty party,
                    std::size_t amount, std::size_t limit) noexcept {
    if (kind == WaitingRoom::Kind::Ask) limit -= limit / 4; // so that a flood of asks fails no awaited tell
    // A hung recipient may keep the whole limit for ever, so a small reserve would become the others' limit.
    return fits_or_has_share(held.of(party) + amount, held.total() + amount, limit, limit);
}

} // namespace

WaitingRoom::Calls WaitingRoom::call_to_send(const Tell& tell, WaitKind kind, WaitTicket::Done done) {
    Tell borrowed = tell;
    if (wire::referred_payload(tell).empty()) { // a small payload must not keep a large buffer
        borrowed.payload_owner = nullptr;
        borrowed.hold = {};
    }
    Calls one;
    one.emplace_back(KeptTell{borrowed}, wire::tell_frame_bytes(tell), waiting_kind_of(tell, kind),
                     std::move(done));
    return one;
}

WaitingRoom::Calls WaitingRoom::call_for_room(const Tell& refused, UniqueFunction<void()> callback) {
    Calls one;
    one.emplace_back(KeptTell{Tell{.target_path = refused.target_path}}, wire::tell_frame_bytes(refused),
                     Kind::Room, [call = std::move(callback)](TellResult) mutable { call(); });
    return one;
}

Error WaitingRoom::too_many_calls_for_room() {
    return {Errc::limit_reached, "when_room",
            "at most " + std::to_string(TellRoute::room_waiters_max) + " callbacks wait for one queue"};
}

// --- entering

bool WaitingRoom::may_wait(const Tell& tell, WaitKind kind, const std::optional<std::string>& pause) const {
    return fits(waiting_kind_of(tell, kind), tell, wire::tell_frame_bytes(tell), pause);
}

bool WaitingRoom::fits(Kind kind, const Tell& tell, std::size_t bytes,
                       const std::optional<std::string>& pause) const {
    if (kind == Kind::Reply) return true;
    if (kind == Kind::Room) return for_room_.size() + paused_for_room_.size() < TellRoute::room_waiters_max;
    // Such an ask would only time out, and in a lasting overload the link would carry nothing else.
    if (kind == Kind::Ask &&
        (pause || (!asks_.empty() && start_of_ask(tell) - asks_.begin()->first >= tell.time.timeout / 8)))
        return false;

    const NamedParty party = waiting_party_of(tell, pause);
    return admits_waiting(kind, tells_, party, 1, limits_.tells_max) &&
           (admits_waiting(kind, bytes_, party, bytes, limits_.bytes_max) ||
            (uncharged_ == 0 && bytes > bytes_.of(party)));
}

WaitingRoom::Number WaitingRoom::add(Calls& one, const std::optional<std::string>& pause) {
    const auto call = one.begin();
    if (!fits(call->kind_, call->tell(), call->bytes_, pause)) return 0;
    call->list_ = &one;
    call->number_ = ++last_number_;
    call->party_ = waiting_party_of(call->tell(), pause);
    try {
        charge(call);
        if (pause) {
            const std::string_view path = wire::handler_path_of(call->tell().target_path);
            call->pause_ = pauses_.emplace(wire::PathPattern{std::string{path}}, call);
        }
        if (call->kind_ == Kind::Room)
            move(call, pause ? paused_for_room_ : for_room_);
        else if (pause)
            move(call, paused_);
        else
            join_line(call);
    } catch (const std::bad_alloc&) {
        end(call, TellResult::Full, one);
        throw;
    }
    return call->number_;
}

void WaitingRoom::charge(Place call) {
    by_number_.emplace_hint(by_number_.end(), call->number_, call);
    if (call->kind_ == Kind::Reply || call->kind_ == Kind::Room) return;
    if (call->kind_ == Kind::Ask) asks_.emplace(start_of_ask(call->tell()), call->number_);
    tells_.add(call->party_);
    call->is_in_tells_ = true;
    if (!admits_waiting(call->kind_, bytes_, call->party_, call->bytes_, limits_.bytes_max)) {
        uncharged_ = call->number_;
        return;
    }
    bytes_.add(call->party_, call->bytes_);
    call->is_in_bytes_ = true;
}

void WaitingRoom::move(Place call, Calls& to) noexcept {
    to.splice(to.end(), *std::exchange(call->list_, &to), call);
}

// --- the lines

bool WaitingRoom::has(const Order& order, std::uint64_t key) noexcept {
    const auto first = order.lower_bound({key, 0});
    return first != order.end() && first->first.first == key;
}

void WaitingRoom::join_line(Place call) {
    Order first; // all memory first
    if (!has_line(call->flow_)) first.emplace(Order::key_type{}, call);
    lines_.emplace(Order::key_type{static_cast<std::uint64_t>(call->flow_), next_turn_}, call);
    call->turn_ = next_turn_++;
    move(call, in_line_);
    if (!first.empty()) make_first(first.extract(first.begin()), call);
}

void WaitingRoom::leave_line(Place call) noexcept {
    if (call->list_ != &in_line_) return;
    const auto next = lines_.erase(lines_.find({static_cast<std::uint64_t>(call->flow_), call->turn_}));
    Order::node_type first = firsts_.extract({call->queue_, call->turn_});
    if (first && next != lines_.end() && next->second->flow_ == call->flow_)
        make_first(std::move(first), next->second);
}

void WaitingRoom::make_first(Order::node_type node, Place call) noexcept {
    call->queue_ = queues_.queue_of(*call);
    node.key() = {call->queue_, call->turn_};
    node.mapped() = call;
    firsts_.insert(std::move(node));
}

WaitingRoom::Turn WaitingRoom::oldest_turn() const noexcept {
    return in_line_.empty() ? next_turn_ : in_line_.front().turn_;
}

bool WaitingRoom::admit() {
    bool has_admitted = false;
    std::optional<Queue> first_full; // since the last change
    for (std::size_t refusals = 0; !firsts_.empty() && refusals < refusals_max;) {
        auto first = firsts_.lower_bound({next_queue_, 0});
        if (first == firsts_.end()) first = firsts_.begin();
        const auto call = first->second;
        next_queue_ = call->queue_;
        if (first_full == next_queue_) break;

        if (queues_.queue_of(*call) != call->queue_) {
            make_first(firsts_.extract(first), call);
            first_full.reset();
        } else if (const std::optional<TellResult> result = queues_.offer(*call)) {
            settle(call, *result);
            has_admitted = true;
            first_full.reset();
        } else {
            first_full = first_full.value_or(next_queue_);
            ++next_queue_;
            ++refusals;
        }
    }
    return has_admitted;
}

void WaitingRoom::report_room(const std::function<bool(const Call&)>& has_room) {
    for (auto next = for_room_.begin(); next != for_room_.end();)
        if (const auto call = next++; has_room(*call)) end(call, TellResult::Queued, ended_);
}

// --- pauses

void WaitingRoom::resume(const wire::ChangedPatterns& changed,
                         const std::function<bool(std::string_view)>& is_paused, const Offer& enter) {
    std::vector<Place> resumed;
    changed.for_each_in(pauses_, [&](auto paused) {
        if (!is_paused(paused->first.path)) resumed.push_back(paused->second);
    });
    // Several paths may lead to one mailbox.
    std::ranges::sort(resumed, {}, [](Place call) { return call->number_; });
    for (const Place call : resumed) {
        if (call->list_ == &paused_) let_go(call, enter);
        if (call->list_ == &in_line_)
            pauses_.erase(*std::exchange(call->pause_, std::nullopt));
        else if (call->list_ != &ended_)
            end(call, TellResult::Queued, ended_);
    }
}

void WaitingRoom::send_ahead(const Offer& enter) {
    while (!paused_.empty()) let_go(paused_.begin(), enter);
}

void WaitingRoom::let_go(Place call, const Offer& enter) {
    if (const std::optional<TellResult> result = enter(*call))
        settle(call, *result);
    else
        join_line(call);
}

const Tell* WaitingRoom::longest_paused() const noexcept {
    const Calls& oldest = sent_ahead_.empty() ? paused_ : sent_ahead_;
    return oldest.empty() ? nullptr : &oldest.front().tell();
}

// --- leaving

void WaitingRoom::settle(Place call, TellResult result) noexcept {
    if (result != TellResult::Queued || !call->pause_) return end(call, result, ended_);
    leave_line(call);
    move(call, sent_ahead_);
}

void WaitingRoom::end(Place call, TellResult result, Calls& to) noexcept {
    leave_line(call);
    by_number_.erase(call->number_);
    if (call->pause_) pauses_.erase(*call->pause_);
    if (call->kind_ == Kind::Ask) asks_.erase({start_of_ask(call->tell()), call->number_});
    if (call->is_in_tells_) tells_.remove(call->party_);
    if (call->is_in_bytes_) bytes_.remove(call->party_, call->bytes_);
    if (uncharged_ == call->number_) uncharged_ = 0;
    call->result_ = result;
    if (call->list_ != &to) move(call, to);
}

WaitingRoom::Calls WaitingRoom::withdraw(Number number) noexcept {
    Calls withdrawn;
    if (const auto found = by_number_.find(number); found != by_number_.end())
        end(found->second, TellResult::Queued, found->second->list_ == &sent_ahead_ ? ended_ : withdrawn);
    return withdrawn;
}

std::size_t WaitingRoom::drop(TellResult result) noexcept {
    while (!sent_ahead_.empty()) end(sent_ahead_.begin(), TellResult::Queued, ended_);
    const std::size_t before = ended_.size();
    for (Calls* const calls : {&in_line_, &paused_})
        for (auto next = calls->begin(); next != calls->end();)
            if (const auto call = next++; call->kind_ != Kind::Reply || result != TellResult::Unreachable)
                end(call, result, ended_);
    return ended_.size() - before;
}

} // namespace muster::transport

// SPDX-License-Identifier: Apache-2.0
#include "borrower.hpp"

#include "census.hpp"
#include "entities/runtime/turns/call_chain.hpp"

namespace muster::sharding {
namespace {

constexpr std::size_t relay_letters_max = 1024;
constexpr std::size_t relay_bytes_max = std::size_t{32} << 10;
constexpr std::chrono::seconds relay_timeout{2};
constexpr std::chrono::milliseconds relay_retry_after{100};
/// Without letters, an empty Relay checks this often that the holder still has the key.
constexpr std::chrono::seconds holder_check_interval{1};
/// At this number the older half is forgotten. The holder has answered those, unless its key is very busy.
constexpr std::size_t relayed_askers_max = 16'384;

} // namespace

Cell* Borrower::find(const Handle& handle) const {
    Cell* const cell = host_.find(handle.shard, handle.key);
    if (!cell || !cell->is_borrowed()) return nullptr;
    const std::optional<Borrow>& borrow = cell->pending().borrow;
    return borrow && borrow->loan == handle.loan ? cell : nullptr;
}

void Borrower::tend(Cell& cell) {
    PendingWork& pending = cell.pending();
    if (pending.is_relaying) return;
    const Instant now = host_.loop().now();
    if (pending.not_before == Instant{}) pending.not_before = now + holder_check_interval;
    // `attempts` counts the relays that have not helped.
    if (now < pending.not_before && (pending.backlog.empty() || pending.attempts > 0))
        return cell.drive_at(pending.not_before);
    relay(cell);
}

void Borrower::relay(Cell& cell) {
    PendingWork& pending = cell.pending();
    Borrow& borrow = pending.borrow.value();
    Relay relay{borrow.loan, cell.shard(), borrow.confirmed};
    // No further letters until these are confirmed, because they are dropped if the holder has crashed.
    const std::size_t count_max = borrow.unconfirmed > 0 ? borrow.unconfirmed : relay_letters_max;
    std::size_t bytes = 0;
    for (const EntityLetter& letter : pending.backlog.exclusive()) {
        bytes += letter.payload.size() + letter.chain.size();
        if (relay.letters.size() == count_max || (!relay.letters.empty() && bytes > relay_bytes_max)) break;
        EntityLetter& relayed = relay.letters.emplace_back(letter);
        pending.pack(relayed);
        bytes += relayed.moved_from.size();
    }
    borrow.unconfirmed = std::max<std::uint64_t>(borrow.unconfirmed, relay.letters.size());
    pending.is_relaying = true;
    if (!relay.letters.empty()) host_.context().node.count("sharding.relays");
    const Handle handle{relay.shard, std::string{cell.key()}, borrow.loan};
    const auto holder = ActorAddress::parse(borrow.loan.holder);
    const std::string payload = encode_record(relay);
    host_.context().node.ask(
        holder ? *holder : ActorAddress{}, {.manifest = relay_manifest, .payload = payload_of(payload)},
        relay_timeout,
        host_.loop().asker([this, handle](const result<Answer>& answer) { on_relay_reply(handle, answer); }));
}

bool Borrower::is_member(const LoanId& loan) const {
    const auto holder = ActorAddress::parse(loan.holder);
    return holder && host_.context().node.snapshot().state->latest().has_member(
                         UniqueAddress{holder->node(), Uid{loan.uid}});
}

void Borrower::on_relay_reply(const Handle& handle, const result<Answer>& answer) {
    Cell* const cell = find(handle);
    if (!cell) return;
    const auto reply = answer ? decode_record<RelayReply>(answer->payload.text()) : answer.error();
    // Another process at the holder's address says nothing about the holder, which may be frozen.
    const bool is_holder =
        answer ? answer->from.uid().value == handle.loan.uid : answer.error() == Errc::not_found;
    if ((is_holder && !(reply && reply->is_known)) || !is_member(handle.loan)) {
        // The turn may run on until the holder's lease has expired.
        std::vector<UniqueAddress> holders;
        if (const auto holder = ActorAddress::parse(handle.loan.holder))
            holders.emplace_back(holder->node(), Uid{handle.loan.uid});
        return host_.context().takeovers->after_next(std::move(holders),
                                                     [loop = host_.loop().shared_from_this(), this, handle] {
                                                         loop->call([this, handle] { lose(handle); });
                                                     });
    }
    PendingWork& pending = cell->pending();
    Borrow& borrow = pending.borrow.value();
    pending.is_relaying = false;
    const bool is_known = reply && reply->is_known;
    if (is_known) {
        confirm(pending, borrow, reply->taken);
        borrow.held = reply->held;
    }
    const bool is_stuck = !is_known || borrow.unconfirmed > 0;
    pending.attempts = is_stuck || reply->is_returning ? 1 : 0;
    pending.not_before =
        host_.loop().now() + (is_stuck ? Duration{relay_retry_after} : holder_check_interval);
    host_.drive(*cell);
}

/// Forgets the letters that the holder has taken.
void Borrower::confirm(PendingWork& pending, Borrow& borrow, const RelayMark& taken) {
    if (taken.era != borrow.confirmed.era) return;
    for (; borrow.confirmed.count < taken.count && borrow.unconfirmed > 0 && !pending.backlog.empty();
         ++borrow.confirmed.count, --borrow.unconfirmed) {
        EntityLetter letter = pending.backlog.take(*pending.backlog.first());
        if (std::string_view chain = letter.chain; take_idempotency_key(chain).empty()) continue;
        std::vector<ReturnAddress>& askers = pending.relayed_askers;
        if (askers.size() == relayed_askers_max)
            askers.erase(askers.begin(), askers.begin() + relayed_askers_max / 2);
        askers.push_back(std::move(letter.asker));
    }
}

void Borrower::lose(const Handle& handle) {
    Cell* const cell = find(handle);
    if (!cell) return;
    const ActorContext& context = host_.context();
    const Error why{Errc::reset, {}, "the host on which its last turn ran has stopped"};
    context.report(Trouble::KeyLost, handle.key, "move", why);
    PendingWork& pending = cell->pending();
    // Nobody else tells their senders, which have asked this node and not the holder.
    for (const ReturnAddress& asker : pending.relayed_askers)
        context.responder(asker).fail(interruption_by(why));
    // They may have been handled.
    for (std::uint64_t left = pending.borrow.value().unconfirmed; left > 0 && !pending.backlog.empty();
         --left)
        context.drop(handle.key, pending.backlog.take(*pending.backlog.first()), why);
    KeyRecord record;
    record.inheritance = Inheritance{.is_lost = true, .starts_at_once = context.type.is_singleton};
    end_loan(*cell, std::move(record));
}

void Borrower::on_return(Cell* cell, const Delivery& message) {
    auto part = decode_record<ReturnPart>(message.text());
    if (!part) return message.fail(part.error());
    const auto reply = [&message](std::uint64_t received) {
        const std::string payload = encode_record(ReturnReply{.received = received, .settles_tells = true});
        message.reply(reply_manifest, payload_of(payload));
    };
    // A shard that ends for good has forgotten its loans, so the holder must report what is lost.
    if (host_.context().is_halted && (!cell || !cell->is_borrowed()))
        return message.fail({Errc::closed, {}, "its host has stopped"});
    // It is a repetition, or the shard was created anew and has run the key since.
    if (!cell || !cell->is_borrowed() || cell->pending().borrow.value().loan != part->loan)
        return reply(part->total);
    PendingWork& pending = cell->pending();
    Borrow& borrow = pending.borrow.value();
    if (part->offset == borrow.parcel.size()) borrow.parcel += part->bytes;
    reply(borrow.parcel.size());
    if (borrow.parcel.size() < part->total) return;
    auto record = decode_record<KeyRecord>(borrow.parcel);
    if (!record) return lose({cell->shard(), std::string{cell->key()}, part->loan});
    confirm(pending, borrow, record->taken);
    end_loan(*cell, *std::move(record));
}

/// The record's letters are older than those that wait here.
void Borrower::end_loan(Cell& cell, KeyRecord record) {
    record.borrow.reset();
    cell.pending().relayed_askers = {};
    for (EntityLetter& letter : cell.pending().take_record().letters)
        record.letters.push_back(std::move(letter));
    cell.restore(std::move(record));
    host_.drive(cell);
}

} // namespace muster::sharding

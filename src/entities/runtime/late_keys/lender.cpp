// SPDX-License-Identifier: Apache-2.0
#include "lender.hpp"

#include <algorithm>

namespace muster::sharding {
namespace {

constexpr std::size_t return_part_bytes = std::size_t{32} << 10;
constexpr std::size_t returns_per_shard_max = 256;
/// A Return waits in the shard's queue, however long that is. So its timeout grows.
constexpr BackOff return_timeouts{std::chrono::seconds{2}, std::chrono::seconds{64}};
constexpr std::chrono::milliseconds return_retry_after{20};

} // namespace

LoanId Lender::lend(Shard shard, std::unique_ptr<Entity> cell) {
    ActorContext& context = host_.context();
    const UniqueAddress self = context.node.snapshot().self();
    const RunningLoan name{{ActorAddress::of(self.address(), context.control_path).value().to_string(),
                            self.uid().value, context.node.next_number()},
                           shard,
                           std::string{cell->key()}};
    static_cast<Cell&>(*cell).pending().loan = name.loan.number;
    loans_.emplace(name.loan.number, Loan{name, std::move(cell)});
    context.loans.add(name);
    context.node.count("sharding.keys.lent");
    return name.loan;
}

RelayReply Lender::on_relay(Relay relay) {
    const auto found = loans_.find(relay.loan.number);
    if (found == loans_.end() || found->second.name.loan != relay.loan) return {};
    Loan& loan = found->second;
    if (!loan.cell) return {.is_known = true, .is_returning = true, .taken = loan.taken};
    Cell& cell = static_cast<Cell&>(*loan.cell);
    if (relay.first.era > loan.taken.era) loan.taken = {relay.first.era, 0};
    // Each letter is taken once and in order, whichever owner repeats it.
    std::uint64_t position = relay.first.count;
    for (EntityLetter& letter : relay.letters) {
        if (relay.first.era != loan.taken.era || position++ != loan.taken.count) continue;
        if (host_.memory().is_full()) break;
        ++loan.taken.count;
        cell.take_relayed(std::move(letter));
    }
    const RelayReply reply{.is_known = true, .taken = loan.taken, .held = cell.pending().backlog.size()};
    host_.drive(cell);
    return reply;
}

void Lender::give_back(Cell& cell) {
    Loan& loan = loans_.at(cell.pending().loan);
    KeyRecord record = cell.pending().take_record();
    record.taken = loan.taken;
    loan.parcel = encode_record(record);
    loan.is_unsaved = record.is_unsaved();
    loan.has_tells = std::ranges::any_of(record.letters, &EntityLetter::is_tell);
    if (loan.has_tells) loan.unsettled_tells = count_unsettled_tells(record.letters.front());
    loan.cell.reset();
    host_.context().loans.note_returning(loan.name.loan.number);
    host_.context().node.count("sharding.keys.returned");
    const Shard shard = loan.name.shard;
    returns_.try_emplace(shard, *this, shard).first->second.waiting.push_back(loan.name.loan.number);
    send_returns(shard);
}

/// A Return is an ask to the key, so it finds the shard wherever that is, and is repeated until it is
/// answered.
void Lender::send_returns(Shard shard) {
    PendingReturns& returns = returns_.at(shard);
    for (; !returns.retry.is_set() && !returns.waiting.empty() && returns.under_way < returns_per_shard_max;
         returns.waiting.pop_front()) {
        const std::uint64_t number = returns.waiting.front();
        const Loan& loan = loans_.at(number);
        const std::string part =
            encode_record(ReturnPart{loan.name.loan, loan.received, loan.parcel.size(),
                                     loan.parcel.substr(loan.received, return_part_bytes)});
        ++returns.under_way;
        host_.context().group->router().ask(
            shard, loan.name.key, {.manifest = return_manifest, .payload = payload_of(part)},
            return_timeouts.after(loan.timeouts),
            host_.loop().asker([this, shard, number](const result<Answer>& answer) {
                on_return_reply(shard, number, answer);
            }),
            Router::Urgency::Urgent);
    }
    if (returns.waiting.empty() && returns.under_way == 0) returns_.erase(shard);
}

void Lender::on_return_reply(Shard shard, std::uint64_t number, const result<Answer>& answer) {
    const auto found = loans_.find(number);
    if (found == loans_.end()) return;
    PendingReturns& returns = returns_.at(shard);
    --returns.under_way;
    const auto reply = answer ? decode_record<ReturnReply>(answer->payload.text()) : answer.error();
    if (reply && reply->received >= found->second.parcel.size()) {
        if (const Loan& loan = found->second; loan.unsettled_tells > 0 && !reply->settles_tells)
            host_.context().report_uncommitted_tells(
                loan.name.key, loan.unsettled_tells,
                {Errc::timed_out,
                 {},
                 "their shard has moved to a host of 0.15.0, which cannot find the outcome of their commit"});
        loans_.erase(found);
        host_.context().loans.note_returned();
    } else {
        if (reply) found->second.received = reply->received;
        if (!reply && reply.error() == Errc::timed_out) ++found->second.timeouts;
        if (!reply) host_.loop().set(returns.retry, host_.loop().now() + return_retry_after);
        returns.waiting.push_back(number);
    }
    send_returns(shard);
}

void Lender::drop_all(const Error& why) {
    ActorContext& context = host_.context();
    host_.turns().abandon([](const TurnOwner& key) { return key.is_lent(); }, why);
    returns_.clear();
    for (auto& [number, loan] : std::exchange(loans_, {})) {
        context.report(Trouble::KeyLost, loan.name.key, "move", why);
        if (loan.cell ? static_cast<Cell&>(*loan.cell).has_unsaved_state() : loan.is_unsaved)
            context.note_unsaved(why);
        if (loan.has_tells) context.note_lost_tell(why);
        if (loan.cell) {
            static_cast<Cell&>(*loan.cell).pending().drop_all(why);
            context.loans.note_returning(number);
        }
        context.loans.note_returned();
    }
}

} // namespace muster::sharding

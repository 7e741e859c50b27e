// SPDX-License-Identifier: Apache-2.0
#include "asks.hpp"

#include "ask_on_loop.hpp"
#include "base/actor_access.hpp"
#include "base/ask_verdict.hpp"
#include "net/application_calls.hpp"
#include "node/messaging/common/via_path.hpp"
#include "wire/report_paths.hpp"
#include <algorithm>
#include <limits>
#include <string>

namespace muster {
namespace {

/// The lower bits of a number say where its slot is, and whether the ask is local.
constexpr unsigned slot_bits = 18;
/// Of the random beginning; a shorter text is written and read faster, at both ends.
constexpr unsigned random_bits = 24;
constexpr std::uint64_t slot_mask = Asks::local_bit - 1;
static_assert(2 * Asks::local_bit == 1U << slot_bits);

// Neither says that the process has ended: a removed node may be frozen or cut off, and may rejoin.
constexpr Asks::Cause target_gone{
    Errc::reset, "the target node has stopped or was removed from the cluster; the ask may have run"};
constexpr Asks::Cause target_replaced{Errc::reset,
                                      "a new incarnation has replaced the target node; the ask may have run"};

Error error_of_ask(const ActorAddress& to, Asks::Cause cause) {
    return {cause.code, to.to_string(), cause.advice, {}};
}

result<Answer> read(const ActorAddress& to, const ReceivedTell& tell) {
    if (tell.manifest != ask_failed_manifest)
        return Answer{std::string{tell.manifest}, tell.retain(),
                      tell.from ? *tell.from : UniqueAddress{to.node(), Uid{}}, relay_of(tell)};

    const std::optional<Uid> named = to.uid();
    if (named && tell.from && *named != tell.from->uid() && tell.from->address() == to.node())
        return error_of_ask(to, target_replaced);
    return read_ask_failure(Slice{tell.payload}.text(), to.to_string());
}

/// Replaces the verdict, and keeps the cause before it and the diagnosis behind it.
Error as_withdrawn(Error why) {
    if (says_not_run(why.advice)) return why;
    const std::size_t begin = std::min(why.advice.find("the ask may have run"), why.advice.size());
    why.advice.replace(begin, why.advice.find_first_of(";:", begin) - begin,
                       "it was not sent, so the ask has not run");
    return why;
}

void confirm(const Asks::Receipt& receipt) noexcept {
    if (!receipt.last_replied) return;
    std::uint64_t last = receipt.last_replied->load(std::memory_order_relaxed);
    while (last < receipt.sequence &&
           !receipt.last_replied->compare_exchange_weak(last, receipt.sequence, std::memory_order_relaxed)) {
    }
}

} // namespace

Error this_node_stopped(const ActorAddress& asked) {
    return {Errc::closed, asked.to_string(), "this node has stopped", {}};
}

Asks::Asks(Metrics& metrics, std::uint64_t first, std::size_t max, FailureObserver observer,
           std::shared_ptr<AskDiagnosis> diagnosis)
    : asked_(metrics.counter("node.asks")), timed_out_(metrics.counter("node.asks.timed_out")),
      refused_(metrics.counter("node.asks.refused")),
      unexpected_(metrics.counter("node.asks.answers.unexpected")), observer_(std::move(observer)),
      diagnosis_(std::move(diagnosis)), max_(std::min(max, asks_max)),
      sequence_(first >> (64 - random_bits)) {}

/// Whether the one who was asked says it.
bool Asks::is_for(const Slot& slot, const ReceivedTell& tell) noexcept {
    const Question& question = *slot.question;
    if (!tell.from) return true;
    if (question.uid && *question.uid != tell.from->uid()) return false;
    const detail::ActorNode* const asked = detail::ActorAccess::node(slot.to);
    if (asked && asked == detail::ActorAccess::node(at_replier_) && replier_ == *tell.from) return true;
    if (tell.from->address() != slot.to.node()) return false;
    replier_ = *tell.from;
    at_replier_ = slot.to;
    return true;
}

Asks::Slot* Asks::find(std::uint64_t number) noexcept {
    const std::uint64_t place = number & slot_mask;
    if (number == 0 || place >= slots_.size() || slots_[place].number != number) return nullptr;
    return &slots_[place];
}

bool Asks::has_room_for(const ActorAddress& to) {
    const std::size_t pending = slots_.size() - free_.size();
    if (pending < max_) [[likely]]
        return true;
    if (!by_node_) {
        PartyHoldings<const detail::ActorNode*> counted;
        for (const Slot& slot : slots_)
            if (slot.question) counted.add(detail::ActorAccess::node(slot.to));
        by_node_ = std::move(counted);
    }
    return fits_or_has_share(by_node_->of(detail::ActorAccess::node(to)) + 1, pending + 1, max_, max_);
}

/// Frees the places of asks that their callers have cancelled, until there is room. It looks in a few places
/// only, so that a refusal costs a constant time.
bool Asks::reclaim_cancelled(const ActorAddress& to, std::vector<Question>& cancelled) {
    constexpr std::size_t looks = 64;
    for (std::size_t i = 0; i < std::min(looks, slots_.size()); ++i) {
        looked_at_ = (looked_at_ + 1) % slots_.size();
        Slot& slot = slots_[looked_at_];
        if (!slot.question || !slot.question->asker->is_over()) continue;
        cancelled.push_back(release(slot));
        if (has_room_for(to)) return true;
    }
    return false;
}

Asks::Slot& Asks::free_slot() {
    if (!free_.empty()) {
        Slot& slot = slots_[free_.back()];
        free_.pop_back();
        return slot;
    }
    Slot& slot = slots_.emplace_back();
    free_.reserve(slots_.capacity()); // release() must not fail
    return slot;
}

std::optional<Asks::Added> Asks::add(const ActorAddress& to, std::optional<Uid> uid, Instant deadline,
                                     Asker& asker, Kind kind, bool is_local, Receipt receipt) {
    std::vector<Question> cancelled; // destroyed without the lock
    const std::scoped_lock lock{mutex_};
    if (closed_ || (!has_room_for(to) && !reclaim_cancelled(to, cancelled))) {
        refused_.add();
        return std::nullopt;
    }
    if (by_node_) [[unlikely]]
        by_node_->add(detail::ActorAccess::node(to));
    Slot* const slot = &free_slot();
    const auto place = static_cast<std::uint64_t>(slot - slots_.data()) | (is_local ? local_bit : 0);
    std::uint64_t number = 0;
    while (number == 0) number = (sequence_++ << slot_bits | place) % number_limit;
    if (slot->to != to) slot->to = to;
    slot->question.emplace(ActorAddress{}, deadline, uid, std::move(asker), kind);
    slot->number = number;
    if (receipt.last_replied || slot->receipt.last_replied) slot->receipt = std::move(receipt);
    if (deadline < slot->due) list(*slot, deadline);
    if (is_local)
        ++uncounted_;
    else if (!is_report_path(to.path()))
        asked_.add();
    bool is_next = deadline < armed_;
    if (is_next) armed_ = deadline;
    if (fails_fast(kind)) {
        ++waiting_fail_fast_;
        if (kind == Kind::FailIfSuspected && awaited_.add(to.node())) is_next = true;
    }
    return Added{number, is_next};
}

void Asks::list(Slot& slot, Instant when) {
    if (due_.size() >= 2 * slots_.size() + 64) { // most entries were replaced
        due_.clear();
        for (std::size_t place = 0; place < slots_.size(); ++place)
            if (slots_[place].due != Instant::max()) due_.push_back({slots_[place].due, place});
        std::make_heap(due_.begin(), due_.end());
    }
    due_.push_back({when, static_cast<std::size_t>(&slot - slots_.data())});
    std::push_heap(due_.begin(), due_.end());
    slot.due = when;
}

Asks::Question Asks::release(Slot& slot, bool needs_target) noexcept {
    free_.push_back(static_cast<std::uint32_t>(&slot - slots_.data()));
    if (by_node_) [[unlikely]] {
        by_node_->remove(detail::ActorAccess::node(slot.to));
        if (by_node_->total() <= max_ / 2) by_node_.reset();
    }
    slot.number = 0;
    Question ended = *std::move(slot.question);
    slot.question.reset();
    if (fails_fast(ended.kind)) {
        --waiting_fail_fast_;
        if (ended.kind == Kind::FailIfSuspected) awaited_.remove(slot.to.node());
    }
    if (needs_target) ended.to = std::exchange(slot.to, {});
    return ended;
}

std::pair<Asks::Asker, Instant> Asks::withdraw(std::uint64_t number) {
    const std::scoped_lock lock{mutex_};
    Slot* const slot = find(number);
    if (!slot) return {};
    Question ended = release(*slot, false);
    return {std::move(ended.asker), ended.deadline};
}

void Asks::set_ticket(std::uint64_t number, const WaitTicket& ticket) {
    {
        const std::scoped_lock lock{mutex_};
        if (const Slot* const slot = find(number); slot && !slot->question->asker->is_over())
            return slot->question->asker->on_give_up([ticket](Asker::element_type& asker, Error why) {
                asker.complete(ticket.withdraw() ? as_withdrawn(std::move(why)) : std::move(why));
            });
    }
    static_cast<void>(ticket.withdraw());
}

bool Asks::is_pending(std::uint64_t number) {
    const std::scoped_lock lock{mutex_};
    const Slot* const slot = find(number);
    return slot != nullptr && !slot->question->asker->is_over();
}

void Asks::fail(std::uint64_t number, Error why) {
    std::optional<Question> ended;
    {
        const std::scoped_lock lock{mutex_};
        if (Slot* const slot = find(number)) ended = release(*slot);
    }
    if (ended) complete(*ended, std::move(why));
}

void Asks::count_local() {
    const std::scoped_lock lock{mutex_};
    asked_.add(std::exchange(uncounted_, 0));
}

void Asks::answer(std::uint64_t number, const ReceivedTell& tell, From from,
                  const std::function<bool()>& is_member) {
    if (diagnosis_ && tell.from) diagnosis_->on_reached_by(tell.from->address());
    const bool has_failed = tell.manifest == ask_failed_manifest;
    std::optional<Question> ended;
    {
        const std::scoped_lock lock{mutex_};
        Slot* const slot = find(number);
        if (slot && (from == From::AnyNode || is_for(*slot, tell) ||
                     (slot->question->kind == Kind::Movable && is_member && is_member()))) {
            if (!has_failed) confirm(slot->receipt);
            ended = release(*slot, !tell.from || has_failed);
        }
    }
    if (!ended || ended->asker->is_over()) return unexpected_.add();
    net::note_application_call();
    if (AskOnLoop* const awaited = tell.from && !has_failed ? AskOnLoop::of(*ended->asker) : nullptr)
        if (awaited->try_resume({tell.manifest, tell.payload, tell.from, relay_of(tell)})) return;
    const auto outcome = [&] { // a function, so that the Answer is not moved once more
        result<Answer> reply = read(ended->to, tell);
        if (!reply) [[unlikely]] {
            observe(*ended, reply.error());
            reply = result<Answer>{with_verdict(reply.error())};
        }
        return reply;
    };
    ended->asker->complete_at_once(outcome());
}

template <class Predicate>
void Asks::fail_where(Cause cause, const Predicate& fails) {
    {
        const std::scoped_lock lock{mutex_};
        for (Slot& slot : slots_)
            if (slot.question && fails(slot.to.node(), *slot.question))
                unreported_.push_back({release(slot), cause});
    }
    report_failures(failures_per_call_max);
}

void Asks::end_of(const UniqueAddress& node, bool has_successor, End end) {
    fail_where(target_gone, [&](const Address& asked, Question& question) {
        if (asked != node.address()) return false;
        if (question.uid ? *question.uid != node.uid() : has_successor) return false;
        if (question.kind == Kind::Movable && end == End::Left) question.has_outlasted_leave = true;
        return !question.has_outlasted_leave || end == End::Failed;
    });
}

void Asks::fail_fast(const std::function<bool(const Address&)>& is_lost, Cause cause, Kind from) {
    fail_where(cause, [&is_lost, from](const Address& asked, const Question& question) {
        return question.kind >= from && is_lost(asked);
    });
}

void Asks::end_of_session(const UniqueAddress& peer) {
    fail_where({Errc::reset, "the session with that node has ended; the ask may have run"},
               [&peer](const Address& asked, const Question& question) {
                   return is_of_application(question.kind) && asked == peer.address() &&
                          question.uid.value_or(peer.uid()) == peer.uid();
               });
}

void Asks::fail_dropped(const Address& node, std::span<const std::uint64_t> numbers, Cause cause) {
    {
        const std::scoped_lock lock{mutex_};
        for (const std::uint64_t number : numbers) {
            Slot* const slot = find(number);
            if (slot && is_of_application(slot->question->kind) && slot->to.node() == node)
                unreported_.push_back({release(*slot), cause});
        }
    }
    report_failures(failures_per_call_max);
}

void Asks::report_failures(std::size_t count_max) {
    std::vector<Failed> ended;
    {
        const std::scoped_lock lock{mutex_};
        for (; !unreported_.empty() && ended.size() < count_max; unreported_.pop_front())
            ended.push_back(std::move(unreported_.front()));
    }
    for (const auto& [question, cause] : ended) {
        net::note_application_call();
        complete(question, error_of_ask(question.to, cause));
    }
}

void Asks::observe(const Question& question, const Error& why) const {
    if (observer_ && is_of_application(question.kind) && !question.asker->is_over())
        observer_(question.to, why);
}

void Asks::complete(const Question& question, Error why) const {
    if (diagnosis_) diagnosis_->explain(question.to.node(), why);
    observe(question, why);
    question.asker->give_up(with_verdict(std::move(why)));
}

bool Asks::has_unreported_failures() const {
    const std::scoped_lock lock{mutex_};
    return !unreported_.empty();
}

std::optional<Instant> Asks::expire(Instant now) {
    report_failures(failures_per_call_max);
    std::vector<Question> ended;
    std::vector<Address> awaited;
    std::optional<Instant> next;
    {
        const std::scoped_lock lock{mutex_};
        while (!due_.empty() && ended.size() < failures_per_call_max) {
            const Instant when = due_.front().when;
            Slot& slot = slots_[due_.front().place];
            const bool is_deadline = slot.question && slot.question->deadline == when;
            if (is_deadline && when > now) break;
            if (is_deadline) ended.push_back(release(slot));
            std::pop_heap(due_.begin(), due_.end());
            due_.pop_back();
            if (slot.due != when) continue;
            slot.due = Instant::max();
            if (slot.question) list(slot, slot.question->deadline);
        }
        if (!due_.empty()) next = std::max(due_.front().when, now);
        awaited = awaited_.tick(now);
        if (awaited_.next_tick() < next.value_or(Instant::max())) next = awaited_.next_tick();
        if (!unreported_.empty()) next = now;
        armed_ = next.value_or(Instant::max());
    }
    if (!awaited.empty() && on_awaited_) on_awaited_(std::move(awaited));
    for (const Question& question : ended) {
        if (!question.asker->is_over() && !is_report_path(question.to.path())) timed_out_.add();
        net::note_application_call();
        complete(question, Error{Errc::timed_out,
                                 question.to.to_string(),
                                 "no reply arrived before the timeout; the ask may have run",
                                 {}});
    }
    return next;
}

void Asks::close() {
    std::vector<Question> ended;
    {
        const std::scoped_lock lock{mutex_};
        closed_ = true;
        for (Slot& slot : slots_)
            if (slot.question) ended.push_back(release(slot));
        due_.clear();
    }
    report_failures(std::numeric_limits<std::size_t>::max());
    for (const Question& question : ended)
        question.asker->give_up(
            error_of_ask(question.to, {Errc::closed, "this node has stopped; the ask may have run"}));
}

bool Asks::is_closed() const {
    const std::scoped_lock lock{mutex_};
    return closed_;
}

bool Asks::has_fail_fast() const {
    const std::scoped_lock lock{mutex_};
    return waiting_fail_fast_ != 0;
}

std::size_t Asks::waiting() const {
    const std::scoped_lock lock{mutex_};
    return slots_.size() - free_.size();
}

} // namespace muster

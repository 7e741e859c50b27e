// SPDX-License-Identifier: Apache-2.0
#include "paused_recipients.hpp"

#include "base/first_attempt.hpp"

namespace muster::transport {

/// What the calls for each paused recipient hold. They may outlive the queues.
struct PausedRecipients::Shares {
    bool try_add(NamedParty recipient, std::size_t size, const Outbox::Limits& limits) {
        const auto admits = [recipient](const auto& held, std::size_t amount, std::size_t limit) {
            return fits_or_has_share(held.of(recipient) + amount, held.total() + amount, limit,
                                     reserve_beside(limit));
        };
        const std::scoped_lock lock{mutex};
        // As in the lane, one tell may be larger than the limit.
        if (!admits(tells, 1, limits.waiting_max) ||
            (bytes.total() != 0 && !admits(bytes, size, limits.waiting_bytes_max)))
            return false;
        tells.add(recipient);
        bytes.add(recipient, size);
        return true;
    }
    void remove(NamedParty recipient, std::size_t size) noexcept {
        const std::scoped_lock lock{mutex};
        tells.remove(recipient);
        bytes.remove(recipient, size);
    }

    std::mutex mutex;
    PartyHoldings<NamedParty> tells;
    PartyHoldings<NamedParty> bytes;
};

/// It completes once it has its result and is released, in either order. The node's loop.
class PausedRecipients::Call {
public:
    Call(std::shared_ptr<Shares> shares, NamedParty recipient, std::size_t bytes, Outbox::Done done) noexcept
        : shares_(std::move(shares)), recipient_(recipient), bytes_(bytes), done_(std::move(done)) {}

    void set_result(TellResult result) {
        result_ = result;
        if (is_released_) complete();
    }
    void release() {
        is_released_ = true;
        if (result_) complete();
    }

private:
    void complete() {
        shares_->remove(recipient_, bytes_);
        std::exchange(done_, {})(*result_);
    }

    const std::shared_ptr<Shares> shares_;
    const NamedParty recipient_;
    const std::size_t bytes_;
    Outbox::Done done_;
    std::optional<TellResult> result_;
    bool is_released_ = false;
};

PausedRecipients::PausedRecipients(LaneQueue& lane, Lifeline& lifeline)
    : lane_(lane), lifeline_(lifeline), shares_(std::make_shared<Shares>()) {}

const wire::PathPattern* PausedRecipients::pause_of(std::string_view target) const noexcept {
    const auto* const rule = wire::match_pattern(rules_, target);
    return rule != nullptr && rule->second ? &rule->first : nullptr;
}

bool PausedRecipients::contains(std::string_view target) const {
    if (!filter_.may_match(target)) return false;
    const std::scoped_lock lock{mutex_};
    return pause_of(target) != nullptr;
}

bool PausedRecipients::refuses(std::string_view target) {
    if (!filter_.may_match(target)) return false;
    const std::scoped_lock lock{mutex_};
    const wire::PathPattern* const pause = pause_of(target);
    if (pause != nullptr && !FirstAttempt::is_running()) count_refusal(pause->path);
    return pause != nullptr;
}

PausedRecipients::Refusals PausedRecipients::take_refusals() {
    const std::scoped_lock lock{mutex_};
    return std::exchange(refusals_, {});
}

std::optional<std::string> PausedRecipients::longest_awaited() const {
    const std::scoped_lock lock{mutex_};
    const Calls& oldest = sent_.empty() ? unsent_ : sent_;
    const wire::PathPattern* const pause =
        oldest.empty() ? nullptr : pause_of(oldest.begin()->second.tell.view().target_path);
    return pause != nullptr ? std::optional{pause->path} : std::nullopt;
}

void PausedRecipients::count_refusal(std::string_view path) {
    if (const auto known = refusals_.find(path); known != refusals_.end())
        ++known->second;
    else
        ++refusals_[std::string{refusals_.size() < refused_paths_max ? path : "other paths"}];
    lifeline_.use([](net::Runtime&, Counters& counters) { counters.tells_refused_full.add(); });
}

void PausedRecipients::tell_when_room(const Tell& tell, Outbox::Done done) {
    if (!contains(tell.target_path) || !wire::tell_is_sendable(tell, lane_.large().tell_bytes_max()))
        return lane_.tell_when_room(tell, std::move(done), wait_limit_of(tell));
    Calls one; // the payload is copied without the lock
    Waiting& waiting = one.try_emplace(0, KeptTell{tell}, nullptr).first->second;

    const std::scoped_lock lock{mutex_};
    const wire::PathPattern* const pause = pause_of(tell.target_path);
    if (pause == nullptr)
        return lane_.tell_when_room(waiting.tell.view(), std::move(done), wait_limit_of(tell));
    const NamedParty recipient = party_named(pause->path);
    const std::size_t bytes = wire::tell_frame_bytes(tell);
    if (!shares_->try_add(recipient, bytes, lane_.outbox().limits())) {
        count_refusal(pause->path);
        return lifeline_.post_callback([refuse = std::move(done)]() mutable { refuse(TellResult::Full); });
    }
    waiting.call = std::make_shared<Call>(shares_, recipient, bytes, std::move(done));
    Calls::node_type call = one.extract(one.begin());
    call.key() = tickets_.add(tell.target_path);
    unsent_.insert(unsent_.end(), std::move(call));
}

result<void> PausedRecipients::when_room(RoomWaiter waiter) {
    const std::scoped_lock lock{mutex_};
    if (pause_of(waiter.recipient) == nullptr) return lane_.when_room(std::move(waiter));
    if (room_waiters_.size() >= TellRoute::room_waiters_max)
        return too_many_room_waiters(TellRoute::room_waiters_max);
    room_waiters_.emplace(tickets_.add(waiter.recipient), std::move(waiter.callback));
    return {};
}

void PausedRecipients::send(const Waiting& waiting) {
    lane_.tell_when_room(
        waiting.tell.view(), [call = waiting.call](TellResult told) { call->set_result(told); },
        WaitLimit::Ignored);
}

void PausedRecipients::release(const Waiting& waiting) {
    lifeline_.post_callback([call = waiting.call] { call->release(); });
}

bool PausedRecipients::update_rules(const wire::PauseRules& rules, const wire::ChangedPatterns& changed) {
    Calls resumed; // destroyed without the lock
    const std::scoped_lock lock{mutex_};
    std::size_t ended = 0;
    wire::copy_changed_rules(rules, changed, rules_,
                             [&](const wire::PathPattern& pattern, std::optional<bool> pauses) {
                                 if (pauses.value_or(false))
                                     filter_.add(pattern);
                                 else
                                     ++ended;
                             });

    const std::vector<Ticket> tickets =
        tickets_.take_resumed(changed, [this](std::string_view path) { return pause_of(path) != nullptr; });
    for (const Ticket ticket : tickets)
        for (Calls* const calls : {&sent_, &unsent_}) {
            Calls::node_type call = calls->extract(ticket);
            if (!call) continue;
            const Waiting& waiting = resumed.insert(resumed.end(), std::move(call))->second;
            release(waiting);
            if (calls == &unsent_) send(waiting);
        }
    filter_.remove(ended, rules_);

    for (const Ticket ticket : tickets)
        if (auto waiter = room_waiters_.extract(ticket)) lifeline_.post_callback(std::move(waiter.mapped()));
    return !rules_.empty();
}

void PausedRecipients::send_waiting() {
    const std::scoped_lock lock{mutex_};
    for (; !unsent_.empty(); sent_.insert(sent_.end(), unsent_.extract(unsent_.begin())))
        send(unsent_.begin()->second);
}

std::size_t PausedRecipients::drop_waiting(TellResult result) {
    Calls dropped; // destroyed without the lock
    const std::scoped_lock lock{mutex_};
    const std::size_t unsent = unsent_.size();
    for (const auto& [ticket, waiting] : unsent_)
        lifeline_.post_callback([call = waiting.call, result] { call->set_result(result); });
    dropped.merge(sent_);
    dropped.merge(unsent_);
    tickets_.drop_if([&](Ticket ticket) { return dropped.contains(ticket); });
    for (const auto& [ticket, waiting] : dropped) release(waiting);
    return unsent;
}

} // namespace muster::transport

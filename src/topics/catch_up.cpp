// SPDX-License-Identifier: Apache-2.0
#include "catch_up.hpp"

#include "paths.hpp"
#include "unreachable.hpp"
#include <algorithm>
#include <utility>

namespace muster::topics {
namespace {

constexpr std::string_view catch_up_dropped_counter = "sharding.topics.dropped.catch_up";
/// The member that admitted this node may not have known all others yet. A member that appears still later
/// gets the old messages only if it was Up before this node.
constexpr std::chrono::seconds late_member_delay_max{2};

} // namespace

CatchUp::Outcome CatchUp::keep(std::string_view topic, const Tell& message,
                               const std::shared_ptr<Publication>& publication, Instant now) {
    Outcome outcome;
    std::size_t known = 0; // awaited members that are known to subscribe
    if (const auto nodes = directory_.subscribers(topic))
        for (const UniqueAddress& node : *nodes) {
            if (awaited_.contains(node))
                ++known;
            else
                outcome.direct.push_back(node);
        }

    const TopicKey key = key_of(topic);
    if (!has_share(bytes_.of(key), bytes_.total(), bytes_max)) {
        if (awaits_only_promotion()) {
            finish({});
            return outcome;
        }
        const bool is_refused = !publication || !has_share(bytes_.of(key), bytes_.total(), 2 * bytes_max);
        // A silent member may not subscribe at all, so only the counter tells of what it may miss.
        const bool is_silent = is_stalled(now);
        if (is_refused || is_silent) {
            services_.count(catch_up_dropped_counter);
            if (!std::exchange(has_overflowed_, true))
                services_.log(LogLevel::Warning, "sharding.topics.catch_up_full",
                              {{"topic", std::string{topic}}});
            outcome.awaited.dropped = is_silent ? known : std::max<std::size_t>(known, 1);
            return outcome;
        }
        publication->add_parts(1);
        waiting_.push_back(publication);
    }
    kept_.push_back(KeptMessage::of(topic, message));
    bytes_.add(key, kept_.back().bytes);
    outcome.awaited.queued = known;
    return outcome;
}

void CatchUp::on_member(const UniqueAddress& member, const DaemonSnapshot& state, Instant now) {
    if (is_over_) return;
    const Member* const self = state.state->latest().find(state.self());
    const bool is_member = self != nullptr;
    // A node that ends withdraws all members, although they still have their subscriptions.
    if (deadline_ && (!is_member || (state.shutdown_reason && awaited_.contains(member) &&
                                     !state.state->latest().has_member(member))))
        return stop();
    if (!is_member) return;

    const bool is_joiner =
        self->status() == MemberStatus::Joining || self->status() == MemberStatus::WeaklyUp;
    // The catch-up may end before the events of the other members in this state arrive.
    if (!deadline_ || is_joiner != is_joiner_) {
        deadline_ = deadline_.value_or(now + duration_max);
        is_joiner_ = is_joiner;
        for (const Member& found : state.members()) await_if_earlier(found, *self, now);
    } else if (const Member* const found = state.state->latest().find(member)) {
        await_if_earlier(*found, *self, now);
    }
}

void CatchUp::await_if_earlier(const Member& member, const Member& self, Instant now) {
    const UniqueAddress& node = member.unique_address();
    if (!seen_.insert(node).second) return;
    const Instant joined = *deadline_ - duration_max;
    const bool was_up_before =
        member.up_number() != Member::never_up && member.up_number() <= self.up_number();
    if (now - joined > late_member_delay_max && !was_up_before) return;
    directory_.await_member(node);
    if (directory_.is_awaited(node)) awaited_.insert(node);
}

void CatchUp::on_progress(const UniqueAddress& member) {
    if (!awaits_members()) return;
    if (!directory_.is_awaited(member) && awaited_.erase(member) != 0) replay_to(member);
    if (!awaited_.empty()) return;
    is_joiner_ ? release_waiting({}) : finish({});
}

void CatchUp::on_tick(Instant now) {
    if (is_over_) return;
    if (!deadline_ || now < *deadline_) {
        if (is_stalled(now)) release_waiting({});
        return;
    }
    report_loss();
    for (const UniqueAddress& member : awaited_) replay_to(member);
    finish({});
}

void CatchUp::stop() {
    if (is_over_) return;
    report_loss();
    finish(topics_stopped());
}

bool CatchUp::owes_messages() const {
    if (kept_.empty()) return false;
    const DaemonSnapshot state = services_.snapshot();
    // The events of the join may still be on their way, and only they say whom to await.
    if (!deadline_) return state.state->latest().has_member(state.self());
    return std::ranges::any_of(awaited_, [&](const UniqueAddress& member) {
        return !is_unreachable(services_, *state.state, member);
    });
}

bool CatchUp::is_stalled(Instant now) const {
    if (!deadline_) return now - started_ >= silence_max;
    const DaemonSnapshot state = services_.snapshot();
    return std::ranges::all_of(awaited_, [&](const UniqueAddress& member) {
        const std::optional<Instant> since = directory_.silent_since(member);
        return is_unreachable(services_, *state.state, member) || (since && now - *since >= silence_max);
    });
}

void CatchUp::replay_to(const UniqueAddress& member) {
    if (directory_.topics_of(member).empty()) return;
    std::vector<KeptMessage> messages;
    for (const KeptMessage& message : kept_)
        if (directory_.is_subscriber(member, message.topic()))
            messages.emplace_back(message).filters = directory_.filters_of(message.topic());
    publisher_.replay(member, std::move(messages));
}

void CatchUp::report_loss() const {
    if (kept_.empty() || awaits_only_promotion()) return;
    services_.count(catch_up_dropped_counter, kept_.size());
    if (awaited_.empty()) return;
    services_.log(LogLevel::Warning, "sharding.topics.catch_up_incomplete",
                  {{"member", awaited_.begin()->address().to_string()},
                   {"members", std::to_string(awaited_.size())},
                   {"publications", std::to_string(kept_.size())}});
}

void CatchUp::release_waiting(const result<void>& outcome) {
    for (const auto& publication : std::exchange(waiting_, {})) publication->settle(outcome);
}

void CatchUp::finish(const result<void>& outcome) {
    is_over_ = true;
    directory_.stop_awaiting();
    awaited_.clear();
    seen_.clear();
    kept_ = std::vector<KeptMessage>{}; // frees the capacity, too
    bytes_ = {};
    release_waiting(outcome);
}

} // namespace muster::topics

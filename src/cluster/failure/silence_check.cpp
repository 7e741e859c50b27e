// SPDX-License-Identifier: Apache-2.0
#include "silence_check.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace muster {

SilenceInquiry::SilenceInquiry(std::vector<UniqueAddress> asked, Instant count_at, Instant alone_at)
    : open_(std::move(asked)), count_at_(count_at), alone_at_(std::max(count_at, alone_at)),
      nobody_asked_(open_.empty()) {}

void SilenceInquiry::vote(const UniqueAddress& from, bool heard) {
    if (std::erase(open_, from) != 0) ++(heard ? heard_ : silent_);
}

bool SilenceInquiry::is_confirmed(Instant now, bool is_said) const noexcept {
    if (now < held_until_) return false;
    if (now >= alone_at_ || (nobody_asked_ && !is_said)) return true;
    if (heard_ != 0) return false;
    return now >= count_at_ ? is_said || silent_ > 0 : silent_ > 0 && open_.empty();
}

Instant SilenceInquiry::next(Instant now) const noexcept {
    return now < held_until_ ? held_until_ : now < count_at_ ? count_at_ : alone_at_;
}

void SilenceInquiry::hold_until(Instant time) noexcept { held_until_ = std::max(held_until_, time); }

void OwedVotes::owe(Vote vote) {
    if (votes_.size() < votes_max) votes_.push_back(std::move(vote));
}

template <class Condition>
std::vector<OwedVotes::Vote> OwedVotes::take_if(Condition condition) {
    std::vector<Vote> taken;
    std::ranges::copy_if(votes_, std::back_inserter(taken), condition);
    if (!taken.empty()) std::erase_if(votes_, condition);
    return taken;
}

std::vector<OwedVotes::Vote> OwedVotes::take(const UniqueAddress& subject) {
    return take_if([&](const Vote& vote) { return vote.subject == subject; });
}

std::vector<OwedVotes::Vote> OwedVotes::take_due(Instant now) {
    return take_if([&](const Vote& vote) { return vote.due <= now; });
}

std::optional<Instant> OwedVotes::next() const noexcept {
    if (votes_.empty()) return std::nullopt;
    return std::ranges::min(votes_, {}, &Vote::due).due;
}

} // namespace muster

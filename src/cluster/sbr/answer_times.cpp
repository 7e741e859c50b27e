// SPDX-License-Identifier: Apache-2.0
#include "answer_times.hpp"

#include <algorithm>
#include <utility>

namespace muster {

void AnswerTimes::follow(const SbrElectoratePtr& electorate) {
    if (electorate == electorate_) return;
    const std::size_t size = electorate ? electorate->entries.size() : 0;
    const std::vector<Instant> times = std::exchange(times_, std::vector<Instant>(size, never));
    const SbrElectoratePtr before = std::exchange(electorate_, electorate);
    for (std::size_t i = 0; i < times.size(); ++i)
        if (times[i] != never) note(before->entries[i].node, times[i]);
}

void AnswerTimes::note(const UniqueAddress& node, Instant asked_at) {
    const ElectorateEntry* const entry = electorate_ ? electorate_->find(node) : nullptr;
    if (entry == nullptr) return;
    Instant& time = times_[static_cast<std::size_t>(entry - electorate_->entries.data())];
    time = std::max(time, asked_at);
}

void AnswerTimes::merge(const SbrElectorateInfo& reply, Instant asked_at) {
    if (!electorate_ || reply.id != electorate_->id || reply.answer_ages.size() != times_.size()) return;
    // The ages were taken after the request, so counting from that errs towards the past.
    for (std::size_t i = 0; i < times_.size(); ++i)
        if (const std::uint16_t age = reply.answer_ages[i]; age != 0)
            times_[i] = std::max<Instant>(times_[i], asked_at - age * SbrElectorateInfo::answer_age_unit);
}

std::shared_ptr<const SbrElectorateInfo> AnswerTimes::report(Instant now) const {
    if (!electorate_) return nullptr;
    SbrElectorateInfo info{electorate_->id};
    info.answer_ages.reserve(times_.size());
    for (const Instant time : times_) {
        const auto age = time == never ? 0 : (now - time) / SbrElectorateInfo::answer_age_unit + 1;
        info.answer_ages.push_back(std::in_range<std::uint16_t>(age) ? static_cast<std::uint16_t>(age) : 0);
    }
    return std::make_shared<const SbrElectorateInfo>(std::move(info));
}

std::size_t AnswerTimes::count_since(Instant time) const noexcept {
    return static_cast<std::size_t>(std::ranges::count_if(times_, [time](Instant at) { return at >= time; }));
}

std::vector<UniqueAddress> AnswerTimes::answered_since(Instant time) const {
    std::vector<UniqueAddress> nodes;
    for (std::size_t i = 0; i < times_.size(); ++i)
        if (times_[i] >= time) nodes.push_back(electorate_->entries[i].node);
    return nodes;
}

} // namespace muster

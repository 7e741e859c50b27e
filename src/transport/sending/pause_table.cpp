// SPDX-License-Identifier: Apache-2.0
#include "pause_table.hpp"

#include "base/first_attempt.hpp"

namespace muster::transport {

const wire::PathPattern* PauseTable::find(std::string_view target) const noexcept {
    const auto* const rule = wire::match_pattern(rules_, target);
    return rule != nullptr && rule->second ? &rule->first : nullptr;
}

bool PauseTable::contains(std::string_view target) const {
    if (!filter_.may_match(target)) return false;
    const std::scoped_lock lock{mutex_};
    return find(target) != nullptr;
}

bool PauseTable::refuses(std::string_view target) {
    if (!filter_.may_match(target)) return false;
    const std::scoped_lock lock{mutex_};
    const wire::PathPattern* const pause = find(target);
    if (pause != nullptr && !FirstAttempt::is_running()) count_refusal(pause->path);
    return pause != nullptr;
}

std::optional<std::string> PauseTable::pause_of(std::string_view target) const {
    const std::scoped_lock lock{mutex_};
    const wire::PathPattern* const pause = find(target);
    return pause != nullptr ? std::optional{pause->path} : std::nullopt;
}

PauseTable::Refusals PauseTable::take_refusals() {
    const std::scoped_lock lock{mutex_};
    return std::exchange(refusals_, {});
}

void PauseTable::count_refusal(std::string_view path) {
    if (const auto known = refusals_.find(path); known != refusals_.end())
        ++known->second;
    else
        ++refusals_[std::string{refusals_.size() < refused_paths_max ? path : "other paths"}];
    lifeline_.use([](net::Runtime&, Counters& counters) { counters.tells_refused_full.add(); });
}

bool PauseTable::update(const wire::PauseRules& rules, const wire::ChangedPatterns& changed) {
    const std::scoped_lock lock{mutex_};
    std::size_t ended = 0;
    wire::copy_changed_rules(rules, changed, rules_,
                             [&](const wire::PathPattern& pattern, std::optional<bool> pauses) {
                                 if (pauses.value_or(false))
                                     filter_.add(pattern);
                                 else
                                     ++ended;
                             });
    filter_.remove(ended, rules_);
    return !rules_.empty();
}

} // namespace muster::transport

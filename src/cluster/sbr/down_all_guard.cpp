// SPDX-License-Identifier: Apache-2.0
#include "down_all_guard.hpp"

#include "base/sorted_vector.hpp"
#include <algorithm>
#include <utility>

namespace muster {
namespace {

/// How long changes may go on before down-all-when-unstable begins to count. Once they have ended the leader
/// is about to decide, and this is the longest it may take.
Duration unstable_after(const StableView& view, Instant now) {
    if (!view.blames() || !view.is_quiet(now)) return view.settings().stable_after;
    return view.patience() + (view.model().seen_by().empty() ? Duration{0} : Duration{view.detection_max()});
}

/// Whether a member that may still live has been unreachable for stable-after, so that its side may have
/// decided.
bool is_anybody_lost(const StableView& view, Instant now) {
    return std::ranges::any_of(view.absences(), [&](const auto& item) {
        const Member* member = view.model().find(item.first);
        const bool is_going = member == nullptr || member->status() == MemberStatus::Down ||
                              member->status() == MemberStatus::Exiting;
        return !is_going && now - item.second.since > view.settings().stable_after;
    });
}

/// Who is certainly gone although others keep changing.
std::vector<UniqueAddress> lost_when_unstable(const StableView& view, Instant now) {
    // Who was called unreachable only just now has had no time to hear of it.
    const Duration least = std::max<Duration>(StableView::listen_min, view.settings().stable_after / 2);
    const std::vector<UniqueAddress> doubtful = view.model().accused_by_silent_only();
    std::vector<UniqueAddress> lost = unheard(view.model());
    std::erase_if(lost, [&](const UniqueAddress& node) {
        const auto absence = view.absences().find(node);
        return absence == view.absences().end() || absence->second.is_heard ||
               sorted_contains(doubtful, node) || now - absence->second.since < least;
    });
    return lost;
}

} // namespace

std::optional<Duration> DownAllGuard::deadline(const StableView& view, Instant now) {
    const auto limit = view.settings().down_all_when_unstable.limit(view.settings().stable_after);
    if (!limit) return std::nullopt;
    return unstable_after(view, now) + *limit;
}

bool DownAllGuard::is_due(StableView& view, Instant now) const {
    if (view.changes().count == 0) return false;
    const std::optional<Duration> time = deadline(view, now);
    if (!time) {
        view.forget_old_changes(now);
        return false;
    }
    if (view.settings().dry_run && view.is_quiet(now)) {
        // By now the leader would have acted, and its Downs would have ended the instability: the remaining
        // unreachable members change no more.
        view.reset_changes(now);
        return false;
    }
    if (now - view.changes().first <= *time) return false;

    // A quiet side's leader may be waiting for a lease grant to expire. A local stall is no instability.
    const bool is_excused =
        (view.is_quiet(now) && needs_lease(view.verdict().decision)) ||
        (stalled_at_ && now - *stalled_at_ < view.settings().stable_after && !is_anybody_lost(view, now));
    if (is_excused) view.reset_changes(now);
    return !is_excused;
}

/// Instability downs everybody, unless a few members explain every recent change and the strategy keeps those
/// who remain: then the few are downed, if they are not Down already.
DowningVerdict DownAllGuard::verdict(const StableView& view, Instant now) {
    const SbrModel& model = view.model();
    DowningVerdict found = view.strategy().decide(model);
    found.acquire_delay = {};
    std::vector<Suspicion> lately = suspicions_of(model.reachability());
    const auto withdrawn =
        view.withdrawn().since(std::max(view.changes().first, now - view.settings().stable_after));
    lately.insert(lately.end(), withdrawn.begin(), withdrawn.end());

    if (view.blames() && found.decision != DowningDecision::DownAll && !lately.empty()) {
        const SbrJoiners joiners = needs_lease(found.decision) ? SbrJoiners::AtFault : SbrJoiners::Against;
        Blame few = blame(model, lost_when_unstable(view, now), lately, {},
                          view.withdrawn().since(Instant::min()), joiners, view.newcomers());
        const bool is_safe = few.leaves_majority;
        found.decision = needs_lease(found.decision) ? DowningDecision::AcquireLeaseAndDownIndirectlyConnected
                                                     : DowningDecision::DownIndirectlyConnected;
        DowningVerdict without_them = verdict_on(view.strategy(), model, std::move(few), found);
        const bool stays = without_them.decision == DowningDecision::Stay ||
                           without_them.decision == DowningDecision::DownUnreachable ||
                           without_them.decision == DowningDecision::DownIndirectlyConnected ||
                           needs_lease(without_them.decision);
        if (is_safe && stays) {
            without_them.rule =
                "reachability kept changing, and every change involves a few members, so they are downed";
            return without_them;
        }
    }
    found.decision = DowningDecision::DownAll;
    found.rule = "reachability kept changing beyond stable-after and down-all-when-unstable, so all "
                 "members are downed";
    return found;
}

} // namespace muster

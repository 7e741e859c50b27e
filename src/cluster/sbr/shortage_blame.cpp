// SPDX-License-Identifier: Apache-2.0
#include "shortage_blame.hpp"

#include "base/ensure.hpp"
#include "base/sorted_vector.hpp"
#include "cluster/protocol/electorate.hpp"
#include "cluster/state/voters.hpp"
#include "electorate.hpp"
#include <algorithm>

namespace muster {
namespace {

/// The joiners that would be downed even if no established member had a shortage. Sorted.
std::vector<UniqueAddress> joiners_at_fault(const SbrModel& model,
                                            std::span<const UniqueAddress> with_shortage,
                                            std::span<const Suspicion> links) {
    std::vector<UniqueAddress> joiners;
    const auto judge = [&](const UniqueAddress& end, const UniqueAddress& other) {
        if (!is_joiner(*model.find(end))) return;
        if (sorted_contains(with_shortage, end) ||
            (!is_joiner(*model.find(other)) && !sorted_contains(with_shortage, other)))
            sorted_insert(joiners, end);
    };
    for (const Suspicion& link : links) {
        judge(link.observer, link.subject);
        judge(link.subject, link.observer);
    }
    return joiners;
}

/// Whether `healthy` (sorted) are a majority that the strategy would keep. Their joiners break a tie: a
/// member that has restarted gets its vote back only when the one that it cannot reach has gone.
bool is_healthy_majority(const DowningStrategy& strategy, SbrModel model,
                         std::span<const UniqueAddress> healthy) {
    const SbrElectoratePtr electorate = model.electorate();
    SbrDecree admission{model.self()};
    std::size_t electors = 0;
    for (const UniqueAddress& node : healthy) {
        if (electorate->has(node, ElectorStatus::Voting))
            ++electors;
        else if (is_joiner(*model.find(node)) && electorate->find(node) == nullptr)
            admission.entries.push_back({node, ElectorStatus::Voting, Member::never_up});
    }
    if (2 * electors + (admission.entries.empty() ? 0 : 1) <= model.members().size()) return false;

    model.set_electorate(std::make_shared<const SbrElectorate>(electorate->after(admission)));
    return is_quorum(strategy, model, healthy);
}

} // namespace

std::optional<DowningVerdict> verdict_on_shortages(const DowningStrategy& strategy, const SbrModel& model,
                                                   std::span<const UniqueAddress> with_shortage,
                                                   DowningGrounds& grounds) {
    MUSTER_ENSURE(model.electorate() != nullptr, "only an electorate lets a broken link stand");
    std::vector<UniqueAddress> answering = model.downable();
    std::erase_if(answering, [&](const UniqueAddress& node) {
        return sorted_contains(grounds.lost, node) || sorted_contains(grounds.undecided, node);
    });
    // In a partition the strategy decides first, as on every other side.
    if (!is_quorum(strategy, model, answering)) return std::nullopt;

    const std::vector<UniqueAddress> joiners = joiners_at_fault(model, with_shortage, grounds.broken_links);
    std::erase_if(answering, [&](const UniqueAddress& node) { return sorted_contains(joiners, node); });
    std::vector<UniqueAddress> blamed;
    std::erase_if(grounds.broken_links, [&](const Suspicion& link) {
        if (!sorted_contains(answering, link.observer) || !sorted_contains(answering, link.subject))
            return false;
        const std::size_t before = blamed.size();
        for (const UniqueAddress& end : {link.observer, link.subject})
            if (sorted_contains(with_shortage, end)) blamed.push_back(end);
        return blamed.size() != before;
    });
    if (blamed.empty()) return std::nullopt;

    std::vector<UniqueAddress> healthy = std::move(answering);
    std::erase_if(healthy, [&](const UniqueAddress& node) { return sorted_contains(with_shortage, node); });
    if (!is_healthy_majority(strategy, model, healthy))
        return DowningVerdict{.rule = "members lack descriptors or memory for new connections, and no "
                                      "majority would remain without them, so nobody is downed"};

    DowningVerdict verdict = strategy.decide(model);
    verdict.decision = DowningDecision::DownIndirectlyConnected;
    verdict.rule = "the members lack descriptors or memory for new connections, and a majority remains";
    verdict.blamed = sorted_unique(std::move(blamed));
    verdict.lost.emplace();
    return verdict;
}

} // namespace muster

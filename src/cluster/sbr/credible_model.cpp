// SPDX-License-Identifier: Apache-2.0
#include "credible_model.hpp"

#include "base/sorted_vector.hpp"
#include "blame.hpp"
#include "cluster/state/credibility.hpp"

namespace muster {
namespace {

Reachability believed_records(const SbrModel& model) {
    return model.reachability().filter(
        [&](const Reachability::Record& record) { return is_credible(record, model, model.self()); });
}

} // namespace

std::vector<UniqueAddress> accused_by_joiners_only(const SbrModel& model) {
    if (!model.electorate() || model.unreachable().empty()) return {};
    if (!may_have_joiners_record(model.reachability(), model.all_members())) return {};
    const Reachability believed = believed_records(model);
    std::vector<UniqueAddress> nodes;
    for (const UniqueAddress& node : model.unreachable()) {
        if (!believed.is_reachable(node) || model.reachability().is_reachable(node)) continue;
        if (model.find(node)->status() != MemberStatus::Down) nodes.push_back(node);
    }
    return nodes;
}

std::optional<SbrModel> credible_model(const SbrModel& model) {
    const std::vector<UniqueAddress> nodes = accused_by_joiners_only(model);
    if (nodes.empty()) return std::nullopt;
    SbrModel credible = model;
    credible.set_reachability(believed_records(model));
    for (const UniqueAddress& node : nodes) credible.add_reachable(*model.find(node));
    return credible;
}

std::vector<UniqueAddress> credibly_unheard(const SbrModel& model) {
    const std::vector<UniqueAddress> spared = accused_by_joiners_only(model);
    std::vector<UniqueAddress> nodes = unheard(model);
    std::erase_if(nodes, [&](const UniqueAddress& node) { return sorted_contains(spared, node); });
    return nodes;
}

} // namespace muster

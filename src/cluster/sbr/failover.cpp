// SPDX-License-Identifier: Apache-2.0
#include <muster/cluster/sbr/failover.hpp>

#include "base/sorted_vector.hpp"
#include <algorithm>
#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

namespace muster {

namespace {

/// What members weigh, and how many they are.
struct Votes {
    std::uint64_t weight = 0;
    std::size_t heads = 0;
};

/// The leader's view of the members, and of who may speak against one of them.
class Assembly {
public:
    Assembly(const FailoverCount& count, const SbrModel& model, std::span<const FailureEvidence> evidence)
        : count_(count), model_(model), downable_(model.downable()) {
        for (const FailureEvidence& e : evidence)
            if (e.has_ended || sorted_contains(e.refused, model.self())) suspects_.push_back(e.subject);
        suspects_ = sorted_unique(std::move(suspects_));
        // Everybody counts whose vote another side might count, in whatever status it is there.
        for (const Member& member : model.all_members()) add(member, all_);
        for (const Member& member : model.removed_members()) add(member, all_);
    }

    bool may_be_downed(const UniqueAddress& node) const {
        return node != model_.self() && model_.is_unreachable(node) && sorted_contains(downable_, node);
    }
    /// Those of `nodes` that will certainly still be members, on the leader's side.
    std::vector<Member> staying(const std::vector<UniqueAddress>& nodes) const {
        std::vector<Member> found;
        for (const UniqueAddress& node : nodes) {
            const Member* member = model_.find(node);
            if (member != nullptr && member->status() == MemberStatus::Up && !model_.is_unreachable(node) &&
                !model_.is_departed(node) && !sorted_contains(suspects_, node))
                found.push_back(*member);
        }
        return found;
    }
    Votes votes_of(std::span<const Member> members) const {
        Votes votes;
        for (const Member& member : members) add(member, votes);
        return votes;
    }
    bool is_majority(const Votes& votes) const {
        const bool most = 2 * votes.weight > all_.weight && 2 * votes.heads > all_.heads;
        const std::uint64_t quorum = count_.quorum_size;
        return most && (quorum == 0 || (votes.weight >= quorum && all_.weight / 2 < quorum));
    }

private:
    void add(const Member& member, Votes& votes) const {
        ++votes.heads;
        if (count_.role.empty() || member.has_role(count_.role))
            votes.weight += count_.weights.weight_of(member);
    }

    const FailoverCount& count_;
    const SbrModel& model_;
    std::vector<UniqueAddress> downable_; // sorted
    std::vector<UniqueAddress> suspects_; // sorted; may be downed, so they do not speak
    Votes all_;
};

constexpr std::string_view rule_ended = "the member's operating system reports that its process has ended";
constexpr std::string_view rule_majority = "the member refuses connections from a majority that is Up and "
                                           "reachable, and no such member is connected to it";

} // namespace

DowningVerdict decide_failover(const FailoverCount& count, const SbrModel& model,
                               std::span<const FailureEvidence> evidence) {
    const Assembly assembly(count, model, evidence);
    DowningVerdict verdict;
    verdict.rule = "no member that may have crashed is unreachable";
    std::vector<UniqueAddress> witnesses;
    std::string_view rule;
    for (const FailureEvidence& e : evidence) {
        if (!assembly.may_be_downed(e.subject)) continue;
        const std::vector<Member> refused = assembly.staying(e.refused);
        if (e.has_ended) {
            rule = rule_ended;
        } else if (!sorted_contains(e.refused, model.self())) {
            verdict.rule = "the member has not refused a connection from the leader";
            continue;
        } else if (!assembly.staying(e.connected).empty()) {
            verdict.rule = "another member is still connected to the member";
            continue;
        } else if (!assembly.is_majority(assembly.votes_of(refused))) {
            verdict.rule = "the Up and reachable members whose connections were refused are not a majority";
            continue;
        } else {
            rule = rule_majority;
        }
        verdict.blamed.push_back(e.subject);
        for (const Member& member : refused) witnesses.push_back(member.unique_address());
    }
    if (verdict.blamed.empty()) return verdict;
    verdict.decision = DowningDecision::DownUnreachable;
    verdict.rule = rule;
    verdict.blamed = sorted_unique(std::move(verdict.blamed));
    verdict.counted_reachable = sorted_unique(std::move(witnesses));
    verdict.weight_reachable = verdict.counted_reachable.size();
    return verdict;
}

} // namespace muster

// SPDX-License-Identifier: Apache-2.0
#include "tree.hpp"

#include "base/ensure.hpp"
#include "cluster/failure/monitor_order.hpp"
#include <algorithm>
#include <bit>
#include <map>
#include <numeric>
#include <utility>

namespace muster::metadata {
namespace {

/// A hash, and the index of its voter.
using RingPlace = std::pair<std::uint64_t, std::size_t>;

/// Where all voters monitor each other, they are ordered by the two halves of their uid, folded into one.
std::uint64_t place_on_one_ring(const UniqueAddress& node) noexcept {
    const auto uid = static_cast<std::uint64_t>(node.uid().value);
    return (uid ^ (uid >> 32U)) << 32U;
}

/// Hashes are uniform, so a bucket sort by their leading bits takes linear time.
std::vector<RingPlace> ring_order(std::span<const std::uint64_t> hashes) {
    const auto shift = static_cast<unsigned>(std::countl_zero(std::uint64_t{hashes.size() | 1U}));
    std::vector<std::uint32_t> ends((UINT64_MAX >> shift) + 1);
    for (const std::uint64_t hash : hashes) ++ends[hash >> shift];
    std::partial_sum(ends.begin(), ends.end(), ends.begin());

    std::vector<RingPlace> ring(hashes.size());
    for (std::size_t i = 0; i < hashes.size(); ++i) ring[--ends[hashes[i] >> shift]] = {hashes[i], i};
    for (std::size_t i = 1; i < ring.size(); ++i)
        for (std::size_t at = i; at > 0 && ring[at] < ring[at - 1]; --at) std::swap(ring[at], ring[at - 1]);
    return ring;
}

/// The monitor links among the reachable voters of one data center, by index. The order of a voter's links
/// decides the tree, so it is the same in every release.
class MonitorLinks {
public:
    MonitorLinks(const std::vector<const Member*>& voters, const FailureDetectorSettings& detector)
        : counts_(voters.size()) {
        if (voters.empty()) return;
        const std::size_t monitors = detector.monitored_by_nr_of_members;
        const bool is_one_ring = voters.size() <= monitors + 1;
        const std::size_t rings = is_one_ring ? 1 : (monitors + 1) / 2;
        const std::size_t successors = is_one_ring ? std::min(monitors, voters.size() - 1) : 1;
        degree_ = 2 * rings * successors;
        links_.resize(voters.size() * degree_);

        std::vector<std::uint64_t> hashes(voters.size());
        for (std::size_t ring = 0; ring < rings; ++ring) {
            for (std::size_t i = 0; i < voters.size(); ++i) {
                const UniqueAddress& node = voters[i]->unique_address();
                hashes[i] = is_one_ring ? place_on_one_ring(node) : place_on(ring, node);
            }
            add_ring(ring_order(hashes), successors);
        }
    }

    std::span<const std::uint32_t> of(std::size_t voter) const noexcept {
        return std::span{links_}.subspan(voter * degree_, degree_);
    }

private:
    void add_ring(const std::vector<RingPlace>& ring, std::size_t successors) noexcept {
        for (std::size_t i = 0; i < ring.size(); ++i)
            for (std::size_t at = i + 1; at <= i + successors; ++at) {
                const std::size_t next = ring[at < ring.size() ? at : at - ring.size()].second;
                add(ring[i].second, next);
                add(next, ring[i].second);
            }
    }
    void add(std::size_t from, std::size_t to) noexcept {
        links_[from * degree_ + counts_[from]++] = static_cast<std::uint32_t>(to);
    }

    std::size_t degree_ = 0;
    std::vector<std::uint32_t> counts_; ///< of each voter's links so far
    std::vector<std::uint32_t> links_;
};

class TreeBuilder {
public:
    explicit TreeBuilder(const TreeInput& input)
        : input_(input), self_(*input.gossip.find(input.self)), records_(input.gossip.reachability()) {
        // A record from another data center is about the link between the two, and not about the member.
        for (const Reachability::Record& record : records_.records()) {
            const Member* const observer = input.gossip.find(record.observer);
            const Member* const subject = input.gossip.find(record.subject);
            if (record.status != ReachabilityStatus::Reachable && observer != nullptr && subject != nullptr &&
                observer->data_center() == subject->data_center())
                unreachable_.push_back(record.subject);
        }
        std::ranges::sort(unreachable_);
    }

    TreePlace build() {
        std::map<std::string_view, DataCenter> by_name;
        for (const Member& member : input_.gossip.members()) {
            if (is_unreachable(member)) continue;
            DataCenter& center = by_name[member.data_center()];
            (member.is_voting() ? center.voters : center.non_voting).push_back(&member);
        }
        std::vector<DataCenter*> centers;
        for (auto& [name, center] : by_name)
            if (find_root(center)) centers.push_back(&center);

        place_.is_in_tree = is_in_tree(self_);
        const Member* const entry = place_.is_in_tree ? &self_ : attach_outsider(centers);
        if (entry == nullptr) return {};

        DataCenter& own = by_name.at(entry->data_center());
        if (place_.is_in_tree) span_data_center(own);
        span_roots(centers, own);
        std::ranges::sort(place_.neighbours);
        return std::move(place_);
    }

private:
    struct DataCenter {
        std::vector<const Member*> voters;     ///< reachable ones
        std::vector<const Member*> non_voting; ///< reachable ones
        const Member* root = nullptr;
        std::size_t members = 0; ///< in the tree
    };

    bool is_unreachable(const Member& member) const {
        return std::ranges::binary_search(unreachable_, member.unique_address());
    }
    bool is_in_tree(const Member& member) const { return is_staying(member) && !is_unreachable(member); }
    bool is_link_up(const Member& a, const Member& b) const {
        return records_.is_reachable(a.unique_address(), b.unique_address()) &&
               records_.is_reachable(b.unique_address(), a.unique_address());
    }
    void connect(const Member& a, const Member& b) {
        if (&a == &self_) place_.neighbours.push_back(b.unique_address());
        if (&b == &self_) place_.neighbours.push_back(a.unique_address());
    }

    /// The oldest voter: it changes least often, and it monitors the oldest ones of other data centers.
    bool find_root(DataCenter& center) const {
        for (const auto* group : {&center.voters, &center.non_voting}) {
            const bool has_root = center.root != nullptr;
            for (const Member* const member : *group) {
                if (!is_in_tree(*member)) continue;
                ++center.members;
                if (!has_root && (center.root == nullptr || member->is_older_than(*center.root)))
                    center.root = member;
            }
        }
        return center.root != nullptr;
    }

    /// A member outside the tree still has updates to publish. Returns its neighbour, if it finds one.
    const Member* attach_outsider(const std::vector<DataCenter*>& centers) {
        std::vector<const Member*> candidates;
        for (const UniqueAddress& node : input_.monitored)
            if (const Member* const member = input_.gossip.find(node)) candidates.push_back(member);
        for (const DataCenter* const center : centers) candidates.push_back(center->root);
        std::ranges::stable_partition(
            candidates, [&](const Member* member) { return member->data_center() == self_.data_center(); });

        for (const Member* const member : candidates) {
            if (!is_in_tree(*member) || !is_link_up(self_, *member)) continue;
            connect(self_, *member);
            return member;
        }
        return nullptr;
    }

    /// Breadth first from the root, which keeps the paths short.
    void span_data_center(const DataCenter& center) {
        const std::vector<const Member*>& voters = center.voters;
        const MonitorLinks links{voters, input_.detector};
        std::vector<std::uint8_t> is_open(voters.size());
        for (std::size_t i = 0; i < voters.size(); ++i) is_open[i] = is_in_tree(*voters[i]) ? 1 : 0;

        std::vector<std::size_t> reached;
        const auto span_from = [&](std::size_t start) {
            is_open[start] = 0;
            reached.push_back(start);
            for (std::size_t at = reached.size() - 1; at < reached.size(); ++at)
                for (const std::size_t next : links.of(reached[at])) {
                    if (std::exchange(is_open[next], 0) == 0) continue;
                    connect(*voters[reached[at]], *voters[next]);
                    reached.push_back(next);
                }
        };
        if (const auto root = std::ranges::find(voters, center.root); root != voters.end())
            span_from(static_cast<std::size_t>(root - voters.begin()));

        // Members outside the tree may cut some voters off. These get links of their own, to different
        // members near the root.
        constexpr std::size_t bridges_per_member = 4;
        std::size_t bridges = 0;
        for (std::size_t i = 0; i < voters.size(); ++i) {
            if (is_open[i] == 0) continue;
            connect(*voters[reached.at(bridges++ / bridges_per_member)], *voters[i]);
            span_from(i);
        }

        for (const Member* const member : center.non_voting)
            if (member != center.root && is_in_tree(*member)) attach_non_voting(*member, center, reached);
    }

    /// To its best monitor among the voters in the tree. A voter only has to know whether it is that one,
    /// which the first few others usually rule out.
    void attach_non_voting(const Member& member, const DataCenter& center,
                           std::span<const std::size_t> voters) {
        const auto score = [&](std::size_t voter) {
            return monitor_score(center.voters[voter]->unique_address(), member.unique_address());
        };
        if (voters.empty()) {
            connect(member, *center.root);
        } else if (&member == &self_) {
            connect(member, *center.voters[*std::ranges::max_element(voters, {}, score)]);
        } else if (self_.is_voting()) {
            const std::uint64_t own = monitor_score(input_.self, member.unique_address());
            if (std::ranges::none_of(voters, [&](std::size_t voter) { return score(voter) > own; }))
                connect(member, self_);
        }
    }

    /// Breadth first over the data centers that can reach each other, so a lost one separates no others.
    void span_roots(std::vector<DataCenter*> open, const DataCenter& own) {
        while (!open.empty()) {
            std::vector<const DataCenter*> reached{open.front()};
            open.erase(open.begin());
            for (std::size_t i = 0; i < reached.size(); ++i) {
                const Member& root = *reached[i]->root;
                const auto linked = std::ranges::stable_partition(
                    open, [&](const DataCenter* other) { return !is_link_up(root, *other->root); });
                for (const DataCenter* const other : linked) {
                    connect(root, *other->root);
                    reached.push_back(other);
                }
                open.erase(linked.begin(), linked.end());
            }
            if (std::ranges::find(reached, &own) == reached.end()) continue;
            for (const DataCenter* const center : reached) place_.members += center->members;
        }
    }

    const TreeInput& input_;
    const Member& self_; ///< in input_.gossip, as all members here
    const Reachability& records_;
    std::vector<UniqueAddress> unreachable_; ///< for a member of their own data center; sorted
    TreePlace place_;
};

} // namespace

TreePlace place_in_tree(const TreeInput& input) {
    MUSTER_ENSURE(input.gossip.has_member(input.self), "only a member has a place in the tree");
    return TreeBuilder{input}.build();
}

} // namespace muster::metadata

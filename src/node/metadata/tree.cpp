// SPDX-License-Identifier: Apache-2.0
#include "tree.hpp"

#include "cluster/failure/monitor_order.hpp"
#include <algorithm>
#include <deque>
#include <map>
#include <muster/cluster/failure/heartbeat_ring.hpp>
#include <muster/ensure.hpp>
#include <utility>

namespace muster::metadata {
namespace {

/// Neighbours by index, for each index.
using Adjacency = std::vector<std::vector<std::size_t>>;

/// The monitor links among `voters`, which are the reachable voters of one data center.
Adjacency monitor_links(const std::vector<const Member*>& voters, const FailureDetectorSettings& detector) {
    const std::size_t size = voters.size();
    Adjacency links(size);
    std::vector<std::pair<std::uint64_t, std::size_t>> ring(size);
    const auto add_ring = [&](const auto& place_of, std::size_t successors) {
        for (std::size_t i = 0; i < size; ++i) ring[i] = {place_of(voters[i]->unique_address()), i};
        std::ranges::sort(ring);
        for (std::size_t i = 0; i < size; ++i)
            for (std::size_t step = 1; step <= successors && step < size; ++step) {
                const std::size_t next = ring[(i + step) % size].second;
                links[ring[i].second].push_back(next);
                links[next].push_back(ring[i].second);
            }
    };

    const std::size_t monitors = detector.monitored_by_nr_of_members;
    if (detector.monitoring == Monitoring::Ring || size <= monitors + 1) {
        add_ring([](const UniqueAddress& node) { return static_cast<std::uint32_t>(ring_hash(node)); },
                 monitors);
    } else {
        for (std::size_t number = 0; number < (monitors + 1) / 2; ++number)
            add_ring([number](const UniqueAddress& node) { return place_on(number, node); }, 1);
    }
    return links;
}

class TreeBuilder {
public:
    explicit TreeBuilder(const TreeInput& input) : input_(input), records_(input.gossip.reachability()) {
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

        const Member& self = *input_.gossip.find(input_.self);
        place_.is_in_tree = is_in_tree(self);
        const Member* const entry = place_.is_in_tree ? &self : attach_outsider(self, centers);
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
    bool is_in_tree(const Member& member) const {
        return is_staying(member) && !is_unreachable(member) &&
               !std::ranges::binary_search(input_.direct, member.unique_address());
    }
    bool is_link_up(const Member& a, const Member& b) const {
        return records_.is_reachable(a.unique_address(), b.unique_address()) &&
               records_.is_reachable(b.unique_address(), a.unique_address());
    }
    void connect(const Member& a, const Member& b) {
        if (a.unique_address() == input_.self) place_.neighbours.push_back(b.unique_address());
        if (b.unique_address() == input_.self) place_.neighbours.push_back(a.unique_address());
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
    const Member* attach_outsider(const Member& self, const std::vector<DataCenter*>& centers) {
        std::vector<const Member*> candidates;
        for (const UniqueAddress& node : input_.monitored)
            if (const Member* const member = input_.gossip.find(node)) candidates.push_back(member);
        for (const DataCenter* const center : centers) candidates.push_back(center->root);
        std::ranges::stable_partition(
            candidates, [&](const Member* member) { return member->data_center() == self.data_center(); });

        for (const Member* const member : candidates) {
            if (!is_in_tree(*member) || !is_link_up(self, *member)) continue;
            connect(self, *member);
            return member;
        }
        return nullptr;
    }

    /// Breadth first from the root, which keeps the paths short.
    void span_data_center(const DataCenter& center) {
        const std::vector<const Member*>& voters = center.voters;
        const Adjacency links = monitor_links(voters, input_.detector);
        std::vector<bool> is_open(voters.size());
        for (std::size_t i = 0; i < voters.size(); ++i) is_open[i] = is_in_tree(*voters[i]);

        std::vector<const Member*> reached;
        const auto span_from = [&](std::size_t start) {
            is_open[start] = false;
            for (std::deque<std::size_t> queue{start}; !queue.empty(); queue.pop_front()) {
                reached.push_back(voters[queue.front()]);
                for (const std::size_t next : links[queue.front()]) {
                    if (!is_open[next]) continue;
                    is_open[next] = false;
                    connect(*voters[queue.front()], *voters[next]);
                    queue.push_back(next);
                }
            }
        };
        if (const auto root = std::ranges::find(voters, center.root); root != voters.end())
            span_from(static_cast<std::size_t>(root - voters.begin()));

        // Members outside the tree may cut some voters off. These get links of their own, to different
        // members near the root.
        constexpr std::size_t bridges_per_member = 4;
        std::size_t bridges = 0;
        for (std::size_t i = 0; i < voters.size(); ++i) {
            if (!is_open[i]) continue;
            connect(*reached.at(bridges++ / bridges_per_member), *voters[i]);
            span_from(i);
        }

        for (const Member* const member : center.non_voting)
            if (member != center.root && is_in_tree(*member))
                connect(*member, reached.empty() ? *center.root : best_monitor(*member, reached));
    }

    static const Member& best_monitor(const Member& non_voting, const std::vector<const Member*>& voters) {
        return **std::ranges::max_element(voters, {}, [&](const Member* voter) {
            return monitor_score(voter->unique_address(), non_voting.unique_address());
        });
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

// SPDX-License-Identifier: Apache-2.0
#include "model.hpp"

#include "cluster/failure/cross_dc_heartbeats.hpp"
#include "cluster/failure/monitor_graph.hpp"
#include <gtest/gtest.h>

namespace muster::test {

// --- membership

std::size_t MetadataModel::add(const Traits& traits) {
    const std::size_t index = nodes.size();
    const UniqueAddress address{Address::remote("akka.tcp", "test", "h" + std::to_string(index), 2551),
                                Uid{static_cast<std::int64_t>(random.next())}};
    index_[address] = index;
    nodes.push_back({address, traits, std::make_unique<metadata::Protocol>(detector_)});
    return index;
}

void MetadataModel::add_many(std::size_t count) {
    for (std::size_t i = 0; i < count; ++i) add({});
}

void MetadataModel::publish() {
    std::vector<Member> members;
    for (const auto& [address, index] : index_) {
        const Node& node = nodes[index];
        if (node.status == MemberStatus::Removed) continue;
        std::vector<std::string> roles{dc_role(node.traits.data_center)};
        if (!node.traits.is_voting) roles.emplace_back(NON_VOTING_ROLE);
        members.emplace_back(address, node.status, roles, static_cast<std::int32_t>(index + 1));
    }
    Reachability records;
    for (const auto& [observer, subject] : accusations_)
        if (nodes[observer].status != MemberStatus::Removed && nodes[subject].status != MemberStatus::Removed)
            records = records.unreachable(nodes[observer].address, nodes[subject].address);
    const auto gossip =
        std::make_shared<const Gossip>(Gossip::from_parts(std::move(members), {}, records, {}, {}).value());

    const std::uint64_t number = ++publications_;
    for (std::size_t node = 0; node < nodes.size(); ++node)
        at(now + Duration{random.between(0, network.view_delay_max.count())},
           [=, this] { show(node, gossip, number); });
    run_for({});
}

std::vector<UniqueAddress> MetadataModel::monitored_by(const Node& node) const {
    const MembershipState state{node.address, node.traits.data_center, node.view};
    const std::span<const Member> members = node.view->members();
    std::vector<UniqueAddress> monitored;
    if (!node.view->has_member(node.address)) return monitored;

    const auto unreachable = state.dc_reach_no_outside().all_unreachable_or_terminated();
    const MonitorGraph graph{detector_.monitored_by_nr_of_members};
    for (const Neighbour& one :
         graph.around(node.address, {members, node.traits.data_center, unreachable}).nodes)
        monitored.push_back(one.node);

    CrossDcHeartbeats across{node.address, {.self_data_center = node.traits.data_center}};
    across.update(members);
    monitored.insert(monitored.end(), across.receivers().begin(), across.receivers().end());
    return monitored;
}

void MetadataModel::show(std::size_t index, const GossipPtr& gossip, std::uint64_t number) {
    Node& node = nodes[index];
    if (!node.is_running || number < node.view_number) return;
    node.view = gossip;
    node.view_number = number;

    const std::vector<UniqueAddress> monitored = monitored_by(node);
    node.monitored.clear();
    for (const UniqueAddress& other : monitored) node.monitored.insert(index_.at(other));
    node.protocol->on_membership(
        std::make_shared<const MembershipState>(node.address, node.traits.data_center, gossip), monitored);
    flush(index);
}

std::vector<std::size_t> MetadataModel::tree_neighbours(std::size_t index) const {
    const Node& node = nodes[index];
    const std::vector<UniqueAddress> monitored = monitored_by(node);

    std::vector<std::size_t> neighbours;
    for (const UniqueAddress& neighbour :
         metadata::place_in_tree({node.address, *node.view, detector_, monitored}).neighbours)
        neighbours.push_back(index_.at(neighbour));
    return neighbours;
}

// --- inputs and effects

void MetadataModel::update(std::size_t index, const MemberMetadata& more) {
    Node& node = nodes[index];
    MemberMetadata next = node.written.empty() ? MemberMetadata{} : node.written.back();
    for (const auto& [key, value] : more) next[key] = value;
    std::erase_if(next, [](const auto& pair) { return pair.second.empty(); });
    next["n"] = std::to_string(node.written.size() + 1);
    node.written.push_back(next);
    node.protocol->set_own(metadata::to_pairs(next), now);
    flush(index);
}

void MetadataModel::prepare_exit(std::size_t node) {
    nodes[node].protocol->prepare_exit(now);
    flush(node);
}

void MetadataModel::flush(std::size_t index) {
    Node& node = nodes[index];
    const metadata::Protocol::Output out = node.protocol->take_output(now);
    for (const auto& [to, frame] : out.frames) send_frame(index, index_.at(to), frame);

    for (const auto& [member, state] : out.changes.all()) check(index, {member, metadata::to_map(state)});
    node.merged += out.counts.entries_merged;
    node.leaves_unconfirmed += out.counts.leaves_unconfirmed;
    EXPECT_EQ(out.counts.entries_invalid, 0U);
    if (out.may_exit) node.may_exit_at = now;

    if (std::exchange(node.timer, out.next_due) == out.next_due || out.next_due == Instant::max()) return;
    at(out.next_due, [this, index] {
        if (nodes[index].is_running && nodes[index].timer == now) flush(index);
    });
}

void MetadataModel::send_frame(std::size_t from, std::size_t to, const metadata::EncodedFrame& bytes) {
    if (!nodes[from].monitored.contains(to) && !nodes[to].monitored.contains(from))
        traffic.unmonitored_links.insert(std::minmax(from, to));

    ++traffic.frames;
    traffic.bytes += bytes.size() + 5;
    transmit(from, to, bytes.size() + 5, [=, this] {
        const metadata::Frame frame = metadata::Frame::decode(bytes).value();
        for (const metadata::Record& record : frame.records) {
            const auto* digest = std::get_if<metadata::record::Digest>(&record);
            if (digest != nullptr && digest->last == metadata::owner_id_max) ++traffic.digests;
        }
        nodes[to].protocol->on_frame(nodes[from].address, frame, now);
    });
}

void MetadataModel::transmit(std::size_t from, std::size_t to, std::size_t bytes,
                             const std::function<void()>& deliver) {
    if (cuts.contains({from, to}) || random.chance(network.lost_permille, 1000)) return;
    Instant sent = now;
    if (const std::uint64_t rate = nodes[to].bytes_per_second; rate != 0) {
        Instant& busy_until = busy_until_[{from, to}];
        sent = busy_until = std::max(busy_until, now) + Duration{bytes * 1'000'000'000 / rate};
        traffic.queueing_max = std::max(traffic.queueing_max, sent - now);
    }

    for (int copies = random.chance(network.repeated_permille, 1000) ? 2 : 1; copies > 0; --copies)
        at(sent + network.delay + Duration{random.between(0, network.jitter.count())}, [=, this] {
            if (!nodes[to].is_running) return;
            deliver();
            flush(to);
        });
}

// --- checks

void MetadataModel::check(std::size_t index, const MetadataChanged& change) {
    Node& node = nodes[index];
    const std::size_t owner = index_.at(change.member);
    ASSERT_EQ(change.metadata.empty(), !node.view->has_member(change.member)) << index << " of " << owner;
    if (change.metadata.empty()) return;

    const std::size_t n = std::stoul(change.metadata.at("n"));
    std::vector<std::size_t>& heard = node.heard[owner];
    ASSERT_TRUE(heard.empty() || n > heard.back()) << index << " went back to " << n << " of " << owner;
    ASSERT_EQ(change.metadata, nodes[owner].written.at(n - 1));
    heard.push_back(n);
    if (on_heard) on_heard(index, owner, n);
}

bool MetadataModel::knows(std::size_t node, std::size_t owner) const {
    const auto heard = nodes[node].heard.find(owner);
    return (heard == nodes[node].heard.end() ? 0 : heard->second.back()) == nodes[owner].written.size();
}

bool MetadataModel::has_converged() const {
    const auto stays = [](const Node& node) { return node.is_running && node.status == MemberStatus::Up; };
    for (std::size_t node = 0; node < nodes.size(); ++node)
        for (std::size_t owner = 0; owner < nodes.size(); ++owner)
            if (stays(nodes[node]) && stays(nodes[owner]) && !knows(node, owner)) return false;
    return true;
}

bool MetadataModel::is_quiet() const { return events_.empty(); }

// --- time

bool MetadataModel::step(Instant until) {
    if (events_.empty() || events_.begin()->first > until) {
        now = until;
        return false;
    }
    const auto event = events_.extract(events_.begin());
    now = event.key();
    event.mapped()();
    return true;
}

void MetadataModel::run_for(Duration time) {
    for (const Instant until = now + time; step(until);) {
    }
    for (const Node& node : nodes)
        if (time >= std::chrono::seconds{1}) node.protocol->check_invariants();
}

bool MetadataModel::run_until(const std::function<bool()>& done, Duration limit) {
    for (const Instant until = now + limit; !done() && now < until;)
        run_for(std::min<Duration>(std::chrono::milliseconds{1} + limit / 200, until - now));
    return done();
}

} // namespace muster::test

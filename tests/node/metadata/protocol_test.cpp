// SPDX-License-Identifier: Apache-2.0
#include "node/metadata/protocol.hpp"

#include "model.hpp"
#include <gtest/gtest.h>
#include <numeric>

namespace muster::test {
namespace {

using namespace std::chrono_literals;

bool converges(MetadataModel& model, Duration limit) {
    return model.run_until([&] { return model.has_converged(); }, limit);
}

/// Every member has one version, and the rounds have ended.
void settle(MetadataModel& model) {
    model.publish();
    for (std::size_t node = 0; node < model.nodes.size(); ++node) model.update(node);
    ASSERT_TRUE(converges(model, 5s));
    ASSERT_TRUE(model.run_until([&] { return model.is_quiet(); }, 120s));
    model.traffic.frames = model.traffic.bytes = 0;
}

/// Not the root.
std::size_t busiest_forwarder(const MetadataModel& model) {
    std::size_t best = 1;
    for (std::size_t node = 2; node < model.nodes.size(); ++node)
        if (model.tree_neighbours(node).size() > model.tree_neighbours(best).size()) best = node;
    return best;
}

/// As a graceful leave goes on after the last update. The others remove the node as soon as it may exit.
void leave(MetadataModel& model, const std::vector<std::size_t>& leavers) {
    for (const std::size_t node : leavers) model.nodes[node].status = MemberStatus::Exiting;
    model.publish();
    model.run_for(model.network.view_delay_max);
    for (const std::size_t node : leavers) model.prepare_exit(node);
    for (std::size_t left = leavers.size(); left > 0; model.run_for(100us))
        for (const std::size_t index : leavers) {
            MetadataModel::Node& node = model.nodes[index];
            if (!node.may_exit_at || !std::exchange(node.is_running, false)) continue;
            node.status = MemberStatus::Removed;
            model.publish();
            --left;
        }
}

void expect_last_update_everywhere(const MetadataModel& model, std::size_t leaver) {
    EXPECT_EQ(model.nodes[leaver].leaves_unconfirmed, 0U);
    for (std::size_t node = 0; node < model.nodes.size(); ++node)
        EXPECT_TRUE(!model.nodes[node].is_running || model.knows(node, leaver)) << node << " of " << leaver;
}

// --- the tree

TEST(MetadataTree, SpansAllMembersOnMonitorLinks) {
    for (const std::size_t size : {2U, 10U, 11U, 12U, 60U}) {
        MetadataModel model{size};
        model.add_many(size);
        for (std::size_t i = 0; i < 8; ++i) model.add({.data_center = i % 2 == 0 ? "east" : "west"});
        for (std::size_t i = 0; i < 6; ++i) model.add({.is_voting = false});
        settle(model);

        std::size_t ends = 0;
        for (std::size_t node = 0; node < model.nodes.size(); ++node)
            for (const std::size_t other : model.tree_neighbours(node)) {
                EXPECT_EQ(std::ranges::count(model.tree_neighbours(other), node), 1);
                ++ends;
            }
        EXPECT_EQ(ends, 2 * (model.nodes.size() - 1));
        EXPECT_TRUE(model.traffic.unmonitored_links.empty()) << size;
    }
}

/// Otherwise a mixed cluster would push every update along two trees.
TEST(MetadataTree, IsThatOfThePreviousRelease) {
    std::uint64_t hash = 0;
    for (const std::size_t size : {2U, 3U, 12U, 16U, 80U}) {
        MetadataModel model{size};
        for (std::size_t i = 0; i < size; ++i) model.add({.is_voting = i % 5 != 4});
        for (std::size_t i = 6; i < size; i += 7) model.nodes[i].status = MemberStatus::Exiting;
        if (size > 12) model.accuse(1, 2);
        model.publish();
        for (std::size_t node = 0; node < size; ++node) {
            if (node == 2 || node % 7 == 6) continue; // outside the tree
            for (const std::size_t other : model.tree_neighbours(node))
                hash = hash * 31 + node * size + other;
        }
    }
    EXPECT_EQ(hash, 6750730368599038565U); // as in 0.15.0
}

TEST(MetadataTree, ALostDataCenterSeparatesNoOthers) {
    MetadataModel model{1};
    for (std::size_t i = 0; i < 9; ++i) model.add({.data_center = std::string(1, "abc"[i % 3])});
    settle(model);
    for (const std::size_t lost : {0U, 3U, 6U}) {
        model.nodes[lost].is_running = false;
        for (const std::size_t observer : {1U, 2U}) model.accuse(observer, lost);
    }
    model.publish();
    model.update(7);
    EXPECT_TRUE(converges(model, 50ms));
}

// --- healthy links

TEST(MetadataGossip, IsSilentWhileNobodyHasMetadata) {
    MetadataModel model{1};
    model.add_many(20);
    model.publish();
    EXPECT_TRUE(model.is_quiet());
    EXPECT_EQ(model.traffic.frames, 0U);
}

TEST(MetadataGossip, SendsALoneUpdateAtOnceInOneFramePerMember) {
    MetadataModel model{1};
    model.add_many(100);
    settle(model);
    model.update(99);
    model.run_for(8 * model.network.delay);
    EXPECT_TRUE(model.has_converged());
    EXPECT_EQ(model.traffic.frames, 99U);
    EXPECT_TRUE(model.traffic.unmonitored_links.empty());
}

TEST(MetadataGossip, SendsOnlyTheChangedKeys) {
    MetadataModel model{1};
    model.add_many(2);
    model.update(0, {{"large", std::string(900, 'x')}, {"gone", "soon"}});
    settle(model);
    model.update(0, {{"gone", ""}});
    ASSERT_TRUE(converges(model, 10ms));
    EXPECT_LT(model.traffic.bytes, 40U);
}

TEST(MetadataGossip, DeliversAHundredUpdatesASecondUnmergedAlsoInBursts) {
    for (const std::size_t burst : {1U, 10U, 25U}) {
        MetadataModel model{burst};
        model.network.delay = burst == 10 ? 30ms : 1ms;
        model.add_many(30);
        model.publish();
        for (std::size_t made = 0; made < 300; made += burst) {
            for (std::size_t i = 0; i < burst; ++i)
                model.update(29, {{"text", std::string(burst == 25 ? 1000 : 0, static_cast<char>('a' + i))}});
            model.run_for(10ms * static_cast<std::int64_t>(burst));
        }
        ASSERT_TRUE(converges(model, 1s));
        for (const auto& node : model.nodes) EXPECT_EQ(node.heard.at(29).size(), 300U) << burst;
    }
}

TEST(MetadataGossip, DeliversABurstOfAThousandUpdatesUnmerged) {
    MetadataModel model{1};
    model.add_many(4);
    settle(model);
    for (int i = 0; i < 1000; ++i) model.update(3);
    ASSERT_TRUE(converges(model, 1s));
    for (const auto& node : model.nodes) EXPECT_EQ(node.heard.at(3).size(), 1001U);
}

TEST(MetadataGossip, BatchesABusyClusterWithinFortyBytesPerUpdateAndMember) {
    MetadataModel model{1};
    model.add_many(50);
    settle(model);
    constexpr std::size_t updates = 2000;
    for (std::size_t i = 0; i < updates; ++i) {
        model.update(i % 50);
        model.run_for(1ms);
    }
    ASSERT_TRUE(converges(model, 200ms));
    for (const auto& node : model.nodes)
        for (const auto& [owner, heard] : node.heard) ASSERT_EQ(heard.size(), 1 + updates / 50);
    EXPECT_LT(model.traffic.bytes, 40 * updates * 49);
    EXPECT_LT(model.traffic.frames, updates * 49 / 5);
}

TEST(MetadataGossip, GivesAJoinerOneSnapshotOfEachMember) {
    MetadataModel model{1};
    model.add_many(metadata::Frame::stamps_max + 20); // its digest has two parts
    model.publish();
    model.run_for(1s);
    for (int round = 0; round < 2; ++round)
        for (std::size_t node = 0; node < model.nodes.size(); ++node) model.update(node);
    ASSERT_TRUE(converges(model, 900ms));
    model.run_for(1500ms);

    const std::size_t joiner = model.add({});
    model.publish();
    ASSERT_TRUE(converges(model, 100ms));
    for (const auto& [owner, heard] : model.nodes[joiner].heard) EXPECT_EQ(heard.size(), 1U);
}

TEST(MetadataGossip, RequestsAnEntryThatHasOvertakenItsMember) {
    for (std::uint64_t seed = 0; seed < 10; ++seed) {
        MetadataModel model{seed};
        model.add_many(20);
        settle(model);
        model.network.view_delay_max = 100ms;
        model.update(model.add({}));
        model.publish();
        EXPECT_TRUE(converges(model, 500ms)) << seed;
    }
}

// --- faults

TEST(MetadataGossip, MergesVersionsForASlowLinkOnlyAndKeepsItsQueueShort) {
    MetadataModel model{1};
    model.add_many(5);
    settle(model);
    model.nodes[4].bytes_per_second = 32'000;
    for (std::size_t i = 0; i < 4000; ++i) {
        model.update(i % 4, {{"text", std::string(200, static_cast<char>('a' + i % 26))}});
        model.run_for(2ms);
    }
    EXPECT_TRUE(converges(model, 2s));
    EXPECT_LT(model.traffic.queueing_max, 350ms);
    EXPECT_LT(model.nodes[4].heard.at(1).size(), 400U);
    EXPECT_GT(model.nodes[0].merged, 0U);
    EXPECT_EQ(model.nodes[3].heard.at(1).size(), 1001U);
}

TEST(MetadataGossip, SendsAFrozenPeerNoMoreThanOneWindow) {
    MetadataModel model{1};
    model.add_many(2);
    settle(model);
    model.nodes[1].is_running = false;
    for (std::size_t i = 0; i < 1000; ++i) {
        model.update(0, {{"text", std::string(500, static_cast<char>('a' + i % 26))}});
        model.run_for(10ms);
    }
    EXPECT_LT(model.traffic.bytes, 10'000U);
    model.nodes[1].is_running = true;
    EXPECT_TRUE(converges(model, 10s));
}

TEST(MetadataGossip, RoutesRoundAForwarderAsSoonAsItIsUnreachable) {
    for (const bool is_root : {false, true}) {
        MetadataModel model{1};
        model.add_many(60);
        settle(model);
        const std::size_t dead = is_root ? 0 : busiest_forwarder(model);
        const std::size_t owner = model.tree_neighbours(dead).back();
        model.nodes[dead].is_running = false;
        model.update(owner);
        ASSERT_FALSE(converges(model, 300ms));

        model.accuse(owner, dead);
        model.publish();
        EXPECT_TRUE(converges(model, 100ms));
        EXPECT_TRUE(model.traffic.unmonitored_links.empty());
    }
}

TEST(MetadataGossip, ReachesAndHearsAMemberWithOneBrokenLink) {
    MetadataModel model{1};
    model.add_many(20);
    settle(model);
    const std::size_t accused = *model.nodes[5].monitored.begin();
    model.cuts = {{5, accused}, {accused, 5}};
    model.accuse(5, accused);
    model.publish();
    model.update(5);
    model.update(accused);
    EXPECT_TRUE(converges(model, 100ms));
}

TEST(MetadataGossip, RepairsALostLastFrameInTheNextRound) {
    MetadataModel model{1};
    model.add_many(2);
    settle(model);
    model.network.lost_permille = 1000;
    model.update(1);
    model.network.lost_permille = 0;
    EXPECT_FALSE(converges(model, 900ms));
    EXPECT_TRUE(converges(model, 200ms));
}

/// An update is always under way, so most comparisons find a difference.
double digests_per_member_and_second(std::size_t size) {
    constexpr int seconds = 6;
    MetadataModel model{1};
    model.network.delay = 100ms;
    model.add_many(size);
    model.publish();
    for (int i = 0; i < 5 * seconds; ++i) {
        model.update(0);
        model.run_for(200ms);
    }
    return static_cast<double>(model.traffic.digests) / static_cast<double>(size * seconds);
}

TEST(MetadataGossip, SendsFewerDigestsPerMemberAboveAHundredMembers) {
    const double in_large_cluster = digests_per_member_and_second(200);
    EXPECT_GT(in_large_cluster, 0);
    EXPECT_LT(in_large_cluster, 0.7 * digests_per_member_and_second(100));
}

TEST(MetadataGossip, RepairsALostLastFrameInTheLaterRoundOfALargeCluster) {
    MetadataModel model{1};
    model.add_many(150); // a round takes 1.25 to 1.75 s
    model.publish();
    model.update(0);
    ASSERT_TRUE(converges(model, 5s));
    ASSERT_TRUE(model.run_until([&] { return model.is_quiet(); }, 120s));
    std::size_t leaf = model.nodes.size() - 1;
    while (leaf > 0 && model.tree_neighbours(leaf).size() != 1) --leaf;

    model.network.lost_permille = 1000;
    model.update(leaf);
    model.network.lost_permille = 0;
    EXPECT_FALSE(converges(model, 1200ms));
    EXPECT_TRUE(converges(model, 1s));
}

TEST(MetadataGossip, RepairsAGapWithoutWaitingForARound) {
    MetadataModel model{1};
    model.add_many(2);
    settle(model);
    model.network.lost_permille = 1000;
    model.update(1);
    model.network.lost_permille = 0;
    model.update(1);
    EXPECT_TRUE(converges(model, 50ms));
    EXPECT_EQ(model.nodes[0].heard.at(1).size(), 3U);
}

TEST(MetadataGossip, ResendsAsSoonAsAConnectionIsBack) {
    MetadataModel model{1};
    model.add_many(2);
    settle(model);
    model.cuts = {{1, 0}};
    model.update(1);
    model.cuts = {};
    model.nodes[1].protocol->on_link(model.nodes[0].address);
    model.publish();
    EXPECT_TRUE(converges(model, 50ms));
}

TEST(MetadataGossip, RepairsOverOtherLinksWhatTheTreeCannotCarry) {
    MetadataModel model{1};
    model.add_many(5);
    settle(model);
    model.cuts = {{0, 4}, {4, 0}};
    model.update(4);
    model.update(0);
    EXPECT_TRUE(converges(model, 30s));
}

TEST(MetadataGossip, NeverBringsBackTheEntryOfARemovedMember) {
    MetadataModel model{1};
    model.add_many(12);
    settle(model);
    model.network.view_delay_max = 5s;
    model.nodes[7].status = MemberStatus::Removed;
    model.publish();
    for (int i = 0; i < 60; ++i) {
        model.update(7);
        model.run_for(100ms);
    }
    for (const auto& node : model.nodes)
        EXPECT_TRUE(node.protocol->table().of(model.nodes[7].address).empty());
    EXPECT_TRUE(model.run_until([&] { return model.is_quiet(); }, 120s));
}

TEST(MetadataGossip, IgnoresNonMembersAndVersionsOfItsOwnEntry) {
    MetadataModel model{1};
    model.add_many(2);
    settle(model);
    const std::size_t outsider = model.add({});
    metadata::Protocol& protocol = *model.nodes[0].protocol;
    const auto frame_about = [&](std::size_t owner) {
        const metadata::Stamp stamp{metadata::id_of(model.nodes[owner].address), 9};
        return metadata::Frame{.records = {metadata::record::Snapshot{stamp, "k=v\n"}}};
    };
    protocol.on_frame(model.nodes[outsider].address, frame_about(1), model.now);
    protocol.on_frame(model.nodes[1].address, frame_about(0), model.now);
    protocol.on_frame(model.nodes[1].address, frame_about(outsider), model.now);

    const metadata::Protocol::Output out = protocol.take_output(model.now);
    EXPECT_TRUE(out.changes.all().empty());
    EXPECT_EQ(out.counts.messages_ignored, 1U);
    EXPECT_EQ(out.counts.entries_invalid, 1U);
    EXPECT_EQ(out.counts.entries_unknown_owner, 1U);
}

/// Well-formed, about one of `owners`, and with numbers that are small or at a limit.
metadata::Record draw_senseless_record(sim::Random& random, const std::vector<metadata::OwnerId>& owners) {
    namespace record = metadata::record;
    const auto number = [&] { return random.chance(1, 50) ? UINT64_MAX - random.below(2) : random.below(6); };
    const metadata::Stamp stamp{owners[random.below(owners.size())], number()};
    static const std::string value = std::string(600, 'v') + "\n";
    static const std::array lines{"k0=" + value, "k1=" + value, "k2=" + value};
    const std::string_view pairs = lines.at(random.below(lines.size()));
    switch (random.below(8)) {
    case 0: return record::Change{stamp, pairs};
    case 1: return record::Snapshot{stamp, random.chance(1, 2) ? pairs : ""};
    case 2: return record::Request{stamp};
    case 3: return record::Summary{number(), random.chance(1, 2)};
    case 4: return record::Digest{.wants_reply = random.chance(1, 2), .stamps = {stamp}};
    case 5: return record::Ack{random.below(20'000)};
    case 6: return record::Poll{stamp, number()};
    default: return record::PollReply{stamp.owner, number(), static_cast<std::uint32_t>(number())};
    }
}

TEST(MetadataGossip, KeepsItsInvariantsAndItsOwnEntryWhateverAMemberSends) {
    for (std::uint64_t seed = 0; seed < 20; ++seed) {
        MetadataModel model{seed};
        sim::Random& random = model.random;
        model.add_many(5);
        model.publish();
        model.add({}); // not a member
        std::vector<metadata::OwnerId> owners;
        for (const auto& node : model.nodes) owners.push_back(metadata::id_of(node.address));

        const MetadataModel::Node& victim = model.nodes[seed % 5];
        Instant now = model.now;
        MemberMetadata own;
        for (int step = 0; step < 400; ++step) {
            if (step % 100 == 50) own["n"] = std::to_string(step);
            victim.protocol->set_own(metadata::to_pairs(own), now);
            if (step == 300) victim.protocol->prepare_exit(now);

            const metadata::Frame sent{.is_tree_link = random.chance(1, 2),
                                       .is_eager = random.chance(1, 2),
                                       .wants_ack = random.chance(1, 2),
                                       .records = {draw_senseless_record(random, owners)}};
            const metadata::EncodedFrame bytes = sent.encode();
            if (const auto frame = metadata::Frame::decode(bytes))
                victim.protocol->on_frame(model.nodes[random.below(owners.size())].address, *frame, now);
            if (random.chance(1, 2)) continue;

            now += 1ms * random.between(0, 100);
            for (const auto& [to, reply] : victim.protocol->take_output(now).frames)
                ASSERT_TRUE(metadata::Frame::decode(reply)) << seed;
            victim.protocol->check_invariants();
            ASSERT_EQ(victim.protocol->table().of(victim.address), own) << seed;
        }
    }
}

// --- leaving

TEST(MetadataGossip, DeliversTheLastUpdateBeforeAnExit) {
    for (std::uint64_t seed = 0; seed < 12; ++seed) {
        SCOPED_TRACE(seed);
        MetadataModel model{seed};
        for (std::size_t i = 0; i < 30; ++i) model.add({.data_center = i % 5 == 4 ? "b" : "a"});
        settle(model);
        model.network.view_delay_max = 1ms * (seed % 4);
        std::vector<std::size_t> leavers(seed % 2 == 0 ? 1 : 12);
        std::iota(leavers.begin(), leavers.end(), seed);
        for (int i = 0; i < 2; ++i) {
            model.run_for(1ms);
            for (const std::size_t node : leavers) model.update(node);
        }
        leave(model, leavers);
        for (const std::size_t node : leavers) expect_last_update_everywhere(model, node);
    }
}

TEST(MetadataGossip, DelaysAnExitUntilTheTreeAvoidsADeadForwarder) {
    MetadataModel model{1};
    model.add_many(30);
    settle(model);
    model.nodes[0].is_running = false;
    model.update(29);
    model.nodes[29].status = MemberStatus::Exiting;
    model.publish();
    model.prepare_exit(29);
    model.run_for(800ms);
    ASSERT_FALSE(model.nodes[29].may_exit_at);

    model.accuse(1, 0);
    model.publish();
    ASSERT_TRUE(model.run_until([&] { return model.nodes[29].may_exit_at.has_value(); }, 1s));
    expect_last_update_everywhere(model, 29);
}

TEST(MetadataGossip, DelaysAnExitOnlyForARecentUpdateAndNotForEver) {
    MetadataModel model{1};
    model.add_many(3);
    settle(model);
    model.run_for(metadata::Protocol::settled_after);
    model.nodes[0].is_running = false;
    const Instant began = model.now;
    model.update(2);
    model.prepare_exit(1);
    model.prepare_exit(2);
    model.run_for(5s);
    EXPECT_EQ(model.nodes[1].may_exit_at, began);
    EXPECT_EQ(model.nodes[2].may_exit_at, began + metadata::Protocol::exit_wait_max);
    EXPECT_EQ(model.nodes[2].leaves_unconfirmed, 1U);
}

// --- everything at once

class MetadataChaos {
public:
    explicit MetadataChaos(std::uint64_t seed) : model(seed), data_centers_(1 + model.random.below(3)) {
        model.network = {.delay = 1ms * random_.between(1, 40),
                         .jitter = 1ms * random_.between(0, 300),
                         .lost_permille = random_.below(400),
                         .repeated_permille = random_.below(200),
                         .view_delay_max = 1ms * random_.between(0, 2000)};
        for (std::uint64_t left = 2 + random_.below(24); left > 0; --left) join();
        model.publish();
    }

    void step() {
        const std::size_t node = random_.below(model.nodes.size());
        if (random_.chance(1, 12)) return disturb(node);
        for (std::uint64_t left = 1 + random_.below(4); left > 0 && model.nodes[node].is_running; --left)
            model.update(node,
                         {{"k" + std::to_string(random_.below(4)), std::string(random_.below(200), 'v')}});
        model.run_for(1ms * random_.between(0, 100));
    }

    void heal() {
        model.network.lost_permille = 0;
        model.cuts.clear();
        model.withdraw_accusations();
        for (auto& node : model.nodes)
            if (!node.is_running || node.status != MemberStatus::Up) node.status = MemberStatus::Removed;
        model.publish();
    }

    MetadataModel model;

private:
    void join() {
        const bool is_voting = random_.chance(4, 5);
        model.add({is_voting, std::to_string(random_.below(data_centers_))});
    }

    void disturb(std::size_t index) {
        MetadataModel::Node& node = model.nodes[index];
        const std::size_t other = random_.below(model.nodes.size());
        switch (random_.below(7)) {
        case 0: node.is_running = false; break;
        case 1: node.status = MemberStatus::Removed; break;
        case 2:
            if (node.status != MemberStatus::Up || !node.is_running) break;
            node.status = MemberStatus::Exiting;
            model.prepare_exit(index);
            break;
        case 3:
            if (other != index) model.accuse(other, index);
            break;
        case 4:
            model.cuts.clear();
            for (std::size_t a = 0; a < index; ++a)
                for (std::size_t b = index; b < model.nodes.size(); ++b) model.cuts.insert({{a, b}, {b, a}});
            break;
        default: join();
        }
        model.publish();
    }

    sim::Random& random_ = model.random;
    const std::uint64_t data_centers_;
};

TEST(MetadataGossip, ConvergesDespiteLossReorderingPartitionsAndChurn) {
    for (std::uint64_t seed = 0; seed < 20 && !HasFailure(); ++seed) {
        SCOPED_TRACE(seed);
        MetadataChaos chaos{seed};
        for (int step = 0; step < 200; ++step) chaos.step();
        chaos.heal();
        ASSERT_TRUE(converges(chaos.model, 30s));
        ASSERT_TRUE(chaos.model.run_until([&] { return chaos.model.is_quiet(); }, 300s));
    }
}

} // namespace
} // namespace muster::test

// SPDX-License-Identifier: Apache-2.0
// Each path that looks only at what changed gives the result of the full computation. The histories are
// seeded, and the largest ones cross the block sizes of identical_prefix() and the words of a SeenSet.
#include "../sample.hpp"
#include "base/split_mix64.hpp"
#include "cluster/core/unseen_targets.hpp"
#include "cluster/state/differences.hpp"
#include "cluster/state/seen_positions.hpp"

#include "cluster/core/gossip_targets.hpp"
#include "cluster/state/gossip_check.hpp"
#include "cluster/state/gossip_limits.hpp"
#include <array>
#include <gtest/gtest.h>
#include <map>
#include <muster/cluster/state/gossip_delta.hpp>
#include <set>

namespace muster::incremental_test {
namespace {

using Counters = std::map<Hash128, std::uint64_t>;

std::vector<VectorClock::Entry> entries_of(const Counters& counters) {
    std::vector<VectorClock::Entry> entries;
    entries.reserve(counters.size());
    for (const auto& [key, counter] : counters) entries.push_back({key, counter});
    return entries;
}

/// A cluster as plain maps, from which each version is built with nothing reused.
class Model {
public:
    Model(std::uint64_t seed, std::size_t size) : random_(seed), is_multi_dc_(seed % 3 == 0) {
        while (members_.size() < size) join(MemberStatus::Up);
        for (const auto& [node, member] : members_)
            if (below(4) != 0) counters_[node.key()] = 1 + below(5);
    }

    std::size_t below(std::size_t end) { return random_() % end; }
    UniqueAddress stranger() { return sample::node("n" + std::to_string(below(1000)), ++last_uid_); }
    /// Often one of the first, since those lead.
    Member any_member() {
        const std::size_t among = below(2) == 0 ? members_.size() : std::min<std::size_t>(3, members_.size());
        return std::next(members_.begin(), static_cast<std::ptrdiff_t>(below(among)))->second;
    }

    /// Makes one change here, and the same by Gossip's own functions.
    Gossip change(const Gossip& gossip) {
        const Member member = any_member();
        const UniqueAddress& node = member.unique_address();
        switch (below(8)) {
        case 0: return gossip.update(std::vector{join(MemberStatus::Joining), join(MemberStatus::Up)});
        case 1: return gossip.update(std::vector{put(member.with_same_identity(node, any_status(), 7))});
        case 2: return gossip.update(std::vector{put(new_member(node, member.status()))});
        case 3:
            return members_.size() > 2 ? remove(gossip, {node, any_member().unique_address(), stranger()})
                                       : gossip;
        case 4: return forget_a_tombstone(gossip);
        case 5: ++counters_[node.key()]; return gossip.increment(node);
        case 6: table_ = table_.unreachable(any_member().unique_address(), node); break;
        default: make_one_reachable(); break;
        }
        return gossip.with_reachability(table_);
    }

    /// Replaces the seen set with none, some or all of the members.
    Gossip mark_seen(const Gossip& gossip) {
        const std::size_t eighths = std::array<std::size_t, 4>{0, 1, 7, 8}[below(4)];
        SeenSet bits{members_.size()};
        seen_.clear();
        std::size_t i = 0;
        for (const auto& [node, member] : members_) {
            if (below(8) < eighths) {
                seen_.insert(node);
                bits.set(i);
            }
            ++i;
        }
        return gossip.clear_seen().merge_seen(bits);
    }

    Gossip build() const {
        std::vector<Member> members;
        members.reserve(members_.size());
        for (const auto& [node, member] : members_)
            members.push_back(member.copy_with_up_number(member.up_number()));
        std::vector<Tombstone> tombstones;
        tombstones.reserve(tombstones_.size());
        for (const auto& [node, time] : tombstones_) tombstones.push_back({node, time});
        return Gossip::from_parts(std::move(members), seen(), table_,
                                  VectorClock::from_entries(entries_of(counters_)), std::move(tombstones))
            .value();
    }
    std::vector<UniqueAddress> seen() const { return {seen_.begin(), seen_.end()}; }

private:
    MemberStatus any_status() {
        using enum MemberStatus;
        return std::array{Joining, WeaklyUp, Up, Leaving, Exiting, Down}[below(6)];
    }
    Member new_member(const UniqueAddress& node, MemberStatus status) {
        std::vector<std::string> roles{"shard-" + std::to_string(below(4))};
        if (below(3) == 0) roles.push_back("rare-" + std::to_string(below(50)));
        if (below(12) == 0)
            for (int i = 0; i < 10; ++i) roles.push_back("many-" + std::to_string(i));
        if (is_multi_dc_ && below(5) == 0) roles.push_back(dc_role("far"));
        return {node, status, std::move(roles), static_cast<std::int32_t>(1 + below(100))};
    }
    Member put(const Member& member) {
        members_.insert_or_assign(member.unique_address(), member);
        return member;
    }
    Member join(MemberStatus status) { return put(new_member(stranger(), status)); }
    Gossip remove(const Gossip& gossip, const std::vector<UniqueAddress>& nodes) {
        const WallTime now{static_cast<std::int64_t>(below(1000))};
        for (const UniqueAddress& node : nodes) {
            members_.erase(node);
            seen_.erase(node);
            counters_.erase(node.key());
            tombstones_[node] = now;
        }
        table_ = table_.remove(nodes);
        return gossip.remove(nodes, now);
    }
    Gossip forget_a_tombstone(const Gossip& gossip) {
        if (tombstones_.empty()) return gossip;
        const std::vector nodes{tombstones_.begin()->first};
        tombstones_.erase(tombstones_.begin());
        return gossip.without_tombstones(nodes);
    }
    void make_one_reachable() {
        if (table_.records().empty()) return;
        const Reachability::Record row = table_.records()[below(table_.records().size())];
        table_ = table_.reachable(row.observer, row.subject);
    }

    SplitMix64 random_;
    bool is_multi_dc_;
    std::int64_t last_uid_ = 0;
    std::map<UniqueAddress, Member> members_;
    std::map<UniqueAddress, WallTime> tombstones_;
    std::set<UniqueAddress> seen_;
    Counters counters_;
    Reachability table_;
};

/// Calls `check(model, before, after)` for each step, of one to three changes, of each history.
template <class Check>
void for_each_step(Check check) {
    constexpr std::array<std::size_t, 8> sizes{3, 3, 4, 6, 9, 20, 64, 300};
    for (std::uint64_t seed = 0; seed < 24; ++seed) {
        Model model{seed, sizes[seed % sizes.size()]};
        Gossip before = model.build();
        for (int step = 0; step < 20 && !::testing::Test::HasFailure(); ++step) {
            SCOPED_TRACE("seed " + std::to_string(seed) + ", step " + std::to_string(step));
            Gossip after = model.mark_seen(before);
            for (std::size_t left = 1 + model.below(3); left > 0; --left) after = model.change(after);
            check(model, before, after);
            before = after;
        }
    }
}

void expect_same(const Gossip& made, const Gossip& full) {
    made.check();
    EXPECT_EQ(made.version_id(), full.version_id());
    EXPECT_EQ(made.seen_digest(), full.seen_digest());
    EXPECT_TRUE(std::ranges::equal(made.members(), full.members(), &Member::same_content));
    EXPECT_TRUE(std::ranges::equal(made.tombstones(), full.tombstones()));
    EXPECT_TRUE(made.overview().seen == full.overview().seen);
    EXPECT_TRUE(made.version() == full.version());
    EXPECT_TRUE(made.reachability() == full.reachability());
    EXPECT_EQ(made.is_multi_dc(), full.is_multi_dc());
}

TEST(Incremental, ChangesGiveTheGossipThatIsBuiltFromItsParts) {
    for_each_step([](const Model& model, const Gossip&, const Gossip& after) {
        expect_same(after, model.build());
        EXPECT_TRUE(after.seen_nodes() == model.seen());
    });
}

TEST(Incremental, ADeltaGivesTheGossipThatIsBuiltFromItsParts) {
    for_each_step([](const Model& model, const Gossip& before, const Gossip& after) {
        const Gossip full = model.build();
        const auto delta = difference(before, after);
        const auto unshared = difference(before, full);
        ASSERT_EQ(delta.has_value(), unshared.has_value());
        if (!delta) return;
        EXPECT_EQ(delta->size(), unshared->size());
        const auto made = apply(*delta, before, full.overview().seen);
        ASSERT_TRUE(made.has_value()) << made.error().message();
        expect_same(*made, full);
    });
}

TEST(Incremental, ADeltaWithoutMembershipChangesSharesMembersAndTombstones) {
    const Gossip base =
        sample::gossip({sample::member("a"), sample::member("b")}).remove(sample::nodes({"b"}), WallTime{1});
    const Gossip made =
        apply(difference(base, base.increment(sample::node("a"))).value(), base, SeenSet{1}).value();
    EXPECT_EQ(made.members().data(), base.members().data());
    EXPECT_EQ(made.tombstones().data(), base.tombstones().data());
}

TEST(Incremental, ADeltaThatChangesAMemberThatIsGoneIsRefused) {
    const Gossip base = sample::gossip({sample::member("a"), sample::member("b")});
    GossipDelta delta = difference(base, base.remove(sample::nodes({"b"}), WallTime{1})).value();
    delta.changed = {{1, MemberStatus::Down, 1}};
    const auto made = apply(delta, base, SeenSet{1});
    ASSERT_FALSE(made.has_value());
    EXPECT_NE(made.error().message().find("a member that it also removes"), std::string::npos);
}

constexpr std::size_t fault_count = 8;

Gossip with_fault(std::size_t fault, Model& model, const Gossip& gossip) {
    const Member member = model.any_member();
    const UniqueAddress& node = member.unique_address();
    const UniqueAddress foreign{Address::remote("akka.tcp", "other", "n5", 2551), Uid{1}};
    const auto with = [](const Gossip& g, const Member& m) { return g.update(std::span{&m, 1}); };
    const auto without = [&](const UniqueAddress& n) { return gossip.remove(std::span{&n, 1}, WallTime{}); };
    switch (fault) {
    case 0: return with(gossip, {foreign, MemberStatus::Up});
    case 1: return without(foreign);
    case 2: return with(gossip, member.copy_with_up_number(0));
    case 3: return with(gossip, {node, MemberStatus::Up, {std::string(role_bytes_max + 1, 'r')}});
    case 4: return with(without(node), member);
    case 5: return without(node).increment(node);
    case 6: return gossip.increment(model.stranger());
    default: break;
    }
    const UniqueAddress removed = gossip.tombstones().empty() ? foreign : gossip.tombstones().front().node;
    return with(gossip, {removed, MemberStatus::Up});
}

TEST(Incremental, ValidationAgainstAKnownGossipGivesTheAnswerOfFullValidation) {
    for_each_step([](Model& model, const Gossip& before, const Gossip& after) {
        EXPECT_TRUE(check_possible(after, before).has_value());
        const Gossip faulty = with_fault(model.below(fault_count), model, after);
        const auto full = check_possible(faulty);
        const auto partial = check_possible(faulty, before);
        ASSERT_FALSE(full.has_value());
        ASSERT_FALSE(partial.has_value()) << full.error().message();
        EXPECT_EQ(partial.error().message(), full.error().message());
    });
}

/// One line per member event and role leader event, from whole states.
std::vector<std::string> expected_events(const MembershipState& before, const MembershipState& after) {
    std::vector<std::string> lines;
    for (const Member& m : before.members())
        if (!after.latest().has_member(m.unique_address()))
            lines.push_back(m.unique_address().to_string() + " Removed");
    for (const Member& m : after.members()) {
        const Member* old = before.latest().find(m.unique_address());
        if (old == nullptr || old->status() != m.status() || old->up_number() != m.up_number())
            lines.push_back(m.unique_address().to_string() + ' ' + std::string(to_string(m.status())));
    }
    auto old_leaders = before.role_leaders();
    auto new_leaders = after.role_leaders();
    for (const auto& [role, leader] : old_leaders) new_leaders.try_emplace(role);
    for (const auto& [role, leader] : new_leaders)
        if (leader != old_leaders[role])
            lines.push_back(role + ' ' + (leader ? leader->to_string() : "none"));
    return lines;
}

std::vector<std::string> lines_of(const std::vector<ClusterEvent>& events) {
    std::vector<std::string> lines;
    for (const ClusterEvent& event : events) {
        if (std::holds_alternative<UnreachableMember>(event) ||
            std::holds_alternative<ReachableMember>(event))
            continue;
        if (const Member* m = member_of(event))
            lines.push_back(m->unique_address().to_string() + ' ' + std::string(to_string(m->status())));
        if (const auto* changed = std::get_if<RoleLeaderChanged>(&event))
            lines.push_back(changed->role + ' ' + (changed->leader ? changed->leader->to_string() : "none"));
    }
    return lines;
}

MembershipState state_of(const UniqueAddress& self, const Gossip& gossip) {
    return {self, std::string{DEFAULT_DC}, std::make_shared<const Gossip>(gossip)};
}

TEST(Incremental, EventsAreThoseOfComparingAllMembersAndAllRoleLeaders) {
    for_each_step([](Model& model, const Gossip& old, const Gossip& now) {
        const UniqueAddress self = model.any_member().unique_address();
        const MembershipState before = state_of(self, old);
        for (const MembershipState& after : {state_of(self, now), state_of(self, model.build())}) {
            const auto events = diff_events(&before, &after);
            EXPECT_EQ(lines_of(events), expected_events(before, after));
            const auto is_seen_changed = [](const ClusterEvent& e) {
                return std::holds_alternative<SeenChanged>(e);
            };
            EXPECT_EQ(std::ranges::any_of(events, is_seen_changed),
                      old.seen_nodes() != now.seen_nodes() || before.convergence() != after.convergence());
        }
    });
}

TEST(Incremental, UnseenTargetsAreThoseOfAskingAboutEveryMember) {
    for_each_step([](Model& model, const Gossip&, const Gossip& after) {
        const MembershipState state = state_of(model.any_member().unique_address(), after);
        std::vector<UniqueAddress> expected;
        for (const Member& m : after.members()) {
            const UniqueAddress& node = m.unique_address();
            if (node != state.self && state.is_own_dc(m) && !after.seen_by(node) &&
                after.reachability().is_reachable(node))
                expected.push_back(node);
        }
        EXPECT_TRUE(unseen_gossip_targets(state) == expected);
        EXPECT_EQ(has_unseen_target(state), !expected.empty());
    });
}

bool exceeds_anywhere(const VectorClock& a, const VectorClock& b) {
    return std::ranges::any_of(a.entries(),
                               [&](const auto& entry) { return entry.counter > b.get(entry.key); });
}

TEST(Incremental, ClocksCompareAsTheirCountersDo) {
    for_each_step([](const Model&, const Gossip& before, const Gossip& after) {
        using enum VectorRelation;
        const bool is_ahead = exceeds_anywhere(after.version(), before.version());
        const bool is_behind = exceeds_anywhere(before.version(), after.version());
        const VectorRelation expected =
            is_ahead ? (is_behind ? Concurrent : After) : (is_behind ? Before : Same);
        EXPECT_EQ(after.version().compare(before.version()), expected);
    });
}

TEST(Incremental, AClockBuiltLikeAnotherIsTheClockBuiltAlone) {
    for_each_step([](Model& model, const Gossip& before, const Gossip& after) {
        std::vector<VectorClock::Entry> entries(after.version().entries().begin(),
                                                after.version().entries().end());
        if (!entries.empty()) {
            const std::size_t at = model.below(entries.size());
            const std::size_t flaw = model.below(6);
            if (flaw == 0) entries[at].counter = 0;
            if (flaw == 1) std::swap(entries[at], entries.back());
            if (flaw == 2 && at > 0) entries[at].key = entries[at - 1].key;
        }
        const VectorClock alone = VectorClock::from_entries(entries);
        const VectorClock like = VectorClock::from_entries(entries, before.version());
        EXPECT_TRUE(like == alone);
        EXPECT_EQ(like.digest(), alone.digest());
    });
}

TEST(Incremental, ADifferenceIsFoundAtEveryPosition) {
    const std::vector<std::uint64_t> list(600, 1);
    for (std::size_t at = 0; at < list.size(); ++at) {
        std::vector<std::uint64_t> other = list;
        other[at] = std::uint64_t{1} << 63U | 1U;
        EXPECT_EQ(identical_prefix<std::uint64_t>(list, other), at);
        EXPECT_EQ(identical_prefix<std::uint64_t>(list, std::span{other}.first(at)), at);
    }
}

TEST(Incremental, PositionsAreThoseOfTestingEveryBit) {
    SplitMix64 random{1};
    for (std::size_t size = 0; size < 200; ++size) {
        SeenSet seen{size};
        std::map<bool, std::vector<std::size_t>> expected;
        for (std::size_t i = 0; i < size; ++i) {
            if (random() % 2 == 0) seen.set(i);
            expected[seen.test(i)].push_back(i);
        }
        for (const bool value : {false, true}) {
            std::vector<std::size_t> found;
            for_each_position(seen, value, [&](std::size_t i) { found.push_back(i); });
            EXPECT_EQ(found, expected[value]) << size;
        }
    }
}

} // namespace
} // namespace muster::incremental_test

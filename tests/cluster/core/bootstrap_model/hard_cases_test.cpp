// SPDX-License-Identifier: Apache-2.0
// Schedules at the edges of the rules of the bootstrap (protocol.md §5.3, §5.11 to §5.13).
#include "settings.hpp"

#include <gtest/gtest.h>
#include <variant>

namespace muster::testing::bootstrap_model {
namespace {

using namespace std::chrono_literals;

void add_and_start(Model& model, std::size_t count, const ClusterSettings& settings) {
    const std::size_t first = model.size();
    for (std::size_t i = 0; i < count; ++i) model[model.add(settings)].is_listed = true;
    for (std::size_t index = first; index < model.size(); ++index)
        model.after({}, [&model, index] { model.start(index); });
}

bool all_join_within(Model& model, Duration limit) {
    model.run_for(1ms);
    return model.run_until([&] { return model.is_whole(); }, limit);
}

/// The first Join is lost.
void tell_to_join(Model& model, std::size_t index, std::size_t target) {
    Effects lost;
    model[index].process->joining.join(Model::address_of(target), Now{model.now(), {}}, lost);
}

TEST(JoinWithoutSeeds, ToANodeThatIsNoMemberHoldsNoRejoiningNodeBack) {
    Model model(1, std::nullopt);
    add_and_start(model, 1, expecting(0, {0}));
    add_and_start(model, 1, expecting(0));
    model.run_for(1s);
    tell_to_join(model, 1, 0);
    ASSERT_TRUE(all_join_within(model, 15s));

    model.down(0);
    model.start(1);
    tell_to_join(model, 1, 0);
    EXPECT_TRUE(all_join_within(model, 60s));
}

/// Node 0 has read the list {0, 1}. Before that result arrives, the cluster moves from 1 to a new pod, and
/// the next process of 1 confirms the first round.
TEST(SlowLookup, ThatBeganBeforeTheFirstRoundEndedPermitsNoBootstrap) {
    Model model(1, DiscoveryCoverage::CompleteAndCurrent);
    add_and_start(model, 2, expecting_all());
    ASSERT_TRUE(all_join_within(model, 5s));
    model.cut({0});
    model.start(0);
    model.run_for(1s);

    bool has_read = false;
    model.lookup_max = 8s;
    model.on_list_read = [&](std::size_t) { has_read = true; };
    ASSERT_TRUE(model.run_until([&] { return has_read; }, 5s));
    model.lookup_max = 2ms;
    add_and_start(model, 1, expecting_all());
    model.cut({0});
    ASSERT_TRUE(model.run_until([&] { return model.is_member(2); }, 500ms));
    model.heal();
    model.cut({2});
    model.start(1);

    model.run_for(20s);
    EXPECT_EQ(model.bootstraps, 1U);
    model.heal();
    EXPECT_TRUE(all_join_within(model, 5s));
}

/// Node 1 confirms the first round, joins the member 2 and outlives it. After node 0 has read the list, the
/// cluster moves to a new pod, and the next process of 1 replies in the second round.
TEST(RestartBetweenTheRounds, StartsTheFirstRoundAgain) {
    Model model(1, DiscoveryCoverage::CompleteAndCurrent);
    add_and_start(model, 3, expecting_all());
    ASSERT_TRUE(all_join_within(model, 5s));
    const auto isolate = [&](std::size_t index) {
        model.heal();
        model.cut({index});
    };
    isolate(2);
    model.start(0);
    model.start(1);
    model.run_for(2s);

    model.heal();
    model.cut({0});
    ASSERT_TRUE(model.run_until([&] { return model.is_member(1); }, 2s));
    unsigned reads = 0;
    isolate(1);
    model.start(2);
    ASSERT_TRUE(model.run_until([&] { return model[0].process->joining.awaits_lookup(); }, 2s));
    model.on_list_read = [&](std::size_t reader) {
        if (reader != 0 || ++reads != 1) return;
        model.after(50ms, [&] { model.lookup_max = 8s; });
    };
    ASSERT_TRUE(model.run_until([&] { return reads == 2; }, 10s));

    model.lookup_max = 2ms;
    add_and_start(model, 1, expecting_all());
    model.cut_link(0, 3);
    model.cut_link(2, 3);
    ASSERT_TRUE(model.run_until([&] { return model.is_member(3); }, 1s));
    isolate(3);
    model.start(1);

    model.run_for(20s);
    EXPECT_EQ(model.bootstraps, 1U);
}

/// Node 1 confirms the first round and is then cut off. Copies of its first `Message` keep arriving at node
/// 0.
template <class Message>
void expect_no_bootstrap_from_copies(const ClusterSettings& settings,
                                     bool (Joining::*receive)(const Message&, const Now&, Effects&)) {
    Model model(1, DiscoveryCoverage::CompleteAndCurrent);
    std::optional<Message> first;
    model.filter = [&](std::size_t from, std::size_t to, const ClusterMessage& message) {
        const auto* const sent = std::get_if<Message>(&message);
        if (sent != nullptr && from == 1 && to == 0 && !first) first = *sent;
        return true;
    };
    add_and_start(model, 1, expecting_all());
    add_and_start(model, 1, settings);
    model[model.add(expecting_all())].is_listed = true;
    model.run_for(2s);
    ASSERT_TRUE(first);

    model.cut({1});
    model.start(2);
    for (const Instant end = model.now() + 10s; model.now() < end; model.run_for(50ms)) {
        Effects lost;
        ASSERT_FALSE((model[0].process->joining.*receive)(*first, Now{model.now(), {}}, lost));
    }
    EXPECT_EQ(model.bootstraps, 0U);
}

TEST(LateConfirmation, ACommitOfTheFirstRoundDoesNotCountInTheSecond) {
    expect_no_bootstrap_from_copies(expecting_all(), &Joining::on_commit);
}

TEST(LateConfirmation, AReplyOfTheFirstRoundDoesNotCountInTheSecond) {
    expect_no_bootstrap_from_copies(not_voting(), &Joining::on_info);
}

TEST(LongOutage, AListedNonVotingPodKeepsWaiting) {
    Model model(1, DiscoveryCoverage::CompleteAndCurrent);
    ClusterSettings gateway = expecting_all();
    gateway.voting = false;
    add_and_start(model, 1, expecting_all());
    add_and_start(model, 1, gateway);
    model.cut({1});
    model.run_for(2min);
    model.heal();
    EXPECT_TRUE(all_join_within(model, 5s));
}

/// All others have committed to node 1 by then.
TEST(ManyPods, FormAClusterSoonAfterTheLowestAddressHasStartedLast) {
    Model model(1, DiscoveryCoverage::CompleteAndCurrent);
    constexpr std::size_t pods = 120;
    for (std::size_t index = 0; index < pods; ++index) model[model.add(expecting_all())].is_listed = true;
    for (std::size_t index = 1; index < pods; ++index)
        model.after(model.random.between({}, 1s), [&model, index] { model.start(index); });
    model.run_for(4s);
    model.start(0);
    EXPECT_TRUE(model.run_until([&] { return model.bootstraps == 1; }, 2s));
}

} // namespace
} // namespace muster::testing::bootstrap_model

// SPDX-License-Identifier: Apache-2.0
/// What nodes notice about their database, and what is no cause for an alarm.
#include "journals.hpp"

namespace muster::test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

TEST_F(JournalsOnThreeNodes, DueRowsOfATypeWithoutAHostAreReportedButNotThoseThatFail) {
    let_fail("x");
    let_send("s", "b", Append{"x"}, 3);
    start();
    ASSERT_TRUE(append("a", "s"));
    const KeyClaim claim{
        std::make_shared<const StoreScope>(StoreScope{"sim", "default", "renamed"}), "a", {}};
    kit.store().load(claim, [](const result<StoredState>& loaded) { EXPECT_TRUE(loaded); });
    kit.advance(10ms);
    kit.store().set_reminder(claim, {{}, "r", 1, kit.world()[0].runtime->wall_now(), "x"},
                             [](const result<void>& set) { EXPECT_TRUE(set); });
    kit.advance(55s);
    EXPECT_THAT(logged("sharding.stored.stranded"), IsEmpty());
    kit.advance(70s);
    EXPECT_THAT(logged("sharding.stored.stranded"), ElementsAre(HasSubstr("name=renamed")));
}

TEST_F(JournalsOnThreeNodes, ACommitOnALostOneFailsAndLogsOneErrorAndAllEntitiesAreLoadedAgain) {
    const std::array<std::string, 8> keys{"a", "b", "c", "d", "e", "f", "g", "h"};
    start();
    for (const std::string& key : keys) ASSERT_TRUE(append(key, "1"));
    const auto backup = kit.store().back_up_database();
    for (const std::string& key : keys) ASSERT_TRUE(append(key, "lost"));
    const std::uint64_t generation = row("a").fence.generation;
    kit.store().restore_database(*backup);

    EXPECT_FALSE(append("a", "2"));
    kit.advance(15s);
    for (const std::string& key : keys) {
        EXPECT_EQ(read(key), "1") << key;
        EXPECT_EQ(append(key, "3").value(), 2U) << key;
        EXPECT_GT(row(key).fence.generation, generation) << key;
    }
    EXPECT_THAT(logged("sharding.store.rewound"), ElementsAre(HasSubstr("lost commits")));
}

TEST_F(Journals, ARestoreIsNoticedAlsoIfNoEntityWritesAndSoIsASecondOne) {
    start();
    ASSERT_TRUE(append("a", "1"));
    const auto backup = kit.store().back_up_database();
    for (std::size_t restores = 1; restores <= 2; ++restores) {
        ASSERT_TRUE(append("a", "lost"));
        kit.advance(20s);
        kit.store().restore_database(*backup);
        kit.advance(10s);
        EXPECT_EQ(read("a"), "1");
        EXPECT_EQ(logged("sharding.store.rewound").size(), restores);
    }
}

TEST_F(Journals, AFailedAttemptDoesNotBringBackASendThatTheDatabaseHasLost) {
    std::shared_ptr<const Store::Backup> standby;
    scripts.by_text["x"] = [&](Journal&) {
        if (!standby) return;
        kit.store().restore_database(*std::exchange(standby, nullptr));
        throw std::runtime_error{"not yet"};
    };
    let_send("s", "b", Append{"x", std::string(200'000, ' ')}); // too large for a Wake, so "b" reads it
    start();
    ASSERT_TRUE(append("a", "1") && append("b", "1"));
    standby = kit.store().back_up_database();
    ASSERT_TRUE(append("a", "s"));
    kit.advance(20s);
    ASSERT_EQ(standby, nullptr);
    EXPECT_EQ(read("b"), "1");
}

TEST_F(Journals, ACommitWithAnUnknownOutcomeIsNoAlarm) {
    start();
    faulty_key = "a";
    for (const Store::Fault fault : {Store::Fault::TimedOut, Store::Fault::Unreachable}) {
        next_fault = fault;
        EXPECT_TRUE(append("a", fault == Store::Fault::TimedOut ? "applied" : "repeated"));
        EXPECT_TRUE(append("a", "."));
    }
    kit.advance(15s);
    EXPECT_EQ(read("a"), "applied.repeated.");
    EXPECT_THAT(logged("sharding.store.rewound"), IsEmpty());
}

TEST_F(Journals, AFencedCommitIsNoAlarm) {
    start();
    ASSERT_TRUE(append("a", "1"));
    KeyFence later = row("a").fence;
    ++later.activation;
    kit.store().load({scope, "a", later}, [](const result<StoredState>& loaded) { EXPECT_TRUE(loaded); });
    kit.advance(10ms);
    EXPECT_FALSE(append("a", "2"));
    kit.advance(15s);
    EXPECT_EQ(read("a"), "1");
    EXPECT_THAT(logged("sharding.store.rewound"), IsEmpty());
}

} // namespace
} // namespace muster::test

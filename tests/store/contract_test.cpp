// SPDX-License-Identifier: Apache-2.0
/// What entity_store.hpp promises, on every implementation.
#include "support.hpp"

#include <set>
#include <thread>

namespace muster::store::test {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;
using testing::UnorderedElementsAre;

class StoreContract : public testing::TestWithParam<EngineOf<Site>> {
protected:
    std::unique_ptr<Site> site = GetParam().make();
    std::shared_ptr<EntityStore> first = site->open();
    std::shared_ptr<EntityStore> second = site->open();
    EntityStore& a = *first;
    EntityStore& b = *second;
};
INSTANTIATE_TEST_SUITE_P(Engines, StoreContract, testing::ValuesIn(all_engines()),
                         testing::PrintToStringParamName());

TEST_P(StoreContract, NumbersEachLifeOfAClusterAboveTheEarlierOnes) {
    const std::uint64_t old = generation_of(a, "shop", "z").value();
    const std::uint64_t young = generation_of(b, "shop", "y").value();
    EXPECT_GT(young, old);
    EXPECT_EQ(generation_of(b, "shop", "z").value(), old);
    EXPECT_EQ(generation_of(a, "shop", "y").value(), young);
    EXPECT_EQ(generation_of(a, "bank", "y").value(), old);
}

TEST_P(StoreContract, GivesConcurrentLivesDifferentNumbers) {
    std::vector<Later<std::uint64_t>> numbers(40);
    for (std::size_t i = 0; i < numbers.size(); ++i)
        (i % 2 == 0 ? a : b).generation("shop", std::to_string(i), numbers[i].done());
    std::set<std::uint64_t> different;
    for (const auto& number : numbers) different.insert(number.get().value());
    EXPECT_EQ(different.size(), numbers.size());
}

TEST_P(StoreContract, ListsTheKeysOfOneTypeThatHaveAState) {
    EXPECT_EQ(key_page(b, {}), "");
    KeyClaim foreign = owner(1, "ax");
    foreign.scope = std::make_shared<const StoreScope>(StoreScope{"shop", "us", "accounts"});
    for (const KeyClaim& claim :
         {foreign, owner(1, "b"), owner(1, "a\xff"), owner(1, ""), owner(1, "a"), owner(1, "ab")}) {
        load_now(a, claim).value();
        save_now(a, claim, 3, claim.key).value();
    }
    erase_now(a, owner(1, "ab"), 4).value();
    load_now(a, owner(1, "ac")).value();
    EXPECT_EQ(key_page(b, {.count_max = 2}), ":3:0 a:3:1 >a\xff");
    EXPECT_EQ(key_page(b, {.from = "a\xff", .count_max = 2}), "a\xff:3:2 b:3:1 ");
    EXPECT_EQ(key_page(b, {.prefix = "a"}), "a:3:1 a\xff:3:2 ");
    EXPECT_EQ(key_page(b, {.prefix = "a", .from = "b"}), "");
    EXPECT_THAT(key_page(b, {.count_max = 0}), testing::HasSubstr("1 to 1000"));
}

TEST_P(StoreContract, AnUnclaimedLoadBetweenSavesFencesNobody) {
    std::vector<Later<StoredState>> reads(20);
    a.load_unclaimed(owner(9), reads[0].done());
    start_load(a, owner(1));
    for (std::size_t version = 1; version < reads.size(); ++version) {
        start_save(a, owner(1), version, "s");
        a.load_unclaimed(owner(9), reads[version].done());
    }
    for (std::size_t version = 0; version < reads.size(); ++version) {
        EXPECT_EQ(reads[version].get().value().version, version);
        EXPECT_EQ(reads[version].get().value().state.value_or("none"), version == 0 ? "none" : "s");
    }
}

TEST_P(StoreContract, TellsAnEmptyStateFromNone) {
    EXPECT_EQ(state_of(a, owner(1)), "0");
    EXPECT_THAT(save_now(a, owner(1), 1, ""), Succeeds());
    EXPECT_EQ(state_of(b, owner(2)), "1:");
    EXPECT_THAT(erase_now(b, owner(2), 2), Succeeds());
    EXPECT_EQ(state_of(a, owner(3)), "2");
}

TEST_P(StoreContract, RefusesEveryWriteOfAPredecessor) {
    ASSERT_EQ(state_of(a, owner(1)), "0");
    ASSERT_THAT(save_now(a, owner(1), 1, "old"), Succeeds());
    ASSERT_THAT(remind(a, owner(1), "kept", 1, 10), Succeeds());
    ASSERT_EQ(state_of(b, owner(2)), "1:old");
    EXPECT_THAT(save_now(a, owner(1), 2, "stale"), IsFenced());
    EXPECT_THAT(save_now(a, owner(1), 1, "old"), IsFenced());
    EXPECT_THAT(erase_now(a, owner(1), 3), IsFenced());
    EXPECT_THAT(remind(a, owner(1), "stale", 2, 10), IsFenced());
    EXPECT_THAT(forget(a, owner(1), "kept", 3), IsFenced());
    EXPECT_EQ(state_of(b, owner(2)), "1:old");
    EXPECT_THAT(reminders_at(b, owner(2)), ElementsAre("alice/kept#1@10="));
}

TEST_P(StoreContract, FencesAKeyThatWasNeverSavedOrIsErased) {
    ASSERT_EQ(state_of(a, owner(1)), "0");
    ASSERT_EQ(state_of(b, owner(2)), "0");
    EXPECT_THAT(save_now(a, owner(1), 1, "stale"), IsFenced());
    ASSERT_THAT(erase_now(b, owner(2), 1), Succeeds());
    EXPECT_THAT(load_now(a, owner(1)), IsFenced());
    EXPECT_THAT(save_now(a, owner(1), 5, "stale"), IsFenced());
    EXPECT_THAT(save_now(b, owner(2), 2, "current"), Succeeds());
}

TEST_P(StoreContract, RefusesAWriteWithoutAClaim) {
    EXPECT_THAT(save_now(a, owner(1), 1, "x"), IsFenced());
    EXPECT_THAT(remind(a, owner(1), "x", 1, 10), IsFenced());
    ASSERT_EQ(state_of(a, owner(1)), "0");
    EXPECT_THAT(save_now(a, owner(2), 1, "x"), IsFenced());
}

TEST_P(StoreContract, AReleasedKeyStillRefusesEarlierOwnersOfItsShard) {
    for (const char* key : {"alice", "lent", "late"}) ASSERT_THAT(load_in(a, owner(1, key)), Succeeds());
    ASSERT_THAT(load_in(b, owner(2)), Succeeds());
    ASSERT_THAT(release_now(b, owner(2)), Succeeds());
    EXPECT_THAT(save_now(b, owner(2), 1, "the row is gone"), IsFenced());
    ASSERT_THAT(release_now(a, owner(1, "late")), Succeeds());
    EXPECT_THAT(load_in(a, owner(1)), IsFenced());
    EXPECT_THAT(save_now(a, owner(1), 1, "x"), IsFenced());

    EXPECT_THAT(load_in(a, owner(1, "lent")), Succeeds());
    EXPECT_THAT(load_in(a, owner(1, "of another shard"), 8), Succeeds());
    KeyClaim overtaken = owner(2, "bob");
    overtaken.fence.activation = 0;
    EXPECT_THAT(load_in(b, overtaken), Succeeds());
}

TEST_P(StoreContract, AReleaseKeepsARowThatIsStillNeeded) {
    KeyClaim restarted = owner(1, "restarted");
    for (const char* key : {"erased", "reminded", "restarted", "moved"})
        ASSERT_THAT(load_in(a, owner(1, key)), Succeeds());
    ++restarted.fence.activation;
    ASSERT_THAT(load_in(a, restarted), Succeeds());
    ASSERT_THAT(load_in(b, owner(2, "moved")), Succeeds());
    ASSERT_THAT(erase_now(a, owner(1, "erased"), 1), Succeeds());
    ASSERT_THAT(remind(a, owner(1, "reminded"), "r", 1, 10), Succeeds());
    for (const KeyClaim& claim : {owner(1, "erased"), owner(1, "reminded"), restarted}) {
        EXPECT_THAT(release_now(a, claim), Succeeds());
        EXPECT_THAT(save_now(a, claim, 2, "x"), Succeeds()) << claim.key;
    }
    EXPECT_THAT(release_now(a, owner(1, "moved")), Succeeds());
    EXPECT_THAT(save_now(b, owner(2, "moved"), 1, "x"), Succeeds());
}

TEST_P(StoreContract, CommitsStateRemindersAndSendsTogether) {
    ASSERT_THAT(load_now(a, owner(1)), Succeeds());
    for (const char* name : {"removed", "replaced"})
        ASSERT_THAT(remind(a, owner(1), name, 9, 10), Succeeds());
    ReminderChange order = send_to("order", std::string{"\0\xff", 2});
    order.scope = std::make_shared<StoreScope>(StoreScope{"shop", "eu", "orders"});
    const TurnChanges changes{"one",
                              false,
                              {{.name = "removed"},
                               {.name = "replaced", .due = WallTime{50}, .message = ""},
                               send_to("bob", "pay"),
                               order}};
    ASSERT_THAT(start_commit(a, owner(1), 1, changes).get(), Succeeds());
    EXPECT_THAT(reminders_at(b, owner(1)), ElementsAre("alice/replaced#1@50="));
    EXPECT_THAT(due_keys(b, 29, 99), IsEmpty());
    EXPECT_THAT(due_keys(b, 30, 99), ElementsAre("bob"));
    EXPECT_THAT(due_keys(b, 30, 99, 9, order.scope), ElementsAre("order"));
    ASSERT_THAT(start_commit(a, owner(1), 2, {.reminders = {send_to("bob", "pay")}}).get(), Succeeds());
    EXPECT_EQ(state_of(b, owner(1)), "2:one");
    EXPECT_EQ(state_of(b, owner(1, "bob")), "0");
    EXPECT_THAT(reminders_at(b, owner(1, "bob"), 1), ElementsAre("bob/pay#1@1=m"));
    ASSERT_THAT(start_commit(a, owner(1), 3, {.erases = true}).get(), Succeeds());
    EXPECT_EQ(state_of(b, owner(1)), "3");
}

TEST_P(StoreContract, ARepeatedFencedOrInvalidCommitSendsNothing) {
    for (const char* key : {"alice", "bob"}) ASSERT_THAT(load_now(a, owner(1, key)), Succeeds());
    const TurnChanges pay{.reminders = {send_to("bob", "pay")}};
    ASSERT_THAT(start_commit(a, owner(1), 1, pay).get(), Succeeds());
    ASSERT_THAT(start_commit(b, owner(1, "bob"), 1, {.reminders = {{.name = "pay"}}}).get(), Succeeds());
    EXPECT_THAT(start_commit(a, owner(1), 1, pay).get(), Succeeds());
    TurnChanges invalid = pay;
    invalid.reminders.push_back(send_to(std::string(1025, 'k'), "pay"));
    EXPECT_THAT(start_commit(a, owner(1), 2, invalid).get(), FailsWith(Errc::too_large, "key"));
    invalid.reminders.back() = {.scope = accounts()};
    EXPECT_THAT(start_commit(a, owner(1), 2, invalid).get(), FailsWith(Errc::invalid_argument, "no message"));
    EXPECT_EQ(state_of(b, owner(2)), "1");
    EXPECT_THAT(start_commit(a, owner(1), 2, pay).get(), IsFenced());
    EXPECT_THAT(reminders_at(b, owner(1, "bob")), IsEmpty());
}

TEST_P(StoreContract, OrdersFencesByGenerationEpochCounterAndActivation) {
    constexpr std::uint64_t top = (std::uint64_t{1} << 63) - 1;
    const std::vector<KeyFence> rising{{0, {0, 0}, 0},     {0, {0, 0}, 127},      {0, {0, 0}, 128},
                                       {0, {0, 0}, 256},   {0, {0, 0}, top},      {0, {0, 1}, 0},
                                       {0, {0, top}, top}, {0, {1, 0}, 0},        {0, {top, top}, top},
                                       {1, {0, 0}, 0},     {top, {top, top}, top}};
    for (std::size_t i = 1; i < rising.size(); ++i) {
        EXPECT_THAT(load_now(a, {accounts(), "alice", rising[i]}), Succeeds()) << i;
        EXPECT_THAT(load_now(b, {accounts(), "alice", rising[i - 1]}), IsFenced()) << i;
    }
}

TEST_P(StoreContract, IgnoresALateWriteOfTheSameOwner) {
    ASSERT_EQ(state_of(a, owner(1)), "0");
    ASSERT_THAT(save_now(a, owner(1), 5, "new"), Succeeds());
    EXPECT_THAT(save_now(a, owner(1), 5, "same"), Succeeds());
    EXPECT_THAT(save_now(a, owner(1), 4, "late"), Succeeds());
    EXPECT_THAT(erase_now(a, owner(1), 3), Succeeds());
    EXPECT_EQ(state_of(a, owner(1)), "5:new");
}

TEST_P(StoreContract, KeepsClustersDataCentersAndTypesApart) {
    ASSERT_EQ(state_of(a, owner(9)), "0");
    ASSERT_THAT(save_now(a, owner(9), 1, "mine"), Succeeds());
    ASSERT_THAT(remind(a, owner(9), "mine", 1, 10), Succeeds());
    for (const StoreScope& scope :
         {StoreScope{"bank", "eu", "accounts"}, StoreScope{"shop", "us", "accounts"},
          StoreScope{"shop", "eu", "rooms"}, StoreScope{"shope", "u", "accounts"}}) {
        const KeyClaim claim{std::make_shared<const StoreScope>(scope), "alice", owner(1).fence};
        EXPECT_EQ(state_of(b, claim), "0");
        EXPECT_THAT(reminders_at(b, claim), IsEmpty());
        EXPECT_THAT(due_keys(b, 10, 20, 100, claim.scope), IsEmpty());
    }
}

TEST_P(StoreContract, StoresAnyBytesUpToTheLimits) {
    const auto scope = std::make_shared<const StoreScope>(
        StoreScope{noise(name_bytes_max, 1), noise(name_bytes_max, 2), noise(name_bytes_max, 3)});
    const std::string name = noise(name_bytes_max, 4);
    const std::string value = noise(100'000, 5);
    for (const std::string& key :
         {std::string{}, std::string(1, '\0'), std::string{"'; DROP TABLE x; --"}, noise(key_bytes_max, 6)}) {
        const KeyClaim claim{scope, key, {}};
        ASSERT_EQ(state_of(a, claim), "0");
        EXPECT_THAT(save_now(a, claim, 1, value), Succeeds());
        EXPECT_THAT(remind(a, claim, name, 0, -5, value), Succeeds());
        EXPECT_TRUE(state_of(b, claim) == "1:" + value);
        EXPECT_TRUE(reminders_at(b, claim) == std::vector{key + "/" + name + "#0@-5=" + value});
        EXPECT_THAT(due_keys(b, 0, 10, 100, scope), ElementsAre(key));
    }
}

TEST_P(StoreContract, RefusesWhatExceedsALimit) {
    EXPECT_THAT(load_now(a, owner(1, std::string(key_bytes_max + 1, 'k'))),
                FailsWith(Errc::too_large, "key of 1025"));
    EXPECT_THAT(remind(a, owner(1), std::string(256, 'n'), 1, 1),
                FailsWith(Errc::too_large, "reminder name"));
    EXPECT_THAT(save_now(a, owner(1), 1, std::string(value_bytes_max + 1, 's')),
                FailsWith(Errc::too_large, "state"));
    EXPECT_THAT(load_now(a, owner(std::uint64_t{1} << 63)), FailsWith(Errc::too_large, "2^63"));
    EXPECT_THAT(load_now(a, {}), FailsWith(Errc::invalid_argument, "no scope"));
}

TEST_P(StoreContract, ChangesAReminderOnlyByALaterSequenceOrOwner) {
    ASSERT_EQ(state_of(a, owner(1)), "0");
    ASSERT_THAT(remind(a, owner(1), "end", 4, 40, "first"), Succeeds());
    ASSERT_THAT(remind(a, owner(1), "end", 6, 60, "second"), Succeeds());
    ASSERT_THAT(remind(a, owner(1), "tick", 5, 50), Succeeds());
    EXPECT_THAT(remind(a, owner(1), "end", 6, 1, "late"), Succeeds());
    EXPECT_THAT(forget(a, owner(1), "end", 5), Succeeds());
    EXPECT_THAT(forget(a, owner(1), "none", 7), Succeeds());
    EXPECT_THAT(reminders_at(a, owner(1)), UnorderedElementsAre("alice/end#6@60=second", "alice/tick#5@50="));
    ASSERT_EQ(state_of(b, owner(2)), "0");
    EXPECT_THAT(remind(b, owner(2), "end", 1, 70, "third"), Succeeds());
    EXPECT_THAT(forget(b, owner(2), "tick", 2), Succeeds());
    EXPECT_THAT(reminders_at(b, owner(2)), ElementsAre("alice/end#1@70=third"));
    EXPECT_THAT(due_keys(b, 69, 100), IsEmpty());
}

TEST_P(StoreContract, ListsOnlyTheDueRemindersOfAKeyAlsoAfterTheyAreHandedOut) {
    ASSERT_EQ(state_of(a, owner(1)), "0");
    ASSERT_THAT(remind(a, owner(1), "soon", 1, 10), Succeeds());
    ASSERT_THAT(remind(a, owner(1), "moved", 2, 5), Succeeds());
    ASSERT_THAT(remind(a, owner(1), "moved", 3, 11), Succeeds());
    EXPECT_THAT(reminders_at(a, owner(1), 9), IsEmpty());
    ASSERT_THAT(due_keys(a, 10, 100), ElementsAre("alice"));
    EXPECT_THAT(reminders_at(a, owner(1), 10), ElementsAre("alice/soon#1@10="));
}

TEST_P(StoreContract, HandsOutDueRemindersEarliestFirstAndAgainAtTheRetry) {
    claim_keys(a, 1, 4);
    for (const auto& [key, due] : {std::pair{"0", 30}, {"1", 10}, {"2", 20}, {"3", 31}})
        ASSERT_THAT(remind(a, owner(1, key), "r", 1, due), Succeeds());
    EXPECT_THAT(due_keys(a, 30, 100, 0), IsEmpty());
    EXPECT_THAT(due_keys(a, 30, 100, 2), ElementsAre("1", "2"));
    EXPECT_THAT(due_keys(b, 30, 101), ElementsAre("0"));
    EXPECT_THAT(reminders_at(a, owner(1, "1")), ElementsAre("1/r#1@10="));
    ASSERT_THAT(remind(a, owner(1, "2"), "r", 2, 40), Succeeds());
    EXPECT_THAT(due_keys(a, 99, 200), ElementsAre("3", "2"));
    EXPECT_THAT(due_keys(b, 101, 0, std::numeric_limits<std::size_t>::max()), ElementsAre("1", "0"));
    EXPECT_THAT(due_keys(b, 29, 200), ElementsAre("1"));
}

TEST_P(StoreContract, KeepsTheOrderOfCallsThatDoNotWaitForEachOther) {
    std::vector<Later<void>> saves;
    std::vector<Later<StoredState>> loads;
    for (std::uint64_t n = 1; n <= 300; ++n) {
        const KeyClaim claim = owner(n, std::to_string(n % 3));
        loads.push_back(start_load(a, claim));
        saves.push_back(start_save(a, claim, n, "x"));
    }
    for (std::uint64_t n = 1; n <= 300; ++n) {
        EXPECT_EQ(loads[n - 1].get().value().version, n <= 3 ? 0 : n - 3);
        EXPECT_THAT(saves[n - 1].get(), Succeeds());
    }
}

TEST_P(StoreContract, LosesNoAcknowledgedIncrementOfOwnersThatRace) {
    std::atomic<std::uint64_t> owners = 0;
    std::atomic<std::size_t> acknowledged = 0;
    const auto race = [&](EntityStore& store) {
        while (acknowledged < 20 && owners < 200) {
            const KeyClaim claim = owner(++owners);
            const auto loaded = load_now(store, claim);
            if (loaded && save_now(store, claim, loaded->version + 1, loaded->state.value_or("") + "x"))
                ++acknowledged;
        }
    };
    std::thread rival{race, std::ref(b)};
    race(a);
    rival.join();
    EXPECT_GT(acknowledged, 0U);
    EXPECT_EQ(load_now(a, owner(++owners)).value().state, std::string(acknowledged, 'x'));
}

TEST_P(StoreContract, MayBeDestroyedInsideACompletion) {
    std::promise<void> destroyed;
    const auto last = std::make_shared<std::shared_ptr<EntityStore>>(site->open());
    (*last)->load(owner(1), [last, &destroyed](const result<StoredState>& loaded) {
        EXPECT_THAT(loaded, Succeeds());
        last->reset();
        destroyed.set_value();
    });
    destroyed.get_future().get();
}

} // namespace
} // namespace muster::store::test

// SPDX-License-Identifier: Apache-2.0
/// What entity_store.hpp promises of the queue calls, on every implementation.
#include "queue_calls.hpp"

#include "entities/store/call.hpp"
#include <set>

namespace muster::store::test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::SizeIs;

class QueueContract : public testing::TestWithParam<EngineOf<Site>> {
protected:
    QueueContract() { load_now(store, owner(1)).value(); }

    /// The sends `first` to `last` of one sender to alice.
    void send(char sender, int first, int last) {
        std::vector<ReminderChange> rows;
        for (int nth = first; nth <= last; ++nth) rows.push_back(send_to("alice", send_name(sender, nth)));
        add_sends(store, std::move(rows));
    }
    /// As alice's next version.
    std::string commit(CheckedTurnChanges changes) {
        return commit_checked(store, owner(1), ++version, std::move(changes));
    }
    void set_rows(std::vector<ReminderChange> rows) {
        ASSERT_EQ(commit({.changes = {.reminders = std::move(rows)}}), "applied");
    }

    std::unique_ptr<Site> site = GetParam().make();
    std::shared_ptr<EntityStore> client = site->open();
    EntityStore& store = *client;
    std::uint64_t version = 0;
};
INSTANTIATE_TEST_SUITE_P(Engines, QueueContract, testing::ValuesIn(all_engines()),
                         testing::PrintToStringParamName());

TEST_P(QueueContract, APollForRowsNamesRemindersAndFirstSendsAndParksTheOthers) {
    send('a', 1, 2);
    send('b', 1, 1);
    set_rows({due_row("early", 10), due_row("late", 5000)});
    EXPECT_EQ(taken_rows(store, {{100}, {200}, {100}, 0}), "");
    EXPECT_EQ(taken_rows(store, {{100}, {200}, {100}, 10}), "alice/a1 alice/b1 alice/early");
    EXPECT_EQ(taken_rows(store, {{199}, {300}, {199}, 10}), "");
    EXPECT_EQ(commit({.consumed_sends = {send_name('a', 1)}, .next_send_wake_at = {150}}), "applied");
    EXPECT_EQ(taken_rows(store, {{199}, {300}, {199}, 10}), "alice/a2");
}

TEST_P(QueueContract, APollForRowsDeletesRepliesOnlyByTheirOwnTime) {
    set_rows({due_row(reply_name("a"), 50), due_row(reply_name("b"), 51), due_row(reply_name("c"), 50),
              due_row(reply_name("d"), 51), due_row("r", 90)});
    ASSERT_EQ(commit({.archived_replies = {reply_name("c"), reply_name("d")}}), "applied");
    EXPECT_EQ(taken_rows(store, {{100}, {1000}, {50}, 10}), "alice/r");
    EXPECT_THAT(row_counts(store), HasSubstr("2 replies"));
    // The recent one is parked for the 50 ms between the two times.
    EXPECT_EQ(taken_rows(store, {{149}, {1000}, {999}, 10}), "");
    EXPECT_THAT(row_counts(store), HasSubstr("1 replies"));
    EXPECT_EQ(taken_rows(store, {{150}, {1000}, {150}, 10}), "");
    EXPECT_THAT(row_counts(store), HasSubstr("0 replies"));
}

TEST_P(QueueContract, APollForRowsFindsANewReminderBehindManyRepliesThatMustStay) {
    std::vector<ReminderChange> rows{due_row("r", 90)};
    for (int id = 0; id < 9000; ++id) rows.push_back(due_row(reply_name(std::to_string(id)), 60));
    set_rows(std::move(rows));
    EXPECT_EQ(taken_rows(store, {{100}, {1000}, {50}, 10}), "alice/r");
    EXPECT_THAT(row_counts(store), HasSubstr("9000 replies"));
}

TEST_P(QueueContract, LoadingARowClaimsItAndCountsItsSendsUpToALimit) {
    send('a', 1, 3);
    set_rows({due_row("r", 10), due_row(reply_name("x"), 10)});
    EXPECT_EQ(entity_row(store, owner(2)), "v1 shape 0, 3 sends");
    EXPECT_EQ(entity_row(store, owner(1)), "error: fenced");
    EXPECT_EQ(commit({}), "error: fenced");
    send('b', 1, 1100);
    EXPECT_EQ(entity_row(store, owner(2)), "v1 shape 0, 1024 sends");
    EXPECT_EQ(row_counts(store), "1 reminders, 1103 sends of 1103 bytes, 1 replies");
}

TEST_P(QueueContract, AShapeLastsAsLongAsTheStateThatItWasWrittenWith) {
    ASSERT_EQ(commit({.changes = {"one"}, .shape = 5}), "applied");
    ASSERT_EQ(commit({.shape = 6}), "applied");
    EXPECT_EQ(entity_row(store, owner(1)), "v2:one shape 5, 0 sends");
    save_now(store, owner(1), ++version, "two").value();
    ASSERT_EQ(commit({.shape = 6}), "applied");
    EXPECT_EQ(entity_row(store, owner(1)), "v4:two shape 0, 0 sends");
    ASSERT_EQ(commit({.changes = {"three"}, .shape = 7}), "applied");
    ASSERT_EQ(commit({.changes = {.erases = true}, .shape = 7}), "applied");
    EXPECT_EQ(entity_row(store, owner(1)), "v6 shape 0, 0 sends");
}

StateShapePage shape_page(EntityStore& store, std::string from = {}) {
    Later<StateShapePage> page;
    store.count_state_shapes(accounts(), std::move(from), page.done());
    return page.get().value();
}

TEST_P(QueueContract, StatesAreCountedByTheShapeThatALoadWouldReturn) {
    using testing::Pair;
    EXPECT_THAT(shape_page(store).rows_by_shape, ElementsAre());
    KeyClaim of_another_type = owner(1, "bob");
    of_another_type.scope = std::make_shared<const StoreScope>(
        StoreScope{accounts()->cluster, accounts()->data_center, "another"});
    for (const KeyClaim& claim : {owner(1, ""), owner(1, "bob"), owner(1, "erased"), owner(1, "untagged"),
                                  owner(1, "\xff"), of_another_type}) {
        load_now(store, claim).value();
        ASSERT_EQ(commit_checked(store, claim, 1, {.changes = {""}, .shape = 5}), "applied");
    }
    ASSERT_EQ(commit({.changes = {"one"}, .shape = 7}), "applied");
    ASSERT_EQ(commit_checked(store, owner(1, "erased"), 2, {.changes = {.erases = true}}), "applied");
    save_now(store, owner(1, "untagged"), 2, "two").value();

    EXPECT_THAT(shape_page(store).rows_by_shape, ElementsAre(Pair(0U, 1U), Pair(5U, 3U), Pair(7U, 1U)));
    EXPECT_EQ(shape_page(store).next, std::nullopt);
    EXPECT_THAT(shape_page(store, "bob").rows_by_shape, ElementsAre(Pair(0U, 1U), Pair(5U, 2U)));
}

TEST_P(QueueContract, ThePagesOfShapesCountEachStateOnce) {
    constexpr std::uint64_t keys = shape_scan_max + 50;
    std::vector<Later<CommitVerdict>> commits;
    for (std::uint64_t key = 0; key < keys; ++key) {
        start_load(store, owner(1, std::to_string(key)));
        commits.push_back(
            start_checked(store, owner(1, std::to_string(key)), 1, {.changes = {"x"}, .shape = 5}));
    }
    for (const auto& one : commits) ASSERT_EQ(verdict_of(one), "applied");

    const StateShapePage first = shape_page(store);
    const StateShapePage second = shape_page(store, first.next.value());
    EXPECT_EQ(first.rows_by_shape.at(5) + second.rows_by_shape.at(5), keys);
    EXPECT_EQ(second.next, std::nullopt);
}

TEST_P(QueueContract, ACommitOnARowThatIsBehindChangesNothing) {
    const CheckedTurnChanges changes{.changes = {"x", false, {send_to("bob", send_name('a', 1))}},
                                     .base_version = 1};
    EXPECT_EQ(commit_checked(store, owner(1), 2, changes), "row behind");
    EXPECT_EQ(commit_checked(store, owner(2), 2, {}), "row behind");
    EXPECT_EQ(commit_checked(store, owner(1, "never claimed"), 2, {}), "row behind");
    EXPECT_EQ(entity_row(store, owner(1)), "v0 shape 0, 0 sends");
    EXPECT_EQ(waiting_names(store, all_waiting, "bob"), "");
    ASSERT_EQ(commit({.base_version = 0}), "applied");
    EXPECT_EQ(commit(changes), "applied");
    EXPECT_EQ(waiting_names(store, all_waiting, "bob"), "a1");
}

TEST_P(QueueContract, ASendIsConsumedOnceAndOnlyAfterTheEarlierOnesOfItsSender) {
    send('a', 1, 4);
    send('b', 1, 1);
    const auto consume = [this](std::vector<std::string> names) {
        return commit({.changes = {std::to_string(version + 1)}, .consumed_sends = std::move(names)});
    };
    EXPECT_EQ(consume({send_name('a', 2)}), "sends changed");
    EXPECT_EQ(consume({send_name('a', 1), send_name('a', 3)}), "sends changed");
    EXPECT_EQ(consume({send_name('a', 1), send_name('b', 2)}), "sends changed");
    EXPECT_EQ(entity_row(store, owner(1)), "v0 shape 0, 5 sends");
    EXPECT_EQ(consume({send_name('b', 1), send_name('a', 2), send_name('a', 1)}), "applied");
    EXPECT_EQ(consume({send_name('a', 2)}), "sends changed");
    EXPECT_EQ(entity_row(store, owner(1)), "v4:4 shape 0, 2 sends");
}

TEST_P(QueueContract, ASendThatTheCommitDiscardsHoldsUpNoLaterOne) {
    send('a', 1, 4);
    EXPECT_EQ(commit({.changes = {.reminders = {{.name = send_name('a', 2)}}},
                      .consumed_sends = {send_name('a', 1), send_name('a', 3)}}),
              "applied");
    EXPECT_EQ(waiting_names(store, all_waiting), "a4");
}

TEST_P(QueueContract, ACommitChangesASendOfItsKeyOnlyIfThatStillWaits) {
    send('a', 1, 1);
    set_rows(
        {due_row(send_name('a', 1), 0, "failed"), due_row(send_name('a', 2), 0, "failed"), due_row("r", 10)});
    EXPECT_EQ(waiting_rows(store, all_waiting), "alice/r#1@10=m alice/a1#1@0=failed");
}

TEST_P(QueueContract, ARepeatedCommitIsAppliedAndChangesNothing) {
    send('a', 1, 1);
    const CheckedTurnChanges changes{.changes = {"x", false, {send_to("bob", send_name('b', 1))}},
                                     .base_version = 0,
                                     .consumed_sends = {send_name('a', 1)}};
    ASSERT_EQ(commit(changes), "applied");
    load_now(store, owner(1, "bob")).value();
    ASSERT_EQ(commit_checked(store, owner(1, "bob"), 1, {.consumed_sends = {send_name('b', 1)}}), "applied");
    EXPECT_EQ(commit_checked(store, owner(1), 1, changes), "applied");
    EXPECT_EQ(waiting_names(store, all_waiting, "bob"), "");
}

TEST_P(QueueContract, RemindersComeInPagesByDueTimeAndName) {
    send('a', 1, 1);
    set_rows({due_row("z", -5), due_row("zero", 0), due_row("c", 10), due_row("b", 10), due_row("d", 10),
              due_row("a", 20), due_row("late", 21), due_row(reply_name("x"), 10)});
    WaitingRowQuery query{.reminders = {.due_by = WallTime{20}, .rows_max = 3}};
    EXPECT_EQ(waiting_names(store, query), "z b c");
    query.reminders.after = {WallTime{10}, "c"};
    EXPECT_EQ(waiting_rows(store, query), "alice/d#1@10=m alice/a#1@20=m");
}

TEST_P(QueueContract, SendsComeInPagesBySenderAndName) {
    for (const char sender : {'a', 'b', 'c', '\xff'}) send(sender, 1, 4);
    EXPECT_EQ(waiting_names(store, {.senders = {"", 2, 2}}), "a1 a2 b1 b2");
    EXPECT_EQ(waiting_names(store, {.senders = {send_name('b', 1), 9, 1}}), "c1 \xff"
                                                                            "1");
    EXPECT_EQ(waiting_names(store, {.senders = {send_name('\xff', 1), 9, 1}}), "");
    EXPECT_EQ(waiting_names(store, {.sends = {{send_name('b', 2), 9}, {send_name('a', 0), 2}}}),
              "b3 b4 a1 a2");
}

TEST_P(QueueContract, APageEndsWithTheRowThatReachesItsBytes) {
    set_rows({due_row("r", 10, "four")});
    send('a', 1, 3);
    WaitingRowQuery query = all_waiting;
    for (const auto& [bytes_max, names] : {std::pair{1U, "r cut"}, {6U, "r a1 a2 cut"}, {8U, "r a1 a2 a3"}}) {
        query.bytes_max = bytes_max;
        EXPECT_EQ(waiting_names(store, query), names);
    }
}

TEST_P(QueueContract, OnlyALookupByNameFindsAnArchivedReply) {
    set_rows({due_row(reply_name("old"), 50, "1"), due_row(reply_name("kept"), 60, "2")});
    ASSERT_EQ(commit({.changes = {.reminders = {due_row(reply_name("new"), 70, "3")}},
                      .archived_replies = {reply_name("old"), reply_name("new"), reply_name("missing")}}),
              "applied");
    EXPECT_EQ(archived_replies(store, {"old", "new", "kept", "missing"}),
              "alice/?new#2@70=3 alice/?old#1@50=1");
    EXPECT_EQ(recent_replies(store), "alice/?kept#1@60=2");
    EXPECT_EQ(entity_row(store, owner(1)), "v2 shape 0, 0 sends, archive");
}

TEST_P(QueueContract, AnEraseRemovesRemindersAndTheContentsOfRepliesButNoSend) {
    send('a', 1, 1);
    set_rows({due_row("r", 10), due_row("\xffs", 10), due_row("\xff\xff", 10), due_row(reply_name("old"), 50),
              due_row(reply_name("new"), 60)});
    ASSERT_EQ(commit({.archived_replies = {reply_name("old")}}), "applied");
    ASSERT_EQ(
        commit({.changes = {.erases = true, .reminders = {due_row("after", 10)}}, .erased_reply = "gone"}),
        "applied");
    EXPECT_EQ(waiting_names(store, all_waiting), "after a1");
    EXPECT_EQ(recent_replies(store), "alice/?new#1@60=gone");
    EXPECT_EQ(archived_replies(store, {"old"}), "alice/?old#1@50=gone");
}

TEST_P(QueueContract, RepliesExpireWithoutTheirKey) {
    set_rows({due_row(reply_name("a"), 50), due_row(reply_name("b"), 50), due_row(reply_name("c"), 51),
              due_row(reply_name("d"), 51)});
    ASSERT_EQ(commit({.archived_replies = {reply_name("a"), reply_name("c")}}), "applied");
    EXPECT_EQ(taken_keys(store, 50, 60), "");
    EXPECT_EQ(recent_replies(store), "alice/?d#1@51=m");
    EXPECT_EQ(archived_replies(store, {"a", "c"}), "alice/?c#1@51=m");
}

TEST_P(QueueContract, ALargeExpiryIsBoundedAndDelaysNoReminder) {
    std::vector<ReminderChange> rows{due_row("r", 60)};
    for (std::size_t id = 0; id < swept_rows_max + 100; ++id)
        rows.push_back(due_row(reply_name(std::to_string(id)), 50));
    set_rows(std::move(rows));
    EXPECT_EQ(taken_keys(store, 60, 70), "alice");
    EXPECT_EQ(row_counts(store), "1 reminders, 0 sends of 0 bytes, 100 replies");
}

TEST_P(QueueContract, ASendBehindAnotherIsParkedUntilACommitMakesItTheFirst) {
    send('a', 1, 3);
    EXPECT_EQ(taken_keys(store, 30, 40), "alice");
    EXPECT_THAT(due_keys(store, 1000, 2000), ElementsAre("alice")); // the first alone
    ASSERT_EQ(commit({.consumed_sends = {send_name('a', 1)}, .next_send_wake_at = WallTime{3000}}),
              "applied");
    EXPECT_EQ(taken_keys(store, 2999, 9000), "");
    EXPECT_EQ(taken_keys(store, 3000, 9000), "alice");
    ASSERT_EQ(commit({.changes = {.reminders = {{.name = send_name('a', 2)}}}}), "applied");
    EXPECT_EQ(taken_keys(store, 3001, 9000), "alice");
}

TEST_P(QueueContract, AParkedSendIsFoundAfterAnHourIfNoCommitRemovedTheFirst) {
    send('a', 1, 2);
    ASSERT_EQ(taken_keys(store, 30, 40), "alice");
    forget(store, owner(1), send_name('a', 1), 1).value();
    EXPECT_EQ(taken_keys(store, 3'600'029, 4'000'000), "");
    EXPECT_EQ(taken_keys(store, 3'600'030, 4'000'000), "alice");
}

TEST_P(QueueContract, AReminderThatIsDueAtZeroCanBeReadOnceItsKeyWasTaken) {
    set_rows({due_row("r", 0)});
    ASSERT_EQ(taken_keys(store, 5, 40), "alice");
    EXPECT_EQ(waiting_rows(store, all_waiting), "alice/r#1@1=m");
}

TEST_P(QueueContract, UpcomingRowsAreThoseThatWillWakeTheirKey) {
    send('a', 1, 2);
    set_rows({due_row("r", 40), due_row("late", 41), due_row(reply_name("x"), 10)});
    EXPECT_THAT(upcoming_pages(store, 40), ElementsAre(ElementsAre("alice/a1", "alice/r")));
}

TEST_P(QueueContract, PagesOfUpcomingRowsAreBoundedAndHaveEachRowOnce) {
    std::vector<ReminderChange> rows;
    for (int nth = 0; nth < 2100; ++nth)
        rows.push_back(due_row(std::to_string(nth), 10 + nth % 2, std::string(nth < 5 ? 3 << 20 : 1, 'm')));
    set_rows(std::move(rows));
    std::multiset<std::string> names;
    const auto pages = upcoming_pages(store, 11);
    for (const auto& page : pages) {
        EXPECT_LE(page.size(), 1000U);
        names.insert(page.begin(), page.end());
        const auto is_large = [](const std::string& name) { return name.size() == 7 && name.back() < '5'; };
        EXPECT_LE(std::ranges::count_if(page, is_large), 2);
    }
    EXPECT_THAT(names, SizeIs(2100));
    EXPECT_THAT(std::set(names.begin(), names.end()), SizeIs(2100));
}

TEST_P(QueueContract, OverdueTypesAreThoseOfOneDataCenterWithADueReminderOrSend) {
    const auto to = [](StoreScope scope, std::string name, std::int64_t wake_at) {
        return ReminderChange{
            std::make_shared<const StoreScope>(std::move(scope)), "k", std::move(name), {}, {wake_at}, "m"};
    };
    add_sends(store, {to({"shop", "eu", ""}, "r", 5), to({"shop", "eu", "old"}, send_name('a', 1), 20),
                      to({"shop", "eu", "old"}, "r", 10), to({"shop", "eu", "late"}, "r", 21),
                      to({"shop", "eu", "replies"}, reply_name("x"), 1), to({"shop", "us", "far"}, "r", 1),
                      to({"bank", "eu", "other"}, "r", 1)});
    EXPECT_EQ(overdue_types(store, 20), "@5 old@10");
}

TEST_P(QueueContract, ANameOfTheWrongKindIsRefused) {
    EXPECT_THAT(commit({.consumed_sends = {"r"}}), HasSubstr("name of a send"));
    EXPECT_THAT(commit({.consumed_sends = {send_name('a', 1), send_name('a', 1)}}), HasSubstr("twice"));
    EXPECT_THAT(commit({.archived_replies = {"r"}}), HasSubstr("kept reply"));
    EXPECT_THAT(waiting_names(store, {.sends = {{"r", 1}}}), HasSubstr("name of a send"));
    Later<UpcomingRowPage> page;
    store.list_upcoming_rows(accounts(), {{}, "1:99:k"}, page.done());
    EXPECT_THAT(page.get(), FailsWith(Errc::invalid_argument, "`from`"));
}

} // namespace
} // namespace muster::store::test

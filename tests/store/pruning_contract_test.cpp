// SPDX-License-Identifier: Apache-2.0
/// What entity_store.hpp promises of unused rows and floors, on every implementation.
#include "queue_calls.hpp"

#include "entities/store/call.hpp"
#include "entities/store/row_names.hpp"
#include <set>

namespace muster::store::test {
namespace {

class PruningContract : public testing::TestWithParam<EngineOf<Site>> {
protected:
    void erase_key(const std::string& key) {
        load_in(store, owner(1, key)).value();
        erase_now(store, owner(1, key), 3).value();
    }
    /// "KEY:VERSION " for each.
    std::string unused() {
        std::string text;
        for (const UnusedRowPage page = unused_rows(store); const UnusedRow& row : page.rows)
            text += row.key + ':' + std::to_string(row.version) + ' ';
        return text;
    }
    /// Each key gains what its name says.
    void use_keys() {
        save_now(store, owner(1, "saved"), 4, "").value();
        remind(store, owner(1, "reminded"), "r", 1, 10).value();
        add_sends(store, {send_to("recipient", send_name('a', 1))});
        save_now(store, owner(1, "sender"), 9, "").value();
        ASSERT_EQ(commit_checked(store, owner(1, "archived"), 4,
                                 {.changes = {.reminders = {due_row(reply_name("x"), 99)}},
                                  .archived_replies = {reply_name("x")}}),
                  "applied");
    }

    const std::vector<std::string> used_keys{"archived", "recipient", "reminded", "saved"};
    std::unique_ptr<Site> site = GetParam().make();
    std::shared_ptr<EntityStore> client = site->open();
    EntityStore& store = *client;
};
INSTANTIATE_TEST_SUITE_P(Engines, PruningContract, testing::ValuesIn(all_engines()),
                         testing::PrintToStringParamName());

TEST_P(PruningContract, OnlyRowsOfTheTypeThatHoldNothingAreListed) {
    EXPECT_EQ(unused(), "");
    for (const std::string& key : used_keys) erase_key(key);
    use_keys();
    erase_key("");
    load_in(store, owner(1, "read")).value();
    load_now(store, {std::make_shared<const StoreScope>(StoreScope{"shop", "us", "accounts"}), "far", {}})
        .value();
    EXPECT_EQ(unused(), ":3 read:0 ");
    EXPECT_EQ(unused_rows(store).rows.at(0).fence, owner(1).fence);
    EXPECT_EQ(unused_rows(store).scan.next, std::nullopt);
}

TEST_P(PruningContract, APageAlsoHasTheUnusedRowsOfTheOtherTypesOfTheDataCenter) {
    const auto claim = [](const char* data_center, const char* type, const char* key) {
        return KeyClaim{std::make_shared<const StoreScope>(StoreScope{"shop", data_center, type}), key,
                        owner(1).fence};
    };
    for (const KeyClaim& one : {claim("eu", "orders", "read"), claim("eu", "orders", "reminded"),
                                claim("us", "orders", "far"), claim("eu", "muster.lives", "orders")})
        load_now(store, one).value();
    remind(store, claim("eu", "orders", "reminded"), "r", 1, 10).value();
    erase_key("reminded");

    const auto others = unused_rows(store).other_types.value();
    ASSERT_EQ(others.size(), 1U);
    EXPECT_THAT(others.at("orders"), testing::ElementsAre(testing::Field(&UnusedRow::key, "read")));
    EXPECT_EQ(unused(), "reminded:3 ");
}

TEST_P(PruningContract, APrunedKeyRefusesTheLateClaimsOfItsOwnAndOfFormerOwners) {
    const std::string key{"\0\xff'{}", 5};
    erase_key(key);
    KeyClaim next = owner(1, key);
    ++next.fence.activation;
    const PruneOutcome pruned = prune_now(store, unused_rows(store));
    EXPECT_EQ(pruned.deleted_rows, 1U);
    EXPECT_EQ(pruned.floor, next.fence);
    EXPECT_EQ(unused(), "");

    for (const KeyClaim& late : {owner(0, key), owner(1, key)}) {
        EXPECT_THAT(load_in(store, late), IsFenced());
        EXPECT_EQ(commit_checked(store, late, 1, {.changes = {"late"}, .base_version = 0}), "row behind");
    }
    EXPECT_EQ(unused(), "");
    EXPECT_EQ(entity_row(store, next), "v0 shape 0, 0 sends");
}

TEST_P(PruningContract, ARowThatHasChangedSinceItWasListedStays) {
    for (const std::string& key : used_keys) erase_key(key);
    for (const char* key : {"claimed", "committed"}) erase_key(key);
    const UnusedRowPage listed = unused_rows(store);
    ASSERT_EQ(listed.rows.size(), 6U);
    use_keys();
    load_in(store, owner(2, "claimed")).value();
    erase_now(store, owner(1, "committed"), 4).value();
    const PruneOutcome pruned = prune_now(store, listed);
    EXPECT_EQ(pruned.deleted_rows, 0U);
    EXPECT_EQ(pruned.floor, KeyFence{});
}

TEST_P(PruningContract, RowsThatAnotherServerHasListedStay) {
    erase_key("alice");
    UnusedRowPage listed = unused_rows(store);
    listed.scan.server += "former";
    EXPECT_EQ(prune_now(store, listed).deleted_rows, 0U);
    EXPECT_EQ(unused(), "alice:3 ");
}

TEST_P(PruningContract, AFloorNeverFallsAndACallWithoutRowsReadsIt) {
    erase_key("alice");
    load_in(store, owner(2, "read")).value();
    release_now(store, owner(2, "read")).value();
    const KeyFence floor{1, owner(2).fence.token, 0};
    EXPECT_EQ(prune_now(store, {}).floor, floor);
    const PruneOutcome pruned = prune_now(store, unused_rows(store));
    EXPECT_EQ(pruned.deleted_rows, 1U);
    EXPECT_EQ(pruned.floor, floor);
}

TEST_P(PruningContract, PagesHaveEachUnusedRowOnce) {
    constexpr std::size_t keys = listed_rows_max + 50;
    claim_keys(store, 1, keys);
    const UnusedRowPage first = unused_rows(store);
    Later<UnusedRowPage> later;
    const auto other_client = site->open();
    other_client->list_unused_rows(accounts(), first.scan.next.value(), later.done());
    const UnusedRowPage second = later.get().value();
    std::set<std::string> listed;
    for (const UnusedRowPage* page : {&first, &second})
        for (const UnusedRow& row : page->rows) EXPECT_TRUE(listed.insert(row.key).second);
    EXPECT_EQ(listed.size(), keys);
    EXPECT_EQ(first.scan.rows_read, listed_rows_max);
    EXPECT_EQ(second.scan.next, std::nullopt);
    EXPECT_EQ(second.scan.server, first.scan.server);
}

TEST_P(PruningContract, PagesHaveTheSendersToAllTypesOfTheDataCenter) {
    const auto to = [](StoreScope scope, char sender) {
        ReminderChange send = send_to("zoe", send_name(sender, 1));
        send.scope = std::make_shared<const StoreScope>(std::move(scope));
        return send;
    };
    std::vector<ReminderChange> rows{send_to("alice", send_name('b', 1)), send_to("bob", "reminder"),
                                     to({"shop", "eu", "orders"}, 'c'), to({"shop", "us", "accounts"}, 'x')};
    for (int nth = 0; nth < static_cast<int>(scanned_rows_max); ++nth)
        rows.push_back(send_to("alice", send_name('a', nth)));
    add_sends(store, std::move(rows));

    std::set<char> senders;
    int pages = 0;
    for (std::optional<std::string> from = ""; from; ++pages) {
        Later<WaitingSenderPage> later;
        store.list_waiting_senders(accounts(), *from, later.done());
        const WaitingSenderPage page = later.get().value();
        for (const std::string& sender : page.senders) {
            EXPECT_EQ(sender, sender_of(send_name(sender.back(), 1)));
            senders.insert(sender.back());
        }
        from = page.scan.next;
    }
    EXPECT_THAT(senders, testing::ElementsAre('a', 'b', 'c'));
    EXPECT_EQ(pages, 2);
}

TEST_P(PruningContract, ABadCursorOrATooLowFloorIsRefused) {
    Later<UnusedRowPage> page;
    store.list_unused_rows(accounts(), "99:k", page.done());
    EXPECT_THAT(page.get(), FailsWith(Errc::invalid_argument, "`from`"));
    Later<PruneOutcome> pruned;
    store.prune_rows(accounts(), {.rows = {{"alice", owner(1).fence, 0}}, .floor = owner(1).fence},
                     pruned.done());
    EXPECT_THAT(pruned.get(), FailsWith(Errc::invalid_argument, "floor"));
}

TEST_P(PruningContract, ACheckWritesNothingAndAdoptsNoRowOfAnotherClaim) {
    erase_key("alice");
    EXPECT_EQ(commit_checked(store, owner(1), 3, {.base_version = 3}), "applied");
    EXPECT_EQ(commit_checked(store, owner(1), 4, {.base_version = 4}), "row behind");
    EXPECT_EQ(commit_checked(store, owner(2), 2, {.base_version = 2}), "row behind");
    EXPECT_EQ(commit_checked(store, owner(0), 3, {.base_version = 3}), "error: fenced");
    EXPECT_EQ(unused(), "alice:3 ");
}

} // namespace
} // namespace muster::store::test

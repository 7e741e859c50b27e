// SPDX-License-Identifier: Apache-2.0
/// Batches, unknown outcomes and the schema, on SQLite and on PostgreSQL.
#include "support.hpp"

#include "base/split_mix64.hpp"
#include "entities/store/site_statements.hpp"
#include "queue_calls.hpp"
#include <fmt/format.h>
#include <limits>
#include <muster/log.hpp>
#include <muster/sharding/memory_entity_store.hpp>

namespace muster::store::test {
namespace {

class OnDatabase : public testing::TestWithParam<EngineOf<DatabaseSite>> {
protected:
    enum class Lost : std::uint8_t { Request, Reply };

    /// Claims "alice" as owner 1. Its next batch has an unknown outcome, and `meanwhile` runs before the
    /// retry.
    std::shared_ptr<EntityStore> losing(Lost lost, std::function<void()> meanwhile) {
        auto store = Intercepted::open(
            site->location(), [=, batches = 0](Intercepted::Batch, const auto& run) mutable {
                if (++batches != 2) return run();
                if (lost == Lost::Reply) run();
                meanwhile();
                return BatchResult{Failure{Failure::Cause::Unknown, {Errc::timed_out, "test", {}}}};
            });
        load_now(*store, owner(1)).value();
        return store;
    }
    /// Owner n claims "alice" and writes.
    void take_over(std::uint64_t n) {
        const std::uint64_t version = load_now(*other, owner(n)).value().version;
        save_now(*other, owner(n), version + 1, "successor").value();
        forget(*other, owner(n), "end", 9).value();
    }

    std::unique_ptr<DatabaseSite> site = GetParam().make();
    std::shared_ptr<EntityStore> other = site->open();
};
INSTANTIATE_TEST_SUITE_P(Engines, OnDatabase, testing::ValuesIn(database_engines()),
                         testing::PrintToStringParamName());

TEST_P(OnDatabase, ItsIdentityIsThatOfItsSchema) {
    Later<std::uint64_t> identity;
    other->identify_database(1, identity.done());
    const auto number = static_cast<std::int64_t>(identity.get().value());
    EXPECT_EQ(std::to_string(number), site->sql("SELECT id FROM muster_schema"));
}

TEST_P(OnDatabase, WaitingCallsFormOneBatchInTheOrderOfTheirKeys) {
    HeldStore held{site->location()};
    held.hold();
    Later<std::vector<DueRowName>> due;
    held.store->take_due_rows(accounts(), {.count_max = 1}, due.done());
    for (const char* key : {"c", "a", "b"}) start_load(*held.store, owner(1, key));
    const auto save = start_save(*held.store, owner(1, "a"), 1, "x");
    held.release();
    EXPECT_THAT(save.get(), Succeeds());
    EXPECT_EQ(held.batches().front(), "a a b c ");
}

TEST_P(OnDatabase, OneBadRowFailsOnlyItsOwnCall) {
    claim_keys(*other, 1, 20);
    ASSERT_EQ(state_of(*other, owner(1, "bad")), "0");
    ASSERT_EQ(state_of(*other, owner(1, "z")), "0");
    site->reject_bad_key();
    HeldStore held{site->location()};
    held.hold();
    const auto bad = start_save(*held.store, owner(1, "bad"), 1, "x");
    std::vector<Later<void>> good{start_save(*held.store, owner(1, "z"), 1, "x")};
    for (int key = 0; key < 20; ++key)
        good.push_back(start_save(*held.store, owner(1, std::to_string(key)), 1, "x"));
    held.release();
    EXPECT_THAT(bad.get(), FailsWith(Errc::io, "no such luck"));
    for (const auto& save : good) EXPECT_THAT(save.get(), Succeeds());
    EXPECT_EQ(site->sql("SELECT count(*) FROM muster_entities WHERE version = 1"), "21");
}

TEST_P(OnDatabase, RandomBatchesHaveTheOutcomesOfSingleCallsInMemory) {
    MemoryEntityStore model;
    HeldStore held{site->location()};
    constexpr int keys = 24;
    claim_keys(model, 1, keys);
    claim_keys(*other, 1, keys);
    std::vector<std::uint64_t> owners(keys, 1);
    SplitMix64 random{59};
    for (std::uint64_t round = 1; round <= 40; ++round) {
        std::vector<std::pair<Later<void>, result<void>>> writes;
        const auto save = [&](const KeyClaim& claim, std::uint64_t version) {
            const std::string state(random() % 9, 's');
            writes.emplace_back(start_save(*held.store, claim, version, state),
                                save_now(model, claim, version, state));
        };
        held.hold();
        for (int key = 0; key < keys; ++key) {
            const KeyClaim claim = owner(owners[key], std::to_string(key));
            switch (random() % 50) {
            case 0: // a successor comes first
                start_load(*held.store, owner(++owners[key], claim.key));
                load_now(model, owner(owners[key], claim.key)).value();
                break;
            case 1: save(owner(1, claim.key + " is unclaimed"), 1); break;
            case 2: save(claim, 2 * round - 1); break;
            case 3: save(claim, 1); continue;
            case 4:
                writes.emplace_back(Later<void>{}, erase_now(model, claim, 2 * round));
                held.store->erase(claim, 2 * round, writes.back().first.done());
                continue;
            default: break;
            }
            save(claim, 2 * round);
        }
        held.release();
        for (const auto& [write, expected] : writes)
            ASSERT_EQ(testing::PrintToString(write.get()), testing::PrintToString(expected)) << round;
        std::vector<Later<StoredState>> loads(keys);
        for (int key = 0; key < keys; ++key)
            loads[key] = start_load(*other, owner(owners[key], std::to_string(key)));
        for (int key = 0; key < keys; ++key) {
            const StoredState stored = loads[key].get().value();
            const StoredState expected = load_now(model, owner(owners[key], std::to_string(key))).value();
            ASSERT_EQ(std::tie(stored.version, stored.state), std::tie(expected.version, expected.state))
                << round;
        }
    }
}

TEST_P(OnDatabase, ReleasedKeysLeaveOneRowPerShard) {
    std::vector<Later<void>> releases(3000);
    for (std::size_t key = 0; key < releases.size(); ++key) {
        other->load_entity_row(owner(1, std::to_string(key)), key % 3, [](const auto&) {});
        other->release_claim(owner(1, std::to_string(key)), key % 3, releases[key].done());
    }
    for (const auto& release : releases) ASSERT_THAT(release.get(), Succeeds());
    EXPECT_EQ(site->sql("SELECT count(*) FROM muster_entities"), "3");
}

TEST_P(OnDatabase, EachCommitOfABatchMakesOnlyItsOwnChanges) {
    claim_keys(*other, 1, 8);
    HeldStore held{site->location()};
    for (std::uint64_t version = 1; version <= 3; ++version) {
        if (version == 3) load_now(*other, owner(2, "4")).value();
        held.hold();
        Later<void> last;
        for (int key = 0; key < 8; ++key) {
            TurnChanges changes{.reminders = {{.name = std::to_string(version - 1)},
                                              send_to(std::to_string(7 - key), std::to_string(version))}};
            if (version == 1) changes.state = "kept";
            last = start_commit(*held.store, owner(1, std::to_string(key)), version, changes);
        }
        held.release();
        ASSERT_THAT(last.get(), Succeeds());
        EXPECT_EQ(site->sql("SELECT count(*) FROM muster_reminders"), "8");
    }
    EXPECT_THAT(reminders_at(*other, owner(1, "3")), testing::IsEmpty());
    EXPECT_THAT(reminders_at(*other, owner(2, "4")), testing::UnorderedElementsAre("4/2#2@1=m", "4/3#3@1=m"));
    EXPECT_EQ(state_of(*other, owner(1, "7")), "3:kept");
}

TEST_P(OnDatabase, ACommitWhoseSendIsRefusedLeavesNoTrace) {
    ASSERT_EQ(state_of(*other, owner(1)), "0");
    site->sql("ALTER TABLE muster_reminders RENAME TO elsewhere");
    EXPECT_THAT(start_commit(*other, owner(1), 1, {"x", false, {send_to("bob", "pay")}}).get(),
                FailsWith(Errc::io, "muster_reminders"));
    EXPECT_EQ(state_of(*other, owner(1)), "0");
}

TEST_P(OnDatabase, ACommitThatPrecededTheNextClaimSucceedsAlthoughItsReplyIsLost) {
    const auto store = losing(Lost::Reply, [this] { take_over(2); });
    EXPECT_THAT(start_commit(*store, owner(1), 1, {.reminders = {send_to("bob", "pay")}}).get(), Succeeds());
    EXPECT_THAT(reminders_at(*other, owner(1, "bob")), testing::ElementsAre("bob/pay#1@1=m"));
}

TEST_P(OnDatabase, ABatchEndsEarlyWhenItsRowsAreLarge) {
    const std::string large(std::size_t{5} << 20, 's');
    claim_keys(*other, 1, 3);
    for (const char* key : {"0", "1"}) ASSERT_THAT(save_now(*other, owner(1, key), 1, large), Succeeds());
    HeldStore held{site->location()};
    held.hold();
    const std::vector loads{start_load(*held.store, owner(1, "0")), start_load(*held.store, owner(1, "1")),
                            start_load(*held.store, owner(2, "2"))};
    held.release();
    EXPECT_TRUE(loads[1].get().value().state == large);
    EXPECT_THAT(loads[2].get(), Succeeds());
    EXPECT_THAT(held.batches(), testing::ElementsAre("0 1 2", "2"));
}

TEST_P(OnDatabase, AWriteWithAnUnknownOutcomeIsRepeated) {
    EXPECT_THAT(save_now(*losing(Lost::Request, [] {}), owner(1), 1, "one"), Succeeds());
    EXPECT_EQ(state_of(*other, owner(1)), "1:one");
    EXPECT_THAT(save_now(*losing(Lost::Reply, [] {}), owner(1), 2, "two"), Succeeds());
    EXPECT_EQ(state_of(*other, owner(1)), "2:two");
}

TEST_P(OnDatabase, ASaveThatPrecededTheNextClaimSucceedsAlthoughItsReplyIsLost) {
    EXPECT_THAT(save_now(*losing(Lost::Reply, [this] { take_over(2); }), owner(1), 1, "x"), Succeeds());
    EXPECT_EQ(state_of(*other, owner(2)), "2:successor");
}

TEST_P(OnDatabase, ALostSaveIsFencedAlthoughTheSuccessorHasWrittenItsVersion) {
    EXPECT_THAT(save_now(*losing(Lost::Request, [this] { take_over(2); }), owner(1), 1, "x"), IsFenced());
    EXPECT_EQ(state_of(*other, owner(2)), "1:successor");
}

TEST_P(OnDatabase, AReminderThatPrecededTheNextClaimSucceedsAlthoughItsReplyIsLost) {
    EXPECT_THAT(remind(*losing(Lost::Reply, [this] { take_over(2); }), owner(1), "end", 3, 10), Succeeds());
}

TEST_P(OnDatabase, ALostReminderIsFencedByTheNextClaim) {
    EXPECT_THAT(remind(*losing(Lost::Request, [this] { take_over(2); }), owner(1), "end", 0, 10), IsFenced());
}

TEST_P(OnDatabase, AnOutcomeStaysUnknownAfterTwoFurtherOwners) {
    const auto twice = [this] {
        take_over(2);
        take_over(3);
    };
    EXPECT_THAT(save_now(*losing(Lost::Reply, twice), owner(1), 1, "x"),
                FailsWith(Errc::timed_out, "unknown"));
}

TEST_P(OnDatabase, ARepeatedEraseIsNotDeniedAfterItsRowWasPruned) {
    const auto store = losing(Lost::Reply, [this] { prune_now(*other, unused_rows(*other), 2); });
    EXPECT_THAT(erase_now(*store, owner(1), 1), FailsWith(Errc::timed_out, "unknown"));
}

TEST_P(OnDatabase, ARepeatedCheckDoesNotPassAfterTheNextClaim) {
    const auto store = losing(Lost::Request, [this] { take_over(2); });
    Later<CommitVerdict> check;
    store->commit_checked_turns(owner(1), 0, {.base_version = 0}, check.done());
    EXPECT_THAT(check.get(), IsFenced());
}

TEST_P(OnDatabase, AFailedRepetitionDoesNotDenyTheFirstAttempt) {
    ASSERT_EQ(state_of(*other, owner(1, "bad")), "0");
    const auto store = losing(Lost::Request, [this] { site->reject_bad_key(); });
    EXPECT_THAT(save_now(*store, owner(1, "bad"), 1, "x"), FailsWith(Errc::timed_out, "no such luck"));
}

TEST_P(OnDatabase, NodesThatStartTogetherCreateOneSchema) {
    std::vector<std::shared_ptr<EntityStore>> nodes(8);
    std::vector<Later<std::uint64_t>> generations(nodes.size());
    for (auto& node : nodes) node = site->open();
    for (std::size_t i = 0; i < nodes.size(); ++i)
        nodes[i]->generation("shop", "life", generations[i].done());
    for (const auto& generation : generations) EXPECT_EQ(generation.get().value(), 1U);
    EXPECT_EQ(site->sql("SELECT count(*) FROM muster_schema"), "1");
}

TEST_P(OnDatabase, ANewerSchemaIsRefusedByNameAndLeftAlone) {
    ASSERT_EQ(state_of(*other, owner(1)), "0");
    site->sql("UPDATE muster_schema SET version = 2");
    EXPECT_THAT(save_now(*site->open(), owner(1), 1, "x"),
                FailsWith(Errc::mismatch, "muster_schema has version 2"));
    EXPECT_EQ(site->sql("SELECT max(version) FROM muster_entities"), "0");
}

TEST_P(OnDatabase, RowsOfSchemaOneAreReadAndWrittenAsDocumented) {
    const auto fence = [this](int counter) {
        return site->bytes_literal(fmt::format("{:016x}{:016x}{:016x}{:016x}", 1, 2, counter, 4));
    };
    const std::string alice =
        fmt::format("{}, {}, {}, {}", site->bytes_literal("73686f70"), site->bytes_literal("6575"),
                    site->bytes_literal("6163636f756e7473"), site->bytes_literal("616c696365"));
    const std::string x = site->bytes_literal("78");
    ASSERT_EQ(generation_of(*other, "bank", "life").value(), 1U);
    site->sql(fmt::format("INSERT INTO muster_entities (cluster, data_center, type, key, fence, version, "
                          "sequence, prior_fence, prior_version, prior_sequence, state) "
                          "VALUES ({0}, {1}, 7, 5, {2}, 6, -1, {3});"
                          "INSERT INTO muster_reminders VALUES ({0}, {3}, {1}, 5, 100, 200, {3});"
                          "INSERT INTO muster_generations VALUES ({3}, {3}, 41)",
                          alice, fence(3), fence(2), x));
    EXPECT_EQ(generation_of(*other, "x", "x").value(), 41U);
    EXPECT_THAT(load_now(*other, owner(2)), IsFenced());
    EXPECT_EQ(state_of(*other, owner(258)), "7:x");
    EXPECT_THAT(reminders_at(*other, owner(258)), testing::ElementsAre("alice/x#5@100=x"));
    EXPECT_THAT(due_keys(*other, 199, 300), testing::IsEmpty());
    EXPECT_THAT(erase_now(*other, owner(258), 8), Succeeds());
    EXPECT_EQ(site->sql(fmt::format(
                  "SELECT count(*) FROM muster_entities WHERE state IS NULL AND (cluster, data_center, "
                  "type, key, fence, version, sequence, prior_fence, prior_version, prior_sequence) "
                  "= ({}, {}, 8, -1, {}, 7, 5)",
                  alice, fence(258), fence(3))),
              "1");
}

TEST_P(OnDatabase, AListPassesABoundedNumberOfOtherKeys) {
    const auto store = site->open();
    for (const char* key : {"0", "z"}) {
        load_now(*store, owner(1, key)).value();
        save_now(*store, owner(1, key), 1, "").value();
    }
    const std::string bytes = site->location().starts_with("postgres") ? "bytea" : "BLOB";
    site->sql("WITH RECURSIVE n(i) AS (SELECT 100000 UNION ALL SELECT i + 1 FROM n WHERE i < 150010) "
              "INSERT INTO muster_entities (cluster, data_center, type, key, fence) "
              "SELECT '', '', '', CAST(CAST(i AS text) AS " +
              bytes + "), '' FROM n");
    EXPECT_EQ(key_page(*store, {}), "0:1:0 >149999");
    EXPECT_EQ(key_page(*store, {.from = "149999"}), "z:1:0 ");
    EXPECT_EQ(key_page(*store, {.prefix = "0"}), "0:1:0 ");
}

/// The SQL that renames the data center "default", or starts a named one empty.
class SiteSql : public testing::TestWithParam<EngineOf<DatabaseSite>> {
protected:
    static KeyClaim claim_in(StoreScope scope, std::string key, std::uint64_t nth_owner = 1) {
        KeyClaim claim = owner(nth_owner, std::move(key));
        claim.scope = std::make_shared<const StoreScope>(std::move(scope));
        return claim;
    }
    /// In the data center "default" of the cluster of accounts().
    static KeyClaim unnamed(std::string key, std::string type = "accounts") {
        return claim_in({"shop", "default", std::move(type)}, std::move(key));
    }
    static KeyClaim named(std::string key, std::string type = "accounts") {
        return claim_in({"shop", "eu", std::move(type)}, std::move(key));
    }
    void put(const KeyClaim& claim, std::string state) {
        load_now(*store, claim).value();
        save_now(*store, claim, 1, std::move(state)).value();
    }
    SiteStatements statements(const StoreScope& scope = *accounts()) const {
        return dynamic_cast<const HasSiteStatements&>(*store).site_statements(scope);
    }
    /// Of all tables.
    std::string rows_in(const std::string& hex_of_data_center) {
        return site->sql(fmt::format("SELECT (SELECT count(*) FROM muster_entities WHERE {0}) + "
                                     "(SELECT count(*) FROM muster_reminders WHERE {0}) + "
                                     "(SELECT count(*) FROM muster_replies WHERE {0})",
                                     "data_center = " + site->bytes_literal(hex_of_data_center)));
    }

    const std::string default_in_hex = "64656661756c74";
    std::unique_ptr<DatabaseSite> site = GetParam().make();
    std::shared_ptr<EntityStore> store = site->open();
};
INSTANTIATE_TEST_SUITE_P(Engines, SiteSql, testing::ValuesIn(database_engines()),
                         testing::PrintToStringParamName());

TEST_P(SiteSql, TheRenameMovesEveryKindOfRow) {
    const KeyClaim alice = unnamed("alice");
    ReminderChange send = send_to("alice", send_name('a', 1));
    send.scope = alice.scope;
    load_now(*store, alice).value();
    const TurnChanges changes{.state = "rich",
                              .reminders = {due_row("r", 5), due_row(reply_name("new"), 900),
                                            due_row(reply_name("old"), 900), send}};
    ASSERT_EQ(commit_checked(*store, alice, 1,
                             {.changes = changes, .shape = 7, .archived_replies = {reply_name("old")}}),
              "applied");
    put(unnamed("accounts", "muster.lives"), "life");
    put(unnamed("accounts", "muster.shapes"), "shapes");
    const KeyClaim reader = claim_in(*alice.scope, "read", 5);
    load_in(*store, reader).value();
    release_now(*store, reader).value();
    const std::string rows = rows_in(default_in_hex);

    site->sql(statements().rename);
    EXPECT_EQ(rows_in(default_in_hex), "0");
    EXPECT_EQ(rows_in("6575"), rows);
    EXPECT_EQ(entity_row(*store, owner(6)), "v1:rich shape 7, 1 sends, archive");
    EXPECT_EQ(row_counts(*store), "1 reminders, 1 sends of 1 bytes, 2 replies");
    EXPECT_THAT(archived_replies(*store, {"old"}), testing::HasSubstr("old"));
    EXPECT_EQ(state_of(*store, named("accounts", "muster.lives")), "1:life");
    EXPECT_EQ(state_of(*store, named("accounts", "muster.shapes")), "1:shapes");
    EXPECT_THAT(load_in(*store, owner(1, "read")), IsFenced());
}

TEST_P(SiteSql, TheRenameLeavesOtherClustersAndSitesAlone) {
    const std::vector others{claim_in({"bank", "default", "accounts"}, "alice"),
                             claim_in({"shop", "us", "accounts"}, "alice")};
    for (const KeyClaim& other : others) put(other, "theirs");
    put(unnamed("alice"), "ours");
    site->sql(statements().rename);
    for (const KeyClaim& other : others) EXPECT_EQ(state_of(*store, other), "1:theirs");
    EXPECT_EQ(state_of(*store, owner(1)), "1:ours");
}

TEST_P(SiteSql, TheRenameKeepsATypeThatHasRunOnlyInTheNamedSite) {
    put(unnamed("alice"), "rich");
    put(unnamed("accounts", "muster.shapes"), "shapes");
    load_now(*store, named("accounts", "muster.shapes")).value(); // as `muster entity shapes` does
    load_now(*store, unnamed("cart", "carts")).value();
    put(named("cart", "carts"), "full");
    for (const char* type : {"muster.lives", "muster.shapes", "muster.echoes", "muster.laps"}) {
        put(unnamed("carts", type), "old");
        put(named("carts", type), "new");
    }

    site->sql(statements().rename);
    EXPECT_EQ(rows_in(default_in_hex), "0");
    EXPECT_EQ(state_of(*store, owner(1)), "1:rich");
    EXPECT_EQ(state_of(*store, named("accounts", "muster.shapes")), "1:shapes");
    EXPECT_EQ(state_of(*store, named("cart", "carts")), "1:full");
    EXPECT_EQ(state_of(*store, named("carts", "muster.shapes")), "1:new");
}

TEST_P(SiteSql, TheRenameChangesNothingIfBothSitesHaveAStateForOneKey) {
    for (const char* key : {"alice", "bob"}) put(unnamed(key), "old");
    put(named("bob"), "new");
    put(unnamed("accounts", "muster.lives"), "old");
    put(named("accounts", "muster.lives"), "new");
    EXPECT_ANY_THROW(site->sql(statements().rename));
    EXPECT_EQ(rows_in(default_in_hex), "3");
    EXPECT_EQ(state_of(*store, named("bob")), "1:new");
}

TEST_P(SiteSql, BothWorkWithAnyNameAndASecondTime) {
    for (const char* name : {"east-1", "o'hare\\'; DROP TABLE muster_entities; --", "Zürich $HOME \"x\""}) {
        put(claim_in({name, "default", "accounts"}, "alice"), "rich");
        const SiteStatements sql = statements({name, name, "accounts"});
        for (const std::string& one : {sql.start_empty, sql.start_empty, sql.rename, sql.rename})
            site->sql(one);
        EXPECT_EQ(state_of(*store, claim_in({name, name, "accounts"}, "alice")), "1:rich");
        EXPECT_EQ(state_of(*store, claim_in({name, name, "muster.lives"}, std::string{empty_site_key})),
                  "1:");
    }
}

TEST_P(SiteSql, ALogLineHoldsTheRenameOfOrdinaryNames) {
    EXPECT_LE(statements({"order-processing", "eu-central-1", "accounts"}).rename.size(),
              LogRecord::line_value_bytes_max);
}

TEST_P(SiteSql, AReminderIsUpcomingByTheEndOfTime) {
    load_now(*store, owner(1)).value();
    remind(*store, owner(1), "r", 1, std::int64_t{1} << 50U).value();
    EXPECT_THAT(upcoming_pages(*store, std::numeric_limits<std::int64_t>::max()),
                testing::ElementsAre(testing::ElementsAre("alice/r")));
}

} // namespace
} // namespace muster::store::test

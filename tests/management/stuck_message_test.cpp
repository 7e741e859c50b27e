// SPDX-License-Identifier: Apache-2.0
/// The routes of `muster entity failing`, `retry` and `discard`, on a node that does not run the type.
#include "http_client.hpp"

#include "wire/service_path.hpp"
#include <boost/json.hpp>
#include <gmock/gmock.h>
#include <muster/sharding/actors.hpp>
#include <muster/sharding/memory_entity_store.hpp>
#include <muster/sharding/singleton.hpp>

namespace muster::test {
namespace {

struct Posting {
    static constexpr auto manifest = "posting";
    int cents = 0;
};
struct Sale {
    static constexpr auto manifest = "sale";
    int cents = 0;
    bool is_reminder = false;
};
struct Books {
    bool takes_refunds = false;
    std::vector<int> posted;
};
struct Ledger : DurableActor<Ledger, Posting, Sale> {
    explicit Ledger(Books& shared) : books(shared) {}
    void on(Posting posting) {
        if (posting.cents < 0 && !books.takes_refunds) throw std::runtime_error{"a negative amount"};
        entity_context().after_commit([&posted = books.posted, posting] { posted.push_back(posting.cents); });
    }
    void on(Sale sale) {
        if (sale.is_reminder) return remind("later", Posting{sale.cents}, 1s);
        send("main\xff", Posting{sale.cents});
    }
    Books& books;
    int state = 0;
};

struct StuckMessage : testing::Test {
    StuckMessage() { world.network.run_for(2s); }

    /// Its next attempt is then over a minute away.
    void make_stuck_send() {
        for (const int cents : {-1, 5, 6}) ledgers.tell("Zoë", Sale{cents}).value();
        world.network.run_for(100s);
    }
    std::pair<int, std::string> look(const std::string& path) {
        return world.ask(get(path, ManagedWorld::write_token));
    }
    boost::json::array failing() {
        boost::json::array rows;
        for (std::string from;;) {
            auto page = boost::json::parse(look("/cluster/entity-failures?type=ledgers&from=" + from).second);
            for (const auto& row : page.at("failing").as_array()) rows.push_back(row);
            if (!page.as_object().contains("next")) return rows;
            from = page.at("next").as_string();
        }
    }
    std::pair<int, std::string> put(const std::string& form,
                                    std::string_view token = ManagedWorld::write_token) {
        return world.ask(get("/cluster/entity", token, "PUT", form));
    }
    std::pair<int, std::string> put_messages(const std::string& form) {
        return world.ask(get("/cluster/entity-failures", ManagedWorld::write_token, "PUT", form));
    }
    static std::string form_for(const std::string& operation, const boost::json::value& row) {
        return "type=ledgers&operation=" + operation + "&key=" + row.at("encodedKey").as_string().c_str() +
               "&id=" + row.at("id").as_string().c_str();
    }

    Books books;
    ManagedWorld world{2, ManagedWorld::with_writes(), 2};
    Actors<Ledger> ledgers =
        Actors<Ledger>::start(world[1].daemon(),
                              {.name = "ledgers", .store = std::make_shared<MemoryEntityStore>()},
                              std::ref(books))
            .value();
};

TEST_F(StuckMessage, IsListedWithItsSenderAgeAttemptsAndErrorButThoseBehindItAreNot) {
    make_stuck_send();
    const auto rows = failing();
    ASSERT_EQ(rows.size(), 1U);
    const auto shown = boost::json::parse(look("/cluster/entity?type=ledgers&key=main%FF").second);
    EXPECT_EQ(rows[0].at("encodedKey"), "main%FF");
    EXPECT_EQ(rows[0].at("kind"), "send");
    EXPECT_EQ(rows[0].at("id"), shown.at("sends").at(0).at("id"));
    for (const boost::json::value& row : {rows[0], shown.at("sends").at(0)}) {
        EXPECT_EQ(row.at("senderType"), "ledgers");
        EXPECT_EQ(row.at("senderKey"), "Zoë");
        EXPECT_EQ(row.at("message"), "posting");
        EXPECT_EQ(row.at("lastError"), "a negative amount");
        EXPECT_GT(row.at("attempts").as_int64(), 1);
        EXPECT_NEAR(row.at("ageMs").to_number<double>(), 100'000, 5000);
    }
}

TEST_F(StuckMessage, OnceDiscardedLetsThoseBehindItArriveAndIsNoProblemAnyMore) {
    make_stuck_send();
    const std::string form = form_for("discard", failing().at(0));
    EXPECT_EQ(put(form, "").first, 401);
    EXPECT_THAT(put(form), testing::Pair(200, testing::HasSubstr(R"("discarded":true)")));
    world.network.run_for(11s);
    EXPECT_THAT(books.posted, testing::ElementsAre(5, 6));
    EXPECT_EQ(world[1].log->count("sharding.stored.discarded"), 1U);
    EXPECT_TRUE(failing().empty());
    EXPECT_THAT(look("/cluster/activity").second, testing::HasSubstr(R"("problems":[])"));
    EXPECT_THAT(put(form), testing::Pair(404, testing::HasSubstr("no send or reminder with this id")));
}

TEST_F(StuckMessage, IsRetriedWithoutItsPause) {
    make_stuck_send();
    books.takes_refunds = true;
    EXPECT_THAT(put(form_for("retry", failing().at(0))),
                testing::Pair(200, testing::HasSubstr(R"("retried":true)")));
    world.network.run_for(5s);
    EXPECT_THAT(books.posted, testing::ElementsAre(-1, 5, 6));
}

TEST_F(StuckMessage, MayBeAReminder) {
    ledgers.tell("a", Sale{-1, true}).value();
    world.network.run_for(10s);
    const boost::json::value row = failing().at(0);
    EXPECT_EQ(row.at("name"), "later");
    EXPECT_EQ(put(form_for("discard", row)).first, 200);
    EXPECT_THAT(look("/cluster/entity?type=ledgers&key=a").second,
                testing::HasSubstr(R"("reminderCount":0)"));
}

TEST_F(StuckMessage, ThatIsNotFailingIsRetriedOrDiscardedOnlyByForce) {
    make_stuck_send();
    const auto shown = boost::json::parse(look("/cluster/entity?type=ledgers&key=main%FF").second);
    const std::string waiting =
        std::string{"type=ledgers&key=main%FF&id="} + shown.at("sends").at(1).at("id").as_string().c_str();
    EXPECT_THAT(put(waiting + "&operation=retry"),
                testing::Pair(200, testing::HasSubstr(R"("retried":false)")));
    for (const char* operation : {"&operation=discard", "&operation=discard&force=false"})
        EXPECT_THAT(put(waiting + operation), testing::Pair(400, testing::HasSubstr("is not failing")));
    EXPECT_EQ(put(waiting + "&operation=discard&force=yes").first, 400);
    EXPECT_EQ(world[1].log->count("sharding.stored.discarded"), 0U);

    EXPECT_EQ(put(waiting + "&operation=discard&force=true").first, 200);
    EXPECT_EQ(put(form_for("discard", failing().at(0))).first, 200);
    world.network.run_for(11s);
    EXPECT_THAT(books.posted, testing::ElementsAre(6));
}

TEST_F(StuckMessage, OfManyKeysAreRetriedTogetherUnlessTheyAreGoneOrNotFailing) {
    for (const char* key : {"a", "b,c:d"}) ledgers.tell(key, Sale{-2, true}).value();
    ledgers.tell("other sender", Sale{-3}).value();
    make_stuck_send();
    std::string messages = "ff:gone";
    for (const auto& row : failing())
        messages += std::string{","} + row.at("id").as_string().c_str() + ':' +
                    row.at("encodedKey").as_string().c_str();
    ledgers.tell("healthy", Sale{9, true}).value();
    world.network.run_for(100ms);
    messages += ",6c61746572:healthy"; // "later"
    for (std::size_t at = 0; (at = messages.find('%', at)) != std::string::npos; ++at)
        messages.insert(at + 1, "25");

    books.takes_refunds = true;
    EXPECT_THAT(put_messages("type=ledgers&messages=" + messages),
                testing::Pair(200, testing::HasSubstr(R"({"retriedCount":4,"unreachedCount":0})")));
    world.network.run_for(5s);
    EXPECT_THAT(books.posted, testing::UnorderedElementsAre(-2, -2, -3, -1, 5, 6, 9));
}

TEST_F(StuckMessage, AreRetriedTogetherOnlyFromAWellFormedListOfAKnownType) {
    std::string too_many = "ff:a";
    for (int count = 1; count <= 256; ++count) too_many += ",ff:a";
    for (const char* messages : {"", "ff", ":a", "f:a", "zz:a", "ff:a,", "ff:%25z", too_many.c_str()})
        EXPECT_EQ(put_messages(std::string{"type=ledgers&messages="} + messages).first, 400) << messages;
    EXPECT_EQ(put_messages("type=typo&messages=ff:a").first, 404);
    EXPECT_EQ(world.ask(get("/cluster/entity-failures", "", "PUT", "type=ledgers&messages=ff:a")).first, 401);
}

TEST_F(StuckMessage, NeedsAnIdThatNoOtherOperationTakes) {
    for (const std::string& id : {std::string{}, std::string{"f"}, std::string{"zz"}, std::string(512, 'a')})
        EXPECT_THAT(put("type=ledgers&operation=discard&key=a&id=" + id),
                    testing::Pair(400, testing::HasSubstr("hexadecimal id")));
    EXPECT_EQ(put("type=ledgers&operation=erase&key=a&id=ff").first, 400);
    EXPECT_EQ(look("/cluster/entity-failures?type=ledgers&from=x").first, 400);
    ManagedWorld read_only{1, {}};
    EXPECT_EQ(read_only.ask(get("/cluster/entity", {}, "PUT", "type=ledgers&operation=discard&id=ff")).first,
              405);
}

TEST_F(StuckMessage, IsToldFromATypeThatIsNoActorAndFromAHostThatNeedsAnUpgrade) {
    const SingletonHost host{.begin = [](const ShardStart&) {},
                             .end = [] { return std::string{}; },
                             .receive = [](const Delivery&) {}};
    const auto plain = Singleton::start(world[1].daemon(), {.name = "plain"}, host).value();
    world.network.run_for(5s);
    EXPECT_THAT(put("type=plain&operation=retry&id=ff"), testing::Pair(404, testing::HasSubstr("no Actor")));

    const auto lacks_command = [](const Delivery& ask) { ask.fail("this is no message of Actors"); };
    const auto control =
        world[1].daemon().receive(std::string{service_path_front} + "actors/plain", lacks_command).value();
    for (const auto& answer :
         {put("type=plain&operation=retry&id=ff"), look("/cluster/entity-failures?type=plain")})
        EXPECT_THAT(answer, testing::Pair(400, testing::HasSubstr("upgrade the hosts")));
}

} // namespace
} // namespace muster::test

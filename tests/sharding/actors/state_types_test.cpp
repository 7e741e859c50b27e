// SPDX-License-Identifier: Apache-2.0
/// What a move keeps of a state, by its type and its Serializer.
#include "probe_nodes.hpp"
#include <boost/serialization/split_member.hpp>
#include <muster/sharding/memory_entity_store.hpp>

namespace muster::test::state_types {

struct Link {
    std::unique_ptr<Link> next;
    std::array<char, 8192> cache{}; ///< too large to be on the stack once per link
    void serialize(auto& archive, unsigned /*version*/) { archive& next; }
};
struct History {
    std::unique_ptr<Link> first;
    void serialize(auto& archive, unsigned /*version*/) { archive& first; }
    void set(long links) {
        for (; links > 0; --links) first = std::make_unique<Link>(Link{std::move(first)});
    }
    long get() const {
        long links = 0;
        for (const Link* link = first.get(); link; link = link->next.get()) ++links;
        return links;
    }
};

template <int release>
struct Card {
    long limit = 0;
    void serialize(auto& archive, unsigned version) {
        if (version >= 1) archive& limit;
    }
    void set(long value) { limit = value; }
    long get() const { return limit; }
};
struct Merged : Card<0> {};

} // namespace muster::test::state_types

BOOST_CLASS_VERSION(muster::test::state_types::Card<1>, 1)

template <>
struct muster::Serializer<muster::test::state_types::Merged> {
    static result<void> encode(const test::state_types::Merged& value, wire::PayloadSink& sink) {
        return wire::encode(value.limit, sink);
    }
    static result<void> decode(test::state_types::Merged& fresh, std::span<const std::byte> bytes) {
        fresh.limit += wire::decode<long>(bytes).value();
        return {};
    }
};

namespace muster::test::state_types {
namespace {

struct Get {
    static constexpr auto manifest = "get";
    using Reply = long;
};
template <class State>
struct Holder : Actor<Holder<State>, Get> {
    explicit Holder(long initial) { state.set(initial); }
    long on(Get /*message*/) { return state.get(); }
    State state;
};

class StateTypes : public ProbeNodes {
protected:
    /// Moves an entity between two hosts, whose constructors set these values.
    template <class Before, class After = Before>
    long moved(long before, long after) {
        const auto first = Actors<Holder<Before>>::start(world[add_node()].daemon(), options, before).value();
        EXPECT_EQ(get(first), before);
        const auto second = Actors<Holder<After>>::start(world[add_node()].daemon(), options, after).value();
        run_for(2s);
        EXPECT_TRUE(leave(0));
        return get(second);
    }
    long get(const auto& holders) {
        std::optional<result<long>> reply;
        holders.async_ask("a", Get{}, 20s, [&reply](result<long> outcome) { reply = std::move(outcome); });
        world.run_until([&] { return reply.has_value(); }, 30s);
        if (!reply.value()) failure = reply->error().message();
        return reply->value();
    }

    std::string failure; ///< of the last get()
};

TEST_F(StateTypes, AStateMayBeNestedDeeperThanAMessage) { EXPECT_EQ(moved<History>(2047, 0), 2047); }

TEST_F(StateTypes, AnAppendedFieldKeepsTheValueOfTheEntitysConstructor) {
    EXPECT_EQ((moved<Card<0>, Card<1>>(5, 1000)), 1000);
}

TEST_F(StateTypes, ASpecialisedSerializerGetsANewValue) { EXPECT_EQ(moved<Merged>(5, 1000), 5); }

/// With set(1), both indexes share an object. With set(2), each has one that is also owned from outside.
struct Indexes {
    std::shared_ptr<long> by_id, by_price;
    std::vector<std::shared_ptr<long>> unsaved;
    void serialize(auto& archive, unsigned /*version*/) { archive& by_id& by_price; }
    void set(long objects) {
        by_id = std::make_shared<long>();
        by_price = objects == 1 ? by_id : std::make_shared<long>();
        unsaved = {by_id, by_price};
    }
    long get() const { return by_id == by_price ? 1 : 2; }
};

TEST_F(StateTypes, AMoveKeepsAnObjectBehindTwoPointers) {
    EXPECT_EQ(moved<Indexes>(1, 2), 1);
    EXPECT_EQ(logged("sharding.state.sharing_lost"), "");
}

TEST_F(StateTypes, AMoveKeepsEqualObjectsApartAndReportsNoOwnerOutsideTheState) {
    EXPECT_EQ(moved<Indexes>(2, 1), 2);
    EXPECT_EQ(logged("sharding.state.sharing_lost"), "");
}

TEST_F(StateTypes, AMoveKeepsTheSharingInABareContainer) {
    struct Bare : Actor<Bare, Get> {
        explicit Bare(long pointers) : state(static_cast<std::size_t>(pointers), std::make_shared<long>()) {}
        long on(Get /*message*/) { return state.front().use_count(); }
        std::vector<std::shared_ptr<long>> state;
    };
    const auto first = Actors<Bare>::start(world[add_node()].daemon(), options, 3L).value();
    EXPECT_EQ(get(first), 3);
    const auto second = Actors<Bare>::start(world[add_node()].daemon(), options, 2L).value();
    run_for(2s);
    EXPECT_TRUE(leave(0));
    EXPECT_EQ(get(second), 3);
    EXPECT_EQ(logged("sharding.state.sharing_lost"), "");
}

TEST_F(StateTypes, TheStoreKeepsAnObjectBehindTwoPointers) {
    struct Sharer : Actor<Sharer, Get> {
        long on(Get /*message*/) {
            const long objects = state.get();
            state.set(1);
            return objects;
        }
        Sharer() { state.set(2); }
        Indexes state;
    };
    options.store = std::make_shared<MemoryEntityStore>();
    options.save_interval = 1s;
    options.idle_timeout = 2s;
    const auto sharers = Actors<Sharer>::start(world[add_node()].daemon(), options).value();
    EXPECT_EQ(get(sharers), 2);
    run_for(10s);
    EXPECT_EQ(total("sharding.entities.passivated"), 1);
    EXPECT_EQ(get(sharers), 1);
}

TEST_F(StateTypes, ASaveKeepsAnObjectBehindTwoPointers) {
    struct Saver : Actor<Saver, Get> {
        awaitable<long> on(Get /*message*/) {
            const long objects = state.get();
            state.set(1);
            co_await save();
            passivate();
            co_return objects;
        }
        Saver() { state.set(2); }
        Indexes state;
    };
    options.store = std::make_shared<MemoryEntityStore>();
    const auto savers = Actors<Saver>::start(world[add_node()].daemon(), options).value();
    EXPECT_EQ(get(savers), 2);
    run_for(1s);
    EXPECT_EQ(total("sharding.entities.passivated"), 1);
    EXPECT_EQ(get(savers), 1);
}

TEST_F(StateTypes, ADurableActorOpensTheLinkedStateOfAPlainOne) {
    struct Plain : Actor<Plain, Get> {
        awaitable<long> on(Get /*message*/) {
            state.set(1);
            co_await save();
            co_return state.get();
        }
        Indexes state;
    };
    struct Kept : DurableActor<Kept, Get> {
        long on(Get /*message*/) { return state.by_id ? state.get() : 0; }
        Indexes state;
    };
    options.store = std::make_shared<MemoryEntityStore>();
    const auto plain = Actors<Plain>::start(world[add_node()].daemon(), options).value();
    EXPECT_EQ(get(plain), 1);
    add_node();
    run_for(2s);
    EXPECT_TRUE(leave(0));
    const DurableActorOptions durable{.name = options.name, .count = options.count, .store = options.store};
    EXPECT_EQ(get(Actors<Kept>::start(world[1].daemon(), durable).value()), 2);
    EXPECT_THAT(logged("sharding.state.sharing_lost"), HasSubstr("between releases"));
}

struct Pair {
    std::shared_ptr<long> first, second;
    void set(long objects) {
        first = std::make_shared<long>();
        second = objects == 1 ? first : std::make_shared<long>();
    }
    long get() const { return first == second ? 1 : 2; }
};
/// A later release of Pair.
template <class Appended>
struct LongerPair {
    std::shared_ptr<long> first, second;
    Appended appended{};
    void set(long objects) {
        first = std::make_shared<long>();
        second = objects == 1 ? first : std::make_shared<long>();
        if constexpr (!std::is_same_v<Appended, long>) appended = first;
    }
    long get() const { return first == second ? 1 : 2; }
};

TEST_F(StateTypes, ANewerReleaseKeepsTheSharing) { EXPECT_EQ((moved<Pair, LongerPair<long>>(1, 2)), 1); }

TEST_F(StateTypes, AnOlderReleaseKeepsTheSharing) { EXPECT_EQ((moved<LongerPair<long>, Pair>(1, 2)), 1); }

TEST_F(StateTypes, AnAppendedPointerRollsBackAndForward) {
    using Newer = Actors<Holder<LongerPair<std::shared_ptr<long>>>>;
    const auto first = Newer::start(world[add_node()].daemon(), options, 1L).value();
    EXPECT_EQ(get(first), 1);
    const auto older = Actors<Holder<Pair>>::start(world[add_node()].daemon(), options, 2L).value();
    run_for(2s);
    EXPECT_TRUE(leave(0));
    EXPECT_EQ(get(older), 1);
    EXPECT_THAT(logged("sharding.state.sharing_lost"), HasSubstr("between releases")); // of the appended one

    const auto again = Newer::start(world[add_node()].daemon(), options, 2L).value();
    run_for(2s);
    EXPECT_TRUE(leave(1));
    EXPECT_EQ(get(again), 1);
}

/// Its later release has a pointer before those that share an object.
template <class Head>
struct HeadedPair {
    Head head{};
    Pair pair{};
    void set(long objects) { pair.set(objects); }
    long get() const { return pair.get(); }
};
struct Head {
    long id = 0;
};
struct LongerHead {
    long id = 0;
    std::shared_ptr<long> appended = std::make_shared<long>();
};

TEST_F(StateTypes, AnOlderReleaseThatCannotNumberThePointersDoesNotStart) {
    EXPECT_ANY_THROW((moved<HeadedPair<LongerHead>, HeadedPair<Head>>(1, 2)));
    EXPECT_THAT(failure, HasSubstr("shared_ptrs"));
}

struct OptionalHead {
    long id = 0;
    std::optional<long> appended = 1;
};

TEST_F(StateTypes, AnOptionalBeforeThePointersRollsBackAndForward) {
    using Newer = Actors<Holder<HeadedPair<OptionalHead>>>;
    const auto first = Newer::start(world[add_node()].daemon(), options, 1L).value();
    EXPECT_EQ(get(first), 1);
    const auto older =
        Actors<Holder<HeadedPair<Head>>>::start(world[add_node()].daemon(), options, 2L).value();
    run_for(2s);
    EXPECT_TRUE(leave(0));
    EXPECT_EQ(get(older), 1);

    const auto again = Newer::start(world[add_node()].daemon(), options, 2L).value();
    run_for(2s);
    EXPECT_TRUE(leave(1));
    EXPECT_EQ(get(again), 1);
}

struct Unique {
    std::unique_ptr<long> pointer = std::make_unique<long>();
};
struct Shared {
    std::shared_ptr<long> pointer;
};

TEST_F(StateTypes, ANewerReleaseThatCannotNumberThePointersJoinsNone) {
    EXPECT_EQ((moved<HeadedPair<Unique>, HeadedPair<Shared>>(1, 1)), 2);
    EXPECT_THAT(logged("sharding.state.sharing_lost"), HasSubstr("between releases"));
}

/// Its load() expects a new value.
struct Total {
    long sum = 0;
    void save(auto& archive, unsigned /*version*/) const { archive& sum; }
    void load(auto& archive, unsigned /*version*/) {
        long stored = 0;
        archive& stored;
        sum += stored;
    }
    BOOST_SERIALIZATION_SPLIT_MEMBER()
};
template <class Head>
struct TotalledPair {
    HeadedPair<Head> pair{};
    Total total{};
    void set(long sum) { pair.set(1), total.sum = sum; }
    long get() const { return total.sum; }
};

TEST_F(StateTypes, AStateWhoseLinksDoNotApplyIsLoadedIntoANewEntity) {
    EXPECT_EQ((moved<TotalledPair<Unique>, TotalledPair<Shared>>(5, 0)), 5);
}

struct Ranking {
    struct Order {
        long sign = 1;
        bool operator()(long a, long b) const { return sign * a < sign * b; }
    };
    std::priority_queue<long, std::vector<long>, Order> heap{Order{1}};
    void serialize(auto& archive, unsigned /*version*/) { archive& heap; }
    void set(long sign) { heap = decltype(heap){Order{sign}, {-1, 1}}; }
    long get() const { return heap.top(); }
};

TEST_F(StateTypes, AHeapKeepsTheComparatorOfTheEntitysConstructor) {
    EXPECT_EQ(moved<Ranking>(-1, -1), -1);
    EXPECT_EQ(logged("sharding.state.order_lost"), "");
}

TEST_F(StateTypes, AnotherComparatorIsReported) {
    EXPECT_EQ(moved<Ranking>(-1, 1), 1);
    EXPECT_THAT(logged("sharding.state.order_lost"), HasSubstr("name=probes"));
}

TEST_F(StateTypes, ADurableTurnThatReplacesAComparatorFailsAndIsUndone) {
    struct Ranked : DurableActor<Ranked, Get> {
        explicit Ranked(long* turns_run) : turns(turns_run) {}
        long on(Get /*message*/) {
            if (++*turns == 2) state = Numbers{{1, 2}, Ranking::Order{1}};
            state.insert(*turns);
            return *state.begin();
        }
        using Numbers = std::set<long, Ranking::Order>;
        Numbers state{Ranking::Order{key() == "a" ? -1 : 1}};
        long* turns;
    };
    long turns = 0;
    const DurableActorOptions durable{
        .name = options.name, .count = options.count, .store = std::make_shared<MemoryEntityStore>()};
    const auto ranked = Actors<Ranked>::start(world[add_node()].daemon(), durable, &turns).value();
    EXPECT_EQ(get(ranked), 1);
    EXPECT_ANY_THROW(get(ranked));
    EXPECT_THAT(failure, HasSubstr("comparator"));
    EXPECT_EQ(get(ranked), 3);
}

TEST_F(StateTypes, AnUnchangedComparatorNeedsASecondEntityOnlyBeforeTheFirstLoad) {
    struct Counted : DurableActor<Counted, Get> {
        explicit Counted(long* count) : entities(++*count) {}
        long on(Get /*message*/) {
            state.insert(static_cast<long>(state.size()));
            if (state.size() == 3) passivate();
            return entities;
        }
        std::set<long, Ranking::Order> state{Ranking::Order{-1}};
        long entities;
    };
    long constructed = 0;
    const DurableActorOptions durable{
        .name = options.name, .count = options.count, .store = std::make_shared<MemoryEntityStore>()};
    const auto counted = Actors<Counted>::start(world[add_node()].daemon(), durable, &constructed).value();
    for (const long expected : {1, 1, 1, 3, 3}) {
        EXPECT_EQ(get(counted), expected);
        run_for(1s);
    }
    EXPECT_EQ(constructed, 3);
}

TEST_F(StateTypes, ADurableTurnFailsIfTheConstructorHasGivenAnElementAnotherComparator) {
    struct Book {
        std::set<long, Ranking::Order> prices{Ranking::Order{1}};
    };
    struct Books : DurableActor<Books, Get> {
        long on(Get /*message*/) {
            state.front().prices.insert({1, 2});
            return 0;
        }
        std::vector<Book> state{Book{std::set<long, Ranking::Order>{Ranking::Order{-1}}}};
    };
    const DurableActorOptions durable{
        .name = options.name, .count = options.count, .store = std::make_shared<MemoryEntityStore>()};
    const auto books = Actors<Books>::start(world[add_node()].daemon(), durable).value();
    EXPECT_ANY_THROW(get(books));
    EXPECT_THAT(failure, HasSubstr("comparator"));
}

TEST_F(StateTypes, ASaveAfterAComparatorWasReplacedFails) {
    struct Saver : Actor<Saver, Get> {
        awaitable<long> on(Get /*message*/) {
            state.set(-1);
            co_await save();
            co_return state.get();
        }
        Ranking state;
    };
    options.store = std::make_shared<MemoryEntityStore>();
    const auto savers = Actors<Saver>::start(world[add_node()].daemon(), options).value();
    EXPECT_ANY_THROW(get(savers));
    EXPECT_THAT(failure, HasSubstr("comparator"));
}

} // namespace
} // namespace muster::test::state_types

// SPDX-License-Identifier: Apache-2.0
/// Cluster events for a coroutine.
#include "../../cluster/sample.hpp"
#include "fixture.hpp"
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/experimental/awaitable_operators.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/use_future.hpp>

namespace muster::test {
namespace {

using InitialState = ClusterEventBus::InitialState;

std::string text_of(const result<ClusterEvent>& event) {
    if (!event) return event.error() == Errc::closed ? "closed" : event.error().message();
    const Member* const member = member_of(*event);
    return std::string{name_of(*event)} +
           (member != nullptr ? ' ' + member->address().host.value_or("") : "");
}

awaitable<void> read_all(ClusterEventReader events, Texts& seen) {
    while (const auto event = co_await events.next()) seen.push_back(text_of(event));
    seen.push_back(text_of(co_await events.next()));
}

class EventReaders : public testing::Test {
protected:
    /// Publishes the state in which exactly these members are Up.
    void install(const Texts& hosts) {
        std::vector<Member> members;
        members.reserve(hosts.size());
        for (const std::string& host : hosts) members.push_back(sample::member(host, MemberStatus::Up));
        auto next = std::make_shared<const MembershipState>(sample::state("a", sample::gossip(members)));
        bus.publish(next, diff_events(bus.state().get(), next.get()));
    }
    void poll() {
        executor.restart();
        executor.poll();
    }

    boost::asio::io_context executor;
    ClusterEventBus bus{{.queue_max = 4}};
    Texts seen;
};

TEST_F(EventReaders, GetTheEventsOfTheirCategoriesInOrderAndThenTheEnd) {
    install({"a"});
    co_spawn(executor, read_all(bus.read(EventCategory::Member), seen), boost::asio::detached);
    poll();
    install({"a", "b", "c"});
    poll();
    EXPECT_EQ(seen, (Texts{"MemberUp b", "MemberUp c"}));
    install({"a", "b", "c", "d"});
    bus.close();
    poll();
    EXPECT_EQ(seen, (Texts{"MemberUp b", "MemberUp c", "MemberUp d", "closed"}));
    EXPECT_EQ(bus.subscriber_count(), 0U);
}

TEST_F(EventReaders, MayBeginWithTheCurrentState) {
    install({"a", "b"});
    co_spawn(executor, read_all(bus.read(EventCategory::Member, InitialState::Events), seen),
             boost::asio::detached);
    install({"a", "b", "c"});
    bus.close();
    poll();
    EXPECT_EQ(seen, (Texts{"MemberUp a", "MemberUp b", "MemberUp c", "closed"}));
}

TEST_F(EventReaders, MissOnlyIntermediateStatesIfTheyAreSlow) {
    install({"a"});
    ClusterEventReader events = bus.read(EventCategory::Member);
    for (int i = 0; i < 50; ++i) install({"a", "b" + std::to_string(i)});
    install({"a", "z"});
    bus.close();
    co_spawn(executor, read_all(std::move(events), seen), boost::asio::detached);
    poll();
    EXPECT_LT(seen.size(), 12U);
    EXPECT_THAT(seen, testing::Contains("MemberUp z"));
    EXPECT_GT(bus.counters().folded, 0U);
}

TEST_F(EventReaders, TakeNoEventWhenTheyLoseBesideAnotherOperation) {
    install({"a"});
    const ClusterEventReader first = bus.read(EventCategory::Member);
    const ClusterEventReader second = bus.read(EventCategory::Member);
    Turnstile never;
    std::array<Texts, 2> won;
    const auto select = [&]() -> awaitable<void> {
        for (int i = 0; i < 6; ++i) {
            const auto winner = co_await (never.wait() || first.next() || second.next());
            won.at(winner.index() - 1)
                .push_back(text_of(winner.index() == 1 ? std::get<1>(winner) : std::get<2>(winner)));
        }
    };
    co_spawn(executor, select(), boost::asio::detached);
    poll();
    install({"a", "b", "c", "d"});
    poll();
    EXPECT_THAT(won, testing::Each(Texts{"MemberUp b", "MemberUp c", "MemberUp d"}));
}

TEST_F(EventReaders, TakeNoEventWhenTheyLoseInAnOr) {
    using boost::asio::experimental::awaitable_operators::operator||;
    install({"a"});
    const ClusterEventReader first = bus.read(EventCategory::Member);
    const ClusterEventReader second = bus.read(EventCategory::Member);
    Turnstile never;
    std::array<Texts, 2> won;
    const auto select = [&]() -> awaitable<void> {
        for (int i = 0; i < 6; ++i) {
            auto race = first.next() || second.next() || never.wait();
            const auto winner = co_await std::move(race);
            won.at(winner.index())
                .push_back(text_of(winner.index() == 0 ? std::get<0>(winner) : std::get<1>(winner)));
        }
    };
    co_spawn(executor, select(), boost::asio::detached);
    poll();
    install({"a", "b", "c", "d"});
    poll();
    EXPECT_THAT(won, testing::Each(Texts{"MemberUp b", "MemberUp c", "MemberUp d"}));
}

TEST_F(EventReaders, RefuseASecondReadAndEndTheFirstWhenTheyAreDestroyed) {
    std::optional<ClusterEventReader> events = bus.read();
    auto waiting = events->async_next(boost::asio::use_future);
    EXPECT_EQ(events->async_next(boost::asio::use_future).get().error(), Errc::invalid_argument);
    events.reset();
    EXPECT_EQ(text_of(waiting.get()), "closed");
}

class EventReadersOfANode : public CoroutineFixture {};

TEST_F(EventReadersOfANode, SeeItsRemovalAndThenItsEnd) {
    start();
    Texts seen;
    const std::string own_host = node(0).address().host.value_or("");
    co_spawn(executor, read_all(node(0).events().read(EventCategory::Member), seen), boost::asio::detached);
    node(0).leave();
    run_for(5s);
    EXPECT_THAT(seen, testing::Contains("MemberRemoved " + own_host));
    EXPECT_EQ(seen.back(), "closed");
}

TEST_F(EventReadersOfANode, EndWhenItsRuntimeIsDestroyed) {
    start();
    Texts seen;
    co_spawn(executor, read_all(node(0).events().read(EventCategory::Member), seen), boost::asio::detached);
    run_for(10ms);
    world->crash(0);
    run_for(10ms);
    EXPECT_EQ(seen, (Texts{"closed"}));
}

TEST_F(EventReadersOfANode, CompleteACallbackOnTheCallingWorker) {
    start();
    const ClusterEventReader events = node(0).events().read(EventCategory::Member, InitialState::Events);
    net::Runtime& worker = *node(0).workers()[0];
    bool is_on_worker = false;
    worker.post([&] {
        events.async_next(
            [&](const result<ClusterEvent>& event) { is_on_worker = event && worker.in_runtime_thread(); });
    });
    run_for(10ms);
    EXPECT_TRUE(is_on_worker);
}

} // namespace
} // namespace muster::test

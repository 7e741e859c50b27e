// SPDX-License-Identifier: Apache-2.0
// Real nodes on the loopback interface, each with an actor system of its own.
#include "bridge.hpp"
#include "protocol.hpp"
#include <boost/asio/use_future.hpp>
#include <caf/all.hpp>
#include <future>
#include <gtest/gtest.h>
#include <muster/node/remote_adapter.hpp>
#include <muster/runtime.hpp>
#include <muster/testing/process.hpp>
#include <thread>

namespace {

/// Only nodes whose configuration adds it can send or read it.
struct Parcel {
    int weight = 0;
};
template <class Inspector>
typename Inspector::result_type inspect(Inspector& inspector, Parcel& parcel) {
    return inspector(parcel.weight);
}

using namespace std::chrono_literals;
using caf_bridge::Limits;

constexpr std::chrono::seconds patience{60};
constexpr std::size_t kib = 1024;
constexpr Limits small_backlog{.backlog_bytes_max = 256 * kib, .stall_timeout = 1h};

muster::Node start_node(muster::net::Runtime& runtime, std::shared_ptr<muster::RemoteMessageSink> sink,
                        std::uint16_t port = 0, std::size_t io_loops = 0) {
    muster::RemoteAdapterConfig settings;
    settings.transport.cluster_name = "caf";
    settings.transport.listen_host = "127.0.0.1";
    settings.transport.listen_port = port;
    settings.transport.io_loops = io_loops;
    settings.transport.association_bytes_max = 256 * kib;
    return muster::ClusterRemoteAdapter::start(runtime, settings, std::move(sink)).value();
}

struct Member {
    Member(const Limits& limits, const std::optional<muster::Address>& seed, std::uint16_t port,
           std::size_t io_loops)
        : bridge(std::make_shared<caf_bridge::Bridge>(limits)),
          node(start_node(*runtime, bridge, port, io_loops)) {
        runtime->start_thread();
        node.join(seed.value_or(node.address()));
        node.async_up(boost::asio::use_future).get().value();
        config.set("scheduler.max-threads", 1);
        config.set("scheduler.policy", caf::atom("sharing"));
        if (!seed) config.add_message_type<Parcel>("Parcel");
        config.add_message_type<int>("int"); // also adds its stream and batch
        bridge->install(config, node).value();
        system.emplace(config).await_actors_before_shutdown(false);
    }
    /// The handle by which this node knows an actor of `owner`.
    caf::actor import(Member& owner, const caf::actor& actor) const {
        EXPECT_FALSE(owner.bridge->publish("imported", actor));
        return bridge->lookup(owner.node.address(), "imported", patience).value();
    }
    std::int64_t metric(std::string_view name) const { return runtime->metrics().value(name); }

    const std::unique_ptr<muster::net::Runtime> runtime = muster::make_runtime().value();
    const std::shared_ptr<caf_bridge::Bridge> bridge;
    muster::Node node;
    caf::actor_system_config config;
    std::optional<caf::actor_system> system;
};

/// A node that has not joined. It has no actor system, and one life stands for all its actors.
struct Newcomer {
    struct Sink final : muster::RemoteMessageSink {
        void deliver(std::string_view, std::string_view, const muster::Slice&,
                     std::optional<std::string_view>) override {
            if (++tells == 1) first_tell.set_value();
        }
        std::shared_ptr<muster::ActorLife> life_of(std::string_view) override { return life; }

        const std::shared_ptr<muster::ActorLife> life = std::make_shared<muster::ActorLife>();
        int tells = 0;
        std::promise<void> first_tell;
    };

    Newcomer() { runtime->start_thread(); }
    /// Sends a request to `self`, and returns the proxy of its sender. `self` responds.
    caf::actor introduce(Member& to, const caf::scoped_actor& self) {
        EXPECT_FALSE(to.bridge->publish("host", caf::actor{self}));
        std::vector<char> bytes;
        const auto request = caf::make_mailbox_element(self->ctrl(), caf::make_message_id(1), {}, 1);
        EXPECT_FALSE(caf_bridge::encode_envelope(*to.system, *request, bytes));
        node.tell(caf_bridge::address_of(to.node.unique_address(), self->id()),
                  {.manifest = caf_bridge::message_manifest, .payload = std::as_bytes(std::span{bytes})});
        caf::actor sender;
        self->receive(
            [&](int value) {
                sender = caf::actor_cast<caf::actor>(self->current_sender());
                // The loop has then answered the proxy's first watch.
                EXPECT_TRUE(to.bridge->lookup(to.node.address(), "host", patience));
                return value;
            },
            caf::after(patience) >> [] { throw std::runtime_error{"no request has arrived"}; });
        return sender;
    }

    const std::unique_ptr<muster::net::Runtime> runtime = muster::make_runtime().value();
    const std::shared_ptr<Sink> sink = std::make_shared<Sink>();
    muster::Node node = start_node(*runtime, sink);
};

caf::behavior servant(caf::event_based_actor* self) {
    return {[](int a, int b) { return a + b; },
            [](const caf::actor& handle) { return handle; },
            [self](caf::get_atom) { return caf::actor_cast<caf::actor>(self->current_sender()); },
            [self](caf::forward_atom, const caf::actor& next) { return self->delegate(next, 20, 22); },
            [](caf::put_atom) { return Parcel{7}; },
            [self](caf::close_atom, caf::error& reason) { self->quit(std::move(reason)); }};
}

/// Requests, and waits for the response or its error.
template <class Response, class... Arguments>
caf::expected<Response> call(const caf::scoped_actor& self, const caf::actor& actor, Arguments... arguments) {
    caf::expected<Response> outcome{caf::sec::unexpected_response};
    self->request(actor, patience, std::move(arguments)...)
        .receive([&](Response& response) { outcome = std::move(response); },
                 [&](caf::error& error) { outcome = std::move(error); });
    return outcome;
}

template <class Message>
Message next(const caf::scoped_actor& self) {
    Message message{};
    self->receive([&](Message& received) { message = std::move(received); },
                  caf::after(patience) >> [] { throw std::runtime_error{"no message has arrived"}; });
    return message;
}

/// The parameter is the number of I/O loops.
class CafBridge : public testing::TestWithParam<std::size_t> {
public:
    void start(std::size_t count, const Limits& limits = {}) {
        while (members.size() < count) add(limits);
    }
    Member& add(const Limits& limits = {}, std::uint16_t port = 0) {
        const auto seed = members.empty() ? std::nullopt : std::optional{at(0).node.address()};
        return *members.emplace_back(std::make_unique<Member>(limits, seed, port, GetParam()));
    }
    Member& at(std::size_t index) { return *members.at(index); }
    /// Spawns a servant on one node, and returns the handle that node 0 has for it.
    caf::actor servant_on(std::size_t index) {
        return at(0).import(at(index), at(index).system->spawn(servant));
    }

    std::vector<std::unique_ptr<Member>> members;
};

INSTANTIATE_TEST_SUITE_P(IoLoops, CafBridge, testing::Values(0U, 3U), testing::PrintToStringParamName());

TEST_P(CafBridge, RequestsGetTheirResponsesAndErrors) {
    start(2);
    const caf::scoped_actor self{*at(0).system};
    const caf::actor remote = servant_on(1);
    EXPECT_EQ(call<int>(self, remote, 2, 3).value(), 5);
    EXPECT_EQ(call<int>(self, remote, std::string{"?"}).error(), caf::sec::unexpected_message);
    EXPECT_EQ(call<int>(self, remote, caf::message{}).error(), caf::sec::unexpected_message);
    self->send<caf::message_priority::high>(remote, 3, 4);
    EXPECT_EQ(next<int>(self), 7);
}

TEST_P(CafBridge, ALookupFindsOnlyPublishedActorsThatLive) {
    start(2);
    const caf::scoped_actor self{*at(0).system};
    const caf::actor local = at(0).system->spawn(servant);
    EXPECT_TRUE(at(0).import(at(0), local) == local);
    const caf::actor remote = servant_on(1);
    EXPECT_EQ(at(0).bridge->publish("proxy", remote), caf::sec::cannot_publish_invalid_actor);
    const auto look_up = [&](const char* name) {
        return at(0).bridge->lookup(at(1).node.address(), name, patience);
    };
    EXPECT_EQ(look_up("other").error(), caf::sec::no_actor_published_at_port);
    self->send_exit(remote, caf::exit_reason::user_shutdown);
    self->wait_for(remote);
    EXPECT_EQ(look_up("imported").error(), caf::sec::no_actor_published_at_port);
    at(1).system.reset();
    EXPECT_EQ(look_up("imported").error(), caf::sec::remote_lookup_failed);
}

TEST_P(CafBridge, HandlesInMessagesWorkOnEveryNode) {
    start(3);
    const caf::scoped_actor self{*at(0).system};
    const caf::actor second = servant_on(1);
    const caf::actor third = servant_on(2);
    const caf::actor local = at(0).system->spawn(servant);
    for (const caf::actor& handle : {local, second, third, caf::actor{}})
        EXPECT_TRUE(call<caf::actor>(self, second, handle).value() == handle);
    EXPECT_TRUE(call<caf::actor>(self, second, caf::get_atom::value).value() == caf::actor{self});
    for (const caf::actor& delegate : {third, local})
        EXPECT_EQ(call<int>(self, second, caf::forward_atom::value, delegate).value(), 42);
}

TEST_P(CafBridge, AMonitorGetsTheExitReason) {
    start(2);
    const caf::scoped_actor self{*at(0).system};
    const auto reason_after = [&](const caf::error& reason) {
        const caf::actor remote = servant_on(1);
        self->monitor(remote);
        self->send(remote, caf::close_atom::value, reason);
        const auto down = next<caf::down_msg>(self);
        EXPECT_TRUE(down.source == remote);
        EXPECT_EQ(call<int>(self, remote, 1, 1).error(), caf::sec::request_receiver_down);
        return down.reason;
    };
    EXPECT_FALSE(reason_after({}));
    const caf::error failure = reason_after(caf::make_error(caf::sec::runtime_error, "disk full"));
    ASSERT_EQ(failure, caf::sec::runtime_error);
    EXPECT_EQ(failure.context().get_as<std::string>(0), "disk full");
    const caf::error large =
        reason_after(caf::make_error(caf::sec::runtime_error, std::string(2 * kib, 'x')));
    ASSERT_EQ(large, caf::sec::runtime_error);
    EXPECT_TRUE(large.context().empty());
}

TEST_P(CafBridge, ALinkSignalsAnExitOnceInEitherDirection) {
    start(2);
    const caf::scoped_actor self{*at(0).system};
    const caf::actor unlinked = servant_on(1);
    const caf::actor linked = servant_on(1);
    self->monitor(linked);
    at(0).system->spawn([=](caf::event_based_actor* failing) {
        failing->link_to(unlinked);
        failing->link_to(linked);
        failing->unlink_from(unlinked);
        failing->quit(caf::sec::runtime_error);
    });
    EXPECT_EQ(next<caf::down_msg>(self).reason, caf::sec::runtime_error);
    ASSERT_EQ(call<int>(self, unlinked, 1, 1).value(), 2);

    self->link_to(unlinked);
    self->send(unlinked, caf::close_atom::value, caf::make_error(caf::sec::invalid_argument));
    self->wait_for(unlinked);
    ASSERT_EQ(call<int>(self, servant_on(1), 1, 1).value(), 2);
    EXPECT_EQ(next<caf::exit_msg>(self).reason, caf::sec::invalid_argument);
    EXPECT_FALSE(self->has_next_message());
}

TEST_P(CafBridge, ARestartEndsMonitorsAndNoOldHandleReachesTheSuccessor) {
    start(2, {.watch_timeout = 1h}); // a removal does not wait for it
    const caf::scoped_actor self{*at(0).system};
    const caf::actor old = servant_on(1);
    self->monitor(old);
    const std::uint16_t port = *at(1).node.address().port;
    const muster::UniqueAddress crashed = at(1).node.unique_address();
    at(1).runtime->stop();
    at(0).node.down(crashed.address());
    EXPECT_EQ(next<caf::down_msg>(self).reason, caf::exit_reason::remote_link_unreachable);
    members.pop_back();

    add({}, port);
    const caf::actor successor = servant_on(1);
    ASSERT_EQ(successor.id(), old.id());
    EXPECT_FALSE(successor == old);
    EXPECT_EQ(call<int>(self, old, 1, 1).error(), caf::sec::request_receiver_down);
    // As a message that was queued before the crash became known.
    at(0).node.tell(caf_bridge::address_of(crashed, old.id()), {.manifest = caf_bridge::message_manifest});
    EXPECT_EQ(call<int>(self, successor, 1, 1).value(), 2);
    EXPECT_EQ(at(1).metric("node.tells.dropped.other_incarnation"), 1);
}

TEST_P(CafBridge, AStuckActorGetsABoundedBacklogAndStillItsResponses) {
    start(2, {.backlog_bytes_max = 256 * kib, .send_timeout = 500ms, .stall_timeout = 1h});
    const caf::scoped_actor stuck{*at(0).system};
    const caf::actor remote = servant_on(1);
    const caf::actor target = at(1).import(at(0), caf::actor{stuck});
    constexpr int count = 20'000;
    for (int i = 0; i < count; ++i) caf::anon_send(target, std::string(kib, 'x'));
    const std::int64_t accepted = count - at(1).metric("caf.dropped.unsent");
    EXPECT_LT(accepted, 1000);
    EXPECT_EQ(call<int>(stuck, remote, 2, 3).value(), 5);
    for (std::int64_t i = 0; i < accepted; ++i) ASSERT_EQ(next<std::string>(stuck).size(), kib);
}

TEST_P(CafBridge, SkippedMessagesDoNotHoldUpWhatTheirActorWaitsFor) {
    start(2, {.backlog_bytes_max = 256 * kib, .stall_timeout = 20ms});
    const caf::scoped_actor self{*at(0).system};
    constexpr int count = 2000;
    const auto flood_and_delegate = [](caf::event_based_actor* flooder) -> caf::behavior {
        return {[=](const caf::actor& requester, const caf::actor& adder) {
            for (int i = 0; i < count; ++i)
                flooder->send(requester, std::to_string(i) + std::string(kib, ' '));
            return flooder->delegate(adder, 20, 22);
        }};
    };
    const caf::actor remote = at(0).import(at(1), at(1).system->spawn(flood_and_delegate));
    ASSERT_EQ(call<int>(self, remote, caf::actor{self}, at(0).system->spawn(servant)).value(), 42);
    EXPECT_GT(at(0).metric("caf.backlog.stalls"), 0);
    EXPECT_LE(at(0).metric("caf.backlog.stalls"), 4); // each doubles the backlog
    for (int i = 0; i < count; ++i) ASSERT_EQ(std::stoi(next<std::string>(self)), i);
}

TEST_P(CafBridge, StallsRaiseABacklogOnlyToTheReserve) {
    start(2, {.backlog_bytes_max = 256 * kib,
              .reserve_bytes_max = 1024 * kib,
              .send_timeout = 500ms,
              .stall_timeout = 1ms});
    const caf::scoped_actor stuck{*at(0).system};
    const caf::actor target = at(1).import(at(0), caf::actor{stuck});
    constexpr int count = 5000;
    for (int i = 0; i < count; ++i) caf::anon_send(target, std::string(kib, 'x'));
    const std::int64_t accepted = count - at(1).metric("caf.dropped.unsent");
    EXPECT_LT(accepted, 2000);
    for (std::int64_t i = 0; i < accepted; ++i) ASSERT_EQ(next<std::string>(stuck).size(), kib);
}

TEST_P(CafBridge, UrgentMessagesHaveTheirOwnLimitAndNeverPauseThePriorityLane) {
    start(2, {.backlog_bytes_max = kib, .reserve_bytes_max = kib});
    const caf::scoped_actor stuck{*at(0).system};
    const caf::scoped_actor self{*at(1).system};
    const caf::actor target = at(1).import(at(0), caf::actor{stuck});
    const caf::actor adder = at(1).import(at(0), at(0).system->spawn(servant));
    const auto add_urgently = [&] {
        caf::error failure;
        // CAF 0.17 loses the priority of a request whose timeout is a std::chrono::duration.
        self->request<caf::message_priority::high>(adder, caf::duration{patience}, 1, 2)
            .receive([](int) {}, [&](caf::error& error) { failure = std::move(error); });
        return failure;
    };
    caf::anon_send(target, std::string(2 * kib, 'o'));
    stuck->await_data(); // the ordinary backlog now exceeds the reserve
    ASSERT_FALSE(add_urgently());
    for (int i = 0; i < 10; ++i) caf::anon_send<caf::message_priority::high>(target, std::string(kib, 'u'));
    ASSERT_EQ(add_urgently(), caf::sec::runtime_error);
    EXPECT_EQ(at(0).metric("caf.dropped.urgent"), 10); // all but the first, and the request
    std::size_t received = 0; // one receive() can handle an urgent and an ordinary message
    while (received < 3 * kib)
        stuck->receive([&](const std::string& text) { received += text.size(); },
                       caf::after(patience) >> [] { throw std::runtime_error{"a message is missing"}; });
    EXPECT_FALSE(add_urgently());
}

TEST_P(CafBridge, AProxyWaitsForItsNodeToBecomeAMember) {
    start(1, {.watch_timeout = 1h});
    const caf::scoped_actor self{*at(0).system};
    Newcomer newcomer;
    const std::future<void> response = newcomer.sink->first_tell.get_future();
    self->monitor(newcomer.introduce(at(0), self));
    ASSERT_EQ(at(0).metric("caf.dropped.dead_proxy"), 0);
    ASSERT_EQ(response.wait_for(patience), std::future_status::ready);
    newcomer.sink->life->end(caf_bridge::encode_exit_reason(*at(0).system, caf::sec::runtime_error)).value();
    newcomer.node.join(at(0).node.address());
    EXPECT_EQ(next<caf::down_msg>(self).reason, caf::sec::runtime_error);
}

TEST_P(CafBridge, AProxyOfANonMemberDiesAndCountsWhatItDrops) {
    start(1, {.watch_timeout = 100ms});
    const caf::scoped_actor self{*at(0).system};
    Newcomer newcomer;
    const caf::actor proxy = newcomer.introduce(at(0), self);
    self->monitor(proxy);
    EXPECT_EQ(next<caf::down_msg>(self).reason, caf::exit_reason::remote_link_unreachable);
    const std::int64_t before = at(0).metric("caf.dropped.dead_proxy");
    proxy->enqueue(self->ctrl(), caf::make_message_id(2).response_id(), caf::make_message(1), nullptr);
    EXPECT_EQ(at(0).metric("caf.dropped.dead_proxy"), before + 1);
}

TEST_P(CafBridge, OnlyANodeThatIsUpTakesAnActorSystem) {
    start(2);
    at(1).runtime->stop(); // without convergence a new member does not become Up
    Newcomer newcomer;
    const auto bridge = std::make_shared<caf_bridge::Bridge>();
    caf::actor_system_config config;
    EXPECT_FALSE(bridge->install(config, newcomer.node));
    newcomer.node.join(at(0).node.address());
    const auto deadline = std::chrono::steady_clock::now() + patience;
    while (!newcomer.node.snapshot().joined && std::chrono::steady_clock::now() < deadline)
        std::this_thread::sleep_for(1ms);
    ASSERT_TRUE(newcomer.node.snapshot().joined);
    EXPECT_FALSE(bridge->install(config, newcomer.node));
}

TEST(CafLimits, ThatCannotWorkAreRefused) {
    EXPECT_THROW(caf_bridge::Bridge({.reserve_bytes_max = kib}), muster::ErrorException);
    EXPECT_THROW(caf_bridge::Bridge({.stall_timeout = 0ms}), muster::ErrorException);
}

TEST_P(CafBridge, ASenderWaitsForItsReceiverAndLosesNothing) {
    start(2, small_backlog);
    const caf::scoped_actor self{*at(0).system};
    const caf::actor target = at(1).import(at(0), caf::actor{self});
    constexpr int count = 20'000;
    std::atomic<int> sent{0};
    const std::jthread sender{[&] {
        for (; sent < count; ++sent) caf::anon_send(target, std::to_string(sent) + std::string(kib, ' '));
    }};
    int lead_max = 0;
    for (int i = 0; i < count; ++i) {
        ASSERT_EQ(std::stoi(next<std::string>(self)), i);
        lead_max = std::max(lead_max, sent - i);
    }
    EXPECT_LT(lead_max, 1000);
}

TEST_P(CafBridge, ActorsThatFloodEachOtherDoNotDeadlock) {
    start(2, small_backlog);
    const caf::scoped_actor self{*at(0).system};
    const caf::actor echo = at(0).import(at(1), at(1).system->spawn([]() -> caf::behavior {
        return {[](std::string& text) { return std::move(text); }};
    }));
    constexpr int count = 10'000;
    at(0).system->spawn([echo, done = caf::actor{self}](caf::event_based_actor* flooder) -> caf::behavior {
        for (int i = 0; i < count; ++i) flooder->send(echo, std::string(kib, 'x'));
        return {[=, echoes = std::make_shared<int>(0)](const std::string&) {
            if (++*echoes == count) flooder->send(done, *echoes);
        }};
    });
    EXPECT_EQ(next<int>(self), count);
    EXPECT_EQ(at(0).metric("caf.dropped.unsent") + at(1).metric("caf.dropped.unsent"), 0);
}

TEST_P(CafBridge, ARequestFailsIfItOrItsResponseCannotTravel) {
    start(2);
    const caf::scoped_actor self{*at(0).system};
    const caf::actor remote = servant_on(1);
    EXPECT_EQ(call<int>(self, remote, Parcel{}).error(), caf::sec::unknown_type);
    EXPECT_EQ(call<Parcel>(self, remote, caf::put_atom::value).error(), caf::sec::unknown_type);
    EXPECT_EQ(at(1).metric("caf.dropped.unreadable"), 1);
    EXPECT_EQ(at(1).metric("caf.dropped.unsent"), 1);

    const caf::scoped_actor other{*at(1).system};
    const caf::actor back = at(1).import(at(0), at(0).system->spawn(servant));
    EXPECT_EQ(call<int>(other, back, Parcel{}).error(), caf::sec::unknown_type);
    EXPECT_EQ(call<Parcel>(other, back, caf::put_atom::value).error(), caf::sec::unknown_type);
}

TEST_P(CafBridge, TruncatedAndForeignTellsAreCounted) {
    start(2);
    const caf::scoped_actor self{*at(0).system};
    const caf::actor remote = servant_on(1);
    const muster::ActorAddress target = caf_bridge::address_of(at(1).node.unique_address(), remote.id());
    std::vector<char> bytes;
    const auto element = caf::make_mailbox_element(nullptr, {}, {}, caf::actor{self}, std::string{"text"});
    ASSERT_FALSE(caf_bridge::encode_envelope(*at(0).system, *element, bytes));
    for (std::size_t size = 0; size < bytes.size(); ++size)
        at(0).node.tell(target, {.manifest = caf_bridge::message_manifest,
                                 .payload = std::as_bytes(std::span{bytes}).first(size)});
    at(0).node.tell(target, muster::text("not a CAF message"));
    at(0).node.tell(at(1).node.actor("/caf/x"), {.manifest = caf_bridge::message_manifest});
    EXPECT_EQ(call<int>(self, remote, 2, 3).value(), 5);
    EXPECT_EQ(at(1).metric("caf.dropped.unreadable"), std::ssize(bytes) + 2);
}

TEST_P(CafBridge, AStreamReachesItsRemoteSink) {
    start(2, small_backlog);
    const caf::scoped_actor self{*at(0).system};
    const auto summer =
        [done = at(1).import(at(0), caf::actor{self})](caf::event_based_actor* sink) -> caf::behavior {
        return {[=](caf::stream<int> in) {
            return sink->make_sink(
                in, [](int& sum) { sum = 0; }, [](int& sum, int value) { sum += value; },
                [=](int& sum, const caf::error&) { sink->send(done, sum); });
        }};
    };
    at(0).system->spawn(
        [sink = at(0).import(at(1), at(1).system->spawn(summer))](caf::event_based_actor* source) {
            source->make_source(
                sink, [](int& last) { last = 0; },
                [](int& last, caf::downstream<int>& out, std::size_t demand) {
                    for (; demand != 0 && last < 1000; --demand) out.push(++last);
                },
                [](const int& last) { return last == 1000; });
        });
    EXPECT_EQ(next<int>(self), 500'500);
}

/// On each of two nodes, a source feeds a mapper on the other node, which feeds a counter on the first.
class CafPipeline : public CafBridge {
public:
    static constexpr int count = 2000;
    static constexpr std::size_t item_bytes = 4 * kib;

    /// Runs `source(self, mapper)` on both nodes, and waits until the counters have all items.
    template <class Source>
    void run(Source source) {
        const std::array<caf::scoped_actor, 2> observers{{{*at(0).system}, {*at(1).system}}};
        const std::array mappers{mapper_for(0, caf::actor{observers[0]}),
                                 mapper_for(1, caf::actor{observers[1]})};
        for (const std::size_t node : {0U, 1U}) at(node).system->spawn<caf::detached>(source, mappers[node]);
        for (const auto& observer : observers) EXPECT_EQ(next<int>(observer), count);
        EXPECT_EQ(at(0).metric("caf.dropped.unsent") + at(1).metric("caf.dropped.unsent"), 0);
    }
    caf::actor mapper_for(std::size_t node, const caf::actor& observer) {
        Member& own = at(node);
        Member& other = at(1 - node);
        const auto counter = [observer](caf::event_based_actor* self) -> caf::behavior {
            return {[=, counted = std::make_shared<int>(0)](const std::string&) {
                if (++*counted == count) self->send(observer, *counted);
            }};
        };
        const auto mapper = [to = other.import(own, own.system->spawn(counter))](
                                caf::event_based_actor* self) -> caf::behavior {
            return {[=](std::string& item) { return self->delegate(to, std::move(item)); }};
        };
        return own.import(other, other.system->spawn(mapper));
    }
    static void request_items(caf::event_based_actor* self, const caf::actor& mapper, int left) {
        if (left == 0) return;
        self->request(mapper, patience, std::string(item_bytes, 'x')).then([=] {
            request_items(self, mapper, left - 1);
        });
    }
};

INSTANTIATE_TEST_SUITE_P(IoLoops, CafPipeline, testing::Values(0U, 3U), testing::PrintToStringParamName());

TEST_P(CafPipeline, EndsIfTheReserveHoldsAllThatASourceSends) {
    start(2, small_backlog);
    run([](caf::event_based_actor* self, const caf::actor& mapper) {
        for (int i = 0; i < count; ++i) self->send(mapper, std::string(item_bytes, 'x'));
    });
}

TEST_P(CafPipeline, EndsWithASmallReserveIfTheSourceLimitsItsOpenRequests) {
    start(2, {.backlog_bytes_max = 256 * kib, .reserve_bytes_max = 1024 * kib});
    run([](caf::event_based_actor* self, const caf::actor& mapper) {
        constexpr int window = 100;
        for (int i = 0; i < window; ++i) request_items(self, mapper, count / window);
    });
}

TEST(CafCalculator, AddsAndStopsInAnotherProcess) {
    using muster::testing::Process;
    const std::string program = muster::testing::beside_this_program("calculator");
    const std::string port = std::to_string(muster::testing::free_port());
    auto server = Process::start({program, port}).value();
    ASSERT_TRUE(server.prints("published", patience)) << server.output();
    auto client = Process::start({program, std::to_string(muster::testing::free_port()), port}).value();
    EXPECT_TRUE(client.prints("2 + 3 = 5", patience)) << client.output();
    EXPECT_TRUE(client.prints("user_shutdown", patience)) << client.output();
    EXPECT_EQ(client.ends(patience), 0);
    EXPECT_EQ(server.ends(patience), 0);
}

} // namespace

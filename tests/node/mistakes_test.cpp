// SPDX-License-Identifier: Apache-2.0
/// A node names the application's mistakes, and claims no more about a failure than it knows.
#include "world.hpp"

#include "node/messaging/handlers/dead_letter_log.hpp"
#include <future>
#include <gmock/gmock.h>
#include <muster/cluster/sbr/provider.hpp>
#include <muster/node/event_reader.hpp>
#include <thread>

namespace muster::test::mistakes_test {
namespace {

using ::testing::ElementsAre;

class Mistakes : public ::testing::Test, protected World {
protected:
    ActorAddress at_last(const std::string& path) const {
        return ActorAddress::of(address_of(2), path).value();
    }
    std::vector<std::string> paths_named_after(Duration time) {
        network.run_for(time);
        std::vector<std::string> paths;
        for (const LogRecord& record : nodes[2]->log->records())
            if (record.code == "node.tell.no_handler")
                paths.push_back(std::ranges::find(record.fields, "path", &LogField::name)->value);
        return paths;
    }
    void form() {
        for (std::size_t host = 0; host < 3; ++host) add_host();
        for (std::size_t host = 0; host < 3; ++host) start(host, config(host), nullptr);
        ASSERT_TRUE(run_until([&] { return agree(all()); }));
    }
};

TEST_F(Mistakes, EachPathWithoutAHandlerIsNamedOnceAMinute) {
    form();
    for (int i = 0; i < 1000; ++i) nodes[0]->node->tell(at_last("/user/job"), text(""));
    nodes[0]->node->tell(at_last("/sharding/stopped"), text(""));
    nodes[0]->node->async_ask(at_last("/user/asked"), text(""), 1s, [](const result<Answer>&) {});
    EXPECT_THAT(paths_named_after(1s), ElementsAre("/user/job"));
    nodes[2]->node->tell(at_last("/user/local"), text(""));
    EXPECT_THAT(paths_named_after(DeadLetterLog::interval), ElementsAre("/user/job", "/user/local"));
    nodes[0]->node->tell(at_last("/user/job"), text(""));
    EXPECT_THAT(paths_named_after(1s), ElementsAre("/user/job", "/user/local", "/user/job"));
}

TEST_F(Mistakes, ManyPathsWithoutAHandlerDoNotFloodTheLog) {
    form();
    for (int i = 0; i < 100; ++i) nodes[0]->node->tell(at_last("/user/" + std::to_string(i)), text(""));
    EXPECT_EQ(paths_named_after(1s).size(), DeadLetterLog::paths_max);
}

TEST_F(Mistakes, AnAskToARemovedNodeDoesNotClaimThatItsProcessHasEnded) {
    form();
    cut({hosts[0], hosts[1]}, {hosts[2]});
    std::optional<Error> error;
    nodes[0]->node->async_ask(at_last("/user/job"), text(""), 50s,
                              [&](const result<Answer>& reply) { error = reply.error(); });
    ASSERT_TRUE(run_until([&] { return error.has_value(); }));
    EXPECT_EQ(error->code, Errc::reset);
    EXPECT_THAT(error->advice, ::testing::HasSubstr("removed from the cluster"));
}

TEST_F(Mistakes, ASubscriptionToEventsThatIsNotKeptIsNamedOnceAMinute) {
    form();
    ClusterEventBus& events = nodes[0]->node->events();
    const auto ignore = [](const ClusterEvent&) {};
    const auto warnings_after = [&](const std::function<void()>& action) {
        nodes[0]->runtime->post(action);
        network.run_for(31s);
        return nodes[0]->log->count("node.subscription.dropped");
    };
    SubscriptionHandle kept;
    EXPECT_EQ(warnings_after([&] { kept = events.subscribe(EventCategory::Member, ignore); }), 0U);
    EXPECT_EQ(warnings_after([&] { kept.unsubscribe(); }), 0U);
    const auto look_once = [&] {
        const auto delivered =
            events.subscribe(EventCategory::Member, ignore, ClusterEventBus::InitialState::Events);
    };
    EXPECT_EQ(warnings_after(look_once), 0U);
    EXPECT_EQ(warnings_after([&] { events.subscribe(ignore).unsubscribe(); }), 0U);

    EXPECT_EQ(warnings_after([&] { const auto local = events.subscribe(ignore); }), 1U);
    EXPECT_EQ(warnings_after([&] { const auto local = events.subscribe(ignore); }), 1U);
    EXPECT_EQ(warnings_after([&] { const auto local = events.read(); }), 2U);
}

TEST_F(Mistakes, ASubscriptionOfAThreadWithoutALoopIsNamedOnlyIfItEndsAtOnce) {
    form();
    const auto warnings_after = [&](Duration lifetime) {
        // The simulation's own thread runs loops.
        std::promise<void> subscribed;
        std::promise<void> may_end;
        std::jthread other{[&] {
            const auto reader = nodes[0]->node->events().read(EventCategory::Shutdown);
            subscribed.set_value();
            may_end.get_future().wait();
        }};
        subscribed.get_future().wait();
        network.run_for(lifetime);
        may_end.set_value();
        other.join();
        return nodes[0]->log->count("node.subscription.dropped");
    };
    EXPECT_EQ(warnings_after(1ms), 0U);
    EXPECT_EQ(warnings_after(Duration::zero()), 1U);
}

TEST_F(Mistakes, ADownOfANonMemberIsNamedOnceAMinuteUnlessItWasJustRemoved) {
    form();
    const auto warnings_after_down = [&](const Address& node, Duration time) {
        nodes[0]->node->down(node);
        network.run_for(time);
        return std::ranges::count_if(nodes[0]->log->records(), [](const LogRecord& record) {
            return record.code == "cluster.down.ignored" && record.level == LogLevel::Warning;
        });
    };
    EXPECT_EQ(warnings_after_down(address_of(2), 10s), 0);
    ASSERT_FALSE(nodes[0]->snapshot().find(address_of(2)));
    EXPECT_EQ(warnings_after_down(address_of(2), 60s), 0);
    EXPECT_EQ(warnings_after_down(address_of(2), 1s), 1);

    Address misspelt = address_of(1);
    misspelt.port = 9;
    EXPECT_EQ(warnings_after_down(misspelt, 60s), 1);
    EXPECT_EQ(warnings_after_down(misspelt, 1s), 2);
}

TEST_F(Mistakes, ASeedThatIsListedUnderANameIsAdvisedOnceToAdvertiseIt) {
    const std::array<std::string, 3> names{"alpha", "beta", "gamma"};
    std::vector<Address> seeds;
    for (const std::string& name : names) {
        network.set_name(name, {network.address(add_host(), port)});
        seeds.push_back(Address::remote("akka.tcp", "test", name, port));
    }
    for (std::size_t host = 0; host < names.size(); ++host) {
        RemoteAdapterConfig settings = config(host);
        settings.daemon.cluster.seed_nodes = seeds;
        settings.daemon.cluster.bootstrap_expect = 3;
        start(host, std::move(settings));
    }
    ASSERT_TRUE(run_until([&] { return agree(all()); }));
    network.run_for(5min);

    for (std::size_t host = 0; host < names.size(); ++host) {
        std::vector<std::string> warnings;
        for (const LogRecord& record : nodes[host]->log->records())
            if (record.code == "transport.handshake.refused" && record.level == LogLevel::Warning)
                warnings.push_back(record.to_line());
        EXPECT_LE(warnings.size(), 1 + names.size());
        EXPECT_THAT(warnings, ::testing::Contains(::testing::HasSubstr("--advertise")).Times(1));
        EXPECT_THAT(warnings,
                    ::testing::Contains(::testing::HasSubstr("--advertise " + names[host] + ":2551")));
    }
}

struct Undecided final : DowningProvider {
    std::string_view name() const noexcept override { return "undecided"; }
    std::chrono::milliseconds
    down_removal_margin(std::chrono::milliseconds configured) const noexcept override {
        return configured;
    }
    DowningDecision decide(const MembershipState&) const override { return DowningDecision::Stay; }
};

TEST_F(Mistakes, AProviderWithoutARemovalMarginIsNamedAtTheStart) {
    const auto warnings = [&](std::shared_ptr<Undecided> provider, std::chrono::seconds margin) {
        add_host();
        RemoteAdapterConfig settings = config(hosts.size() - 1);
        settings.daemon.sbr.reset();
        settings.daemon.downing_provider = std::move(provider);
        settings.daemon.cluster.down_removal_margin = margin;
        return start(hosts.size() - 1, std::move(settings)).log->count("node.downing_provider.no_margin");
    };
    EXPECT_EQ(warnings(std::make_shared<Undecided>(), 0s), 1U);
    EXPECT_EQ(warnings(std::make_shared<Undecided>(), 20s), 0U);
    EXPECT_EQ(warnings(nullptr, 0s), 0U);
}

} // namespace
} // namespace muster::test::mistakes_test

// SPDX-License-Identifier: Apache-2.0
/// A node leaves while its handlers have accepted work that still needs a shard.
#include "group_fixture.hpp"

#include "node/common/exit_deadline.hpp"

namespace muster::test {
namespace {

enum class GatewayKind : std::uint8_t { Host, LastHost, Proxy, NonVoting };

class LeavingGateway : public GroupedNodes, public testing::WithParamInterface<GatewayKind> {
protected:
    static constexpr std::size_t gateway = 2;

    void SetUp() override {
        for (std::size_t i = 0; i <= gateway; ++i) world.add_host();
        for (std::size_t i = 0; i <= gateway; ++i) {
            RemoteAdapterConfig config = world.config(i);
            config.daemon.workers = 1;
            config.daemon.cluster.seed_nodes = {world.address_of(0)};
            config.daemon.cluster.voting = i != gateway || GetParam() != GatewayKind::NonVoting;
            world.start(i, std::move(config));
        }
        ASSERT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
        if (GetParam() == GatewayKind::LastHost) {
            for (const std::size_t other : {0U, 1U}) start_leave(other);
            ASSERT_TRUE(world.run_until([&] { return leaves.size() == 2; }));
            caller = gateway;
        } else {
            for (const std::size_t other : {0U, 1U}) start(other);
        }
        GetParam() <= GatewayKind::LastHost ? start(gateway) : start_proxy(gateway);
        ASSERT_TRUE(settle());
    }
    ClusterDaemonHandle& node() { return world[gateway].daemon(); }
    /// Each job asks a shard after as many milliseconds as its text says.
    void serve_jobs(const MailboxOptions& mailbox = {}) {
        const auto accept = [this](const Delivery& job) {
            const auto reply =
                [asker = std::make_shared<Responder>(job.responder())](const result<Answer>& answer) {
                    if (!answer) return asker->fail(answer.error());
                    asker->reply({});
                };
            const auto ask_shard = [this, reply, shard = ++accepted % count] {
                groups.at(gateway).async_ask(shard, "key", text(""), 10s, reply);
            };
            node().call_after(std::stoi(std::string{job.text()}) * 1ms, ask_shard).detach();
        };
        jobs = (mailbox.worker ? node().receive("/job", accept, mailbox) : node().receive("/job", accept))
                   .value();
    }
    void submit(std::chrono::milliseconds length) {
        ++submitted;
        const std::string job = std::to_string(length.count());
        world[caller].daemon().async_ask(
            ActorAddress::of(world.address_of(gateway), "/job").value(), text(job), 30s,
            [this](const result<Answer>& answer) { succeeded += answer ? 1 : 0; });
    }
    void begin_leave() {
        run_for(20ms);
        start_leave(gateway);
    }
    void expect_left_within(Duration limit, std::size_t warnings = 0) {
        ASSERT_TRUE(world.run_until([&] { return leaves.contains(gateway); }, limit));
        EXPECT_TRUE(leaves.at(gateway)) << leaves.at(gateway).error().message();
        EXPECT_EQ(world[gateway].log->count("node.drain.routing_ended"), warnings);
        EXPECT_EQ(world[gateway].log->count("node.shutdown.phase_timeout"), 0U);
    }

    Registration jobs;
    std::size_t caller = 0;
    std::size_t submitted = 0;
    std::size_t accepted = 0;
    std::size_t succeeded = 0;
};
INSTANTIATE_TEST_SUITE_P(Kinds, LeavingGateway,
                         testing::Values(GatewayKind::Host, GatewayKind::LastHost, GatewayKind::Proxy,
                                         GatewayKind::NonVoting));

TEST_P(LeavingGateway, RoutesUntilItsRespondersHaveReplied) {
    serve_jobs();
    for (int i = 1; i <= 20; ++i) submit(i * 100ms);
    begin_leave();
    expect_left_within(2500ms);
    EXPECT_EQ(succeeded, 20U);
}

TEST_P(LeavingGateway, RoutesForTheAsksInItsMailboxes) {
    serve_jobs(on_worker());
    worker_of(gateway).pause();
    for (int i = 0; i < 20; ++i) submit(500ms);
    begin_leave();
    run_for(1s);
    worker_of(gateway).resume();
    expect_left_within(1s);
    EXPECT_EQ(succeeded, 20U);
}

TEST_P(LeavingGateway, LosesNoAskOfACallerThatChoosesMembersThatAreUp) {
    serve_jobs();
    submit(1ms);
    begin_leave();
    const auto is_chosen = [this, address = world[gateway].unique_address()] {
        const DaemonSnapshot seen = world[caller].snapshot();
        const Member* const member = seen.state->latest().find(address);
        return !seen.shutdown_reason && member != nullptr && member->status() == MemberStatus::Up;
    };
    for (; is_chosen(); run_for(1ms)) submit(20ms);
    expect_left_within(1s);
    EXPECT_EQ(succeeded, submitted);
}

TEST_P(LeavingGateway, IsNotHeldUpByACallerThatNeverStops) {
    serve_jobs();
    submit(50ms);
    begin_leave();
    for (int i = 0; i < 200; ++i) {
        if (!leaves.contains(gateway)) submit(20ms);
        run_for(5ms);
    }
    // The last host is its own caller, whose asks no round refuses.
    expect_left_within(100ms, GetParam() == GatewayKind::LastHost ? 1 : 0);
}

TEST_P(LeavingGateway, LogsAResponderThatOutlastsTheWait) {
    serve_jobs();
    submit(4s);
    begin_leave();
    expect_left_within(4500ms, 1);
    EXPECT_EQ(succeeded, 0U);
}

TEST_P(LeavingGateway, MeetsItsExitDeadlineBesideALongPoll) {
    serve_jobs();
    submit(1h);
    begin_leave();
    muster::detail::set_exit_deadline(node(), world[gateway].runtime->monotonic_now() + 2s);
    expect_left_within(2s, 1);
}

TEST_P(LeavingGateway, RoutesWhileTheWholeClusterStops) {
    serve_jobs();
    caller = gateway;
    for (int i = 1; i <= 20; ++i) submit(i * 100ms);
    begin_leave();
    for (const std::size_t other : {0U, 1U})
        if (!leaves.contains(other) && GetParam() != GatewayKind::NonVoting) start_leave(other);
    expect_left_within(5s);
    EXPECT_EQ(succeeded, 20U);
}

} // namespace
} // namespace muster::test

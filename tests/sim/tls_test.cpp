// SPDX-License-Identifier: Apache-2.0
/// Certificates of a running cluster that go wrong (protocol.md §16, Encrypted links): nobody healthy is
/// lost.
#include "../simulation/scenario.hpp"
#include "../tls/pki.hpp"
#include <algorithm>
#include <array>
#include <gtest/gtest.h>
#include <muster/sim/world.hpp>
#include <muster/sim/world/checker.hpp>
#include <muster/tls/renewal.hpp>
#include <optional>
#include <random>

namespace muster::sim::test {
namespace {

using namespace std::chrono_literals;
using muster::test::Authority;
using muster::test::CertificateWish;
using muster::test::Folder;

constexpr WallTime start_of_worlds{1'767'225'600'000};

/// Whether anybody ever told of one of `nodes` that it is unreachable (or, with `only_removed`, removed).
bool is_accused(const World& world, const std::vector<std::size_t>& nodes, bool only_removed = false) {
    return std::ranges::any_of(world.running(), [&](std::size_t viewer) {
        return std::ranges::any_of(world[viewer].events, [&](const ClusterEvent& event) {
            const auto* const unreachable = std::get_if<UnreachableMember>(&event);
            const auto* const removed = std::get_if<MemberRemoved>(&event);
            if (!removed && (!unreachable || only_removed)) return false;
            const Address& whom = (unreachable ? unreachable->member : removed->member).address();
            return std::ranges::any_of(nodes, [&](std::size_t n) { return world[n].address == whom; });
        });
    });
}

class Certified : public testing::Test {
protected:
    /// A world whose nodes have certificates for their addresses.
    void begin(std::size_t nodes, WallTime until = far_off) {
        until_ = until;
        WorldOptions o{.seed = 7, .nodes = nodes};
        o.configure = [this](std::size_t node, RemoteAdapterConfig& config) {
            const Authority& authority = is_new_[node] ? *new_authority_ : authority_;
            config.transport.tls.mode = Tls::Require;
            config.transport.tls.credentials =
                authority.credentials("node-" + std::to_string(node),
                                      {.names = {"IP:" + config.transport.listen_host}, .until = until_});
        };
        is_new_.assign(nodes, false);
        world_ = std::make_unique<World>(std::move(o));
        world_->start_all();
        ASSERT_TRUE(world_->run_until_agreed(60s)) << world_->disagreement();
    }
    bool is_accused(const std::vector<std::size_t>& nodes) const { return test::is_accused(*world_, nodes); }

    static constexpr WallTime far_off{4'000'000'000'000};

    Folder folder_;
    Authority authority_{folder_};
    std::unique_ptr<Authority> new_authority_;
    WallTime until_; ///< are certificates good that nodes get from now on
    std::vector<bool> is_new_;
    std::unique_ptr<World> world_;
};

} // namespace

TEST_F(Certified, ClusterLivesOnWhenAllCertificatesExpireAtOneMoment) {
    begin(5, start_of_worlds + 3min);
    world_->run_for(8min);
    EXPECT_TRUE(world_->agreed()) << world_->disagreement();
    EXPECT_FALSE(is_accused({0, 1, 2, 3, 4}));
}

TEST_F(Certified, ClusterLivesOnWhenTheClockOfANodeIsYearsOff) {
    begin(5, start_of_worlds + std::chrono::hours{24 * 90});
    for (const std::chrono::hours off :
         {std::chrono::hours{24 * 365 * 3}, std::chrono::hours{-24 * 365 * 60}}) {
        world_->set_clock(2, {.wall_offset = off});
        world_->run_for(3min);
        EXPECT_TRUE(world_->agreed()) << world_->disagreement();
    }
    EXPECT_FALSE(is_accused({0, 1, 2, 3, 4}));
}

TEST_F(Certified, FirstSeedThatIsRestartedFoundsNoClusterBesideNodesWhoseCertificatesHaveExpired) {
    begin(3, start_of_worlds + 3min);
    world_->run_for(4min);
    until_ = far_off;
    world_->restart(0, 1s);
    world_->run_for(2min);
    EXPECT_TRUE((*world_)[0].snapshot().members().empty());
    EXPECT_EQ((*world_)[1].snapshot().members().size(), 2U);
    for (const std::size_t n : {1U, 2U}) world_->restart(n, 1s);
    EXPECT_TRUE(world_->run_until_agreed(60s)) << world_->disagreement();
}

TEST_F(Certified, NodesOfAForeignAuthorityLoseNobodyButThemselves) {
    begin(6);
    new_authority_ = std::make_unique<Authority>(folder_, "new");
    for (const std::size_t n : {4U, 5U}) {
        is_new_[n] = true;
        world_->restart(n, 1s);
    }
    world_->run_for(2min);
    EXPECT_FALSE(is_accused({0, 1, 2, 3}));
    EXPECT_EQ((*world_)[0].snapshot().members().size(), 4U);
    for (const std::size_t n : {4U, 5U}) {
        is_new_[n] = false;
        world_->start(n);
    }
    EXPECT_TRUE(world_->run_until_agreed(60s)) << world_->disagreement();
}

/// The seed draws when each node gets its files, and which connections are reset meanwhile.
TEST(ReloadGrace, ASecretOrCaThatIsReplacedInOneStepCostsNoNode) {
    constexpr std::size_t nodes = 5;
    const std::array<Folder, 2> folders;
    const std::array authorities{Authority{folders[0]}, Authority{folders[1]}}; // of the same name
    for (unsigned seed = 0; seed < 4; ++seed) {
        SCOPED_TRACE(seed);
        const auto files = [&](std::size_t version, const std::string& host) {
            if (seed % 2 == 0) return authorities.at(version).credentials("node", {.names = {"IP:" + host}});
            return tls::Credentials::of_secrets("1 " + muster::test::secret_of(version == 0 ? 'a' : 'b'))
                .value();
        };
        std::vector<std::shared_ptr<const tls::Credentials>> in_use(nodes);
        WorldOptions o{.seed = seed, .nodes = nodes};
        o.config.transport.io_loops = seed / 2 % 2 * 2;
        o.configure = [&](std::size_t node, RemoteAdapterConfig& config) {
            config.transport.tls.mode = Tls::Require;
            config.transport.tls.reload_grace = 20s;
            config.transport.tls.credentials = in_use[node] = files(0, config.transport.listen_host);
        };
        World world{std::move(o)};
        world.start_all();
        ASSERT_TRUE(world.run_until_agreed(60s)) << world.disagreement();
        std::mt19937 random{seed};
        for (std::size_t step = 0; step < nodes; ++step) {
            const std::size_t node = (step + seed) % nodes;
            ASSERT_TRUE(tls::renew(in_use[node], files(1, *world[node].address.host), start_of_worlds));
            world.run_for(1ms * (random() % 2000));
            world.network().reset_connections(world.host(node),
                                              world.host((node + 1 + random() % (nodes - 1)) % nodes));
            world.run_for(1ms * (random() % 2000));
        }
        world.run_for(25s);
        EXPECT_EQ(world.running().size(), nodes);
        EXPECT_FALSE(is_accused(world, {0, 1, 2, 3, 4}));
        for (const std::size_t node : world.running())
            EXPECT_EQ(world[node].runtime->metrics().counter("transport.tls.distrusted").value(), 0);
    }
}

/// Who is on the path of encrypted links can still forge resets, and refusals of new connections
/// (security.md).
class OnThePath : public testing::Test {
protected:
    OnThePath() {
        WorldOptions o{.seed = 9, .nodes = 5};
        o.configure = [](std::size_t, RemoteAdapterConfig& config) {
            config.transport.tls.mode = Tls::Require;
            config.transport.tls.credentials =
                tls::Credentials::of_secrets("id " + muster::test::secret_of('1')).value();
        };
        world_.emplace(std::move(o));
        world_->start_all();
        EXPECT_TRUE(world_->run_until_agreed(60s)) << world_->disagreement();
    }
    void refuse(std::size_t node, const std::vector<std::size_t>& others, Duration how_long) {
        const HostId one = world_->host(node);
        std::vector<HostId> rest;
        for (const std::size_t other : others) rest.push_back(world_->host(other));
        world_->links().reject(std::span{&one, 1}, rest);
        world_->run_for(how_long);
        world_->heal();
    }

    std::optional<World> world_;
};

TEST_F(OnThePath, ResetsAloneCostNobodyOnOneLinkOrHalfOfANodes) {
    for (int i = 0; i < 40; ++i) {
        world_->network().reset_connections(world_->host(4), world_->host(0));
        if (i >= 20) world_->network().reset_connections(world_->host(4), world_->host(1));
        world_->run_for(1s);
    }
    EXPECT_TRUE(world_->run_until_agreed(30s)) << world_->disagreement();
    EXPECT_FALSE(is_accused(*world_, {0, 1, 2, 3, 4}, true));
}

TEST_F(OnThePath, RefusalsThatEndBeforeTheDecisionCostNobody) {
    refuse(4, {0}, 2s);
    EXPECT_TRUE(world_->run_until_agreed(20s)) << world_->disagreement();
    EXPECT_FALSE(is_accused(*world_, {0, 1, 2, 3, 4}, true));
}

TEST_F(OnThePath, RefusalsOnOneLinkCostItsEndsAtMost) {
    refuse(4, {0}, 60s);
    EXPECT_EQ(world_->running(), (std::vector<std::size_t>{0, 1, 2, 3}));
    EXPECT_FALSE(is_accused(*world_, {1, 2, 3}));
}

TEST_F(OnThePath, RefusalsOnHalfOfANodesLinksCostNobodyWhoseLinksAreWell) {
    refuse(4, {0, 1}, 60s);
    const std::vector<std::size_t> left = world_->running();
    EXPECT_GE(left.size(), 3U);
    EXPECT_EQ(std::ranges::count(left, 4U), 0);
    EXPECT_FALSE(is_accused(*world_, {2, 3}));
}

TEST(EncryptedWorld, HeartbeatsPassLargeTellsOnASlowLink) {
    WorldOptions o{.seed = 3, .nodes = 2};
    o.config.transport.tls.mode = Tls::Require;
    o.config.transport.tls.credentials =
        tls::Credentials::of_secrets("id " + muster::test::secret_of('1')).value();
    o.links.bytes_per_second = 250'000; // a whole batch would take 2 s
    World world{std::move(o)};
    world.start_all();
    ASSERT_TRUE(world.run_until_agreed(60s)) << world.disagreement();
    const std::string payload(std::size_t{1} << 20, 'x');
    const Tell large{.target_path = "/user/sink", .payload = std::as_bytes(std::span{payload})};
    for (int i = 0; i < 2; ++i)
        ASSERT_EQ(world[0].daemon().tell(world[1].address, large), TellResult::Queued);
    EXPECT_TRUE(world.run_until([&] { return world[1].received->count() == 2; }, 15s));
    EXPECT_FALSE(is_accused(world, {0, 1}));
}

/// The sizes of encrypted messages must not depend on anything that is random in OpenSSL.
TEST(EncryptedWorld, IsTheSameInEveryRun) {
    Scenario scenario;
    scenario.seed = 5;
    scenario.nodes = 5;
    scenario.tls = true;
    scenario.faults = {{.at = 20s, .kind = Fault::Kind::Crash, .nodes = {2}, .length = 10s},
                       {.at = 40s, .kind = Fault::Kind::Claimant, .nodes = {3}, .length = 20s}};
    const Outcome first = run(scenario);
    EXPECT_TRUE(first.ok()) << first.detail;
    const Outcome second = run(scenario);
    EXPECT_EQ(first.trace_hash, second.trace_hash);
    EXPECT_GT(first.tells, 0U);
}

} // namespace muster::sim::test

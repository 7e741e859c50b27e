// SPDX-License-Identifier: Apache-2.0
// A node advertises a wrong address, as before DHCP has replied, and starts again with the right one
// (protocol.md §5.3).
#include "bootstrap_support.hpp"
#include <muster/node/discovery.hpp>
#include <muster/sim/random.hpp>

namespace muster::test {
namespace {

class FixedList final : public Discovery {
public:
    explicit FixedList(const std::vector<Address>& nodes) {
        for (const Address& node : nodes) nodes_.push_back({node.host.value(), node.port.value()});
    }
    std::string name() const override { return "fixed"; }
    net::Task<Nodes> lookup(net::Runtime&, Address, Instant) override { co_return nodes_; }

private:
    std::vector<DiscoveredNode> nodes_;
};

struct WrongAddress : Bootstrap {
    WrongAddress() { expect = 3; }

    /// Machine 4 has the address that "wrong" leads to.
    SimNode& start_as(std::size_t host, const std::string& advertised = {}) {
        return start(host, [&](RemoteAdapterConfig& config) {
            config.transport.advertised_host = advertised;
            if (!is_discovered) return;
            config.daemon.discovery = std::make_shared<FixedList>(seeds);
            config.daemon.cluster.seed_nodes.clear();
        });
    }
    void list_three(bool by_name) {
        for (std::size_t i = 0; i < 3; ++i)
            seeds.push_back(by_name ? named("seed" + std::to_string(i), {i}) : world.address_of(i));
    }

    bool is_discovered = false;
};

struct DrawnWrongAddress : WrongAddress, testing::WithParamInterface<int> {};

TEST_P(DrawnWrongAddress, DelaysTheBootstrapOnlyBySecondsOnceItIsCorrected) {
    const auto shape = static_cast<std::size_t>(GetParam());
    sim::Random random{shape};
    is_discovered = shape % 2 == 1;
    list_three(shape / 2 % 2 == 1);
    const std::size_t late = shape / 4 % 3;
    named("wrong", {4});
    world.network.set_up(world.hosts[4], false);

    std::vector<SimNode*> nodes;
    for (std::size_t i = 0; i < 3; ++i)
        if (i != late) nodes.push_back(&start_as(i));
    run_for(1ms * random.below(5000));
    SimNode& wrong = start_as(late, "wrong");
    run_for(500ms + 1ms * random.below(20'000));
    wrong.kill();
    run_for(1ms * random.below(2000));

    nodes.push_back(&start_as(late));
    const Instant corrected_at = world.network.now();
    ASSERT_TRUE(agree(nodes, 120s));
    EXPECT_LT((world.network.now() - corrected_at) / 1ms, 10'000);
}

INSTANTIATE_TEST_SUITE_P(Shapes, DrawnWrongAddress, testing::Range(0, 24));

TEST_F(WrongAddress, AMemberThatStillRepliesUnderTheNameHoldsTheBootstrapBesideNewNodes) {
    named("wrong", {4});
    world.network.set_up(world.hosts[4], false);
    seeds = {named("all", {0, 1, 2, 3})};
    SimNode& member = start(3, [](RemoteAdapterConfig& config) {
        config.transport.advertised_host = "wrong";
        config.daemon.cluster.seed_nodes.clear();
        config.daemon.cluster.bootstrap_expect = 0;
    });
    member.daemon().join(member.address());
    std::vector<SimNode*> nodes;
    for (std::size_t i = 0; i < 3; ++i) {
        nodes.push_back(&start_as(i));
        run_for(2s);
    }
    run_for(90s);
    for (const SimNode* node : nodes) EXPECT_FALSE(node->snapshot().joined);
}

TEST_F(WrongAddress, ACommitmentEndsOnceTheProposersAddressLeadsToAnotherProcess) {
    list_three(false);
    named("vpn", {0});
    SimNode& proposer = start_as(0, "vpn");
    SimNode& second = start_as(1);
    run_for(10s);
    ASSERT_EQ(second.daemon().join_wait().value().nodes.size(), 1U) << "it has reached the proposer";
    proposer.kill();
    EXPECT_TRUE(agree({&start_as(0), &second, &start_as(2)}, 10s));
}

} // namespace
} // namespace muster::test

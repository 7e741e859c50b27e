// SPDX-License-Identifier: Apache-2.0
/// Bad input in the frames that a transport passes to its node undecoded.
#include "hub_transport.hpp"
#include "transport/common/guard.hpp"
#include "transport/hub.hpp"
#include "wire/shortage_fields.hpp"
#include "world.hpp"
#include <array>
#include <muster/node/ownership_lease.hpp>
#include <muster/sim/random.hpp>

namespace muster::test {
namespace {

/// Two members, and on a third machine a transport that sends the first one a frame.
class ServiceFrames : public testing::Test, public TransportHandler {
protected:
    void SetUp() override {
        world.start_all(2);
        ASSERT_TRUE(world.run_until([&] { return world.agree(world.all()); }));
    }
    void TearDown() override {
        world.network.run_for(5s);
        EXPECT_TRUE(world.agree(world.all())) << "the node lives on";
        if (hub_) hub_->abandon();
        hub_.reset();
        runtime_.reset();
    }

    /// Offers `features`, and sends the frame with one invalid byte, whatever the handshake has agreed.
    void send_junk(std::byte number, std::uint64_t features) {
        const sim::HostId host = world.add_host();
        net::RuntimeOptions options;
        options.log_sink = std::make_shared<MemoryLogSink>();
        runtime_ = world.network.make_runtime(host, std::move(options));
        const net::ListenOptions listening{};
        auto listener = runtime_->listen(world.network.address(host, World::port), listening);
        hub_ = std::make_shared<transport::Hub>(*runtime_, world.config(2).transport, nullptr,
                                                std::move(listener.value()),
                                                UniqueAddress{world.address_of(2), Uid{42}});
        hub_->identity.set_offer({.features = features});
        hub_->start(*this, std::make_shared<RecordingSink>());

        const auto encode = [number](const wire::Agreement&) {
            const std::array frame{std::byte{0}, std::byte{0}, std::byte{0},
                                   std::byte{2}, number,       std::byte{0xff}};
            return std::optional{wire::EncodedMessage{.head = Slice::copy_of(frame)}};
        };
        hub_->routes().send(world[0].unique_address(), transport::MessageLane::Membership, "Junk",
                            transport::LateMessage{{}, encode});
        world.network.run_for(1s);
    }
    std::int64_t metric(std::string_view name) { return world[0].runtime->metrics().value(name); }
    /// Whether the sender's connection was established, and nothing has happened to it since.
    bool is_connected() const { return events == std::vector{LinkEvent::Established}; }

    World world;
    std::vector<LinkEvent> events; ///< of the sender

private:
    void on_message(const UniqueAddress&, ClusterMessage, Instant) override {}
    void on_link(const UniqueAddress&, LinkEvent event) override { events.push_back(event); }
    void on_connect_refused(const Address&) override {}
    void on_quarantined_by(const UniqueAddress&) override {}

    std::unique_ptr<sim::Runtime> runtime_;
    std::shared_ptr<transport::Hub> hub_;
};

TEST_F(ServiceFrames, MalformedMetadataGossipIsCountedAndTheConnectionStays) {
    send_junk(wire::metadata_gossip_frame.number, wire::features_known);
    EXPECT_EQ(metric("node.metadata.messages.malformed"), 1);
    EXPECT_EQ(metric("transport.frames.malformed"), 0);
    EXPECT_TRUE(is_connected());
}

TEST_F(ServiceFrames, AMalformedLeaseGrantIsCountedAndTheConnectionStays) {
    send_junk(wire::lease_grant_frame.number, wire::features_known);
    EXPECT_EQ(metric("node.ownership.messages.ignored"), 1);
    EXPECT_EQ(metric("transport.frames.malformed"), 0);
    EXPECT_TRUE(is_connected());
}

TEST_F(ServiceFrames, AShortDownNoticeIsIgnoredAndTheConnectionStays) {
    send_junk(wire::down_notice_frame.number, wire::features_known);
    EXPECT_EQ(metric("transport.frames.malformed"), 0);
    EXPECT_TRUE(is_connected());
}

TEST_F(ServiceFrames, AMalformedShortageNoticeIsCountedAndTheConnectionStays) {
    send_junk(wire::shortage_notice_frame.number, wire::features_known);
    EXPECT_EQ(metric("cluster.shortage.notices.ignored"), 1);
    EXPECT_TRUE(is_connected());
}

/// So does every member while it has no open link.
TEST(MemberWithoutServiceFrames, ExchangesGrantsAsTells) {
    const sim::WorldOptions options{.nodes = 1, .check = false};
    sim::World world{options};
    world.start_all();
    ASSERT_TRUE(world.run_until_agreed(60s));
    LimitedPeer peer{world, options.config, wire::feature_lease_grants};
    ClusterDaemonHandle& member = world[0].daemon();

    const OwnershipLease lease_of_member{member};
    const OwnershipLease lease_of_peer{peer.node};
    world.run_for(10s);

    EXPECT_TRUE(lease_of_member.is_valid());
    EXPECT_TRUE(lease_of_peer.is_valid());
}

TEST(ShortageFields, ComeBackWholeOrNotAtAll) {
    const auto decode = [](const std::string& fields) {
        return wire::decode_shortage_fields(std::as_bytes(std::span{fields}));
    };
    sim::Random random(1);
    for (int round = 0; round < 100; ++round) {
        std::vector<UniqueAddress> members;
        for (auto left = random.between(1, 70); left > 0; --left) {
            const std::string host = random.chance(1, 4) ? "::1" : std::string(1 + random.below(60), 'h');
            members.emplace_back(Address::remote("akka.tcp", "test", host, 2551),
                                 Uid{random.between(-999, 999)});
        }
        std::string fields = wire::encode_shortage_fields(members);
        while (members.size() > wire::shortage_members_max) members.pop_back();
        ASSERT_EQ(decode(fields), members);
        ASSERT_EQ(decode(fields + "a later field"), members);
        ASSERT_TRUE(decode(fields.substr(0, random.below(fields.size()))).empty());

        const std::size_t changed = 1 + random.below(fields.size() - 1);
        fields[changed] = static_cast<char>(random.below(256));
        const std::size_t count = decode(fields).size();
        ASSERT_TRUE(count == 0 || count == members.size());
    }
}

TEST_F(ServiceFrames, MetadataGossipWithoutItsFeatureClosesTheConnection) {
    send_junk(wire::metadata_gossip_frame.number, wire::features_offered | wire::feature_lease_grants);
    EXPECT_EQ(metric("node.metadata.messages.malformed"), 0) << "the service does not get it";
    EXPECT_EQ(metric("transport.frames.malformed"), 1);
    EXPECT_FALSE(is_connected());
}

TEST_F(ServiceFrames, ALeaseGrantWithoutItsFeatureClosesTheConnection) {
    send_junk(wire::lease_grant_frame.number, wire::features_offered | wire::feature_metadata_gossip);
    EXPECT_EQ(metric("node.ownership.messages.ignored"), 0) << "the service does not get it";
    EXPECT_EQ(metric("transport.frames.malformed"), 1);
    EXPECT_FALSE(is_connected());
}

} // namespace
} // namespace muster::test

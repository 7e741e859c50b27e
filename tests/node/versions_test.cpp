// SPDX-License-Identifier: Apache-2.0
/// A transport of this build beside one of a later wire version, which has a message and a field of its own.
#include "../wire/newer_version.hpp"
#include "hub_transport.hpp"
#include "world.hpp"
#include <memory>
#include <optional>
#include <vector>

namespace muster::test {
namespace {

namespace newer = wire::newer;

class AcrossVersions : public testing::Test {
protected:
    /// A transport without a node.
    struct End final : TransportHandler {
        End(World& world, std::size_t machine, const wire::Offer& offer) {
            const sim::HostId host = world.add_host();
            net::RuntimeOptions options;
            options.log_sink = std::make_shared<MemoryLogSink>();
            runtime = world.network.make_runtime(host, std::move(options));
            auto listener = runtime->listen(world.network.address(host, World::port), {});
            hub = std::make_shared<transport::Hub>(*runtime, world.config(machine).transport, nullptr,
                                                   std::move(listener.value()),
                                                   UniqueAddress{world.address_of(machine), Uid{42}});
            hub->identity.set_offer(offer);
            hub->start(*this, std::make_shared<RecordingSink>());
        }
        ~End() override { hub->abandon(); }
        End(const End&) = delete;
        End& operator=(const End&) = delete;

        void on_message(const UniqueAddress&, ClusterMessage message, Instant) override {
            if (const auto* const heartbeat = std::get_if<Heartbeat>(&message))
                heartbeats.push_back(heartbeat->sequence_nr);
        }
        void on_link(const UniqueAddress&, LinkEvent) override {}
        void on_connect_refused(const Address&) override {}
        void on_quarantined_by(const UniqueAddress&) override {}
        std::int64_t metric(std::string_view name) const { return runtime->metrics().value(name); }

        std::unique_ptr<sim::Runtime> runtime;
        std::shared_ptr<transport::Hub> hub;
        std::vector<std::int64_t> heartbeats;
    };

    /// The later node sends its message and its field. With `regardless`, it ignores what was agreed.
    void send_what_is_new(bool regardless) {
        const auto late = [regardless](const wire::Needs& needs, const auto& frame) {
            const auto encode = [regardless, frame](const wire::Agreement& agreed) {
                return std::optional{wire::EncodedMessage{
                    newer::Codec::encode(frame, regardless ? newer::both_newer : agreed).value(), {}, false}};
            };
            return transport::LateMessage{regardless ? wire::Needs{} : needs, encode};
        };
        const UniqueAddress from = later.hub->identity.self();
        const UniqueAddress to = current.hub->identity.self();
        later.hub->routes().send(to, transport::MessageLane::Membership, "Probe",
                                 late(newer::probe_needs, newer::Probe{from, "how are you"}));
        later.hub->routes().send(to, transport::MessageLane::Heartbeat, "Heartbeat",
                                 late({}, newer::LoadedHeartbeat{from.address(), 7, 0, 99}));
        world.network.run_for(1s);
        EXPECT_EQ(current.heartbeats, std::vector<std::int64_t>{7});
        EXPECT_EQ(current.metric("transport.frames.malformed"), 0);
    }

    World world{7};
    End current{world, 0, {}};
    End later{world, 1, newer::offer};
};

TEST_F(AcrossVersions, ANewerNodeSendsThisVersionNothingThatItDoesNotKnow) {
    send_what_is_new(false);
    EXPECT_EQ(later.metric("transport.messages.dropped.unknown_to_peer"), 1);
    EXPECT_EQ(current.metric("transport.frames.skipped.unknown"), 0);
    EXPECT_EQ(current.metric("transport.frames.rest_skipped"), 0);
}

TEST_F(AcrossVersions, WhatANewerPeerSendsBeyondThisVersionDisturbsNothing) {
    send_what_is_new(true);
    EXPECT_EQ(current.metric("transport.frames.skipped.unknown"), 1);
    EXPECT_EQ(current.metric("transport.frames.rest_skipped"), 1);
}

} // namespace
} // namespace muster::test

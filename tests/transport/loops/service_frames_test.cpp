// SPDX-License-Identifier: Apache-2.0
/// Two service frames that only this file knows, between the centre and peers without I/O loops.
#include "fixture.hpp"
#include <thread>

namespace muster::test {
namespace {

constexpr wire::ServiceFrame rumour_frame{.number = std::byte{62},
                                          .name = "Rumour",
                                          .feature = std::uint64_t{1} << 62U,
                                          .queue = wire::ServiceFrame::Queue::Background,
                                          .may_dial = true};
constexpr wire::ServiceFrame nudge_frame{.number = std::byte{63},
                                         .name = "Nudge",
                                         .feature = std::uint64_t{1} << 63U,
                                         .queue = wire::ServiceFrame::Queue::Membership,
                                         .may_dial = false};

using PeerTexts = std::vector<std::pair<UniqueAddress, std::string>>;

struct RecordingService final : transport::FrameService {
    void on_frame(const UniqueAddress& peer, std::span<const std::byte> fields) override {
        EXPECT_EQ(std::this_thread::get_id(), node_thread);
        received.emplace_back(peer, Slice{fields}.text());
    }
    void on_unsent(const UniqueAddress& to, std::span<const std::byte> fields) override {
        unsent.emplace_back(to, Slice{fields}.text());
    }
    void on_link(const UniqueAddress& /*peer*/, bool has_feature) override { links.push_back(has_feature); }

    const std::thread::id node_thread = std::this_thread::get_id();
    PeerTexts received;
    PeerTexts unsent;
    std::vector<bool> links;
};

/// The services of one node.
struct TwoServices {
    void attach(transport::TransportControl& to) {
        control = &to;
        to.add_service(rumour_frame, rumours);
        to.add_service(nudge_frame, nudges);
    }
    bool send(const wire::ServiceFrame& frame, const NumberingNode& to, std::string_view text) const {
        return control->send_frame(frame, to.self(), std::as_bytes(std::span{text}));
    }

    transport::TransportControl* control = nullptr;
    RecordingService rumours;
    RecordingService nudges;
};

class NewServiceFrames : public IoLoopTest {
protected:
    NewServiceFrames() {
        on_next_attach = [this](transport::TransportControl& control) { of_centre.attach(control); };
        start_centre(SinkOn::NodeLoop);
    }
    NumberingNode& add_member_with_services() {
        on_next_attach = [this](transport::TransportControl& control) { of_peer.attach(control); };
        return add_member();
    }

    TwoServices of_centre;
    TwoServices of_peer;
};

TEST_P(NewServiceFrames, ReachTheirOwnServiceInBothDirections) {
    const NumberingNode& peer = add_member_with_services();
    EXPECT_TRUE(of_centre.send(rumour_frame, peer, "dials"));
    ASSERT_TRUE(run_until([&] { return !of_peer.rumours.received.empty(); }));
    EXPECT_TRUE(of_centre.send(nudge_frame, peer, ""));
    EXPECT_TRUE(of_peer.send(rumour_frame, centre, "back"));
    ASSERT_TRUE(
        run_until([&] { return !of_peer.nudges.received.empty() && !of_centre.rumours.received.empty(); }));

    EXPECT_EQ(of_peer.rumours.received, (PeerTexts{{centre.self(), "dials"}}));
    EXPECT_EQ(of_peer.nudges.received, (PeerTexts{{centre.self(), ""}}));
    EXPECT_EQ(of_centre.rumours.received, (PeerTexts{{peer.self(), "back"}}));
    EXPECT_TRUE(of_centre.nudges.received.empty());
    EXPECT_EQ(of_centre.rumours.links, std::vector{true});
}

TEST_P(NewServiceFrames, ThatMayNotDialReturnToTheirSender) {
    const NumberingNode& peer = add_member_with_services();
    EXPECT_FALSE(of_peer.send(nudge_frame, centre, "at once"));
    EXPECT_TRUE(of_centre.send(nudge_frame, peer, "later")) << "only the I/O loop knows its connections";
    ASSERT_TRUE(run_until([&] { return !of_centre.nudges.unsent.empty(); }));

    EXPECT_EQ(of_centre.nudges.unsent, (PeerTexts{{peer.self(), "later"}}));
    EXPECT_TRUE(of_peer.nudges.unsent.empty());
    EXPECT_EQ(total("transport.links.outbound"), 0);
}

TEST_P(NewServiceFrames, AreNotSentToAPeerWithoutTheService) {
    const NumberingNode& peer = add_member();
    of_centre.send(rumour_frame, peer, "dropped");
    ASSERT_TRUE(run_until([&] { return of_centre.rumours.links.size() >= 2; }));
    EXPECT_EQ(of_centre.rumours.links, (std::vector{false, false})) << "the handshake, and the dropped frame";
    EXPECT_EQ(of_centre.nudges.links, std::vector{false});

    of_centre.send(nudge_frame, peer, "returned");
    EXPECT_TRUE(run_until([&] { return !of_centre.nudges.unsent.empty(); }));
    EXPECT_TRUE(delivers(centre, peer));
    EXPECT_EQ(total("transport.frames.malformed"), 0);
}

TEST_P(NewServiceFrames, InTheBackgroundQueueLetMembershipMessagesPass) {
    const NumberingNode& peer = add_member_with_services();
    centre.handler.also = [this] { EXPECT_TRUE(of_centre.rumours.received.empty()); };
    of_peer.send(rumour_frame, centre, "sent first");
    peer.transport->send(centre.self(), large_message(peer.self(), 16));
    ASSERT_TRUE(run_until([&] { return !of_centre.rumours.received.empty(); }));
    EXPECT_EQ(centre.handler.messages.size(), 1U);
}

INSTANTIATE_TEST_SUITE_P(On, NewServiceFrames, testing::ValuesIn(socket_backends()), backend_name);

} // namespace
} // namespace muster::test

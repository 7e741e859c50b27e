// SPDX-License-Identifier: Apache-2.0
/// Cores that processes share.
#include "scene.hpp"
#include "sim/shared_cpu.hpp"

namespace muster::sim::test {

TEST(SharedCpu, ASegmentCostsItsSenderAndItsReceiver) {
    SharedCpu cpu{1, 1ms};
    Network network;
    Node a(network, "a");
    Node b(network, "b");
    auto pair = connect(network, a, b);
    ASSERT_TRUE(pair.server);
    run_on(cpu, *a.runtime);
    run_on(cpu, *b.runtime);
    cpu.set_slowdown(b.runtime->host(), 2);
    const Instant start = network.now();
    Duration received{};
    auto sender = [&]() -> Task<void> {
        const auto sent = co_await send_text(*pair.client, "text");
        EXPECT_TRUE(sent);
    };
    auto receiver = [&]() -> Task<void> {
        const auto bytes = co_await pair.server->receive();
        EXPECT_TRUE(bytes);
        received = b.runtime->monotonic_now() - start;
    };
    b.spawn(receiver());
    a.spawn(sender());
    network.run_until_idle();
    EXPECT_EQ(received / 100us, 31) << "1 ms, the link's 100 us, and 2 ms";
    EXPECT_EQ(cpu.segments(), 1U);
}

TEST(SharedCpu, AProcessWaitsOneSliceOfEachBusyOnePerSliceOfItsOwn) {
    SharedCpu cpu{1, 1ms};
    const Instant now{1h};
    SharedCpu::Account first{.host = HostId{0}, .unpaid = 20ms};
    EXPECT_EQ(cpu.begin_turn(first, now), 20ms);
    SharedCpu::Account light{.host = HostId{1}, .unpaid = 2ms};
    EXPECT_EQ(cpu.begin_turn(light, now), 3ms + 2ms);
    SharedCpu::Account heavy{.host = HostId{2}, .unpaid = 8ms};
    EXPECT_EQ(cpu.begin_turn(heavy, now), 3 * 6ms + 8ms);
    EXPECT_EQ(cpu.begin_turn(light, now + 5ms), 0ms) << "its slice has not ended";
}

TEST(SharedCpu, ASlowdownEndsAtItsTimeAlsoWithinATurn) {
    SharedCpu cpu{1, 1ms};
    const Instant now{1h};
    SharedCpu::Account slow{.host = HostId{0}, .unpaid = 1s};
    cpu.set_slowdown(slow.host, 30, now + 3s);
    EXPECT_EQ(cpu.begin_turn(slow, now), 3s + 900ms) << "a tenth of the work is done in the first 3 s";
    EXPECT_EQ(cpu.send(slow, {.kind = Segment::Kind::Data}, now), 1ms) << "it is sent after the slowdown";
}

} // namespace muster::sim::test

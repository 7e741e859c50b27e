// SPDX-License-Identifier: Apache-2.0
/// The window, the buffer and the transport share a large payload. Limits and order are as for a copied one.
#include "group_fixture.hpp"

namespace muster::test {
namespace {

using sharding::Envelope;
using sharding::Unconfirmed;

TEST(SharedEnvelopes, CountInTheWindowAndAreReleasedHoweverTheyLeaveIt) {
    const std::string content(wire::referred_payload_bytes_min, 'c');
    Envelope large{.key = "key", .payload = payload_of(content)};
    Envelope small{.key = "key"};
    std::array<Slice, 4> payloads;
    const auto references = [&] {
        std::string counts;
        for (const Slice& payload : payloads) counts += std::to_string(payload.owner()->references());
        return counts;
    };
    std::optional<Unconfirmed> window{std::in_place, 0};
    for (Slice& payload : payloads) {
        payload = sharding::copy_with_margins(large.key, large.payload);
        window->add({}, small);
        const Envelope written = Envelope::read(window->add_shared({}, large, payload)).value();
        EXPECT_EQ(written.payload.data(), payload.data());
        EXPECT_EQ(written.sequence, window->last());
    }
    const std::size_t pair_bytes = Unconfirmed::bytes_of({}, small) + Unconfirmed::bytes_of({}, large);
    EXPECT_EQ(window->bytes(), 4 * pair_bytes);
    window->take_back();
    EXPECT_EQ(references(), "2221");
    window->confirm(3);
    EXPECT_EQ(references(), "1221");
    EXPECT_EQ(window->bytes(), 2 * pair_bytes);
    window.reset();
    EXPECT_EQ(references(), "1111");
}

class LargePayloads : public GroupedNodes {
protected:
    static constexpr std::size_t chunk_bytes = std::size_t{64} << 10;

    /// The next message, which differs from those before it.
    std::string next(std::size_t bytes) {
        std::string message(bytes, static_cast<char>('a' + sent++ % 26));
        expected += message;
        return message;
    }
    void tell_mixed_sizes(std::size_t from) {
        for (const std::size_t bytes : {10, 10, 10, 8191, 10, 8192, 10, 10, 300'000, 40'000, 10})
            EXPECT_EQ(groups.at(from).tell(0, "key", text(next(bytes))), TellResult::Queued);
    }
    void expect_all_handled() {
        ASSERT_TRUE(world.run_until([&] { return sent != 0 && handled >= sent; }));
        run_for(2s);
        EXPECT_TRUE(state(0) == expected);
    }

    std::size_t sent = 0;
    std::string expected;
};

TEST_F(LargePayloads, FillAWindowByTheirBytes) {
    form(1, 1);
    while (expected.size() < sharding::limits::window_bytes)
        ASSERT_EQ(groups.at(0).tell(0, "key", text(next(chunk_bytes))), TellResult::Queued);
    EXPECT_EQ(groups.at(0).tell(0, "key", text("more")), TellResult::Full);
    expect_all_handled();
    tell_mixed_sizes(0);
    expect_all_handled();
}

TEST_F(LargePayloads, KeepTheirPlaceAmongTheDeferredTellsOfAWorker) {
    workers = 1;
    form(2, 1);
    start_proxy(1);
    ASSERT_TRUE(ask(1, 0));
    worker_of(1).post([this] { tell_mixed_sizes(1); });
    expect_all_handled();
}

TEST_F(LargePayloads, AreSentAgainAfterAMove) {
    form(3, 1);
    start(1);
    start_proxy(2);
    ASSERT_TRUE(settle());
    ASSERT_TRUE(ask(2, 0));
    const std::size_t first = owner(0).value();
    world.cut({world.hosts[2]}, {world.hosts[first]});
    tell_mixed_sizes(2);
    start_leave(first);
    ASSERT_TRUE(world.run_until([&] { return owner(0) == 1 - first; }));
    world.heal();
    expect_all_handled();
    EXPECT_EQ(metric(2, "sharding.messages.resent"), static_cast<std::int64_t>(sent));
}

/// The parameter says whether the group's buffer has room for the tell.
class LargeTellsAtAFullLane : public LargePayloads, public testing::WithParamInterface<bool> {};
INSTANTIATE_TEST_SUITE_P(Buffered, LargeTellsAtAFullLane, testing::Bool());

/// The shard has no message under way, so no receipt wakes its sender.
TEST_P(LargeTellsAtAFullLane, AreSentAsSoonAsOtherTellsLeaveRoom) {
    if (!GetParam()) options.buffer_bytes_max = 100'000;
    form(2, 1);
    start_proxy(1);
    ASSERT_TRUE(ask(1, 0));
    run_for(1s);
    const Registration sink = world[0].daemon().receive_prefix("/user/", [](const Delivery&) {}).value();
    world[0].runtime->pause();
    const std::string file(std::size_t{1} << 20, 'f');
    const TellRoute route = world[1].daemon().route(world.address_of(0));
    std::string path = "/user/";
    const auto to_new_recipient = [&] {
        return Tell{.target_path = path += 'x', .payload = payload_of(file)};
    };
    while (route.tell(to_new_recipient()) == TellResult::Queued) continue;

    const auto is_accepted = std::make_shared<bool>(false);
    groups.at(1).async_tell(0, "key", text(file), 1h,
                            [is_accepted](const result<void>& told) { *is_accepted = told.has_value(); });
    run_for(100ms);
    ASSERT_EQ(*is_accepted, GetParam());
    ASSERT_EQ(groups.at(1).status().buffered_bytes != 0, GetParam());
    bool has_room = false;
    ASSERT_TRUE(route.when_room(to_new_recipient(), [&] { has_room = true; }));
    world[0].runtime->resume();
    ASSERT_TRUE(world.run_until([&] { return has_room; }));
    run_for(100us);
    EXPECT_TRUE(*is_accepted);
    EXPECT_EQ(groups.at(1).status().buffered_bytes, 0U);
    EXPECT_TRUE(world.run_until([&] { return handled == 2; }));
}

/// Node 1 sends three times what its lane to node 0 holds, and awaits each tell.
class AwaitedLargeTells : public LargePayloads {
protected:
    void pause_host_and_stream(std::chrono::milliseconds timeout) {
        if (lane == 0) {
            form(2, 1);
            start_proxy(1);
            ASSERT_TRUE(ask(1, 0));
            lane = world.config(1).transport.association_bytes_max / chunk_bytes;
        }
        world[0].runtime->pause();
        accepted = 0;
        stream(timeout);
    }
    void stream(std::chrono::milliseconds timeout) {
        groups.at(1).async_tell(sent++ % 2, "key", text(std::string(chunk_bytes, 'c')), timeout,
                                [this, timeout](const result<void>& told) {
                                    ASSERT_TRUE(told) << told.error().message();
                                    if (++accepted < 3 * lane) stream(timeout);
                                });
    }
    void resume_host() {
        world[0].runtime->resume();
        EXPECT_TRUE(world.run_until([&] { return accepted == 3 * lane && handled == 1 + sent; }));
    }

    std::size_t lane = 0; ///< in tells
    std::size_t accepted = 0;
};

TEST_F(AwaitedLargeTells, WaitForACongestedLaneInsteadOfFillingTheBuffer) {
    pause_host_and_stream(1h);
    run_for(30ms);
    EXPECT_LE(accepted, lane + 4);
    resume_host();
}

TEST_F(AwaitedLargeTells, AreBufferedWhileTheirLaneIsStalledAndWaitAgainAfterwards) {
    pause_host_and_stream(1s);
    run_for(200ms);
    EXPECT_EQ(accepted, 3 * lane);
    run_for(2s);
    resume_host();

    run_for(5s);
    pause_host_and_stream(1s);
    run_for(30ms);
    EXPECT_LE(accepted, lane + 4);
    resume_host();
}

TEST_F(AwaitedLargeTells, DoNotMakeATellWithAShortTimeoutWaitBehindThem) {
    pause_host_and_stream(1h);
    run_for(10ms);
    std::size_t short_ones = 0;
    for (std::size_t shard = 0; shard < 2; ++shard, ++sent)
        groups.at(1).async_tell(shard, "key", text("c"), 10ms,
                                [&](const result<void>& told) { short_ones += told ? 1 : 0; });
    run_for(200ms);
    EXPECT_EQ(short_ones, 2U);
    resume_host();
}

TEST_F(AwaitedLargeTells, DoNotPollTheirLane) {
    pause_host_and_stream(1h);
    run_for(200ms);
    const std::int64_t refused = metric(1, "transport.tells.refused.full");
    run_for(500ms);
    EXPECT_LT(metric(1, "transport.tells.refused.full") - refused, 50) << "the group's other timers try it";
    resume_host();
}

TEST_F(AwaitedLargeTells, AreBufferedAtOnceIfTheirTimeoutIsShort) {
    pause_host_and_stream(10ms);
    run_for(200ms);
    EXPECT_EQ(accepted, 3 * lane);
    resume_host();
}

} // namespace
} // namespace muster::test

// SPDX-License-Identifier: Apache-2.0
/// One wrong clock, of a host or of the database, makes no retry run again.
#include "journals.hpp"

#include "entities/runtime/store_access/expiry_clock.hpp"

namespace muster::test {
namespace {

struct ClockCase {
    std::size_t hosts = 1;
    std::optional<std::size_t> wrong_host; ///< absent: the database's clock is wrong
    std::chrono::hours error{};
    bool has_database_clock = false;
};

std::vector<ClockCase> clock_cases() {
    std::vector<ClockCase> cases;
    for (const std::chrono::hours error : {2h, -2h}) {
        cases.push_back({1, 0, error, true});
        cases.push_back({1, std::nullopt, error, true});
        cases.push_back({2, 0, error, false});
        cases.push_back({2, 1, error, false});
    }
    return cases;
}

class WrongClock : public Journals, public testing::WithParamInterface<ClockCase> {
protected:
    static constexpr int keys = 8;

    WrongClock() : Journals(GetParam().hosts) {
        const Now began = kit.world()[0].runtime->now();
        const Instant world_began = kit.world().now();
        if (GetParam().has_database_clock)
            calls->clock = [this, began, world_began] {
                return began.wall + database_error +
                       std::chrono::floor<std::chrono::milliseconds>(kit.world().now() - world_began);
            };
        start();
    }
    void set_error(std::chrono::hours error) {
        if (const auto host = GetParam().wrong_host)
            kit.world().set_clock(*host, {.wall_offset = error});
        else
            database_error = error;
    }
    /// Each key's journal has this length after the request has run once.
    void request_all(const std::string& request, std::uint64_t length) {
        for (int key = 0; key < keys; ++key)
            EXPECT_EQ(append(std::to_string(key), ".", request).value(), length) << request << ' ' << key;
    }

    std::chrono::milliseconds database_error{};
};
INSTANTIATE_TEST_SUITE_P(Clocks, WrongClock, testing::ValuesIn(clock_cases()));

TEST_P(WrongClock, ExpiresNoReplyThatWasKeptBeforeOrMeanwhile) {
    request_all("before", 1);
    kit.advance(2s);
    set_error(GetParam().error);
    request_all("before", 1);
    kit.advance(5s);
    request_all("meanwhile", 2);
    kit.advance(10s);
    request_all("before", 1);
    EXPECT_EQ(logged("sharding.clock.disagrees").size(), GetParam().hosts);
    set_error(0h);
    kit.advance(5s);
    for (int key = 0; key < keys; ++key) ASSERT_TRUE(kit.passivate<Journal>(std::to_string(key)));
    request_all("before", 1);
    request_all("meanwhile", 2);
}

TEST_P(WrongClock, DelaysNoReminderOfAHostWhoseClockIsRight) {
    scripts.by_text["set"] = [](Journal& self) { self.remind("r", Append{"!"}, 2s); };
    set_error(GetParam().error);
    kit.advance(5s);
    for (int key = 0; key < keys; ++key) ASSERT_TRUE(append(std::to_string(key), "set", "request"));
    kit.advance(8s);
    for (int key = 0; key < keys; ++key) {
        const std::string name = std::to_string(key);
        if (kit.host_of<Journal>(name) == GetParam().wrong_host) continue;
        EXPECT_EQ(read(name), "set!") << key;
    }
}

TEST(HostsClock, KeepsADisagreementButNoAgreementAfterTheOtherHostsHaveGone) {
    const Now now{.monotonic = Instant{100s}, .wall = WallTime{1'000'000'000}};
    const auto after = [now](std::chrono::milliseconds time) {
        return Now{.monotonic = now.monotonic + time, .wall = now.wall + time};
    };
    sharding::HostsClock clock;
    clock.update(now.wall, now);
    clock.update(std::nullopt, after(1s));
    EXPECT_FALSE(clock.read(after(1s).monotonic));

    clock.update(now.wall + 2h, now);
    clock.update(std::nullopt, after(9min));
    EXPECT_EQ(clock.read(after(9min).monotonic), now.wall + 2h + 9min);
    clock.update(std::nullopt, after(10min));
    EXPECT_FALSE(clock.read(after(10min).monotonic));
}

} // namespace
} // namespace muster::test

// SPDX-License-Identifier: Apache-2.0
/// A World ends a process as run_service() does: first its coroutines, then its program, then its node.
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <gtest/gtest.h>
#include <muster/net/log_uncaught.hpp>
#include <muster/sim/world.hpp>

namespace muster::sim::test {
namespace {

using namespace std::chrono_literals;

struct EndDiary {
    bool has_program = false;
    int coroutines = 0;
    int late_steps = 0; ///< of coroutines, after the end of the program
};

/// Its coroutines ask and sleep for ever, on the node's loop and on a worker.
struct EndlessPoller {
    static constexpr int pollers = 1000;

    EndlessPoller(Node& node, net::Runtime& loop, EndDiary& notes)
        : diary(notes), silent(node.receive("/silent", [](const Delivery&) {}).value()) {
        diary.has_program = true;
        for (int i = 0; i < pollers; ++i) {
            net::Runtime& home = i % 2 == 0 ? loop : *node.workers()[0];
            boost::asio::co_spawn(home.executor(), poll(node, home, diary), log_uncaught);
        }
    }
    ~EndlessPoller() { diary.has_program = false; }

    static boost::asio::awaitable<void> poll(Node& node, net::Runtime& loop, EndDiary& diary) {
        ++diary.coroutines;
        const std::shared_ptr<void> local{nullptr, [&diary](void*) {
                                              --diary.coroutines;
                                              diary.late_steps += diary.has_program ? 0 : 1;
                                          }};
        const ActorAddress to = node.actor("/silent");
        const Tell question{};
        while (diary.has_program) {
            static_cast<void>(co_await node.async_ask(to, question, 1000s, boost::asio::use_awaitable));
            if (diary.has_program) static_cast<void>(co_await loop.sleep_for(100ms));
        }
    }

    EndDiary& diary;
    Registration silent;
};

class ProcessEnd : public testing::Test {
protected:
    void SetUp() override {
        WorldOptions options{.nodes = 3};
        options.config.daemon.workers = 1;
        options.application = [this](std::size_t index, Node& node) -> std::shared_ptr<void> {
            if (index != 2) return nullptr;
            return std::make_shared<EndlessPoller>(node, *(*world)[index].runtime, diary);
        };
        world.emplace(std::move(options)).start_all();
        ASSERT_TRUE(world->run_until_agreed(30s));
        ASSERT_EQ(diary.coroutines, EndlessPoller::pollers);
    }
    void expect_coroutines_ended_first() {
        if (world) {
            EXPECT_TRUE(world->run_until([this] { return !(*world)[2].running(); }, 120s));
            world->run_for(1s); // throws what the checker has found
        }
        EXPECT_FALSE(diary.has_program);
        EXPECT_EQ(diary.coroutines, 0);
        EXPECT_EQ(diary.late_steps, 0);
    }

    EndDiary diary;
    std::optional<World> world;
};

TEST_F(ProcessEnd, AfterALeave) {
    world->leave(2);
    expect_coroutines_ended_first();
}

TEST_F(ProcessEnd, AfterADowning) {
    world->partition({2});
    expect_coroutines_ended_first();
}

TEST_F(ProcessEnd, AfterACrash) {
    world->crash(2);
    expect_coroutines_ended_first();
}

TEST_F(ProcessEnd, WithItsWorld) {
    world.reset();
    expect_coroutines_ended_first();
}

} // namespace
} // namespace muster::sim::test

// SPDX-License-Identifier: Apache-2.0
/// How much awaited publications queue for a subscriber that is too slow.
#include "../node/flow_fixture.hpp"
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <muster/net/log_uncaught.hpp>
#include <muster/sharding/topics.hpp>

namespace muster::test {
namespace {

using namespace std::chrono_literals;

class HeldTopic : public ThreeNodes {};

TEST_F(HeldTopic, MakesItsPublisherWaitAfterASixteenthOfTheWindow) {
    constexpr int mailbox_size = 100;
    constexpr std::size_t message_bytes = 1000;
    constexpr int messages = 3000;
    start();
    Topics publisher = Topics::start(node(0)).value();
    Topics subscriber = Topics::start(node(1)).value();
    int published = 0;
    int heard = 0;
    const auto hear = [&](const Delivery&) {
        worker(1).spend(10ms);
        ++heard;
    };
    const auto subscription =
        subscriber.subscribe("news", hear, {.tells_max = mailbox_size, .worker = 0}).value();
    world->run_for(2s);

    const auto publish = [&]() -> boost::asio::awaitable<void> {
        const Tell news = text(std::string(message_bytes, 'n'));
        for (; published < messages; ++published) {
            const auto done = co_await publisher.async_publish("news", news, boost::asio::use_awaitable);
            EXPECT_TRUE(done);
            static_cast<void>(co_await loop(0).sleep_for(100us));
        }
    };
    boost::asio::co_spawn(loop(0).executor(), publish(), log_uncaught);
    int deepest = 0;
    const auto has_heard_all = [&] {
        deepest = std::max(deepest, published - heard);
        return heard == messages;
    };
    EXPECT_TRUE(world->run_until(has_heard_all, 31s)) << "the subscriber stays busy";
    // The first mark follows the first sixteenth.
    EXPECT_LT(deepest, mailbox_size + 2 * static_cast<int>(Topics::held_window_bytes / message_bytes));
    world->run_for(1s);
}

} // namespace
} // namespace muster::test

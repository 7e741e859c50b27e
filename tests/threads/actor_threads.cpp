// SPDX-License-Identifier: Apache-2.0
/// Actors on real workers: turns that await each other, a store on threads of its own, moves and a
/// destructor.
#include "running_node.hpp"
#include <boost/asio/post.hpp>
#include <boost/asio/thread_pool.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <gtest/gtest.h>
#include <muster/sharding/actors.hpp>
#include <muster/sharding/memory_entity_store.hpp>
#include <thread>

namespace muster {
namespace {

struct PassOn {
    static constexpr auto manifest = "pass on";
    std::string to;
    void serialize(auto& archive, unsigned /*version*/) { archive& to; }
};
struct AddCoins {
    using Reply = long;
    static constexpr auto manifest = "add coins";
    static constexpr bool interleaves = true;
    long coins = 0;
    void serialize(auto& archive, unsigned /*version*/) { archive& coins; }
};
struct Purse : Actor<Purse, PassOn, AddCoins> {
    long state = 0;
    void on_start(StartReason /*reason*/) {
        start_periodic_timer("t", AddCoins{}, std::chrono::milliseconds{20});
    }
    boost::asio::awaitable<result<void>> on(PassOn pass) {
        --state;
        co_await save();
        const auto added = co_await actors().ask(pass.to, AddCoins{1}, std::chrono::minutes{1});
        co_return added ? result<void>{} : added.error();
    }
    long on(const AddCoins& add) { return state += add.coins; }
};

class ActorThreads : public testing::Test {
protected:
    static constexpr int purse_count = 16;

    struct Host {
        Host(const test::RunningNode& seed, const ActorOptions& options)
            : running(&seed, 2), purses(Actors<Purse>::start(running.node->daemon(), options).value()) {}
        test::RunningNode running;
        std::optional<Actors<Purse>> purses;
    };

    ActorThreads() {
        const auto store = std::make_shared<MemoryEntityStore>();
        store->set_hooks({.schedule = [this](const auto&, auto, UniqueFunction<void()> step) {
            boost::asio::post(database, std::move(step));
        }});
        options.store = store;
    }

    /// Returns when each purse has paid that often.
    void pay_rounds(int rounds, const std::function<void()>& meanwhile) {
        std::vector<std::future<result<void>>> paid;
        paid.reserve(static_cast<std::size_t>(rounds) * purse_count);
        for (int i = 0; i < rounds * purse_count; ++i)
            paid.push_back(proxy.async_ask(std::to_string(i % purse_count), to[i % purse_count ^ 1],
                                           std::chrono::minutes{1}, boost::asio::use_future));
        meanwhile();
        for (auto& one : paid) failures += one.get() ? 0 : 1;
    }

    boost::asio::thread_pool database{2};
    ActorOptions options{.name = "purses", .count = 8, .turn_timeout = std::chrono::minutes{1}};
    test::RunningNode gateway;
    const Actors<Purse> proxy = Actors<Purse>::start_proxy(gateway.node->daemon(), options).value();
    const std::vector<PassOn> to = [] {
        std::vector<PassOn> all(purse_count);
        for (std::size_t key = 0; key < all.size(); ++key) all[key].to = std::to_string(key);
        return all;
    }();
    int failures = 0;
};

TEST_F(ActorThreads, PursesPayEachOtherWhileAHostJoinsAndAnotherLeaves) {
    Host first{gateway, options};
    std::optional<Host> second;
    pay_rounds(40, [&] { second.emplace(gateway, options); });
    pay_rounds(40,
               [&] { EXPECT_TRUE(first.running.node->daemon().async_leave(boost::asio::use_future).get()); });
    EXPECT_EQ(failures, 0);
    for (const PassOn& purse : to)
        EXPECT_EQ(proxy.async_ask(purse.to, AddCoins{}, std::chrono::minutes{1}, boost::asio::use_future)
                      .get()
                      .value(),
                  0);
}

TEST_F(ActorThreads, TheDestructorStopsTurnsThatRunOnOtherThreads) {
    Host first{gateway, options};
    const Host second{gateway, options};
    pay_rounds(1, [] {});
    ASSERT_EQ(failures, 0);
    std::atomic<bool> goes_on{true};
    std::atomic<int> told{0};
    std::thread sender{[&] {
        for (int i = 0; goes_on; ++i, std::this_thread::yield())
            if (told < 2000 && proxy.tell(std::to_string(i % purse_count), to[i % 3])) ++told;
    }};
    while (told < 1000) std::this_thread::yield();
    first.purses.reset();
    goes_on = false;
    sender.join();
    EXPECT_EQ(first.running.runtime->metrics().value("sharding.entities.held"), 0);
}

struct KeepYielding {
    static constexpr auto manifest = "keep yielding";
    void serialize(auto& /*archive*/, unsigned /*version*/) {}
};
struct Yielder : Actor<Yielder, KeepYielding, AddCoins> {
    static inline std::function<void()> on_idle_destroyed;
    static inline std::atomic<int> live_frames{0};
    struct Frame {
        explicit Frame(Yielder& of) noexcept : entity(of) { ++live_frames; }
        ~Frame() {
            EXPECT_FALSE(entity.is_idle); // it is still alive
            --live_frames;
        }
        Frame(const Frame&) = delete;
        Frame& operator=(const Frame&) = delete;
        Yielder& entity;
    };

    Yielder() = default;
    ~Yielder() {
        if (is_idle) on_idle_destroyed();
    }
    Yielder(const Yielder&) = delete;
    Yielder& operator=(const Yielder&) = delete;

    boost::asio::awaitable<void> on(KeepYielding /*message*/) {
        const Frame frame{*this};
        const auto own = co_await boost::asio::this_coro::executor;
        for (;;) co_await boost::asio::post(own, boost::asio::use_awaitable);
    }
    long on(const AddCoins& /*message*/) {
        is_idle = true;
        return 0;
    }
    bool is_idle = false;
};

TEST(ActorDestructor, DoesNotHoldUpTheWorkerNorOverlapWithTheEndOfASuspendedTurn) {
    constexpr std::chrono::minutes patience{1};
    test::RunningNode running{nullptr, 1};
    const ActorOptions options{.name = "yielders", .count = 1, .turn_timeout = patience};
    std::optional yielders{Actors<Yielder>::start(running.node->daemon(), options).value()};
    yielders->tell("busy", KeepYielding{}).value();
    yielders->async_ask("idle", AddCoins{}, patience, boost::asio::use_future).get().value();
    while (Yielder::live_frames == 0) std::this_thread::yield();

    int frames_meanwhile = -1;
    Yielder::on_idle_destroyed = [&] {
        // A dropped resumption destroys its coroutine in a further task.
        for (int task = 0; task < 4; ++task)
            boost::asio::post(running.node->workers()[0]->executor(), boost::asio::use_future).get();
        frames_meanwhile = Yielder::live_frames;
    };
    yielders.reset();
    EXPECT_EQ(frames_meanwhile, 1);
    while (Yielder::live_frames != 0) std::this_thread::yield();
}

} // namespace
} // namespace muster

// SPDX-License-Identifier: Apache-2.0
/// The actor system on two simulated nodes, in virtual time.
#include "cell.hpp"
#include "pipeline.hpp"
#include "system.hpp"
#include <algorithm>
#include <array>
#include <boost/asio/io_context.hpp>
#include <gtest/gtest.h>
#include <muster/sim/world.hpp>

namespace actors {
namespace {

using namespace std::chrono_literals;
using Lines = std::vector<std::string>;

constexpr std::size_t queue_bytes = std::size_t{512} << 10;

/// An actor that is made of functions.
struct Script {
    std::function<void(Context&)> start = [](Context&) {};
    std::function<void(Context&, const Message&)> message = [](Context&, const Message&) {};
    std::function<bool(Context&)> idle = [](Context&) { return false; };
};
struct Scripted final : Actor {
    Scripted(Script functions, Lines& lines) : script(std::move(functions)), exits(lines) {}
    void on_start(Context& self) override { script.start(self); }
    void on_message(Context& self, Message message) override { script.message(self, message); }
    void on_exit(Context&, const ActorAddress&, const std::string& reason) override {
        exits.push_back(reason);
    }
    bool on_idle(Context& self) override { return script.idle(self); }

    Script script;
    Lines& exits;
};

class ActorSystem : public testing::Test {
public:
    void SetUp() override {
        world.start_all();
        ASSERT_TRUE(world.run_until_agreed(30s));
    }
    muster::sim::WorldOptions options() {
        muster::RemoteAdapterConfig config;
        config.transport.association_bytes_max = queue_bytes;
        return {.nodes = 2,
                .config = config,
                .make_sink = [this](std::size_t node) { return sinks[node]; },
                .application =
                    [this](std::size_t node, muster::Node& handle) {
                        return std::make_shared<System>(handle, *sinks[node], threads[node].get_executor());
                    }};
    }
    System& system(std::size_t node) { return *sinks[node]->system; }
    ActorAddress at(std::size_t node, std::string_view path) {
        return ActorAddress::of_incarnation(world[node].node->unique_address(), path).value();
    }
    ActorAddress spawn(std::size_t node, Script script) {
        return at(node, system(node).spawn(std::make_unique<Scripted>(std::move(script), log)).value());
    }
    /// An actor on node 0 watches `to`, and sends it `count` messages of 4 KiB.
    void flood(const ActorAddress& to, std::size_t count) {
        spawn(0, {.start = [=](Context& self) { self.watch(to); },
                  .idle =
                      [=, this](Context& self) {
                          if (sent == count) return false;
                          ++sent;
                          self.send(to, "", std::string(4096, 'x'));
                          return true;
                      }});
    }
    ActorAddress spawn_consumer() {
        return spawn(1, {.message = [this](Context&, const Message&) { ++handled; }});
    }
    void start_pipelines(Load load, bool are_local = false) {
        const Report report = [this](std::size_t counted, const std::string& outcome) {
            log.push_back(std::to_string(counted) + " " + outcome);
        };
        for (const std::size_t node : {0U, 1U}) {
            system(node).spawn(std::make_unique<Mappers>(), mappers_path).value();
            system(node)
                .spawn(std::make_unique<Counter>(at(are_local ? node : 1 - node, mappers_path), load, report))
                .value();
        }
    }
    bool run_until(const std::function<bool()>& done, muster::Duration limit = 60s) {
        for (const auto end = world.now() + limit; !done() && world.now() < end; world.run_for(5ms))
            for (const std::size_t node : world.running()) {
                threads[node].restart();
                if (!is_stalled[node]) threads[node].poll();
            }
        return done();
    }
    void run_for(muster::Duration time) {
        run_until([] { return false; }, time);
    }
    const Lines& log_of(std::size_t lines) {
        run_until([&] { return log.size() >= lines; });
        return log;
    }

    Lines log;
    std::size_t sent = 0;
    std::size_t handled = 0;
    std::array<bool, 2> is_stalled{}; ///< the actors' threads, while the node goes on
    std::array<boost::asio::io_context, 2> threads;
    std::array<std::shared_ptr<Sink>, 2> sinks{std::make_shared<Sink>(), std::make_shared<Sink>()};
    muster::sim::World world{options()};
};

TEST_F(ActorSystem, OppositePipelinesEndAfterAPause) {
    start_pipelines({.items = 8000, .item_bytes = 4096});
    run_for(50ms);
    ASSERT_TRUE(log.empty());
    world.pause(1, 3s);
    EXPECT_EQ(log_of(2), Lines(2, "8000 done"));
}

TEST_F(ActorSystem, PipelinesCarryItemsThatExceedAMailbox) {
    start_pipelines({.items = 10, .item_bytes = 2 * Cell::mailbox_bytes_full});
    EXPECT_EQ(log_of(2), Lines(2, "10 done"));
}

TEST_F(ActorSystem, ASenderStaysSuspendedWhileItsRecipientHangs) {
    is_stalled[1] = true;
    flood(spawn_consumer(), 1000);
    run_for(70s);
    EXPECT_GT(sent, 0U);
    EXPECT_LE(sent * 4096, Cell::mailbox_bytes_full + 3 * queue_bytes);

    is_stalled[1] = false;
    EXPECT_TRUE(run_until([&] { return handled == 1000; }));
}

TEST_F(ActorSystem, ASenderResumesWhileTheMailboxIsStillFull) {
    is_stalled[1] = true;
    flood(spawn_consumer(), 2000);
    run_for(1s);
    const std::size_t sent_at_pause = sent;
    for (int step = 0; step < 2000 && sent == sent_at_pause; ++step) {
        const std::size_t before = handled;
        threads[1].poll_one();
        if (handled != before) run_for(100ms);
    }
    EXPECT_GT(sent, sent_at_pause);
    EXPECT_GT((sent_at_pause - handled) * 4096, Cell::mailbox_bytes_full);
}

TEST_F(ActorSystem, WhollyLocalPipelinesEnd) {
    start_pipelines({.items = 8000, .item_bytes = 4096}, /*are_local=*/true);
    EXPECT_EQ(log_of(2), Lines(2, "8000 done"));
}

TEST_F(ActorSystem, ASuspendedActorStopsItsLocalSenderAndNoOther) {
    is_stalled[1] = true;
    const auto pass_on = [to = spawn_consumer()](Context& self, const Message& item) {
        self.send(to, "", item.body);
    };
    flood(spawn(0, {.message = pass_on}), 2000);
    run_for(2s);
    EXPECT_LT(sent, 1500U);
    const ActorAddress other =
        spawn(0, {.message = [this](Context&, const Message& note) { log.push_back(note.body); }});
    spawn(0, {.start = [&](Context& self) { self.send(other, "", "passed"); }});
    EXPECT_EQ(log_of(1), Lines{"passed"});

    is_stalled[1] = false;
    EXPECT_TRUE(run_until([&] { return handled == 2000; }));
}

TEST_F(ActorSystem, RequestsAndResponsesAreNoCycle) {
    const ActorAddress echo = spawn(1, {.message = [](Context& self, const Message& request) {
                                        self.respond(request, "", request.body);
                                    }});
    const auto request_all = [&](Context& self) {
        for (int i = 0; i < 3000; ++i) self.send(echo, "", std::string(4096, 'x'));
    };
    spawn(0, {.start = request_all, .message = [this](Context&, const Message&) { ++handled; }});
    EXPECT_TRUE(run_until([&] { return handled == 3000; }));
}

TEST_F(ActorSystem, AnActorThatExitsWithWaitingResponsesHoldsNobody) {
    const auto respond_and_exit = [](Context& self, const Message& request) {
        for (int i = 0; i < 2000; ++i) self.respond(request, "", request.body);
        self.exit("done");
    };
    const auto request_all = [server = spawn(1, {.message = respond_and_exit})](Context& self) {
        self.watch(server);
        for (int i = 0; i < 2000; ++i) self.send(server, "", std::string(4096, 'x'));
    };
    spawn(0, {.start = request_all});
    EXPECT_EQ(log_of(1), Lines{"done"});
}

TEST_F(ActorSystem, ARecipientThatFailsResumesItsSender) {
    flood(spawn(1, {.message = [](Context&, const Message&) { throw std::runtime_error{"disk full"}; }}),
          1000);
    EXPECT_EQ(log_of(1), Lines{"disk full"});
    const auto& metrics = world[1].runtime->metrics();
    EXPECT_TRUE(run_until([&] { return metrics.value("actors.dropped.no_actor") == 999; }, 5s));
}

TEST_F(ActorSystem, ACrashResumesASuspendedSenderAndEndsItsWatch) {
    is_stalled[1] = true;
    flood(spawn_consumer(), 1000);
    run_for(1s);
    world.crash(1);
    EXPECT_EQ(log_of(1), Lines{"node removed"});
    EXPECT_TRUE(run_until([&] { return sent == 1000; }));
}

TEST_F(ActorSystem, AnExitFollowsTheLastResponseAlsoIfThatHasWaitedForRoom) {
    constexpr std::size_t workers = 200; // their responses overfill the queue
    const auto work = [](Context& self, const Message& request) {
        self.respond(request, "", std::string(100'000, 'x'));
        self.exit(self.address().to_string());
    };
    for (std::size_t i = 0; i < workers; ++i) {
        const auto request = [worker = spawn(1, {.message = work})](Context& self) {
            self.watch(worker);
            self.send(worker, "", "");
        };
        spawn(0, {.start = request, .message = [this](Context&, const Message& response) {
                      if (std::ranges::count(log, response.sender.to_string()) == 0) ++handled;
                  }});
    }
    EXPECT_EQ(log_of(workers).size(), workers);
    EXPECT_EQ(handled, workers);
}

TEST_F(ActorSystem, ALateWatchGetsTheExitReason) {
    const ActorAddress gone = spawn(1, {.start = [](Context& self) { self.exit("early"); }});
    run_for(1s);
    spawn(0, {.start = [&](Context& self) { self.watch(gone); }});
    EXPECT_EQ(log_of(1), Lines{"early"});
    spawn(0, {.start = [&](Context& self) { self.watch(at(1, "/user/never")); }});
    EXPECT_EQ(log_of(2), (Lines{"early", "no such actor"}));
}

TEST_F(ActorSystem, ALeaveWaitsUntilTheMailboxesAreHandled) {
    is_stalled[1] = true;
    flood(spawn_consumer(), 20);
    run_for(1s);
    world.leave(1);
    run_for(4s);
    ASSERT_EQ(world.running().size(), 2U);
    EXPECT_EQ(system(1).spawn(std::make_unique<Actor>()).error().code, muster::Errc::closed);

    is_stalled[1] = false;
    EXPECT_EQ(log_of(1), Lines{"node left"});
    EXPECT_EQ(handled, 20U);
    EXPECT_TRUE(run_until([&] { return world.running().size() == 1; }));
}

TEST_F(ActorSystem, AnExceptionInTheSinkFailsOnlyItsOwnTell) {
    struct ThrowingGate final : muster::DeliveryGate {
        std::shared_ptr<void> hold() override { throw std::bad_alloc{}; }
    };
    const std::shared_ptr<muster::DeliveryGate> gate = std::make_shared<ThrowingGate>();
    const Script counting{.message = [this](Context&, const Message&) { ++handled; }};
    for (const char* path : {"/user/full", "/user/other"})
        system(1).spawn(std::make_unique<Scripted>(counting, log), path).value();
    const std::string body(Cell::mailbox_bytes_full, 'x'); // so the mailbox asks the gate for a hold
    const std::array<muster::ReceivedTell, 2> tells{
        {{.target_path = "/user/full", .payload = muster::payload_of(body), .gate = &gate},
         {.target_path = "/user/other"}}};

    EXPECT_THROW(sinks[1]->deliver_batch(tells), muster::TellsFailed);
    EXPECT_TRUE(run_until([&] { return handled == 1; }, 5s));
}

TEST_F(ActorSystem, AMailboxDropsAndCountsWhatExceedsItsLimit) {
    is_stalled[1] = true;
    const ActorAddress consumer = spawn_consumer();
    const std::string body(Cell::mailbox_bytes_max / 256, 'x');
    for (int i = 0; i < 260; ++i) {
        ASSERT_EQ(world[1].node->tell(consumer, {.payload = muster::payload_of(body), .reply = true}),
                  muster::TellResult::Queued);
        run_for(5ms);
    }
    EXPECT_EQ(world[1].runtime->metrics().value("actors.dropped.full"), 4);

    is_stalled[1] = false;
    EXPECT_TRUE(run_until([&] { return handled == 256; }));
}

TEST_F(ActorSystem, APathMustBeValidAndFree) {
    EXPECT_TRUE(system(0).spawn(std::make_unique<Actor>(), "/user/a"));
    EXPECT_FALSE(system(0).spawn(std::make_unique<Actor>(), "/user/a"));
    EXPECT_FALSE(system(0).spawn(std::make_unique<Actor>(), "a"));
}

} // namespace
} // namespace actors

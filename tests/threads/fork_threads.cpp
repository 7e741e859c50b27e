// SPDX-License-Identifier: Apache-2.0
// Nodes in processes that fork, become daemons, or are killed and restarted. A process whose child allocates
// holds its other threads still, because a sanitizer's allocator does not expect a fork.
#include "../node/lease_support.hpp"
#include "../support/forked.hpp"
#include "echo_node.hpp"
#include "transport/teller.hpp"

#include <boost/asio/bind_executor.hpp>
#include <boost/asio/io_context.hpp>
#include <muster/node/file_lease.hpp>
#include <muster/sharding/shard_group.hpp>
#include <muster/sharding/topics.hpp>
#include <optional>

namespace muster::test {
namespace {

void run_until_up(net::Runtime& runtime, Node& node) {
    node.on_member_up([&runtime] { runtime.stop(); });
    runtime.run();
}

/// Keeps the threads that call hold() inside their handlers.
class HeldThreads {
public:
    void hold() {
        ++held_;
        is_released_.wait(false);
    }
    bool await(int count) const {
        return comes_true([&] { return held_ == count; });
    }
    void release() {
        is_released_ = true;
        is_released_.notify_all();
    }

private:
    std::atomic<int> held_{0};
    std::atomic<bool> is_released_{false};
};

/// A program that starts a node, forks a daemon that runs it, and ends.
struct Daemonized {
    using Step = std::function<void(std::unique_ptr<net::Runtime>&, Node&)>;

    Daemonized(Backend backend, std::size_t workers, const Step& before_fork, const Step& after_fork = {}) {
        const pid_t launcher = fork_child([&]() -> int {
            auto runtime = silent_runtime(backend);
            Node node = start_echo_node(*runtime, workers);
            port.set(port_of(node));
            if (before_fork) before_fork(runtime, node);
            pid.set(fork_child([&] {
                runtime->run();
                return 0;
            }));
            if (after_fork) after_fork(runtime, node);
            ::_exit(0); // as daemon() does
        });
        demand(end_of(launcher) == 0, "the launcher ends");
    }

    /// With more bytes than the receive buffers of a ring hold.
    bool works() const {
        const auto runtime = silent_runtime(Backend::Epoll);
        Node client = start_echo_node(*runtime, 0, port.await());
        runtime->start_thread();
        const bool replies = echoes(client, port.await(), 200);
        kill_and_reap(pid.await());
        return replies;
    }
    bool aborts() const { return end_of(pid.await()) == -SIGABRT; }

    SharedNumber port;
    SharedNumber pid;
};

class Daemons : public ::testing::TestWithParam<Backend> {};

TEST_P(Daemons, TakeOverANodeThatHasNotRun) {
    expect_in_new_process([] { demand(Daemonized{GetParam(), 0, {}}.works(), "the daemon replies"); });
}

TEST_P(Daemons, TakeOverANodeWhoseRunHasReturned) {
    expect_in_new_process([] {
        const Daemonized daemon{GetParam(), 0,
                                [](auto& runtime, Node& node) { run_until_up(*runtime, node); }};
        demand(daemon.works(), "the daemon replies");
    });
}

TEST_P(Daemons, AreRefusedANodeWithWorkers) {
    expect_in_new_process(
        [] {
            HeldThreads worker;
            const Daemonized daemon{GetParam(), 1, [&](auto& runtime, Node&) {
                                        runtime->worker(0).value()->post([&] { worker.hold(); });
                                        worker.await(1);
                                    }};
            demand(daemon.aborts(), "the daemon aborts");
        },
        "muster had a thread.*call daemon.. or fork.. first");
}

TEST_P(Daemons, AreRefusedANodeThatTheParentHasRunSince) {
    expect_in_new_process(
        [] {
            const Daemonized daemon{
                GetParam(), 0, {}, [](auto& runtime, Node& node) { run_until_up(*runtime, node); }};
            demand(daemon.aborts(), "the daemon aborts");
        },
        "was created before fork");
}

TEST_P(Daemons, AreRefusedARuntimeThatTheParentHasDestroyed) {
    expect_in_new_process(
        [] {
            const Daemonized daemon{GetParam(), 0, {}, [](auto& runtime, Node&) { runtime.reset(); }};
            demand(daemon.aborts(), "the daemon aborts");
        },
        "was created before fork");
}

TEST_P(Daemons, AreRefusedARuntimeWhoseDescriptorsTheyHaveClosed) {
    expect_in_new_process(
        [] {
            const auto runtime = silent_runtime(GetParam());
            const pid_t child = fork_child([&] {
                ::closefrom(STDERR_FILENO + 1);
                runtime->run();
                return 0;
            });
            demand(end_of(child) == -SIGABRT, "the child aborts");
        },
        "has closed its descriptors");
}

TEST_P(Daemons, OnlyOneOfTwoTakesOver) {
    expect_in_new_process([] {
        const SharedNumber second;
        const Daemonized first{GetParam(), 0, {}, [&](auto& runtime, Node&) {
                                   second.set(fork_child([&] {
                                       runtime->run();
                                       return 0;
                                   }));
                               }};
        int status = 0;
        const pid_t refused = ::wait(&status);
        demand(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT, "one of them aborts");
        if (refused == first.pid.await()) first.pid.set(second.await());
        demand(first.works(), "the other replies");
    });
}

INSTANTIATE_TEST_SUITE_P(Backends, Daemons, ::testing::Values(Backend::Auto, Backend::Epoll));

class ForkedNodes : public ::testing::TestWithParam<Backend> {};

TEST_P(ForkedNodes, AChildMayNotRunTheNodeOfALivingParent) {
    expect_in_new_process(
        [] {
            const auto runtime = silent_runtime(GetParam());
            const Node server = start_echo_node(*runtime);
            const pid_t child = fork_child([&] {
                runtime->run();
                return 0;
            });
            demand(end_of(child) == -SIGABRT, "the child aborts");
            Node client = start_echo_node(*runtime, 0, port_of(server));
            runtime->start_thread();
            demand(echoes(client, port_of(server)), "the parent replies");
        },
        "the process that owns it is still running");
}

/// Two connected nodes on one Runtime. The loop and the worker are inside handlers until resume().
struct BusyNodes {
    explicit BusyNodes(Backend backend) : runtime(silent_runtime(backend)) {
        server.emplace(start_echo_node(*runtime, 1));
        client.emplace(start_echo_node(*runtime, 0, port_of(*server)));
        topics.emplace(Topics::start(*server).value());
        ShardHost host{.begin = [this](const ShardStart&) { ++begun; },
                       .end =
                           [this](std::size_t) {
                               ++ended;
                               return std::string{};
                           },
                       .on_workers = true};
        group.emplace(ShardGroup::start(*server, {.name = "group", .count = 1}, std::move(host)).value());
        stall = server
                    ->receive(
                        "/user/stall", [this](const Delivery&) { threads.hold(); }, on_worker())
                    .value();
        runtime->start_thread();
        demand(echoes(*client, port_of(*server)), "the nodes connect");
        demand(comes_true([this] { return begun != 0; }), "the shard begins");
        client->tell(server->actor("/user/stall"), text("now"));
        demand(threads.await(1), "the worker stalls");
        runtime->post([this] { threads.hold(); });
        demand(threads.await(2), "the loop stalls");
    }

    void resume() {
        threads.release();
        demand(echoes(*client, port_of(*server)), "the parent replies");
        const auto other = silent_runtime(Backend::Epoll);
        Node newcomer = start_echo_node(*other, 0, port_of(*server));
        other->start_thread();
        demand(echoes(newcomer, port_of(*server)), "the parent accepts connections");
    }

    HeldThreads threads;
    std::atomic<int> begun{0};
    std::atomic<int> ended{0};
    std::unique_ptr<net::Runtime> runtime;
    std::optional<Node> server;
    std::optional<Node> client;
    std::optional<Topics> topics;
    std::optional<ShardGroup> group;
    Registration stall;
};

TEST_P(ForkedNodes, AChildDestroysItsCopiesSilentlyAndWithoutCallingHooks) {
    expect_in_new_process(
        [] {
            BusyNodes nodes{GetParam()};
            const int ended_before = nodes.ended;
            const pid_t child = fork_child([&] {
                nodes.stall.end_and_wait();
                nodes.group.reset();
                nodes.topics.reset();
                nodes.client.reset();
                nodes.server.reset();
                nodes.runtime.reset();
                return nodes.ended - ended_before;
            });
            demand(end_of(child) == 0, "the child ends, and no shard with it");
            nodes.resume();
        },
        "^$");
}

TEST_P(ForkedNodes, AChildsCallsFailAndNameTheRemedy) {
    expect_in_new_process(
        [] {
            BusyNodes nodes{GetParam()};
            const TellRoute route = nodes.client->route(nodes.server->address());
            const auto teller = teller_for(route);
            const pid_t child = fork_child([&] {
                const Tell hello{.target_path = "/user/echo"};
                demand(route.tell(hello) == TellResult::NoRoute, "a route refuses");
                demand(teller->tell(hello) == TellResult::NoRoute, "a Teller refuses");
                demand(nodes.group->tell(0, "key", hello) == TellResult::NoRoute, "a shard group refuses");
                demand(!nodes.topics->publish("news", hello), "a publication fails");
                const ActorAddress echo = nodes.server->actor("/user/echo");
                demand(nodes.client->tell(echo, text("x")) == TellResult::NoRoute, "a tell has no route");
                // Not with use_future, which would start threads: ThreadSanitizer forbids them in this child.
                boost::asio::io_context own;
                bool has_failed = false;
                const auto note = [&has_failed](const result<Answer>& reply) { has_failed = !reply; };
                nodes.client->async_ask(echo, text("x"), std::chrono::seconds{1},
                                        boost::asio::bind_executor(own, note));
                own.run();
                demand(has_failed, "an ask fails");
                demand(nodes.runtime->worker(0).error() == Errc::not_supported, "there is no worker");
                const auto another = start_node(*nodes.runtime, "echo", "127.0.0.1:0");
                demand(!another && another.error() == Errc::not_supported, "no node starts");
                return 0;
            });
            demand(end_of(child) == 0, "the child ends");
            nodes.resume();
        },
        "^muster: the Runtime was created before fork[^\n]*call daemon[^\n]*\n$");
}

TEST_P(ForkedNodes, AChildMayStartANodeOfItsOwn) {
    expect_in_new_process([] {
        BusyNodes nodes{GetParam()};
        const pid_t child = fork_child([] {
            const auto runtime = silent_runtime(GetParam());
            Node node = start_echo_node(*runtime);
            run_until_up(*runtime, node);
            return 0;
        });
        demand(end_of(child) == 0, "the child's node comes up");
        nodes.resume();
    });
}

TEST_P(ForkedNodes, AChildThatReturnsFromItsHandlerNeitherRepliesNorGoesOn) {
    expect_in_new_process(
        [] {
            const auto runtime = silent_runtime(GetParam());
            Node server = start_echo_node(*runtime);
            Node client = start_echo_node(*runtime, 0, port_of(server));
            int child_end = 0;
            const auto forks = [&](const Delivery& request) {
                const rlimit no_core{};
                ::setrlimit(RLIMIT_CORE, &no_core);
                const pid_t child = ::fork();
                if (child != 0) child_end = end_of(child);
                request.reply(text(child == 0 ? "child" : "parent"));
            };
            const Registration handler = server.receive("/user/fork", forks).value();
            std::string replier;
            client.async_ask(server.actor("/user/fork"), text("x"), std::chrono::seconds{40},
                             [&](const result<Answer>& reply) {
                                 if (reply) replier = reply->payload.text();
                                 runtime->stop();
                             });
            runtime->run();
            demand(child_end == -SIGABRT, "the child aborts");
            demand(replier == "parent", "the parent's reply arrives");
        },
        "call daemon");
}

TEST_P(ForkedNodes, AHelperDoesNotKeepThePortOfItsKilledParent) {
    expect_in_new_process([] {
        const SharedNumber port;
        const SharedNumber helper;
        const pid_t parent = fork_child([&] {
            const auto runtime = silent_runtime(GetParam());
            Node node = start_echo_node(*runtime);
            port.set(port_of(node));
            // From a timer, so that the accept has reached the kernel.
            runtime->schedule(runtime->monotonic_now() + std::chrono::milliseconds{20}, [&] {
                fork_child([&] {
                    helper.set(::getpid());
                    return sleep_until_killed();
                });
            });
            runtime->run();
            return 0;
        });
        demand(helper.await() != 0, "the helper starts");
        kill_and_reap(parent);
        const auto runtime = silent_runtime(GetParam());
        const auto successor = start_node(*runtime, "echo", "127.0.0.1:" + std::to_string(port.await()));
        kill_and_reap(helper.await());
        demand(successor.has_value(), "the successor gets the port");
    });
}

TEST_P(ForkedNodes, ARestartRightAfterAKillGetsThePort) {
    expect_in_new_process([] {
        int port = 0;
        for (int round = 0; round < 10; ++round) {
            const SharedNumber listening;
            const pid_t process = fork_child([&] {
                const auto runtime = silent_runtime(GetParam());
                const auto node = start_node(*runtime, "echo", "127.0.0.1:" + std::to_string(port));
                if (!node) listening.set(-1);
                runtime->schedule(runtime->monotonic_now() + std::chrono::milliseconds{20},
                                  [&] { listening.set(port_of(*node)); });
                if (node) runtime->run();
                return 0;
            });
            port = listening.await();
            kill_and_reap(process);
            demand(port > 0, "each start listens");
        }
    });
}

INSTANTIATE_TEST_SUITE_P(Backends, ForkedNodes, ::testing::Values(Backend::Auto, Backend::Epoll));

TEST(ForkedLease, FailsInTheChildAndStaysTheParents) {
    expect_in_new_process([] {
        const TemporaryDirectory directory;
        auto lease = std::make_unique<FileLease>(directory.file("lease"), "me");
        HeldThreads thread;
        lease->acquire([&](const LeaseAnswer&) { thread.hold(); });
        demand(thread.await(1), "the lease answers");
        const pid_t child = fork_child([&] {
            bool is_refused = false;
            lease->release(
                [&](const LeaseAnswer& answer) { is_refused = answer.error == Errc::not_supported; });
            lease.reset();
            return is_refused ? 0 : 1;
        });
        demand(end_of(child) == 0, "the child's release fails at once");
        thread.release();
        demand(ask(*lease, &Lease::check).outcome == LeaseOutcome::Held, "the parent holds the lease");
    });
}

} // namespace
} // namespace muster::test

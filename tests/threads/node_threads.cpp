// SPDX-License-Identifier: Apache-2.0
/// A node's handle on threads that are not the Runtime's.
#include "transport/node_interface.hpp"
#include <algorithm>
#include <array>
#include <boost/asio/thread_pool.hpp>
#include <boost/asio/use_future.hpp>
#include <future>
#include <gtest/gtest.h>
#include <latch>
#include <memory>
#include <muster/net/asio_runtime.hpp>
#include <muster/node/remote_adapter.hpp>
#include <muster/sharding/shard_group.hpp>
#include <muster/transport/inprocess.hpp>
#include <thread>

namespace muster {
namespace {

std::unique_ptr<net::Runtime> quiet_runtime() {
    net::RuntimeOptions options;
    options.log_sink = std::make_shared<MemoryLogSink>(1000);
    return net::make_asio_runtime(std::move(options)).value();
}

/// The in-process transport, on which a tell with the manifest "large" takes as long as the test wants.
class SlowTransport final : public ClusterTransport {
public:
    explicit SlowTransport(std::unique_ptr<ClusterTransport> below) : below_(std::move(below)) {}

    UniqueAddress self() const override { return below_->self(); }
    void start(TransportHandler& handler, std::shared_ptr<RemoteMessageSink> sink) override {
        below_->start(handler, std::move(sink));
    }
    void send(const Destination& to, const ClusterMessage& message) noexcept override {
        below_->send(to, message);
    }
    TellResult tell(const Address& to, const Tell& tell) override {
        if (tell.manifest == "large") {
            begun.count_down();
            may_end.wait();
        }
        return below_->tell(to, tell);
    }
    TellRoute route(const Address& to) override { return below_->route(to); }
    WaitTicket tell_when_room(const Address& to, const Tell& tell, WaitTicket::Done done,
                              WaitKind kind) override {
        return below_->tell_when_room(to, tell, std::move(done), kind);
    }
    void quarantine(const UniqueAddress& node, bool harmless) override { below_->quarantine(node, harmless); }
    void renew_incarnation(Uid uid) override { below_->renew_incarnation(uid); }
    void shutdown(Instant deadline, UniqueFunction<void()> done) override {
        below_->shutdown(deadline, std::move(done));
    }

    std::latch begun{1}, may_end{1};

private:
    detail::TransportMedium medium() const noexcept override { return detail::TransportMedium::Memory; }

    const std::unique_ptr<ClusterTransport> below_;
};

TEST(NodeThreads, ALargeTellHoldsUpNoOtherThread) {
    const auto runtime = quiet_runtime();
    const UniqueAddress self{Address::remote("akka", "threads", "node", 1), Uid{1}};
    const auto transport = std::make_shared<SlowTransport>(
        InProcessClusterTransport::create(InProcessRegistry::create(), *runtime, self).value());
    const auto node = spawn_daemon(*runtime, transport, DaemonConfig{}).value();
    runtime->start_thread();
    const auto tell = [&](std::string_view manifest) {
        return node.tell(self.address(), {.target_path = "/user/a", .manifest = manifest});
    };
    auto large = std::async(std::launch::async, [&] { return tell("large"); });
    transport->begun.wait();
    auto small = std::async(std::launch::async, [&] { return tell("small"); });
    EXPECT_EQ(small.wait_for(std::chrono::seconds{60}), std::future_status::ready);
    transport->may_end.count_down();
    EXPECT_EQ(small.get(), TellResult::Queued);
    EXPECT_EQ(large.get(), TellResult::Queued);
}

TEST(NodeThreads, AShardGroupMayComeAndGoOnAnyThread) {
    const auto runtime = quiet_runtime();
    auto node = start_node(*runtime, "threads", "127.0.0.1:0").value();
    runtime->start_thread();
    ASSERT_TRUE(node.async_up(boost::asio::use_future).get());
    for (int round = 0; round < 100; ++round) {
        std::array<bool, 16> here{};
        const auto begin = [&](const ShardStart& start) { here[start.shard] = true; };
        const auto end = [&](std::size_t shard) {
            here[shard] = false;
            return std::string{};
        };
        {
            const auto shards =
                ShardGroup::start(node, {.name = "test", .count = here.size()}, {.begin = begin, .end = end})
                    .value();
            while (round % 2 == 0 && !shards.runs(0)) std::this_thread::yield();
        }
        EXPECT_EQ(std::ranges::count(here, true), 0) << "round " << round;
    }
}

/// Two nodes on their own threads. The server's queues are so small that its replies wait.
class MailboxThreads : public testing::Test {
protected:
    static ClusterRemoteAdapter start(net::Runtime& runtime) {
        RemoteAdapterConfig config;
        config.transport.cluster_name = "threads";
        config.transport.listen_host = "127.0.0.1";
        config.transport.listen_port = 0;
        config.transport.association_bytes_max = 256 * 1024;
        auto node = ClusterRemoteAdapter::start(runtime, std::move(config)).value();
        runtime.start_thread();
        return node;
    }
    ~MailboxThreads() override {
        handler.end();
        pool.join();
    }
    void ask_all(Dispatcher::Handler serve) {
        // About eight asks fill it. A tells_max of 8 would also pause the client, whose later asks would
        // fail.
        const MailboxOptions mailbox{.executor = pool.get_executor(), .bytes_max = 2048};
        handler = server.receive("/user/a", std::move(serve), mailbox).value();
        for (int i = 0; i < 500; ++i)
            answers.push_back(client.async_ask(server.actor("/user/a"), text(std::to_string(i)),
                                               std::chrono::seconds{60}, boost::asio::use_future));
    }

    const std::string body = std::string(32 * 1024, 'x');
    int handled = 0; ///< not atomic: the mailbox orders the calls
    boost::asio::thread_pool pool{4};
    std::unique_ptr<net::Runtime> client_runtime = quiet_runtime(), server_runtime = quiet_runtime();
    ClusterRemoteAdapter client = start(*client_runtime), server = start(*server_runtime);
    Registration handler;
    std::vector<std::future<result<Answer>>> answers;
};

TEST_F(MailboxThreads, APoolRunsOneCallAtATimeInOrder) {
    ask_all([this](const Delivery& delivery) {
        EXPECT_TRUE(pool.get_executor().running_in_this_thread());
        EXPECT_EQ(delivery.text(), std::to_string(handled));
        delivery.reply(text(body));
        std::this_thread::yield();
        ++handled;
    });
    for (auto& answer : answers) ASSERT_TRUE(answer.get());
}

TEST_F(MailboxThreads, EveryAskEndsWhenTheRegistrationEndsUnderLoad) {
    ask_all([this](const Delivery& delivery) { delivery.reply(text(body)); });
    answers[50].wait();
    handler.end();
    for (auto& future : answers) {
        const auto answer = future.get();
        ASSERT_TRUE(answer || answer.error() == Errc::not_found) << answer.error().message();
    }
}

TEST_F(MailboxThreads, AHandlerMayReplyWhileItsRuntimeIsDestroyed) {
    ask_all([this](const Delivery& delivery) {
        delivery.async_reply(text(body), std::chrono::seconds{60}, [](const result<void>&) {});
        if (++handled < 50) return;
        while (delivery.reply(text("again")) != TellResult::NoRoute) std::this_thread::yield();
    });
    EXPECT_TRUE(answers[49].get());
    server_runtime.reset();
    pool.join(); // returns only once every async_reply has completed
    EXPECT_GE(handled, 50);
}

} // namespace
} // namespace muster

// SPDX-License-Identifier: Apache-2.0
/// Futures and Responders on real threads.
#include <boost/asio/use_future.hpp>
#include <gmock/gmock.h>
#include <muster/node/remote_adapter.hpp>
#include <muster/node/typed.hpp>
#include <muster/runtime.hpp>
#include <thread>

namespace muster::test {
namespace {

using namespace std::chrono_literals;

class NodeThreads : public testing::Test {
protected:
    void SetUp() override {
        net::RuntimeOptions options;
        options.log_sink = log;
        runtime = make_runtime(Backend::Epoll, std::move(options)).value();
        RemoteAdapterConfig config;
        config.transport.cluster_name = "test";
        config.transport.listen_host = "127.0.0.1";
        config.transport.listen_port = 0;
        config.daemon.workers = 1;
        adapter.emplace(ClusterRemoteAdapter::start(*runtime, std::move(config)).value());
        runtime->start_thread();
        to = adapter->actor("/user/late");
    }
    ClusterDaemonHandle& node() { return adapter->daemon(); }
    static void run_on(net::Runtime& loop, const std::function<void()>& action) {
        boost::asio::post(loop.executor(), boost::asio::use_future(action)).get();
    }
    std::vector<std::string> warnings() const {
        std::vector<std::string> lines;
        for (const LogRecord& record : log->records())
            if (record.code == "node.future.on_loop") lines.push_back(record.to_line());
        return lines;
    }

    std::shared_ptr<MemoryLogSink> log = std::make_shared<MemoryLogSink>();
    std::unique_ptr<net::Runtime> runtime;
    std::optional<ClusterRemoteAdapter> adapter;
    ActorAddress to;
};

TEST_F(NodeThreads, AFutureOnALoopIsLoggedOnceBeforeItCanBlock) {
    EXPECT_EQ(node().async_ask(to, {}, 1h, boost::asio::use_future).get().error(), Errc::not_found);
    run_on(*runtime, [&] { node().async_ask(to, {}, 1h, [](const result<Answer>&) {}); });
    EXPECT_THAT(warnings(), testing::IsEmpty());

    run_on(*runtime, [&] {
        const auto future = node().async_ask(to, {}, 1h, boost::asio::use_future);
        EXPECT_THAT(warnings(), testing::ElementsAre(testing::HasSubstr("the node's loop")));
        const auto another = node().async_tell(to, {}, boost::asio::use_future);
    });
    EXPECT_EQ(warnings().size(), 1U);

    const auto codec = std::make_shared<wire::Codec>();
    codec->add<int>("number").value();
    run_on(*node().workers().front(), [&] {
        const auto future = TypedNode{node(), codec}.async_ask<int>(to, 1, 1h, boost::asio::use_future);
    });
    EXPECT_THAT(warnings(), testing::ElementsAre(testing::_, testing::HasSubstr("worker 0")));
}

TEST_F(NodeThreads, OneOfTwoThreadsGetsToUseAResponder) {
    std::promise<Responder>* taken = nullptr;
    auto handler = node().receive(
        "/user/late", [&](const Delivery& request) { taken->set_value(request.responder()); }, on_worker());
    std::array<std::promise<Responder>, 100> rounds;
    for (auto& round : rounds) {
        taken = &round;
        auto future = round.get_future();
        auto answer = node().async_ask(to, {}, 1h, boost::asio::use_future);
        Responder responder = future.get();
        std::thread rival{[&] { responder.fail(application_error(1, "first")); }};
        const bool has_won = responder.reply(text("first")) == TellResult::Queued;
        rival.join();
        EXPECT_EQ(answer.get().has_value(), has_won);
    }
    handler.value().end_and_wait();
    EXPECT_EQ(runtime->metrics().value("node.asks.answers.unexpected"), 0);
}

} // namespace
} // namespace muster::test

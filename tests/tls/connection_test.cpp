// SPDX-License-Identifier: Apache-2.0
// The decorator over every Runtime.
#include "../support/not_run.hpp"
#include "tls/connection.hpp"

#include "pki.hpp"
#include "uring/make_runtime.hpp"
#include <boost/asio/experimental/awaitable_operators.hpp>
#include <boost/asio/post.hpp>
#include <functional>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <muster/net/asio_runtime.hpp>
#include <muster/net/task_group.hpp>
#include <muster/sim/runtime.hpp>
#include <muster/tls/renewal.hpp>

namespace muster::test {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;
using Shared = std::shared_ptr<const tls::Credentials>;

enum class Kind : std::uint8_t { Sim, Epoll, Uring };

struct Stage {
    std::unique_ptr<sim::Network> network;
    std::unique_ptr<net::Runtime> runtime;
};

Stage make(Kind kind) {
    Stage stage;
    if (kind == Kind::Sim) {
        stage.network = std::make_unique<sim::Network>();
        stage.runtime = stage.network->make_runtime(stage.network->add_host("host"), {});
    } else if (kind == Kind::Epoll) {
        stage.runtime = net::make_asio_runtime().value();
    } else {
        stage.runtime = uring::make_runtime().value();
    }
    return stage;
}

std::vector<Kind> kinds() {
    std::vector<Kind> all{Kind::Sim, Kind::Epoll};
    if (const auto made = uring::make_runtime())
        all.push_back(Kind::Uring);
    else
        muster::test::NotRun::uring().report_for("TLS on io_uring", made.error().message());
    return all;
}

/// One end, with a coroutine that collects what it hears.
struct End {
    std::shared_ptr<tls::Connection> connection;
    std::string heard;
    std::optional<Error> end;
    std::optional<Error> send_error;
    std::size_t sent = 0;
};

class CountedSends final : public net::Connection {
public:
    CountedSends(std::unique_ptr<net::Connection> inner, std::size_t& sends)
        : inner_(std::move(inner)), sends_(sends) {}
    net::Task<result<Slice>> receive() override { return inner_->receive(); }
    bool try_receive(Slice& out) override { return inner_->try_receive(out); }
    net::Task<result<void>> send(std::span<const Slice> parts) override {
        ++sends_;
        return inner_->send(parts);
    }
    void close(net::Close how) override { inner_->close(how); }
    const net::Endpoint& local() const noexcept override { return inner_->local(); }
    const net::Endpoint& remote() const noexcept override { return inner_->remote(); }

private:
    std::unique_ptr<net::Connection> inner_;
    std::size_t& sends_;
};

class Secured : public testing::TestWithParam<Kind> {
protected:
    ~Secured() override {
        for (End* end : {&client_, &server_})
            if (end->connection) end->connection->close(net::Close::Abort);
        tasks_.cancel();
        run_until([this] { return tasks_.empty(); });
    }

    bool run_until(const std::function<bool()>& condition, std::chrono::milliseconds limit = 20s) {
        const Instant deadline = runtime_.monotonic_now() + limit;
        while (!condition()) {
            if (runtime_.monotonic_now() >= deadline) return false;
            runtime_.run_until(runtime_.monotonic_now() + 1ms);
        }
        return true;
    }
    tls::ConnectionSettings settings(Shared credentials) {
        return {.credentials = std::move(credentials), .receive_buffers = buffers_, .turns = turns_};
    }
    void connect(const tls::ConnectionSettings& client, const tls::ConnectionSettings& server) {
        listener_ = runtime_.listen(net::Endpoint::loopback_v4(0), {}).value();
        tasks_.spawn(accept(server));
        tasks_.spawn(dial(client));
        ASSERT_TRUE(run_until([this] { return client_.connection && server_.connection; }));
    }
    void connect(const Shared& credentials) {
        connect(settings(credentials), settings(credentials));
        ASSERT_TRUE(run_until([this] { return server_.connection->session() != nullptr; }));
    }
    net::Task<void> accept(tls::ConnectionSettings settings) {
        auto accepted = co_await listener_->accept();
        server_.connection = std::make_shared<tls::Connection>(
            runtime_, std::move(accepted.value()), net::ConnectionRole::Accepted, std::move(settings));
        tasks_.spawn(listen_to(server_));
    }
    net::Task<void> dial(tls::ConnectionSettings settings) {
        const net::ConnectOptions options{};
        auto connected = co_await runtime_.connect(listener_->local(), options);
        std::unique_ptr<net::Connection> inner = std::move(connected.value());
        if (client_sends_) inner = std::make_unique<CountedSends>(std::move(inner), *client_sends_);
        auto connection = std::make_shared<tls::Connection>(
            runtime_, std::move(inner), net::ConnectionRole::Dialled, std::move(settings));
        auto shaken = co_await connection->shake_hands();
        client_.connection = connection;
        if (shaken) {
            tasks_.spawn(listen_to(client_));
        } else {
            client_.end = shaken.error();
            connection->close(net::Close::Abort);
        }
    }
    net::Task<void> listen_to(End& end) {
        const std::shared_ptr<tls::Connection> keep = end.connection;
        for (;;) {
            Slice more;
            while (keep->try_receive(more)) end.heard += more.text();
            auto received = co_await keep->receive();
            if (!received) {
                end.end = received.error();
                co_return;
            }
            end.heard += received->text();
        }
    }
    net::Task<void> say(End& end, std::vector<std::string> words) {
        const std::shared_ptr<tls::Connection> keep = end.connection;
        std::vector<Slice> parts;
        for (const std::string& word : words) parts.push_back(Slice::copy_of(word));
        auto sent = co_await keep->send(parts);
        if (sent)
            ++end.sent;
        else
            end.send_error = sent.error();
    }

    /// A peer without TLS that connects and says a frame.
    net::Task<void> speak_plainly(std::string& heard, bool& over) {
        const net::ConnectOptions options{};
        auto connected = co_await runtime_.connect(listener_->local(), options);
        const std::vector<Slice> parts{Slice::copy_of(std::string_view{"\0\0\0\1x", 5})};
        auto sent = co_await (*connected)->send(parts);
        EXPECT_TRUE(sent);
        while (heard != "hi") {
            auto received = co_await (*connected)->receive();
            if (!received) break;
            heard += received->text();
        }
        over = true;
    }
    /// One that is connected to.
    net::Task<void> answer_plainly() {
        auto accepted = co_await listener_->accept();
        const std::vector<Slice> parts{Slice::copy_of(std::string_view{"\0\0\0\1x", 5})};
        auto sent = co_await (*accepted)->send(parts);
        EXPECT_TRUE(sent);
        for (;;) {
            auto received = co_await (*accepted)->receive();
            if (!received) co_return;
        }
    }

    Folder folder_;
    Authority authority_{folder_};
    Shared certificates_ = authority_.credentials("node");
    Stage stage_ = make(GetParam());
    net::Runtime& runtime_ = *stage_.runtime;
    std::shared_ptr<ChunkPool> buffers_ = ChunkPool::create(256 * 1024, 4);
    std::shared_ptr<net::TurnQueue> turns_ = std::make_shared<net::TurnQueue>(runtime_);
    std::unique_ptr<net::Listener> listener_;
    std::optional<std::size_t> client_sends_; ///< counted if it has a value at connect()
    End client_;
    End server_;
    net::TaskGroup tasks_{runtime_};
};
INSTANTIATE_TEST_SUITE_P(On, Secured, testing::ValuesIn(kinds()), [](const auto& kind) {
    return kind.param == Kind::Sim ? "Sim" : kind.param == Kind::Epoll ? "Epoll" : "Uring";
});

} // namespace

TEST_P(Secured, CarriesMuchInBothDirectionsAtOnce) {
    connect(certificates_);
    std::string many;
    for (int i = 0; many.size() < 3'000'000; ++i) many += std::to_string(i) + ",";
    tasks_.spawn(say(client_, {"a", many, "", "z"}));
    tasks_.spawn(say(server_, {many}));
    ASSERT_TRUE(run_until(
        [&] { return server_.heard.size() >= many.size() + 2 && client_.heard.size() >= many.size(); }));
    EXPECT_TRUE(server_.heard == "a" + many + "z");
    EXPECT_TRUE(client_.heard == many);
    EXPECT_EQ(client_.connection->session()->binding(), server_.connection->session()->binding());
}

TEST_P(Secured, WritesASegmentAtOnceAndKeepsNoChunkAfterwards) {
    client_sends_ = 0;
    connect(certificates_);
    const std::size_t before = *client_sends_;
    const std::string segment(std::size_t{512} << 10, 's');
    tasks_.spawn(say(client_, {"head", segment, "tail"}));
    ASSERT_TRUE(run_until([&] { return client_.sent == 1 && server_.heard.ends_with("tail"); }));
    EXPECT_TRUE(server_.heard == "head" + segment + "tail");
    EXPECT_EQ(*client_sends_ - before, 1U);
    EXPECT_TRUE(run_until([this] { return runtime_.chunks()->in_use() == 0; }));
}

TEST_P(Secured, SaysCloseNotifyBehindWhatIsBeingSent) {
    connect(certificates_);
    const std::string many(2'000'000, 'x');
    tasks_.spawn(say(client_, {many}));
    run_until([this] { return !server_.heard.empty(); });
    client_.connection->close(net::Close::Graceful);
    ASSERT_TRUE(run_until([this] { return server_.end.has_value(); }));
    EXPECT_EQ(server_.end->code, Errc::end_of_stream);
    EXPECT_EQ(server_.end->subject, "TLS") << "the stream ended below TLS";
    EXPECT_EQ(server_.heard.size(), many.size());
    tasks_.spawn(say(client_, {"more"}));
    ASSERT_TRUE(run_until([this] { return client_.send_error.has_value(); }));
    EXPECT_EQ(client_.send_error->code, Errc::closed);
}

TEST_P(Secured, IdleConnectionMayCloseInOrder) {
    connect(certificates_);
    server_.connection->close(net::Close::Graceful);
    ASSERT_TRUE(run_until([this] { return client_.end.has_value(); }));
    EXPECT_EQ(client_.end->subject, "TLS");
    EXPECT_EQ(client_.end->code, Errc::end_of_stream);
}

TEST_P(Secured, AbortedConnectionIsReset) {
    connect(certificates_);
    client_.connection->close(net::Close::Abort);
    ASSERT_TRUE(run_until([this] { return server_.end.has_value(); }));
    EXPECT_EQ(server_.end->code, Errc::reset);
}

TEST_P(Secured, RefusedPeerHearsNoReasonAndTheOwnSideKnowsIt) {
    const Authority other{folder_, "foreign"};
    connect(settings(other.credentials("stranger")), settings(certificates_));
    ASSERT_TRUE(run_until([this] { return client_.end && server_.end; }));
    EXPECT_THAT(client_.end->message(), HasSubstr("certificate is refused"));
    EXPECT_EQ(server_.connection->session(), nullptr);
    EXPECT_EQ(server_.heard, "");
}

TEST_P(Secured, TakesPlainBytesOnlyWhereTheSettingSaysSo) {
    for (const bool takes_plain : {true, false}) {
        listener_ = runtime_.listen(net::Endpoint::loopback_v4(0), {}).value();
        tls::ConnectionSettings server = settings(certificates_);
        server.takes_plain = takes_plain;
        server_ = {};
        tasks_.spawn(accept(server));
        std::string heard;
        bool ended = false;
        tasks_.spawn(speak_plainly(heard, ended));
        if (takes_plain) {
            ASSERT_TRUE(run_until([this] { return server_.heard.size() == 5; }));
            tasks_.spawn(say(server_, {"hi"}));
            ASSERT_TRUE(run_until([&] { return ended; }));
            EXPECT_EQ(heard, "hi");
        } else {
            ASSERT_TRUE(run_until([&] { return server_.end && ended; }));
            EXPECT_THAT(server_.end->message(), HasSubstr("this node requires"));
            EXPECT_EQ(heard, (std::string{"\x15\x03\x03\0\2\2\x46", 7}));
        }
        server_.connection->close(net::Close::Abort);
        ASSERT_TRUE(run_until([this] { return tasks_.empty(); }));
    }
}

TEST_P(Secured, DialledPeerWithoutTlsIsNamed) {
    listener_ = runtime_.listen(net::Endpoint::loopback_v4(0), {}).value();
    tasks_.spawn(answer_plainly());
    tasks_.spawn(dial(settings(certificates_)));
    ASSERT_TRUE(run_until([this] { return client_.end.has_value(); }));
    EXPECT_THAT(client_.end->message(), HasSubstr("its tls setting is off"));
    client_.connection.reset();
}

TEST_P(Secured, OwnerMayGoWhileItReceivesAndSends) {
    connect(certificates_);
    tasks_.spawn(say(client_, {std::string(50'000'000, 'x')})); // more than anybody takes at once
    run_until([this] { return !server_.heard.empty(); });
    client_.connection.reset();
    server_.connection.reset();
    tasks_.cancel();
    EXPECT_TRUE(run_until([this] { return tasks_.empty(); }));
}

TEST_P(Secured, GivesUpItsTurnWhenItIsClosed) {
    sim::Network still; // whose turns never come
    const auto runtime = still.make_runtime(still.add_host("host"), {});
    const auto turns = std::make_shared<net::TurnQueue>(*runtime);
    tls::ConnectionSettings server = settings(certificates_);
    server.turns = turns;
    listener_ = runtime_.listen(net::Endpoint::loopback_v4(0), {}).value();
    tasks_.spawn(accept(server));
    tasks_.spawn(dial(settings(certificates_)));
    ASSERT_TRUE(run_until([&] { return turns->waiting() == 1; }));
    server_.connection->close(net::Close::Abort);
    EXPECT_TRUE(run_until([&] { return turns->waiting() == 0; }, 1s));
    server_.connection.reset();
    tasks_.cancel();
    EXPECT_TRUE(run_until([this] { return tasks_.empty(); }));
}

TEST_P(Secured, AHandshakeThatBeganWithOldCredentialsMeetsTheRenewedOnes) {
    const Shared own = tls::Credentials::of_secrets("old " + secret_of('1')).value();
    const auto keyring = tls::Keyring::make(runtime_, own, nullptr, {[] {}, nullptr});
    tls::ConnectionSettings server = settings(keyring->credentials());
    server.keyring = keyring;
    ASSERT_TRUE(tls::renew(own, tls::Credentials::of_secrets("new " + secret_of('2')).value(), today));
    connect(settings(own), server);
    ASSERT_TRUE(run_until([this] { return server_.end.has_value(); }));
    EXPECT_THAT(server_.end->message(), HasSubstr("secret old was removed"));
}

TEST_P(Secured, AReceiveThatLosesARaceTakesNoBytes) {
    using namespace boost::asio::experimental::awaitable_operators;
    const std::string words(300'000, 'x');
    const auto race = [&]() -> net::Task<void> {
        auto accepted = co_await listener_->accept();
        server_.connection = std::make_shared<tls::Connection>(
            runtime_, std::move(accepted.value()), net::ConnectionRole::Accepted, settings(certificates_));
        while (server_.heard.size() < words.size()) {
            const auto received = co_await server_.connection->receive();
            if (!received) co_return;
            server_.heard += received->text();
            auto raced = boost::asio::post(boost::asio::use_awaitable) || server_.connection->receive();
            const auto first = co_await std::move(raced);
            EXPECT_EQ(first.index(), 0U);
        }
    };
    listener_ = runtime_.listen(net::Endpoint::loopback_v4(0), {}).value();
    tasks_.spawn(race());
    tasks_.spawn(dial(settings(certificates_)));
    EXPECT_TRUE(run_until([this] { return client_.connection != nullptr; }));
    tasks_.spawn(say(client_, {words}));
    EXPECT_TRUE(run_until([&] { return server_.heard == words; }));
    tasks_.cancel();
    run_until([this] { return tasks_.empty(); });
}

} // namespace muster::test

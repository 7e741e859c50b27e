// SPDX-License-Identifier: Apache-2.0
#include "http_client.hpp"

#include <charconv>
#include <fmt/format.h>
#include <muster/net/task_group.hpp>

namespace muster::test {

struct HttpClient::State {
    explicit State(sim::Runtime& r) : runtime(r), tasks(r), more(r) {}
    sim::Runtime& runtime;
    net::TaskGroup tasks;
    net::Notifier more;
    std::unique_ptr<net::Connection> connection;
    std::string unsent;
    std::string received;
    bool closed = false;
    Reads reads = Reads::Everything;

    static net::Task<void> write(std::shared_ptr<State> state) {
        for (;;) {
            while (!state->unsent.empty()) {
                const std::string text = std::exchange(state->unsent, {});
                const std::vector<Slice> parts{Slice{std::as_bytes(std::span{text})}};
                auto sent = co_await state->connection->send(parts);
                if (!sent) co_return;
            }
            auto woken = co_await state->more.wait();
            if (!woken) co_return;
        }
    }
};

HttpClient::HttpClient(World& world, sim::HostId host, net::Endpoint to, std::string text, Reads reads)
    : runtime_(world.network.make_runtime(host)) {
    state_ = std::make_shared<State>(*runtime_);
    state_->unsent = std::move(text);
    state_->reads = reads;
    state_->tasks.spawn(run(state_, to));
}

HttpClient::~HttpClient() {
    state_->connection.reset(); // belongs to the Runtime
    runtime_.reset();           // with its coroutines
    state_.reset();
}

net::Task<void> HttpClient::run(std::shared_ptr<State> state, net::Endpoint to) {
    net::ConnectOptions options;
    auto connection = co_await state->runtime.connect(to, std::move(options));
    if (!connection) {
        state->closed = true;
        co_return;
    }
    state->connection = std::move(*connection);
    state->tasks.spawn(State::write(state));
    while (state->reads == Reads::Everything) {
        auto bytes = co_await state->connection->receive();
        if (!bytes) {
            state->closed = true;
            co_return;
        }
        state->received += bytes->text();
    }
}

void HttpClient::send(std::string text) {
    state_->unsent += text;
    state_->more.notify();
}
const std::string& HttpClient::received() const noexcept { return state_->received; }
bool HttpClient::closed() const noexcept { return state_->closed; }

int HttpClient::status() const {
    constexpr std::string_view front = "HTTP/1.1 ";
    int status = 0;
    const std::string& text = received();
    if (text.starts_with(front))
        std::from_chars(text.data() + front.size(), text.data() + text.size(), status);
    return status;
}

std::string HttpClient::body() const {
    const auto end = received().find("\r\n\r\n");
    return end == std::string::npos ? std::string{} : received().substr(end + 4);
}

std::string get(std::string_view path, std::string_view token, std::string_view method,
                std::string_view form) {
    std::string text =
        fmt::format("{} {} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n", method, path);
    if (!token.empty()) text += fmt::format("Authorization: Bearer {}\r\n", token);
    if (!form.empty())
        text += fmt::format("Content-Type: application/x-www-form-urlencoded\r\nContent-Length: {}\r\n",
                            form.size());
    return text + "\r\n" + std::string{form};
}

management::ManagementOptions ManagedWorld::with_writes() {
    management::ManagementOptions options;
    options.access.tokens.write = {std::string{write_token}};
    options.access.writes = true;
    return options;
}

ManagedWorld::ManagedWorld(std::size_t count, management::ManagementOptions options, std::size_t workers,
                           std::size_t io_loops) {
    for (std::size_t i = 0; i < count; ++i) add_host();
    for (std::size_t i = 0; i < count; ++i) {
        RemoteAdapterConfig settings = config(i);
        settings.daemon.workers = workers;
        settings.transport.io_loops = io_loops;
        start(i, std::move(settings));
    }
    MUSTER_ENSURE(run_until([&] { return agree(all()); }), "a cluster at rest");
    auto& node = *nodes.front();
    server.emplace(
        management::ManagementServer::start(*node.runtime, node.daemon(), std::move(options)).value());
}

ManagedWorld::~ManagedWorld() { server.reset(); }

std::string ManagedWorld::exchange(const std::string& text) {
    HttpClient client(*this, hosts.front(), at(), text);
    EXPECT_TRUE(run_until([&] { return client.closed(); }, 30s)) << text;
    return client.received();
}

std::pair<int, std::string> ManagedWorld::ask(const std::string& text) {
    HttpClient client(*this, hosts.front(), at(), text);
    EXPECT_TRUE(run_until([&] { return client.closed(); }, 30s)) << text;
    return {client.status(), client.body()};
}

} // namespace muster::test

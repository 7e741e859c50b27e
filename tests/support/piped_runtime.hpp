// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Runs the tests of sockets on pipes.
#include "net/pipe.hpp"
#include <memory>
#include <muster/net/runtime.hpp>
#include <string>
#include <utility>

namespace muster::test {

/// Another Runtime, except that its listeners and connections are in memory. It has no I/O loops.
class PipedRuntime final : public net::Runtime {
public:
    explicit PipedRuntime(std::unique_ptr<net::Runtime> inner) noexcept : inner_(std::move(inner)) {}

    result<std::unique_ptr<net::Listener>> listen(net::Endpoint at, net::ListenOptions /*options*/) override {
        if (at.family == net::Endpoint::Family::Unix) return Error{Errc::not_supported, "unix", {}, {}};
        if (at.port == 0) at.port = ++last_port_;
        auto listener = pipes_->listen(*inner_, address_of(at));
        if (!listener) return Error{listener.error().code, at.to_string(), {}, {}};
        return listener;
    }
    net::Task<result<std::unique_ptr<net::Connection>>> connect(net::Endpoint to,
                                                                net::ConnectOptions /*options*/) override {
        auto connection = pipes_->connect(*inner_, address_of(to));
        if (!connection) co_return Error{connection.error().code, to.to_string(), {}, {}};
        co_return connection;
    }

    using Runtime::resolve;
    net::Task<result<std::vector<net::Endpoint>>> resolve(std::string host, std::uint16_t port,
                                                          Instant deadline, net::NamedBy by) override {
        return inner_->resolve(std::move(host), port, deadline, by);
    }
    std::string_view backend() const noexcept override { return inner_->backend(); }
    boost::asio::any_io_executor executor() noexcept override { return inner_->executor(); }
    Instant monotonic_now() const noexcept override { return inner_->monotonic_now(); }
    WallTime wall_now() const noexcept override { return inner_->wall_now(); }
    net::TimerId schedule(Instant when, UniqueFunction<void()> action) override {
        return inner_->schedule(when, std::move(action));
    }
    bool cancel(net::TimerId id) noexcept override { return inner_->cancel(id); }
    void fill_entropy(std::span<std::byte> out) override { inner_->fill_entropy(out); }
    void post(UniqueFunction<void()> action) override { inner_->post(std::move(action)); }
    bool in_runtime_thread() const noexcept override { return inner_->in_runtime_thread(); }
    void run() override { inner_->run(); }
    void run_until(Instant when) override { inner_->run_until(when); }
    void stop() noexcept override { inner_->stop(); }
    void start_thread() override { inner_->start_thread(); }
    Logger& log() noexcept override { return inner_->log(); }
    Metrics& metrics() noexcept override { return inner_->metrics(); }
    const std::shared_ptr<ChunkPool>& chunks() noexcept override { return inner_->chunks(); }

private:
    static Address address_of(const net::Endpoint& endpoint) {
        return Address::parse("pipe://test@" + endpoint.to_string()).value();
    }

    const std::shared_ptr<net::Pipes> pipes_ = std::make_shared<net::Pipes>();
    std::uint16_t last_port_ = 20'000; ///< above the ports of the dialling ends
    const std::unique_ptr<net::Runtime> inner_;
};

} // namespace muster::test

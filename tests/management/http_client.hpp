// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Clients of a management server in the simulated world: they send bytes and keep what comes back.
#include "../node/world.hpp"
#include <muster/management/server.hpp>
#include <string>

namespace muster::test {

/// One connection from a process of its own. It reads unless told otherwise.
class HttpClient {
public:
    enum class Reads : std::uint8_t { Everything, Nothing };
    /// Connects from `host` and sends `text`.
    HttpClient(World& world, sim::HostId host, net::Endpoint to, std::string text,
               Reads reads = Reads::Everything);
    ~HttpClient();
    HttpClient(const HttpClient&) = delete;
    HttpClient& operator=(const HttpClient&) = delete;

    void send(std::string text);
    /// Everything received so far.
    const std::string& received() const noexcept;
    bool closed() const noexcept; ///< by the server
    /// The status of the first answer, 0 without one.
    int status() const;
    /// What follows the first header, chunks included.
    std::string body() const;

private:
    struct State;
    static net::Task<void> run(std::shared_ptr<State> state, net::Endpoint to);
    std::shared_ptr<State> state_;
    std::unique_ptr<sim::Runtime> runtime_;
};

/// "GET PATH" with a Host, a token if there is one, and Connection: close.
std::string get(std::string_view path, std::string_view token = {}, std::string_view method = "GET",
                std::string_view form = {});

/// A world whose node 0 has management at its loopback address.
class ManagedWorld : public World {
public:
    static constexpr std::string_view read_token = "read-read-read-read";
    static constexpr std::string_view write_token = "write-write-write-write";

    /// `count` nodes that have become a cluster.
    explicit ManagedWorld(std::size_t count, management::ManagementOptions options = with_writes(),
                          std::size_t workers = 0, std::size_t io_loops = 0);
    ~ManagedWorld();
    ManagedWorld(const ManagedWorld&) = delete;
    ManagedWorld& operator=(const ManagedWorld&) = delete;

    static management::ManagementOptions with_writes();
    /// Sends `text` from another process of the same machine, and waits until the server has closed.
    std::string exchange(const std::string& text);
    /// The status and the body of the answer.
    std::pair<int, std::string> ask(const std::string& text);
    net::Endpoint at() const { return server->local(); }

    std::optional<management::ManagementServer> server;
};

} // namespace muster::test

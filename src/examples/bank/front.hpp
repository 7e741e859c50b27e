// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The bank's HTTP front. README.md lists its routes.
#include "bank.hpp"
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/thread_pool.hpp>
#include <muster/config/service.hpp>

namespace bank {

/// Serves one request per connection, on a thread of its own. When the node shuts down, the front stops
/// accepting, and the node leaves only after the last response. Destroy it after Service::run() has returned.
class Front {
public:
    /// Covers a client's time to send (5 s), the ask (5 s) and the response (1 s).
    static constexpr std::chrono::seconds stop_timeout{12};

    /// Throws if it cannot listen.
    Front(muster::config::Service& service, muster::ActorsRef<Account> accounts,
          const boost::asio::ip::tcp::endpoint& address);
    ~Front();

private:
    boost::asio::awaitable<void> serve_clients();
    boost::asio::awaitable<void> serve(boost::asio::ip::tcp::socket client);
    void stop(muster::UniqueFunction<void()> done);

    muster::ActorsRef<Account> accounts_;
    muster::Logger& log_;
    muster::Counter& requests_;
    muster::Counter& failures_;
    boost::asio::thread_pool thread_{1}; // the only one that uses the members below
    boost::asio::ip::tcp::acceptor acceptor_;
    std::size_t servers_;
    muster::UniqueFunction<void()> on_stopped_;
};

} // namespace bank

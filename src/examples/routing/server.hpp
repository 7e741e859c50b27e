// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Stands for your existing server, and knows nothing of the cluster. It replies to each line with a line.
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/read_until.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/asio/write.hpp>
#include <functional>
#include <iostream>
#include <muster/net/log_uncaught.hpp>
#include <string>
#include <thread>

namespace routing {

namespace asio = boost::asio;
using asio::ip::tcp;

/// Runs an io_context on one thread.
class Server {
public:
    using Handler = std::function<asio::awaitable<std::string>(std::string line)>;

    Server(const tcp::endpoint& address, Handler handler)
        : handler_(std::move(handler)), acceptor_(context_, address) {
        for (std::size_t i = 0; i < connections_max; ++i) co_spawn(context_, accept(), muster::log_uncaught);
        thread_ = std::jthread{[this] { context_.run(); }};
    }
    ~Server() { context_.stop(); }

    asio::any_io_executor executor() { return context_.get_executor(); }

private:
    static constexpr std::size_t connections_max = 256; ///< further ones wait
    static constexpr std::size_t line_bytes_max = 1024; ///< a longer one closes its connection

    asio::awaitable<void> accept() {
        for (;;) {
            tcp::socket client{acceptor_.get_executor()};
            try {
                co_await acceptor_.async_accept(client, asio::use_awaitable);
                co_await serve(client);
            } catch (const boost::system::system_error& error) {
                if (error.code() != asio::error::eof) std::cerr << "connection: " << error.what() << '\n';
            } catch (const std::exception& error) {
                std::cerr << "request: " << error.what() << '\n';
            }
            if (client.is_open()) continue;
            // Accepting has failed, perhaps for want of descriptors.
            asio::steady_timer pause{acceptor_.get_executor(), std::chrono::seconds{1}};
            co_await pause.async_wait(asio::use_awaitable);
        }
    }

    asio::awaitable<void> serve(tcp::socket& client) {
        for (std::string buffer;;) {
            const std::size_t size = co_await asio::async_read_until(
                client, asio::dynamic_buffer(buffer, line_bytes_max), '\n', asio::use_awaitable);
            std::string reply = co_await handler_(buffer.substr(0, size - 1));
            buffer.erase(0, size);
            reply += '\n';
            co_await asio::async_write(client, asio::buffer(reply), asio::use_awaitable);
        }
    }

    const Handler handler_;
    asio::io_context context_;
    tcp::acceptor acceptor_;
    std::jthread thread_;
};

} // namespace routing

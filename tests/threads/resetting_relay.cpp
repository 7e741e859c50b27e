// SPDX-License-Identifier: Apache-2.0
#include "resetting_relay.hpp"

#include <array>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/write.hpp>
#include <future>
#include <thread>
#include <vector>

namespace muster::test {
namespace relay {

namespace asio = boost::asio;
using Tcp = asio::ip::tcp;
using boost::system::error_code;

/// A client's connection, and the one to the node. The relay's thread.
class Bridge : public std::enable_shared_from_this<Bridge> {
public:
    Bridge(Tcp::socket client, Tcp::socket node) : sockets_{std::move(client), std::move(node)} {}

    void start() {
        for (std::size_t side = 0; side < sockets_.size(); ++side) {
            error_code ignored;
            sockets_[side].set_option(Tcp::no_delay{true}, ignored);
            forward_from(side);
        }
    }

    void reset() {
        for (Tcp::socket& socket : sockets_) {
            error_code ignored;
            socket.set_option(Tcp::socket::linger{true, 0}, ignored);
            socket.close(ignored);
        }
    }

private:
    void forward_from(std::size_t side) {
        sockets_[side].async_read_some(
            asio::buffer(buffers_[side]),
            [self = shared_from_this(), side](error_code error, std::size_t bytes) {
                self->on_read(side, error, bytes);
            });
    }

    void on_read(std::size_t side, error_code error, std::size_t bytes) {
        Tcp::socket& other = sockets_[1 - side];
        if (error == asio::error::eof) {
            other.shutdown(Tcp::socket::shutdown_send, error);
            return;
        }
        if (error) return reset();
        asio::async_write(other, asio::buffer(buffers_[side], bytes),
                          [self = shared_from_this(), side](error_code failed, std::size_t /*bytes*/) {
                              if (failed) return self->reset();
                              self->forward_from(side);
                          });
    }

    std::array<Tcp::socket, 2> sockets_;
    std::array<std::array<char, 65'536>, 2> buffers_{};
};

} // namespace relay

struct ResettingRelay::State {
    void accept() {
        acceptor.async_accept([this](relay::error_code error, relay::Tcp::socket client) {
            relay::Tcp::socket node{context};
            if (!error) node.connect({boost::asio::ip::make_address(node_host), port}, error);
            if (!error) {
                const auto bridge = std::make_shared<relay::Bridge>(std::move(client), std::move(node));
                bridges.push_back(bridge);
                bridge->start();
            }
            accept();
        });
    }

    boost::asio::io_context context;
    relay::Tcp::acceptor acceptor{context,
                                  relay::Tcp::endpoint{boost::asio::ip::make_address(public_host), 0}};
    const std::uint16_t port = acceptor.local_endpoint().port();
    std::vector<std::weak_ptr<relay::Bridge>> bridges;
    std::thread thread;
};

ResettingRelay::ResettingRelay() : state_(std::make_unique<State>()) {
    state_->accept();
    state_->thread = std::thread{[&context = state_->context] { context.run(); }};
}

ResettingRelay::~ResettingRelay() {
    state_->context.stop();
    state_->thread.join();
}

std::uint16_t ResettingRelay::port() const noexcept { return state_->port; }

void ResettingRelay::reset_connections() {
    std::promise<void> done;
    const std::future<void> is_done = done.get_future();
    boost::asio::post(state_->context, [this, done = std::move(done)]() mutable {
        for (const auto& weak : std::exchange(state_->bridges, {}))
            if (const auto bridge = weak.lock()) bridge->reset();
        done.set_value();
    });
    is_done.wait();
}

} // namespace muster::test

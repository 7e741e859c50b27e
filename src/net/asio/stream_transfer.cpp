// SPDX-License-Identifier: Apache-2.0
/// Moves a Stream to or from an epoll loop. It reads nothing ahead, but may get unread bytes from a ring.
#include "sockets.hpp"
#include <boost/asio/this_coro.hpp>
#include <utility>

namespace muster::net::epoll {

Task<result<std::unique_ptr<DetachedConnection>>> Stream::detach(std::shared_ptr<Stream> self) {
    const auto cancellation = co_await boost::asio::this_coro::cancellation_state;
    if (cancellation.cancelled() != boost::asio::cancellation_type::none)
        co_return Error{Errc::cancelled, "detach", {}, {}};
    if (self->shut_) co_return self->closed();
    co_return self->give_up_socket();
}

std::unique_ptr<DetachedConnection> Stream::give_up_socket() {
    MUSTER_ENSURE(!sending_ && !readable_.waiting(), "a connection is detached without a receive or send");
    DetachedSocket::State state{
        .local = local_, .remote = remote_, .send_error = send_error_, .is_send_closed = send_closed_};
    state.unread.assign(read_ahead_.rbegin(), read_ahead_.rend());
    if (end_) state.receive_end = end_->cause.value();
    auto socket = std::make_unique<DetachedSocket>(std::move(state));

    socket->set_descriptor(fd_.release());
    end_.reset(); // the end of the stream has left with the socket
    shut(true);
    return socket;
}

result<void> Stream::resume(const DetachedSocket::State& state) {
    read_ahead_.assign(state.unread.rbegin(), state.unread.rend());
    send_error_ = state.send_error;
    local_ = state.local;
    remote_ = state.remote;
    send_closed_ = state.is_send_closed;
    if (state.receive_end == 0)
        end_ = Error{Errc::end_of_stream, remote_.to_string(), {}, {}};
    else if (state.receive_end)
        end_ = failure(*state.receive_end);

    established_ = true;
    shared_->open.add(1);
    return watch(); // epoll reports what is ready already
}

} // namespace muster::net::epoll

// SPDX-License-Identifier: Apache-2.0
/// Moves a Stream between rings. A receive runs ahead of the reader, and may complete with more bytes until
/// its cancellation does. So the socket leaves only after the last completion, together with the queue.
#include "base/ensure.hpp"
#include "stream.hpp"
#include <boost/asio/this_coro.hpp>
#include <fcntl.h>
#include <utility>

namespace muster::uring {

net::Task<result<std::unique_ptr<net::DetachedConnection>>> Stream::detach(Ptr self) {
    const auto cancellation = co_await boost::asio::this_coro::cancellation_state;
    if (cancellation.cancelled() != boost::asio::cancellation_type::none)
        co_return Error{Errc::cancelled, "detach", {}, {}};
    if (self->phase_ != Phase::Open) co_return self->closed_error();
    MUSTER_ENSURE(self->send_.idle() && !self->receiver_.waiting() && !self->is_detaching_,
                  "a connection is detached without another operation in flight");

    Context& context = *self->context_;
    self->is_detaching_ = true;
    context.cancel(self->receive_);
    result<void> stopped;
    if (!self->receive_.idle()) {
        auto wait = self->detacher_.async_wait(context.parking_lot(), context.get_executor(),
                                               net::Cancellable::Yes, "detach", boost::asio::deferred);
        stopped = co_await std::move(wait);
    }
    self->is_detaching_ = false;
    if (stopped && self->phase_ == Phase::Open) co_return self->give_up_socket();

    // The connection stays here. One that lingers must go on reading, too.
    if (self->phase_ == Phase::Open || self->phase_ == Phase::Lingering) self->arm_receive();
    if (!stopped) co_return stopped.error();
    co_return self->closed_error();
}

std::unique_ptr<net::DetachedConnection> Stream::give_up_socket() {
    MUSTER_ENSURE(receive_.idle() && send_.idle(), "the ring has no operation on a socket that leaves it");
    net::DetachedSocket::State state{
        .local = local_, .remote = remote_, .send_error = send_error_, .is_send_closed = send_closed_};
    state.unread.assign(queue_.begin() + static_cast<std::ptrdiff_t>(first_), queue_.end());
    if (at_end_) state.receive_end = end_error_;
    auto socket = std::make_unique<net::DetachedSocket>(std::move(state));

    socket->set_descriptor(std::exchange(descriptor_, -1));
    phase_ = Phase::Closed;
    context_->counters().connections.add(-1);
    drop_received();
    return socket;
}

Stream::Ptr Stream::adopt(Context& context, net::DetachedSocket& socket) {
    net::DetachedSocket::State& state = socket.state();
    Ptr stream(new Stream(context, socket.take_descriptor(), state.local, state.remote));
    // The ring needs a blocking socket, and one from a worker's epoll loop is not.
    const int flags = ::fcntl(stream->descriptor_, F_GETFL);
    if ((flags & O_NONBLOCK) != 0) ::fcntl(stream->descriptor_, F_SETFL, flags & ~O_NONBLOCK);

    stream->send_closed_ = state.is_send_closed;
    stream->send_error_ = state.send_error;
    for (Slice& bytes : std::exchange(state.unread, {})) stream->on_bytes(std::move(bytes));
    if (state.receive_end) stream->on_end(*state.receive_end);
    stream->arm_receive();
    return stream;
}

} // namespace muster::uring

// SPDX-License-Identifier: Apache-2.0
#include "side_channel.hpp"

#include "connections.hpp"
#include "greeting.hpp"
#include "transport/sending/message_output.hpp"

namespace muster::transport {

SideChannel::SideChannel(Context& context, UniqueAddress peer)
    : context_(context), peer_(std::move(peer)), wake_(context.runtime), needed_at_(context.now()) {}

std::shared_ptr<SideChannel> SideChannel::open(Context& context, const UniqueAddress& peer) {
    auto channel = std::make_shared<SideChannel>(context, peer);
    context.tasks.spawn(run(context.shared_from_this(), channel));
    return channel;
}

void SideChannel::set_needed(bool needed) noexcept {
    needed_ = needed;
    if (needed) needed_at_ = context_.now();
}

void SideChannel::send(MessageLane lane, QueuedMessage message) {
    context_.counters.messages_full.add(messages_.push(lane, std::move(message)));
    wake_.notify();
}

void SideChannel::close() noexcept {
    closed_ = true;
    if (connection_ && !agreement_) connection_->close(net::Close::Abort);
    wake_.notify();
}

net::Task<void> SideChannel::run(std::shared_ptr<Context> keep, std::shared_ptr<SideChannel> self) {
    const Instant deadline = keep->now() + keep->extended(dial_timeout);
    try {
        co_await self->shake_hands(deadline);
        if (self->agreement_) {
            keep->tasks.spawn(await_end(keep, self));
            co_await self->write();
        }
    } catch (const std::bad_alloc&) {
        keep->counters.links_no_memory.add();
    }
    self->agreement_.reset();
    keep->counters.messages_lost.add(self->messages_.clear());
    if (self->connection_ && !self->ended_) self->connection_->close(net::Close::Abort);
    // No other channel is opened while this one exists, which limits the rate of failing dials.
    if (!self->closed_) co_await self->wake_.wait_until(deadline);
}

net::Task<void> SideChannel::shake_hands(Instant deadline) {
    auto attempt = connect_to(context_, peer_.address(),
                              {.deadline = deadline, .silence_max = context_.options.half_open_timeout},
                              net::NamedBy::Member);
    const ConnectOutcome outcome = co_await std::move(attempt);
    connection_ = outcome.connection;
    if (!connection_ || closed_) co_return;
    const AbortAt timeout{context_.runtime, deadline, connection_};
    wire::Hello hello = make_hello(context_.identity.get(), peer_.address());
    hello.lane = hello_lane;
    auto greeting = greet(context_, connection_, std::move(hello));
    const auto greeted = co_await std::move(greeting);
    if (greeted) agreement_ = agreement_with(context_.identity.get(), peer_, greeted->reply);
    opened_at_ = context_.now();
    if (agreement_) context_.counters.side_channels.add();
}

net::Task<void> SideChannel::write() {
    SendBatch batch;
    while (!closed_ && !ended_ && !context_.cancelled() && context_.now() < needed_at_ + unused_max) {
        const std::size_t count = collect_messages(context_, messages_, peer_, *agreement_, batch);
        if (count == 0) {
            co_await wake_.wait_until(needed_at_ + unused_max);
            continue;
        }
        auto sent = co_await connection_->send(batch.parts());
        (sent ? context_.counters.messages_sent : context_.counters.messages_lost).add(count);
        if (!sent) co_return;
        context_.counters.bytes_sent.add(batch.bytes());
        batch.clear();
    }
    needed_ = false;
    const AbortAt timeout{context_.runtime, context_.now() + linger_max, connection_};
    batch.add(goodbye_frame(wire::GoodbyeReason::Link, {}, *agreement_));
    if (!ended_) {
        closed_ = true;
        co_await connection_->send(batch.parts());
    }
    connection_->close(net::Close::Graceful);
    while (!ended_ && !context_.cancelled()) co_await wake_.wait();
}

/// The peer sends only Credit and Goodbye here, and the main stream tells what a Goodbye would.
net::Task<void> SideChannel::await_end(std::shared_ptr<Context> keep, std::shared_ptr<SideChannel> self) {
    for (std::size_t bytes = 0; bytes <= keep->options.unauthenticated_bytes_max;) {
        auto received = co_await self->connection_->receive();
        if (!received) break;
        bytes += received->size();
    }
    self->ended_ = true;
    self->wake_.notify();
}

} // namespace muster::transport

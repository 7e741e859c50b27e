// SPDX-License-Identifier: Apache-2.0
#include "loopback.hpp"

namespace muster::transport {
namespace {

constexpr std::size_t loopback_take_bytes = 32 * 1024;

} // namespace

net::Task<void> Loopback::run(net::Notifier& wake) {
    const auto clock = [this] { return context_.now(); };
    const auto sleeps = [this](wire::Lane lane) {
        return is_paused(lane) || !queues_.find(lane) || queues_.find(lane)->sleep();
    };
    TurnBudget turn;
    turn.begin(context_.now(), 0);
    while (!context_.cancelled()) {
        bool any = false;
        for (const wire::Lane lane : wire::all_lanes) {
            const bool takes = !is_paused(lane);
            any = deliver_one(lane) || any;
            if (takes) turn.received(lanes_[lane].taken.bytes);
        }
        if (any) {
            turn.frame(TurnBudget::Cost::Heavy, clock);
            if (!turn.spent()) continue;
            co_await context_.turns.next(); // a sink that tells itself what it was told has no end
        } else {
            if (!std::ranges::all_of(wire::all_lanes, sleeps)) continue;
            if (std::ranges::none_of(wire::all_lanes, [this](wire::Lane lane) { return is_paused(lane); }))
                co_return;
            co_await wake.wait();
        }
        turn.begin(context_.now(), context_.turns.waiting());
    }
    for (const LaneState& lane : lanes_.items) context_.counters.tells_shutdown.add(lane.taken.tells);
}

/// False if the lane is empty or its gate is held.
bool Loopback::deliver_one(wire::Lane id) {
    LaneState& lane = lanes_[id];
    LaneQueue* const queue = queues_.find(id);
    if (!queue) return false;
    if (lane.taken.tells == 0) {
        lane.parts.clear();
        lane.next = 0;
        lane.taken = queue->take(lane.parts, loopback_take_bytes);
        if (lane.taken.tells == 0) return false;
    }
    if (!lane.account) {
        lane.account = budget_.account(context_.identity.address(), id);
        if (id == wire::Lane::Ordinary) lane.account->set_local_budget(context_.budgets->excess);
    }
    if (lane.account->is_held()) return false;

    FrameReader::Frame frame;
    const auto read_frame = [&] {
        while (lane.reader.next(frame) != FrameReader::Next::Frame)
            lane.reader.feed(std::move(lane.parts.at(lane.next++)));
    };
    read_frame();
    const auto time = wire::parse_deadline(frame.body);
    if (time) read_frame();
    hand_over(frame, time.value_or(muster::detail::AskTime{}), lane.account);
    context_.counters.tells_sent.add();
    if (--lane.taken.tells == 0) {
        lane.reader.restart({});
        queue->release(lane.taken);
    }
    return true;
}

/// The payload is copied: its chunk goes back to the pool, whoever keeps the payload.
void Loopback::hand_over(const FrameReader::Frame& frame, const muster::detail::AskTime& time,
                         const std::shared_ptr<ReceiveAccount>& account) {
    const std::shared_ptr<RemoteMessageSink> sink =
        context_.sink; // it may destroy the transport that holds it
    Tell tell;
    if (!sink || !wire::parse_tell(frame.body, tell)) {
        context_.counters.tells_no_sink.add();
        return;
    }
    const Slice payload = Slice::copy_of(tell.payload);
    const UniqueAddress self = context_.identity.self();
    const std::shared_ptr<DeliveryGate> gate = account;
    const ReceivedTell received{.target_path = tell.target_path,
                                .manifest = tell.manifest,
                                .sender_path = tell.sender_path,
                                .payload = payload.bytes(),
                                .payload_owner = payload.owner(),
                                .from = &self,
                                .trace_context = tell.trace_context,
                                .gate = &gate,
                                .time = time};
    account->count_excess({&received, 1});
    try {
        sink->deliver_batch({&received, 1});
        context_.counters.tells_delivered.add();
    } catch (...) {
        sink_failed(context_, {&received, 1}, self.address().to_string());
    }
}

} // namespace muster::transport

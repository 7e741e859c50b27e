// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The way of received tells to the sink.
#include "transport/common/context.hpp"
#include "transport/link/turn_budget.hpp"
#include <array>
#include <cstddef>
#include <span>
#include <utility>

namespace muster::transport {

/// A frame's memory where it has its own, while its tells are handed over. What sinks keep of it counts once,
/// however many recipients there are. Runtime's thread.
class OwnMemory {
public:
    OwnMemory(const Context& context, Buffer& block)
        : hold_(ReceiveHold::create(context.kept, block)), held_(Slice::adopt(hold_, {})) {}
    ~OwnMemory() { hold_->charge(); }
    OwnMemory(const OwnMemory&) = delete;
    OwnMemory& operator=(const OwnMemory&) = delete;
    /// What a sink shares.
    Buffer* owner() const noexcept { return hold_; }

private:
    ReceiveHold* hold_;
    Slice held_; ///< holds our reference on hold_
};

/// Tells go from the receive buffer to the sink in batches, as views that a sink may keep: then the buffer is
/// held, up to a limit, beyond which payloads are copied. Runtime's thread.
class TellDelivery {
public:
    /// As many as are handled between two looks at the clock.
    static constexpr std::size_t batch_max = TurnBudget::light_per_look;

    explicit TellDelivery(Context& context) noexcept : context_(context) {}
    ~TellDelivery() { drop_hold(); }
    TellDelivery(const TellDelivery&) = delete;
    TellDelivery& operator=(const TellDelivery&) = delete;

    /// Whether there is no room for another tell, so that flush() is due.
    bool full() const noexcept { return count_ == batch_.size(); }
    /// Whether flush() is due before the tell in `frame` is added, because its bytes are in another buffer.
    bool parts_with(const FrameReader::Frame& frame) const noexcept {
        return count_ != 0 && (!can_share(frame) || hold_->source() != frame.owner);
    }
    /// Hands over the collected tells. To be called before any other frame, too, since that may change the
    /// meaning of texts. `peer` is asked only for the log.
    template <class Peer>
    void flush(const Peer& peer) {
        if (count_ == 0) return;
        hand_over(std::span{batch_}.first(std::exchange(count_, 0)), peer);
    }
    /// The place into which the next tell should be read, so that add() need not copy it.
    ReceivedTell& next() noexcept { return batch_[count_]; }
    /// Collects `tell`, which refers to `frame`. Neither full() nor parts_with() may be true.
    template <class Peer>
    void add(const ReceivedTell& tell, const FrameReader::Frame& frame, const Peer& peer) {
        if (!can_share(frame)) [[unlikely]]
            return deliver_alone(tell, frame, peer);
        if (!hold_ || hold_->source() != frame.owner) [[unlikely]]
            hold(*frame.owner);
        ReceivedTell& place = batch_[count_++];
        if (&place != &tell) place = tell;
        place.payload_owner = hold_;
    }
    /// Collects the tells behind the one in `frame`, which was added last, for as long as they differ from it
    /// in nothing but the payload's bytes and there is room. `frame` is the last one's then. How many.
    std::size_t add_alike(FrameReader& reader, FrameReader::Frame& frame) {
        if (count_ == 0 || !batch_[count_ - 1].target_tag) return 0; // only numbers lie before the payload
        const std::size_t before = count_;
        const std::size_t payload_bytes = batch_[count_ - 1].payload.size();
        const std::size_t head_bytes = frame.body.size() - payload_bytes;
        while (count_ != batch_.size() && reader.next_alike(frame, head_bytes)) {
            batch_[count_] = batch_[count_ - 1];
            batch_[count_++].payload = frame.body.last(payload_bytes);
        }
        return count_ - before;
    }
    /// Hands over a tell that lies in `memory`. Call flush() before.
    template <class Peer>
    void deliver_alone(ReceivedTell tell, const OwnMemory& memory, const Peer& peer) {
        tell.payload_owner = memory.owner();
        hand_over({&tell, 1}, peer);
    }
    /// To be called before a wait. The hold is kept for the next buffer, unless a sink retains it.
    void let_go_of_buffer() noexcept {
        if (hold_ && !hold_->repoint(nullptr)) drop_hold();
    }
    void drop_hold() noexcept;

    bool can_share(const FrameReader::Frame& frame) const noexcept {
        return frame.in_place && frame.owner && !context_.retained->exhausted();
    }

private:
    /// For a tell whose frame was assembled, or that came while sinks already keep too much.
    template <class Peer>
    void deliver_alone(ReceivedTell tell, const FrameReader::Frame& frame, const Peer& peer) {
        if (!frame.in_place) return deliver_alone(tell, OwnMemory{context_, *frame.owner}, peer);
        if (!frame.owner) return hand_over({&tell, 1}, peer); // the sink copies what it keeps
        context_.counters.tells_copied.add();
        const Slice copy = Slice::copy_of(tell.payload);
        tell.payload = copy.bytes();
        if (copy.owner()) return deliver_alone(tell, OwnMemory{context_, *copy.owner()}, peer);
        tell.payload_owner = nullptr;
        hand_over({&tell, 1}, peer);
    }
    template <class Peer>
    void hand_over(std::span<const ReceivedTell> tells, const Peer& peer) {
        RemoteMessageSink* const sink = context_.sink.get();
        if (!sink) {
            context_.counters.tells_no_sink.add(tells.size());
            return;
        }
        try {
            sink->deliver_batch(tells);
            context_.counters.tells_delivered.add(tells.size());
        } catch (...) {
            sink_failed(context_, tells, peer());
        }
    }
    void hold(Buffer& source);

    Context& context_;
    ReceiveHold* hold_ = nullptr;
    Slice held_; ///< holds our reference on hold_
    std::size_t count_ = 0;
    std::array<ReceivedTell, batch_max> batch_;
};

} // namespace muster::transport

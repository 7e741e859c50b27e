// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The way of received tells to the sink.
#include "receive_budget.hpp"
#include "transport/common/context.hpp"
#include "transport/link/frame_reader.hpp"
#include "transport/link/tell_reader.hpp"
#include <algorithm>
#include <array>
#include <cstddef>
#include <span>
#include <utility>

namespace muster::transport {

/// A frame's memory where it has its own, while its tells are handed over. What sinks keep of it counts once,
/// however many recipients there are. Runtime's thread.
class OwnMemory {
public:
    OwnMemory(ReceiveAccount& account, Buffer& block)
        : account_(account), hold_(ReceiveHold::create(account.kept(), block)),
          held_(Slice::adopt(hold_, {})) {
        account_.set_uncharged(block.size());
    }
    ~OwnMemory() {
        hold_->charge();
        account_.set_uncharged(0);
    }
    OwnMemory(const OwnMemory&) = delete;
    OwnMemory& operator=(const OwnMemory&) = delete;
    /// What a sink shares.
    Buffer* owner() const noexcept { return hold_; }

private:
    ReceiveAccount& account_; ///< kept by hold_
    ReceiveHold* hold_;
    Slice held_; ///< holds our reference on hold_
};

/// Tells go from the receive buffer to the sink in batches, as views that a sink may keep: then the buffer is
/// held, up to a limit, beyond which payloads are copied. Runtime's thread.
class TellDelivery {
public:
    /// As many as are handled between two looks at the clock.
    static constexpr std::size_t batch_max = TellReader::batch_max;

    explicit TellDelivery(Context& context) noexcept : context_(context) {}
    ~TellDelivery() { drop_hold(); }
    TellDelivery(const TellDelivery&) = delete;
    TellDelivery& operator=(const TellDelivery&) = delete;

    /// Before the first tell.
    void open(std::shared_ptr<ReceiveAccount> account) noexcept {
        account_ = account.get();
        gate_ = std::move(account);
    }
    /// Null before open().
    ReceiveAccount* account() const noexcept { return account_; }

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
        place.gate = &gate_;
    }
    /// The places for up to `count` tells that lie in one receive buffer.
    std::span<ReceivedTell> next_run(std::size_t count) noexcept {
        return std::span{batch_}.subspan(count_, std::min(count, batch_max - count_));
    }
    /// Collects the first `count` of those, which lie in `frames`. It can_share(), and not parts_with().
    void add_run(std::size_t count, const FrameReader::Frame& frames) {
        if (!hold_ || hold_->source() != frames.owner) [[unlikely]]
            hold(*frames.owner);
        for (ReceivedTell& tell : next_run(count)) {
            tell.payload_owner = hold_;
            tell.gate = &gate_;
        }
        count_ += count;
    }
    /// Hands over a tell that lies in `memory`. Call flush() before.
    template <class Peer>
    void deliver_alone(ReceivedTell tell, const OwnMemory& memory, const Peer& peer) {
        tell.payload_owner = memory.owner();
        tell.gate = &gate_;
        hand_over({&tell, 1}, peer);
    }
    /// Begins the TellAll in `frame`, which `reader` has accepted, and collects it for its first recipient.
    template <class Peer>
    void begin_fan_out(const FrameReader::Frame& frame, TellReader& reader, const Peer& peer) {
        const bool copies = frame.in_place && !can_share(frame); // once, not for each recipient
        if (copies) context_.counters.tells_copied.add();
        fan_out_ = copies ? Slice::copy_of(frame.body) : Slice{frame.body, frame.owner};
        if (copies || !frame.in_place) fan_out_memory_.emplace(*account_, *fan_out_.owner());
        static_cast<void>(reader.read(fan_out_.bytes(), next()));
        fan_out(reader, peer);
    }
    /// Whether that tell has further recipients, so that next_recipient() comes before any other frame.
    bool fans_out() const noexcept { return !fan_out_.empty(); }
    template <class Peer>
    void next_recipient(TellReader& reader, const Peer& peer) {
        reader.next_recipient(next());
        fan_out(reader, peer);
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
    template <class Peer>
    void fan_out(const TellReader& reader, const Peer& peer) {
        next().time = {};
        if (fan_out_memory_)
            deliver_alone(next(), *fan_out_memory_, peer);
        else
            add(next(), {fan_out_.bytes(), fan_out_.owner(), true}, peer);
        if (full()) flush(peer);
        if (reader.recipients_left() != 0) return;
        fan_out_memory_.reset();
        fan_out_ = Slice{};
    }
    /// For a tell whose frame was assembled, or that came while sinks already keep too much.
    template <class Peer>
    void deliver_alone(ReceivedTell tell, const FrameReader::Frame& frame, const Peer& peer) {
        tell.gate = &gate_;
        if (!frame.in_place) return deliver_alone(tell, OwnMemory{*account_, *frame.owner}, peer);
        if (!frame.owner) return hand_over({&tell, 1}, peer); // the sink copies what it keeps
        context_.counters.tells_copied.add();
        const Slice copy = Slice::copy_of(tell.payload);
        tell.payload = copy.bytes();
        if (copy.owner()) return deliver_alone(tell, OwnMemory{*account_, *copy.owner()}, peer);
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
        account_->count_excess(tells);
        try {
            sink->deliver_batch(tells);
            context_.count_delivered(tells.size());
        } catch (...) {
            sink_failed(context_, tells, peer());
        }
    }
    void hold(Buffer& source);

    Context& context_;
    std::shared_ptr<DeliveryGate> gate_;
    ReceiveAccount* account_ = nullptr; ///< the same object
    Slice fan_out_;                     ///< the body of a TellAll
    std::optional<OwnMemory> fan_out_memory_;
    ReceiveHold* hold_ = nullptr;
    Slice held_; ///< holds our reference on hold_
    std::size_t count_ = 0;
    std::array<ReceivedTell, batch_max> batch_;
};

} // namespace muster::transport

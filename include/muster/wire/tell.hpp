// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Tells: what an application sends to a path on another node, and its forms in frames (frame.hpp).
#include <cstddef>
#include <cstdint>
#include <memory>
#include <muster/address.hpp>
#include <muster/buffer.hpp>
#include <muster/time.hpp>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace muster {

/// Of Tell::trace_context. A W3C traceparent has 55.
inline constexpr std::size_t trace_context_bytes_max = 128;

namespace detail {

/// The number with which the path of an ask ends (wire.md, Asks), so that muster need not parse what it has
/// written. It counts only for the path in whose memory `digits` lies.
struct AskNumber {
    const char* digits = nullptr;
    std::uint64_t value = 0;
};

/// How long an asker waits, by this node's clock. A tell has no deadline.
struct AskTime {
    constexpr explicit operator bool() const noexcept { return deadline != Instant::max(); }

    Instant deadline = Instant::max();
    Duration timeout{};
};

/// A reference on a Buffer, or nothing. Only the object that took the reference releases it: g++ 12 may copy
/// a temporary in the operand of co_await bit by bit, and destroy both.
class BufferHold {
public:
    constexpr BufferHold() noexcept = default;
    explicit BufferHold(Buffer* buffer) noexcept { take(buffer); }
    constexpr BufferHold(const BufferHold& other) noexcept { take(other.buffer_); }
    constexpr BufferHold& operator=(const BufferHold& other) noexcept {
        if (this == &other || (buffer_ == nullptr && other.buffer_ == nullptr)) [[likely]]
            return *this;
        Buffer* const before = taken_by_ == this ? buffer_ : nullptr;
        take(other.buffer_);
        if (before != nullptr) before->release();
        return *this;
    }
    constexpr ~BufferHold() {
        if (buffer_ != nullptr && taken_by_ == this) [[unlikely]]
            buffer_->release();
    }

    Buffer* buffer() const noexcept { return buffer_; }

private:
    constexpr void take(Buffer* buffer) noexcept {
        buffer_ = buffer;
        taken_by_ = buffer != nullptr ? this : nullptr;
        if (buffer != nullptr) [[unlikely]]
            buffer->retain();
    }

    Buffer* buffer_ = nullptr;
    const BufferHold* taken_by_ = nullptr;
};

} // namespace detail

/// One tell, as views: into the caller's memory when it is sent, into the frame's body when it was parsed.
/// It borrows that memory, unless zero_copy_tell() made it, or text() of a temporary string.
struct Tell {
    std::string_view target_path{};
    std::string_view manifest{};
    std::span<const std::byte> payload{};
    /// Names this node or, without an address, nobody: the peer drops other tells.
    std::optional<std::string_view> sender_path{};
    /// What keeps the payload, if anything does: then a large one is sent from where it lies, and must not be
    /// written to any more. One payload that many nodes are told is encoded once.
    Buffer* payload_owner = nullptr;
    /// Says to what this tell belongs, for whoever follows a request through the cluster: a W3C traceparent,
    /// for example. At most trace_context_bytes_max bytes,
    /// which muster does not look at.
    std::span<const std::byte> trace_context{};
    /// Sends the tell on the priority lane, which is meant for system messages. That lane has its own queue
    /// (TcpTransportOptions::priority_bytes_max), credit and order, so its tells overtake ordinary ones.
    /// A reply does not inherit the flag from its ask, and a mailbox does not sort by it.
    bool priority = false;
    /// Sends the tell on the reply lane, which the replies to asks take without this flag. It is for an actor
    /// system's own responses. The receiver cannot pause that lane, so a response reaches an actor that waits
    /// for it with a full mailbox. Set it only where the recipient has asked for the tell, because nothing
    /// else limits their number. `priority` takes precedence.
    /// The notice of a watch can overtake a tell on that lane.
    bool reply = false;
    detail::AskNumber ask{};   ///< set by muster
    detail::BufferHold hold{}; ///< set by muster: the memory that this Tell and its copies own
    detail::AskTime time{};    ///< set by muster
};

/// A tell for later. It borrows what its Tell borrows; a copy of it, which is also what it is moved to, has
/// memory of its own.
class KeptTell {
public:
    explicit KeptTell(const Tell& tell) noexcept : tell_(tell) {}
    KeptTell(const KeptTell& other);
    KeptTell& operator=(const KeptTell&) = delete;
    ~KeptTell() = default;
    const Tell& view() const noexcept { return tell_; }

private:
    Tell tell_;
    Slice payload_;
    Slice rest_; ///< the texts, in one block; nothing is borrowed
    bool borrows_ = true;
};

/// Lets a sink apply backpressure to the lane of the peer from which a tell came.
class DeliveryGate {
public:
    virtual ~DeliveryGate() = default;
    /// Pauses the lane after the current batch, until every copy of the result is destroyed. That may happen
    /// on any thread, also after the transport is gone. Other lanes, other peers and membership continue.
    /// Without has_session(), tells that are already on their way may still arrive.
    /// Returns null and pauses nothing if is_reply_lane().
    ///
    /// This stops the peer's ordinary tells to all recipients of this node. So it is safe only if the full
    /// mailbox empties without waiting for another node. Two nodes whose actors pass messages on can
    /// otherwise each hold the other's lane for ever, even without a cycle of actors. Prefer
    /// hold_full_mailbox_at(). A sink that holds lanes must send its responses with Tell::reply.
    [[nodiscard]] virtual std::shared_ptr<void> hold() = 0;
    /// False for a transport in which all tells of a peer share one lane: hold() also delays its replies.
    /// Any thread.
    virtual bool has_session() const noexcept { return true; }
    /// Whether the lane is that of Tell::reply. Any thread.
    virtual bool is_reply_lane() const noexcept { return false; }
    /// Whether a queue may keep the lane's payloads in their receive buffers. False once that would use
    /// memory which the transport needs, so the queue has to copy them. Any thread.
    virtual bool lends_receive_buffers() const noexcept { return false; }
    /// As hold(), but between nodes it pauses only the recipient at this path, and the lane
    /// goes on. The sink has to accept what still arrives for it: a burst of up to association_bytes_max, and
    /// what the sender has queued by then. Once that reaches four times retained_bytes_max for all held
    /// recipients of the node, the lane pauses too. One hold for each gate and recipient is enough.
    /// Pass the tell's own target_path, and hold each distinct path of a recipient. Copy the payloads that
    /// you keep unless lends_receive_buffers(), or the transport runs short of those and copies for all.
    [[nodiscard]] virtual std::shared_ptr<void> hold_recipient_at(std::string_view /*path*/) {
        return hold();
    }
    /// As hold_recipient_at(), for a recipient whose mailbox is full at `mailbox_tells_max` tells.
    /// Its senders together may then add as many tells again, or as many as it reports in
    /// one second if that is more. What they have queued when they are paused still arrives. Use it together
    /// with report_progress_at(). The first hold of a path sets the size, until all its holds have ended.
    [[nodiscard]] virtual std::shared_ptr<void> hold_full_mailbox_at(std::string_view path,
                                                                     std::size_t /*mailbox_tells_max*/) {
        return hold_recipient_at(path);
    }
    /// Reports that the recipient which one of those two holds at `path` has taken so many tells of this gate
    /// out of its queue, with so many bytes of payload together. Only the tells that still wait then count
    /// against the burst, and a paused sender resumes before the hold ends. Without reports, every tell
    /// counts until the hold ends. Has no effect if the path is not held. Any thread; a call takes a lock.
    /// With reports, one sender can keep the queue full for ever. So end each hold when the tells of its own
    /// gate are nearly handled, and do not wait for the whole queue to shrink.
    virtual void report_progress_at(std::string_view /*path*/, std::size_t /*tells*/,
                                    std::size_t /*payload_bytes*/) {}
};

/// One tell that arrived. Everything in it is valid during the call that shows it.
struct ReceivedTell {
    std::string_view target_path{};
    std::string_view manifest{};
    std::optional<std::string_view> sender_path{};
    std::span<const std::byte> payload{};
    /// For passing the payload on as Tell::payload_owner; null if retain() would copy. A reference on it may
    /// count against the sender's credit, so keep a payload with retain().
    Buffer* payload_owner = nullptr;
    /// The incarnation that the link's handshake named. Null in a tell of a transport that has no links.
    const UniqueAddress* from = nullptr;
    /// A word of the sink's for a text that this link has interned (wire.md, Interned tells), one for each
    /// thing that the text can be: 0 until the sink writes something into it, and 0 again when the link ends
    /// or gives the text up. So that whoever dispatches by path looks each up once for a link. Null: the text
    /// travelled in the tell.
    std::uint64_t* target_tag = nullptr;
    std::uint64_t* manifest_tag = nullptr;
    std::uint64_t* sender_tag = nullptr;
    std::span<const std::byte> trace_context{}; ///< the sender's; empty if there is none
    /// Null if the transport cannot pause. May be kept beyond the call, and used from any thread, by copying
    /// the shared pointer.
    const std::shared_ptr<DeliveryGate>* gate = nullptr;
    detail::AskNumber ask{}; ///< set by muster
    detail::AskTime time{};  ///< set by muster; a sink reads Delivery::of(tell).time_left()

    /// Keeps the payload beyond the call, without copying it where that is possible. The memory is then the
    /// program's, and slows no sender: a sink that queues payloads limits its queue with `gate`.
    Slice retain() const {
        return payload_owner ? Slice{payload, payload_owner->uncharged()} : Slice::copy_of(payload);
    }
};

} // namespace muster

namespace muster::wire {

// --- interned texts (src/doc/wire.md, Interned tells)

/// Numbers that Define may give on one connection: 0 to one less.
inline constexpr std::uint32_t interned_texts_max = 4096;
/// A longer text travels in each tell.
inline constexpr std::size_t interned_text_bytes_max = 512;

/// A tell whose texts were sent before by Define, as numbers.
struct InternedTellView {
    std::uint32_t target = 0;
    std::uint32_t manifest = 0;
    std::optional<std::uint32_t> sender;
    std::span<const std::byte> payload;
};

/// Recipients of one TellAll.
inline constexpr std::size_t tell_all_targets_max = 256;

/// One tell to several recipients, 1 to tell_all_targets_max, whose texts were sent before by Define.
struct TellAllView {
    std::size_t count = 0;              ///< of the recipients
    std::span<const std::byte> targets; ///< their numbers, each as it travels
    std::uint32_t manifest = 0;
    std::optional<std::uint32_t> sender;
    std::span<const std::byte> payload;
};

/// The frame of a part has at most so many bytes, length prefix included.
inline constexpr std::size_t tell_part_frame_bytes_max = 64 * 1024;

/// A fragment of the body of a RemoteTell frame that is sent in parts. Parts of one tell arrive in order,
/// each starting where the one before ended; other frames may come between them, but no part of another tell.
struct TellPartView {
    std::uint64_t tell = 0;        ///< number of the tell on this connection: 1, 2, ..
    std::uint64_t total_bytes = 0; ///< of the whole body; parsing checks offset + bytes <= total_bytes
    std::uint64_t offset = 0;
    std::span<const std::byte> bytes;
};

/// The owning forms, as decode_frame() answers them. `payload` and `bytes` share the frame's buffer when it
/// has an owner and are copies otherwise.
struct RemoteTell {
    std::string target_path;
    std::string manifest;
    Slice payload;
    std::optional<std::string> sender_path;
    bool operator==(const RemoteTell&) const = default;
    Tell view() const noexcept;
};
/// A RemoteTell with a trace context.
struct TracedTell {
    Slice trace_context; ///< 1 to trace_context_bytes_max bytes
    RemoteTell tell;
    bool operator==(const TracedTell&) const = default;
};
struct TellPart {
    std::uint64_t tell = 0;
    std::uint64_t total_bytes = 0;
    std::uint64_t offset = 0;
    Slice bytes;
    bool operator==(const TellPart&) const = default;
};
struct InternedTell {
    std::uint32_t target = 0;
    std::uint32_t manifest = 0;
    std::optional<std::uint32_t> sender;
    Slice payload;
    bool operator==(const InternedTell&) const = default;
};
struct TellAll {
    std::vector<std::uint32_t> targets;
    std::uint32_t manifest = 0;
    std::optional<std::uint32_t> sender;
    Slice payload;
    bool operator==(const TellAll&) const = default;
};
/// From now on `number` means `text` on this connection (paths and manifests share the numbers). What it
/// meant before is forgotten.
struct Define {
    std::uint32_t number = 0;
    std::string text;
    bool operator==(const Define&) const = default;
};
/// What the side that accepted a connection takes on it (src/doc/wire.md, Credit).
struct Credit {
    std::uint64_t bytes = 0;          ///< of the frames of tells since the connection began; never less
    std::uint64_t tell_bytes_max = 0; ///< of the body of a tell in parts
    bool operator==(const Credit&) const = default;
};

} // namespace muster::wire

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Letters: tells that are copied one behind the other into blocks, without an allocation for each.
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <list>
#include <memory>
#include <muster/node/dispatcher.hpp>
#include <optional>
#include <vector>

namespace muster::wire {
class RecipientGate;
}

namespace muster::detail::mail {

class Mailbox;

/// The runs of one sender's letters that are not handled yet (unhandled_tells.hpp).
using RunCount = std::atomic<std::size_t>;

/// What many tells have in common. Made by make_shared, and constant from then on.
struct Origin : std::enable_shared_from_this<Origin> {
    bool is_of(const ReceivedTell& tell) const noexcept {
        return gate.get() == (tell.gate ? tell.gate->get() : nullptr) &&
               (tell.from ? from == *tell.from : !from);
    }

    std::optional<UniqueAddress> from;
    std::shared_ptr<DeliveryGate> gate;
    std::shared_ptr<Delivery::Port> port;          ///< null without a node
    std::shared_ptr<RunCount> runs;                ///< null if they are not counted
    wire::RecipientGate* recipient_gate = nullptr; ///< `gate`, if it is of that kind
};

std::shared_ptr<const Origin> make_origin(std::optional<UniqueAddress> from,
                                          std::shared_ptr<DeliveryGate> gate,
                                          std::shared_ptr<Delivery::Port> port,
                                          std::shared_ptr<RunCount> runs = nullptr);
std::shared_ptr<const Origin> origin_of(const ReceivedTell& tell, std::shared_ptr<Delivery::Port> port,
                                        std::shared_ptr<RunCount> runs);

/// Travels behind the tells that were queued before it, and is released when they have been handled or
/// dropped. Its deleter must not throw.
using Token = std::shared_ptr<void>;

/// A Token that calls `action` when its last copy is released.
template <class Action>
Token make_token(Action action) {
    return {nullptr, [action = std::move(action)](void*) mutable { action(); }};
}

/// A header in a Block. It may be copied bytewise, and then the copy owns what it points to. These follow it:
/// an AskPlace if it `has_ask`, an AskTime if it `has_time`, the payload or a span of it, the texts, and the
/// trace context.
struct Letter {
    /// A larger payload that is not shared gets a buffer of its own, which Delivery::retain() shares.
    static constexpr std::size_t inline_bytes_max = std::size_t{16} << 10;
    enum class Kind : std::uint8_t { Inline, Shared, HoldsToken };
    using SharedPayload = std::span<const std::byte>;
    static constexpr std::size_t shared_payload_bytes = sizeof(SharedPayload);
    /// ReceivedTell::ask, in a form that can move.
    struct AskPlace {
        std::uint64_t value = 0;
        std::size_t digits_at = 0; ///< from the start of the texts
    };

    /// The most bytes that `tell` takes in a Block.
    static std::size_t size_of(const ReceivedTell& tell) noexcept {
        const std::size_t payload =
            tell.payload.size() <= inline_bytes_max ? tell.payload.size() : shared_payload_bytes;
        return padded(sizeof(Letter) + (tell.ask.digits ? sizeof(AskPlace) : 0) +
                      (tell.time ? sizeof(AskTime) : 0) + payload + text_bytes_of(tell));
    }
    static constexpr std::size_t padded(std::size_t bytes) noexcept {
        return (bytes + alignof(Letter) - 1) & ~(alignof(Letter) - 1);
    }
    static std::size_t text_bytes_of(const ReceivedTell& tell) noexcept {
        return tell.target_path.size() + tell.manifest.size() +
               (tell.sender_path ? tell.sender_path->size() : 0) + tell.trace_context.size();
    }

    /// Not for a token.
    ReceivedTell view() const noexcept;
    /// Of the payload, the texts and the trace context.
    std::size_t content_bytes() const noexcept {
        const std::size_t payload = kind == Kind::Shared ? read<SharedPayload>(body()).size() : inline_bytes;
        return payload + target_bytes + manifest_bytes + sender_bytes + trace_bytes;
    }
    bool is_token() const noexcept { return kind == Kind::HoldsToken; }
    /// Frees the token or the shared payload.
    void release() noexcept;

    Mailbox* mailbox = nullptr;
    const Origin* origin = nullptr; ///< kept by the Block; null for a token
    union {
        Buffer* payload_owner = nullptr; ///< the letter holds one of its references
        Token* token;
    };
    std::uint32_t size = 0; ///< with this header
    std::uint32_t target_bytes = 0;
    std::uint32_t manifest_bytes = 0;
    std::uint32_t sender_bytes = 0;
    std::uint32_t trace_bytes = 0;
    std::uint16_t inline_bytes = 0; ///< of the payload, or of its span
    Kind kind = Kind::Inline;
    bool has_sender : 1 = false;
    bool has_ask : 1 = false;
    bool has_time : 1 = false;
    /// The copy of an ask that is handled ahead of the backlog (passing_asks.hpp). It is no part of the load.
    bool is_passing : 1 = false;
    /// The original of such an ask. It is not handled, and stays in the load until the queue reaches it.
    bool has_passed : 1 = false;

private:
    template <class Part>
    static Part read(const void* from) noexcept {
        Part part;
        std::memcpy(static_cast<void*>(&part), from, sizeof part);
        return part;
    }
    const std::byte* body() const noexcept {
        return reinterpret_cast<const std::byte*>(this + 1) + (has_ask ? sizeof(AskPlace) : 0) +
               (has_time ? sizeof(AskTime) : 0);
    }
};

inline ReceivedTell Letter::view() const noexcept {
    const auto* const target = reinterpret_cast<const char*>(body()) + inline_bytes;
    const char* const manifest = target + target_bytes;
    const char* const sender = manifest + manifest_bytes;
    const bool is_shared = kind == Kind::Shared;
    AskNumber ask;
    if (has_ask) {
        const auto place = read<AskPlace>(this + 1);
        ask = {target + place.digits_at, place.value};
    }
    return {.target_path = {target, target_bytes},
            .manifest = {manifest, manifest_bytes},
            .sender_path = has_sender ? std::optional{std::string_view{sender, sender_bytes}} : std::nullopt,
            .payload = is_shared ? read<SharedPayload>(body()) : std::span{body(), inline_bytes},
            .payload_owner = is_shared ? payload_owner : nullptr,
            .from = origin->from ? &*origin->from : nullptr,
            .trace_context = {reinterpret_cast<const std::byte*>(sender) + sender_bytes, trace_bytes},
            .gate = origin->gate ? &origin->gate : nullptr,
            .ask = ask,
            .time = has_time ? read<AskTime>(body() - sizeof(AskTime)) : AskTime{}};
}

/// Letters in order. Adding one moves no other. Not thread-safe.
class Block {
public:
    static constexpr std::size_t full_size = std::size_t{64} << 10;

    explicit Block(std::size_t capacity);
    ~Block() { clear(); }
    Block(const Block&) = delete;
    Block& operator=(const Block&) = delete;

    std::size_t capacity() const noexcept { return capacity_; }
    std::size_t room() const noexcept { return capacity_ - end_; }
    /// Including the letters that were popped.
    std::size_t used() const noexcept { return end_; }
    /// used(), and the payloads that lie in other buffers.
    std::size_t held_bytes() const noexcept { return end_ + shared_bytes_; }
    bool is_empty() const noexcept { return begin_ == end_; }

    // These need room().
    Letter& add(Mailbox* mailbox, const ReceivedTell& tell, const Origin& origin);
    void add(Mailbox* mailbox, Token token);
    /// Takes over what `letter` owns.
    Letter& adopt(Letter& letter);
    /// Moves the letters of `other` from the offset `first` on here.
    void adopt(Block& other, std::size_t first);

    Letter& front() noexcept { return at(begin_); }
    void pop() noexcept {
        Letter& letter = front();
        begin_ += letter.size;
        if (letter.kind != Letter::Kind::Inline) letter.release();
        if (begin_ >= next_run_at_) end_passed_runs();
    }
    /// For reading ahead: the offset of front(), and the letter at an offset below used().
    std::size_t begin() const noexcept { return begin_; }
    Letter& at(std::size_t offset) noexcept { return *reinterpret_cast<Letter*>(bytes_.get() + offset); }
    void clear() noexcept;

private:
    /// Consecutive letters from one Origin. It counts in Origin::runs until front() is in a later run, or
    /// until clear().
    struct Run {
        std::shared_ptr<const Origin> origin;
        std::size_t begin = 0;
    };

    /// The letters from `offset` on come from `origin`.
    void keep(const Origin& origin, std::size_t offset);
    /// SIZE_MAX for the last run.
    std::size_t end_of_run(std::size_t run) const noexcept;
    void end_first_run() noexcept;
    void end_passed_runs() noexcept;

    std::unique_ptr<std::byte[]> bytes_; // NOLINT(*-avoid-c-arrays): uninitialised storage
    std::size_t capacity_;
    std::size_t begin_ = 0;
    std::size_t end_ = 0;
    std::size_t shared_bytes_ = 0;
    std::vector<Run> runs_;
    std::size_t first_run_ = 0;          ///< those before it have ended
    std::size_t next_run_at_ = SIZE_MAX; ///< end_of_run(first_run_)
};

using Blocks = std::list<Block>;

/// The letters of one recipient. Its blocks grow with the backlog, and an empty queue keeps a small one.
/// Not thread-safe.
class LetterQueue {
public:
    bool is_empty() const noexcept { return blocks_.empty() || blocks_.front().is_empty(); }
    /// The block in which a letter of `size` bytes is added.
    Block& back(std::size_t size);
    Letter& front() noexcept { return blocks_.front().front(); }
    void pop() noexcept;
    /// Moves the letters of `other` behind these.
    void append(LetterQueue& other) noexcept;
    /// Moves the first letter, if there is one, to the empty `out`. That letter keeps its address.
    void split_off_front(LetterQueue& out);
    void swap(LetterQueue& other) noexcept { blocks_.swap(other.blocks_); }
    template <class Visit>
    void for_each(const Visit& visit) {
        for (Block& block : blocks_)
            for (std::size_t offset = block.begin(); offset < block.used(); offset += block.at(offset).size)
                visit(block.at(offset));
    }

private:
    Blocks blocks_; ///< only a single block may be empty
};

} // namespace muster::detail::mail

namespace muster {
/// Not in an installed header, where it would clash with users' own names.
namespace mail = detail::mail; // NOLINT(misc-unused-alias-decls)
} // namespace muster

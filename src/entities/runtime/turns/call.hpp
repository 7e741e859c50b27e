// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A Call is one invocation of an entity's handler or hook. The Call holds the message and the asker's
/// address, so that the entity's code can reply and read its context without further arguments.
#include "entities/runtime/common/actor_context.hpp"
#include "transaction.hpp"
#include <fmt/format.h>
#include <vector>

namespace muster::sharding {

class TurnOwner;

/// A message that is about to be handled. It borrows from a Delivery or a EntityLetter.
struct Incoming {
    static Incoming of(const EntityLetter& letter) noexcept {
        return {letter.manifest,
                letter.payload,
                letter.chain,
                letter.trace_context,
                letter.asker.empty() ? nullptr : &letter.asker,
                nullptr,
                letter.time,
                letter.queued_at};
    }
    EntityLetter keep() const;
    ReturnAddress return_address() const;

    std::string_view manifest{};
    std::string_view payload{};
    std::string_view chain{};
    std::string_view trace_context{};
    const ReturnAddress* asker = nullptr;
    const Delivery* ask = nullptr; ///< in place of `asker`
    AskTime time{};
    Instant queued_at = Instant::max();
    std::uint64_t attempt = 1; ///< of a reminder or a send
    std::uint64_t ticks = 1;   ///< of a periodic reminder
};

class Call : public detail::TurnReply {
public:
    /// Makes a call the current one of this thread.
    class Scope {
    public:
        explicit Scope(const Call* call) noexcept;
        ~Scope();
        Scope(const Scope&) = delete;
        Scope& operator=(const Scope&) = delete;

    private:
        const Call* outer_;
    };

    Call(const ActorContext& context, std::string_view key, const Incoming& message) noexcept
        : context_(&context), key_(key), message_(message) {}
    Call(const Call&) = delete;
    Call& operator=(const Call&) = delete;
    virtual ~Call() = default;

    /// Null outside of entities.
    static const Call* current() noexcept;

    // Only the first outcome reaches the asker.
    void reply(detail::Encodable value) override;
    void fail(const Error& why) override;
    void reject(const Error& why) override;
    Responder defer() override;
    /// Logs `why`, and fails the ask.
    void report(Trouble trouble, const Error& why);
    /// The same for a turn that its host abandons.
    void interrupt(const Error& why);

    /// Whether a message that this call sends without awaiting it must go to hold().
    bool holds_outputs() const noexcept { return transaction != nullptr || checker != nullptr; }
    /// The output waits for the commit of the transaction, or else for release_outputs().
    void hold(Transaction::Output output) const;
    /// Sends what a plain Actor has held, or drops it if its change of the state is refused. This is due
    /// before the turn replies, awaits a message, suspends or ends, so that nothing overtakes an output.
    void release_outputs() const {
        if (!held_.empty()) [[unlikely]]
            release_held_outputs();
    }

    std::span<const std::byte> trace_context() const noexcept { return payload_of(message_.trace_context); }
    std::uint64_t attempt() const noexcept { return message_.attempt; }
    std::uint64_t ticks() const noexcept { return message_.ticks; }
    const ActorContext& context() const noexcept { return *context_; }
    const AskTime& time() const noexcept { return message_.time; }
    /// Instant::max() for a tell that has not waited at its key.
    Instant arrived_at() const noexcept {
        return time() ? time().deadline - time().timeout : message_.queued_at;
    }
    std::string_view key() const noexcept { return key_; }
    /// For an ask that this call awaits.
    virtual std::chrono::milliseconds limit_timeout(std::chrono::milliseconds timeout) const noexcept {
        return timeout;
    }
    /// Ends the payload of an ask. `call` awaits it, or is null.
    static void append_ask_trailer(fmt::memory_buffer& out, const Call* call,
                                   std::chrono::milliseconds timeout, std::string_view idempotency_key);
    /// It is the on_stop of a shard that ends for good.
    virtual bool is_last_hook() const noexcept { return false; }
    /// 0 for a plain call, which awaits nothing.
    std::uint64_t id() const noexcept { return id_; }
    /// The first error that has gone to the asker, or would have for a tell.
    const Error* refusal() const noexcept { return refusal_.get(); }

    bool has_asker() const noexcept { return message_.ask != nullptr || message_.asker != nullptr; }
    std::string_view manifest() const noexcept { return message_.manifest; }
    /// Its payload is valid only until the call suspends.
    const Incoming& message() const noexcept { return message_; }

    Transaction* transaction = nullptr; ///< null unless it is one; its outcome waits there
    TurnOwner* checker = nullptr;       ///< null unless its reply and outputs need check_change()

private:
    friend class Turn;
    friend class Turns;
    void fail_asker(const Error& why);
    void release_held_outputs() const;

    const ActorContext* context_;
    std::string_view key_;
    Incoming message_;
    std::uint64_t id_ = 0;
    std::unique_ptr<Error> refusal_;
    mutable std::vector<Transaction::Output> held_;
};

} // namespace muster::sharding

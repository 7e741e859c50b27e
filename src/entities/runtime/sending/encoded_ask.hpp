// SPDX-License-Identifier: Apache-2.0
#pragma once
/// EncodedAsk: the message of an ask or an async_ask to an entity, from the call until the Router has it.
#include "actor_sender.hpp"

namespace muster::sharding {

class EncodedAsk {
public:
    EncodedAsk(const detail::ActorLink& link, std::string_view key, const detail::ActorMessage& message,
               std::chrono::milliseconds timeout, detail::ActorLink::Purpose purpose);
    /// Copies a large payload too, because its margins serve only one transmission.
    EncodedAsk(const EncodedAsk& other);
    EncodedAsk(EncodedAsk&&) noexcept = default;
    EncodedAsk& operator=(const EncodedAsk&) = delete;
    ~EncodedAsk() = default;

    /// False if the type is not started, or the message could not be encoded.
    bool is_valid() const noexcept { return !error_; }
    /// Why it cannot be sent now, or null. Counts the failure. Call it once.
    std::unique_ptr<Error> take_refusal();
    /// Once, if there was no refusal.
    void send(const NodeInternals::Asker& asker);

    std::string_view key() const noexcept { return {bytes_.data(), trace_at_}; }
    // Only if the type is started.
    const ActorSender& sender() const noexcept { return *sender_; }
    std::size_t shard() const noexcept { return shard_of_key(key(), sender_->group().options().count); }

private:
    std::shared_ptr<ActorSender> sender_;
    std::unique_ptr<Error> error_;
    std::string_view manifest_;
    std::chrono::milliseconds timeout_;
    std::size_t trace_at_;
    std::size_t payload_at_ = 0;
    bool interleaves_;
    bool has_idempotency_key_;
    Slice large_;              ///< a large payload, with margins
    fmt::memory_buffer bytes_; ///< the key, the trace context and a small payload
};

/// The error for a reply that the Serializer has refused with `why`.
Error undecodable_reply(std::string_view type, std::string_view key, Error why);

} // namespace muster::sharding

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// SendWakes: wakes the recipients of one loop's committed sends, and slows the senders whose sends pile up.
#include "sharding/actors/common/actor_context.hpp"
#include "sharding/actors/common/actor_loop.hpp"
#include <set>

namespace muster::sharding {

/// A lost Wake costs only time, since the poller finds every send.
class SendWakes {
public:
    struct Recipient {
        const std::string& type() const noexcept;
        bool operator<(const Recipient& other) const noexcept {
            return std::tie(key, type()) < std::tie(other.key, other.type());
        }

        std::shared_ptr<ActorSender> way;
        std::string key;
    };
    struct Send {
        Recipient recipient;
        std::string record; ///< the message of its row
    };

    /// Pauses the entity of this loop that has that key, if it is active.
    using PauseSender = std::function<void(std::string_view key, Duration time)>;

    SendWakes(const ActorContext& context, ActorLoop& loop, LoopCount& waiting_sends,
              PauseSender pause_sender)
        : context_(context), loop_(loop), waiting_sends_(waiting_sends),
          pause_sender_(std::move(pause_sender)) {}
    ~SendWakes();
    SendWakes(const SendWakes&) = delete;
    SendWakes& operator=(const SendWakes&) = delete;

    /// A large send counts as several, since its recipient reads all that wait at once.
    static std::size_t weight_of(std::string_view message) noexcept { return 1 + message.size() / 4096; }

    void add(std::string_view sender, std::span<const Send> sends);
    /// For an entity that has just sent to it.
    Duration pause_for(const Recipient& recipient) const;

private:
    /// One Wake is under way for each, or waits to be repeated.
    struct Outbox {
        std::size_t rows = 0;
        std::size_t sends = 0;
        std::set<std::string, std::less<>> senders; ///< since that Wake
        std::uint64_t failures = 0;
        std::optional<Alarm> retry;
    };
    using Outboxes = std::map<Recipient, Outbox>;

    void wake(Outboxes::iterator outbox);
    void wake_later(Outboxes::iterator outbox);
    void pause_senders(const std::set<std::string, std::less<>>& senders, std::string_view reply) const;

    const ActorContext& context_;
    ActorLoop& loop_;
    LoopCount& waiting_sends_;
    const PauseSender pause_sender_;
    Outboxes outboxes_;
};

} // namespace muster::sharding

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// SendWakes: wakes the recipients of one loop's committed sends, and slows the senders whose sends pile up.
#include "sharding/actors/actor_context.hpp"
#include "sharding/actors/turns/actor_loop.hpp"
#include <set>

namespace muster::sharding {

class ActorHost;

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

    explicit SendWakes(ActorHost& host) noexcept : host_(host) {}
    ~SendWakes();
    SendWakes(const SendWakes&) = delete;
    SendWakes& operator=(const SendWakes&) = delete;

    /// A large send counts as several, since its recipient reads all that wait at once.
    static std::size_t weight_of(std::string_view message) noexcept { return 1 + message.size() / 4096; }

    void add(std::string_view sender, std::span<const std::pair<Recipient, std::string>> sends);
    /// For an entity that has just sent to it.
    Duration pause_for(const Recipient& recipient) const;

private:
    /// One Wake is under way for each, or waits to be repeated.
    struct Pile {
        std::size_t rows = 0;
        std::size_t sends = 0;
        std::set<std::string, std::less<>> senders; ///< since that Wake
        std::uint64_t failures = 0;
        std::optional<Alarm> retry;
    };
    using Piles = std::map<Recipient, Pile>;

    void wake(Piles::iterator pile);
    void wake_later(Piles::iterator pile);
    void pause_senders(const std::set<std::string, std::less<>>& senders, std::string_view reply) const;

    ActorHost& host_;
    Piles piles_;
};

} // namespace muster::sharding

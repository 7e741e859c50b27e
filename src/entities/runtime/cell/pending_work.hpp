// SPDX-License-Identifier: Apache-2.0
#pragma once
/// PendingWork: what waits for one key. An idle key has none, which keeps it small.
#include "backlog.hpp"
#include "cell_host.hpp"
#include "entities/runtime/common/back_off.hpp"
#include "entities/runtime/store_access/key_command.hpp"

namespace muster::sharding {

class PendingWork {
public:
    PendingWork(CellHost& host, EntityPort& key);

    bool is_empty() const noexcept {
        return backlog.empty() && !inheritance && loan == 0 && !alarm.is_set() && !command;
    }

    void enqueue(EntityLetter letter);
    /// `manifest` is that of the message which the timer's letter stands for.
    void enqueue_timer(EntityLetter letter, std::string_view manifest);
    /// Tells the sender of the last letter to wait, if too many letters do.
    void notify_if_busy(const UniqueAddress& sender, const detail::ActorHandler& handler);

    /// For an entity that is to end. It needs a moment without turns, but its turns may await its letters.
    const EntityLetter* next_before_end(LifeCycle life, bool has_exclusive_turn);
    /// Its entity has ended.
    void forget_entity();
    /// An inactive key starts again only for its letters, or to save its state.
    void on_shard_closing(LifeCycle life);

    /// Calls `visit` for the idempotency keys of the waiting asks, oldest first, until it returns false.
    void visit_idempotency_keys(const std::function<bool(std::string_view)>& visit) const;

    // These fail the asks, and count the tells.
    void drop_all(const Error& why);
    void drop_idempotent_asks(const Error& why);
    /// A discarded entity handles nothing, and ends only after its turns, which may be waiting for these
    /// askers.
    void drop_awaited_interleavers();
    /// How long the tells wait for a start that succeeds.
    enum class TellsWait : std::uint8_t { NotAtAll, ForAWhile, UntilStoreReturns };
    /// An asker learns the cause and can retry, but the sender of a tell cannot.
    void drop_after_failed_start(const Error& why, TellsWait wait);

    /// For a tell whose turn would have lost a newer build's fields. As after a failed start, it waits for a
    /// while, in which its shard may move to that build. `is_cause`: no other turn has overlapped its own.
    void keep_refused_tell(EntityLetter tell, const Error& why, bool is_cause);
    /// Whether that wait has just ended. The cause is then dropped, and any other tell runs once more.
    bool give_up_refused_tell();
    /// Whether such a tell waits. No letter may pass it, so this fails the waiting asks.
    bool hold_behind_refused_tell();

    KeyRecord take_record();
    /// Appends the record's letters.
    void restore(KeyRecord record);
    /// For a letter that goes to another host.
    void pack(EntityLetter& letter) const;

    void back_off(BackOff pauses);
    void reset_back_off() noexcept;

    Backlog backlog;
    QueuePace pace;
    std::unique_ptr<KeyCommand> command;
    std::optional<Inheritance> inheritance;
    std::optional<Borrow> borrow; ///< the entity is on another host
    bool is_relaying = false;     ///< for `borrow`
    std::vector<ReturnAddress>
        relayed_askers;        ///< of the newest asks with idempotency keys that its holder has taken
    std::uint64_t loan = 0;    ///< the number under which this host holds the key
    Alarm alarm;               ///< drives the key
    Instant not_before{};      ///< of the next activation, relay or admission
    unsigned attempts = 0;     ///< of those
    bool is_prolonged = false; ///< the exclusive turn began although the entity is to end

private:
    struct RefusedTell {
        Error why;
        Instant waits_until;
        bool is_cause;
    };

    bool admits_interleaver();
    bool may_tell_wait(Instant until) const;

    CellHost& host_;
    EntityPort& key_;
    std::size_t admitted_ = 0; ///< interleaving letters that may run although the entity is to end
    std::optional<Instant> failing_since_; ///< the first of the failed starts that tells have waited through
    std::unique_ptr<RefusedTell> refused_; ///< of the first letter
};

} // namespace muster::sharding

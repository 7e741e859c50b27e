// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The checker of Actors. It knows only what entities and their callers observe.
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <muster/sharding/actor/base.hpp>
#include <muster/sharding/shard_group.hpp>
#include <muster/time.hpp>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

namespace muster::sim {

/// The history of all keys. Calls come in the order of virtual time. checker.hpp describes the invariants
/// that it reports.
class ActorHistory {
public:
    /// Names a sender, an entity, a message, a timer or a reminder. Later ones are higher, and none is 0.
    using Id = std::uint64_t;
    /// Names a state. Each change makes a new one from the previous; 0 is the state of a new entity.
    using Stamp = std::uint64_t;
    using Report = std::function<void(std::string invariant, std::string detail)>;

    struct Key {
        std::size_t cluster = 0; ///< later clusters are higher; they share only the store
        std::string name;
        auto operator<=>(const Key&) const = default;
    };
    struct Rules {
        /// Nodes only join and leave: no state, tell or timer may be lost.
        bool is_graceful = false;
        bool saves_on_stop = false;
        std::optional<Duration> idle_timeout{};
    };
    enum class Turn : std::uint8_t { Start, Ordinary, Interleaving, Stop };

    ActorHistory(Rules rules, std::function<Instant()> now, Report report)
        : rules_(rules), now_(std::move(now)), report_(std::move(report)) {}

    Id next_id() noexcept { return ++last_id_; }
    bool is_graceful() const noexcept { return rules_.is_graceful; }
    void excuse_losses() noexcept { rules_.is_graceful = false; }

    // --- entities
    /// `host` names the process in reports.
    Id started(const Key& key, std::string host, StartReason reason, Stamp state);
    /// The entity has called passivate().
    void passivates(Id entity) { entities_.at(entity).passivates = true; }
    void stops(Id entity, StopReason reason);
    // These two report nothing, since a process that is torn down calls them.
    void destroyed(Id entity) noexcept;
    void left(Id entity, Turn turn) noexcept;
    void entered(Id entity, Turn turn);
    /// Its code runs, as after a suspension.
    void acts(Id entity);
    /// Returns the entity's new state.
    Stamp changed(Id entity, Stamp state);

    // --- messages
    /// The tell was queued.
    void accepted(Id message, const std::string& key) { owed_tells_.emplace(message, key); }
    void delivered(Id entity, Id sender, Id message, bool interleaves);

    // --- timers, which keep their entity alive
    Id timer_set(Id entity, Duration after);
    void timer_rang(Id entity, Id timer);

    // --- the store
    /// save() has returned, and `state` was the entity's when it was called.
    void saved(Id entity, Stamp state);
    void save_failed(Id entity) { entities_.at(entity).key->second.may_revert = true; }
    /// remind() has returned.
    void reminder_set(Id entity, Id reminder);
    /// Its handler has reached its end.
    void reminder_handled(Id reminder);

    /// The invariant that breaks if nothing more happens, and the detail.
    std::optional<std::pair<std::string, std::string>> first_debt() const;

private:
    struct KeyState {
        Id owner = 0; ///< the entity that has started last
        Stamp state = 0;
        Instant used_at{};
        bool may_revert = false; ///< to the stored state, or to none without a store
        bool is_dormant = false; ///< it has moved, and may be passivated without a call
        /// By its own call, and no message since. Further entities may start only to repeat a failed save.
        bool was_passivated = false;
        std::set<Id> timers; ///< that are owed
    };
    struct EntityState {
        std::pair<const Key, KeyState>* key = nullptr;
        std::string host;
        std::optional<Turn> exclusive{};
        std::size_t interleaving = 0;
        std::optional<StopReason> stop{};
        bool passivates = false;
        bool is_alive = true;
    };
    struct Commit {
        Stamp state = 0;
        std::size_t cluster = 0;
    };

    static std::string name_of(const EntityState& entity);
    bool descends(Stamp state, Stamp ancestor) const;
    bool may_be_idle(const KeyState& key) const;
    void check_inheritance(const EntityState& entity, StartReason reason, Stamp state);

    Rules rules_;
    std::function<Instant()> now_;
    Report report_;
    Id last_id_ = 0;
    std::map<Key, KeyState> keys_;
    std::map<Id, EntityState> entities_;
    std::vector<Stamp> parents_{0}; ///< by stamp
    /// By sender, key, and whether it interleaves.
    std::map<std::tuple<Id, std::string, bool>, Id> last_messages_;
    std::map<Id, std::string> owed_tells_;
    std::map<Id, Instant> unrung_timers_;   ///< their earliest times
    std::map<std::string, Commit> commits_; ///< the latest that was acknowledged, by key
    std::map<Id, std::string> owed_reminders_;
};

} // namespace muster::sim

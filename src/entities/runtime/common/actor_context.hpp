// SPDX-License-Identifier: Apache-2.0
#pragma once
/// ActorContext holds what all loops of one entity type share on a node: the options, the handlers, the store
/// and the reporting of failures. The type's keys are spread over several loops, so any thread may use the
/// context.
#include "declared_messages.hpp"
#include "entities/shards/group/group_impl.hpp"
#include "message_shapes.hpp"
#include "records.hpp"
#include "wire/archive_losses.hpp"
#include <atomic>
#include <map>
#include <muster/sharding/actor/base.hpp>
#include <muster/sharding/shard_group.hpp>
#include <mutex>

namespace muster::sharding {

class Generation;
class ShapeRegistry;
class Storage;
class Takeovers;
class ActorRegistry;

/// Failures that are logged and counted.
enum class Trouble : std::uint8_t {
    TurnFailed,
    TurnTimedOut,
    TurnAbandoned,
    Rejected,
    StartFailed,
    SaveFailed,
    KeyLost,
    ReminderFailing,
    AskExpired,
    Dropped,
};

/// A node has this shared object while sim::EntityKit wants its entities passivated after every turn.
struct EagerPassivation {
    static constexpr std::string_view name = "eager passivation";
};

/// The loans that this node holds.
class LoanIndex {
public:
    void add(RunningLoan loan);
    /// Its entity has stopped, and its Return is under way.
    void note_returning(std::uint64_t number);
    void note_returned() noexcept { --returning_; }
    std::vector<RunningLoan> running() const;
    bool has_running() const;
    bool has_returning() const noexcept { return returning_ > 0; }

private:
    mutable std::mutex mutex_;
    std::map<std::uint64_t, RunningLoan> running_;
    std::atomic<std::size_t> returning_{0};
};

struct ActorContext {
    ActorContext(const ClusterDaemonHandle& daemon, ActorOptions settings, detail::ActorType actor_type);

    const detail::ActorHandler* find(std::string_view manifest) const noexcept {
        for (const detail::ActorHandler& handler : type.handlers)
            if (handler.manifest == manifest) return &handler;
        return nullptr;
    }
    std::uint16_t index_of(const detail::ActorHandler& handler) const noexcept {
        return static_cast<std::uint16_t>(&handler - type.handlers.data());
    }
    /// Whether its entities write their changed states when they stop.
    bool saves_at_stop() const noexcept { return storage && type.state_of && !type.is_durable; }
    static Error unknown(std::string_view manifest);
    Error lacks_state() const;

    /// `during` is a manifest or the name of a hook.
    void report(Trouble trouble, std::string_view key, std::string_view during, const Error& cause) const;
    /// Empty for a tell.
    Responder responder(const ReturnAddress& asker) const;
    /// Counts a letter that will not be handled, and interrupts its ask.
    void drop(std::string_view key, const EntityLetter& letter, const Error& why) const;
    /// Counts an ask that does not run because of overload, and fails it.
    void refuse(Responder asker, const char* why) const;
    /// Fails the node's leave.
    void note_unsaved(const Error& cause) const;
    /// Counts and logs tells that have run, and whose commit is absent or may be. Then as note_lost_tell().
    void report_uncommitted_tells(std::string_view key, std::size_t count, const Error& cause) const;
    /// Fails the leave of a node that is stopping, if the type has a store.
    void note_lost_tell(const Error& cause) const;
    /// Counts each write of such a state, and logs some.
    void note_oversized_state(std::string_view key, std::size_t bytes, Instant now) const;
    /// Logs, at a limited rate, the ticks of a periodic reminder that had no turn of their own.
    void note_skipped_ticks(std::string_view key, std::string_view during, std::uint64_t ticks,
                            Instant now) const;
    /// Warns of each kind of loss once.
    void report_losses(const wire::ArchiveLosses& losses) const;
    /// Logs once that a state has made two objects of one behind two shared_ptrs.
    void report_sharing(std::string_view advice) const;
    void add_entities(std::int64_t keys) noexcept;
    void count_start() const;

    const NodeInternals node;
    const ActorOptions options; ///< without its store
    const detail::ActorType type;
    const MessageShapes message_shapes{type.handlers};
    const DeclaredMessages declared_messages{node.shapes(), options.name, type.messages};
    const std::string message_path;
    const std::string control_path;
    const std::shared_ptr<TypeMeter> meter = TypeMeter::of(node, options.name);
    const bool passivates_eagerly = node.find<EagerPassivation>(EagerPassivation::name) != nullptr;

    // Set before the first shard begins.
    std::shared_ptr<ShardGroup::Impl> group;
    std::shared_ptr<ActorSender> sender;
    std::shared_ptr<ActorRegistry> registry;
    std::shared_ptr<Storage> storage;       ///< null without a store
    std::shared_ptr<Generation> generation; ///< as `storage`
    std::shared_ptr<ShapeRegistry> shapes;
    std::shared_ptr<Takeovers> takeovers;
    std::size_t loops = 1;

    LoanIndex loans;
    /// The group ends its shards for good, and may say goodbye. No lent turn resumes from then on.
    std::atomic<bool> is_halted{false};
    std::atomic<std::size_t> entities{0};
    std::atomic<std::size_t> waiting_keys{0}; ///< those of `entities` that are in a StartQueue

private:
    // Valid inside NodeInternals::with_runtime.
    Counter* started_ = nullptr;
    Gauge* held_ = nullptr;

    mutable std::atomic<Instant> oversized_quiet_until_{Instant::min()};
    mutable std::atomic<Instant> skipped_quiet_until_{Instant::min()};
    mutable std::atomic<bool> has_reported_sharing_{false};
    mutable std::atomic<bool> has_reported_comparator_{false};
};

/// Where a node receives the messages about a type that are not for one of its keys.
std::string control_path_of(std::string_view type);
/// What an exception means to an asker.
Error error_of_thrown(const std::exception_ptr& thrown);
/// An asker gets only the code and the advice, so this moves the rest into the advice.
Error for_asker(const Error& error);
/// The same for an error that no code of the application has caused. The asker may retry after a failover.
Error interruption_by(const Error& error);

} // namespace muster::sharding

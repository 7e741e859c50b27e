// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Shards as a user of ShardGroup, with the protocol of 5f064bc for rolling upgrades (protocol.md §23.5).
#include "local_shards.hpp"
#include <muster/node/ownership_lease.hpp>
#include <muster/node/services.hpp>
#include <muster/sharding/shard_group.hpp>
#include <mutex>
#include <optional>
#include <utility>

namespace muster {

/// With the role, the group always runs and *assigns* shards to this node. Normally an assigned shard begins
/// at once. While any member may hold a shard outside the group, this node first asks all members for it, as
/// 5f064bc does.
///
/// Works on the Runtime's thread. Its owner may be another one, so everything except runs() happens under a
/// mutex, which is recursive because the program's ShardWork may destroy the Shards that call it.
class Shards::Impl : public std::enable_shared_from_this<Impl> {
public:
    Impl(ClusterDaemonHandle& node, std::string_view name, std::size_t count, ShardWork work,
         std::string role);

    result<void> start();
    void stop() noexcept;
    bool runs(std::size_t shard) const noexcept { return local_.runs(shard) && lease_.is_valid(); }
    std::size_t count() const noexcept { return local_.count(); }

private:
    enum class Mode : std::uint8_t {
        Unknown, ///< until the first poll has ended; nothing begins
        Asking,  ///< a shard begins when all members have let go of it
        Direct,  ///< a shard begins when it is assigned
    };
    struct Asker {
        UniqueAddress node;
        ActorAddress answer_to;
    };
    struct Shard {
        bool is_assigned = false;
        bool is_ours = false;     ///< assigned; with an older member, placed here by owner_of()
        bool is_takeover = false; ///< assigned without a hand-over from a node that ran it
        bool is_asked_for = false;
        bool has_failed = false; ///< its begin threw; cleared after a pause
        std::uint64_t epoch = 0; ///< of its assignment
        std::uint64_t round = 0; ///< of asks: replies to an earlier one do not count
        std::size_t missing = 0; ///< replies
        std::vector<Asker> askers;
    };
    struct Poll {
        std::size_t missing = 0;
        bool is_clean = false;
        std::chrono::milliseconds pause{};
        Registration next; ///< set while the next poll must wait
    };
    struct Look {
        bool is_due = false;
        Registration call;
    };

    /// For what the node calls back: `call(*this, ..)` under the mutex, and nothing once this has stopped.
    template <class Call>
    auto unless_stopped(Call call) {
        return [weak = weak_from_this(), call = std::move(call)](const auto&... told) {
            const auto self = weak.lock();
            if (!self) return;
            const std::scoped_lock lock{self->mutex_};
            if (!self->has_stopped_) call(*self, told...);
        };
    }

    // --- shards.cpp: the group, and which shards run here
    ShardHost host();
    void on_assigned(ShardStart start);
    std::string on_unassigned(std::size_t shard);
    void look();
    /// Once for all who ask for the same one: hundreds of members may come at a time.
    void look_later(Look& look, std::chrono::milliseconds delay);
    bool may_begin(std::size_t shard);
    bool awaits_margin(std::size_t shard);
    /// Whether a removal margin is running. If so, look() follows at its end.
    bool awaits_removals();
    void begin(std::size_t shard);
    void let_go(std::size_t shard);
    void log_failure(std::string_view code, std::size_t shard) const;

    // --- upgrade.cpp: the protocol of 5f064bc, and when it is needed
    void note_members(const DaemonSnapshot& now);
    void use_asks();
    bool holds_outside_group() const;
    void poll();
    /// The group has placed shards since another member joined, or the time is up.
    void end_grace();
    void on_polled(const result<Answer>& reply);
    void end_poll();
    void poll_after(std::chrono::milliseconds pause);
    void ask_for_some();
    void ask_for(std::size_t shard);
    void on_reply(std::size_t shard, std::uint64_t round, bool was_understood, const result<Answer>& reply);
    void stop_asking(std::size_t shard);
    void on_ask(const Delivery& ask);
    void reply_to_askers(std::size_t shard);
    /// This node exits. Takes `done` away if somebody is left who may ask for its shards.
    void hand_over(UniqueFunction<void()>& done);
    void exit_if_done();

    ClusterDaemonHandle& node_;
    const NodeServices services_;
    const OwnershipLease lease_;
    const std::string name_;
    const std::string path_;         ///< of 5f064bc
    const std::string service_path_; ///< a member without these Shards answers not_found there, sink or not
    const std::string role_;
    mutable std::recursive_mutex mutex_; ///< of everything below
    sharding::LocalShards local_;
    std::vector<Shard> shards_;
    std::optional<ShardGroup> group_;
    bool has_stopped_ = false;

    Mode mode_ = Mode::Unknown;
    std::vector<UniqueAddress> others_; ///< the members with the role, as of the last look
    bool starts_with_node_;             ///< the node was not Up at start(), and no poll has begun
    bool has_joined_ = false;
    bool has_older_member_ = false;
    bool needs_takeover_ = false; ///< a member was removed that may have held shards outside the group
    Poll poll_;
    std::size_t asked_for_ = 0;   ///< shards
    std::size_t open_asks_ = 0;   ///< a reply may bring a state
    bool waits_ = false;          ///< for removals to settle
    UniqueFunction<void()> exit_; ///< lets this node exit
    Look soon_, again_;
    Registration inbox_, service_inbox_, lease_changes_, takeover_, retry_;
    Registration grace_; ///< set while a bootstrap node waits for joiners; nothing begins
    SubscriptionHandle changes_;
};

} // namespace muster

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Placement: computes on which hosts the shards of a group should run (internals/sharding.md, Placement).
/// The advisor and the owner of a shard both use it, so that they choose targets by the same rules.
#include "messages.hpp"
#include "rendezvous_cache.hpp"
#include <muster/cluster/state/member.hpp>
#include <muster/hash.hpp>
#include <muster/time.hpp>

namespace muster::sharding {

/// The same in every release.
std::size_t shard_of_key(std::string_view key, std::size_t count) noexcept;

class Placement {
public:
    /// In the order in which hosts are preferred as targets.
    enum class Health : std::uint8_t {
        Healthy,
        Failing, ///< FailedBegins::is_failing(): gets shards only if they have no healthy host to go to
        Accused, ///< keeps its shards, and gets only those of a leaver that has no other target
        Leaving, ///< gives all its shards away
    };
    struct Host {
        Member member; ///< for the id, the age and the app_version
        std::uint32_t weight = 1;
        Health health = Health::Healthy;
        std::vector<Shard> shunned{};    ///< FailedBegins::shunned(), ascending
        std::uint64_t nested_fields = 0; ///< as in GroupSettings; a host with more has a *newer build*
    };
    /// What is known of one shard.
    struct Position {
        /// None: it needs a home. A shard whose owner is not among the hosts is left alone and not counted.
        NodeId owner = NodeId::None;
        NodeId target = NodeId::None; ///< of a move that is under way; it counts there
        bool is_pinned = false;       ///< it moves only if its owner leaves or shuns it
        bool needs_advice = true;     ///< otherwise the advice may leave it out, which saves hashes
    };
    struct Advice {
        std::vector<ShardAt> homes; ///< for shards without an owner, unless all hosts are accused or leaving
        std::vector<ShardAt> moves; ///< to start now
        /// Set if the advice covers only the shards below this one. Call advise() again after batch_pause.
        std::optional<Shard> stopped_at;
    };

    /// One advise() stops before it would hash more pairs of a shard and a host, so that the loop stays
    /// responsive. That many take a few milliseconds. The limit leaves out the second choice for a shard that
    /// must move, if its first choice is unhealthy or the hosts have different builds.
    static constexpr std::size_t hashes_per_batch = 25'000;
    static constexpr std::chrono::milliseconds batch_pause{1};

    Placement(const std::string& group, std::uint32_t count);

    /// `shards` has one element per shard. The targets depend only on the arguments, and not on the order of
    /// `hosts`. This object caches hashes, which only decides where the advice stops. It takes time in
    /// proportion to shards plus hosts, and more for each move. Call it again when a move has ended or a host
    /// has changed, until it is empty.
    ///
    /// It lists all shards that must move because their owner leaves or shuns them. Of the others it lists
    /// so many that no host takes part in more than moves_per_host() moves at once.
    Advice advise(ShardPlacement policy, std::span<const Host> hosts, std::span<const Position> shards);
    static std::size_t moves_per_host(std::size_t count) noexcept {
        return std::max<std::size_t>(4, count / 64);
    }

private:
    std::string key_front_;
    RendezvousCache owners_;
    std::vector<Shard> order_; ///< a fixed shuffle, so that a host's shards spread over its workers
};

} // namespace muster::sharding

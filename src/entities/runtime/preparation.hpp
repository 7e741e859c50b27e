// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Preparation: what a host waits for before it takes shards (internals/actors.md, Start and stop of a type).
#include "sending/actor_sender.hpp"
#include "store_access/shape_registry.hpp"
#include "store_access/site_check.hpp"

namespace muster::sharding {

/// The same on all nodes that run one program.
StopRank stop_rank_of(const detail::ActorType& type);

/// Learns the identity of the database, checks the data center and that the stored states fit, and waits for
/// the types that the entities call. Runs on the node's loop until it is done or destroyed, which any thread
/// may do.
class Preparation : public std::enable_shared_from_this<Preparation> {
public:
    /// `storage` is null without a store.
    Preparation(std::shared_ptr<ShardGroup::Impl> group, std::shared_ptr<Storage> storage,
                std::shared_ptr<ShapeRegistry> shapes, const detail::ActorType& type);
    /// Any thread; once.
    void start();
    /// Null without a store.
    const std::shared_ptr<SiteCheck>& site() const noexcept { return site_; }

private:
    void identify();
    void on_identified(const result<std::uint64_t>& database);
    void check_site();
    void check_stored_states();
    void await_fitting_states();
    void try_commit();
    void fail(const Error& why);
    void await_callees();
    void repeat(std::chrono::milliseconds after, void (Preparation::*step)());
    void warn(const Error& why) const;

    const std::shared_ptr<ShardGroup::Impl> group_;
    const std::shared_ptr<Storage> storage_;
    const std::shared_ptr<ShapeRegistry> shapes_;
    const std::shared_ptr<SiteCheck> site_;
    const detail::ActorCallees& callees_;
    const bool needs_commits_;
    HostTraits traits_{HostKind::Actors};
    std::chrono::milliseconds waited_{}; ///< for the callees, as a member
};

} // namespace muster::sharding

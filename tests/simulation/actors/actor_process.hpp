// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The application of one simulated process in a scenario with Actors.
#include "../service/account.hpp"
#include "observed_actor.hpp"

namespace muster::sim {

/// Hosts the two types and the singleton, and sends numbered messages to them.
class ActorProcess {
public:
    using Done = std::function<void(ActorHistory::Id message, const result<ActorHistory::Id>& reply)>;

    /// `store` may be null. `cluster` is asked whenever an entity starts.
    ActorProcess(ActorStage& stage, std::size_t node, const std::shared_ptr<EntityStore>& store,
                 std::function<std::size_t()> cluster);

    /// A tell without `done`, and otherwise an ask.
    template <class Message>
    void send(ActorKey to, Done done);

    const std::string& name() const noexcept { return site_.name; }
    World::Node& node() const { return stage_.world[node_]; }
    bool is_proxy() const noexcept { return node_ >= 1 && node_ <= stage_.scenario.shard_proxies; }

    /// Only with a store.
    ActorsRef<bank::Account> tills() const { return tills_.value().ref(); }

    static constexpr const char* tills_name = "tills";
    bool is_leaving = false;

private:
    template <class Started>
    Started start(const char* name, ActorKey::Type type, const std::shared_ptr<EntityStore>& store);
    template <class Message>
    result<void> tell(ActorKey to, const Message& message) const;

    ActorStage& stage_;
    const std::size_t node_;
    const ActorHistory::Id id_;
    const actors::Site site_;
    Actors<actors::Front> fronts_;
    Actors<actors::Back> backs_;
    SingletonActor<actors::Lone> lone_;
    std::optional<Actors<bank::Account>> tills_;
};

} // namespace muster::sim

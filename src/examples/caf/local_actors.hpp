// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The actors of this process that other nodes know.
#include <boost/unordered/unordered_flat_map.hpp>
#include <caf/actor_system.hpp>
#include <deque>
#include <map>
#include <memory>
#include <muster/node/actor_life.hpp>
#include <mutex>
#include <string>

namespace caf_bridge {

/// Keeps each actor until it exits, as CAF's own network layer does. Thread-safe.
class LocalActors : public std::enable_shared_from_this<LocalActors> {
public:
    /// A message that stops an actor may overtake the watch, so the latest exit reasons are kept.
    static constexpr std::size_t exits_max = 4096;

    explicit LocalActors(caf::actor_system& system) noexcept : system_(system) {}

    void add(const caf::strong_actor_ptr& actor);
    /// The first half of add(), which takes no lock of the actor. If it returns true, call observe() soon.
    bool insert(const caf::strong_actor_ptr& actor);
    void observe(caf::actor_id id);
    /// Null if the actor has exited, or no other node can know it.
    caf::strong_actor_ptr find(caf::actor_id id);
    /// As find(), but also of the latest actors that have exited.
    std::shared_ptr<muster::ActorLife> life_of(caf::actor_id id);

    /// The name ends with the actor, or when another actor takes it.
    void publish(const std::string& name, const caf::strong_actor_ptr& actor);
    /// 0 if no actor has the name.
    caf::actor_id id_of(std::string_view name);
    /// Lets go of the remaining actors. CAF ends those that nothing else refers to.
    void clear();

private:
    struct Entry {
        caf::strong_actor_ptr actor; ///< null once it has exited
        std::shared_ptr<muster::ActorLife> life;
    };
    using Entries = boost::unordered_flat_map<caf::actor_id, Entry>;

    void on_exit(caf::actor_id id);

    caf::actor_system& system_;
    std::mutex mutex_; ///< never held while CAF is called
    Entries entries_;
    std::deque<caf::actor_id> exited_; ///< oldest first
    std::map<std::string, caf::actor_id, std::less<>> names_;
};

} // namespace caf_bridge

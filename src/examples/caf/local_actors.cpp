// SPDX-License-Identifier: Apache-2.0
#include "local_actors.hpp"

#include "protocol.hpp"

namespace caf_bridge {

void LocalActors::add(const caf::strong_actor_ptr& actor) {
    if (insert(actor)) observe(actor->id());
}

bool LocalActors::insert(const caf::strong_actor_ptr& actor) {
    const std::scoped_lock lock{mutex_};
    if (entries_.contains(actor->id())) return false;
    entries_.emplace(actor->id(), Entry{actor, std::make_shared<muster::ActorLife>()});
    return true;
}

void LocalActors::observe(caf::actor_id id) {
    std::unique_lock lock{mutex_};
    const auto found = entries_.find(id);
    if (found == entries_.end() || !found->second.actor) return;
    const Entry entry = found->second;
    lock.unlock();
    system_.registry().put(id, entry.actor); // CAF looks there when a handle comes back in a message
    // The actor keeps its life, because the last one lets the system stop before it calls this function.
    entry.actor->get()->attach_functor(
        [&system = system_, weak = weak_from_this(), id, life = entry.life](const caf::error& reason) {
            if (const auto self = weak.lock()) self->on_exit(id);
            life->end(encode_exit_reason(system, reason)).value();
        });
}

void LocalActors::on_exit(caf::actor_id id) {
    caf::strong_actor_ptr ended; // released without the lock
    const std::scoped_lock lock{mutex_};
    const auto found = entries_.find(id);
    if (found == entries_.end()) return;
    ended.swap(found->second.actor);
    exited_.push_back(id);
    if (exited_.size() <= exits_max) return;
    entries_.erase(exited_.front());
    exited_.pop_front();
}

caf::strong_actor_ptr LocalActors::find(caf::actor_id id) {
    {
        const std::scoped_lock lock{mutex_};
        if (const auto found = entries_.find(id); found != entries_.end()) return found->second.actor;
    }
    // CAF registers each actor whose handle it serializes.
    caf::strong_actor_ptr actor = system_.registry().get(id);
    if (actor) add(actor);
    return actor;
}

std::shared_ptr<muster::ActorLife> LocalActors::life_of(caf::actor_id id) {
    find(id);
    const std::scoped_lock lock{mutex_};
    const auto found = entries_.find(id);
    return found == entries_.end() ? nullptr : found->second.life;
}

void LocalActors::publish(const std::string& name, const caf::strong_actor_ptr& actor) {
    add(actor);
    {
        const std::scoped_lock lock{mutex_};
        names_[name] = actor->id();
    }
    actor->get()->attach_functor([weak = weak_from_this(), name, id = actor->id()] {
        const auto self = weak.lock();
        if (!self) return;
        const std::scoped_lock lock{self->mutex_};
        if (const auto found = self->names_.find(name); found != self->names_.end() && found->second == id)
            self->names_.erase(found);
    });
}

caf::actor_id LocalActors::id_of(std::string_view name) {
    const std::scoped_lock lock{mutex_};
    const auto found = names_.find(name);
    return found == names_.end() ? 0 : found->second;
}

void LocalActors::clear() {
    Entries left; // released without the lock
    {
        const std::scoped_lock lock{mutex_};
        left.swap(entries_);
        exited_.clear();
        names_.clear();
    }
    // CAF destroys its registry after its scheduler, which an actor needs for its last steps.
    for (const auto& entry : left) system_.registry().erase(entry.first);
}

} // namespace caf_bridge

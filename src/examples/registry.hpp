// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Names for actors, found from every node. Each name is kept by one member, which everybody knows without
/// asking: DaemonSnapshot::owner_of().
#include <functional>
#include <map>
#include <memory>
#include <muster/muster.hpp>
#include <muster/node/typed.hpp>
#include <string>
#include <utility>

namespace example {

struct Publish {
    static constexpr auto manifest = "registry.publish";
    std::string name, actor;
};
struct Find {
    static constexpr auto manifest = "registry.find";
    std::string name;
};
struct Found {
    static constexpr auto manifest = "registry.found";
    std::string actor; ///< empty: nobody has that name
};

/// One of these runs on each node, on the Runtime's thread.
class Registry {
public:
    explicit Registry(muster::ClusterRemoteAdapter& node)
        : node_(node), typed_(node),
          publishes_(typed_
                         .receive<Publish>("/user/registry/publish",
                                           [this](const Publish& p, const muster::Delivery& d) {
                                               keep(p, *d.from());
                                               return Found{p.actor};
                                           })
                         .value()),
          finds_(typed_
                     .receive<Find>("/user/registry/find",
                                    [this](const Find& f) {
                                        const auto kept = kept_.find(f.name);
                                        return Found{kept == kept_.end() ? "" : kept->second.actor};
                                    })
                     .value()),
          changes_(
              node.events().subscribe(muster::EventCategory::Member, [this](const muster::ClusterEvent&) {
                  for (const auto& [name, actor] : own_) tell_owner(name, actor); // it may be another one now
              })) {}

    /// From now on every node finds `actor`, which is one of this node, for as long as the node is a member.
    void publish(const std::string& name, const muster::ActorAddress& actor) {
        own_[name] = actor.to_string();
        tell_owner(name, own_[name]);
    }

    void find(const std::string& name, std::function<void(muster::result<Found>)> done) {
        const auto owner = node_.snapshot().owner_of(name);
        if (!owner)
            return done(muster::Error{muster::Errc::not_found, name, "this node is not a member yet", {}});
        typed_.async_ask<Found>(at(*owner, "/user/registry/find"), Find{name}, std::chrono::seconds(1),
                                std::move(done));
    }

private:
    struct Kept {
        std::string actor;
        muster::Registration watch;
    };

    static muster::ActorAddress at(const muster::Member& member, std::string_view path) {
        return muster::ActorAddress::of(member.address(), path).value();
    }

    void keep(const Publish& p, const muster::UniqueAddress& publisher) {
        const auto forget = [this, name = p.name](muster::NodeFate) { kept_.erase(name); };
        kept_.insert_or_assign(p.name, Kept{p.actor, node_.watch_node(publisher, forget)});
    }

    void tell_owner(const std::string& name, const std::string& actor) {
        const auto owner = node_.snapshot().owner_of(name);
        if (!owner) return;
        const auto again = [this, name, alive = std::weak_ptr<void>(alive_)](muster::result<Found> told) {
            // Other errors come with a change of the members, upon which everything is told anew.
            if (alive.expired() || told || told.error() != muster::Errc::timed_out) return;
            if (const auto own = own_.find(name); own != own_.end()) tell_owner(name, own->second);
        };
        typed_.async_ask<Found>(at(*owner, "/user/registry/publish"), Publish{name, actor},
                                std::chrono::seconds(1), again);
    }

    muster::ClusterRemoteAdapter& node_;
    muster::TypedNode typed_;
    std::map<std::string, std::string> own_;                ///< published by this node
    std::map<std::string, Kept> kept_;                      ///< kept here for others
    std::shared_ptr<void> alive_ = std::make_shared<int>(); ///< an answer may come after this object
    muster::Registration publishes_, finds_;
    muster::SubscriptionHandle changes_;
};

} // namespace example

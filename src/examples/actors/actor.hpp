// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What an application of this actor system uses.
#include <memory>
#include <muster/actor_address.hpp>
#include <string>

namespace actors {

using muster::ActorAddress;

struct Message {
    std::string type;
    std::string body;
    ActorAddress sender;
};

class Actor;

/// What an actor can do. Use it only inside the actor's own functions.
class Context {
public:
    virtual ~Context() = default;
    /// Names this incarnation of the node, so it never reaches an actor of a later one.
    virtual const ActorAddress& address() const = 0;
    /// Never blocks. If the recipient is behind, this actor is suspended after its current call. So actors
    /// that flood each other in a cycle stop for good.
    virtual void send(const ActorAddress& to, std::string type, std::string body) = 0;
    /// Does not suspend this actor, so a request and its response are no cycle. Call it once for a request.
    virtual void respond(const Message& request, std::string type, std::string body) = 0;
    /// on_exit() follows all messages that `other` has sent to this actor.
    virtual void watch(const ActorAddress& other) = 0;
    /// Starts an actor on this node. Throws once the node is leaving.
    virtual ActorAddress spawn(std::unique_ptr<Actor> actor) = 0;
    /// Ends this actor after its current call. What it has sent still leaves.
    virtual void exit(std::string reason) = 0;
};

/// Its functions run one at a time, on the system's threads. An exception ends it, with what() as the reason.
class Actor {
public:
    virtual ~Actor() = default;
    virtual void on_start(Context& /*self*/) {}
    virtual void on_message(Context& /*self*/, Message /*message*/) {}
    virtual void on_exit(Context& /*self*/, const ActorAddress& /*watched*/, const std::string& /*reason*/) {}
    /// Called when the mailbox is empty, and again for as long as it returns true. A source sends here.
    virtual bool on_idle(Context& /*self*/) { return false; }
};

} // namespace actors

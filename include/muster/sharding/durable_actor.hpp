// SPDX-License-Identifier: Apache-2.0
#pragma once
/// DurableActor: an entity whose turns are transactions (guide/entities.md). Actors, in actors.hpp, starts
/// it.
#include <muster/sharding/actor.hpp>
#include <muster/wire/detail/shape_of.ipp>

namespace muster {

namespace detail {

/// It is never destroyed, because a turn may still send while the program's static objects are.
template <class Message>
const std::string& shape_of_send() {
    static const std::string* const text = new std::string{wire::detail::shape_of<Message>()};
    return *text;
}

} // namespace detail

/// An Actor with a `state`, and without save(). A turn's changes to the state and the reminders, and its
/// sends, commit together. Its reply, tells and publications wait for that. A turn that throws, returns an
/// error or is cancelled is undone. Declare an on() `const` if it only reads.
///
/// A coroutine on() starts when all earlier turns have committed. What it awaits happens at once, and is
/// not undone. No message interleaves, and no on() takes a ReplyTo.
///
/// A key with nothing stored starts with the state of its constructor. The first non-const on() that succeeds
/// stores that state, even unchanged. A later one for an ask or a tell also commits if it changes nothing,
/// which checks that the row is still this entity's. Any other turn commits only if it has changed something.
///
/// A plain on() does not wait for the commit of the turn before it. A commit is repeated while the database
/// is away. Asks then fail at their deadline, and tells wait until the key is busy. If the shard moves
/// meanwhile, the next host runs the tells again once it has proved their commit absent. What the turns have
/// held back is lost if the commit has landed.
///
/// If the database refuses a commit, the asks of all its turns fail, and the entity starts again from the
/// store. A commit with tells is first repeated for a minute. Lost tells are logged, and fail a stop during
/// which they are lost.
///
/// So after a fault, on() may be called twice for a tell. A plain on() may also be called for a send that has
/// already taken effect. Only one call commits, so keep other effects in EntityContext::after_commit(), and
/// give the asks that a coroutine awaits an idempotency key. Timers are not undone.
///
///     struct Account : muster::DurableActor<Account, Pay, Credit> {
///         long state = 100;
///         void on(const Pay& pay) { state -= pay.cents; send<Account>(pay.to, Credit{pay.cents}); }
///         void on(const Credit& credit) { state += credit.cents; }
///     };
template <class Self, class... Messages>
class DurableActor : public Actor<Self, Messages...> {
public:
    using DurableActorTag = void;

protected:
    // These take effect with the turn's commit. They throw ErrorException, which fails the turn.

    /// The entity `key` of `Other` handles `message` exactly once, after this entity's earlier sends to it. A
    /// singleton's key is empty. Both types have the same database, and this node has started both. A message
    /// has at most 1 MiB, and a turn 4096 sends and reminders.
    ///
    /// A send whose turn fails is repeated, and holds back only this entity's later sends to that key. A send
    /// is never refused for a backlog. Once the recipient is 4096 sends or 16 MiB behind, this entity pauses
    /// instead, for up to 5 s at a time. Its asks with a const on() still run during the pause, and so
    /// overtake its waiting writes.
    template <class Other = Self, class Message>
    void send(std::string_view key, const Message& message) {
        static_assert(detail::Durable<Other>, "muster::DurableActor: send() reaches only a DurableActor");
        static_cast<void>(&detail::callee<Self, Other>);
        detail::ActorMessage sent = detail::message_for<Other>(message);
        sent.shape = &detail::shape_of_send<Message>;
        this->entity_context().send(typeid(Other), key, sent);
    }

    /// As Actor::remind(), but `message` takes effect exactly once. `when` is a duration or a time.
    template <class Message, class When>
    void remind(std::string_view name, const Message& message, When when) {
        static_cast<void>(Actor<Self, Messages...>::remind(name, message, when));
    }
    template <class Message>
    void remind_every(std::string_view name, const Message& message, std::chrono::milliseconds period) {
        static_cast<void>(Actor<Self, Messages...>::remind_every(name, message, period));
    }
    void cancel_reminder(std::string_view name) { static_cast<void>(ActorBase::cancel_reminder(name)); }
    /// Removes the stored state and passivates the entity. Its reminders stay. Not in on_start.
    void erase() { static_cast<void>(ActorBase::erase()); }
    void save() = delete;
};

} // namespace muster

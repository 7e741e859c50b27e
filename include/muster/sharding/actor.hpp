// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Actor: an entity whose turns may await, with timers and a state that moves and can be stored
/// (guide/entities.md). This header is enough to define and to call entities; actors.hpp starts them.
#include <muster/sharding/actor/ref.hpp>
#include <string_view>
#include <type_traits>

namespace muster {

template <class Self, class... Messages>
class Actor;

namespace detail {

struct NoState {};
template <class... Messages>
struct MessageList {};

template <class Self>
concept LacksState = std::is_same_v<decltype(Self::state), const NoState>;

template <class Self, class... Messages>
void is_default_hook(void (Actor<Self, Messages...>::*hook)(StopReason));
template <class Self>
inline constexpr bool has_on_stop = !requires { detail::is_default_hook(&Self::on_stop); };

template <class Self>
inline constinit ActorCallees callees_of{};
/// A class that derives from an entity shares its list.
template <class Self, class... Messages>
constexpr ActorCallees& callees_of_base(const Actor<Self, Messages...>* /*entity*/) noexcept {
    return callees_of<Self>;
}
template <class Self, class Other>
inline const ActorCallees::Entry callee{callees_of<Self>, typeid(Other),
                                        detail::callees_of_base(static_cast<Other*>(nullptr)),
                                        has_on_stop<Other>};

} // namespace detail

template <class Message, class Unit>
void EntityContext::remind_every(std::string_view name, const Message& message,
                                 std::chrono::milliseconds period, std::chrono::sys_time<Unit> first) const {
    const WallTime due{std::chrono::ceil<std::chrono::milliseconds>(first.time_since_epoch()).count()};
    remind_every_from(name, {detail::manifest_of<Message>(), false, detail::encodable(message)}, due, period);
}

/// The base class of an entity. `Self` has these public members:
///
/// - For each of `Messages`, `on(Message)`. It returns the message's Reply, a result of that, or an awaitable
///   of either. To reply later it is `void on(Message, ReplyTo<Reply>)`.
/// - Optionally `state`, a value that Serializer takes. It moves with the entity. With a store, save() and
///   each graceful stop write it (ActorOptions::store).
/// - Optionally `on_start(StartReason)` and `on_stop(StopReason)`, which return void or awaitable<void>.
/// - Optionally `result<State> on_unreadable_state(std::span<const std::byte>)`, which converts a state that
///   is incompatible, and `static std::string show_state_as_json(const State&)` for `muster entity show`.
///
/// A message has a default constructor, `static constexpr auto manifest = "name"`, and optionally
/// `using Reply = ..` and `static constexpr bool interleaves = true`.
///
/// Each call is a *turn*, and the entity and the message live until it ends. One turn runs at a time. Only an
/// interleaving message is also handled while another turn is suspended.
/// It sees that turn's changes, even those that are not saved. The changes of a turn that fails stay in
/// `state`, unless the type has OnFailure::Restart.
///
/// If a start fails, as when on_start throws or times out, the waiting asks fail with the cause. The waiting
/// tells keep their order, and the start is repeated for them after 100 ms, doubling up to 5 s, or at once
/// for an ask. They wait for as long as the store is away. After any other failure they are dropped and
/// counted once the starts on one host have failed for a minute, or if 512 MiB wait for the type on that
/// loop. No entity starts without its stored state.
///
/// An exception of on_stop is logged, and the state still moves. There is no on_stop in a crash, after a
/// failure, or while the node's lease is not valid.
///
/// An entity moves only between its turns. On the new host it starts with its next message, or at once if it
/// has timers. The messages to a stopping entity wait for its successor. So its on_stop must not await an ask
/// to its own key, not even through another entity.
///
///     struct Account : muster::Actor<Account, Deposit> {
///         long state = 0;
///         awaitable<long> on(Deposit deposit) { state += deposit.cents; co_await save(); co_return state; }
///     };
template <class Self, class... Messages>
class Actor : public ActorBase {
public:
    using MessageList = detail::MessageList<Messages...>;
    template <class Message>
    static constexpr bool handles = (std::is_same_v<Message, Messages> || ...);

    // `Self` hides these.
    static constexpr detail::NoState state{};
    void on_start(StartReason /*reason*/) {}
    void on_stop(StopReason /*reason*/) {}

protected:
    /// The entities of a type that this node has started, as a host or as a proxy. If it has started the type
    /// under several names, that is this entity's own or else the first.
    template <class Other = Self>
    ActorsRef<Other> actors() const {
        static_cast<void>(&detail::callee<Self, Other>);
        return ActorsRef<Other>{link_to(typeid(Other))};
    }
    template <class Other>
    SingletonRef<Other> singleton() const {
        return SingletonRef<Other>{actors<Other>()};
    }

    /// See ActorBase::save().
    template <class Entity = Self>
    [[nodiscard]] boost::asio::awaitable<void> save() {
        return ActorBase::save();
    }
    template <class Entity = Self>
        requires detail::LacksState<Entity>
    boost::asio::awaitable<void> save() = delete; // the entity has no public member named `state`

    /// Sends `message` to this entity after that time. It replaces a timer of the same name. Timers move with
    /// the entity and end with it. Throws ErrorException for a 65 537th timer, for a time above a year, and
    /// for what the Serializer refuses.
    template <class Message>
    void start_timer(std::string_view name, const Message& message, std::chrono::milliseconds after,
                     TimerOptions options = {}) {
        set_timer(name, detail::message_for<Self>(message), after, std::nullopt, options);
    }
    /// The same every `period`, which is at least 1 ms. Ticks that the entity has missed are skipped.
    template <class Message>
    void start_periodic_timer(std::string_view name, const Message& message, std::chrono::milliseconds period,
                              TimerOptions options = {}) {
        set_timer(name, detail::message_for<Self>(message), period, period, options);
    }

    /// A timer in the store: `message` is handled at least once after that time, whatever happens to the
    /// entity or the cluster. It replaces a reminder of the same name, and returns after the commit. Throws
    /// ErrorException. Due reminders are fetched every 250 ms. Set a reminder before you save the state that
    /// needs it, so that no saved state lacks it.
    template <class Message>
    [[nodiscard]] boost::asio::awaitable<void> remind(std::string_view name, Message&& message,
                                                      std::chrono::milliseconds after) {
        detail::refuse_awaited_temporary<Message>();
        return set_reminder(name, detail::message_for<Self>(message), after, std::nullopt);
    }
    /// The same at a time of the wall clock, however far off.
    template <class Message, class Unit>
    [[nodiscard]] boost::asio::awaitable<void> remind(std::string_view name, Message&& message,
                                                      std::chrono::sys_time<Unit> at) {
        detail::refuse_awaited_temporary<Message>();
        const WallTime due{std::chrono::ceil<std::chrono::milliseconds>(at.time_since_epoch()).count()};
        return entity_context().remind_at(name, detail::message_for<Self>(message), due, std::nullopt);
    }
    /// The same every `period`, until cancel_reminder(). In on_start it leaves an equal reminder as it is, so
    /// a start postpones none. A reminder that is due runs before on_start's calls replace it.
    template <class Message>
    [[nodiscard]] boost::asio::awaitable<void> remind_every(std::string_view name, Message&& message,
                                                            std::chrono::milliseconds period) {
        detail::refuse_awaited_temporary<Message>();
        return set_reminder(name, detail::message_for<Self>(message), period, period);
    }
};

} // namespace muster

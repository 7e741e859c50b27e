// SPDX-License-Identifier: Apache-2.0
// g++ 12 would destroy the message twice. tests/wire/refused/run compiles this once for each `CASE`.
#include <boost/asio/as_tuple.hpp>
#include <boost/asio/deferred.hpp>
#include <boost/asio/use_future.hpp>
#include <muster/node/typed.hpp>
#include <muster/sharding/actors.hpp>
#include <muster/sharding/topics.hpp>

namespace refused_by_gcc_12 {

enum class Case { none, temporary, tell, tell_as_tuple, ask, ask_members, reply, publish };
#undef IS
#ifndef CASE
#define CASE none
#endif
#define IS(name) (Case::CASE == Case::name)

struct Greet {
    static constexpr auto manifest = "greet";
    std::string name;
    void serialize(auto& archive, unsigned /*version*/) { archive& name; }
};
struct Greeter : muster::Actor<Greeter, Greet> {};

template <class Greeters>
boost::asio::awaitable<void> use(Greeters greeters) {
    const Greet named{"Ada"};
    if constexpr (IS(temporary)) // expect only: pass a named message
        co_await greeters.ask("a", Greet{"Ada"});
    else
        co_await greeters.ask("a", named);
}
template boost::asio::awaitable<void> use(muster::ActorsRef<Greeter>);

template <class Typed, class Topics>
boost::asio::awaitable<void> use_typed(Typed typed, Topics& topics, muster::ActorAddress to) {
    using boost::asio::use_awaitable;
    constexpr std::chrono::seconds timeout{1};
    if constexpr (IS(tell)) // expect only: pass a named message
        co_await typed.async_tell(to, Greet{"Ada"}, use_awaitable);
    if constexpr (IS(tell_as_tuple)) // expect only: pass a named message
        co_await typed.async_tell(to, Greet{"Ada"}, to, boost::asio::as_tuple(use_awaitable));
    if constexpr (IS(ask)) // expect only: pass a named message
        co_await typed.template async_ask<Greet>(to, Greet{"Ada"}, timeout, boost::asio::deferred);
    if constexpr (IS(ask_members)) // expect only: pass a named message
        co_await typed.template async_ask_members<Greet>("/a", Greet{"Ada"}, timeout, use_awaitable);
    if constexpr (IS(reply)) // expect only: pass a named message
        co_await typed.async_reply(to, Greet{"Ada"}, timeout, use_awaitable);
    if constexpr (IS(publish)) // expect only: pass a named message
        co_await topics.async_publish_value("a", Greet{"Ada"}, use_awaitable);

    const Greet named{"Ada"};
    co_await typed.async_tell(to, named, use_awaitable);
    typed.async_tell(to, Greet{"Ada"}, [](muster::result<void> /*sent*/) {});
    typed.template async_ask<Greet>(to, Greet{"Ada"}, timeout, boost::asio::use_future).wait();
}
template boost::asio::awaitable<void> use_typed(muster::TypedNode, muster::Topics&, muster::ActorAddress);

} // namespace refused_by_gcc_12

// SPDX-License-Identifier: Apache-2.0
// g++ 12 would destroy the message twice. tests/wire/refused/run compiles this once for each `CASE`.
#include <muster/sharding/actors.hpp>

namespace refused_by_gcc_12 {

enum class Case { none, temporary };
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

} // namespace refused_by_gcc_12

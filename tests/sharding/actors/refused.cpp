// SPDX-License-Identifier: Apache-2.0
// Programs with Actor that must not compile. tests/wire/refused/run compiles this once for each `CASE`.
#include <muster/sharding/actors.hpp>

namespace refused {

enum class Case { none, unlisted, no_handler, wrong_reply, no_manifest, same_manifest };
#ifndef CASE
#define CASE none
#endif
#define IS(name) (Case::CASE == Case::name)

struct Get {
    using Reply = int;
    static constexpr auto manifest = "get";
};
struct Put {
    static constexpr auto manifest = "put";
};
struct Twin {
    static constexpr auto manifest = "get";
};
struct Nameless {};

template <class Returned, class... Messages>
struct Counter : muster::Actor<Counter<Returned, Messages...>, Messages...> {
    Returned on(Get get);
    void on(Twin twin);
    void on(Nameless nameless);
};

template <class Returned, class... Messages>
auto start(muster::ClusterDaemonHandle& node) {
    return muster::Actors<Counter<Returned, Messages...>>::start(node, {.name = "counters"});
}

template <class Node>
void use(Node& node) {
    if constexpr (IS(unlisted)) // expect only: the entity does not handle this message
        start<int, Get>(node)->tell("a", Put{}).value();
    else if constexpr (IS(no_handler)) // expect only: has no public on(Message)
        start<int, Put>(node);
    else if constexpr (IS(wrong_reply)) // expect only: must return the message's Reply
        start<boost::asio::awaitable<long>, Get>(node);
    else if constexpr (IS(no_manifest)) // expect only: give the message a name
        start<int, Nameless>(node);
    else if constexpr (IS(same_manifest)) // expect only: two messages have the same manifest
        start<int, Get, Twin>(node);
    else
        start<boost::asio::awaitable<muster::result<int>>, Get>(node)->tell("a", Get{}).value();
}
template void use(muster::ClusterDaemonHandle&);

} // namespace refused

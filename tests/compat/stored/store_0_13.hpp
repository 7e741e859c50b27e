// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What 0.13.0 stored: a last record for the type "left", and a beat that names two members for "crashed".
#include "support.hpp"

namespace reader::v0_13 {

struct Add {
    static constexpr auto manifest = "add";
    using Reply = long;
    long amount = 0;
};

struct Counter : DurableActor<Counter, Add> {
    long on(Add add) { return state.total += add.amount; }

    struct State {
        long total = 0;
    } state;
};

inline void read_store(const std::string& location) {
    Host host{"muster", location};
    const auto start = [&](const std::string& type) {
        return Actors<Counter>::start(host.node, {.name = type, .count = 4, .store = host.store}).value();
    };
    const auto left = start("left");
    const auto crashed = start("crashed");
    host.join();
    check("a type whose last host has left goes on", host.ask(left, "a", Add{100}).value() == 111);
    check("a type whose beat names two members goes on", host.ask(crashed, "a", Add{100}).value() == 120);
    host.stop();
}

} // namespace reader::v0_13

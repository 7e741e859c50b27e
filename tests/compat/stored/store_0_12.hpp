// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What 0.12.0 stored: a beat that names its writer, a periodic reminder that began in the past, and a
/// reminder with the mark of an unfinished start.
#include "support.hpp"

namespace reader::v0_12 {

struct Tick {
    static constexpr auto manifest = "tick";
};
struct Read {
    static constexpr auto manifest = "read";
    using Reply = long;
};

struct Meter : DurableActor<Meter, Tick, Read> {
    void on(Tick /*tick*/) { state.ticks += static_cast<long>(entity_context().ticks()); }
    long on(Read /*ask*/) const { return state.ticks; }

    struct State {
        long ticks = 0; ///< 100 in the saved rows
    } state;
};

inline void read_store(const std::string& location) {
    constexpr std::chrono::seconds writing_time{1'798'977'600};
    set_wall_clock(writing_time + 3h);
    Host host{"muster", location};
    const auto meters =
        Actors<Meter>::start(host.node, {.name = "meters", .count = 4, .store = host.store}).value();
    host.join();
    const auto ticks = [&](std::string_view key) { return host.ask(meters, key, Read{}).value(); };

    host.until([&] { return ticks("hourly") > 100 && ticks("once") > 100; });
    check("a turn stands for the ticks that were missed since the reminder was set", ticks("hourly") == 104);
    check("a reminder whose start has ended the process runs once", ticks("once") == 101);
    host.stop();
}

} // namespace reader::v0_12

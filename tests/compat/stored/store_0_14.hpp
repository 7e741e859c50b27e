// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What 0.14.0 stored: the accounts of store_0_8.hpp, and actor addresses in a state, a reminder and a reply.
#include "store_0_8.hpp"

namespace reader::v0_14 {

inline constexpr std::chrono::seconds writing_time{1'799'163'000};

using Addresses = std::vector<ActorAddress>;

struct Enrol {
    static constexpr auto manifest = "enrol";
    using Reply = Addresses; ///< all that are enrolled
    ActorAddress now;
    ActorAddress later;
};
struct Append {
    static constexpr auto manifest = "append";
    ActorAddress address;
};
struct List {
    static constexpr auto manifest = "list";
    using Reply = Addresses;
};

struct Directory : DurableActor<Directory, Enrol, Append, List> {
    Addresses on(const Enrol& enrol) {
        state.addresses.push_back(enrol.now);
        remind("later", Append{enrol.later}, 5min);
        return state.addresses;
    }
    void on(const Append& append) { state.addresses.push_back(append.address); }
    Addresses on(List /*ask*/) const { return state.addresses; }

    struct State {
        Addresses addresses;
    } state;
};

/// Only the first address names an incarnation.
inline Enrol sample() {
    const Address node = Address::remote("akka.tcp", "bank", "127.0.0.1", 2551);
    return {.now = ActorAddress::of_incarnation({node, Uid{-7}}, "/user/teller").value(),
            .later = ActorAddress::of(node, "/user/rooms/7").value()};
}

inline Actors<Directory> start_directories(Host& host) {
    return Actors<Directory>::start(host.node, {.name = "directories", .count = 4, .store = host.store})
        .value();
}

inline void read_store(const std::string& location) {
    set_wall_clock(writing_time + 30min);
    v0_8::Bank bank{location};
    Host& host = bank.host;
    const auto directories = start_directories(host);
    v0_8::read_accounts(bank);

    const Enrol saved = sample();
    const auto listed = [&] { return host.ask(directories, "a", List{}).value(); };
    host.until([&] { return listed().size() > 1; });
    check("actor addresses load from a state and a reminder", listed() == Addresses{saved.now, saved.later});
    check("a kept reply has its actor address",
          host.ask(directories, "a", saved, "first").value() == Addresses{saved.now});
    host.stop();
}

} // namespace reader::v0_14

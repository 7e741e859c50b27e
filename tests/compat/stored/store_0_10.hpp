// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What 0.10.0 and 0.11.0 stored. Each writer ended as in a crash, with a state, a kept reply, a reminder and
/// a waiting send. The state of 0.11.0 also has types of Boost and a queue with a comparator.
#include "support.hpp"
#include <boost/numeric/ublas/vector_sparse.hpp>
#include <boost/uuid/uuid.hpp>
#include <numeric>
#include <queue>

namespace reader::v0_10 {

struct Add {
    static constexpr auto manifest = "add";
    long amount = 0;
};
struct Begin {
    static constexpr auto manifest = "begin";
    using Reply = long;
};

struct PlainState {
    long total = 0;
};

struct Order {
    bool operator()(int left, int right) const { return is_reversed ? left > right : left < right; }
    bool is_reversed = false;
};

struct RichState {
    template <class Archive>
    void serialize(Archive& archive, unsigned /*version*/) {
        archive& total& id& queue& sparse;
    }

    long total = 0;
    boost::uuids::uuid id{};
    std::priority_queue<int, std::vector<int>, Order> queue{Order{.is_reversed = true}};
    boost::numeric::ublas::compressed_vector<int> sparse;
};

template <class State>
struct Read {
    static constexpr auto manifest = "read";
    using Reply = State;
};

template <class State>
struct Sum : DurableActor<Sum<State>, Add, Begin, Read<State>> {
    /// Only the kept reply is 1.
    long on(Begin /*ask*/) { return state.total = 0; }
    void on(const Add& add) { state.total += add.amount; }
    State on(Read<State> /*ask*/) const { return state; }

    State state;
};

/// Returns the state of the key "a".
template <class State>
State read_sums(const std::string& location) {
    Host host{"muster", location};
    const auto sums =
        Actors<Sum<State>>::start(host.node, {.name = "sums", .count = 4, .store = host.store}).value();
    host.join();
    const auto state_of = [&](std::string_view key) { return host.ask(sums, key, Read<State>{}).value(); };

    check("a retry gets the kept reply", host.ask(sums, "a", Begin{}, "first").value() == 1);
    host.until([&] { return state_of("a").total > 1 && state_of("b").total > 0; });
    State state = state_of("a");
    check("the reminder adds to the saved state", state.total == 3);
    check("the waiting send takes effect", state_of("b").total == 4);
    host.stop();
    return state;
}

inline void read_store(const std::string& location) {
    set_wall_clock(1'798'866'000s); // half an hour after the writing
    read_sums<PlainState>(location);
}

inline void read_store_of_0_11(const std::string& location) {
    set_wall_clock(1'798'903'200s); // half an hour after the writing
    const auto state = read_sums<RichState>(location);
    boost::uuids::uuid id{};
    std::iota(id.begin(), id.end(), std::uint8_t{240});
    check("a uuid, a queue with a comparator and a sparse vector are restored",
          state.id == id && state.queue.size() == 3 && state.queue.top() == 1 &&
              state.sparse.size() == 1'000'000 && state.sparse(999) == 7);
}

} // namespace reader::v0_10

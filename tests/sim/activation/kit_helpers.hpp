// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What the tests of activation share: two messages, and access to a kit's store and counters.
#include <gtest/gtest.h>
#include <muster/sim/world/entity_kit.hpp>

namespace activation_test {

using namespace std::chrono_literals;
using boost::asio::awaitable;
using muster::Actor;
using muster::DurableActor;
using muster::StartReason;
using muster::sim::EntityKit;
using Store = muster::MemoryEntityStore;
using FaultHook = std::function<Store::Fault(const Store::Call&)>;

struct Get {
    static constexpr auto manifest = "get";
    using Reply = long;
};
struct Add {
    static constexpr auto manifest = "add";
    using Reply = long;
    long amount = 0;
};

/// Each way of a call takes 1 ms, so that turns overlap with commits and reads.
inline void slow_down_store(EntityKit& kit, FaultHook fault = {}) {
    const auto delay = [&kit](const Store::Call&, Store::Step, muster::UniqueFunction<void()> step) {
        kit.world().after(1ms, std::move(step));
    };
    kit.store().set_hooks({.fault = std::move(fault), .schedule = delay});
}

/// The library tries a commit without a key, and writes rows of its own under the types muster.*.
inline bool is_entity_write(const Store::Call& call) {
    return call.kind == Store::CallKind::Save && !call.claim.key.empty() &&
           !call.claim.scope->type.starts_with("muster.");
}

inline bool has_stored_state(EntityKit& kit, std::string type, std::string_view key) {
    const auto row = kit.store().row({"sim", "default", std::move(type)}, key);
    return row && row->stored.state;
}

inline std::int64_t total_of(EntityKit& kit, std::string_view metric) {
    std::int64_t sum = 0;
    for (const std::size_t node : kit.world().running())
        sum += kit.world()[node].runtime->metrics().value(metric);
    return sum;
}

} // namespace activation_test

// SPDX-License-Identifier: Apache-2.0
/// The rows of Actor and DurableActor. They run in virtual time, with the store in memory.
#include "rows.hpp"
#include <muster/sharding/actors.hpp>
#include <muster/sharding/memory_entity_store.hpp>
#include <utility>

namespace muster::bench {
namespace {

using namespace std::chrono_literals;

enum class Action : std::uint8_t { Count, SetTimer, Remind, Grow, Send };

/// One message for all actions, which keeps the compilation short.
struct Order {
    static constexpr auto manifest = "order";
    Action action = Action::Count;
    std::size_t number = 0;
};
struct Read {
    static constexpr auto manifest = "read";
    using Reply = std::size_t;
};
struct Tally {
    std::size_t turns = 0;
    std::size_t stops = 0;
};

/// Spreads timers and reminders over ten seconds.
std::chrono::milliseconds delay_of(std::size_t number) {
    return 1s + std::chrono::milliseconds{number * 7919 % 10'000};
}

class Visitor : public Actor<Visitor, Order> {
public:
    explicit Visitor(Tally& tally) noexcept : tally_(tally) {}
    void on(const Order& order) {
        ++tally_.turns;
        if (order.action == Action::SetTimer)
            start_timer(key_of(order.number), Order{}, delay_of(order.number));
        if (order.action == Action::Grow) state.resize(order.number, 'x');
    }
    void on_stop(StopReason /*reason*/) { ++tally_.stops; }

    std::string state;

private:
    Tally& tally_;
};

class Account : public DurableActor<Account, Order, Read> {
public:
    explicit Account(Tally& tally) noexcept : tally_(tally) {}
    void on(const Order& order) {
        ++tally_.turns;
        if (order.action == Action::Remind) remind(key_of(order.number), Order{}, delay_of(order.number));
        if (order.action == Action::Send) send(key_of(order.number), Order{});
        if (order.action == Action::Grow) state.resize(order.number, 'x');
        if (!state.empty()) state.front() = state.front() == 'x' ? 'y' : 'x';
    }
    std::size_t on(Read /*message*/) const { return state.size(); }

    std::string state;

private:
    Tally& tally_;
};

template <class Entity>
class Hosts {
public:
    using Options = std::conditional_t<std::is_same_v<Entity, Account>, DurableActorOptions, ActorOptions>;

    explicit Hosts(std::size_t nodes = 1) : cluster(nodes) {}

    /// Starts further types on all nodes, and waits for their shards.
    void start(std::size_t types = 1, Options options = {}) {
        if (std::is_same_v<Entity, Account>) options.store = store_;
        for (std::size_t type = 0; type < types; ++type) {
            options.name = "type-" + std::to_string(type);
            for (std::size_t node = 0; node < cluster.size(); ++node)
                started_.push_back(
                    Actors<Entity>::start(cluster.node(node), options, std::ref(tally)).value());
        }
        for (int tenths = 0; shards_running() < types * options.count; ++tenths) {
            require(tenths < 6000);
            cluster.run_for(100ms);
        }
    }
    const Actors<Entity>& entities() const { return started_.front(); }

    /// Sends the orders in turn to so many keys, and waits until each has caused so many turns.
    void order(std::size_t count, std::size_t keys, Action action, std::size_t turns_each = 1) {
        const std::size_t wanted = tally.turns + count * turns_each;
        for (std::size_t n = 0; n < count; ++n) {
            const std::string key = key_of(n % keys);
            while (!entities().tell(key, Order{action, n})) cluster.run_for(1ms);
            if (n % 256 == 255) cluster.run_for(1ms);
        }
        cluster.await([&] { return tally.turns == wanted; });
    }
    template <class Message>
    void ask(const ActorsRef<Entity>& asked, const Message& message) {
        bool has_reply = false;
        asked.async_ask(key_of(0), message, 1min, [&](const auto& reply) {
            require(reply.has_value());
            has_reply = true;
        });
        cluster.await([&] { return has_reply; });
    }

    Tally tally;
    Cluster cluster;

private:
    std::size_t shards_running() const {
        std::size_t count = 0;
        for (const auto& type : started_)
            for (std::size_t shard = 0; shard < type.group().count(); ++shard)
                count += type.group().runs(shard) ? 1U : 0U;
        return count;
    }

    std::shared_ptr<MemoryEntityStore> store_ = std::make_shared<MemoryEntityStore>();
    std::vector<Actors<Entity>> started_;
};

template <class Entity>
double orders(std::size_t count, std::size_t keys, Action action, std::size_t turns_each = 1) {
    Hosts<Entity> hosts;
    hosts.start();
    return cpu_per(count, [&] { hosts.order(count, keys, action, turns_each); });
}

template <class Entity>
void add_rows_of(const std::string& kind) {
    add_rows(kind + "/start_of_key/by_keys", {1000, 50'000},
             [](std::size_t keys) { return orders<Entity>(keys, keys, Action::Count); });
    add_rows(kind + "/tell/by_keys", {1000, 50'000}, [](std::size_t keys) {
        Hosts<Entity> hosts;
        hosts.start();
        hosts.order(keys, keys, Action::Count);
        return cpu_per(50'000, [&] { hosts.order(50'000, keys, Action::Count); });
    });
    add_rows(kind + "/passivation/by_keys", {1000, 50'000}, [](std::size_t keys) {
        Hosts<Entity> hosts;
        hosts.start(1, {.idle_timeout = 2s});
        hosts.order(keys, keys, Action::Count);
        const double cost = cpu_per(keys, [&] { hosts.cluster.run_for(3s); });
        require(
            std::cmp_equal(hosts.cluster[0].runtime->metrics().value("sharding.entities.passivated"), keys));
        return cost;
    });
    add_rows(kind + "/start_of_type/by_types", {10, 200}, [](std::size_t types) {
        Hosts<Entity> hosts{3};
        return cpu_per(types, [&] { hosts.start(types); });
    });
    add_rows(kind + "/idle_second_of_type/by_types", {10, 200}, [](std::size_t types) {
        Hosts<Entity> hosts{3};
        hosts.start(types);
        return cpu_per(types * 10, [&] { hosts.cluster.run_for(10s); });
    });
    add_rows(kind + "/idle_second_of_node/by_nodes", {5, 40}, [](std::size_t nodes) {
        Hosts<Entity> hosts{nodes};
        hosts.start(4);
        hosts.cluster.run_for(40s); // until the connections that only the start has needed are closed
        return cpu_per(nodes * 10, [&] { hosts.cluster.run_for(10s); });
    });
    add_rows(kind + "/start_of_shard/by_shards", {100, 10'000}, [](std::size_t shards) {
        Hosts<Entity> hosts{3};
        return cpu_per(shards, [&] { hosts.start(1, {.count = shards}); });
    });
    add_rows(kind + "/idle_second/by_shards", {100, 10'000}, [](std::size_t shards) {
        Hosts<Entity> hosts{3};
        hosts.start(1, {.count = shards});
        return cpu_per(10, [&] { hosts.cluster.run_for(10s); });
    });
}

double move_of_key(std::size_t keys) {
    Hosts<Visitor> hosts{2};
    hosts.start();
    hosts.order(keys, keys, Action::Count);
    const double all = cpu_per(1, [&] {
        hosts.cluster.node(1).leave();
        hosts.cluster.await([&] { return hosts.entities().group().status().running.size() == 100; });
    });
    require(hosts.tally.stops > keys / 4);
    return all / static_cast<double>(hosts.tally.stops);
}

template <class Message>
double ask_with_state(std::size_t bytes) {
    Hosts<Account> hosts;
    hosts.start();
    hosts.ask(hosts.entities(), Order{Action::Grow, bytes});
    return cpu_per(200, [&] {
        for (int n = 0; n < 200; ++n) hosts.ask(hosts.entities(), Message{});
    });
}

double ask_with_idempotency_key(std::size_t asks) {
    Hosts<Account> hosts;
    hosts.start();
    return cpu_per(asks, [&] {
        for (std::size_t n = 0; n < asks; ++n)
            hosts.ask(hosts.entities().with_idempotency_key(key_of(n)), Order{});
    });
}

} // namespace

void add_entity_rows() {
    add_rows_of<Visitor>("entities");
    add_rows("entities/timer/by_keys", {1000, 50'000},
             [](std::size_t count) { return orders<Visitor>(count, count, Action::SetTimer, 2); });
    add_rows("entities/timer/by_timers_of_key", {1000, 50'000},
             [](std::size_t count) { return orders<Visitor>(count, 1, Action::SetTimer, 2); });
    add_rows("entities/move_of_key/by_keys", {1000, 50'000}, move_of_key);

    add_rows_of<Account>("durable");
    add_rows("durable/reminder/by_keys", {1000, 20'000},
             [](std::size_t count) { return orders<Account>(count, count, Action::Remind, 2); });
    add_rows("durable/reminder/by_reminders_of_key", {1000, 20'000},
             [](std::size_t count) { return orders<Account>(count, 1, Action::Remind, 2); });
    add_rows("durable/send/by_recipients", {1000, 20'000},
             [](std::size_t count) { return orders<Account>(count, 1, Action::Send, 2); });
    add_rows("durable/read/by_state_bytes", {100, 1'000'000}, ask_with_state<Read>);
    add_rows("durable/write/by_state_bytes", {100, 1'000'000}, ask_with_state<Order>);
    add_rows("durable/idempotent_ask/by_kept_replies", {1000, 20'000}, ask_with_idempotency_key);
}

} // namespace muster::bench

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// EntityKit: tests entities on simulated nodes, with a store in memory (guide/testing.md).
#include <muster/sharding/actors.hpp>
#include <muster/sharding/entity_shapes.hpp>
#include <muster/sharding/memory_entity_store.hpp>
#include <muster/sim/world.hpp>
#include <typeinfo>

namespace muster::sim {

struct KitAskOptions {
    std::chrono::milliseconds timeout = ask_timeout;
    std::string idempotency_key{}; ///< for a DurableActor
};

struct KitOptions {
    /// Passivates an entity that has a store after each of its turns, unless a timer keeps it alive. A test
    /// that passes only without this depends on what an entity keeps in memory.
    bool passivates_after_every_turn = false;
};

/// A World whose nodes all host the started types. One thread; virtual time passes only inside its calls.
/// They throw ErrorException for a mistake in the test, such as a turn that awaits real I/O (not_supported).
///
///     muster::sim::EntityKit kit{{.nodes = 3}};
///     kit.start<Account>({.name = "accounts"});
///     EXPECT_EQ(kit.ask<Account>("alice", Pay{"bob", 5}).value(), 95);
class EntityKit {
public:
    template <class Self>
    using OptionsOf = std::conditional_t<muster::detail::Durable<Self>, DurableActorOptions, ActorOptions>;
    /// Stands for an object that every node has.
    template <class T>
    struct PerNode {
        std::size_t part = 0;
    };

    /// Forms the cluster, by default of three nodes. Use on_each_node() in place of `application`.
    explicit EntityKit(WorldOptions options = {});
    EntityKit(WorldOptions options, KitOptions kit);

    /// Actors::start() on every node, also after a restart. The default store is store(). For a PerNode among
    /// the arguments, an entity gets a reference to its node's object.
    template <class Self, class... Arguments>
    void start(OptionsOf<Self> options, Arguments... arguments) {
        start_as<Actors<Self>>(std::move(options), std::move(arguments)...);
    }
    template <class Self, class... Arguments>
    void start_singleton(OptionsOf<Self> options, Arguments... arguments) {
        start_as<SingletonActor<Self>>(std::move(options), std::move(arguments)...);
    }
    /// Keeps the result of `make(node)` in every process, such as its Topics. Later objects end first.
    template <class Make, class T = std::invoke_result_t<const Make&, Node&>>
    PerNode<T> on_each_node(Make make) {
        return {add({&typeid(T), [this, make = std::move(make)](std::size_t node) {
                         return std::shared_ptr<T>{new T(make(*world_[node].node))};
                     }})};
    }
    /// Valid until that process ends.
    template <class T>
    T& on(std::size_t node, PerNode<T> object) {
        return *static_cast<T*>(part_on(node, object.part));
    }

    /// Asks from the first running node, and runs until the result is there.
    template <class Self, class Message>
    result<ReplyOf<Message>> ask(std::string_view key, const Message& message,
                                 const KitAskOptions& options = {}) {
        return ask_through<Self>(actors<Self>(), message, options, key);
    }
    template <class Self, class Message>
    result<ReplyOf<Message>> ask_singleton(const Message& message, const KitAskOptions& options = {}) {
        return ask_through<Self>(started<SingletonActor<Self>>().ref(), message, options);
    }
    /// For tells, and for asks that overlap. It sends from the first running node, until that ends.
    template <class Self>
    ActorsRef<Self> actors() {
        return started<Actors<Self>>().ref();
    }

    /// Runs everything that happens in that time, heartbeats too.
    void advance(Duration time);
    /// Sets all wall clocks forward, and runs for a second. Reminders become due, but timers do not.
    void skip(std::chrono::milliseconds time);

    /// Stops the key's entity as the idle_timeout would, and runs until it has stopped. False if there was
    /// none.
    template <class Self>
    bool passivate(std::string_view key = {}) {
        return passivate(find(typeid(Actors<Self>), typeid(SingletonActor<Self>)), key);
    }

    /// The node that runs the key's shard. A singleton needs no key.
    template <class Self>
    std::size_t host_of(std::string_view key = {}) {
        return host_of(find(typeid(Actors<Self>), typeid(SingletonActor<Self>)), key);
    }
    /// Kills that process, starts it again as a supervisor would, and runs until every shard has a host.
    template <class Self>
    void crash_host_of(std::string_view key = {}) {
        world_.start(host_of<Self>(key));
        settle();
    }

    /// As check_entity_shapes(): whether `Self` fits a file of saved shapes.
    template <class Self>
    static result<void> check_shapes(const std::string& path) {
        return check_entity_shapes<Self>(path);
    }
    /// The same for the states that `cluster` has in a real database, under the name that `Self` was started
    /// with.
    template <class Self>
    result<void> check_shapes(EntityStore& database, std::string cluster,
                              std::string data_center = "default") {
        const std::size_t part = find(typeid(Actors<Self>), typeid(SingletonActor<Self>));
        std::string name = parts_[part].group(part_on(first_running(), part)).status().name;
        return check_entity_shapes<Self>(database,
                                         {std::move(cluster), std::move(data_center), std::move(name)});
    }

    /// For other faults, and the nodes' logs.
    World& world() noexcept { return world_; }
    /// For rows, faults and delays.
    MemoryEntityStore& store() noexcept { return *store_; }

private:
    struct Part {
        const std::type_info* type = nullptr;
        std::function<std::shared_ptr<void>(std::size_t node)> make;
        const ShardGroup& (*group)(void* object) = nullptr;
    };
    struct Program;

    /// What an entity's constructor gets.
    template <class T>
    const T& argument_on(std::size_t /*node*/, const T& argument) {
        return argument; // NOLINT(bugprone-return-const-ref-from-parameter): used within the full expression
    }
    template <class T>
    auto argument_on(std::size_t node, PerNode<T> object) {
        return std::ref(on(node, object));
    }
    template <class Started, class Options, class... Arguments>
    void start_as(Options options, Arguments... arguments) {
        if (!options.store) options.store = store_;
        add({&typeid(Started),
             [this, options, arguments...](std::size_t node) {
                 return std::make_shared<Started>(
                     Started::start(*world_[node].node, options, argument_on(node, arguments)...).value());
             },
             [](void* object) -> const ShardGroup& { return static_cast<Started*>(object)->group(); }});
    }
    template <class Started>
    Started& started() {
        const std::size_t part = find(typeid(Started), typeid(Started));
        return on(first_running(), PerNode<Started>{part});
    }
    template <class Self, class Ref, class Message, class... Key>
    result<ReplyOf<Message>> ask_through(Ref ref, const Message& message, const KitAskOptions& options,
                                         Key... key) {
        using ReplyOrError = result<ReplyOf<Message>>;
        if constexpr (muster::detail::Durable<Self>)
            ref = ref.with_idempotency_key(options.idempotency_key);
        else if (!options.idempotency_key.empty())
            fail(Errc::invalid_argument, "only a DurableActor takes an idempotency key");
        const auto outcome = std::make_shared<std::optional<ReplyOrError>>();
        ref.async_ask(key..., message, options.timeout,
                      [outcome](ReplyOrError got) { *outcome = std::move(got); });
        if (!run_until([&] { return outcome->has_value(); }, options.timeout + std::chrono::seconds{1}))
            return Error{Errc::closed, "EntityKit", "the asking node has ended or is paused"};
        if (!**outcome) return explain((*outcome)->error());
        return std::move(**outcome);
    }

    [[noreturn]] static void fail(Errc code, std::string advice);
    WorldOptions with_program(WorldOptions options);
    std::size_t add(Part part);
    std::size_t find(const std::type_info& type, const std::type_info& or_type);
    void* part_on(std::size_t node, std::size_t part);
    std::size_t first_running() const;
    std::size_t host_of(std::size_t part, std::string_view key);
    bool passivate(std::size_t part, std::string_view key);
    std::string obstacle();
    void settle();
    bool run_until(const std::function<bool()>& done, Duration limit);
    bool uses_real_io() const;
    Error explain(Error error);

    std::shared_ptr<MemoryEntityStore> store_ = std::make_shared<MemoryEntityStore>();
    std::vector<Part> parts_;
    bool has_new_parts_ = false;
    KitOptions options_;
    World world_;
};

} // namespace muster::sim

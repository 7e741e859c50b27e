// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Simulated nodes with an Actor whose coroutines the test supplies.
#include "../../node/world.hpp"
#include <gmock/gmock.h>
#include <map>
#include <muster/sharding/actors.hpp>

namespace muster {

template <class T>
// NOLINTNEXTLINE(readability-identifier-naming): GoogleTest looks for this name
void PrintTo(const result<T>& outcome, std::ostream* out) {
    *out << (outcome ? "success" : outcome.error().message());
}

} // namespace muster

namespace muster::test {

using boost::asio::awaitable;
using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;

struct Text {
    std::string text;
    template <class Archive>
    void serialize(Archive& archive, unsigned /*version*/) {
        archive& text;
    }
};
/// Runs the script of that name.
struct Do : Text {
    using Reply = std::string;
    static constexpr auto manifest = "do";
};
struct DoBeside : Text {
    using Reply = std::string;
    static constexpr auto manifest = "do beside";
    static constexpr bool interleaves = true;
};
/// Plain handlers that append their text to the state.
struct Add : Text {
    using Reply = std::string;
    static constexpr auto manifest = "add";
};
struct AddBeside : Text {
    using Reply = std::string;
    static constexpr auto manifest = "add beside";
    static constexpr bool interleaves = true;
};
struct Later {
    using Reply = std::string;
    static constexpr auto manifest = "later";
};

class Probe;
struct Scripts {
    using Script = std::function<awaitable<result<std::string>>(Probe&)>;
    std::map<std::string, Script> by_name;
    std::function<awaitable<void>(Probe&, StartReason)> on_start;
    std::function<awaitable<void>(Probe&, StopReason)> on_stop;
    std::map<std::string, std::vector<StartReason>> starts;
    std::map<std::string, std::vector<StopReason>> stops;
    std::map<std::string, int> living; ///< by key
};

class Probe : public Actor<Probe, Do, DoBeside, Add, AddBeside, Later> {
public:
    Probe(Scripts& scripts, std::size_t on_node) : node(on_node), scripts_(scripts), key_(key()) {
        ++scripts_.living[key_];
    }
    ~Probe() { --scripts_.living[key_]; }
    Probe(const Probe&) = delete;
    Probe& operator=(const Probe&) = delete;

    awaitable<void> on_start(StartReason reason) {
        scripts_.starts[key_].push_back(reason);
        if (scripts_.on_start) co_await scripts_.on_start(*this, reason);
    }
    awaitable<void> on_stop(StopReason reason) {
        scripts_.stops[key_].push_back(reason);
        if (scripts_.on_stop) co_await scripts_.on_stop(*this, reason);
    }
    awaitable<result<std::string>> on(const Do& message) { return scripts_.by_name.at(message.text)(*this); }
    awaitable<result<std::string>> on(const DoBeside& message) {
        return scripts_.by_name.at(message.text)(*this);
    }
    std::string on(const Add& message) {
        if (message.text == "throw") throw std::runtime_error{"told to throw"};
        state += message.text;
        return state.substr(state.size() - std::min<std::size_t>(state.size(), 1000));
    }
    std::string on(const AddBeside& message) { return state += message.text; }
    void on(Later /*message*/, ReplyTo<std::string> asker) {
        if (key() == "throws") throw std::runtime_error{"told to throw"};
        waiting = std::move(asker);
    }

    using Actor::actors, Actor::singleton, Actor::start_timer, Actor::start_periodic_timer, Actor::remind,
        Actor::remind_every;
    using ActorBase::passivate, ActorBase::cancel_timer, ActorBase::sleep, ActorBase::trace_context,
        ActorBase::save, ActorBase::erase, ActorBase::cancel_reminder, ActorBase::entity_context;

    std::string state;
    ReplyTo<std::string> waiting;
    const std::size_t node;

private:
    Scripts& scripts_;
    const std::string key_;
};

template <class Message>
Message with(std::string text) {
    Message message;
    message.text = std::move(text);
    return message;
}

class ProbeNodes : public testing::Test {
protected:
    using Outcome = std::shared_ptr<std::optional<result<std::string>>>;

    std::size_t add_node() {
        const std::size_t node = world.hosts.size();
        world.add_host();
        RemoteAdapterConfig config = world.config(node);
        config.daemon.sbr = resolver;
        config.daemon.workers = workers;
        config.daemon.drops_newer_fields = drops_newer_fields;
        const auto seed =
            std::ranges::find_if(world.nodes, [](const auto& one) { return one->node && !one->stopped; });
        config.daemon.cluster.seed_nodes = {seed == world.nodes.end() ? world.address_of(node)
                                                                      : (*seed)->address()};
        const SimNode& started = world.start(node, std::move(config));
        EXPECT_TRUE(world.run_until([&] { return started.snapshot().self_status() == MemberStatus::Up; }));
        return node;
    }
    std::size_t add_host() {
        const std::size_t node = add_node();
        types.emplace(node,
                      Actors<Probe>::start(world[node].daemon(), options, std::ref(scripts), node).value());
        return node;
    }
    std::size_t add_proxy() {
        const std::size_t node = add_node();
        types.emplace(node, Actors<Probe>::start_proxy(world[node].daemon(), options).value());
        return node;
    }
    /// Node 0 is a proxy.
    void form(std::size_t hosts) {
        add_proxy();
        for (std::size_t i = 0; i < hosts; ++i) add_host();
        ASSERT_TRUE(settle());
    }
    [[nodiscard]] bool settle() {
        run_for(300ms);
        return world.run_until([&] {
            std::size_t running = 0;
            for (const auto& [node, type] : types) running += type.group().status().running.size();
            return running == options.count;
        });
    }
    /// Returns the outcome of the leave.
    result<void> leave(std::size_t node) {
        std::optional<result<void>> left;
        world[node].daemon().async_leave([&left](result<void> outcome) { left = std::move(outcome); });
        EXPECT_TRUE(world.run_until([&] { return left && world[node].stopped; }, 200s));
        types.erase(node);
        return left.value();
    }
    /// All at once. Returns the first failure.
    result<void> leave_all() {
        result<void> outcome;
        std::size_t open = 0;
        for (const auto& one : world.nodes) {
            if (!one->node || one->stopped) continue;
            ++open;
            one->daemon().async_leave([&](result<void> left) {
                --open;
                if (outcome) outcome = std::move(left);
            });
        }
        EXPECT_TRUE(world.run_until([&] { return open == 0; }, 200s));
        return outcome;
    }
    /// The others learn nothing from the destructor.
    void crash(std::size_t node) {
        isolate(node);
        types.erase(node);
        world[node].kill();
    }
    void isolate(std::size_t node) {
        auto others = world.hosts;
        std::erase(others, world.hosts[node]);
        world.cut({world.hosts[node]}, others);
    }
    /// The nodes that start next down no member until it has been unreachable for `stable_after`.
    void tolerate_failures_for(std::chrono::milliseconds stable_after) {
        resolver.stable_after = stable_after;
        resolver.failover_after = resolver.crash_after = 0ms;
    }
    void run_for(Duration time) {
        world.run_until([] { return false; }, time);
    }

    template <class Message>
    Outcome send(std::string_view key, const Message& message, std::size_t from = 0) {
        auto outcome = std::make_shared<Outcome::element_type>();
        types.at(from).async_ask(key, message, 60s,
                                 [outcome](result<std::string> reply) { *outcome = std::move(reply); });
        return outcome;
    }
    result<std::string> await(const Outcome& outcome) {
        world.run_until([&] { return outcome->has_value(); }, 100s);
        return outcome->value();
    }
    template <class Other, class Message>
    result<std::string> ask(const Actors<Other>& type, std::string_view key, const Message& message) {
        const auto outcome = std::make_shared<Outcome::element_type>();
        type.async_ask(key, message, 60s,
                       [outcome](result<std::string> reply) { *outcome = std::move(reply); });
        return await(outcome);
    }
    result<std::string> run(std::string_view key, std::string script) {
        return await(send(key, with<Do>(std::move(script))));
    }
    result<std::string> add(std::string_view key, std::string text) {
        return await(send(key, with<Add>(std::move(text))));
    }
    std::string state_of(std::string_view key) { return add(key, "").value(); }
    /// The script "nap" appends "(", sleeps, and appends ")".
    void define_nap(std::chrono::milliseconds time) {
        scripts.by_name["nap"] = [time](Probe& self) -> awaitable<result<std::string>> {
            self.state += '(';
            co_await self.sleep(time);
            co_return self.state += ')';
        };
    }
    /// A script that does not suspend.
    void define(const std::string& name, std::function<void(Probe&)> action) {
        scripts.by_name[name] = [action = std::move(action)](Probe& self) -> awaitable<result<std::string>> {
            action(self);
            co_return self.state;
        };
    }

    std::optional<std::size_t> owner_of(std::string_view key) const {
        for (const auto& [node, type] : types)
            if (type.group().runs(type.group().shard_of(key))) return node;
        return std::nullopt;
    }
    std::string key_on(std::size_t node, int skip = 0) const {
        for (int key = 0; key < 1000; ++key)
            if (owner_of(std::to_string(key)) == node && skip-- == 0) return std::to_string(key);
        throw std::runtime_error{"the node has no shard"};
    }
    std::int64_t total(std::string_view metric) const {
        std::int64_t sum = 0;
        for (const SimNode* node : world.all())
            sum += node->runtime ? node->runtime->metrics().value(metric) : 0;
        return sum;
    }
    /// The fields of all records with that code.
    std::string logged(std::string_view code) const {
        std::string text;
        for (const SimNode* node : world.all())
            for (const LogRecord& record : node->log->records())
                for (const auto& [name, value] : record.code == code ? record.fields : LogFields{})
                    text.append(name).append("=").append(value).append(" ");
        return text;
    }

    std::size_t workers = 0;
    bool drops_newer_fields = false;
    SbrSettings resolver;
    ActorOptions options{.name = "probes", .count = 12};
    Scripts scripts;
    World world;
    std::map<std::size_t, Actors<Probe>> types;
};

// NOLINTNEXTLINE(readability-identifier-naming): named like gMock's own matchers
MATCHER_P2(FailsWith, code, text, "") {
    return !arg && arg.error() == code && testing::Matches(text)(arg.error().message());
}

} // namespace muster::test

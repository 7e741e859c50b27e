// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Simulated nodes with entities whose state is the concatenation of their messages.
#include "../node/world.hpp"
#include <algorithm>
#include <map>
#include <muster/sharding/entities.hpp>

namespace muster::test {

class EntityNodes : public testing::Test {
protected:
    class Notes final : public Entity {
    public:
        Notes(EntityNodes& test, const EntityStart& start)
            : test_(test), entities_(start.entities), text_(start.state) {
            ++test_.living;
            test_.origins[std::string{start.key}].push_back(start.origin);
            test_.last_token = start.token;
        }
        ~Notes() override {
            --test_.living;
            if (text_ == "farewell") test_.farewell = entities_.tell("friend", {});
        }
        void receive(const Delivery& message) override {
            test_.trace += 'r';
            if (message.text() == "throw") throw std::runtime_error{"told to throw"};
            if (message.text() == "quit") passivate();
            if (message.text() == "greet") entities_.tell("friend of " + std::string{key()}, text("hello"));
            text_ += message.text();
            message.reply(text(message.text() == "key" ? key() : text_));
        }
        std::optional<std::string> save() override {
            test_.trace += 's';
            if (text_ == "unsavable") throw std::runtime_error{"cannot save"};
            return text_;
        }
        bool on_idle() override { return text_ != "stay"; }

    private:
        EntityNodes& test_;
        const Entities& entities_;
        std::string text_;
    };

    /// Adds a member, and waits until it is Up.
    std::size_t add_node() {
        const std::size_t node = world.hosts.size();
        world.add_host();
        RemoteAdapterConfig config = world.config(node);
        config.daemon.cluster.seed_nodes = {world.address_of(node == 0 ? 0 : node - 1)};
        const SimNode& started = world.start(node, std::move(config));
        EXPECT_TRUE(world.run_until([&] { return started.snapshot().self_status() == MemberStatus::Up; }));
        return node;
    }
    void start(std::size_t node) {
        types.emplace(node, Entities::start(world[node].daemon(), options, host).value());
    }
    void start_proxy(std::size_t node) {
        types.emplace(node, Entities::start_proxy(world[node].daemon(), options).value());
    }
    void form(std::size_t nodes) {
        for (std::size_t i = 0; i < nodes; ++i) start(add_node());
        ASSERT_TRUE(settle());
    }
    [[nodiscard]] bool settle() {
        run_for(500ms);
        return world.run_until([&] {
            std::size_t running = 0;
            for (const auto& [node, type] : types) running += type.group().status().running.size();
            return running == options.count;
        });
    }
    void leave(std::size_t node) {
        world[node].daemon().leave();
        ASSERT_TRUE(world.run_until([&] { return world[node].stopped.has_value(); }));
        ASSERT_TRUE(settle());
    }
    void run_for(Duration time) {
        world.run_until([] { return false; }, time);
    }
    result<Answer> try_ask(std::size_t from, std::string_view key, std::string_view question) {
        std::optional<result<Answer>> answer;
        types.at(from).async_ask(key, text(question), 30s, [&](result<Answer> a) { answer = std::move(a); });
        world.run_until([&] { return answer.has_value(); });
        return answer.value();
    }
    std::string ask(std::size_t from, std::string_view key, std::string_view question) {
        return std::string{try_ask(from, key, question).value().payload.text()};
    }
    std::size_t owner_of_key(std::string_view key) const {
        for (const auto& [node, type] : types)
            if (type.group().runs(type.group().shard_of(key))) return node;
        throw std::runtime_error{"the key has no owner"};
    }
    std::string key_on(std::size_t node) const {
        for (int key = 0; key < 1000; ++key)
            if (owner_of_key(std::to_string(key)) == node) return std::to_string(key);
        throw std::runtime_error{"the node has no shard"};
    }
    std::size_t held() const {
        std::size_t sum = 0;
        for (const auto& [node, type] : types) sum += type.group().status().entities;
        return sum;
    }
    std::int64_t total(std::string_view metric) const {
        std::int64_t sum = 0;
        for (const SimNode* node : world.all()) sum += node->runtime->metrics().value(metric);
        return sum;
    }

    int living = 0;
    std::map<std::string, std::vector<StateOrigin>> origins;
    FencingToken last_token;
    std::string trace;
    std::optional<TellResult> farewell;
    bool is_create_broken = false;
    ShardGroupOptions options{.name = "notes", .count = 24};
    EntityHost host{.create = [this](const EntityStart& start) {
        return is_create_broken ? nullptr : std::make_unique<Notes>(*this, start);
    }};
    World world;
    std::map<std::size_t, Entities> types;
};

} // namespace muster::test

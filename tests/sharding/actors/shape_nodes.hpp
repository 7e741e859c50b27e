// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Releases of one entity, and simulated nodes that run one after another on the same store.
#include "entities/runtime/common/actor_context.hpp"
#include "entities/runtime/common/records.hpp"
#include "probe_nodes.hpp"
#include <muster/sharding/memory_entity_store.hpp>

namespace muster::test::state_shapes {

using sharding::ShapeRecord;
using std::to_string;
using wire::detail::shape_of;

// Releases of one state. set() takes the text of an Add.
template <class Line>
struct Lines {
    long limit = 9000;
    long cents = 100;
    std::vector<Line> lines{{}};
    void set(const std::string& text) {
        if (text == "line")
            lines.emplace_back();
        else if (text == "count")
            ++lines.front().count;
        else if (text == "clear")
            lines.clear();
        else
            cents = std::stol(text);
    }
    std::string text() const { return to_string(cents); }
};
struct OldLine {
    long count = 1;
};
using First = Lines<OldLine>;
struct Appended {
    struct Line {
        long count = 1;
        std::string note = "none";
    };
    long limit = 9000;
    long balance = 100;
    std::vector<Line> lines{{}};
    std::string owner = "nobody";
    void set(const std::string& text) { owner = lines.front().note = text; }
    std::string text() const { return to_string(balance) + ' ' + owner + ' ' + lines.front().note; }
};
/// What First becomes after Appended was rolled back.
struct AppendedAnew {
    long limit = 9000;
    long cents = 100;
    std::vector<OldLine> lines{};
    std::vector<bool> flags{};
    void set(const std::string& /*text*/) {}
    std::string text() const { return to_string(flags.size()); }
};
struct Swapped {
    long cents = 100;
    long limit = 9000;
    std::vector<OldLine> lines{}; ///< without them it would count as an older build, which gets no shards
    void set(const std::string& text) { cents = std::stol(text); }
    std::string text() const { return to_string(cents); }
};

template <class State>
struct Account : DurableActor<Account<State>, Add, Later> {
    std::string on(const Add& add) { return state.set(add.text), state.text(); }
    std::string on(Later /*message*/) const { return state.text(); }
    State state;
};
struct Converting : DurableActor<Converting, Add, Later> {
    std::string on(const Add& add) { return state.set(add.text), state.text(); }
    std::string on(Later /*message*/) const { return state.text(); }
    static result<Swapped> on_unreadable_state(std::span<const std::byte> bytes) {
        First old;
        if (auto ok = Serializer<First>::decode(old, bytes); !ok) return ok.error();
        return Swapped{old.cents, old.limit};
    }
    static std::string show_state_as_json(const Swapped& shown) { return shown.text(); }
    Swapped state;
};
/// It saves if its type has a store.
template <class State>
struct Wallet : Actor<Wallet<State>, Add, Later> {
    explicit Wallet(bool has_store) : saves(has_store) {}
    awaitable<std::string> on(const Add& add) {
        state.set(add.text);
        if (saves) co_await ActorBase::save();
        co_return state.text();
    }
    std::string on(Later /*message*/) { return state.text(); }
    static std::string show_state_as_json(const State& shown) { return '"' + shown.text() + '"'; }
    const bool saves;
    State state;
};

class ShapeNodes : public ProbeNodes {
protected:
    ShapeNodes() { options.store = store; }

    template <class Type>
    Actors<Type> start() {
        ClusterDaemonHandle& node = world[add_node()].daemon();
        if constexpr (std::is_constructible_v<Type, bool>)
            return Actors<Type>::start(node, options, options.store != nullptr).value();
        else
            return Actors<Type>::start(node,
                                       {.name = options.name,
                                        .count = options.count,
                                        .store = store,
                                        .allows_incompatible_states = options.allows_incompatible_states})
                .value();
    }
    /// Replaces the only node.
    template <class Type>
    Actors<Type> deploy() {
        auto type = start<Type>();
        run_for(1s);
        if (world.nodes.size() > 1) {
            EXPECT_TRUE(leave(world.nodes.size() - 2));
        }
        return type;
    }
    result<std::string> set(const auto& type, std::string text, std::string_view key = "a") {
        return ask(type, key, with<Add>(std::move(text)));
    }
    result<std::string> get(const auto& type, std::string_view key = "a") { return ask(type, key, Later{}); }

    /// An operator's ask of the newest node.
    result<std::string> operate(std::string_view manifest, const std::string& payload) {
        auto& node = world[world.nodes.size() - 1];
        const std::string path = sharding::control_path_of("probes");
        const Tell tell{.target_path = path, .manifest = manifest, .payload = payload_of(payload)};
        const auto outcome = std::make_shared<Outcome::element_type>();
        node.daemon().async_ask(node.address(), tell, 5s, [outcome](const result<Answer>& reply) {
            *outcome = reply ? result<std::string>{std::string{reply->payload.text()}} : reply.error();
        });
        return await(outcome);
    }
    std::string show() { return operate(sharding::show_manifest, "a").value(); }

    MemoryEntityStore::Row row(std::string type, std::string_view key) const {
        return store->row({"test", "default", std::move(type)}, key).value();
    }
    std::vector<std::string> recorded() const {
        const std::optional<std::string> bytes = row("muster.shapes", "probes").stored.state;
        return bytes ? sharding::decode_record<ShapeRecord>(*bytes).value().shapes
                     : std::vector<std::string>{};
    }
    /// With the call of 0.5.0, which leaves no tag.
    void overwrite(const std::string& type, const std::string& key, std::string bytes) {
        const auto old = store->row({"test", "default", type}, key).value_or(MemoryEntityStore::Row{});
        const KeyClaim claim{std::make_shared<const StoreScope>(StoreScope{"test", "default", type}), key,
                             old.fence};
        store->load(claim, [](const result<StoredState>& loaded) { loaded.value(); });
        store->save(claim, old.stored.version + 1, std::move(bytes),
                    [](const result<void>& saved) { saved.value(); });
    }
    void record(std::vector<std::string> shapes) {
        overwrite("muster.shapes", "probes", sharding::encode_record(ShapeRecord{std::move(shapes)}));
    }
    template <class State>
    void store_untagged(const std::string& key, const State& state) {
        wire::PayloadSink sink;
        Serializer<State>::encode(state, sink).value();
        overwrite("probes", key, std::string{sink.finish().text()});
    }

    const std::shared_ptr<MemoryEntityStore> store = std::make_shared<MemoryEntityStore>();
};

} // namespace muster::test::state_shapes

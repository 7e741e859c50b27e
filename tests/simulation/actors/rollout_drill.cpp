// SPDX-License-Identifier: Apache-2.0
#include "rollout_drill.hpp"

#include <algorithm>
#include <muster/sharding/durable_actor.hpp>

namespace muster::sim::drills {
namespace {

using namespace std::chrono_literals;

enum class CartStep : std::uint8_t { Add, Remove, Reverse, Change, Ship };

struct OldCartLine {
    std::uint64_t id = 0;
};
struct NewCartLine {
    std::uint64_t id = 0;
    std::uint64_t discount = 0;
};
/// The newer build replies with a checksum of the discounts, and the older one with 0.
struct OldCartEdit {
    static constexpr auto manifest = "edit";
    using Reply = std::uint64_t;
    CartStep step = CartStep::Add;
    std::uint64_t id = 0;
};
struct NewCartEdit {
    static constexpr auto manifest = "edit";
    using Reply = std::uint64_t;
    CartStep step = CartStep::Add;
    std::uint64_t id = 0;
    std::uint64_t discount = 0;
};

struct OldCart : DurableActor<OldCart, OldCartEdit> {
    std::uint64_t on(const OldCartEdit& edit) {
        if (edit.step == CartStep::Add) state.open.push_back({edit.id});
        if (edit.step == CartStep::Remove) state.open.pop_back();
        if (edit.step == CartStep::Reverse) std::ranges::reverse(state.open);
        if (edit.step == CartStep::Change) state.open.front().id += edit.id;
        if (edit.step == CartStep::Ship) state.shipped.push_back(edit.id);
        return 0;
    }

    struct State {
        std::vector<OldCartLine> open;
        std::vector<std::uint64_t> shipped;
    } state;
};

struct NewCart : DurableActor<NewCart, NewCartEdit> {
    std::uint64_t on(const NewCartEdit& edit) {
        state.open.push_back({edit.id, edit.discount});
        std::uint64_t sum = 0;
        for (const NewCartLine& line : state.open) sum += line.id * line.discount;
        return sum;
    }

    struct State {
        std::vector<NewCartLine> open;
        std::vector<std::uint64_t> shipped;
    } state;
};

/// A forbidden edit, of which only a proxy runs.
struct SwappedCartEdit {
    static constexpr auto manifest = "edit";
    using Reply = std::uint64_t;
    CartStep step = CartStep::Add;
    std::uint64_t discount = 0;
    std::uint64_t id = 0;
};
struct SwappedCart : DurableActor<SwappedCart, SwappedCartEdit> {};

/// Runs the carts on every host, each of which it restarts in turn with another build.
class CartRollout {
public:
    explicit CartRollout(Ground& ground) : ground_(ground) {}

    template <class Cart>
    void deploy() {
        for (const Ground::Host& host : ground_.hosts) {
            const ActorOptions usual = ground_.options_for(host, "carts");
            const DurableActorOptions options{.name = usual.name, .count = usual.count, .store = usual.store};
            host.types->carts.reset();
            host.types->carts = std::make_shared<Actors<Cart>>(
                Actors<Cart>::start(ground_.world[host.node].daemon(), options).value());
            ground_.world.run_for(2s);
        }
    }

    /// All hosts run that build.
    template <class Cart, class Edit>
    result<std::uint64_t> ask(const Edit& edit, const std::string& request = {}) {
        const auto reply = std::make_shared<std::optional<result<std::uint64_t>>>();
        static_cast<const Actors<Cart>*>(ground_.any_host().types->carts.get())
            ->with_idempotency_key(request)
            .async_ask("cart", edit, ask_timeout,
                       [reply](result<std::uint64_t> outcome) { *reply = std::move(outcome); });
        ground_.require(ground_.world.run_until([&] { return reply->has_value(); }, 2 * ask_timeout),
                        "an ask never completes");
        return **reply;
    }

private:
    Ground& ground_;
};

void edit_with_older_build(Ground& ground, CartRollout& rollout) {
    for (std::uint64_t round = 0; round < 12; ++round) {
        const auto step = static_cast<CartStep>(ground.random.below(5));
        const auto edited = rollout.ask<OldCart>(OldCartEdit{step, 100 + round});
        if (step == CartStep::Ship)
            ground.require_success(edited, "an older build's edit of a field without discounts");
        else
            ground.require(!edited && edited.error() == Errc::mismatch,
                           "an older build has changed the lines that have discounts");
    }
}

/// One node runs a build whose message does not fit that of the others.
void send_forbidden_edit(Ground& ground) {
    const Ground::Host& sender = ground.any_host();
    std::vector<Actors<NewCart>> hosts;
    std::optional<Actors<SwappedCart>> proxy;
    for (const Ground::Host& host : ground.hosts) {
        const ActorOptions usual = ground.options_for(host, "edited-carts");
        const DurableActorOptions options{.name = usual.name, .count = usual.count, .store = usual.store};
        ClusterDaemonHandle& node = ground.world[host.node].daemon();
        if (host.node == sender.node)
            proxy.emplace(Actors<SwappedCart>::start_proxy(node, options).value());
        else
            hosts.push_back(Actors<NewCart>::start(node, options).value());
    }

    const auto reply = std::make_shared<std::optional<result<std::uint64_t>>>();
    proxy.value().async_ask("cart", SwappedCartEdit{CartStep::Add, 5, 1}, 30s,
                            [reply](result<std::uint64_t> outcome) { *reply = std::move(outcome); });
    ground.require(ground.world.run_until([&] { return reply->has_value(); }, 60s), "an ask never completes");
    const result<std::uint64_t>& outcome = reply->value();
    ground.require(!outcome && outcome.error() == Errc::mismatch,
                   "a message with swapped fields is not refused");
}

} // namespace

void drill_rollout(Ground& ground) {
    CartRollout rollout{ground};
    rollout.deploy<NewCart>();
    std::uint64_t sum = 0;
    for (std::uint64_t id = 1; id <= 8; ++id) {
        const std::uint64_t discount = 1 + ground.random.below(50);
        sum += id * discount;
        ground.require_success(
            rollout.ask<NewCart>(NewCartEdit{CartStep::Add, id, discount}, std::to_string(id)),
            "an edit by a newer build");
    }

    rollout.deploy<OldCart>();
    const auto retried = rollout.ask<OldCart>(OldCartEdit{CartStep::Add, 8}, "8");
    ground.require(retried && *retried == sum, "a retry by an older build does not get the kept reply");
    const auto reused = rollout.ask<OldCart>(OldCartEdit{CartStep::Add, 9}, "8");
    ground.require(!reused && reused.error() == Errc::invalid_argument,
                   "a reused idempotency key is not refused");
    ground.require_success(rollout.ask<OldCart>(OldCartEdit{CartStep::Ship, 50}, "50"),
                           "an edit by an older build");
    edit_with_older_build(ground, rollout);

    rollout.deploy<NewCart>();
    const auto retried_anew = rollout.ask<NewCart>(NewCartEdit{CartStep::Ship, 50, 7}, "50");
    ground.require(retried_anew && *retried_anew == 0,
                   "a retry by a newer build does not get the kept reply");
    const auto found = rollout.ask<NewCart>(NewCartEdit{CartStep::Add, 200, 0});
    ground.require(found && *found == sum, "an older build has lost or mixed up the discounts");
    for (const Ground::Host& host : ground.hosts) host.types->carts.reset();
    send_forbidden_edit(ground);
}

} // namespace muster::sim::drills

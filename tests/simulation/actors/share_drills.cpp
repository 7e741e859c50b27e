// SPDX-License-Identifier: Apache-2.0
#include "share_drills.hpp"

#include "node/node_internals.hpp"
#include <algorithm>
#include <array>
#include <fmt/format.h>

namespace muster::sim::drills {
namespace {

using namespace std::chrono_literals;

constexpr std::string_view echo_path = "/user/drill/echo";
constexpr std::string_view hole_path = "/user/drill/hole";

/// Asks that must all succeed.
class HealthyAsks {
public:
    auto token() {
        ++tally_->pending;
        return [tally = tally_](const auto& reply) {
            --tally->pending;
            if (!reply) tally->failure = reply.error().message();
        };
    }
    void require_replies(const Ground& ground, std::string_view beside) const {
        ground.require(ground.world.run_until([this] { return tally_->pending == 0; }, 60s),
                       "an ask never completes");
        ground.require(tally_->failure.empty(),
                       fmt::format("beside {}, an ask fails: {}", beside, tally_->failure));
    }

private:
    struct Tally {
        std::size_t pending = 0;
        std::string failure;
    };
    std::shared_ptr<Tally> tally_ = std::make_shared<Tally>();
};

/// A node with a handler that replies, and one that only counts.
struct DrilledNode {
    DrilledNode(const Ground& ground, std::size_t host)
        : index(ground.hosts[host % ground.hosts.size()].node), node(ground.world[index].daemon()),
          echo(ActorAddress::of(ground.world[index].address, echo_path).value()),
          hole(ActorAddress::of(ground.world[index].address, hole_path).value()) {}
    void serve() {
        const auto reply = [](const Delivery& ask) { ask.reply(text("")); };
        const auto swallow = [count = swallowed](const Delivery&) { ++*count; };
        handlers.push_back(node.receive(std::string{echo_path}, reply).value());
        handlers.push_back(node.receive(std::string{hole_path}, swallow).value());
    }
    void require_tells(const Ground& ground, std::size_t sent) const {
        const bool has_all = ground.world.run_until([&] { return *swallowed == sent; }, 60s);
        ground.require(has_all, fmt::format("{} of the slow party's {} tells arrive", *swallowed, sent));
    }

    std::size_t index;
    ClusterDaemonHandle& node;
    ActorAddress echo;
    ActorAddress hole;
    std::shared_ptr<std::size_t> swallowed = std::make_shared<std::size_t>(0);
    std::vector<Registration> handlers;
};

void freeze_briefly(Ground& ground, const DrilledNode& victim) {
    ground.world.pause(victim.index, ground.between(100ms, 600ms));
}

void drill_ask_table(Ground& ground) {
    constexpr std::size_t flood = 70'000; // more than one peer may have pending
    const DrilledNode asker{ground, 0};
    DrilledNode frozen{ground, 1};
    DrilledNode healthy{ground, 2};
    frozen.serve();
    healthy.serve();
    freeze_briefly(ground, frozen);
    for (std::size_t i = 0; i < flood; ++i)
        asker.node.async_ask(frozen.hole, text(""), 2s, [](const result<Answer>&) {});
    HealthyAsks asks;
    for (int i = 0; i < 10; ++i) {
        asker.node.async_ask(healthy.echo, text(""), 10s, asks.token());
        asks.require_replies(ground, "asks to a frozen peer");
    }
    ground.world.run_for(3s);
}

void drill_full_queue(Ground& ground) {
    const DrilledNode sender{ground, 0};
    DrilledNode receiver{ground, 1};
    receiver.serve();
    if (ground.random.chance(1, 2)) freeze_briefly(ground, receiver);
    const std::size_t limit = NodeInternals{sender.node}.messenger().association_bytes_max();
    const std::string chunk(std::min<std::size_t>(limit / 8, std::size_t{1} << ground.random.between(12, 16)),
                            'c');
    std::size_t sent = 0;
    while (sender.node.tell(receiver.hole, text(chunk)) == TellResult::Queued) ++sent;
    sender.node.async_tell(receiver.hole, text(chunk), [](const auto&) {});

    HealthyAsks asks;
    for (std::size_t i = 0; i < std::clamp<std::size_t>(limit / 4096, 1, 100); ++i)
        sender.node.async_ask(receiver.echo, text(""), 50s, asks.token());
    asks.require_replies(ground, "a stream that fills the queue");
    receiver.require_tells(ground, sent + 1);
}

void drill_full_window(Ground& ground) {
    const Actors<Account>& desks = *ground.any_host().types->desks;
    const Pay pay = ground.mint("desks", "hot");
    ground.require_success(ground.ask(desks, "hot", pay), "an ask to an idle key");
    while (desks.tell("hot", pay)) continue;
    desks.async_tell("hot", pay, 50s, [](const result<void>&) {});

    HealthyAsks asks;
    for (std::size_t number = 0, asked = 0; asked < Ground::keys; ++number) {
        const std::string key = fmt::format("idle-{}", number);
        const Pay own = ground.mint("desks", key);
        if (desks.tell(key, own)) continue; // it is in another shard
        desks.async_ask(key, own, 50s, asks.token());
        ++asked;
    }
    asks.require_replies(ground, "a hot key that fills its shard's window");
    ground.world.run_for(2s);
    ground.require_stored("desks", "a full window");
}

void drill_stalled_tells(Ground& ground) {
    DrilledNode receiver{ground, 0};
    const DrilledNode slow{ground, 1};
    const DrilledNode healthy{ground, 2};
    receiver.serve();
    FaultyLinks& links = ground.world.links();
    const HostId from = ground.world.host(slow.index);
    const HostId to = ground.world.host(receiver.index);
    const LinkFaults usual = links.get(from, to);
    LinkFaults throttled = usual;
    throttled.bytes_per_second = 1'500'000;
    links.set(from, to, throttled);

    // On two lanes, these reserve 15 of the 16 frames, for ten seconds.
    const std::string large(15 * drill_frame_bytes_max / 2, 'l');
    for (const bool is_reply : {false, true})
        slow.node.tell(receiver.hole, {.payload = payload_of(large), .reply = is_reply});
    ground.world.run_for(1500ms);
    if (ground.random.chance(1, 2)) freeze_briefly(ground, slow);

    healthy.node.tell(receiver.hole, text(std::string_view{large}.substr(0, 2 * drill_frame_bytes_max)));
    HealthyAsks asks;
    for (int i = 0; i < 20; ++i) {
        healthy.node.async_ask(receiver.echo, text(""), 4s, asks.token());
        ground.world.run_for(50ms);
    }
    asks.require_replies(ground, "a slow sender of large tells");
    links.set(from, to, usual);
    receiver.require_tells(ground, 3);
}

} // namespace

void run_share_drill(Ground& ground, std::uint64_t seed) {
    constexpr std::array between_nodes{drill_ask_table, drill_full_queue, drill_stalled_tells};
    const std::size_t kind = seed % (between_nodes.size() + 1);
    if (kind == between_nodes.size() || ground.hosts.size() < 3) return drill_full_window(ground);
    between_nodes.at(kind)(ground);
}

} // namespace muster::sim::drills

// SPDX-License-Identifier: Apache-2.0
#include "load.hpp"

#include <algorithm>
#include <muster/sim/world/checker.hpp>
#include <utility>

namespace muster::sim {
namespace {

constexpr Duration refill_interval = std::chrono::milliseconds(20);
/// These bound the CPU time of a run in which neither the link nor the handlers are a bottleneck.
constexpr std::size_t refill_tells_max = 512;
constexpr std::size_t refill_bytes_max = std::size_t{1} << 20U;

class CostlySink final : public RemoteMessageSink {
public:
    CostlySink(World::Node& node, const Duration& cost, std::shared_ptr<RemoteMessageSink> next)
        : node_(node), cost_(cost), next_(std::move(next)) {}
    void deliver(std::string_view target_path, std::string_view manifest, const Slice& payload,
                 std::optional<std::string_view> sender_path) override {
        node_.runtime->spend(cost_);
        next_->deliver(target_path, manifest, payload, sender_path);
    }

private:
    World::Node& node_;
    const Duration& cost_;
    std::shared_ptr<RemoteMessageSink> next_;
};

} // namespace

Load::Load(World& world, Duration fault_time)
    : world_(world), end_(world.began() + fault_time), handler_costs_(world.size()) {}

std::shared_ptr<RemoteMessageSink> Load::make_sink(std::size_t node) {
    return std::make_shared<CostlySink>(world_[node], handler_costs_.at(node),
                                        world_.checker().make_sink(node));
}

void Load::begin(const Fault& fault) {
    const Instant until = std::min(world_.now() + fault.length, end_);
    for (const std::size_t node : fault.nodes) {
        if (fault.kind == Fault::Kind::Busy) {
            const Duration cost(fault.amount);
            handler_costs_[node] += cost;
            world_.network().at(until, [this, node, cost] { handler_costs_[node] -= cost; });
            continue;
        }
        for (const std::size_t to : fault.others.empty() ? fault.nodes : fault.others)
            if (to != node) refill({node, to, static_cast<std::size_t>(fault.amount), until});
    }
}

/// Runs outside the node's loop, like an application thread, so busy handlers do not slow it down.
void Load::refill(const Sender& sender) {
    if (world_.now() >= sender.until) return;
    const World::Node& node = world_[sender.from];
    if (node.running() && !node.runtime->paused() && node.snapshot().joined) {
        const auto count = std::clamp<std::size_t>(refill_bytes_max / sender.tell_bytes, 1, refill_tells_max);
        for (std::size_t i = 0; i < count; ++i)
            if (world_.checker().tell(sender.from, sender.to, sender.tell_bytes) != TellResult::Queued) break;
    }
    world_.after(refill_interval, [this, sender] { refill(sender); });
}

} // namespace muster::sim

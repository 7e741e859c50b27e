// SPDX-License-Identifier: Apache-2.0
#include "load.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <muster/sim/world/checker.hpp>
#include <utility>

namespace muster::sim {
namespace {

constexpr Duration refill_interval = std::chrono::milliseconds(20);
/// These bound the CPU time of a run in which neither the link nor the handlers are a bottleneck.
constexpr std::size_t refill_tells_max = 512;
constexpr std::size_t refill_bytes_max = std::size_t{1} << 20U;
constexpr Duration backlog_time_max = std::chrono::seconds(10);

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

Load::Load(World& world, const Scenario& scenario)
    : world_(world), fault_time_(scenario.fault_time), has_workers_(scenario.workers != 0) {}

std::shared_ptr<RemoteMessageSink> Load::make_sink(std::size_t node) {
    auto arrivals = world_.checker().make_sink(node);
    if (!has_workers_) return std::make_shared<CostlySink>(world_[node], handler_costs_[node], arrivals);
    auto sink = std::make_shared<WorkerSink>(world_, node, handler_costs_[node], arrivals);
    worker_sinks_[node] = sink;
    return sink;
}

void Load::begin(const Fault& fault) {
    const Instant until = std::min(world_.now() + fault.length, world_.began() + fault_time_);
    for (const std::size_t node : fault.nodes) {
        if (fault.kind == Fault::Kind::WorkerStall) {
            if (!world_[node].running()) continue;
            net::Runtime* const worker =
                world_[node].daemon().workers()[static_cast<std::size_t>(fault.amount)];
            dynamic_cast<Runtime&>(*worker).spend(until - world_.now());
            continue;
        }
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

/// One worker sends all tells to a node, because only those of one sender keep their order.
void Load::tell(std::size_t from, std::size_t to, std::size_t bytes, std::size_t count) {
    run_on_worker(world_[from], to, [&checker = world_.checker(), from, to, bytes, count] {
        for (std::size_t i = 0; i < count; ++i)
            if (checker.tell(from, to, bytes) != TellResult::Queued) break;
    });
}

void Load::finish() {
    for (const auto& [node, weak] : worker_sinks_) {
        const auto waiting = [&sink = weak] {
            const auto alive = sink.lock();
            return alive ? alive->waiting() : 0;
        };
        if (world_[node].running() && !world_.run_until([&] { return waiting() == 0; }, backlog_time_max))
            throw Violation("worker-tell",
                            fmt::format("{} tells reached node {} but not their handlers", waiting(), node),
                            world_.now());
    }
}

/// Runs outside the node's loop, like an application thread, so busy handlers do not slow it down.
void Load::refill(const Sender& sender) {
    if (world_.now() >= sender.until) return;
    const World::Node& node = world_[sender.from];
    if (node.running() && !node.runtime->paused() && node.snapshot().joined) {
        const auto count = std::clamp<std::size_t>(refill_bytes_max / sender.tell_bytes, 1, refill_tells_max);
        tell(sender.from, sender.to, sender.tell_bytes, count);
    }
    world_.after(refill_interval, [this, sender] { refill(sender); });
}

} // namespace muster::sim

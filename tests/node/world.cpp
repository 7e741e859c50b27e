// SPDX-License-Identifier: Apache-2.0
#include "world.hpp"

#include <muster/sim/world/checker.hpp>
#include <stdexcept>

namespace muster::test {

namespace {

/// Records copies, because a receive buffer that outlives its process is a leak.
class CopyingSink final : public RemoteMessageSink {
public:
    explicit CopyingSink(std::shared_ptr<RecordingSink> records) : records_(std::move(records)) {}
    void deliver(std::string_view target_path, std::string_view manifest, const Slice& payload,
                 std::optional<std::string_view> sender_path) override {
        records_->deliver(target_path, manifest, Slice::copy_of(payload.text()), sender_path);
    }

private:
    std::shared_ptr<RecordingSink> records_;
};

} // namespace

SimNode::SimNode(sim::World& world, sim::World::Node& machine)
    : host(machine.host), log(machine.log), runtime(machine.runtime.get()), node(&machine.node.value()),
      world_(world), machine_(machine),
      subscription_(machine.daemon().events().subscribe(
          EventCategory::Domain, [this](const ClusterEvent& event) { events.push_back(event); })) {
    daemon().on_stopped([this](ShutdownReason reason) { stopped = reason; });
}

SimNode::~SimNode() { destroy(); }

void SimNode::kill() {
    subscription_.unsubscribe();
    if (node != nullptr && runtime != nullptr) world_.crash(machine_.index);
    destroy();
}

void SimNode::kill_behind_proxy() {
    world_.network().set_proxy(host, sim::Proxy::Transparent);
    kill();
}

void SimNode::destroy_adapter() {
    report_end(sim::End::Crashed);
    // The node may still publish states, and the checks of membership would read its adapter.
    world_.checker().corrupted(true);
    if (std::exchange(node, nullptr) != nullptr) machine_.node.reset();
}

void SimNode::destroy_runtime() {
    report_end(sim::End::Crashed);
    if (std::exchange(runtime, nullptr) != nullptr) machine_.runtime.reset();
}

void SimNode::check_turn() {
    if (has_ended_) return;
    world_.checker().stepped(machine_.index);
    if (stopped) report_end(sim::End::Stopped);
}

void SimNode::report_end(sim::End how) {
    if (!std::exchange(has_ended_, true)) world_.checker().ended(machine_.index, how);
}

void SimNode::destroy() {
    has_ended_ = true;
    subscription_.unsubscribe();
    if (std::exchange(node, nullptr) != nullptr) machine_.node.reset();
    if (runtime != nullptr) machine_.runtime.reset();
    runtime = nullptr;
}

World::World(std::uint64_t seed) : world_(options(seed)) {
    // Tests down nodes and stall their threads without the checker's knowledge, and assert who survives.
    checker().protect({});
    // Replaces the observer of sim::World, which destroys a process as soon as its node has stopped.
    network.on_turn([this](const sim::Runtime& process) { after_turn(process); });
}

sim::WorldOptions World::options(std::uint64_t seed) {
    return {
        .seed = seed,
        .cluster_name = "test",
        .port = port,
        .configure = [this](std::size_t,
                            RemoteAdapterConfig& used) { used = std::exchange(starting_config_, {}); },
        .make_sink = [this](std::size_t) { return std::exchange(starting_sink_, nullptr); },
        .log_level = LogLevel::Info,
        .log_lines_max = 100'000,
        .keep_events = false,
    };
}

SimNode& World::start(std::size_t host, RemoteAdapterConfig config) {
    const auto records = std::make_shared<RecordingSink>();
    SimNode& started = start(host, std::move(config), std::make_shared<CopyingSink>(records));
    started.sink = records;
    return started;
}

SimNode& World::start(std::size_t host, RemoteAdapterConfig config, std::shared_ptr<RemoteMessageSink> sink) {
    if (world_[host].runtime || world_[host].node)
        throw std::logic_error{"kill the process of machine " + std::to_string(host) +
                               " before you start another"};
    starting_config_ = std::move(config);
    starting_sink_ = std::move(sink);
    return *nodes.emplace_back(std::make_unique<SimNode>(world_, world_.start(host)));
}

void World::after_turn(const sim::Runtime& process) {
    for (const auto& node : nodes)
        if (node->runtime == &process) node->check_turn();
    if (network.now() >= next_second_) {
        next_second_ = network.now() + 1s;
        checker().second();
    }
    if (turn_observer_) turn_observer_();
}

} // namespace muster::test

// SPDX-License-Identifier: Apache-2.0
// Counts the traffic of complete nodes with default settings in virtual time, for clusters that are too large
// to run on one machine. Prints one JSON line.
//
//     simulated_costs nodes=1000
//
// Counts are per member: of an idle second, and of one change beyond that. A segment is one write to a
// connection. Bytes are its payload, so TCP's headers and acknowledgements are not counted.
#include <algorithm>
#include <chrono>
#include <fmt/format.h>
#include <functional>
#include <memory>
#include <muster/sim/world.hpp>
#include <string>
#include <vector>

#include "options.hpp"

namespace {

using namespace muster;
using namespace std::chrono_literals;

constexpr std::string_view program = "simulated_costs";
constexpr auto change_time_max = 60s;
constexpr auto settle_time = 6s; // links that carry only gossip close after 5 s
constexpr std::size_t stream_updates = 100;
constexpr auto stream_interval = 1ms;

struct Traffic {
    double segments = 0;
    double bytes = 0;
    double connections = 0; ///< that were opened
};

class Meter {
public:
    explicit Meter(std::size_t nodes) : nodes_(nodes), world_(options()) {
        world_.network().on_trace([this](const sim::TraceEvent& event) { count(event); });
        world_.start_all();
        run_until("the start", [this] { return world_.agreed(); });
        world_.run_for(settle_time);
    }

    /// Call this first: the other counts exclude it.
    Traffic idle_second() {
        constexpr auto window = 2s;
        sent_ = {};
        world_.run_for(window);
        const double seconds = std::chrono::duration<double>{window}.count();
        idle_ = {sent_.segments / seconds, sent_.bytes / seconds, sent_.connections / seconds};
        const auto members = static_cast<double>(nodes_);
        return {idle_.segments / members, idle_.bytes / members, idle_.connections / members};
    }

    Traffic updates(std::size_t count) {
        return cost_of(count, [&] {
            sightings_ = 0;
            const std::string version = std::to_string(++version_);
            for (std::size_t i = 0; i < count; ++i) {
                world_[(2 * i + 1) * nodes_ / (2 * count)].node->set_metadata({{"version", version}}).value();
                world_.run_for(stream_interval);
            }
            run_until("an update", [&] { return sightings_ == count * (nodes_ - 1); });
        });
    }

    Traffic join() {
        return cost_of(1, [this] {
            world_.start(world_.add_node());
            run_until("a join", [this] { return world_.agreed(); });
        });
    }

    /// Of the node that has joined.
    Traffic leave() {
        return cost_of(1, [this] {
            world_.leave(nodes_);
            run_until("a leave", [this] { return !world_[nodes_].running() && world_.agreed(); });
        });
    }

private:
    sim::WorldOptions options() {
        sim::WorldOptions options;
        options.nodes = nodes_;
        options.seed_nodes = 3;
        options.log_lines_max = 10;
        options.keep_events = false;
        options.check = false;
        options.application = [this](std::size_t, ClusterRemoteAdapter& node) {
            return std::make_shared<Registration>(
                node.on_metadata([this, own = node.address()](const MetadataChanged& event) {
                    if (event.member.address() != own && !event.metadata.empty()) ++sightings_;
                }));
        };
        return options;
    }

    void count(const sim::TraceEvent& event) {
        if (event.kind != sim::TraceEvent::Kind::Sent) return;
        if (event.segment.kind == sim::Segment::Kind::Connect) ++sent_.connections;
        if (event.segment.kind != sim::Segment::Kind::Data) return;
        ++sent_.segments;
        sent_.bytes += static_cast<double>(event.segment.bytes);
    }

    /// Runs for whole seconds, the period of the idle traffic. World::run_until() would ask after every step.
    void run_until(std::string_view what, const std::function<bool()>& is_done) {
        const Instant began = world_.now();
        do {
            if (world_.now() - began >= change_time_max)
                bench::fail(program, fmt::format("{} did not reach every member", what));
            world_.run_for(1s - world_.elapsed() % 1s);
        } while (!is_done());
    }

    Traffic cost_of(std::size_t changes, const std::function<void()>& make_changes) {
        const Instant began = world_.now();
        sent_ = {};
        make_changes();
        const double seconds = std::chrono::duration<double>{world_.now() - began}.count();
        const auto beyond_idle = [&](double Traffic::*field) {
            return std::max(0.0, sent_.*field - seconds * idle_.*field) /
                   static_cast<double>(changes * nodes_);
        };
        return {beyond_idle(&Traffic::segments), beyond_idle(&Traffic::bytes),
                beyond_idle(&Traffic::connections)};
    }

    std::size_t nodes_;
    Traffic sent_;
    Traffic idle_; ///< of the whole cluster in a second
    std::size_t sightings_ = 0;
    std::size_t version_ = 0;
    sim::World world_; ///< last, because its callbacks use the other members
};

std::string field(std::string_view name, const Traffic& traffic) {
    return fmt::format(R"("{}":{{"segments":{:.4f},"bytes":{:.2f},"connections":{:.4f}}})", name,
                       traffic.segments, traffic.bytes, traffic.connections);
}

} // namespace

int main(int argc, char** argv) {
    const long wanted = bench::Options{program, argc, argv}.number("nodes", 1000);
    if (wanted < 5 || wanted > 2000) bench::fail(program, "nodes: use 5 to 2000");
    const auto nodes = static_cast<std::size_t>(wanted);

    // Updates come last, because a joiner would also receive the members' metadata.
    Meter meter{nodes};
    std::string fields = field("idle", meter.idle_second());
    fields += ',' + field("join", meter.join());
    fields += ',' + field("leave", meter.leave());
    fields += ',' + field("update", meter.updates(1));
    fields += ',' + field("stream", meter.updates(std::min(stream_updates, nodes)));
    fmt::print("{{{}}}\n", fields);
}

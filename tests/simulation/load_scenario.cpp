// SPDX-License-Identifier: Apache-2.0
#include "load_scenario.hpp"

#include "promises.hpp"
#include <algorithm>
#include <array>
#include <muster/sim/random.hpp>
#include <utility>

namespace muster::sim {
namespace {

using namespace std::chrono_literals;
using Kind = Fault::Kind;

constexpr std::size_t kibibyte = 1024;
/// Chosen so that no seed recorded before load existed draws it (tests/sim/load_test.cpp lists them).
constexpr std::uint64_t load_salt = 0x6c6f6164007c0000ULL;

/// The deepest queue of a competing flow beside which load must raise no alarm.
constexpr Duration tolerated_competing_queue = 200ms;
/// A broadcast needs many peers to fill a queue.
constexpr std::size_t broadcast_nodes_min = 7;

class LoadDrawing {
public:
    LoadDrawing(Scenario scenario, Random random) : s_(std::move(scenario)), random_(random) {}

    Scenario draw() {
        s_.faults.clear();
        s_.nodes = std::clamp<std::size_t>(s_.nodes, 3, 10);
        s_.large_tells = false; // its sinks retain payloads for seconds, so a backlog would outlast the run
        at_ = between(20s, 30s);
        length_ = between(4s, 10s);
        const std::size_t first = random_.below(s_.nodes);
        const std::size_t count = 2 + random_.below(2);
        for (std::size_t i = 0; i < count; ++i) loaded_.push_back((first + i) % s_.nodes);
        draw_traffic();
        const auto plan = random_.below(100);
        if (plan >= 35) draw_resets();
        if (plan >= 70) draw_outage();
        if (plan < 35 && random_.chance(1, 2))
            draw_competing_flow();
        else if (plan < 35 && s_.nodes >= broadcast_nodes_min && random_.chance(1, 2))
            draw_broadcast();
        std::ranges::stable_sort(s_.faults, {}, &Fault::at);
        return std::move(s_);
    }

private:
    Duration between(Duration low, Duration high) { return 1ms * random_.between(low / 1ms, high / 1ms); }

    /// Every run has a bottleneck that admits a few thousand tells per second, which bounds its CPU time.
    void draw_traffic() {
        constexpr std::array<std::int64_t, 6> sizes = {64, 64, 250, 1000, 20'000, 300'000};
        const std::int64_t tell_bytes = sizes[random_.below(sizes.size())];
        s_.socket_buffer_bytes = (16 * kibibyte) << random_.below(7);
        s_.association_bytes_max = (64 * kibibyte) << random_.below(tell_bytes == 64 ? 3 : 5);
        const bool is_narrow = tell_bytes >= 1000 || random_.chance(1, 3);
        const bool is_busy = tell_bytes < 1000 || random_.chance(1, 3);
        if (is_narrow) {
            const auto rate = random_.between(tolerated_bytes_per_second, 4 * tolerated_bytes_per_second);
            s_.faults.push_back({at_ - 1s, Kind::Narrow, loaded_, {}, length_ + 3s, rate});
        }
        if (is_busy) {
            const Duration cost = 1us * random_.between(500, tolerated_handler_cost / 1us);
            s_.faults.push_back({at_, Kind::Busy, loaded_, {}, length_ + 2s, cost.count()});
        }
        s_.faults.push_back({at_, Kind::Saturate, loaded_, {}, length_, tell_bytes});
        if (random_.chance(1, 3)) s_.faults.back().others = {loaded_[0]};
    }

    /// It begins before the load or during it.
    void draw_competing_flow() {
        const Duration at = at_ + between(-2s, 2s);
        const Duration queue = between(100ms, tolerated_competing_queue);
        s_.faults.push_back({at, Kind::CompetingFlow, {loaded_[0]}, {}, length_, queue.count()});
    }

    /// Replaces the traffic. One node saturates its uplink towards each peer in turn, and after a pause
    /// towards all of them at once.
    void draw_broadcast() {
        const std::size_t sender = loaded_[0];
        s_.faults.clear();
        s_.socket_buffer_bytes = 1024 * kibibyte;
        s_.association_bytes_max = 256 * kibibyte;
        const std::int64_t tell_bytes = random_.between(4'000, 30'000);
        const auto rate = random_.between(4 * tolerated_bytes_per_second, 10 * tolerated_bytes_per_second);

        std::vector<std::size_t> peers;
        Duration at = at_;
        for (std::size_t peer = 0; peer < s_.nodes; ++peer) {
            if (peer == sender) continue;
            peers.push_back(peer);
            s_.faults.push_back({at, Kind::Saturate, {sender}, {peer}, 1s, tell_bytes});
            at += 2s;
        }
        at += between(0s, 6s);
        s_.faults.push_back({at, Kind::Saturate, {sender}, peers, length_, tell_bytes});

        const Duration end = at + length_ + 2s;
        s_.faults.push_back({at_ - 1s, Kind::NarrowHost, {sender}, {}, end - at_ + 1s, rate});
        s_.fault_time = std::max(s_.fault_time, end);
    }

    void draw_resets() {
        const Duration at = at_ + between(100ms, 3s);
        Fault fault{.at = at, .kind = Kind::Reset, .nodes = {loaded_[0]}, .others = {}};
        const auto plan = random_.below(4);
        if (plan == 0) {
            fault = {at, Kind::Break, {loaded_[0]}, {}, length_, random_.between(1'000, 30'000)};
        } else if (plan < 3) {
            const Duration interval = plan == 1 ? between(20ms, 1s) : between(1s, 3s);
            fault = {at, Kind::ForgedReset, {loaded_[0]}, {loaded_[1]}, length_, interval.count()};
        }
        s_.faults.push_back(std::move(fault));
    }

    /// Ends or interrupts sessions that have a backlog.
    void draw_outage() {
        constexpr std::array kinds = {Kind::Crash, Kind::PowerOff, Kind::Leave, Kind::Pause, Kind::Partition};
        const Kind kind = kinds[random_.below(kinds.size())];
        const Duration at = at_ + between(1s, length_);
        const std::size_t node = loaded_[random_.below(loaded_.size())];
        Duration length = between(100ms, 5s);
        if (kind == Kind::Pause || kind == Kind::Partition) {
            // Both nodes stay members, through an outage on either side of session_timeout.
            s_.strategy = "none";
            length = between(1s, 80s);
        }
        s_.fault_time = std::max(s_.fault_time, at + length);
        s_.faults.push_back({at, kind, {node}, {}, length, 0});
    }

    Scenario s_;
    Random random_;
    Duration at_{};
    Duration length_{};
    std::vector<std::size_t> loaded_;
};

/// Whether the detector's preset allows for the latency of the idle network.
bool detection_suits_distance(const Scenario& s) {
    if (s.detection == "local") return s.distance == Scenario::Distance::Lan;
    return s.detection != "lan" || s.distance != Scenario::Distance::HeavyTail;
}

/// Whether the detector's preset allows for the round trips of a reconnect.
bool detection_suits_resets(const Scenario& s) {
    return s.detection != "local" && (s.detection != "lan" || s.distance != Scenario::Distance::Wan);
}

} // namespace

bool Scenario::has_only_load() const {
    Duration saturated_from = Duration::max();
    Duration handler_cost{};
    for (const Fault& fault : faults) {
        if (fault.kind == Kind::Saturate) saturated_from = std::min(saturated_from, fault.at);
        if (fault.kind == Kind::Busy) handler_cost += Duration(fault.amount);
    }
    if (saturated_from == Duration::max() || !detection_suits_distance(*this)) return false;
    return std::ranges::all_of(faults, [&](const Fault& fault) {
        switch (fault.kind) {
        case Kind::Saturate:
        case Kind::WorkerStall: return true;
        case Kind::Busy: return handler_cost <= tolerated_handler_cost;
        // A link that narrows under load is a network fault: bytes in flight cannot be recalled.
        case Kind::Narrow: return fault.amount >= tolerated_bytes_per_second && fault.at < saturated_from;
        case Kind::NarrowHost:
            return detection_suits_resets(*this) && fault.amount >= 4 * tolerated_bytes_per_second &&
                   fault.at < saturated_from;
        case Kind::CompetingFlow:
            return detection_suits_resets(*this) && Duration(fault.amount) <= tolerated_competing_queue;
        case Kind::Reset: return detection_suits_resets(*this);
        case Kind::ForgedReset: return detection_suits_resets(*this) && Duration(fault.amount) >= 1s;
        default: return false;
        }
    });
}

void make_busy_handlers(Scenario& scenario) {
    // A full socket buffer holds several seconds of work.
    scenario.association_bytes_max = 256 * kibibyte;
    scenario.faults = {{20s, Kind::Busy, {0, 1, 2}, {}, 15s, Duration(1ms).count()},
                       {20s, Kind::Saturate, {0, 1, 2}, {}, 15s, 64}};
}

void make_saturated_links(Scenario& scenario) {
    scenario.socket_buffer_bytes = 1024 * kibibyte;
    scenario.association_bytes_max = 1024 * kibibyte;
    scenario.faults = {{19s, Kind::Narrow, {0, 1, 2}, {}, 42s, tolerated_bytes_per_second},
                       {20s, Kind::Saturate, {0, 1, 2}, {}, 40s, 1000}};
}

void make_reset_under_load(Scenario& scenario) {
    scenario.strategy = "none"; // no removal can excuse a missing tell
    scenario.association_bytes_max = 256 * kibibyte;
    scenario.faults = {{20s, Kind::Busy, {1}, {}, 10s, Duration(300us).count()},
                       {20s, Kind::Saturate, {0}, {1}, 10s, 64},
                       {20500ms, Kind::ForgedReset, {0}, {1}, 9s, Duration(100ms).count()}};
}

Scenario with_drawn_load(Scenario scenario) {
    Random random(scenario.seed ^ load_salt);
    if (!random.chance(1, 16)) return scenario;
    return LoadDrawing(std::move(scenario), random).draw();
}

} // namespace muster::sim

// SPDX-License-Identifier: Apache-2.0
// Scenarios by name, and faults in words.
#include "combined_scenario.hpp"
#include "default_times.hpp"
#include "discovery_scenario.hpp"
#include "failover_scenario.hpp"
#include "fleet_scenario.hpp"
#include "hiccup_scenario.hpp"
#include "io_loop_scenario.hpp"
#include "load_scenario.hpp"
#include "metadata_scenario.hpp"
#include "non_voting_scenario.hpp"
#include "scenario.hpp"
#include "shards/drawing.hpp"
#include "sim/world/text.hpp"
#include "split_brain_scenario.hpp"
#include "survival_scenario.hpp"
#include "topic_scenario.hpp"
#include "worker_scenario.hpp"
#include <algorithm>
#include <array>
#include <fmt/format.h>
#include <numeric>

namespace muster::sim {
namespace {

using Kind = Fault::Kind;
using std::chrono::milliseconds;
using std::chrono::seconds;

struct Named {
    std::string_view name;
    void (*make)(Scenario& s);
    IoLoopDraw io_loops = IoLoopDraw::Never;
    bool keeps_times = false; ///< `make` alone chooses the resolver's times
};

std::vector<std::size_t> range(std::size_t first, std::size_t end) {
    std::vector<std::size_t> result(end - first);
    std::iota(result.begin(), result.end(), first);
    return result;
}
std::vector<std::size_t> last(const Scenario& s, std::size_t count) {
    return range(s.nodes - count, s.nodes);
}
/// The most that a majority survives.
std::size_t minority(const Scenario& s) { return (s.nodes - 1) / 2; }
std::size_t share(const Scenario& s, std::size_t percent) {
    return std::max<std::size_t>(s.nodes * percent / 100, 1);
}
void add(Scenario& s, Duration at, Kind kind, std::vector<std::size_t> nodes, Duration length = {},
         std::int64_t amount = 0) {
    s.faults.push_back({at, kind, std::move(nodes), {}, length, amount});
}

constexpr std::array named_scenarios = {
    Named{"calm", [](Scenario&) {}},
    Named{"clean-partition",
          [](Scenario& s) { add(s, seconds(30), Kind::Partition, last(s, minority(s)), seconds(60)); }},
    Named{"one-way",
          [](Scenario& s) { add(s, seconds(30), Kind::OneWay, last(s, share(s, 1)), seconds(60)); }},
    Named{"flip-flop",
          [](Scenario& s) {
              add(s, seconds(20), Kind::FlipFlop, last(s, share(s, 1)), seconds(90),
                  Duration(seconds(20)).count());
          }},
    Named{"slow-link",
          [](Scenario& s) {
              add(s, seconds(20), Kind::Slow, last(s, 1), seconds(60), Duration(milliseconds(800)).count());
          }},
    Named{"lossy",
          [](Scenario& s) { add(s, seconds(20), Kind::Lossy, last(s, share(s, 1)), seconds(90), 800); }},
    Named{"mass-crash", [](Scenario& s) { add(s, seconds(30), Kind::Crash, last(s, minority(s))); }},
    Named{"power-loss",
          [](Scenario& s) { add(s, seconds(30), Kind::PowerOff, last(s, minority(s)), seconds(40)); }},
    Named{"mass-join", [](Scenario& s) { add(s, seconds(20), Kind::Start, range(1, s.nodes)); }},
    Named{"rolling-restart",
          [](Scenario& s) {
              s.fault_time = seconds(40) + seconds(12) * static_cast<std::int64_t>(s.nodes);
              add(s, seconds(30), Kind::RollingRestart, range(0, s.nodes), seconds(10));
          }},
    Named{"seeds-down-at-boot",
          [](Scenario& s) { add(s, seconds(25), Kind::Start, range(0, s.seed_nodes)); }},
    Named{"leave-under-partition",
          [](Scenario& s) {
              add(s, seconds(30), Kind::Partition, last(s, minority(s)), seconds(60));
              add(s, seconds(31), Kind::Leave, {0, s.nodes - 1});
          }},
    Named{"pause", [](Scenario& s) { add(s, seconds(30), Kind::Pause, last(s, 1), seconds(50)); }},
    Named{"stutter",
          [](Scenario& s) {
              add(s, seconds(20), Kind::Stutter, last(s, minority(s)), seconds(90),
                  Duration(milliseconds(700)).count());
          }},
    Named{"overload",
          [](Scenario& s) {
              add(s, seconds(20), Kind::Overload, range(0, s.nodes), seconds(100),
                  Duration(milliseconds(50)).count() / static_cast<std::int64_t>(s.nodes));
              for (int i = 0; i < 15; ++i)
                  add(s, seconds(30 + 5 * i), Kind::Pause, last(s, share(s, 10)), seconds(4));
              s.stable_after = seconds(5);
          }},
    Named{"corrupt",
          [](Scenario& s) { add(s, seconds(20), Kind::Corrupt, last(s, 1), seconds(60), 20'000); }},
    Named{"broken-connections",
          [](Scenario& s) { add(s, seconds(20), Kind::Break, range(0, s.nodes), seconds(60), 50'000); }},
    Named{"queue-limits",
          [](Scenario& s) {
              s.association_bytes_max = 64 * 1024;
              add(s, seconds(25), Kind::Flood, {0, s.nodes - 1}, seconds(40), 200);
              add(s, seconds(30), Kind::Partition, last(s, 1), seconds(50));
          }},
    Named{"expired-certificates",
          [](Scenario& s) {
              s.tls = s.certificates = true;
              add(s, seconds(30), Kind::Expiry, range(0, s.nodes));
              add(s, seconds(40), Kind::Reset, range(0, s.nodes));
              add(s, seconds(60), Kind::ForgedReset, last(s, 1), seconds(20), Duration(seconds(2)).count());
              s.faults.back().others = {0};
          }},
    Named{"another-authority",
          [](Scenario& s) {
              s.tls = s.certificates = true;
              add(s, seconds(30), Kind::Foreign, last(s, minority(s)), seconds(60));
          }},
    Named{"restart-at-once",
          [](Scenario& s) {
              add(s, seconds(30), Kind::Crash, last(s, minority(s)), milliseconds(200));
              add(s, seconds(60), Kind::Crash, {0}, milliseconds(200));
          }},
    Named{"shards", draw_shards, IoLoopDraw::WithFurtherStall},
    Named{"busy-handlers", make_busy_handlers},
    Named{"saturated-links", make_saturated_links},
    Named{"reset-under-load", make_reset_under_load},
    Named{"swap", make_swap},
    Named{"link-split", make_link_split},
    Named{"blackout", make_blackout},
    Named{"staggered-freeze", make_staggered_freeze},
    Named{"supervised-restart", make_supervised_restart},
    Named{"bad-discovery", make_bad_discovery},
    Named{"stale-dns", make_stale_dns},
    Named{"survival", draw_survival, IoLoopDraw::WithoutFurtherStall},
    Named{"flapping-minority", draw_flapping_minority, IoLoopDraw::WithoutFurtherStall},
    Named{"broken-link", make_broken_link},
    Named{"paused-leave", make_paused_leave},
    Named{"shard-moves", draw_shard_moves, IoLoopDraw::WithFurtherStall},
    Named{"stalled-worker", make_stalled_worker},
    Named{.name = "early-verdicts",
          .make = make_early_verdicts,
          .io_loops = IoLoopDraw::WithFurtherStall,
          .keeps_times = true},
    Named{"gateways", make_gateways, IoLoopDraw::WithoutFurtherStall},
    Named{"gateways-beside-faults", make_gateways_beside_faults, IoLoopDraw::WithFurtherStall},
    Named{"shards-on-workers",
          [](Scenario& s) {
              draw_shards(s);
              add_workers(s);
          },
          IoLoopDraw::WithFurtherStall},
    Named{"metadata", draw_metadata_updates, IoLoopDraw::WithFurtherStall},
    Named{"topics", draw_topic_traffic, IoLoopDraw::WithoutFurtherStall},
    Named{"actors", draw_actors, IoLoopDraw::WithFurtherStall},
    Named{.name = "fleet",
          .make = draw_fleet,
          .io_loops = IoLoopDraw::WithoutFurtherStall,
          .keeps_times = true},
    Named{"rolling-failover", draw_rolling_failover, IoLoopDraw::WithFurtherStall},
    Named{"stalled-io-loop", make_stalled_io_loop},
    Named{.name = "combined", .make = draw_combined, .keeps_times = true},
};

// --- faults in words

std::string percent(std::int64_t parts, double of) {
    return short_number(static_cast<double>(parts) / of * 100.0) + " %";
}

std::string byte_rate(std::int64_t bytes) {
    const auto rate = static_cast<double>(bytes);
    if (rate >= 1e6) return fmt::format("{:.1f} MB/s", rate / 1e6);
    if (rate >= 1e3) return fmt::format("{:.1f} kB/s", rate / 1e3);
    return fmt::format("{} B/s", bytes);
}

/// "nodes 3, 4" of what `all` would be nobody.
std::string name_others(const Fault& m, std::string_view all) {
    return m.others.empty() ? std::string(all) : name_nodes(m.others);
}

std::string name_return(const Fault& m, std::string_view what) {
    return m.length > Duration::zero() ? fmt::format("; {} after {}", what, short_time(m.length))
                                       : std::string();
}

std::string name_one(const std::vector<std::size_t>& nodes, std::size_t at) {
    return at < nodes.size() ? fmt::format("node {}", nodes[at]) : "nobody";
}

} // namespace

std::string describe(const Fault& m) {
    auto who = name_nodes(m.nodes);
    if (m.new_address) who += " (to a new address)";
    if (m.joins_directly) who += fmt::format(" (joining through {})", name_others(m, "any address"));
    const Duration amount(m.amount);
    switch (m.kind) {
    case Kind::Start: return fmt::format("first start: {}", who);
    case Kind::Crash: return fmt::format("crash: {}{}", who, name_return(m, "restart"));
    case Kind::PowerOff: return fmt::format("power off: {}{}", who, name_return(m, "power on"));
    case Kind::Leave:
        return fmt::format("leave: {}{}{}", who,
                           m.others.empty() ? "" : "; asked at " + name_one(m.others, 0),
                           name_return(m, "rejoin"));
    case Kind::Pause:
        return m.io_loop ? fmt::format("stalled I/O loop: {}; loop {}", who, *m.io_loop) : "pause: " + who;
    case Kind::Stutter:
        return fmt::format("stutter: {}; alternately paused and running for {}", who, short_time(amount));
    case Kind::Starve: return fmt::format("shortage of CPU: {}; stalls of up to {}", who, short_time(amount));
    case Kind::ClockDrift: return fmt::format("clock drift: {}; {}", who, clock_rate(m.amount));
    case Kind::Partition: return fmt::format("partition: {} and {}", who, name_others(m, "all others"));
    case Kind::OneWay:
        return fmt::format("one-way partition: packets from {} to {} are dropped", who,
                           name_others(m, "all others"));
    case Kind::FlipFlop:
        return fmt::format("flip-flop: packets to {} are dropped; {} on and off", who, short_time(amount));
    case Kind::Lossy:
        return fmt::format("packet loss: {}; {} of inbound packets", who, percent(m.amount, 1e3));
    case Kind::Slow: return fmt::format("slow: {}; {}", who, short_time(amount));
    case Kind::Narrow: return fmt::format("bandwidth limit: {}; {}", who, byte_rate(m.amount));
    case Kind::NarrowHost: return fmt::format("bandwidth limit per host: {}; {}", who, byte_rate(m.amount));
    case Kind::Corrupt:
        return fmt::format("corruption: {}; {} of inbound packets", who, percent(m.amount, 1e6));
    case Kind::Break:
        return fmt::format("broken connections: {}; {} of inbound packets", who, percent(m.amount, 1e6));
    case Kind::Reset: return fmt::format("reset: all connections of {}", who);
    case Kind::RollingRestart:
        return fmt::format("rolling restart: {}; one every {}", who, short_time(m.length));
    case Kind::Down: return fmt::format("down: {} downs {}", name_one(m.nodes, 0), name_one(m.nodes, 1));
    case Kind::Flood:
        return fmt::format("flood: {} to {}; {}/s", name_one(m.nodes, 0), name_one(m.nodes, 1), m.amount);
    case Kind::Saturate:
        return fmt::format("saturate: {} to {}; tells of {} B", who, name_others(m, "each other"), m.amount);
    case Kind::Busy: return fmt::format("busy handlers: {}; {} per tell", who, short_time(amount));
    case Kind::Blackout: return fmt::format("blackout: {}", who);
    case Kind::Freeze: return fmt::format("freeze: {}; {} apart", who, short_time(amount));
    case Kind::StaleDns: return fmt::format("stale DNS after the next start: {}", who);
    case Kind::WorkerStall: return fmt::format("stalled worker: {}; worker {}", who, m.amount);
    case Kind::SlowCpu: return fmt::format("slow CPU: {}; {} times the cost", who, m.amount);
    case Kind::DnsOutage: return fmt::format("DNS outage: {}", who);
    case Kind::NoNewConnections: return fmt::format("no new connections: {}", who);
    case Kind::CompetingFlow:
        return fmt::format("competing flow: {}; a queue of {}", who, short_time(amount));
    case Kind::NoDescriptors: return fmt::format("no descriptors: {}", who);
    case Kind::CrashLoop: return fmt::format("crash loop: {}; {} after each start", who, short_time(amount));
    case Kind::Rollout:
        return fmt::format("rollout {} leaves: {}; {} apart", m.amount == 0 ? "with" : "without", who,
                           short_time(m.length));
    case Kind::ScaleIn: return fmt::format("scale-in: {}; frozen: {}", who, name_nodes(m.others));
    case Kind::Heal: return fmt::format("heal: link faults of {}", who);
    case Kind::ProxyRestart: return fmt::format("proxy restarts: {}", who);
    case Kind::Overload: return fmt::format("overload: {}; {} per message", who, short_time(amount));
    case Kind::Stuck:
        return fmt::format("stuck: the connection from {} to {}", name_one(m.nodes, 0), name_one(m.nodes, 1));
    case Kind::Reject: return fmt::format("reject: between {} and {}", who, name_others(m, "all others"));
    case Kind::ProxyStall: return fmt::format("proxy accepts and forwards nothing: {}", who);
    case Kind::Claimant:
        return fmt::format("duplicate address: another process advertises the address of {}{}", who,
                           m.nodes.size() > 1 ? " each" : "");
    case Kind::WrongAddress:
        return fmt::format("wrong addresses: {} unreachable processes ask {} to join", m.amount, who);
    case Kind::Expiry: return fmt::format("certificates expire: {}", who);
    case Kind::ClockOff: return fmt::format("clock offset: {}; {:+} h", who, m.amount);
    case Kind::Foreign: return fmt::format("credentials of another cluster: {}", who);
    case Kind::ForgedReset:
        return fmt::format("forged resets: between {} and {}; every {}", who, name_others(m, "all others"),
                           short_time(amount));
    }
    return who;
}

std::string describe_with_times(const Fault& m) {
    using enum Fault::Kind;
    const bool says_length = m.kind == Crash || m.kind == PowerOff || m.kind == Leave ||
                             m.kind == RollingRestart || m.kind == Rollout;
    const bool lasts = m.length > Duration::zero() && !says_length;
    const std::string aim =
        m.lead ? fmt::format("{} {} the first Down from ", short_time(std::chrono::abs(*m.lead)),
                             *m.lead < Duration::zero() ? "after" : "before")
        : m.after_hand_over && !m.step.empty()
            ? fmt::format("{} after the first {}{} from ", short_time(*m.after_hand_over), m.step,
                          m.hits_actor ? ", on its node," : "")
        : m.after_hand_over ? short_time(*m.after_hand_over) + " after the first hand-over from "
        : m.in_phase        ? fmt::format("in {} from ", to_string(*m.in_phase))
                            : "at ";
    return fmt::format("{}{}{}, {}", aim, short_time(m.at), lasts ? " for " + short_time(m.length) : "",
                       describe(m));
}

std::vector<std::string_view> Scenario::names() {
    std::vector<std::string_view> result;
    result.reserve(named_scenarios.size());
    for (const Named& n : named_scenarios) result.push_back(n.name);
    return result;
}

result<Scenario> Scenario::named(std::string_view name, std::size_t nodes, std::uint64_t seed) {
    constexpr std::string_view with_conditions = "combined:";
    const auto found = std::ranges::find(named_scenarios, name, &Named::name);
    if (found == named_scenarios.end() && !name.starts_with(with_conditions))
        return Error{Errc::not_found,
                     fmt::format("scenario '{}'", name),
                     fmt::format("valid names: {}", join(names(), ", ")),
                     {}};
    if (nodes < 3 || nodes > nodes_max)
        return Error{Errc::invalid_argument, "nodes", fmt::format("use 3 to {}", nodes_max), {}};
    Scenario s;
    s.name = name;
    s.seed = seed;
    s.nodes = nodes;
    if (found == named_scenarios.end())
        return with_combined_conditions(std::move(s), name.substr(with_conditions.size()));
    found->make(s);
    std::ranges::stable_sort(s.faults, {}, &Fault::at);
    if (!found->keeps_times) draw_default_times(s);
    draw_io_loops(s, found->io_loops);
    return s;
}

} // namespace muster::sim

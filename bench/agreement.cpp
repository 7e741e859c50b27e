// SPDX-License-Identifier: Apache-2.0
// How fast does a cluster of N nodes agree, how soon does it notice a death, and what does it cost at rest?
//
// N members in one process over real TCP on 127.0.0.1, and members in processes of their own to be killed or
// stopped.
//   agreement nodes=100 ask=join,change,kill,steady trials=10
// ask: any of these, asked in this order:
// - join: all N start at once, with the first `seeds` as seed nodes: until each sees N members Up
// - change: one more joins, then leaves: until it is seen Up, Leaving and removed by the first and by all
// - kill: SIGKILL of a member's process: until it is unreachable for the first and for all others
// - stop: likewise SIGSTOP, which only silence tells
// - cut: likewise a partition that drops all packets of a member's process; needs root and iptables
// - steady: CPU time and bytes of a node and second, and descriptors of a node. The trials share `seconds`,
//   once `settle` seconds have passed: connections that only joining needed are closed by then
// - alarms: how often a healthy member is called unreachable or removed within `seconds`, while `busy`
//   processes burn CPU; with stutter=1 all N stand still for 97 of every 100 ms; `paused` members in
//   processes of their own stand still for 4 of every 5 s; in `blocked` others a callback holds the loop for
//   1 s of every 5 s. Also whether those were removed, and how long after the end nobody is unreachable
//
// trials=10, seeds=3, seconds=10, settle=35, busy=0, stutter=0, paused=0, blocked=0,
// detection=lan|local|wan|classic, backend=auto|uring|epoll.
// stable_after=0 (ms): the resolver removes a killed or stopped member, and how long that took is told; 0: no
// resolver, it is downed by hand. strategy=keep-majority. fast=1: the resolver with fast-failover.
// tls=off|secret|certificates. processes=1: each of the N members has a process of its own. same_host=1:
// links move to Unix sockets, and the system tells of a process that has ended.
// counters=1: all counters, not only of what was dropped. log=1: the warnings of all processes on stderr.
// Prints one JSON line; times are milliseconds, [first, all] of each trial.
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>
#include <deque>
#include <filesystem>
#include <fstream>
#include <muster/log.hpp>
#include <string>
#include <sys/resource.h>
#include <thread>

#include "agreement_cluster.hpp"
#include "backend.hpp"
#include "partition.hpp"
#include "process_memory.hpp"
#include "tls/authority.hpp"

namespace {

using namespace muster;
using namespace std::chrono_literals;
using bench::Cluster;
using bench::Guest;
using bench::Options;
using bench::Sighting;

[[noreturn]] void fail(std::string_view what) { bench::fail(bench::agreement, what); }

struct Setup {
    explicit Setup(const Options& o)
        : options(o), nodes(positive("nodes", 10)), trials(positive("trials", 10)),
          seeds(positive("seeds", 3)), seconds(static_cast<double>(positive("seconds", 10))),
          settle(o.number("settle", 35)), busy(static_cast<std::size_t>(o.number("busy", 0))),
          paused(static_cast<std::size_t>(o.number("paused", 0))),
          blocked(static_cast<std::size_t>(o.number("blocked", 0))), stutter(o.number("stutter", 0) != 0),
          residents(o.number("processes", 0) != 0 ? nodes - 1 : 0),
          ask(o.text("ask", "join,change,kill,steady")) {
        constexpr std::array known{"join", "change", "kill", "stop", "cut", "steady", "alarms"};
        for (std::size_t at = 0; at <= ask.size();) {
            const std::size_t end = std::min(ask.find(',', at), ask.size());
            if (std::ranges::count(known, ask.substr(at, end - at)) == 0)
                fail("ask: use join, change, kill, stop, cut, steady and alarms, with commas between them");
            at = end + 1;
        }
        if (residents != 0 && (asks("steady") || asks("alarms")))
            fail("processes=1: steady and alarms measure one process; ask something else");
    }
    bool asks(std::string_view question) const {
        return fmt::format(",{},", ask).find(fmt::format(",{},", question)) != std::string::npos;
    }
    std::size_t positive(const char* key, long otherwise) const {
        const long number = options.number(key, otherwise);
        if (number < 1) fail(fmt::format("{}: use 1 or more", key));
        return static_cast<std::size_t>(number);
    }
    std::size_t guests() const {
        return (asks("kill") ? trials : 0) + (asks("stop") ? trials : 0) + (asks("cut") ? trials : 0) +
               (asks("alarms") ? paused + blocked : 0);
    }

    const Options& options;
    std::size_t nodes;
    std::size_t trials;
    std::size_t seeds;
    double seconds;
    std::chrono::seconds settle;
    std::size_t busy;
    std::size_t paused;
    std::size_t blocked;
    bool stutter;
    std::size_t residents; ///< of the nodes, those in processes of their own
    std::string ask;
};

double milliseconds(double seconds) { return std::round(seconds * 1e5) / 100; }

/// How long after `since` the first and all members saw it.
boost::json::array delays(const Cluster& cluster, Sighting::What what, double since) {
    const Cluster::Span seen = cluster.seen(what);
    return {milliseconds(seen.first - since), milliseconds(seen.last - since)};
}

void ask_change(const Setup& setup, Cluster& cluster, boost::json::object& told) {
    boost::json::array up, left, removed;
    for (std::size_t i = 0; i < setup.trials; ++i) {
        const double began = bench::seconds_now();
        const std::unique_ptr<bench::ListeningNode> guest = cluster.enter();
        cluster.wait_until_seen(Sighting::Up, "a joining member does not come up");
        up.push_back(delays(cluster, Sighting::Up, began));
        std::this_thread::sleep_for(300ms);
        const double leaves = bench::seconds_now();
        guest->daemon.leave();
        cluster.wait_until_seen(Sighting::Removed, "a leaving member is not removed");
        left.push_back(delays(cluster, Sighting::Left, leaves));
        removed.push_back(delays(cluster, Sighting::Removed, leaves));
        std::atomic<bool> stopped = false;
        guest->daemon.on_stopped([&](ShutdownReason) { stopped = true; });
        cluster.wait_until([&] { return stopped.load(); }, "a member that left does not stop");
    }
    told["join_seen_ms"] = std::move(up);
    told["leave_seen_ms"] = std::move(left);
    told["leave_removed_ms"] = std::move(removed);
}

/// `end` ends a guest, or its connection. `known_after`: until others watch it like any member, if it makes a
/// difference.
template <class End>
void ask_death(const Setup& setup, Cluster& cluster, std::deque<Guest>& guests, const std::string& name,
               std::chrono::seconds known_after, End end, boost::json::object& told) {
    boost::json::array unreachable, removed;
    for (std::size_t i = 0; i < setup.trials; ++i) {
        const Address victim = cluster.admit(guests.front());
        std::this_thread::sleep_for(known_after);
        cluster.watch(victim);
        const double began = bench::seconds_now();
        end(guests.front());
        cluster.wait_until_seen(Sighting::Unreachable, "a dead member stays reachable");
        unreachable.push_back(delays(cluster, Sighting::Unreachable, began));
        if (!bench::resolver) cluster.down(victim);
        cluster.wait_until_seen(Sighting::Removed, "a dead member is not removed");
        if (bench::resolver) removed.push_back(delays(cluster, Sighting::Removed, began));
        guests.pop_front();
    }
    told[name + "_unreachable_ms"] = std::move(unreachable);
    if (!removed.empty()) told[name + "_removed_ms"] = std::move(removed);
}

std::optional<SbrSettings> resolver(const Setup& setup) {
    SbrSettings settings;
    settings.stable_after = std::chrono::milliseconds{setup.options.number("stable_after", 0)};
    if (settings.stable_after.count() == 0) return std::nullopt;
    settings.strategy = setup.options.text("strategy", "keep-majority");
    if (settings.strategy == "down-all") fail("strategy: down-all leaves nobody to measure; use another");
    if (settings.strategy == "static-quorum")
        settings.quorum_size = (setup.nodes + 1) / 2 + 1; // with a guest
    if (settings.strategy == "role-weighted-quorum") settings.weights = {{"dc-default", 2}};
    settings.fast_failover = setup.options.number("fast", 0) != 0;
    return settings;
}

/// The same for all nodes, which are at one address.
TlsOptions encryption(const std::string& kind) {
    TlsOptions options;
    if (kind == "off") return options;
    options.mode = Tls::Require;
    if (kind == "secret")
        options.credentials = tls::Credentials::of_secrets("bench " + std::string(64, '7')).value();
    else if (kind == "certificates")
        options.credentials =
            tls::Authority{"bench"}.issue("127.0.0.1", WallTime{4'000'000'000'000}).load().value();
    else
        fail("tls: use off, secret or certificates");
    return options;
}

std::size_t open_descriptors() {
    const std::filesystem::directory_iterator open{"/proc/self/fd"};
    return static_cast<std::size_t>(std::distance(begin(open), end(open)));
}

/// Of all packets on the loopback interface, with their IP and TCP headers: other programs' count, too.
double loopback_bytes() {
    std::ifstream interfaces("/proc/net/dev");
    double bytes = 0;
    for (std::string word; interfaces >> word;)
        if (word == "lo:") interfaces >> bytes;
    return bytes;
}

void ask_steady(const Setup& setup, Cluster& cluster, net::Runtime& runtime, boost::json::object& told) {
    const auto sums = [&metrics = runtime.metrics()] {
        return std::map<std::string, double>{{"cpu_ms", bench::cpu_seconds() * 1000},
                                             {"sent_bytes", metrics.value("net.send.bytes")},
                                             {"received_bytes", metrics.value("net.receive.bytes")},
                                             {"wire_bytes", loopback_bytes()}};
    };
    std::this_thread::sleep_for(setup.settle);
    std::map<std::string, boost::json::array> rates;
    for (std::size_t i = 0; i < setup.trials; ++i) {
        const auto before = sums();
        const double began = bench::seconds_now();
        std::this_thread::sleep_for(std::chrono::duration<double>{setup.seconds} / setup.trials);
        const double node_seconds = (bench::seconds_now() - began) * static_cast<double>(cluster.size());
        for (const auto& [name, sum] : sums())
            rates[name].push_back(std::round((sum - before.at(name)) / node_seconds * 100) / 100);
    }
    for (auto& [name, trials] : rates) told[name + "_per_node_second"] = std::move(trials);
    told["descriptors_per_node"] =
        static_cast<double>(open_descriptors()) / static_cast<double>(cluster.size());
    told["links"] = runtime.metrics().value("transport.links.outbound"); // each has two ends in this process
    told["resident_kib"] = std::round(bench::resident_bytes() / 1024);
}

/// What got lost on the way, by counter, or all that was counted: a figure that is worse than it should be
/// has its reason here.
boost::json::object counters(net::Runtime& runtime, bool all) {
    boost::json::object told;
    for (const MetricValue& metric : runtime.metrics().snapshot()) {
        const bool is_drop = metric.name.find(".dropped.") != std::string::npos ||
                             metric.name.find(".refused.") != std::string::npos;
        if ((all || is_drop) && metric.value != 0) told[metric.name] = metric.value;
    }
    return told;
}

/// Processes that disturb this one, or guests, until they are destroyed.
class Disturbance {
public:
    Disturbance() = default;
    ~Disturbance() {
        for (const pid_t child : children_) {
            kill(child, SIGKILL);
            waitpid(child, nullptr, 0);
        }
    }
    Disturbance(const Disturbance&) = delete;
    Disturbance& operator=(const Disturbance&) = delete;
    template <class Body>
    void start(Body body) {
        const pid_t child = fork();
        if (child < 0) fail(std::strerror(errno));
        if (child == 0) {
            prctl(PR_SET_PDEATHSIG, SIGKILL);
            for (;;) body();
        }
        children_.push_back(child);
    }

private:
    std::vector<pid_t> children_;
};

/// Each member is healthy: no accusation is right.
void ask_alarms(const Setup& setup, Cluster& cluster, std::deque<Guest>& guests, boost::json::object& told) {
    for (Guest& guest : guests) cluster.admit(guest);
    std::this_thread::sleep_for(3s);
    cluster.take_accusations();
    {
        Disturbance disturbance;
        for (std::size_t i = 0; i < setup.busy; ++i) disturbance.start([] {});
        if (setup.stutter)
            disturbance.start([] {
                kill(getppid(), SIGSTOP);
                usleep(97'000);
                kill(getppid(), SIGCONT);
                usleep(3'000);
            });
        const auto signal_all = [&](int signal) {
            for (std::size_t i = 0; i < setup.paused; ++i) guests[i].send(signal);
        };
        for (std::size_t i = setup.paused; i < guests.size(); ++i) guests[i].block();
        const double until = bench::seconds_now() + setup.seconds;
        while (bench::seconds_now() < until) {
            signal_all(SIGSTOP);
            std::this_thread::sleep_for(4s);
            signal_all(SIGCONT);
            if (bench::seconds_now() < until) std::this_thread::sleep_for(1s);
        }
    }
    const double ended = bench::seconds_now();
    if (setup.blocked == 0) {
        cluster.wait_until([&] { return !cluster.is_anybody_unreachable(); }, "somebody stays unreachable");
        told["all_reachable_after_ms"] = milliseconds(bench::seconds_now() - ended);
    }
    const Cluster::Accusations accusations = cluster.take_accusations();
    told["healthy_called_unreachable"] = accusations.unreachable;
    told["healthy_removed"] = accusations.removed;
    told["disturbed_removed"] = accusations.guests_removed;
}

/// A large cluster needs more than the usual limit, which a Runtime reads when it is made.
void allow_all_descriptors() {
    rlimit files{};
    getrlimit(RLIMIT_NOFILE, &files);
    files.rlim_cur = files.rlim_max;
    setrlimit(RLIMIT_NOFILE, &files);
}

} // namespace

int main(int argc, char** argv) {
    const Options options{bench::agreement, argc, argv};
    const Setup setup{options};
    allow_all_descriptors();
    const auto detection = FailureDetectorSettings::preset(options.text("detection", "lan"));
    if (!detection) fail("detection: use lan, local, wan or classic");
    bench::detection = *detection;
    bench::resolver = resolver(setup);
    if (options.number("same_host", 0) != 0) bench::same_host = SameHost::Auto;
    bench::encryption = encryption(options.text("tls", "off"));
    const auto make_runtime = [&] {
        const bool shown = options.number("log", 0) != 0;
        return bench::make_runtime(bench::agreement, options,
                                   shown ? stderr_log_sink() : std::make_shared<MemoryLogSink>());
    };
    std::optional<bench::OwnNetwork> network;
    if (setup.asks("cut")) network.emplace(bench::agreement);
    // Forked before there is a Runtime, whose threads and ring do not survive a fork.
    std::deque<Guest> residents, guests;
    for (std::size_t i = 0; i < setup.residents; ++i) residents.emplace_back(make_runtime);
    for (std::size_t i = 0; i < setup.guests(); ++i)
        guests.emplace_back([&] {
            if (network) network->enter();
            return make_runtime();
        });

    const auto runtime = make_runtime();
    Cluster cluster{*runtime, setup.nodes - setup.residents, setup.seeds, residents};
    boost::json::object told{{"mode", "agreement"}, {"nodes", setup.nodes}, {"backend", runtime->backend()}};
    const double joined = cluster.join();
    if (setup.asks("join")) {
        told["join_ms"] = milliseconds(joined);
        told["join_handshakes"] = runtime->metrics().value("transport.handshakes.done");
        told["join_questions"] = runtime->metrics().value("transport.claims.questions");
    }
    // Five links for each node follow the join, on the one thread.
    if (setup.ask != "join") std::this_thread::sleep_for(1s + setup.nodes * 20ms);
    if (setup.asks("change")) ask_change(setup, cluster, told);
    const auto sending = [](int signal) { return [signal](const Guest& guest) { guest.send(signal); }; };
    const auto cutting_off = [&](const Guest& guest) { network->cut_off(guest.process()); };
    if (setup.asks("kill")) ask_death(setup, cluster, guests, "kill", 1s, sending(SIGKILL), told);
    if (setup.asks("stop")) ask_death(setup, cluster, guests, "stop", 3s, sending(SIGSTOP), told);
    if (setup.asks("cut")) ask_death(setup, cluster, guests, "cut", 3s, cutting_off, told);
    if (setup.asks("steady")) ask_steady(setup, cluster, *runtime, told);
    if (setup.asks("alarms")) ask_alarms(setup, cluster, guests, told);
    const bool all = options.number("counters", 0) != 0;
    told[all ? "counters" : "dropped"] = counters(*runtime, all);
    fmt::print("{}\n", boost::json::serialize(told));
    std::fflush(stdout);
    std::_Exit(0); // N orderly ends would take their time
}

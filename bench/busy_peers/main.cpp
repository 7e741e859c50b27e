// SPDX-License-Identifier: Apache-2.0
// What a server spends on each message, by the number of its busy peers (bench/README.md, Busy peers). Prints
// one JSON line, with the rounds of each side.
//
//     busy_peers mode=asks peers=32 bytes=64 tls=0 rounds=12 window_ms=40
//
// mode=tells and mode=topic send to all peers. count=N replaces window_ms by N operations for each peer.
// raw=0 leaves out the raw sockets, and uring=0 the sides on io_uring.
#include <cmath>
#include <fmt/ranges.h>

#include "../actor_traffic.hpp"
#include "sides.hpp"

namespace {

using namespace muster::bench;
using namespace muster::bench::busy_peers;

Mode parse_mode(const std::string& name) {
    if (name == "asks") return Mode::Asks;
    if (name == "tells") return Mode::Tells;
    if (name == "topic") return Mode::Topic;
    fail(program, "mode: use asks, tells or topic");
}

/// All processes take turns on one CPU, so a server finds all its peers ready, as a saturated node does.
void share_one_cpu() {
    pin_to(sched_getcpu());
    const sched_param none{};
    sched_setscheduler(0, SCHED_BATCH, &none);
}

void raise_descriptor_limit() {
    rlimit limit{};
    getrlimit(RLIMIT_NOFILE, &limit);
    limit.rlim_cur = limit.rlim_max;
    setrlimit(RLIMIT_NOFILE, &limit);
}

double cpu_us_of(pid_t process) {
    clockid_t clock{};
    timespec time{};
    if (clock_getcpuclockid(process, &clock) != 0 || clock_gettime(clock, &time) != 0)
        fail(program, "a server has ended");
    return static_cast<double>(time.tv_sec) * 1e6 + static_cast<double>(time.tv_nsec) / 1e3;
}

/// Warms `side` up, and returns how many operations for each peer take about `seconds`.
std::size_t count_for(const Side& side, double seconds) {
    side.run(2);
    for (std::size_t count = 2;; count *= 2) {
        const double start = seconds_now();
        side.run(count);
        const double share = (seconds_now() - start) / seconds;
        if (share >= 0.5)
            return static_cast<std::size_t>(std::max(2.0, std::ceil(static_cast<double>(count) / share)));
    }
}

std::string measure_round(const Side& side, std::size_t count, std::size_t peers) {
    const ServerState& server = *side.server;
    side.mark();
    const std::int64_t received = server.received_bytes, copied = server.copied_bytes;
    const double before = cpu_us_of(server.pid);
    side.run(count);
    const double cpu_us = cpu_us_of(server.pid) - before;
    side.mark();
    return fmt::format(R"({{"pid":{},"n":{},"cpu_us":{:.3f},"received_bytes":{},"copied_bytes":{}}})",
                       server.pid.load(), count * peers, cpu_us / static_cast<double>(count * peers),
                       server.received_bytes - received, server.copied_bytes - copied);
}

void compare(const std::vector<Side>& sides, const BoundedNumber& number, std::size_t peers) {
    const std::size_t given = number("count", 0, 0, 1'000'000);
    const double seconds = static_cast<double>(number("window_ms", 40, 1, 10'000)) / 1e3;
    std::vector<std::size_t> counts;
    for (const Side& side : sides) {
        if (given != 0) side.run(given);
        counts.push_back(given != 0 ? given : count_for(side, seconds));
    }

    std::vector<std::vector<std::string>> rounds(sides.size());
    for (std::size_t left = number("rounds", 12, 1, 1000); left != 0; --left) {
        for (std::size_t place = 0; place < sides.size(); ++place) {
            const std::size_t i = left % 2 == 0 ? place : sides.size() - 1 - place;
            rounds[i].push_back(measure_round(sides[i], counts[i], peers));
        }
    }

    for (std::size_t i = 0; i < sides.size(); ++i)
        fmt::print(R"({}"{}":[{}])", i == 0 ? '{' : ',', sides[i].name, fmt::join(rounds[i], ","));
    fmt::print("}}\n");
}

} // namespace

int main(int argc, char** argv) {
    const Options options{program, argc, argv};
    const BoundedNumber number{program, options};
    const Mode mode = parse_mode(options.text("mode", "asks"));
    // Subscribers also connect to each other, and all of them share this process.
    const long peers_max = mode == Mode::Topic ? 64 : 256;
    const Load load{number("peers", 32, 1, peers_max), number("bytes", 64, 8, 65'536), mode,
                    number("tls", 0, 0, 1) != 0};
    std::vector<std::string> backends{"epoll"};
    if (number("uring", 1, 0, 1) != 0) backends.emplace_back("uring");

    share_one_cpu();
    raise_descriptor_limit();
    std::vector<Side> sides;
    Processes processes{program};
    if (!load.has_tls && number("raw", 1, 0, 1) != 0) sides = raw_sides(processes, load, backends);
    for (Side& side : node_sides(processes, load, backends)) sides.push_back(std::move(side));
    compare(sides, number, load.peers);
}

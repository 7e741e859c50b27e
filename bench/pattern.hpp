// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The patterns in which numbered actors talk to each other.
///
///     pattern=pairs   flight=N           client i < N asks actor N + i
///     pattern=bank    flight=N           client i < N asks one of the next N, which asks one of the last N
///     pattern=ring    flight=N actors=M  N tokens go from each actor to the next
///     pattern=mesh    flight=N actors=M  N tokens go to random actors
///     pattern=skynet  actors=M           a tree with M leaves, a power of 10, adds up their numbers and ends
///
/// For all: nodes=1 or 2, workers=1, warmup_ms=100, window_ms=300. busy=1 adds a process that never sleeps.
#include <sys/prctl.h>

#include "steps.hpp"

namespace muster::bench {

struct Pattern {
    static constexpr std::string_view program = "patterns";
    static constexpr std::uint64_t children = 10; ///< of a branch in skynet

    explicit Pattern(const Options& given) : options(given) {
        if (name == "pairs" || name == "bank")
            actors = flight * (name == "pairs" ? 2 : 3);
        else if (name != "ring" && name != "mesh" && name != "skynet")
            fail(program, "pattern: use pairs, bank, ring, mesh or skynet");
        if (actors % flight != 0) fail(program, "actors: use a multiple of flight");
        for (std::uint64_t rest = actors; name == "skynet" && rest != 1; rest /= children)
            if (rest % children != 0) fail(program, "actors: use a power of 10");
    }

    static void expect(std::uint64_t got, std::uint64_t wanted) {
        if (got != wanted) fail(program, fmt::format("got {} in place of {}", got, wanted));
    }
    void finish_tree(std::uint64_t sum) const {
        expect(sum, actors * (actors - 1) / 2);
        countdown.finish_one();
    }

    /// Runs `node(index)` in a process per node, and prints the rate that node 0 passes to report().
    template <class Node>
    void run(Node node) const {
        Processes processes{program};
        for (std::uint64_t index = 0; index < nodes; ++index)
            processes.fork_one([&] {
                prctl(PR_SET_PDEATHSIG, SIGKILL);
                node(index);
            });
        if (options.number("busy", 0) != 0)
            processes.fork_one([] {
                prctl(PR_SET_PDEATHSIG, SIGKILL);
                while (seconds_now() > 0) {
                }
            });
        processes.wait_for([this] { return rate > 0; });
        fmt::print(R"({{"ops_per_s":{:.1f})", rate.load());
        if (round_trip.p50 > 0)
            fmt::print(R"(,"p50_us":{:.2f},"p99_us":{:.2f})", round_trip.p50 * 1e6, round_trip.p99 * 1e6);
        fmt::print("}}\n");
    }

    /// A library that times its asks reports those of each step, in seconds. The last step is printed.
    void report_round_trips(std::vector<double> seconds) const {
        std::ranges::sort(seconds);
        round_trip.p50 = percentile(seconds, 0.5);
        round_trip.p99 = percentile(seconds, 0.99);
    }

    /// `library` starts the parts of a step: pass(actor, hops, seed), where the seed of a ring is 0,
    /// serve(client, asks) and grow().
    template <class Library>
    void report(const Library& library) const {
        const std::uint64_t spacing = actors / flight;
        if (name == "skynet") {
            const std::uint64_t size = (actors * children - 1) / (children - 1);
            rate = static_cast<double>(size) * rate_of(options, [&](std::uint64_t trees) {
                       while (trees-- != 0) countdown.run(1, [&](std::uint64_t) { library.grow(); });
                   });
            return;
        }
        // One lap starts every actor.
        countdown.run(flight, [&](std::uint64_t part) { library.pass(part * spacing, spacing, 0); });
        const bool is_mesh = name == "mesh", has_tokens = is_mesh || name == "ring";
        rate = static_cast<double>(flight) * rate_of(options, [&](std::uint64_t count) {
                   countdown.run(flight, [&](std::uint64_t part) {
                       if (has_tokens)
                           library.pass(part * spacing, count, is_mesh ? count * flight + part : 0);
                       else
                           library.serve(part, count);
                   });
               });
    }

    std::uint64_t number(const char* key, long most, long least = 1) const {
        const long value = options.number(key, 1);
        if (value < least || value > most) fail(program, fmt::format("{}: use {} to {}", key, least, most));
        return static_cast<std::uint64_t>(value);
    }

    const Options& options;
    const std::string name = options.text("pattern", "");
    const bool is_bank = name == "bank";
    const std::uint64_t nodes = number("nodes", 2), workers = number("workers", 64, 0);
    const std::uint64_t flight = number("flight", 100'000);
    std::uint64_t actors = number("actors", 1'000'000);

    struct Percentiles {
        std::atomic<double> p50, p99;
    };
    Percentiles& round_trip = shared_by_all<Percentiles>(program);
    Countdown& countdown = shared_by_all<Countdown>(program);
    std::atomic<double>& rate = shared_by_all<std::atomic<double>>(program);
};

} // namespace muster::bench

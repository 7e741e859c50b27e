// SPDX-License-Identifier: Apache-2.0
#include "options.hpp"

#include <CLI/CLI.hpp>
#include <charconv>
#include <fmt/format.h>
#include <limits>
#include <muster/version.hpp>
#include <thread>

namespace muster::tools {
namespace {

std::uint64_t parse_seed(const std::string& flag, std::string_view text) {
    std::uint64_t seed = 0;
    const char* const end = text.data() + text.size();
    const auto [rest, code] = std::from_chars(text.data(), end, seed);
    if (code != std::errc{} || rest != end || text.empty())
        throw CLI::ValidationError(flag, fmt::format("'{}' is not a seed; use a non-negative integer", text));
    return seed;
}

Seeds parse_seeds(const std::string& text) {
    const auto dots = text.find("..");
    if (dots == std::string::npos)
        throw CLI::ValidationError("--seeds", fmt::format("'{}' is not a range of the form A..B", text));
    const Seeds seeds{parse_seed("--seeds", std::string_view(text).substr(0, dots)),
                      parse_seed("--seeds", std::string_view(text).substr(dots + 2))};
    if (seeds.last < seeds.first)
        throw CLI::ValidationError(
            "--seeds", fmt::format("the range '{}' is empty: write the smaller seed first", text));
    return seeds;
}

constexpr const char* sim_footer =
    R"(Without --scenario each seed generates a scenario: 2 to 60 nodes, strategy, roles, data centers,
network, faults. A run that breaks an invariant prints it, the command that replays it, and a
smaller scenario that breaks the same one, which is also written to muster-sim-SEED.json.
Exit codes: 0 all runs passed, 1 an invariant was broken, 2 bad flag,
3 a file cannot be read or written.)";

} // namespace

std::variant<SimOptions, EarlyExit> parse_options(int argc, const char* const* argv) {
    SimOptions options;
    options.jobs = std::max(std::thread::hardware_concurrency(), 1U);
    std::string seed, seeds;
    double minutes = 0;
    std::size_t nodes = 0;
    CLI::App app{"Simulates muster clusters under faults and checks their invariants", "muster-sim"};
    app.footer(sim_footer);
    app.set_version_flag("--version", fmt::format("muster-sim {}", version()));
    auto* one =
        app.add_option("--seed", seed, "run one seed; with --minutes, the first seed")->type_name("N");
    auto* many = app.add_option("--seeds", seeds, "run each seed from A to B")->type_name("A..B");
    auto* timed = app.add_option("--minutes", minutes, "run new seeds for this many minutes of real time")
                      ->check(CLI::Range(0.001, 1e6));
    one->excludes(many);
    timed->excludes(many);
    auto* scenario =
        app.add_option("--scenario", options.scenario, "a scenario by name (see --list), or a JSON file")
            ->type_name("NAME|FILE");
    auto* size = app.add_option("--nodes", nodes, "number of nodes in a named scenario (default 7)")
                     ->check(CLI::Range(3, 1000))
                     ->needs(scenario);
    app.add_option("--io-loops", options.io_loops,
                   "give every node this many I/O loops, whatever the scenario says")
        ->check(CLI::Range(0, 16))
        ->type_name("N");
    app.add_option("--jobs", options.jobs, "number of parallel runs, each in its own process")
        ->check(CLI::Range(1, 1024))
        ->capture_default_str();
    app.add_flag("--json", options.json, "print one JSON object per line: each run, then the summary");
    auto* timeline =
        app.add_option("--timeline", options.timeline, "write an HTML report of the run")->type_name("FILE");
    timeline->excludes(many);
    timeline->excludes(timed);
    app.add_flag("--scene", options.scene, "on failure, also print every node's view and the end of its log");
    app.add_flag("--list", options.list, "list the named scenarios");
    app.add_option("--shrink", options.shrink_attempts,
                   "maximum runs for shrinking a failing scenario; 0 disables shrinking")
        ->capture_default_str();
    app.add_option("--failures", options.failures_max, "start no more runs after this many failures")
        ->check(CLI::PositiveNumber)
        ->capture_default_str();
    app.add_option("--seconds-per-run", options.seconds_per_run,
                   "real-time limit after which a run counts as hung")
        ->check(CLI::Range(1, 86'400))
        ->capture_default_str();
    app.add_option("--out", options.out, "output directory for failing scenarios")
        ->check(CLI::ExistingDirectory)
        ->capture_default_str();
#ifdef MUSTER_MUTANTS
    app.add_option("--mutant", options.mutant, "disable this protocol rule (mutation testing)");
#endif
    try {
        app.parse(argc, argv);
        if (*one) {
            const std::uint64_t only = parse_seed("--seed", seed);
            options.seeds = Seeds{only, only};
        }
        if (*many) options.seeds = parse_seeds(seeds);
        if (*timed) {
            options.minutes = minutes;
            options.seeds =
                Seeds{options.seeds.value_or(Seeds{}).first, std::numeric_limits<std::uint64_t>::max()};
        }
        if (*size) options.nodes = nodes;
    } catch (const CLI::CallForHelp&) {
        return EarlyExit{app.help(), false};
    } catch (const CLI::CallForVersion&) {
        return EarlyExit{app.version() + "\n", false};
    } catch (const CLI::ParseError& error) {
        return EarlyExit{error.what(), true};
    }
    return options;
}

} // namespace muster::tools

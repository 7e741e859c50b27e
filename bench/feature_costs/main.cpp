// SPDX-License-Identifier: Apache-2.0
/// Times each feature through its public interface, at a small and a large size. The column Time is the CPU
/// time of one item, so it should not grow with the size. A row's name ends with "ITEM/by_WHAT/SIZE". The
/// column CPU is that of the whole row, with its set-up.
///
///     feature_costs --benchmark_filter=entities --benchmark_repetitions=5
#include "rows.hpp"
#include <ctime>
#include <sys/resource.h>

namespace muster::bench {
namespace {

double cpu_seconds() {
    timespec own{};
    rusage children{};
    require(clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &own) == 0 && getrusage(RUSAGE_CHILDREN, &children) == 0);
    const auto whole = own.tv_sec + children.ru_utime.tv_sec + children.ru_stime.tv_sec;
    const auto nanoseconds = own.tv_nsec + 1000 * (children.ru_utime.tv_usec + children.ru_stime.tv_usec);
    return static_cast<double>(whole) + static_cast<double>(nanoseconds) / 1e9;
}

sim::WorldOptions with_nodes(sim::WorldOptions options, std::size_t nodes) {
    options.nodes = nodes;
    return options;
}

} // namespace

void add_rows(const std::string& name, std::initializer_list<std::size_t> sizes, const Cost& cost) {
    auto* const rows = benchmark::RegisterBenchmark(name.c_str(), [cost](benchmark::State& state) {
        while (state.KeepRunning()) state.SetIterationTime(cost(static_cast<std::size_t>(state.range(0))));
    });
    for (const std::size_t size : sizes) rows->Arg(static_cast<std::int64_t>(size));
    rows->UseManualTime()->MeasureProcessCPUTime()->Iterations(1)->Unit(benchmark::kMicrosecond);
}

double cpu_per(std::size_t items, const std::function<void()>& work) {
    const double before = cpu_seconds();
    work();
    return (cpu_seconds() - before) / static_cast<double>(items);
}

std::string key_of(std::size_t n) { return "user-" + std::to_string(n * 7919 % 10'000'019); }

Cluster::Cluster(std::size_t nodes, sim::WorldOptions options)
    : World(with_nodes(std::move(options), nodes)) {
    start_all();
    require(run_until_agreed(std::chrono::minutes{2}));
}

sim::WorldOptions Cluster::unchecked() {
    return {.keep_events = false, .check = false, .network = {.hash_payloads = false}};
}

void Cluster::await(const std::function<bool()>& done) { require(run_until(done, std::chrono::minutes{10})); }

} // namespace muster::bench

int main(int argc, char** argv) {
    using namespace muster::bench;
    benchmark::Initialize(&argc, argv);
    if (benchmark::ReportUnrecognizedArguments(argc, argv)) return 1;
    add_command_rows(); // first, because a larger process takes longer to start another
    add_entity_rows();
    add_store_rows();
    add_tls_rows();
    add_simulator_rows();
    add_node_rows();
    add_value_rows();
    benchmark::RunSpecifiedBenchmarks();
    benchmark::Shutdown();
}

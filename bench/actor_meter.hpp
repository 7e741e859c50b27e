// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Runs a receiving and a sending process, and measures a window of their steady state from outside.
#include <array>
#include <atomic>
#include <chrono>
#include <filesystem>
#include <fmt/ranges.h>
#include <fstream>
#include <map>
#include <optional>
#include <sys/prctl.h>
#include <sys/ptrace.h>
#include <thread>
#include <type_traits>

#include "actor_traffic.hpp"

namespace muster::bench {

/// Only one thread adds to it, so that needs no locked instruction.
struct alignas(64) Tally {
    void add(std::uint64_t messages = 1) {
        value.store(value.load(std::memory_order_relaxed) + messages, std::memory_order_relaxed);
    }
    std::atomic<std::uint64_t> value;
};

/// Memory that the three processes share.
struct Meter {
    static constexpr std::size_t threads_max = 64;
    static constexpr std::size_t nodes_max = 64;

    /// Tells in their handler, or replies at the asker.
    std::uint64_t handled() const {
        std::uint64_t sum = 0;
        for (const Tally& tally : tallies) sum += tally.value.load(std::memory_order_relaxed);
        return sum;
    }
    /// Any thread. Samples beyond the capacity are dropped, and measure() then fails.
    void sample_latency(std::span<const std::byte> payload) {
        const double due = due_time_of(payload);
        if (due == 0) return;
        const std::size_t index = samples.fetch_add(1, std::memory_order_relaxed);
        if (index < latencies.size()) latencies[index] = static_cast<float>(seconds_now() - due);
    }

    std::array<Tally, threads_max> tallies;      ///< one for each thread that counts
    alignas(64) std::atomic<std::uint16_t> port; ///< the receiver sets it when its actors are ready
    std::array<std::atomic<std::uint16_t>, nodes_max> ports; ///< of a receiver with several nodes
    std::atomic<pid_t> loop_thread;                          ///< the receiver's I/O loop; 0: not timed
    std::atomic<double> receive_seconds_max; ///< the slowest registration of a handler; 0: not timed
    std::atomic<pid_t> traced_thread;        ///< whose system calls are counted after the window; 0: none
    std::atomic<pid_t> sender_pid, receiver_pid;
    std::atomic<std::size_t> samples;
    std::array<std::atomic<float>, 1 << 21> latencies; ///< seconds
};

struct Reading {
    Reading(std::string_view program, const Meter& meter)
        : handled(meter.handled()), samples(meter.samples), seconds(seconds_now()),
          sender_cpu(meter.sender_pid == 0 ? 0 : cpu_seconds_of(program, meter.sender_pid)),
          receiver_cpu(cpu_seconds_of(program, meter.receiver_pid)),
          loop_cpu(thread_cpu_seconds(meter, std::to_string(meter.loop_thread))),
          io_loops_cpu(io_loops_cpu_seconds(meter)) {}

    /// User and system time of all threads.
    static double cpu_seconds_of(std::string_view program, pid_t process) {
        clockid_t clock{};
        timespec time{};
        if (clock_getcpuclockid(process, &clock) != 0 || clock_gettime(clock, &time) != 0)
            fail(program, fmt::format("cannot read the CPU time of process {}", process));
        return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_nsec) * 1e-9;
    }

    static std::filesystem::path threads_of(const Meter& meter) {
        return fmt::format("/proc/{}/task", meter.receiver_pid.load());
    }

    /// Absent if the receiver has no thread with this id, or the kernel has no schedstat.
    static std::optional<double> thread_cpu_seconds(const Meter& meter, const std::string& id) {
        std::ifstream file{threads_of(meter) / id / "schedstat"};
        double nanoseconds = 0;
        if (!(file >> nanoseconds)) return std::nullopt;
        return nanoseconds * 1e-9;
    }

    /// Of the receiver's I/O loops beside its own loop, by the name of the thread.
    static std::map<std::string, double> io_loops_cpu_seconds(const Meter& meter) {
        std::map<std::string, double> found;
        for (const auto& thread : std::filesystem::directory_iterator{threads_of(meter)}) {
            std::string name;
            std::ifstream{thread.path() / "comm"} >> name;
            if (!name.starts_with("muster-io")) continue;
            if (const auto cpu = thread_cpu_seconds(meter, thread.path().filename())) found[name] = *cpu;
        }
        return found;
    }

    std::uint64_t handled;
    std::size_t samples;
    double seconds, sender_cpu, receiver_cpu;
    std::optional<double> loop_cpu;
    std::map<std::string, double> io_loops_cpu;
};

/// Stops Meter::traced_thread at each of its system calls, which slows it, and returns the calls per message.
inline double count_system_calls(std::string_view program, const Meter& meter, double seconds) {
    const pid_t thread = meter.traced_thread;
    const auto trace = [&](auto request, long data = 0) {
        if (ptrace(request, thread, nullptr, data) != 0)
            fail(program, fmt::format("ptrace: {}", std::strerror(errno)));
    };
    const auto stops_at_a_call = [&] {
        int status = 0;
        if (waitpid(thread, &status, __WALL) != thread || !WIFSTOPPED(status))
            fail(program, "one of the processes failed");
        return WSTOPSIG(status) == (SIGTRAP | 0x80);
    };
    trace(PTRACE_SEIZE, PTRACE_O_TRACESYSGOOD);
    trace(PTRACE_INTERRUPT);
    stops_at_a_call();
    const std::uint64_t before = meter.handled();
    double stops = 0;
    for (const double end = seconds_now() + seconds; seconds_now() < end || meter.handled() == before;) {
        trace(PTRACE_SYSCALL);
        if (stops_at_a_call()) ++stops;
    }
    const auto messages = static_cast<double>(meter.handled() - before);
    trace(PTRACE_DETACH);
    return stops / 2 / messages; // a call stops at its entry and at its exit
}

inline void print_window(const Meter& meter, const Reading& from, const Reading& to,
                         std::optional<double> system_calls) {
    const auto count = static_cast<double>(to.handled - from.handled);
    const double sender_ns = (to.sender_cpu - from.sender_cpu) * 1e9 / count;
    const double receiver_ns = (to.receiver_cpu - from.receiver_cpu) * 1e9 / count;
    fmt::print(R"({{"n":{:.0f},"msgs_per_s":{:.1f},"cpu_ns_per_msg":{:.1f},"sender_cpu_ns":{:.1f},)"
               R"("receiver_cpu_ns":{:.1f})",
               count, count / (to.seconds - from.seconds), sender_ns + receiver_ns, sender_ns, receiver_ns);
    if (from.loop_cpu && to.loop_cpu)
        fmt::print(R"(,"loop_cpu_ns":{:.1f})", (*to.loop_cpu - *from.loop_cpu) * 1e9 / count);
    std::vector<double> io_loops_ns;
    for (const auto& [name, before] : from.io_loops_cpu)
        if (const auto after = to.io_loops_cpu.find(name); after != to.io_loops_cpu.end())
            io_loops_ns.push_back((after->second - before) * 1e9 / count);
    if (!io_loops_ns.empty()) fmt::print(R"(,"io_loops_cpu_ns":[{:.1f}])", fmt::join(io_loops_ns, ","));
    if (to.samples != from.samples) {
        std::vector<double> sorted(meter.latencies.begin() + from.samples,
                                   meter.latencies.begin() + to.samples);
        std::sort(sorted.begin(), sorted.end());
        fmt::print(R"(,"p50_us":{:.1f},"p99_us":{:.1f})", percentile(sorted, 0.5) * 1e6,
                   percentile(sorted, 0.99) * 1e6);
    }
    if (meter.receive_seconds_max > 0)
        fmt::print(R"(,"receive_ms_max":{:.3f})", meter.receive_seconds_max * 1e3);
    if (system_calls) fmt::print(R"(,"system_calls_per_msg":{:.3f})", *system_calls);
    fmt::print("}}\n");
}

/// Prints one line of JSON. `receive` and `send` take the Meter and run until their process is killed.
/// `send` is nullptr if the receiver sends to itself.
template <class Receive, class Send>
void measure(std::string_view program, const Workload& workload, Receive receive, Send send) {
    auto& meter = shared_by_all<Meter>(program);
    Processes processes{program};
    const auto start = [&](std::atomic<pid_t>& pid, auto& body) {
        processes.fork_one([&] {
            prctl(PR_SET_PDEATHSIG, SIGKILL);
            pid = getpid();
            body(meter);
            fail(program, "a process ended before the measurement did");
        });
    };
    start(meter.receiver_pid, receive);
    processes.wait_for([&] { return meter.port != 0; });
    if constexpr (!std::is_null_pointer_v<Send>) start(meter.sender_pid, send);
    processes.wait_for([&] { return meter.handled() >= workload.warmup_messages; });
    std::this_thread::sleep_for(std::chrono::milliseconds(workload.warmup_ms));

    const Reading from{program, meter};
    std::this_thread::sleep_for(std::chrono::milliseconds(workload.window_ms));
    processes.wait_for([&] {
        return meter.handled() != from.handled && (workload.rate == 0 || meter.samples != from.samples);
    });
    const Reading to{program, meter};
    // With one ask in flight, a lost reply stops the count, and its timeout may come after the window.
    if (workload.asks == 1) processes.wait_for([&] { return meter.handled() != to.handled; });
    std::optional<double> system_calls;
    if (meter.traced_thread != 0)
        system_calls = count_system_calls(program, meter, to.seconds - from.seconds);
    if (waitpid(-1, nullptr, WNOHANG) != 0) fail(program, "one of the processes failed");
    if (to.samples > meter.latencies.size()) fail(program, "too many latency samples; lower window_ms");
    print_window(meter, from, to, system_calls);
    // Otherwise the process that is killed last may report that its peer has gone.
    for (const pid_t pid : {meter.sender_pid.load(), meter.receiver_pid.load()})
        if (pid != 0) kill(pid, SIGSTOP);
}

} // namespace muster::bench

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What the programs that send actor traffic through muster share: their options, nodes and send loop.
#include <muster/muster.hpp>
#include <muster/tls/credentials.hpp>
#include <muster/version.hpp>

#include "actor_meter.hpp"

namespace muster::bench {

inline constexpr std::string_view account_prefix = "/user/account/";
inline constexpr std::string_view client_prefix = "/user/client/";

inline Address loopback_node(std::uint16_t port) {
    return Address::remote("akka.tcp", "bank", "127.0.0.1", port);
}

/// A handler's work. It watches the clock, so it takes as long on every machine and in every run.
inline void spin_for(double seconds) {
    for (const double end = seconds_now() + seconds; seconds_now() < end;) {
    }
}

/// How the nodes connect: by TCP, or with samehost=1 by a Unix socket. tls=1 encrypts.
struct Wiring {
    static Wiring of(const Options& options) {
        return {options.number("tls", 0) != 0, options.number("samehost", 0) != 0};
    }
    bool has_tls = false;
    bool has_unix_sockets = false;
};

struct NodeSetup {
    NodeSetup(std::string_view name, const Options& options)
        : program(name), workload(name, options), wiring(Wiring::of(options)) {
        const auto named = parse_backend(options.text("backend", "auto"));
        if (!named) fail(program, "backend: use auto, uring or epoll");
        backend = *named;
        const BoundedNumber number{program, options};
        workers = number("workers", 0, 0, Meter::threads_max);
        work_seconds = static_cast<double>(number("work_ns", 0, 0, 100'000'000)) * 1e-9;
        in_flight_max = number("in_flight", 0, 0, 100'000'000);
        if (workload.asks != 0 && (work_seconds > 0 || in_flight_max != 0))
            fail(program, "work_ns and in_flight apply to tells only; remove them or asks");
        if (in_flight_max != 0 && in_flight_max < workload.threads)
            fail(program, "in_flight: use at least one for each thread");
        // Paths get their numbers by reuse, which takes many tells per actor.
        const std::size_t until_numbered = std::min<std::size_t>(24 * workload.actors, 2'400'000);
        if (work_seconds == 0) workload.warmup_messages = std::max(workload.warmup_messages, until_numbered);
    }

    template <class T>
    T checked(result<T> outcome) const {
        if (!outcome) fail(program, outcome.error().message());
        return std::move(*outcome);
    }

    /// A node that joins `seed`, or, without one, waits for join().
    static RemoteAdapterConfig config(const std::optional<Address>& seed = {}, Wiring wires = {}) {
        RemoteAdapterConfig config;
        config.transport.cluster_name = "bank";
        if (!wires.has_unix_sockets) config.transport.same_host = SameHost::Off;
        if (wires.has_tls) {
            config.transport.tls.mode = Tls::Require;
            config.transport.tls.credentials =
                tls::Credentials::of_secrets("bench " + std::string(64, '7')).value();
        }
        if (seed) config.daemon.cluster.seed_nodes = {*seed};
        return config;
    }

    /// The worker of the n-th actor or shard, which is also the index of its Tally.
    std::size_t thread_of(std::size_t n) const { return workers == 0 ? 0 : n % workers; }

    std::vector<ActorAddress> addresses(std::span<const Address> nodes, std::string_view prefix) const {
        NumberedPath path{prefix};
        std::vector<ActorAddress> all;
        all.reserve(workload.actors);
        for (std::size_t i = 0; i < workload.actors; ++i)
            all.push_back(checked(ActorAddress::of(nodes[i % nodes.size()], path.of(i))));
        return all;
    }

    std::string_view program;
    Workload workload;
    Wiring wiring;
    Backend backend{};
    std::size_t workers;       ///< of the receiver; 0: its loop runs the handlers
    double work_seconds;       ///< of each handler call
    std::size_t in_flight_max; ///< tells that were sent and not yet handled; 0: only backpressure limits them
};

/// Keeps the sending threads within NodeSetup::in_flight_max, by giving each an equal part of the tells.
/// It reads the receiver's tallies only at the limit.
class SendWindow {
public:
    SendWindow(const NodeSetup& setup, const Meter& meter)
        : meter_(meter), size_(setup.in_flight_max), threads_(setup.workload.threads),
          end_(size_ == 0 ? UINT64_MAX : 0) {}

    bool is_open() { return sent_ < end_ || sent_ < (end_ = (meter_.handled() + size_) / threads_); }
    void note_sent() { ++sent_; }

private:
    const Meter& meter_;
    const std::uint64_t size_;
    const std::uint64_t threads_;
    std::uint64_t end_;
    std::uint64_t sent_ = 0;
};

/// How long a sender pauses when its queue or its SendWindow is full.
inline constexpr std::chrono::microseconds send_pause{200};

/// Calls `try_tell(const Message&)` for each message until it is queued.
template <class TryTell>
[[noreturn]] void tell_forever(const NodeSetup& setup, const Meter& meter, std::uint64_t seed,
                               TryTell try_tell) {
    SendWindow window{setup, meter};
    send_forever(setup.workload, seed, [&](const Message& message) {
        while (!window.is_open()) std::this_thread::sleep_for(send_pause);
        for (TellResult told; (told = try_tell(message)) != TellResult::Queued;) {
            if (told != TellResult::Full) fail(setup.program, to_string(told));
            std::this_thread::sleep_for(send_pause);
        }
        window.note_sent();
    });
}

/// Runs the receiver's loop on this thread, whose CPU time the Meter then reports.
inline void run_timed(net::Runtime& runtime, Meter& meter) {
    meter.loop_thread = gettid();
    runtime.run();
}

} // namespace muster::bench

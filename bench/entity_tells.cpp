// SPDX-License-Identifier: Apache-2.0
// The traffic of actor_workloads, sent by key from proxies to the entities of one host. Prints one JSON line.
//
//     entity_tells actors=1000000 backend=uring
//     entity_tells api=plain actors=1000 peers=32 asks=512 workers=1 io_loops=4 tls=1
//
// api=plain and api=coroutine use Actors with such a handler in place of Entities. Only api=plain takes asks.
// workers=N spreads the host's shards over N workers, and io_loops=N its peers over N I/O loops.
// peers=N sends from N nodes, which share one process and `threads` loops. split=1 gives the host one half
// of the CPUs, and the peers the other. backend.hpp, Workload, Wiring and NodeSetup have the other options.
#include "actor_node.hpp"
#include "backend.hpp"

#include <boost/asio/use_future.hpp>
#include <deque>
#include <muster/sharding/actors.hpp>
#include <muster/sharding/entities.hpp>

namespace {

using namespace muster;
using bench::Meter;

constexpr std::chrono::milliseconds ask_timeout = std::chrono::seconds{60};

struct Setup : bench::NodeSetup {
    Setup(std::string_view name, const bench::Options& given)
        : NodeSetup(name, given), options(given), api(given.text("api", "entities")),
          peers(bench::BoundedNumber{name, given}("peers", 1, 1, Meter::nodes_max)),
          io_loops(bench::BoundedNumber{name, given}("io_loops", 0, 0, 64)),
          splits_cpus(given.number("split", 0) != 0) {
        if (api != "entities" && api != "plain" && api != "coroutine")
            bench::fail(program, "api: use entities, plain or coroutine");
        if (workload.rate != 0) bench::fail(program, "rate is not supported");
        if (workload.threads > peers) bench::fail(program, "threads: use at most one for each peer");
        if (workload.asks != 0 && api != "plain") bench::fail(program, "asks need api=plain");
        if (api != "entities" && (work_seconds > 0 || workload.mixed))
            bench::fail(program, "work_ns and mixed need api=entities");
    }

    const bench::Options& options;
    std::string api;
    std::size_t peers;
    std::size_t io_loops; ///< of the host
    bool splits_cpus;
};

/// The threads that this one starts from now on inherit its CPUs. With a single CPU nothing changes.
void keep_half_of_the_cpus(bool first_half) {
    cpu_set_t allowed;
    if (sched_getaffinity(0, sizeof allowed, &allowed) != 0 || CPU_COUNT(&allowed) < 2) return;
    const int half = CPU_COUNT(&allowed) / 2;
    int seen = 0;
    for (int cpu = 0; cpu < CPU_SETSIZE; ++cpu)
        if (CPU_ISSET(cpu, &allowed) && (seen++ < half) != first_half) CPU_CLR(cpu, &allowed);
    sched_setaffinity(0, sizeof allowed, &allowed);
}

class Account final : public Entity {
public:
    Account(bench::Tally& tally, double work_seconds) : tally_(tally), work_seconds_(work_seconds) {}
    void receive(const Delivery&) override {
        if (work_seconds_ > 0) bench::spin_for(work_seconds_);
        tally_.add();
    }

private:
    bench::Tally& tally_;
    const double work_seconds_;
};

struct Transfer {
    static constexpr auto manifest = "transfer";
    std::string bytes;
    void serialize(auto& archive, unsigned /*version*/) { archive& bytes; }
};
struct AwaitedTransfer : Transfer {
    static constexpr auto manifest = "awaited";
};
struct Echo {
    static constexpr auto manifest = "echo";
    using Reply = std::string;
    std::string bytes;
    void serialize(auto& archive, unsigned /*version*/) { archive& bytes; }
};

bench::Tally& tally_of_this_thread(Meter& meter) {
    static std::atomic<std::size_t> threads;
    thread_local const std::size_t index = threads++;
    return meter.tallies.at(index);
}

class ActorAccount : public Actor<ActorAccount, Transfer, AwaitedTransfer, Echo> {
public:
    explicit ActorAccount(Meter* meter) : tally_(tally_of_this_thread(*meter)) {}
    void on(const Transfer& /*transfer*/) { tally_.add(); }
    boost::asio::awaitable<void> on(const AwaitedTransfer& /*transfer*/) {
        tally_.add();
        co_return;
    }
    /// The asker counts it.
    std::string on(Echo echo) const { return std::move(echo.bytes); }

private:
    bench::Tally& tally_;
};

ClusterRemoteAdapter start(const Setup& setup, net::Runtime& runtime, RemoteAdapterConfig config) {
    return setup.checked(ClusterRemoteAdapter::start(runtime, std::move(config)));
}

void run_host(const Setup& setup, Meter& meter) {
    if (setup.splits_cpus) keep_half_of_the_cpus(true);
    const auto runtime = bench::make_runtime(setup.program, setup.options);
    auto config = Setup::config({}, setup.wiring);
    config.daemon.workers = setup.workers;
    config.transport.io_loops = setup.io_loops;
    auto node = start(setup, *runtime, std::move(config));
    const auto create = [&](const EntityStart& entity) {
        return std::make_unique<Account>(meter.tallies[setup.thread_of(entity.shard)], setup.work_seconds);
    };
    std::optional<Entities> accounts;
    std::optional<Actors<ActorAccount>> actors;
    if (setup.api != "entities")
        actors = setup.checked(Actors<ActorAccount>::start(node, {.name = "accounts"}, &meter));
    else
        accounts = setup.checked(Entities::start(node, {.name = "accounts"},
                                                 {.create = create, .on_workers = setup.workers != 0}));
    node.join(node.address()); // bootstraps the cluster
    node.on_member_up([&] { meter.port = *node.address().port; });
    run_timed(*runtime, meter);
}

/// The sending nodes, each with a proxy. Peer i belongs to loop i % threads, and to that sending thread.
template <class Proxy>
class Peers {
public:
    Peers(const Setup& setup, Meter& meter) : setup_(setup), meter_(meter) {
        for (std::size_t i = 0; i < threads_; ++i)
            runtimes_.push_back(bench::make_runtime(setup.program, setup.options));
        const auto config = Setup::config(bench::loopback_node(meter.port), setup.wiring);
        for (std::size_t i = 0; i < setup.peers; ++i) {
            auto& node = nodes_.emplace_back(start(setup, *runtimes_[i % threads_], config));
            proxies_.push_back(setup.checked(Proxy::start_proxy(node, {.name = "accounts"})));
        }
        for (const auto& runtime : runtimes_) runtime->start_thread();
        for (auto& node : nodes_) node.async_up(boost::asio::use_future).get().value();
    }

    /// `try_tell(proxy, key, payload)` returns a TellResult. Each thread serves its peers in turn.
    template <class TryTell>
    [[noreturn]] void tell_forever(TryTell try_tell) {
        const auto send = [&](std::size_t thread) {
            bench::NumberedPath key{"account-"};
            std::size_t peer = thread;
            bench::tell_forever(setup_, meter_, thread, [&](const bench::Message& message) {
                peer = peer + threads_ < proxies_.size() ? peer + threads_ : thread;
                return try_tell(proxies_[peer], key.of(message.recipient), message.payload);
            });
        };
        std::vector<std::thread> senders;
        for (std::size_t thread = 0; thread < threads_; ++thread) senders.emplace_back(send, thread);
        for (;;) pause();
    }

    /// Each reply starts the next ask of the same peer.
    [[noreturn]] void ask_forever() {
        for (std::size_t thread = 0; thread < threads_; ++thread)
            askers_.emplace_back(setup_.workload, thread);
        for (std::size_t i = 0; i < setup_.workload.asks; ++i) {
            const std::size_t peer = i % proxies_.size();
            runtimes_[peer % threads_]->post([this, peer] { ask(peer); });
        }
        for (;;) pause();
    }

private:
    /// What the asks of one loop share.
    struct Asker {
        Asker(const bench::Workload& workload, std::uint64_t seed)
            : traffic(workload, seed), echo{std::string(workload.payload, 'x')} {}
        bench::Traffic traffic;
        bench::NumberedPath key{"account-"};
        Echo echo;
    };

    void ask(std::size_t peer) {
        Asker& asker = askers_[peer % threads_];
        proxies_[peer].async_ask(asker.key.of(asker.traffic.next().recipient), asker.echo, ask_timeout,
                                 [this, peer](const result<std::string>& reply) {
                                     if (!reply) bench::fail(setup_.program, reply.error().message());
                                     meter_.tallies[peer % threads_].add();
                                     ask(peer);
                                 });
    }

    const Setup& setup_;
    Meter& meter_;
    const std::size_t threads_ = setup_.workload.threads;
    std::vector<std::unique_ptr<net::Runtime>> runtimes_;
    std::deque<ClusterRemoteAdapter> nodes_;
    std::vector<Proxy> proxies_;
    std::deque<Asker> askers_;
};

template <class Message>
[[noreturn]] void tell_actors(const Setup& setup, Peers<Actors<ActorAccount>>& peers) {
    Message transfer;
    transfer.bytes.assign(setup.workload.payload, 'x');
    peers.tell_forever([&](const Actors<ActorAccount>& accounts, std::string_view key, auto /*payload*/) {
        const result<void> told = accounts.tell(key, transfer);
        if (!told && told.error() != Errc::limit_reached) bench::fail(setup.program, told.error().message());
        return told ? TellResult::Queued : TellResult::Full;
    });
}

void run_peers(const Setup& setup, Meter& meter) {
    if (setup.splits_cpus) keep_half_of_the_cpus(false);
    if (setup.api == "entities")
        Peers<Entities>{setup, meter}.tell_forever(
            [](const Entities& accounts, std::string_view key, std::span<const std::byte> payload) {
                return accounts.tell(key, Tell{.manifest = "transfer", .payload = payload});
            });
    Peers<Actors<ActorAccount>> peers{setup, meter};
    if (setup.workload.asks != 0) peers.ask_forever();
    if (setup.api == "plain") tell_actors<Transfer>(setup, peers);
    tell_actors<AwaitedTransfer>(setup, peers);
}

} // namespace

int main(int argc, char** argv) {
    constexpr std::string_view program = "entity_tells";
    const bench::Options options{program, argc, argv};
    const Setup setup{program, options};
    bench::measure(
        program, setup.workload, [&](Meter& meter) { run_host(setup, meter); },
        [&](Meter& meter) { run_peers(setup, meter); });
}

// SPDX-License-Identifier: Apache-2.0
// The traffic of actor_workloads inside one node: its last worker tells actors on the others. Prints one JSON
// line.
//
//     local_tells actors=1000 workers=2 in_flight=20000
//
// With workers=1 the worker tells its own actors. Workload and NodeSetup have the other options.
#include "actor_node.hpp"

namespace {

using namespace muster;
using bench::Meter;
using bench::NodeSetup;

/// Sends in bursts, and returns to its loop in between, as a handler does.
class LocalSender {
public:
    LocalSender(const NodeSetup& setup, const Meter& meter, const ClusterRemoteAdapter& node)
        : setup_(setup), node_(node), worker_(*node.workers().back()),
          accounts_(setup.addresses(std::array{node.address()}, bench::account_prefix)),
          clients_(setup.addresses(std::array{node.address()}, bench::client_prefix)),
          traffic_(setup.workload, 0), window_(setup, meter) {}

    void post_burst() {
        worker_.post([this] { send_burst(); });
    }

private:
    static constexpr std::size_t burst_tells = 512;

    void send_burst() {
        for (std::size_t i = 0; i < burst_tells; ++i) {
            if (window_.is_open() && try_tell()) continue;
            worker_.schedule(worker_.monotonic_now() + bench::send_pause, [this] { send_burst(); });
            return;
        }
        post_burst();
    }

    bool try_tell() {
        const Tell tell{
            .manifest = "transfer", .payload = next_.payload, .sender_path = clients_[next_.sender].text()};
        const TellResult told = node_.tell(accounts_[next_.recipient], tell);
        if (told == TellResult::Full) return false;
        if (told != TellResult::Queued) bench::fail(setup_.program, to_string(told));
        window_.note_sent();
        next_ = traffic_.next();
        return true;
    }

    const NodeSetup& setup_;
    const ClusterRemoteAdapter& node_;
    net::Runtime& worker_;
    const std::vector<ActorAddress> accounts_;
    const std::vector<ActorAddress> clients_;
    bench::Traffic traffic_;
    bench::SendWindow window_;
    bench::Message next_ = traffic_.next();
};

void run_node(const NodeSetup& setup, Meter& meter) {
    const auto runtime = setup.checked(make_runtime(setup.backend));
    auto config = NodeSetup::config();
    config.daemon.workers = setup.workers;
    auto node = setup.checked(ClusterRemoteAdapter::start(*runtime, std::move(config)));
    bench::NumberedPath account{bench::account_prefix};
    for (std::size_t i = 0; i < setup.workload.actors; ++i) {
        const std::size_t worker = i % std::max<std::size_t>(1, setup.workers - 1);
        const auto handler = [&tally = meter.tallies[worker]](const Delivery&) { tally.add(); };
        setup.checked(node.receive(std::string{account.of(i)}, handler, on_worker(worker))).detach();
    }
    LocalSender sender{setup, meter, node};
    node.join(node.address()); // bootstraps the cluster
    node.on_member_up([&] {
        meter.port = *node.address().port;
        sender.post_burst();
    });
    run_timed(*runtime, meter);
}

} // namespace

int main(int argc, char** argv) {
    constexpr std::string_view program = "local_tells";
    const NodeSetup setup{program, bench::Options{program, argc, argv}};
    const bench::Workload& workload = setup.workload;
    if (setup.workers == 0) bench::fail(program, "workers: use 1 or more");
    if (workload.threads != 1 || workload.asks != 0 || workload.rate != 0 || setup.work_seconds > 0)
        bench::fail(program, "threads, asks, rate and work_ns are not supported");
    bench::measure(
        program, workload, [&](Meter& meter) { run_node(setup, meter); }, nullptr);
}

// SPDX-License-Identifier: Apache-2.0
// The traffic of actor_workloads, sent by key from a proxy to the entities of one host. Prints one JSON line.
//
//     entity_tells actors=1000000 backend=uring
#include "actor_meter.hpp"

#include <boost/asio/use_future.hpp>
#include <muster/muster.hpp>
#include <muster/sharding/entities.hpp>

namespace {

using namespace muster;
using namespace std::chrono_literals;
using bench::Meter;

constexpr std::string_view program = "entity_tells";

class Account final : public Entity {
public:
    explicit Account(Meter& meter) : meter_(meter) {}
    void receive(const Delivery&) override { count(meter_); }

private:
    Meter& meter_;
};

ClusterRemoteAdapter start(net::Runtime& runtime, std::vector<Address> seeds) {
    RemoteAdapterConfig config;
    config.transport.cluster_name = "bank";
    config.transport.same_host = SameHost::Off;
    config.daemon.cluster.seed_nodes = std::move(seeds);
    config.daemon.sbr.emplace(); // so that every delivery checks a lease
    return ClusterRemoteAdapter::start(runtime, std::move(config)).value();
}

void run_host(Backend backend, Meter& meter) {
    const auto runtime = make_runtime(backend).value();
    auto node = start(*runtime, {});
    const auto create = [&meter](const EntityStart&) { return std::make_unique<Account>(meter); };
    const auto accounts = Entities::start(node, {.name = "accounts"}, {.create = create}).value();
    node.join(node.address()); // bootstraps the cluster
    node.on_member_up([&] { meter.port = *node.address().port; });
    runtime->run();
}

void run_proxy(Backend backend, const bench::Workload& workload, Meter& meter) {
    const auto runtime = make_runtime(backend).value();
    auto node = start(*runtime, {Address::remote("akka.tcp", "bank", "127.0.0.1", meter.port)});
    const auto accounts = Entities::start_proxy(node, {.name = "accounts"}).value();
    runtime->start_thread();
    node.async_up(boost::asio::use_future).get().value();
    bench::NumberedPath key{"account-"};
    bench::send_forever(workload, 0, [&](const bench::Message& message) {
        const Tell tell{.manifest = "transfer", .payload = message.payload};
        for (TellResult told;
             (told = accounts.tell(key.of(message.recipient), tell)) != TellResult::Queued;) {
            if (told != TellResult::Full) bench::fail(program, to_string(told));
            std::this_thread::sleep_for(200us);
        }
    });
}

} // namespace

int main(int argc, char** argv) {
    const bench::Options options{program, argc, argv};
    const bench::Workload workload{program, options};
    const auto backend = parse_backend(options.text("backend", "auto"));
    if (!backend) bench::fail(program, "backend: use auto, uring or epoll");
    if (workload.threads != 1 || workload.asks != 0 || workload.rate != 0)
        bench::fail(program, "threads, asks and rate are not supported");
    bench::measure(
        program, workload, [&](Meter& meter) { run_host(*backend, meter); },
        [&](Meter& meter) { run_proxy(*backend, workload, meter); });
}

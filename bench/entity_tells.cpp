// SPDX-License-Identifier: Apache-2.0
// The traffic of actor_workloads, sent by key from a proxy to the entities of one host. Prints one JSON line.
//
//     entity_tells actors=1000000 backend=uring
//
// api=plain and api=coroutine use Actors with such a handler, and 64 bytes per tell, in place of Entities.
// workers=N spreads the host's shards over N workers. Workload and NodeSetup have the other options.
#include "actor_node.hpp"

#include <boost/asio/use_future.hpp>
#include <muster/sharding/actors.hpp>
#include <muster/sharding/entities.hpp>

namespace {

using namespace muster;
using bench::Meter;
using bench::NodeSetup;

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
    std::array<std::uint8_t, 64> bytes{};
    void serialize(auto& archive, unsigned /*version*/) { archive& bytes; }
};
struct AwaitedTransfer : Transfer {
    static constexpr auto manifest = "awaited";
};

class ActorAccount : public Actor<ActorAccount, Transfer, AwaitedTransfer> {
public:
    explicit ActorAccount(bench::Tally& tally) : tally_(tally) {}
    void on(const Transfer& /*transfer*/) { tally_.add(); }
    boost::asio::awaitable<void> on(const AwaitedTransfer& /*transfer*/) {
        tally_.add();
        co_return;
    }

private:
    bench::Tally& tally_;
};

ClusterRemoteAdapter start(const NodeSetup& setup, net::Runtime& runtime, RemoteAdapterConfig config) {
    config.daemon.sbr.emplace(); // so that every delivery checks a lease
    return setup.checked(ClusterRemoteAdapter::start(runtime, std::move(config)));
}

void run_host(const NodeSetup& setup, Meter& meter, bool uses_actors) {
    const auto runtime = setup.checked(make_runtime(setup.backend));
    auto config = NodeSetup::config();
    config.daemon.workers = setup.workers;
    auto node = start(setup, *runtime, std::move(config));
    const auto create = [&](const EntityStart& entity) {
        return std::make_unique<Account>(meter.tallies[setup.thread_of(entity.shard)], setup.work_seconds);
    };
    std::optional<Entities> accounts;
    std::optional<Actors<ActorAccount>> actors;
    if (uses_actors)
        actors = setup.checked(
            Actors<ActorAccount>::start(node, {.name = "accounts"}, std::ref(meter.tallies[0])));
    else
        accounts = setup.checked(Entities::start(node, {.name = "accounts"},
                                                 {.create = create, .on_workers = setup.workers != 0}));
    node.join(node.address()); // bootstraps the cluster
    node.on_member_up([&] { meter.port = *node.address().port; });
    run_timed(*runtime, meter);
}

template <class Message>
void run_actor_proxy(const NodeSetup& setup, Meter& meter) {
    const auto runtime = setup.checked(make_runtime(setup.backend));
    auto node = start(setup, *runtime, NodeSetup::config(bench::loopback_node(meter.port)));
    const auto accounts = setup.checked(Actors<ActorAccount>::start_proxy(node, {.name = "accounts"}));
    runtime->start_thread();
    node.async_up(boost::asio::use_future).get().value();
    bench::NumberedPath key{"account-"};
    const Message transfer;
    bench::tell_forever(setup, meter, 0, [&](const bench::Message& message) {
        const result<void> told = accounts.tell(key.of(message.recipient), transfer);
        if (!told && told.error() != Errc::limit_reached) bench::fail(setup.program, told.error().message());
        return told ? TellResult::Queued : TellResult::Full;
    });
}

void run_proxy(const NodeSetup& setup, Meter& meter) {
    const auto runtime = setup.checked(make_runtime(setup.backend));
    auto node = start(setup, *runtime, NodeSetup::config(bench::loopback_node(meter.port)));
    const auto accounts = setup.checked(Entities::start_proxy(node, {.name = "accounts"}));
    runtime->start_thread();
    node.async_up(boost::asio::use_future).get().value();
    bench::NumberedPath key{"account-"};
    bench::tell_forever(setup, meter, 0, [&](const bench::Message& message) {
        return accounts.tell(key.of(message.recipient),
                             Tell{.manifest = "transfer", .payload = message.payload});
    });
}

} // namespace

int main(int argc, char** argv) {
    constexpr std::string_view program = "entity_tells";
    const bench::Options options{program, argc, argv};
    const std::string api{options.text("api", "entities")};
    const NodeSetup setup{program, options};
    const bench::Workload& workload = setup.workload;
    if (workload.threads != 1 || workload.asks != 0 || workload.rate != 0)
        bench::fail(program, "threads, asks and rate are not supported");
    if (api != "entities" &&
        ((api != "plain" && api != "coroutine") || setup.workers > 1 || setup.work_seconds > 0))
        bench::fail(program,
                    "api: use entities, or plain or coroutine with at most one worker and no work_ns");
    const auto run_actors = api == "plain" ? run_actor_proxy<Transfer> : run_actor_proxy<AwaitedTransfer>;
    bench::measure(
        program, workload, [&](Meter& meter) { run_host(setup, meter, api != "entities"); },
        [&](Meter& meter) { (api == "entities" ? run_proxy : run_actors)(setup, meter); });
}

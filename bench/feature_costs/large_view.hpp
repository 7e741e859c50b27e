// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A node that believes in a large cluster.
#include "rows.hpp"
#include <muster/atomr_cluster.hpp>

namespace muster::bench {

/// Two real nodes run. The first learns of the other members by gossip that seems to come from the second.
class LargeView {
public:
    explicit LargeView(std::size_t members) {
        run_until([&] {
            return node.snapshot().available_members().size() == 2 &&
                   other_.snapshot().available_members().size() == 2;
        });
        MembershipState state = *other_.snapshot().state;
        for (std::size_t n = 2; n < members; ++n)
            add_or_update(state, Member{identity(n), MemberStatus::Up, {"worker"}, static_cast<int>(n + 1)});
        const auto gossip = std::make_shared<const Gossip>(state.latest().increment(state.self));
        node.apply_gossip(GossipEnvelope{state.self, node.unique_address(), gossip});
        run_until([&] { return node.snapshot().members().size() == members; });
    }

    void run_until(const std::function<bool()>& done) const {
        const Instant limit = runtime->monotonic_now() + std::chrono::minutes{1};
        while (!done()) {
            require(runtime->monotonic_now() < limit);
            runtime->run_until(runtime->monotonic_now() + std::chrono::milliseconds{5});
        }
    }

    const std::unique_ptr<net::Runtime> runtime =
        make_runtime(Backend::Auto,
                     {.log_sink = std::make_shared<MemoryLogSink>(10), .idle = {.spin_max = {}}})
            .value();
    const std::shared_ptr<InProcessRegistry> registry = InProcessRegistry::create();
    ClusterDaemonHandle node = spawn(0);

private:
    static UniqueAddress identity(std::size_t n) {
        return {Address::remote("akka.tcp", "shop", "node-" + std::to_string(n) + ".shop.example", 2552),
                Uid{static_cast<std::int64_t>(n + 1)}};
    }
    ClusterDaemonHandle spawn(std::size_t n) const {
        DaemonConfig config;
        config.cluster.seed_nodes = {identity(0).address()};
        return spawn_daemon(*runtime,
                            InProcessClusterTransport::create(registry, *runtime, identity(n)).value(),
                            config)
            .value();
    }

    ClusterDaemonHandle other_ = spawn(1);
};

} // namespace muster::bench

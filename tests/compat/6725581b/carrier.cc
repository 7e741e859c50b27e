#include <iostream>
#include <map>
#include <muster/atomr_cluster.hpp>

struct Carrier : muster::GossipTransport {
    void send(const muster::Destination& to, const muster::ClusterMessage& message) noexcept override {
        if (const auto packet = muster::encode_gossip_packet(to, message))
            receive(to.address, packet->bytes());
    }
    void receive(const muster::Address& at, std::span<const std::byte> bytes) {
        const auto packet = muster::decode_gossip_packet(bytes);
        if (const auto adapter = adapters[at].lock(); adapter && packet) adapter->deliver(*packet);
    }
    std::map<muster::Address, std::weak_ptr<muster::GossipTransportAdapter>> adapters;
};

int main() {
    const auto runtime = muster::make_runtime().value();
    const auto carrier = std::make_shared<Carrier>();
    muster::DaemonConfig config;
    config.cluster.seed_nodes = {muster::Address::remote("akka", "demo", "ada", 1)};
    config.downing_strategy = std::make_shared<muster::KeepMajorityStrategy>();

    std::map<std::string, muster::ClusterDaemonHandle> daemons;
    for (const char* name : {"ada", "bob", "eve"}) {
        const auto address = muster::Address::remote("akka", "demo", name, 1);
        const auto adapter = muster::GossipTransportAdapter::create(*runtime, address, carrier).value();
        carrier->adapters[address] = adapter;
        daemons[name] = muster::spawn_daemon(*runtime, adapter, config).value();
    }
    daemons["eve"].on_member_up([&] {
        std::cout << "eve is up\n";
        runtime->stop();
    });
    runtime->run();
}

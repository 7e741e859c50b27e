#include <iostream>
#include <muster/atomr_cluster.hpp>

struct PrintingSink : muster::RemoteMessageSink {
    void deliver(std::string_view target_path, std::string_view /*manifest*/, const muster::Slice& payload,
                 std::optional<std::string_view> /*sender_path*/) override {
        std::cout << target_path << " received: " << payload.text() << '\n';
    }
};

int main() {
    const auto runtime = muster::make_runtime().value();

    muster::TcpTransportOptions options; // by default, a free port of 127.0.0.1
    options.cluster_name = "demo";
    const std::shared_ptr ada_tcp = muster::TcpClusterTransport::listen(*runtime, options).value();
    const std::shared_ptr bob_tcp = muster::TcpClusterTransport::listen(*runtime, options).value();

    muster::DaemonConfig config;
    config.cluster.seed_nodes = {ada_tcp->self().address()}; // Ada forms the cluster
    auto ada = muster::spawn_daemon(*runtime, ada_tcp, config, std::make_shared<PrintingSink>()).value();
    auto bob = muster::spawn_daemon(*runtime, bob_tcp, config).value();

    bob.on_member_up([&] {
        std::cout << "bob is up\n";
        muster::Tell greeting = muster::text("hello");
        greeting.target_path = "/user/greeter";
        if (bob_tcp->send_remote(ada.address(), greeting) != muster::TellResult::Queued)
            std::cerr << "the tell was refused\n";
        bob.leave();
    });
    bob.on_stopped([&](muster::ShutdownReason) {
        std::cout << "bob has stopped\n";
        runtime->stop();
    });
    runtime->run();
}

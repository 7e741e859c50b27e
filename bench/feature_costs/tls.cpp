// SPDX-License-Identifier: Apache-2.0
/// The rows of TLS with a shared secret, and the same without TLS. Each has the CPU time of both ends, on a
/// simulated network.
#include "rows.hpp"
#include <muster/tls/credentials.hpp>

namespace muster::bench {
namespace {

using namespace std::chrono_literals;

class Link {
public:
    explicit Link(Tls mode) : cluster_(2, options_for(mode)) { tell(1, 1, 1); }

    /// Each batch is sent when the one before has arrived.
    void tell(std::size_t count, std::size_t batch, std::size_t bytes) {
        const std::string text(bytes, 'x');
        const Tell message{.manifest = "m", .payload = payload_of(text)};
        for (std::size_t sent = 0; sent < count; sent += batch) {
            handled_ = 0;
            for (std::size_t n = 0; n < batch; ++n)
                require(cluster_.node(0).tell(recipient_, message) == TellResult::Queued);
            cluster_.await([&] { return handled_ == batch; });
        }
    }
    void reconnect() {
        cluster_.reset_connections(0, 1);
        tell(1, 1, 1);
        cluster_.run_for(100ms);
    }

private:
    static sim::WorldOptions options_for(Tls mode) {
        sim::WorldOptions options = Cluster::unchecked();
        options.config.transport.tls.mode = mode;
        if (mode != Tls::Off)
            options.config.transport.tls.credentials =
                tls::Credentials::of_secrets("bench " + std::string(64, '7')).value();
        return options;
    }

    Cluster cluster_;
    std::size_t handled_ = 0;
    ActorAddress recipient_ = cluster_.node(1).actor("/user/x");
    Registration handler_ =
        cluster_.node(1).receive("/user/x", [this](const Delivery&) { ++handled_; }).value();
};

void add_rows_of(Tls mode, const std::string& name) {
    add_rows(name + "/handshake/by_handshakes", {10, 200}, [mode](std::size_t count) {
        Link link{mode};
        return cpu_per(count, [&] {
            for (std::size_t n = 0; n < count; ++n) link.reconnect();
        });
    });
    add_rows(name + "/small_tell/by_batch", {1, 1000}, [mode](std::size_t batch) {
        Link link{mode};
        return cpu_per(20'000, [&] { link.tell(20'000, batch, 64); });
    });
    add_rows(name + "/kilobyte/by_tell_bytes", {10'000, 1'000'000}, [mode](std::size_t bytes) {
        Link link{mode};
        return cpu_per(50'000, [&] { link.tell(50'000'000 / bytes, 1, bytes); });
    });
}

} // namespace

void add_tls_rows() {
    add_rows_of(Tls::Require, "tls");
    add_rows_of(Tls::Off, "without_tls");
}

} // namespace muster::bench

// SPDX-License-Identifier: Apache-2.0
#include "atomr_flags.hpp"

#include "flag_parts.hpp"

namespace muster::tools {
namespace {

constexpr const char* atomr_group = "Tells to and from atomr-cluster";
constexpr Knob<AtomrOptions, std::size_t> atomr_sizes[] = {
    {"--atomr-connections-max", &AtomrOptions::connections_max,
     "Maximum inbound connections; further ones wait in the backlog"},
    {"--atomr-frame-bytes-max", &AtomrOptions::frame_bytes_max, "Maximum size of a frame"},
    {"--atomr-assembly-bytes-max", &AtomrOptions::assembly_bytes_max,
     "Maximum memory for partly received large frames"},
    {"--atomr-queue-bytes-max", &AtomrOptions::queue_bytes_max, "Maximum unsent bytes per peer"},
    {"--atomr-waiting-bytes-max", &AtomrOptions::waiting_bytes_max,
     "Maximum memory per peer for tells that wait for room"},
};
constexpr Knob<AtomrOptions, std::chrono::milliseconds> atomr_times[] = {
    {"--atomr-connect-timeout", &AtomrOptions::connect_timeout,
     "How long queued tells wait for a connection"},
    {"--atomr-frame-timeout", &AtomrOptions::frame_timeout, "Maximum time to read or write one frame"},
};

} // namespace

void add_atomr_flags(CLI::App& app, AtomrFlags& flags, AtomrOptions& options) {
    app.add_option("--atomr-listen", flags.listen,
                   "Receive tells from atomr-cluster nodes here, without TLS or authentication")
        ->type_name("HOST:PORT")
        ->group(atomr_group);
    app.add_option("--atomr-advertise", flags.advertise,
                   "Where they reach that listener; default: --atomr-listen")
        ->type_name("HOST[:PORT]")
        ->group(atomr_group);
    app.add_option("--atomr-peer", flags.peers,
                   "An atomr-cluster node to send tells to, as akka.tcp://SYSTEM@HOST:PORT; repeatable")
        ->type_name("ADDRESS")
        ->group(atomr_group);
    add_setting(app, "--atomr-path-prefix", options.path_prefix, "Received tells reach only paths below this")
        ->group(atomr_group);
    add_settings(app, atomr_group, options, atomr_sizes);
    add_settings(app, atomr_group, options, atomr_times);
}

void apply_atomr_flags(const AtomrFlags& flags, AtomrOptions& options) {
    if (!flags.listen.empty()) {
        const HostPort at = parse_host_port("--atomr-listen", flags.listen, true);
        options.listen_host = at.host;
        options.listen_port = at.port;
    }
    if (!flags.advertise.empty()) {
        const HostPort at = parse_host_port("--atomr-advertise", flags.advertise, false);
        options.advertised_host = at.host;
        options.advertised_port = at.port;
    }
    for (const std::string& text : flags.peers) {
        auto peer = Address::parse(text);
        if (!peer) throw CLI::ValidationError("--atomr-peer", peer.error().message());
        options.peers.push_back(std::move(*peer));
    }
}

} // namespace muster::tools

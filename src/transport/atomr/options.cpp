// SPDX-License-Identifier: Apache-2.0
#include <muster/transport/atomr.hpp>

#include "base/setting_limits.hpp"
#include "base/utf8.hpp"
#include <fmt/format.h>
#include <muster/net/endpoint.hpp>
#include <muster/wire/frame.hpp>

namespace muster {
namespace {

Error bad_atomr_setting(std::string_view name, std::string advice) {
    return Error{Errc::invalid_argument, fmt::format("setting atomr.{}", name), std::move(advice), {}};
}

bool is_atomr_address(const Address& address) {
    const auto parsed = Address::parse(address.to_string());
    return parsed && *parsed == address && address.host && address.port.value_or(0) != 0;
}

result<void> validate_atomr_addresses(const AtomrOptions& options) {
    if (!options.listen_host.empty() && !net::Endpoint::parse(options.listen_host, 0))
        return bad_atomr_setting("listen_host", "use an IP address, or \"0.0.0.0\" for all interfaces");
    if (options.listen_host.empty() &&
        (options.listen_port != 0 || options.advertised_port != 0 || !options.advertised_host.empty()))
        return bad_atomr_setting("listen_host", "set it, or leave out the port and the advertised address");
    if (!options.advertised_host.empty() &&
        !is_atomr_address(Address::remote("akka.tcp", "system", options.advertised_host, 1)))
        return bad_atomr_setting("advertised_host", "use a host name or an IP address");
    for (const Address& peer : options.peers)
        if (!is_atomr_address(peer))
            return bad_atomr_setting(fmt::format("peers \"{}\"", to_utf8(peer.to_string())),
                                     "use the form akka.tcp://SYSTEM@HOST:PORT");
    return {};
}

} // namespace

result<void> AtomrOptions::validate() const {
    if (auto ok = validate_atomr_addresses(*this); !ok) return ok;
    if (!path_prefix.starts_with("/user/") || !path_prefix.ends_with('/'))
        return bad_atomr_setting("path_prefix", "begin it with \"/user/\" and end it with \"/\"");
    if (connections_max == 0) return bad_atomr_setting("connections_max", "use at least 1");
    if (frame_bytes_max < 4096 || frame_bytes_max > wire::frame_bytes_max_default)
        return bad_atomr_setting("frame_bytes_max", fmt::format("use 4096 to {}, atomr-cluster's limit",
                                                                wire::frame_bytes_max_default));
    if (assembly_bytes_max < frame_bytes_max)
        return bad_atomr_setting("assembly_bytes_max",
                                 fmt::format("use at least frame_bytes_max, which is {}", frame_bytes_max));
    if (queue_bytes_max == 0) return bad_atomr_setting("queue_bytes_max", "use at least 1");
    for (const auto& [name, value] :
         {std::pair{"connect_timeout", connect_timeout}, {"frame_timeout", frame_timeout}})
        if (value.count() <= 0 || value > setting_duration_max)
            return bad_atomr_setting(name, "use 1 ms to 8760 hours");
    return {};
}

} // namespace muster

// SPDX-License-Identifier: Apache-2.0
#include "open_port.hpp"

#include "net/loopback_address.hpp"
#include <fmt/format.h>
#include <string>
#include <string_view>

namespace muster::transport {
namespace {

/// A listener refuses a host that is no IP address with an error of its own.
bool listens_beyond_loopback(std::string_view host) {
    const auto at = net::Endpoint::parse(host, 0);
    return at && !net::is_loopback_address(*at);
}

std::string_view cure_for_open_port(const TlsOptions& tls) {
    if (tls.mode != Tls::Off)
        return "tls accept and prefer admit peers without credentials, so set insecure until the migration "
               "has reached tls require";
    if (tls.credentials) return "set tls to require, or set insecure if a firewall admits only members";
    return "create a secret with `(umask 077; echo \"1 $(openssl rand -hex 32)\" > secret)` and give that "
           "file to every node as tls-secret (in code, set TlsOptions::credentials and Tls::Require), or set "
           "insecure if a firewall admits only members";
}

} // namespace

bool has_open_port(const TcpTransportOptions& options) {
    return options.tls.mode != Tls::Require && listens_beyond_loopback(options.listen_host);
}

result<void> refuse_open_port(const TcpTransportOptions& options) {
    if (options.tls.insecure || !has_open_port(options)) return {};
    return Error{Errc::invalid_argument, "setting listen_host",
                 fmt::format("anyone who reaches {} could join the cluster and down its members; {}",
                             options.listen_host, cure_for_open_port(options.tls))};
}

result<void> refuse_open_port(const AtomrOptions& options) {
    if (options.insecure || !listens_beyond_loopback(options.listen_host)) return {};
    return Error{Errc::invalid_argument, "setting atomr.listen_host",
                 fmt::format("this protocol has no TLS, so anyone who reaches {} could send to the handlers "
                             "below {}; use a loopback address, or set insecure if a firewall admits only "
                             "trusted nodes",
                             options.listen_host, options.path_prefix)};
}

} // namespace muster::transport

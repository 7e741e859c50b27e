// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The address of an HTTP server.
#include <cstdint>
#include <muster/error.hpp>
#include <string>
#include <string_view>

namespace muster::platform::http {

struct Url {
    bool tls = false;
    std::string host; ///< an IPv6 address has no brackets
    std::uint16_t port = 0;
    std::string base; ///< the prefix of every path: empty, or "/base"

    /// Parses "[http[s]://]host[:port][/base]". `default_port` 0: that of the scheme.
    /// Errors: invalid_argument.
    static result<Url> parse(std::string_view text, std::uint16_t default_port = 0);
    /// "host:port"
    std::string authority() const;
    std::string to_string() const;
};

} // namespace muster::platform::http

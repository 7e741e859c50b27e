// SPDX-License-Identifier: Apache-2.0
#include "url.hpp"

#include "platform/support/text.hpp"
#include <algorithm>
#include <charconv>
#include <fmt/format.h>
#include <utility>

namespace muster::platform::http {

result<Url> Url::parse(std::string_view text, std::uint16_t default_port) {
    const auto bad = [text](std::string advice) {
        const bool may_hold_password = text.find('@') != std::string_view::npos;
        return Error{Errc::invalid_argument,
                     may_hold_password ? "URL" : fmt::format("URL '{}'", printable(text)),
                     std::move(advice),
                     {}};
    };
    Url url;
    url.tls = text.starts_with("https://");
    if (url.tls || text.starts_with("http://")) text.remove_prefix(text.find("//") + 2);
    std::string_view authority = text.substr(0, text.find('/'));
    if (authority.find('@') != std::string_view::npos)
        return bad("it must not contain a user name or password");
    if (!is_visible_ascii(text)) return bad("it must not contain spaces or control characters");
    url.base = text.substr(authority.size());
    while (url.base.ends_with('/')) url.base.pop_back();
    if (authority.starts_with('[')) {
        const auto close = authority.find(']');
        if (close == std::string_view::npos) return bad("write http://[v6-address]:port");
        url.host = authority.substr(1, close - 1);
        authority.remove_prefix(close + 1);
    } else {
        url.host = authority.substr(0, authority.find(':'));
        authority.remove_prefix(url.host.size());
    }
    if (url.host.empty()) return bad("write http://host:port");
    if (authority.empty()) {
        const std::uint16_t scheme_port = url.tls ? 443 : 80;
        url.port = default_port != 0 ? default_port : scheme_port;
        return url;
    }
    const char* const end = authority.data() + authority.size();
    const auto number = std::from_chars(authority.data() + 1, end, url.port);
    if (authority.front() != ':' || number.ec != std::errc{} || number.ptr != end || url.port == 0)
        return bad("write http://host:port, with a port from 1 to 65535");
    return url;
}

std::string Url::authority() const {
    const bool is_v6 = host.find(':') != std::string::npos;
    return is_v6 ? fmt::format("[{}]:{}", host, port) : fmt::format("{}:{}", host, port);
}

std::string Url::to_string() const {
    return fmt::format("{}://{}{}", tls ? "https" : "http", authority(), base);
}

} // namespace muster::platform::http

// SPDX-License-Identifier: Apache-2.0
#include "system_lookup.hpp"

#include "sockaddr.hpp"
#include <algorithm>
#include <arpa/inet.h>
#include <array>
#include <cerrno>
#include <fmt/format.h>
#include <netdb.h>

namespace muster::net {
namespace {

Error lookup_error(const std::string& host, int status, int errno_value) {
    const std::string subject = fmt::format("host \"{}\"", host);
    if (status == EAI_SYSTEM) return from_errno(errno_value, subject);
    if (status == EAI_MEMORY) return Error{Errc::no_memory, subject, {}, {}};
    return Error{
        Errc::not_found, subject,
        fmt::format("{}; use a name that this machine resolves, or a literal address", gai_strerror(status)),
        status == EAI_AGAIN ? make_error_code(boost::system::errc::resource_unavailable_try_again)
                            : boost::system::error_code{}};
}

} // namespace

result<std::vector<Endpoint>> system_lookup(const std::string& host) {
    addrinfo hints{};
    hints.ai_family = AF_UNSPEC;
    hints.ai_socktype = SOCK_STREAM;
    addrinfo* found = nullptr;
    const int status = getaddrinfo(host.c_str(), nullptr, &hints, &found);
    if (status != 0) return lookup_error(host, status, errno);
    std::vector<Endpoint> addresses;
    for (const addrinfo* entry = found; entry != nullptr; entry = entry->ai_next) {
        if (entry->ai_family != AF_INET && entry->ai_family != AF_INET6) continue;
        const Endpoint endpoint = to_endpoint(entry->ai_addr);
        if (std::find(addresses.begin(), addresses.end(), endpoint) == addresses.end())
            addresses.push_back(endpoint);
    }
    freeaddrinfo(found);
    if (addresses.empty()) return lookup_error(host, EAI_NONAME, 0);
    return addresses;
}

std::string host_text(const Endpoint& address) {
    std::array<char, INET6_ADDRSTRLEN> text{};
    ::inet_ntop(family_of(address), address.bytes.data(), text.data(), text.size());
    return text.data();
}

} // namespace muster::net

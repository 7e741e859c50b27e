// SPDX-License-Identifier: Apache-2.0
#include "postgres_encryption.hpp"

#include <algorithm>
#include <arpa/inet.h>
#include <array>
#include <cstdlib>
#include <libpq-fe.h>
#include <memory>
#include <string_view>

namespace muster::store {
namespace {

using LibpqOptions = std::unique_ptr<PQconninfoOption, decltype(&PQconninfoFree)>;

/// Empty if it is not set.
std::string_view libpq_option(const LibpqOptions& options, std::string_view keyword) {
    for (const PQconninfoOption* option = options.get(); option && option->keyword; ++option)
        if (option->keyword == keyword && option->val) return option->val;
    return {};
}

/// The URL's options, completed from the service file, the environment and libpq's defaults. Only a
/// connection has those, so this starts one that libpq refuses before it opens a socket.
LibpqOptions effective_options(const std::string& url) {
    const std::array<const char*, 3> names{"dbname", "target_session_attrs", nullptr};
    const std::array<const char*, 3> values{url.c_str(), "invalid", nullptr};
    const std::unique_ptr<PGconn, decltype(&PQfinish)> refused{
        PQconnectStartParams(names.data(), values.data(), 1), PQfinish};
    return {PQconninfo(refused.get()), PQconninfoFree};
}

/// Removes the first item from a list with commas.
std::string_view take_first_host(std::string_view& list) {
    const std::string_view first = list.substr(0, list.find(','));
    list.remove_prefix(std::min(first.size() + 1, list.size()));
    return first;
}

/// A Unix socket, which is also libpq's default, "localhost" or a loopback address.
bool stays_on_this_machine(const std::string& host) {
    if (host.empty() || host.starts_with('/') || host.starts_with('@') || host == "localhost") return true;
    std::array<unsigned char, 16> address{};
    if (inet_pton(AF_INET, host.c_str(), address.data()) == 1) return address[0] == IN_LOOPBACKNET;
    constexpr std::array<unsigned char, 16> v6_loopback{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1};
    return inet_pton(AF_INET6, host.c_str(), address.data()) == 1 && address == v6_loopback;
}

} // namespace

bool needs_sslmode_require(const std::string& url) {
    const LibpqOptions written{PQconninfoParse(url.c_str(), nullptr), PQconninfoFree};
    if (!libpq_option(written, "sslmode").empty() || std::getenv("PGSSLMODE") != nullptr) return false;

    const LibpqOptions options = effective_options(url);
    const std::string_view mode = libpq_option(options, "sslmode");
    if (mode.empty()) return true; // libpq could not read its options, so the hosts are unknown
    if (mode != "prefer") return false;

    std::string_view hosts = libpq_option(options, "host");
    std::string_view addresses = libpq_option(options, "hostaddr");
    while (!hosts.empty() || !addresses.empty()) {
        const std::string_view host = take_first_host(hosts);
        const std::string_view address = take_first_host(addresses); // libpq dials it in place of the host
        if (!stays_on_this_machine(std::string{address.empty() ? host : address})) return true;
    }
    return false;
}

} // namespace muster::store

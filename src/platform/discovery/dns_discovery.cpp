// SPDX-License-Identifier: Apache-2.0
// dns:NAME[:PORT] and srv:NAME
#include "base/address_text.hpp"
#include "dns_search.hpp"
#include "per_node.hpp"
#include "platform/support/blocking_call.hpp"
#include "platform/support/text.hpp"
#include "sources.hpp"
#include <algorithm>
#include <array>
#include <utility>

namespace muster::platform {
namespace {

using Family = net::Endpoint::Family;

struct DnsRequest {
    std::string servers;
    std::string name;
    std::optional<std::uint16_t> port; ///< absent: SRV; 0: that of the node that looks up
    std::optional<Family> own_family;  ///< absent: this node advertises a name
    dns::Deadline deadline;
};

dns::RecordType record_type_of(Family family) {
    return family == Family::V6 ? dns::RecordType::Aaaa : dns::RecordType::A;
}

std::vector<Discovery::Nodes> search_for(const DnsRequest& request, std::span<const dns::RecordType> types) {
    const auto list = request.servers.empty() ? dns::SearchList::of_system() : dns::SearchList{};
    return dns::search(request.servers, list, request.name, types, request.deadline);
}

/// Some servers fail on AAAA queries, so one failure is tolerated unless it concerns this node's own family.
Discovery::Nodes resolve_addresses(const DnsRequest& request) {
    const std::array types{dns::RecordType::A, dns::RecordType::Aaaa};
    const auto answers = search_for(request, types);
    std::vector<DiscoveredNode> nodes;
    for (const Discovery::Nodes& answer : answers)
        if (answer)
            for (const DiscoveredNode& record : *answer) nodes.push_back({record.host, *request.port});
    for (std::size_t i = 0; i < types.size(); ++i) {
        const bool is_own = request.own_family && record_type_of(*request.own_family) == types[i];
        if (!answers[i] && (is_own || nodes.empty())) return answers[i].error();
    }
    return nodes;
}

/// Peers are dialled by what they advertise. They share this node's configuration, so the targets are
/// resolved only if this node advertises an IP address.
Discovery::Nodes resolve_service(const DnsRequest& request) {
    const std::array service{dns::RecordType::Srv};
    Discovery::Nodes targets = std::move(search_for(request, service).front());
    if (!targets || !request.own_family) return targets;
    std::vector<dns::Query> queries;
    for (const DiscoveredNode& target : *targets)
        queries.push_back({target.host, record_type_of(*request.own_family)});
    const auto answers = dns::resolve(request.servers, queries, request.deadline);
    std::vector<DiscoveredNode> nodes;
    for (std::size_t i = 0; i < answers.size() && nodes.size() <= Discovery::nodes_max; ++i) {
        if (!answers[i]) return answers[i].error();
        for (const DiscoveredNode& record : *answers[i]) nodes.push_back({record.host, (*targets)[i].port});
    }
    return nodes;
}

class DnsDiscovery final : public Discovery {
public:
    explicit DnsDiscovery(DnsRequest request) : request_(std::move(request)) {}

    std::string name() const override {
        if (request_.port == 0) return "dns:" + request_.name;
        return request_.port ? "dns:" + request_.name + ':' + std::to_string(*request_.port)
                             : "srv:" + request_.name;
    }

    net::Task<Nodes> lookup(net::Runtime& runtime, Address self, Instant deadline) override {
        DnsRequest request = request_;
        if (request.port == 0) request.port = self.port.value_or(0);
        request.own_family = family_of(self.host.value_or(""));
        // The thread ends first, because its error names the query and the server.
        request.deadline = std::chrono::steady_clock::now() + (deadline - runtime.monotonic_now()) / 10 * 9;
        const auto resolve = [request = std::move(request)] {
            return request.port ? resolve_addresses(request) : resolve_service(request);
        };
        return calls_.of(runtime, self, "muster-dns", "DNS lookup of " + request_.name)
            .run(resolve, deadline);
    }

private:
    const DnsRequest request_;
    PerNode<BlockingCall<std::vector<DiscoveredNode>>> calls_;
};

bool is_dns_name(std::string_view name) {
    if (name.ends_with('.')) name.remove_suffix(1);
    if (name.size() > 253) return false;
    std::size_t label_bytes = 0;
    for (const char c : name) {
        const bool is_allowed = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                                c == '-' || c == '_';
        if (c == '.' ? label_bytes == 0 : !is_allowed || label_bytes == 63) return false;
        label_bytes = c == '.' ? 0 : label_bytes + 1;
    }
    return label_bytes > 0;
}

MadeDiscovery make_dns_source(std::string name, std::optional<std::uint16_t> port,
                              const DiscoveryOptions& options) {
    if (!is_dns_name(name) || family_of(name))
        return bad_discovery_setting("use a DNS name, not \"" + printable(name, 80) + '"');
    std::string servers;
    for (const std::string& text : options.dns_servers) {
        const auto server = parse_discovered_node(text);
        const auto endpoint = net::Endpoint::parse(server ? server->host : "", server ? server->port : 0);
        if (!endpoint)
            return Error{Errc::invalid_argument,
                         "setting discovery-dns-server",
                         "use IP:PORT, such as 10.0.0.2:53, not \"" + printable(text, 80) + '"',
                         {}};
        servers += (servers.empty() ? "" : ",") + endpoint->to_string();
    }
    return std::shared_ptr<Discovery>(
        std::make_shared<DnsDiscovery>(DnsRequest{std::move(servers), std::move(name), port}));
}

} // namespace

MadeDiscovery make_dns_discovery(std::string_view name_and_port, const DiscoveryOptions& options) {
    if (name_and_port.find(':') == std::string_view::npos)
        if (const auto name = HostAndPort::parse(name_and_port))
            return make_dns_source(name->host, options.port, options);
    const auto node = parse_discovered_node(name_and_port);
    if (!node)
        return bad_discovery_setting("use dns:NAME:PORT with a port from 1 to 65535 and a DNS name, not \"" +
                                     printable(name_and_port, 80) + '"');
    return make_dns_source(node->host, node->port, options);
}

MadeDiscovery make_srv_discovery(std::string_view name, const DiscoveryOptions& options) {
    return make_dns_source(std::string(name), std::nullopt, options);
}

} // namespace muster::platform

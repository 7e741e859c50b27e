// SPDX-License-Identifier: Apache-2.0
// kubernetes:SELECTOR
#include "per_node.hpp"
#include "platform/kubernetes/api_client.hpp"
#include "platform/support/json.hpp"
#include "platform/support/text.hpp"
#include "pod.hpp"
#include "sources.hpp"
#include <algorithm>
#include <fmt/format.h>
#include <mutex>
#include <set>
#include <utility>

namespace muster::platform {
namespace {

/// A dual-stack pod has two addresses, and its node advertises the same kind as this one.
std::string ip_of_pod(const boost::json::value& pod, const Address& self) {
    const auto own_family = family_of(self.host.value_or(""));
    if (const boost::json::array* const entries = value_at(pod, "/status/podIPs").if_array())
        for (const boost::json::value& entry : *entries)
            if (std::string ip = string_at(entry, "/ip"); own_family && family_of(ip) == own_family)
                return ip;
    return string_at(pod, "/status/podIP");
}

/// Readiness is ignored: a node becomes ready by joining.
result<void> add_pod(const boost::json::value& pod, const Address& self, std::vector<Pod>& pods) {
    if (!pod.is_object()) return Error{Errc::malformed, {}, "an item of the list is not an object", {}};
    const std::string phase = string_at(pod, "/status/phase");
    std::string ip = ip_of_pod(pod, self);
    // A pod that has ended keeps its podIP, although another pod may have that address by now.
    if (ip.empty() || phase == "Succeeded" || phase == "Failed") return {};
    if (!family_of(ip))
        return Error{Errc::malformed,
                     {},
                     fmt::format("pod \"{}\" has the podIP \"{}\"",
                                 printable(string_at(pod, "/metadata/name"), 80), printable(ip, 80)),
                     {}};
    if (pods.size() == Discovery::nodes_max)
        return Error{Errc::too_large, {}, fmt::format("select at most {} pods", Discovery::nodes_max), {}};
    pods.push_back(read_pod(pod, std::move(ip)));
    return {};
}

class KubernetesDiscovery final : public Discovery {
public:
    KubernetesDiscovery(kubernetes::Access access, std::string_view selector, std::uint16_t port)
        : access_(std::move(access)), selector_(selector), port_(port) {}

    std::string name() const override { return "kubernetes:" + access_.namespace_name + '/' + selector_; }

    /// A list without resourceVersion is a consistent read, also over pages (Kubernetes API Concepts). The
    /// pod of an unreachable machine stays until its Node is deleted or out of service, or somebody forces
    /// it.
    DiscoveryCoverage node_coverage() const noexcept override {
        return DiscoveryCoverage::CompleteAndCurrent;
    }

    net::Task<Nodes> lookup(net::Runtime& runtime, Address self, Instant deadline) override {
        kubernetes::ApiClient& client = clients_.of(runtime, self, access_);
        const std::uint16_t port = port_ != 0 ? port_ : self.port.value_or(0);
        std::vector<Pod> pods;
        result<void> added;
        kubernetes::ApiClient::OnItem on_pod = [&](const boost::json::value& pod) {
            if (added) added = add_pod(pod, self, pods);
        };
        auto listing = client.list(kubernetes::pods, selector_, std::move(on_pod), deadline);
        const auto listed = co_await std::move(listing);
        if (!listed) co_return listed.error();
        if (!added)
            co_return Error{
                added.error().code, client.describe("list", kubernetes::pods), added.error().advice, {}};
        co_return remember(std::move(pods), self, port);
    }

    std::string advice_on_terminating(const Address& node) const override {
        const std::lock_guard lock{mutex_};
        const auto pod = std::ranges::find_if(
            pods_, [&](const Pod& one) { return one.is_terminating && one.ip == node.host; });
        if (pod == pods_.end()) return Discovery::advice_on_terminating(node);
        return fmt::format("pod {0} is Terminating; if its machine is down, run `kubectl delete pod {0} "
                           "--namespace {1} --force --grace-period=0`",
                           pod->name, access_.namespace_name);
    }

    std::string advice_on_awaited_nodes(const std::vector<BootstrapHold>& nodes) const override {
        std::set<std::string> ips;
        std::set<std::string> silent_ips;
        for (const BootstrapHold& hold : nodes) {
            ips.insert(hold.node.host.value_or(""));
            if (hold.is_silent) silent_ips.insert(hold.node.host.value_or(""));
        }
        const std::lock_guard lock{mutex_};
        const std::string advice = advice_on_failing_pods(pods_, ips, access_.namespace_name);
        return advice.empty() ? advice_on_silent_pods(pods_, silent_ips, access_.namespace_name) : advice;
    }

private:
    /// A pod that had started in the last answer stays so, whatever is written to its status.
    std::vector<DiscoveredNode> remember(std::vector<Pod> pods, const Address& self, std::uint16_t port) {
        const std::lock_guard lock{mutex_};
        std::set<std::string> started;
        for (const Pod& pod : pods_)
            if (!pod.has_never_started) started.insert(pod.uid);

        // An earlier pod may still be listed at this node's address, and must not let it join.
        const bool is_self_unlisted = std::ranges::any_of(
            pods, [&](const Pod& pod) { return pod.ip == self.host && pod.is_unlisted_for_itself; });
        std::vector<DiscoveredNode> nodes;
        nodes.reserve(pods.size());
        for (Pod& pod : pods) {
            if (started.contains(pod.uid)) pod.has_never_started = false;
            const bool is_unlisted = pod.ip == self.host ? is_self_unlisted : pod.has_never_started;
            nodes.push_back({pod.ip, port, pod.is_terminating, is_unlisted});
        }
        pods_ = std::move(pods);
        return nodes;
    }

    const kubernetes::Access access_;
    const std::string selector_;
    const std::uint16_t port_;
    PerNode<kubernetes::ApiClient> clients_;
    mutable std::mutex mutex_; ///< nodes on several threads may share this source
    std::vector<Pod> pods_;    ///< of the last answer
};

} // namespace

MadeDiscovery make_kubernetes_discovery(std::string_view selector, const DiscoveryOptions& options) {
    // The API server reads a blank selector as "all pods".
    if (selector.find_first_not_of(" \t") == std::string_view::npos)
        return bad_discovery_setting("give a label selector, such as kubernetes:app=muster");
    auto access = kubernetes::Access::load(options.kubernetes);
    if (!access) return access.error();
    return std::shared_ptr<Discovery>(
        std::make_shared<KubernetesDiscovery>(std::move(*access), selector, options.port));
}

} // namespace muster::platform

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// GroupReporter: what the shard groups of a node show to its management. The first group registers one with
/// the node, so management needs none of their code.
#include "base/recent.hpp"
#include "node_internals.hpp"
#include <cstdint>
#include <memory>
#include <muster/error.hpp>
#include <muster/metrics.hpp>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace muster::sharding {

/// A series of /metrics.
struct LabelledMetric {
    std::string_view label; ///< "type", "store" or "recipient"
    std::string owner;      ///< the label's value
    std::string_view name;  ///< after "muster_LABEL_"
    MetricValue::Kind kind{};
    std::string_view help;
    std::variant<std::uint64_t, Distribution> value; ///< times are in microseconds
};

/// The groups from which this host has withdrawn because of broken links.
struct WithdrawalReport {
    std::vector<std::string> types;   ///< sorted; empty if there is none
    std::vector<UniqueAddress> peers; ///< the other ends of those links, sorted
};

/// For the Runtime's thread.
class GroupReporter {
public:
    /// Its name in NodeInternals::shared().
    static constexpr std::string_view service_name = "shard groups";

    /// Null while the node has no shard group.
    static std::shared_ptr<GroupReporter> find(const NodeInternals& node) {
        return node.find<GroupReporter>(service_name);
    }

    virtual ~GroupReporter() = default;

    /// One reason for each group that is refused or can take no shard. The node is not ready meanwhile.
    virtual std::vector<Error> obstacles() const = 0;
    /// Such a withdrawal is no obstacle, because the node still routes requests.
    virtual WithdrawalReport withdrawal() const = 0;
    /// The series of the types and their stores.
    virtual std::vector<LabelledMetric> metrics() const = 0;
};

} // namespace muster::sharding

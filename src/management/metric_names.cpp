// SPDX-License-Identifier: Apache-2.0
#include "metric_names.hpp"

#include <algorithm>
#include <array>

namespace muster::management {
namespace {

/// Metrics whose last part is a label of one family.
struct Family {
    std::string_view front;
    std::string_view label;
    std::string_view help;
};
constexpr std::array families{
    Family{"cluster.join.ignored.", "reason", "join requests ignored"},
    Family{"node.asks.failed.", "reason", "plain asks of this node that failed"},
    Family{"node.loops.load_percent.", "loop", "share of the last second in which an event loop worked"},
    Family{"runtime.backend.", "backend", "1 for the event loop's back end in use"},
    Family{"sharding.messages.dropped.", "reason", "messages to shards dropped after they were accepted"},
    Family{"sharding.topics.dropped.", "reason", "messages of topics that were dropped"},
    Family{"transport.accepts.refused.", "reason",
           "handshakes refused because a connection limit was reached"},
    Family{"transport.atomr.tells.dropped.", "reason",
           "tells to or from atomr-cluster nodes that were dropped"},
    Family{"transport.atomr.tells.refused.", "reason", "tells to atomr-cluster nodes that were not accepted"},
    Family{"transport.claims.refused.", "reason", "address claims refused"},
    Family{"transport.frames.skipped.", "reason", "frames skipped"},
    Family{"transport.messages.dropped.", "reason", "membership messages dropped"},
    Family{"transport.tells.dropped.", "reason", "tells dropped after they were accepted"},
    Family{"transport.tells.refused.", "reason", "tells not accepted"},
};

struct Unit {
    std::string_view ending;
    std::string_view base;
    double scale;
};
constexpr std::array units{Unit{"_ns", "_seconds", 1e-9}, Unit{"_us", "_seconds", 1e-6}};

std::string_view meaning_of(std::string_view name) {
    const auto documented = documented_metrics();
    const auto found = std::ranges::lower_bound(documented, name, {}, &DocumentedMetric::name);
    const bool is_known = found != documented.end() && found->name == name && !found->meaning.empty();
    return is_known ? std::string_view{found->meaning} : "application-defined metric";
}

/// Letters, digits and underscores stay.
std::string plain(std::string_view name) {
    std::string text{name};
    std::ranges::replace_if(
        text,
        [](char c) { return !((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9')); },
        '_');
    return text;
}

} // namespace

ExposedName exposed_name(std::string_view name) {
    const auto family = std::ranges::find_if(families, [name](const Family& f) {
        return name.starts_with(f.front) && name.size() > f.front.size();
    });
    if (family != families.end())
        return {"muster_" + plain(family->front.substr(0, family->front.size() - 1)), family->label,
                std::string{name.substr(family->front.size())}, 1, family->help};
    ExposedName exposed{"muster_" + plain(name), {}, {}, 1, meaning_of(name)};
    for (const Unit& unit : units) {
        if (!exposed.family.ends_with(unit.ending)) continue;
        exposed.family.replace(exposed.family.size() - unit.ending.size(), unit.ending.size(), unit.base);
        exposed.scale = unit.scale;
    }
    // A unit stands at the end: transport.bytes.sent is muster_transport_sent_bytes.
    constexpr std::string_view bytes = "_bytes";
    const auto at = exposed.family.find("_bytes_");
    if (at != std::string::npos) exposed.family = exposed.family.erase(at, bytes.size()).append(bytes);
    return exposed;
}

} // namespace muster::management

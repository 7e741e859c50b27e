// SPDX-License-Identifier: Apache-2.0
#include "metrics_text.hpp"

#include "base/utf8.hpp"
#include "cluster/core/listed.hpp"
#include "metric_names.hpp"
#include <algorithm>
#include <array>
#include <cmath>
#include <fmt/format.h>
#include <iterator>
#include <map>
#include <muster/version.hpp>

namespace muster::management {
namespace {

using Kind = MetricValue::Kind;

std::string escaped(std::string_view text, bool quotes) {
    std::string result;
    for (const char c : text) {
        if (c == '\\' || (c == '"' && quotes)) result += '\\';
        if (c == '\n')
            result += "\\n";
        else
            result += c;
    }
    return result;
}

std::string label(std::string_view name, std::string_view value) {
    return name.empty() ? std::string{} : fmt::format("{}=\"{}\"", name, escaped(value, true));
}

/// Division rounds once, so 255 us prints as 0.000255. The product with 1e-6, itself rounded, would not.
double scaled(double value, double scale) noexcept { return value / std::round(1 / scale); }

/// Collects the series of each family, since a family's lines stand together.
class Page {
public:
    explicit Page(MetricsFormat format) noexcept : format_(format) {}

    void add(const std::string& family, Kind kind, std::string_view help, std::string_view labels,
             double value) {
        const std::string_view ending = kind == Kind::Counter ? "_total" : "";
        const std::string braces = labels.empty() ? std::string{} : fmt::format("{{{}}}", labels);
        fmt::format_to(std::back_inserter(of(family, kind, help)), "{}{}{} {}\n", family, ending, braces,
                       value);
    }
    void add(const std::string& family, std::string_view help, const Histogram& histogram, double scale) {
        // Powers of four from 4 us to 4 s: exact, since the registry's buckets end there, too.
        std::array<unsigned, 11> powers{};
        for (unsigned i = 0; i < powers.size(); ++i) powers[i] = (scale < 1e-7 ? 12 : 4) + 2 * i;
        std::string& lines = of(family, Kind::Histogram, help);
        const auto counts = histogram.below_powers(powers);
        for (std::size_t i = 0; i < powers.size(); ++i)
            fmt::format_to(std::back_inserter(lines), "{}_bucket{{le=\"{}\"}} {}\n", family,
                           scaled(static_cast<double>((std::uint64_t{1} << powers[i]) - 1), scale),
                           counts[i]);
        // Others may record meanwhile: no bucket may have more than the last.
        const std::uint64_t count = std::max(histogram.count(), counts.back());
        fmt::format_to(std::back_inserter(lines),
                       "{0}_bucket{{le=\"+Inf\"}} {1}\n{0}_sum {2}\n{0}_count {1}\n", family, count,
                       scaled(static_cast<double>(histogram.sum()), scale));
    }
    void add(const sharding::LabelledMetric& metric) {
        const std::string family = fmt::format("muster_{}_{}", metric.label, metric.name);
        const std::string owner = label(metric.label, metric.owner);
        if (const auto* const number = std::get_if<std::uint64_t>(&metric.value))
            return add(family, metric.kind, metric.help, owner, static_cast<double>(*number));
        const auto& [buckets, sum] = std::get<Distribution>(metric.value);
        const double unit = family.ends_with("_seconds") ? 1e6 : 1;
        const auto lines = std::back_inserter(of(family, metric.kind, metric.help));
        std::uint64_t count = 0;
        for (std::size_t i = 0; i < buckets.size(); ++i) {
            count += buckets[i];
            fmt::format_to(lines, "{}_bucket{{{},le=\"{}\"}} {}\n", family, owner,
                           i + 1 < buckets.size() ? fmt::to_string(Distribution::end_of(i) / unit) : "+Inf",
                           count);
        }
        fmt::format_to(lines, "{0}_sum{{{1}}} {2}\n{0}_count{{{1}}} {3}\n", family, owner, sum / unit, count);
    }
    std::string text() const {
        std::string text;
        for (const auto& [name, family] : families_) {
            const bool total = family.kind == Kind::Counter && format_ == MetricsFormat::Prometheus;
            const std::string_view type = family.kind == Kind::Counter
                                              ? "counter"
                                              : (family.kind == Kind::Gauge ? "gauge" : "histogram");
            fmt::format_to(std::back_inserter(text), "# HELP {0}{1} {2}\n# TYPE {0}{1} {3}\n{4}", name,
                           total ? "_total" : "", escaped(family.help, format_ == MetricsFormat::OpenMetrics),
                           type, family.lines);
        }
        if (format_ == MetricsFormat::OpenMetrics) text += "# EOF\n";
        return text;
    }

private:
    struct Family {
        Kind kind{};
        std::string help;
        std::string lines;
    };
    std::string& of(const std::string& family, Kind kind, std::string_view help) {
        return families_.try_emplace(family, Family{kind, std::string{help}, {}}).first->second.lines;
    }

    MetricsFormat format_;
    std::map<std::string, Family> families_;
};

/// Counters that hardly any node ever raises, and on which no alert rests. They appear with their first
/// event.
bool is_rare_counter(std::string_view name) {
    return name == "transport.addresses.evicted" || name == "transport.tls.graces_cut_short" ||
           name == "cluster.split.backoffs_evicted" || name == "cluster.shortage.notices.ignored" ||
           name == "cluster.eager.skipped" || name == "transport.messages.dropped.misaddressed" ||
           name == "transport.messages.dropped.no_daemon";
}

void add_registry(Page& page, const Metrics& metrics) {
    std::map<std::string, MetricValue> values;
    for (MetricValue& value : metrics.snapshot()) values.emplace(value.name, value);
    const auto is_of_sharding = [](std::string_view name) { return name.starts_with("sharding."); };
    const bool has_sharding =
        std::ranges::any_of(values, [&](const auto& one) { return is_of_sharding(one.first); });
    for (const DocumentedMetric& documented : documented_metrics())
        // What another back end counts does not exist here, and a gauge that was never set has no value.
        // A transport that has I/O loops registers their counters itself.
        if (documented.kind == Kind::Counter && !documented.name.starts_with("runtime.uring.") &&
            !documented.name.starts_with("transport.io_loops.") && !is_rare_counter(documented.name) &&
            (has_sharding || !is_of_sharding(documented.name)))
            values.try_emplace(std::string{documented.name},
                               MetricValue{std::string{documented.name}, Kind::Counter});
    for (const auto& [name, value] : values) {
        const ExposedName exposed = exposed_name(name);
        if (value.kind == Kind::Histogram) {
            if (const Histogram* histogram = metrics.find_histogram(name))
                page.add(exposed.family, exposed.help, *histogram, exposed.scale);
            continue;
        }
        page.add(exposed.family, value.kind, exposed.help, label(exposed.label, exposed.value),
                 scaled(static_cast<double>(value.value), exposed.scale));
    }
}

void add_cluster(Page& page, const ClusterView& cluster) {
    std::array<std::size_t, member_status_count> members{};
    const MembershipState& state = *cluster.state;
    for (const Member& member : state.members()) ++members[static_cast<std::size_t>(member.status())];
    for (std::size_t i = 0; i < member_status_count; ++i) {
        const auto status = static_cast<MemberStatus>(i);
        const std::string status_label = label("status", to_string(status));
        page.add("muster_own_status", Kind::Gauge,
                 "1 for the status of this node; Removed also means not joined yet", status_label,
                 state.self_status() == status ? 1 : 0);
        if (status != MemberStatus::Removed)
            page.add("muster_members", Kind::Gauge, "members that this node knows, by status", status_label,
                     static_cast<double>(members[i]));
    }
    const auto gauge = [&page](const std::string& name, std::string_view help, double value) {
        page.add(name, Kind::Gauge, help, {}, value);
    };
    gauge("muster_members_unreachable", "members that at least one observer cannot reach",
          static_cast<double>(state.unreachable_addresses().size()));
    gauge("muster_converged", "1 when all members of the data center have seen the same state",
          cluster.converged);
    gauge("muster_is_leader", "1 when this node leads its data center", cluster.leader == state.self);
    page.add("muster_data_center_info", Kind::Gauge, "always 1; names the data center of this node",
             label("data_center", state.self_data_center), 1);
    for (const PeerHealth& peer : cluster.peers) {
        const std::string peer_label = label("peer", peer.node.address().host_port());
        page.add("muster_peer_available", Kind::Gauge,
                 "0 when the failure detector considers the monitored peer unavailable", peer_label,
                 peer.available);
        if (!peer.cross_dc)
            page.add("muster_peer_phi", Kind::Gauge, "suspicion level (phi) of a monitored peer", peer_label,
                     std::min(peer.phi, 1000.0));
        if (peer.round_trip)
            page.add("muster_peer_round_trip_seconds", Kind::Gauge, "round-trip time to a monitored peer",
                     peer_label, std::chrono::duration<double>(*peer.round_trip).count());
        page.add("muster_peer_sent_bytes", Kind::Counter, "bytes sent to a monitored peer", peer_label,
                 static_cast<double>(peer.traffic.sent_bytes));
        page.add("muster_peer_received_bytes", Kind::Counter, "bytes received from a monitored peer",
                 peer_label, static_cast<double>(peer.traffic.received_bytes));
        page.add("muster_peer_waiting_bytes", Kind::Gauge, "bytes of tells queued for a monitored peer",
                 peer_label, static_cast<double>(peer.traffic.waiting_bytes));
    }
}

/// One series, whose labels let an alert say what helps.
void add_join_wait(Page& page, const JoinWait& wait) {
    const std::string nodes =
        listed(wait.nodes, [](const BootstrapHold& hold) { return hold.node.host_port(); });
    page.add("muster_join_wait_info", Kind::Gauge, "1 while this node is in no cluster; the labels say why",
             fmt::format("{},{},{}", label("cause", to_string(wait.cause)),
                         label("waits_for", to_utf8(nodes)), label("advice", to_utf8(wait.advice))),
             1);
}

} // namespace

MetricsFormat metrics_format_of(std::string_view accept) noexcept {
    return accept.find("application/openmetrics-text") == std::string_view::npos ? MetricsFormat::Prometheus
                                                                                 : MetricsFormat::OpenMetrics;
}

std::string_view media_type_of(MetricsFormat format) noexcept {
    return format == MetricsFormat::Prometheus ? "text/plain; version=0.0.4; charset=utf-8"
                                               : "application/openmetrics-text; version=1.0.0; charset=utf-8";
}

std::string metrics_text(const Metrics& metrics, const ClusterView& cluster, std::string_view backend,
                         MetricsFormat format) {
    Page page(format);
    page.add("muster_build_info", Kind::Gauge, "always 1; the labels identify the build",
             fmt::format("{},{}", label("version", version()), label("backend", backend)), 1);
    add_registry(page, metrics);
    add_cluster(page, cluster);
    if (cluster.join_wait) add_join_wait(page, *cluster.join_wait);
    for (const sharding::LabelledMetric& metric : cluster.labelled) page.add(metric);
    return page.text();
}

} // namespace muster::management

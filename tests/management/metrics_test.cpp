// SPDX-License-Identifier: Apache-2.0
/// What a large cluster looks like: the text of /metrics, and members in pieces.
#include "management/cluster_json.hpp"
#include "management/metric_names.hpp"
#include "management/metrics_text.hpp"

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/parse.hpp>
#include <charconv>
#include <gtest/gtest.h>
#include <set>
#include <sstream>

namespace muster::management {
namespace {

std::shared_ptr<const MembershipState> state_of(std::uint16_t count) {
    std::vector<Member> members;
    for (std::uint16_t i = 1; i <= count; ++i)
        members.emplace_back(UniqueAddress(Address::remote("akka.tcp", "test", "10.1.0.1", i), Uid{-i}),
                             i == count ? MemberStatus::Leaving : MemberStatus::Up,
                             std::vector<std::string>{}, i);
    const UniqueAddress self = members.front().unique_address();
    auto gossip = std::make_shared<const Gossip>(Gossip::from_parts(members, {}, {}, {}, {}).value());
    return std::make_shared<const MembershipState>(self, "default", std::move(gossip));
}

std::vector<std::string> lines_of(const std::string& text) {
    std::vector<std::string> lines;
    std::istringstream stream(text);
    for (std::string line; std::getline(stream, line);) lines.push_back(line);
    return lines;
}

bool has_line(const std::string& text, std::string_view line) {
    const auto lines = lines_of(text);
    return std::ranges::find(lines, line) != lines.end();
}

std::string page_of(const Metrics& metrics, std::uint16_t members,
                    MetricsFormat format = MetricsFormat::Prometheus) {
    return metrics_text(metrics, {state_of(members), {}, true, {}}, "sim", format);
}

TEST(MetricNames, HaveBaseUnitsAndReasonsAsLabels) {
    EXPECT_EQ(exposed_name("transport.bytes.sent").family, "muster_transport_sent_bytes");
    EXPECT_EQ(exposed_name("runtime.timer.lateness_ns").family, "muster_runtime_timer_lateness_seconds");
    EXPECT_EQ(exposed_name("node.tick.lateness_us").scale, 1e-6);
    const ExposedName dropped = exposed_name("transport.tells.dropped.closing");
    EXPECT_EQ(dropped.family, "muster_transport_tells_dropped");
    EXPECT_EQ(dropped.label, "reason");
    EXPECT_EQ(dropped.value, "closing");
    EXPECT_EQ(exposed_name("my app.requests").family, "muster_my_app_requests");
    EXPECT_EQ(exposed_name("cluster.join.welcomed").help, "times that this node became a member");
    EXPECT_EQ(exposed_name("net.resolve.from_memory").help, "queries served from the cache") << "a link";
    EXPECT_EQ(exposed_name("transport.accepts.over_limit").help, "connections over inbound_connections_max");
}

TEST(MetricNames, NoTwoMetricsBecomeOneSeries) {
    std::set<std::string> series;
    for (const DocumentedMetric& metric : documented_metrics()) {
        const ExposedName name = exposed_name(metric.name);
        EXPECT_TRUE(series.insert(name.family + '|' + name.value).second) << metric.name;
        EXPECT_FALSE(name.help.empty()) << metric.name;
    }
    EXPECT_GT(series.size(), 150U);
}

TEST(MetricsText, HasEveryStatusAndCounterAtZero) {
    const Metrics metrics;
    const std::string text = page_of(metrics, 3);
    for (const std::string_view line :
         {R"(muster_members{status="Up"} 2)", R"(muster_members{status="Leaving"} 1)",
          R"(muster_members{status="Down"} 0)", R"(muster_own_status{status="Up"} 1)",
          R"(muster_own_status{status="Removed"} 0)", "muster_converged 1",
          R"(muster_transport_tells_dropped_total{reason="closing"} 0)",
          "# TYPE muster_transport_tells_dropped_total counter", "muster_cluster_join_welcomed_total 0"})
        EXPECT_TRUE(has_line(text, line)) << line;
    EXPECT_EQ(text.find("uring"), std::string::npos) << "another back end's";
}

TEST(MetricsText, HasTheCountersOfShardingOnceTheNodeUsesIt) {
    Metrics metrics;
    EXPECT_EQ(page_of(metrics, 3).find("sharding"), std::string::npos);
    metrics.gauge("sharding.entities.held");
    EXPECT_TRUE(
        has_line(page_of(metrics, 3), R"(muster_sharding_topics_dropped_total{reason="malformed"} 0)"));
}

TEST(MetricsText, HasAsManySeriesForAThousandMembersAsForThree) {
    Metrics metrics;
    metrics.histogram("node.tick.lateness_us").record(5);
    const auto small = lines_of(page_of(metrics, 3)).size();
    EXPECT_EQ(lines_of(page_of(metrics, 1000)).size(), small);
    EXPECT_LT(small, 906U);
}

TEST(MetricsText, BucketBoundsHaveNoRoundingError) {
    Metrics metrics;
    metrics.histogram("node.tick.lateness_us").record(5);
    metrics.histogram("runtime.timer.lateness_ns").record(5);
    const std::string text = page_of(metrics, 1);
    EXPECT_TRUE(has_line(text, R"(muster_node_tick_lateness_seconds_bucket{le="0.000255"} 1)"));
    EXPECT_TRUE(has_line(text, "muster_node_tick_lateness_seconds_sum 5e-06"));
    for (const std::string& line : lines_of(text)) {
        const auto at = line.find("le=\"");
        if (at == std::string::npos) continue;
        EXPECT_LE(line.find('}') - at, std::string_view{R"(le="4.294967295")"}.size()) << line;
    }
}

TEST(MetricsText, AHistogramHasAtMostTwelveExactBuckets) {
    Metrics metrics;
    Histogram& histogram = metrics.histogram("runtime.timer.lateness_ns");
    for (const std::uint64_t ns : {0ULL, 4095ULL, 4096ULL, 1'000'000ULL, 60'000'000'000ULL})
        histogram.record(ns);
    const std::string text = page_of(metrics, 1);
    const std::string bucket = "muster_runtime_timer_lateness_seconds_bucket{le=";
    std::vector<std::uint64_t> counts;
    for (const std::string& line : lines_of(text))
        if (line.starts_with(bucket)) counts.push_back(std::stoull(line.substr(line.rfind(' '))));
    ASSERT_EQ(counts.size(), 12U);
    EXPECT_EQ(counts.front(), 2U);
    EXPECT_EQ(counts[1], 3U);
    EXPECT_EQ(counts[10], 4U);
    EXPECT_EQ(counts.back(), 5U);
    EXPECT_TRUE(std::ranges::is_sorted(counts));
    EXPECT_TRUE(has_line(text, "muster_runtime_timer_lateness_seconds_count 5"));
}

TEST(MetricsText, FollowsOpenMetricsWhereAsked) {
    EXPECT_EQ(metrics_format_of("application/openmetrics-text; version=1.0.0,text/plain;q=0.5"),
              MetricsFormat::OpenMetrics);
    EXPECT_EQ(metrics_format_of("*/*"), MetricsFormat::Prometheus);
    const std::string text = page_of(Metrics{}, 1, MetricsFormat::OpenMetrics);
    EXPECT_TRUE(text.ends_with("# EOF\n"));
    EXPECT_TRUE(has_line(text, "# TYPE muster_cluster_join_welcomed counter"));
    EXPECT_TRUE(has_line(text, "muster_cluster_join_welcomed_total 0"));
}

TEST(MetricsText, PeersAreLabelsOnlyWhenGiven) {
    PeerHealth peer;
    peer.node = UniqueAddress(Address::remote("akka.tcp", "test", "h", 1), Uid{7});
    peer.phi = std::numeric_limits<double>::infinity();
    peer.round_trip = std::chrono::milliseconds{2};
    const Metrics metrics;
    const std::string text = metrics_text(metrics, {state_of(1), {}, true, {&peer, 1}}, "sim", {});
    EXPECT_TRUE(has_line(text, R"(muster_peer_round_trip_seconds{peer="h:1"} 0.002)"));
    EXPECT_TRUE(has_line(text, R"(muster_peer_phi{peer="h:1"} 1000)"));
    EXPECT_EQ(page_of(metrics, 5).find("peer=\""), std::string::npos);
}

TEST(MembersResponse, ManyMembersComeInPieces) {
    for (const std::uint16_t count : std::initializer_list<std::uint16_t>{1, 256, 257, 10'000}) {
        Response response = members_response(state_of(count), {});
        std::string text = response.body;
        std::size_t pieces = 0;
        while (response.more) {
            const auto piece = response.more();
            if (!piece) break;
            EXPECT_LT(piece->size(), 64U * 1024);
            text += *piece;
            ++pieces;
        }
        EXPECT_EQ(pieces, count <= 256 ? 0U : (count + 255U) / 256) << count;
        const auto data = boost::json::parse(text);
        ASSERT_EQ(data.at("members").as_array().size(), count);
        EXPECT_EQ(data.at("members").as_array().back().at("nodeUid").as_string(),
                  "-" + std::to_string(count));
    }
}

TEST(FindMember, PrefersTheIncarnationThatStays) {
    const Address address = Address::remote("akka.tcp", "test", "h", 1);
    const std::vector<Member> members{{UniqueAddress(address, Uid{1}), MemberStatus::Down},
                                      {UniqueAddress(address, Uid{2}), MemberStatus::Up},
                                      {UniqueAddress(address, Uid{3}), MemberStatus::Exiting}};
    const MembershipState state(
        members[1].unique_address(), "default",
        std::make_shared<const Gossip>(Gossip::from_parts(members, {}, {}, {}, {}).value()));
    ASSERT_NE(find_member(state, "h:1"), nullptr);
    EXPECT_EQ(find_member(state, "h:1")->unique_address().uid(), Uid{2});
    EXPECT_EQ(find_member(state, "h:2"), nullptr);
}

TEST(WantsEvent, KnowsPekkosGroups) {
    EXPECT_TRUE(wants_event({}, "MemberUp"));
    EXPECT_TRUE(wants_event({"ClusterDomainEvent"}, "LeaderChanged"));
    EXPECT_TRUE(wants_event({"x", "MemberEvent"}, "MemberDowned"));
    EXPECT_FALSE(wants_event({"MemberEvent"}, "UnreachableMember"));
    EXPECT_TRUE(wants_event({"ReachabilityEvent"}, "ReachableMember"));
    EXPECT_FALSE(wants_event({"ReachabilityEvent"}, "ReachableDataCenter"));
    EXPECT_TRUE(wants_event({"DataCenterReachabilityEvent"}, "UnreachableDataCenter"));
    EXPECT_FALSE(wants_event({"unknown"}, "MemberUp"));
}

} // namespace
} // namespace muster::management

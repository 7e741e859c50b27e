// SPDX-License-Identifier: Apache-2.0
/// GET /cluster/shards: the distribution of all shard types, gathered from the members.
#include "base/utf8.hpp"
#include "routes.hpp"
#include "sharding/report.hpp"
#include <boost/json/array.hpp>
#include <map>
#include <optional>

namespace muster::management {
namespace {

struct MemberReport {
    Member member;
    std::optional<std::vector<sharding::TypeReport>> types; ///< absent without an answer
};

boost::json::object shards_json(const Address& self, const std::vector<MemberReport>& reports) {
    struct Type {
        std::uint64_t count = 0;
        std::uint64_t running = 0;
        boost::json::array nodes;
    };
    std::map<std::pair<std::string, std::string>, Type> types; // by name and data center
    boost::json::array unanswered;
    for (const auto& [member, reported] : reports) {
        const std::string node = to_utf8(member.address().to_string());
        if (!reported) {
            unanswered.emplace_back(node);
            continue;
        }
        for (const sharding::TypeReport& report : *reported) {
            Type& type = types[{report.name, std::string{member.data_center()}}];
            // A node with another count is refused, so it runs nothing.
            if (type.nodes.empty() || report.running + report.suspended != 0) type.count = report.count;
            type.running += report.running;
            type.nodes.push_back(boost::json::object{{"node", node},
                                                     {"host", report.is_host},
                                                     {"count", report.count},
                                                     {"shards", report.running},
                                                     {"suspended", report.suspended},
                                                     {"entities", report.entities},
                                                     {"bufferedBytes", report.buffered_bytes}});
        }
    }
    boost::json::array listed;
    for (auto& [key, type] : types)
        listed.push_back(boost::json::object{{"name", to_utf8(key.first)},
                                             {"dataCenter", to_utf8(key.second)},
                                             {"count", type.count},
                                             {"running", type.running},
                                             {"nodes", std::move(type.nodes)}});
    return {{"selfNode", to_utf8(self.to_string())},
            {"types", std::move(listed)},
            {"unanswered", std::move(unanswered)}};
}

/// Requests share one survey and its result, so their rate does not multiply the asks. The server's
/// connection limit and request timeout bound the requests that wait. Runs on the Runtime's thread.
class ShardSurvey : public std::enable_shared_from_this<ShardSurvey> {
public:
    explicit ShardSurvey(net::Runtime& runtime) noexcept : runtime_(runtime) {}

    void answer(ClusterDaemonHandle& daemon, Responder responder) {
        if (made_at_ && runtime_.monotonic_now() - *made_at_ < fresh_for) return responder(response_);
        if (waiting_.size() == waiting_max)
            return responder(message(503, "too many requests are waiting for shard reports"));
        waiting_.push_back(std::move(responder));
        if (waiting_.size() == 1) ask_members(daemon);
    }

private:
    static constexpr std::chrono::milliseconds fresh_for{250};
    static constexpr std::chrono::seconds report_timeout{2};
    static constexpr std::size_t waiting_max = 1024;

    void ask_members(ClusterDaemonHandle& daemon) {
        const DaemonSnapshot cluster = daemon.snapshot();
        self_ = cluster.self().address();
        for (const Member& member : cluster.members()) {
            reports_.push_back({member, std::nullopt});
            if (!cluster.state->latest().reachability().is_reachable(member.unique_address())) continue;
            ++missing_;
            daemon.async_ask(
                member.address(), {.target_path = sharding::report_path, .priority = true}, report_timeout,
                [weak = weak_from_this(), at = reports_.size() - 1](const result<Answer>& report) {
                    if (const auto self = weak.lock()) self->on_report(at, report);
                });
        }
        if (missing_ == 0) finish();
    }
    void on_report(std::size_t at, const result<Answer>& report) {
        if (report)
            reports_[at].types = sharding::decode_report(report->payload.text());
        else if (report.error() == Errc::not_found)
            reports_[at].types.emplace();
        if (--missing_ == 0) finish();
    }
    void finish() {
        response_ = json_response(shards_json(self_, std::exchange(reports_, {})));
        made_at_ = runtime_.monotonic_now();
        for (Responder& responder : std::exchange(waiting_, {})) responder(response_);
    }

    net::Runtime& runtime_;
    Address self_;
    std::vector<MemberReport> reports_;
    std::size_t missing_ = 0;
    std::vector<Responder> waiting_;
    Response response_;
    std::optional<Instant> made_at_;
};

} // namespace

void add_shard_routes(Router& router, net::Runtime& runtime, ClusterDaemonHandle& daemon) {
    router.add({Method::Get,
                "/cluster/shards",
                Permission::Read,
                "Shard distribution over the members, by entity type",
                "Shards",
                {},
                [&daemon, survey = std::make_shared<ShardSurvey>(runtime)](const Request&, const std::string&,
                                                                           Responder answer) {
                    survey->answer(daemon, std::move(answer));
                }});
}

} // namespace muster::management

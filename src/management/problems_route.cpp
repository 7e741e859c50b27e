// SPDX-License-Identifier: Apache-2.0
/// GET /cluster/problems: what the status page and `muster status` report as problems.
#include "base/ensure.hpp"
#include "base/utf8.hpp"
#include "problems.hpp"
#include "routes.hpp"
#include <algorithm>
#include <array>
#include <boost/json/parse.hpp>
#include <memory>

namespace muster::management {
namespace {

using replies::StatusReplies;

struct ProblemSource {
    std::string_view path;
    boost::json::value StatusReplies::*reply;
};
constexpr std::array<ProblemSource, 4> problem_sources{{{"/cluster/why", &StatusReplies::why},
                                                        {"/cluster/activity", &StatusReplies::activity},
                                                        {"/cluster/shards", &StatusReplies::shards},
                                                        {"/cluster/workers", &StatusReplies::workers}}};

/// The list of members grows with the cluster, and is a problem only if it is empty. So any other is left
/// out.
boost::json::value members_if_none(const DaemonSnapshot& snapshot) {
    if (!snapshot.members().empty()) return nullptr;
    return boost::json::object{{"selfNode", to_utf8(snapshot.self().address().to_string())},
                               {"members", boost::json::array{}}};
}

/// Collects the replies for one request. A list that lacks a part would look healthier than the cluster is,
/// so the first refusal becomes the response.
class ProblemsRequest {
public:
    ProblemsRequest(Responder responder, const DaemonSnapshot& snapshot) : responder_(std::move(responder)) {
        status_.members = members_if_none(snapshot);
    }

    void on_response(const ProblemSource& source, Response response) {
        if (missing_ == 0) return;
        if (response.status != 200) {
            missing_ = 0;
            return responder_(std::move(response));
        }
        while (const auto piece = response.more ? response.more() : std::nullopt) response.body += *piece;
        boost::system::error_code malformed;
        status_.*source.reply = boost::json::parse(response.body, malformed);
        if (--missing_ == 0) responder_(json_response({{"problems", replies::problems_in(status_)}}));
    }

private:
    Responder responder_;
    StatusReplies status_;
    std::size_t missing_ = problem_sources.size();
};

const Route& route_at(const Router& router, std::string_view path) {
    const auto routes = router.routes();
    const auto found = std::ranges::find_if(
        routes, [path](const Route& route) { return route.method == Method::Get && route.path == path; });
    MUSTER_ENSURE(found != routes.end(), "the router has every source of problems");
    return *found;
}

} // namespace

void add_problems_route(Router& router, ClusterDaemonHandle& daemon) {
    // /cluster/activity sees the request's token, and leaves out the users' data if there is none.
    const auto handler = [&router, &daemon](const Request& request, const std::string&, Responder answer) {
        const auto collected = std::make_shared<ProblemsRequest>(std::move(answer), daemon.snapshot());
        for (const ProblemSource& source : problem_sources) {
            Responder collect{[collected, &source](Response response) {
                collected->on_response(source, std::move(response));
            }};
            route_at(router, source.path).handler(request, {}, std::move(collect));
        }
    };
    router.add({Method::Get,
                "/cluster/problems",
                Permission::PartlyUserData,
                "The problems that the status page and `muster status` report",
                "Problems",
                {},
                handler});
    router.add_schema("Problems", R"({"type": "object", "required": ["problems"],
      "properties": {"problems": {"type": "array", "items": {"type": "object",
        "required": ["cause", "name", "text"],
        "patternProperties": {"^(name|node|key|message|cause|text)$": {"type": "string"}},
        "additionalProperties": {"type": "number"}}}}})");
}

} // namespace muster::management

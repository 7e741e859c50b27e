// SPDX-License-Identifier: Apache-2.0
#include "base/failed_asks.hpp"
#include "base/utf8.hpp"
#include "callbacks.hpp"
#include "cluster_json.hpp"
#include "metrics_text.hpp"
#include "node/node_internals.hpp"
#include "routes.hpp"
#include "status_page/status_page.hpp"
#include <boost/json/array.hpp>
#include <boost/json/parse.hpp>
#include <chrono>
#include <fmt/format.h>
#include <map>
#include <optional>

namespace muster::management {
namespace json = boost::json;
namespace {

json::object decisions_json(const ClusterDaemonHandle& daemon) {
    json::array decisions;
    for (const auto& decision : daemon.decisions()) {
        boost::system::error_code failed;
        decisions.push_back(json::parse(to_utf8(decision->to_json()), failed));
    }
    return {{"decisions", std::move(decisions)}};
}

json::object log_levels_json(const Logger& log) {
    const auto levels = log.levels();
    json::object prefixes;
    for (const auto& [prefix, level] : levels.prefixes) prefixes[to_utf8(prefix)] = to_string(level);
    return {{"level", to_string(levels.level)}, {"prefixes", std::move(prefixes)}};
}

Response set_log_level(Logger& log, const Request& request) {
    const std::string* const text = find(request.form, "level");
    const std::string* const prefix = find(request.form, "prefix");
    if (text == nullptr) return message(400, "the form field 'level' is missing");
    const auto level = parse_log_level(*text);
    if (!level && !(prefix && *text == "default"))
        return message(400, "use debug, info, warning, error or off; a prefix also accepts default");
    if (prefix == nullptr)
        log.set_level(*level);
    else if (auto set = log.set_level(*prefix, level); !set)
        return message(400, set.error().message());
    return json_response(log_levels_json(log));
}

/// The series of the types and stores, then those of the recipients whose asks fail. The paths of recipients
/// are users' data. Without `shows_paths`, a number stands for each.
std::vector<sharding::LabelledMetric> labelled_metrics(const NodeInternals& node, Instant now,
                                                       bool shows_paths) {
    std::vector<sharding::LabelledMetric> all;
    if (const auto groups = sharding::GroupReporter::find(node)) all = groups->metrics();

    for (const auto& recipient : node.messenger().failed_asks().read(now)) {
        const bool is_shown = shows_paths || recipient.path.empty();
        all.push_back(
            {"recipient", recipient.node + (is_shown ? recipient.path : fmt::format(" #{}", recipient.place)),
             "failed_asks", MetricValue::Kind::Counter, "failed plain asks of this node", recipient.total});
    }
    return all;
}

/// The text of /metrics in one format, made anew when it is older than `fresh_for`: who asks a thousand times
/// a second takes no more of the loop's time than who asks twenty times.
class MetricsPage {
public:
    MetricsPage(net::Runtime& runtime, const ClusterDaemonHandle& node, MetricsFormat format)
        : runtime_(runtime), node_(node), format_(format) {}

    bool is_fresh() const noexcept { return made_at_ && runtime_.monotonic_now() - *made_at_ < fresh_for; }
    void make(const DaemonSnapshot& snapshot, const std::optional<JoinWait>& wait,
              std::span<const PeerHealth> peers, bool shows_paths) {
        text_ = metrics_text(runtime_.metrics(),
                             {snapshot.state, snapshot.leader, snapshot.converged, peers,
                              labelled_metrics(node_, runtime_.monotonic_now(), shows_paths), wait},
                             runtime_.backend(), format_);
        made_at_ = runtime_.monotonic_now();
    }
    Response response() const {
        Response response;
        response.type = media_type_of(format_);
        response.body = text_;
        return response;
    }

private:
    static constexpr std::chrono::milliseconds fresh_for{50};

    net::Runtime& runtime_;
    const NodeInternals node_;
    const MetricsFormat format_;
    std::string text_;
    std::optional<Instant> made_at_;
};

void serve_status_page(const Request&, const std::string&, Responder answer) {
    const StatusPage page = status_page();
    Response response;
    response.type = "text/html; charset=utf-8";
    response.body = page.html;
    response.fields.push_back({"Content-Security-Policy", std::string{page.content_security_policy}});
    answer(std::move(response));
}

} // namespace

void add_node_routes(Router& router, net::Runtime& runtime, ClusterDaemonHandle& daemon,
                     const ManagementOptions& options, const Access& access) {
    const auto get = [&router](std::string_view path, std::string_view about, std::string_view answer,
                               Route::Handler handler) {
        router.add({Method::Get, path, Permission::Read, about, answer, {}, std::move(handler)});
    };
    // The page holds no data, so it needs no token. Its script reads the other routes.
    router.add({Method::Get, "/", Permission::Open, "The status page", "text/html", {}, serve_status_page});
    get("/cluster/why", "Why the cluster has not converged, or why this node is in no cluster", "Why",
        why_handler(runtime, daemon, options.access.writes));
    get("/cluster/decisions", "The resolver's latest decisions, oldest first", "Decisions",
        [&daemon](const Request&, const std::string&, Responder answer) {
            answer(json_response(decisions_json(daemon)));
        });
    get("/cluster/reachability", "Reachability records, by observer and subject", "Reachability",
        [&daemon](const Request&, const std::string&, Responder answer) {
            answer(json_response(reachability_json(*daemon.snapshot().state)));
        });
    get("/cluster/peers", "The peers that this node monitors", "Peers",
        [&daemon](const Request&, const std::string&, Responder answer) {
            daemon.peers([answer = std::move(answer)](const std::vector<PeerHealth>& peers) mutable {
                answer(json_response(peers_json(peers)));
            });
        });
    get("/cluster/workers", "The load of this node's workers and event loops", "Workers",
        [&daemon](const Request&, const std::string&, Responder answer) {
            json::object threads = workers_json(daemon.worker_statuses());
            threads["loops"] = loops_json(daemon.loop_statuses());
            answer(json_response(threads));
        });
    get("/metrics", "Metrics for Prometheus, or as OpenMetrics if Accept asks for it", "text/plain",
        [pages = std::map<std::pair<MetricsFormat, bool>, std::shared_ptr<MetricsPage>>{}, &runtime, &daemon,
         &access, with_peers = options.metrics_of_peers](const Request& request, const std::string&,
                                                         Responder answer) mutable {
            const MetricsFormat format = metrics_format_of(request.accept);
            const bool shows_paths = access.needs_no_token(request);
            auto& page = pages[{format, shows_paths}];
            if (!page) page = std::make_shared<MetricsPage>(runtime, daemon, format);
            if (page->is_fresh()) return answer(page->response());
            auto snapshot = daemon.snapshot();
            if (!with_peers) {
                page->make(snapshot, daemon.join_wait(), {}, shows_paths);
                return answer(page->response());
            }
            // The handle may be gone when the peers are known.
            daemon.peers([page, shows_paths, snapshot = std::move(snapshot), wait = daemon.join_wait(),
                          answer = std::move(answer)](const std::vector<PeerHealth>& peers) mutable {
                page->make(snapshot, wait, peers, shows_paths);
                answer(page->response());
            });
        });
    get("/log-level", "The global log level and the levels of code prefixes", "LogLevels",
        [&runtime](const Request&, const std::string&, Responder answer) {
            answer(json_response(log_levels_json(runtime.log())));
        });
    router.add(
        {Method::Put,
         "/log-level",
         Permission::Write,
         "Sets the global log level or the level of a code prefix",
         "LogLevels",
         {{"level", Parameter::In::Form, true, "", {"debug", "info", "warning", "error", "off", "default"}},
          {"prefix", Parameter::In::Form, false, "a log code prefix, such as transport or cluster.sbr", {}}},
         [&runtime](const Request& request, const std::string&, Responder answer) {
             answer(set_log_level(runtime.log(), request));
         }});
    if (options.config)
        get("/config", "The effective settings and their sources", "Config",
            [&runtime, config = options.config](const Request&, const std::string&, Responder answer) {
                Response response;
                try {
                    response.body = config();
                } catch (...) {
                    callback_threw(runtime, "config");
                    response = message(500, "the application's config callback failed; see the node's log");
                }
                answer(std::move(response));
            });
}

} // namespace muster::management

// SPDX-License-Identifier: Apache-2.0
#include "probes.hpp"

#include "callbacks.hpp"
#include "cluster/core/data_center_outage.hpp"
#include "node/group_reporter.hpp"
#include <algorithm>
#include <utility>

namespace muster::management {
namespace {

constexpr std::chrono::seconds check_timeout{1};

std::string stall_text(const ClusterDaemonHandle::LoopStatus& loop) {
    return "I/O loop " + std::to_string(loop.io_loop.value_or(0)) + " has stalled";
}

} // namespace

class Probes::Quorum final : public QuorumObserver {
public:
    void on_quorum_lost() override { lost = true; }
    void on_quorum_regained() override { lost = false; }
    bool lost = false;
};

/// One probe on its way: shared by its checks and their time-out.
struct Probes::Verdict {
    Verdict(Responder a, bool s) : answer(std::move(a)), shows(s) {}

    Responder answer;
    bool shows;
    std::vector<std::string> failing;
    std::vector<std::string> waiting; ///< names of checks without an answer
    bool decided = false;

    void check_answered(const std::string& name, bool healthy) {
        const auto found = std::ranges::find(waiting, name);
        if (decided || found == waiting.end()) return;
        waiting.erase(found);
        if (!healthy) failing.push_back(name);
        if (waiting.empty()) decide();
    }
    void decide() {
        if (std::exchange(decided, true)) return;
        failing.insert(failing.end(), waiting.begin(), waiting.end());
        Response response;
        response.type = "text/plain; charset=utf-8";
        response.status = failing.empty() ? 200 : 500;
        response.body = failing.empty() ? "OK" : "Not Healthy";
        if (shows)
            for (const std::string& name : failing) response.body += "\n" + name;
        response.body += '\n';
        answer(std::move(response));
    }
};

Probes::Probes(net::Runtime& runtime, ClusterDaemonHandle& daemon, const ManagementOptions& options)
    : runtime_(runtime), daemon_(daemon), drain_(options.drain),
      ready_needs_quorum_(options.ready_needs_quorum), alive_when_stopped_(options.alive_when_stopped),
      alive_checks_(options.alive_checks), ready_checks_(options.ready_checks),
      quorum_(std::make_shared<Quorum>()) {}

void Probes::start() {
    // A node that decides on no split loses none.
    if (ready_needs_quorum_) static_cast<void>(daemon_.add_quorum_observer(quorum_));
    if (drain_.count() == 0) return;
    daemon_.add_shutdown_task(ShutdownPhase::BeforeServiceUnbind, "management-drain",
                              [&runtime = runtime_, drain = drain_](UniqueFunction<void()> done) {
                                  runtime.schedule(runtime.monotonic_now() + drain, std::move(done));
                              });
}

std::vector<std::string> Probes::not_alive() const {
    std::vector<std::string> failing;
    if (daemon_.snapshot().stopped) {
        if (!alive_when_stopped_) failing.emplace_back("the node has stopped");
        return failing;
    }
    const std::vector<WorkerStatus> workers = daemon_.worker_statuses();
    for (std::size_t index = 0; index < workers.size(); ++index)
        if (workers[index].has_failed) failing.push_back("worker " + std::to_string(index) + " is stuck");
    for (const auto& loop : daemon_.loop_statuses())
        if (loop.has_failed) failing.push_back(stall_text(loop));
    return failing;
}

std::vector<std::string> Probes::not_ready() const {
    std::vector<std::string> failing;
    const auto snapshot = daemon_.snapshot();
    const MemberStatus status = snapshot.self_status();
    if (snapshot.shutdown_reason) failing.emplace_back("the node is shutting down");
    if (status != MemberStatus::Up && status != MemberStatus::WeaklyUp)
        failing.push_back(snapshot.joined || snapshot.stopped
                              ? "the node's own status is " + std::string{to_string(status)}
                              : "the node has not joined a cluster yet");
    if (const auto outage = outage_of_joiner(*snapshot.state))
        failing.push_back(outage->advice());
    else if (ready_needs_quorum_ && quorum_->lost)
        failing.emplace_back("the node is on the losing side of a partition");
    // The node's protocol pauses meanwhile, so it would not notice a partition or its own removal.
    for (const auto& loop : daemon_.loop_statuses())
        if (loop.stalled_for.count() != 0) failing.push_back(stall_text(loop));
    if (const auto groups = sharding::GroupReporter::find(NodeInternals{daemon_}))
        for (const Error& why : groups->obstacles()) failing.push_back(why.message());
    return failing;
}

std::vector<std::string> Probes::not_started() {
    has_started_ = has_started_ || daemon_.snapshot().joined;
    if (has_started_) return {};
    return {"the node has not joined a cluster yet"};
}

void Probes::decide(std::vector<std::string> failing, const std::vector<HealthCheck>& checks, bool shows,
                    Responder answer) {
    const auto verdict = std::make_shared<Verdict>(std::move(answer), shows);
    verdict->failing = std::move(failing);
    for (const HealthCheck& check : checks) verdict->waiting.push_back(check.name);
    if (checks.empty()) return verdict->decide();
    runtime_.schedule(runtime_.monotonic_now() + check_timeout, [verdict] { verdict->decide(); });
    for (const HealthCheck& check : checks) {
        try {
            check.run([&runtime = runtime_, verdict, name = check.name](bool healthy) {
                runtime.post([verdict, name, healthy] { verdict->check_answered(name, healthy); });
            });
        } catch (...) {
            callback_threw(runtime_, "health check " + check.name);
            verdict->check_answered(check.name, false);
        }
    }
}

void Probes::check_alive(Responder answer) { decide(not_alive(), alive_checks_, true, std::move(answer)); }

void Probes::add_to(Router& router, Shows shows_names) {
    const auto shows = std::make_shared<Shows>(std::move(shows_names));
    const auto probe = [&](std::string_view path, std::string_view about, auto judge,
                           std::vector<HealthCheck> Probes::*checks) {
        Route route;
        route.path = path;
        route.permission = Permission::Open;
        route.about = about;
        route.answer = "text/plain";
        route.handler = [self = shared_from_this(), shows, judge,
                         checks](const Request& request, const std::string&, Responder answer) {
            static const std::vector<HealthCheck> none;
            self->decide(judge(*self), checks ? (*self).*checks : none, (*shows)(request), std::move(answer));
        };
        router.add(std::move(route));
    };
    probe(
        "/alive", "500 when this process should be restarted", [](Probes& p) { return p.not_alive(); },
        &Probes::alive_checks_);
    probe(
        "/ready", "500 when this node should not receive requests", [](Probes& p) { return p.not_ready(); },
        &Probes::ready_checks_);
    probe(
        "/startup", "500 until this node has joined a cluster", [](Probes& p) { return p.not_started(); },
        nullptr);
}

} // namespace muster::management

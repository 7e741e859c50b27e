// SPDX-License-Identifier: Apache-2.0
/// GET /cluster/why: what the cluster waits for, which members were downed recently, and whether this host
/// has withdrawn because of a broken link, or cannot take the shards of a type.
///
/// A process that was restarted after a crash has not seen its own downing. So the first request in a
/// converged cluster also asks the oldest other member for its list of downings.
#include "base/utf8.hpp"
#include "cluster_json.hpp"
#include "node/group_reporter.hpp"
#include "routes.hpp"
#include "wire/service_path.hpp"
#include <algorithm>
#include <chrono>
#include <memory>

namespace muster::management {
namespace {

/// The oldest other Up voter of this data center, or null.
const Member* oldest_other_member(const MembershipState& state) {
    const Member* oldest = nullptr;
    for (const Member& member : state.members()) {
        if (member.status() != MemberStatus::Up || !member.is_voting() || !state.is_own_dc(member) ||
            member.unique_address() == state.self)
            continue;
        if (oldest == nullptr || member.up_number() < oldest->up_number()) oldest = &member;
    }
    return oldest;
}

bool has_command(std::string_view advice) { return advice.find("`muster ") != std::string_view::npos; }

/// Follows the last command of some advice. Every such command changes the cluster.
constexpr std::string_view write_access_note(bool has_writes) {
    if (has_writes) return "; a command needs write access, so pass the write token with --token-file";
    return "; a command needs write access, which is off on this node, so use one that runs with "
           "--management-writes, and pass its write token with --token-file";
}

/// why_json() and the wait for a join, with the note on write access.
boost::json::object advice_json(ConvergenceReport report, const MembershipState& state,
                                std::optional<JoinWait> wait, bool has_writes) {
    const std::string_view note = write_access_note(has_writes);
    std::vector<std::string>& waits = report.leader_waits_for;
    if (const auto last = std::find_if(waits.rbegin(), waits.rend(), has_command); last != waits.rend())
        *last += note;
    if (wait && has_command(wait->advice)) wait->advice += note;

    boost::json::object why = why_json(report, state);
    if (wait) why["joinWait"] = join_wait_json(*wait);
    if (boost::json::value* const outages = why.if_contains("dataCenterOutages"))
        for (boost::json::value& outage : outages->as_array()) outage.at("advice").as_string().append(note);
    return why;
}

/// Serves /cluster/why, and remembers whether the oldest other member has been asked for its downings. Runs
/// on the Runtime's thread.
class WhyRoute : public std::enable_shared_from_this<WhyRoute> {
public:
    WhyRoute(net::Runtime& runtime, ClusterDaemonHandle& daemon, bool has_writes) noexcept
        : runtime_(runtime), daemon_(daemon), has_writes_(has_writes) {}

    void answer(Responder responder) {
        const DaemonSnapshot cluster = daemon_.snapshot();
        const Member* const witness =
            has_asked_ || !cluster.converged ? nullptr : oldest_other_member(*cluster.state);
        if (witness == nullptr) return report(std::move(responder));

        has_asked_ = true;
        auto on_reply = [weak = weak_from_this(),
                         waiting = std::move(responder)](const result<Answer>& reply) mutable {
            const auto self = weak.lock();
            if (!self) return;
            if (reply) RecentDownings::of(self->daemon_).merge(reply->payload.text());
            self->has_asked_ = reply.has_value();
            self->report(std::move(waiting));
        };
        daemon_.async_ask(witness->address(), {.target_path = downings_path, .priority = true}, reply_timeout,
                          std::move(on_reply));
    }

private:
    static constexpr std::chrono::milliseconds reply_timeout{500};

    void report(Responder responder) {
        boost::json::array recent = downings_json(RecentDownings::of(daemon_).list(), runtime_.now().wall);
        const auto groups = sharding::GroupReporter::find(NodeInternals{daemon_});
        boost::json::array obstacles;
        for (const Error& obstacle : groups ? groups->obstacles() : std::vector<Error>{})
            obstacles.emplace_back(to_utf8(obstacle.message()));
        daemon_.not_converged_report(
            [waiting = std::move(responder), state = daemon_.snapshot().state, wait = daemon_.join_wait(),
             withdrawal = groups ? groups->withdrawal() : sharding::WithdrawalReport{},
             refusals = std::move(obstacles), has_writes = has_writes_,
             downings = std::move(recent)](const ConvergenceReport& convergence) mutable {
                boost::json::object why = advice_json(convergence, *state, wait, has_writes);
                if (!downings.empty()) why["recentDownings"] = std::move(downings);
                if (!withdrawal.types.empty())
                    why["withdrawn"] = withdrawn_json(state->self, withdrawal.types, withdrawal.peers);
                if (!refusals.empty()) why["hostObstacles"] = std::move(refusals);
                waiting(json_response(why));
            });
    }

    net::Runtime& runtime_;
    ClusterDaemonHandle& daemon_;
    const bool has_writes_;
    bool has_asked_ = false;
};

} // namespace

Route::Handler why_handler(net::Runtime& runtime, ClusterDaemonHandle& daemon, bool has_writes) {
    return [route = std::make_shared<WhyRoute>(runtime, daemon, has_writes)](
               const Request&, const std::string&, Responder answer) { route->answer(std::move(answer)); };
}

} // namespace muster::management

// SPDX-License-Identifier: Apache-2.0
#include "problems.hpp"

#include "reply_fields.hpp"
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <string>
#include <string_view>
#include <vector>

namespace muster::replies {
namespace {

double figure_at(const boost::json::value& object, std::string_view name) {
    return at(object, name).is_number() ? at(object, name).to_number<double>() : 0;
}

void add_problem(boost::json::array& problems, std::string_view cause, std::string_view name,
                 std::string_view text) {
    problems.emplace_back(boost::json::object{{"cause", cause}, {"name", name}, {"text", text}});
}

void add_missing_cluster(boost::json::array& problems, const StatusReplies& status) {
    if (status.members.is_null() || !list_at(status.members, "members").empty()) return;
    const std::string reason = text_at(at(status.why, "joinWait"), "reason");
    add_problem(problems, "No cluster", short_address(text_at(status.members, "selfNode")),
                reason.empty() ? "this node has not joined" : reason);
}

/// Joiners that a setting, a shutdown or missing voters keep from being Up, by the words of
/// ConvergenceReport::leader_waits_for. Those that only wait for convergence are no problem.
void add_held_joiners(boost::json::array& problems, const StatusReplies& status) {
    for (const boost::json::value& wait : list_at(status.why, "leaderWaitsFor"))
        if (const std::string sentence = text_of(wait);
            sentence.find("waiting for min-members") != std::string::npos ||
            sentence.find("`muster bootstrap`") != std::string::npos ||
            sentence.find("cannot be admitted") != std::string::npos)
            add_problem(problems, "Members not Up", "leader", sentence);
}

void add_withdrawal(boost::json::array& problems, const boost::json::value& withdrawn) {
    if (!withdrawn.is_object()) return;
    std::vector<std::string> peers;
    for (const boost::json::value& peer : list_at(withdrawn, "brokenLinksTo"))
        peers.emplace_back(short_address(text_of(peer)));
    add_problem(problems, "Withdrawn host", short_address(text_at(withdrawn, "node")),
                fmt::format("it hosts no shards, because its link to {} broke", fmt::join(peers, ", ")));
}

void add_stalled_loops(boost::json::array& problems, const boost::json::value& threads) {
    for (const boost::json::value& loop : list_at(threads, "loops"))
        if (const double ms = figure_at(loop, "stalledForMs"); ms > 0)
            add_problem(problems, "Stalled I/O loop", text_at(loop, "name"),
                        fmt::format("for {:.0f} s", ms / 1000));
}

void add_busy_threads(boost::json::array& problems, const boost::json::value& threads) {
    for (std::size_t index = 0; const boost::json::value& worker : list_at(threads, "workers")) {
        const std::string in = text_at(worker, "stuckIn");
        if (const double ms = figure_at(worker, "stuckForMs"); ms > 0)
            add_problem(
                problems, "Stuck worker", fmt::to_string(index),
                fmt::format("for {:.0f} s in {}", ms / 1000, in.empty() ? "a timer or a coroutine" : in));
        ++index;
    }
    for (const boost::json::value& loop : list_at(threads, "loops"))
        if (flag_at(loop, "full") && figure_at(loop, "stalledForMs") <= 0)
            add_problem(problems, "Full loop", text_at(loop, "name"),
                        fmt::format("{:.0f} % load; the log names the setting that helps",
                                    100 * figure_at(loop, "load")));
}

} // namespace

boost::json::array problems_in(const StatusReplies& status) {
    boost::json::array problems;
    // The node's view of the cluster does not change during a stall, so all else may be out of date.
    add_stalled_loops(problems, status.workers);
    add_missing_cluster(problems, status);
    for (const boost::json::value& outage : list_at(status.why, "dataCenterOutages"))
        add_problem(problems, "Outage", text_at(outage, "dataCenter"), text_at(outage, "advice"));
    add_held_joiners(problems, status);
    add_withdrawal(problems, at(status.why, "withdrawn"));

    const boost::json::array& reported = list_at(status.activity, "problems");
    problems.insert(problems.end(), reported.begin(), reported.end());
    for (const boost::json::value& type : list_at(status.shards, "types"))
        if (figure_at(type, "running") < figure_at(type, "count"))
            add_problem(problems, "Shards not running", text_at(type, "name"),
                        fmt::format("{} of {} run", text_at(type, "running"), text_at(type, "count")));
    add_busy_threads(problems, status.workers);
    for (const boost::json::value& node : list_at(status.activity, "unanswered"))
        add_problem(problems, "No reply", short_address(text_of(node)), "its problems are unknown");
    return problems;
}

} // namespace muster::replies

// SPDX-License-Identifier: Apache-2.0
#include "status_problems.hpp"

#include "answers.hpp"
#include "table.hpp"
#include "views.hpp"
#include <fmt/format.h>

namespace muster::tools {
namespace {

double figure_at(const boost::json::value& object, std::string_view name) {
    return at(object, name).is_number() ? at(object, name).to_number<double>() : 0;
}

} // namespace

boost::json::array status_problems(const boost::json::value& activity, const boost::json::value& shards,
                                   const boost::json::value& workers) {
    boost::json::array problems = list_at(activity, "problems");
    const auto add = [&problems](std::string_view cause, std::string_view name, std::string_view text) {
        problems.push_back({{"cause", cause}, {"name", name}, {"text", text}});
    };
    for (const boost::json::value& type : list_at(shards, "types"))
        if (figure_at(type, "running") < figure_at(type, "count"))
            add("Shards not running", text_at(type, "name"),
                fmt::format("{} of {} run", text_at(type, "running"), text_at(type, "count")));
    for (std::size_t index = 0; const boost::json::value& worker : list_at(workers, "workers")) {
        const std::string in = text_at(worker, "stuckIn");
        if (const double ms = figure_at(worker, "stuckForMs"); ms > 0)
            add("Stuck worker", fmt::to_string(index),
                fmt::format("for {:.0f} s in {}", ms / 1000, in.empty() ? "a timer or a coroutine" : in));
        ++index;
    }
    for (const boost::json::value& loop : list_at(workers, "loops")) {
        if (const double ms = figure_at(loop, "stalledForMs"); ms > 0)
            add("Stalled I/O loop", text_at(loop, "name"), fmt::format("for {:.0f} s", ms / 1000));
        else if (flag_at(loop, "full"))
            add("Full loop", text_at(loop, "name"),
                fmt::format("{:.0f} % load; the log names the setting that helps",
                            100 * figure_at(loop, "load")));
    }
    for (const boost::json::value& node : list_at(activity, "unanswered"))
        add("No reply", short_address(text_of(node)), "its problems are unknown");
    return problems;
}

void add_outages(boost::json::array& problems, const boost::json::value& why) {
    for (const boost::json::value& outage : list_at(why, "dataCenterOutages"))
        problems.insert(problems.begin(), boost::json::object{{"cause", "Outage"},
                                                              {"name", text_at(outage, "dataCenter")},
                                                              {"text", text_at(outage, "advice")}});
}

void add_missing_cluster(boost::json::array& problems, const boost::json::value& members,
                         const boost::json::value& why) {
    if (!list_at(members, "members").empty()) return;
    const std::string reason = text_at(at(why, "joinWait"), "reason");
    problems.insert(problems.begin(),
                    boost::json::object{{"cause", "No cluster"},
                                        {"name", short_address(text_at(members, "selfNode"))},
                                        {"text", reason.empty() ? "this node has not joined" : reason}});
}

std::string status_problems_view(const boost::json::array& problems, bool coloured) {
    std::string text;
    for (const boost::json::value& problem : problems) {
        const std::string title = text_at(problem, "cause") + ": " + text_at(problem, "name");
        text +=
            fmt::format("{:<12} {}  {}\n", "problem", in_colour(for_terminal(title), Colour::Red, coloured),
                        for_terminal(text_at(problem, "text")));
    }
    return text.empty() ? fmt::format("{:<12} {}\n", "problems", in_colour("none", Colour::Green, coloured))
                        : text;
}

} // namespace muster::tools

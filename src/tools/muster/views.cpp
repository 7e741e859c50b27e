// SPDX-License-Identifier: Apache-2.0
#include "views.hpp"

#include "answers.hpp"
#include "table.hpp"
#include <algorithm>
#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <map>
#include <muster/time.hpp>
#include <vector>

namespace muster::tools {
namespace json = boost::json;
namespace {

std::string addresses(const json::array& list) {
    std::string text;
    for (const json::value& one : list)
        text += (text.empty() ? "" : " ") + std::string{short_address(text_of(one))};
    return text;
}

std::string joined(const json::array& list) {
    std::string text;
    for (const json::value& one : list) text += (text.empty() ? "" : ",") + text_of(one);
    return text;
}

std::string milliseconds_of(const json::value& seconds) {
    const double* const value = seconds.if_double();
    if (value) return fmt::format("{:.1f} ms", *value * 1000);
    return seconds.is_int64() ? fmt::format("{} ms", seconds.get_int64() * 1000) : "-";
}

std::string bytes_of(const json::value& number) {
    if (!number.is_number()) return "-";
    constexpr std::string_view units[] = {"B", "KiB", "MiB", "GiB", "TiB"};
    double value = number.to_number<double>();
    std::size_t unit = 0;
    for (; value >= 1024 && unit + 1 < std::size(units); ++unit) value /= 1024;
    return fmt::format("{:.{}f} {}", value, unit == 0 ? 0 : 1, units[unit]);
}

/// What is queued for a peer.
Cell waiting_for(const json::value& peer) {
    const std::string messages = text_at(peer, "waitingMessages");
    const std::string bytes = bytes_of(at(peer, "waitingBytes"));
    if (messages == "0" && bytes == "0 B") return "nothing";
    return {messages == "0" ? bytes : fmt::format("{} and {} messages", bytes, messages), Colour::Yellow};
}

std::string fixed(const json::value& number) {
    const double* const value = number.if_double();
    return value ? fmt::format("{:.2f}", *value) : (number.is_null() ? "-" : text_of(number));
}

/// A member's list contains at least the member itself.
bool has_joined(const json::value& members) { return !list_at(members, "members").empty(); }

std::string not_joined(bool coloured) {
    return in_colour("none: this node has not joined yet", Colour::Yellow, coloured);
}

/// Pairs of a label and its text: whom a node in no cluster waits for, and what helps.
std::vector<std::pair<std::string_view, std::string>> join_wait_lines(const json::value& wait) {
    constexpr std::size_t awaited_nodes_max = 10;
    const std::string advice = text_at(wait, "advice");
    const json::array& nodes = list_at(wait, "nodes");
    std::vector<std::pair<std::string_view, std::string>> lines;
    for (std::size_t i = 0; i < std::min(nodes.size(), awaited_nodes_max); ++i) {
        // The advice for any other node repeats the general one.
        const std::string own = flag_at(nodes[i], "terminating") ? text_at(nodes[i], "advice") : "";
        lines.emplace_back("waits for",
                           fmt::format("{}: {}{}", short_address(text_at(nodes[i], "node")),
                                       text_at(nodes[i], "reason"), own.empty() ? "" : "; " + own));
    }
    if (nodes.size() > awaited_nodes_max)
        lines.emplace_back("waits for",
                           fmt::format("{} more, which --json lists", nodes.size() - awaited_nodes_max));
    if (!advice.empty()) lines.emplace_back("advice", advice);
    return lines;
}

std::string join_wait_view(const json::value& wait, bool coloured) {
    std::string text = fmt::format("{}: {}\n", in_colour("in no cluster", Colour::Red, coloured),
                                   for_terminal(text_at(wait, "reason")));
    for (const auto& [name, value] : join_wait_lines(wait))
        text += fmt::format("  {}{} {}\n", name, name == "advice" ? ":" : "", for_terminal(value));
    return text;
}

std::vector<std::string> downing_lines(const json::array& downings) {
    constexpr std::size_t lines_max = 5;
    std::vector<std::string> lines;
    for (std::size_t i = 0; i < std::min(downings.size(), lines_max); ++i) {
        const std::string back = text_at(downings[i], "backAt");
        lines.push_back(fmt::format("{} at {}, {}", short_address(text_at(downings[i], "node")),
                                    text_at(downings[i], "downedAt"),
                                    back.empty() ? "not back" : "back at " + back));
    }
    if (downings.size() > lines_max)
        lines.push_back(fmt::format("{} more, which --json lists", downings.size() - lines_max));
    return lines;
}

/// Quotes a text that could otherwise be read as several items of a list.
std::string list_item(std::string_view text) {
    const bool is_plain = text.find_first_of(" ,\"") == std::string_view::npos;
    return is_plain ? std::string{text} : json::serialize(json::string{text});
}

bool has_role(const json::value& member, std::string_view role) {
    return std::ranges::any_of(list_at(member, "roles"),
                               [role](const json::value& one) { return text_of(one) == role; });
}

/// Without the roles by which muster tells other members its settings.
std::string roles_text(const json::value& member) {
    std::string text;
    for (const json::value& one : list_at(member, "roles"))
        if (const std::string role = text_of(one); !role.starts_with("muster:"))
            text += (text.empty() ? "" : ",") + list_item(role);
    return text;
}

std::string metadata_text(const json::value& member) {
    std::string text;
    if (const json::object* const pairs = at(member, "metadata").if_object())
        for (const auto& pair : *pairs)
            text +=
                (text.empty() ? "" : " ") + list_item(pair.key()) + '=' + list_item(text_of(pair.value()));
    return text;
}

/// Who cannot reach each node.
std::map<std::string, std::string> observers_of(const json::value& members) {
    std::map<std::string, std::string> observers;
    for (const json::value& one : list_at(members, "unreachable")) {
        const json::array& nodes = list_at(one, "observedBy");
        observers[text_at(one, "node")] = nodes.empty() ? "(its data center is out)" : addresses(nodes);
    }
    return observers;
}

} // namespace

std::string members_view(const json::value& members, bool coloured) {
    if (!has_joined(members)) return not_joined(coloured) + '\n';
    // They are missing if the request for /cluster/versions has failed.
    const bool has_versions = !at(list_at(members, "members").front(), "appVersion").is_null();
    std::vector<std::string> heads{"NODE", "STATUS", "ROLES", "", "UNREACHABLE FOR"};
    if (has_versions) heads.insert(heads.begin() + 3, {"MUSTER", "APP"});
    const bool has_metadata = std::ranges::any_of(list_at(members, "members"), [](const json::value& member) {
        return !metadata_text(member).empty();
    });
    if (has_metadata) heads.emplace_back("METADATA");
    Table table(std::move(heads));
    const auto observers = observers_of(members);
    const std::string self = text_at(members, "selfNode");
    const std::string leader = text_at(members, "leader");
    for (const json::value& member : list_at(members, "members")) {
        const std::string node = text_at(member, "node");
        const std::string status = text_at(member, "status");
        const auto cut_off = observers.find(node);
        std::string marks = node == self ? "answers" : "";
        if (node == leader) marks += marks.empty() ? "leader" : ", leader";
        if (has_role(member, "muster:non-voting")) marks += marks.empty() ? "non-voting" : ", non-voting";
        std::vector<Cell> row{std::string{short_address(node)},
                              {status, colour_of_status(status)},
                              roles_text(member),
                              marks,
                              {cut_off == observers.end() ? "" : cut_off->second, Colour::Red}};
        const std::string own = text_at(member, "musterVersion");
        const std::string app = text_at(member, "appVersion");
        if (has_versions) row.insert(row.begin() + 3, {own.empty() ? "?" : own, app == "0.0.0" ? "-" : app});
        if (has_metadata) row.emplace_back(metadata_text(member));
        table.add(std::move(row));
    }
    return table.text(coloured);
}

std::string status_view(const json::value& members, const json::value& why, bool coloured) {
    std::map<std::string, std::size_t> counts;
    for (const json::value& member : list_at(members, "members")) ++counts[text_at(member, "status")];
    std::string by_status = has_joined(members) ? "" : not_joined(coloured);
    for (const auto& [status, count] : counts)
        by_status += (by_status.empty() ? "" : ", ") + fmt::format("{} {}", count, for_terminal(status));
    const std::size_t unreachable = list_at(members, "unreachable").size();
    const bool converged = has_joined(members) && flag_at(why, "converged");
    const auto line = [](std::string_view name, const std::string& value) {
        return fmt::format("{:<12} {}\n", name, value);
    };
    std::string text =
        line("node", for_terminal(short_address(text_at(members, "selfNode")))) +
        line("leader", for_terminal(short_address(text_at(members, "leader")))) +
        line("oldest", for_terminal(short_address(text_at(members, "oldest")))) + line("members", by_status) +
        line("unreachable",
             in_colour(fmt::to_string(unreachable), unreachable ? Colour::Red : Colour::Green, coloured)) +
        line("converged",
             in_colour(converged ? "yes" : "no", converged ? Colour::Green : Colour::Yellow, coloured));
    if (const std::string failover = text_at(why, "failoverAfter"); !failover.empty())
        text += line("failover", for_terminal(failover));
    if (const json::value& wait = at(why, "joinWait"); wait.is_object()) {
        text += line("why", for_terminal(text_at(wait, "reason")));
        for (const auto& [name, value] : join_wait_lines(wait)) text += line(name, for_terminal(value));
    } else if (!flag_at(why, "converged")) {
        text += line("why", for_terminal(text_at(why, "report")));
    }
    for (const std::string& downing : downing_lines(list_at(why, "recentDownings")))
        text += line("downed", in_colour(for_terminal(downing), Colour::Yellow, coloured));
    return text;
}

std::string why_view(const json::value& why, bool coloured) {
    if (const json::value& wait = at(why, "joinWait"); wait.is_object())
        return join_wait_view(wait, coloured);
    const bool converged = flag_at(why, "converged");
    std::string text = in_colour(converged ? "converged" : "not converged",
                                 converged ? Colour::Green : Colour::Yellow, coloured) +
                       '\n';
    const auto add = [&text](std::string_view what, const std::string& value) {
        if (!value.empty()) text += fmt::format("  {}: {}\n", what, for_terminal(value));
    };
    add("leader", std::string{short_address(text_at(why, "leader"))});
    add("have not seen the latest state", addresses(list_at(why, "notSeen")));
    for (const json::value& one : list_at(why, "unreachable"))
        add(fmt::format("{} is {}, which {}", for_terminal(short_address(text_at(one, "node"))),
                        for_terminal(text_at(one, "reachability")),
                        flag_at(one, "blocks") ? "blocks" : "does not block"),
            fmt::format("reported by {}; reachable from: {}", addresses(list_at(one, "observedBy")),
                        list_at(one, "reachableFor").empty() ? "none"
                                                             : addresses(list_at(one, "reachableFor"))));
    if (const json::value& withdrawn = at(why, "withdrawn"); withdrawn.is_object())
        add(fmt::format("{} has withdrawn as a host",
                        for_terminal(short_address(text_at(withdrawn, "node")))),
            fmt::format("its link to {} broke; types: {}", addresses(list_at(withdrawn, "brokenLinksTo")),
                        joined(list_at(withdrawn, "types"))));
    for (const json::value& one : list_at(why, "hostObstacles"))
        add("this node takes no shards", text_of(one));
    for (const json::value& one : list_at(why, "leaderWaitsFor")) add("the leader waits", text_of(one));
    for (const json::value& one : list_at(why, "dataCenterOutages")) add("outage", text_at(one, "advice"));
    add("the resolver waits", text_at(why, "resolverWaitsFor"));
    add("the bootstrap waits", text_at(why, "bootstrapWaitsFor"));
    for (const json::value& hold : list_at(why, "bootstrapHolds")) {
        add(fmt::format("{} holds back the bootstrap", for_terminal(short_address(text_at(hold, "node")))),
            text_at(hold, "reason"));
        add("  advice", text_at(hold, "advice"));
    }
    return text;
}

std::string reachability_view(const json::value& rows, bool coloured) {
    if (list_at(rows, "rows").empty())
        return in_colour("all members are reachable", Colour::Green, coloured) + '\n';
    Table table({"OBSERVER", "SUBJECT", "STATUS"});
    for (const json::value& row : list_at(rows, "rows")) {
        const std::string status = text_at(row, "status");
        table.add({std::string{short_address(text_at(row, "observer"))},
                   std::string{short_address(text_at(row, "subject"))},
                   {status, status == "Reachable" ? Colour::Green : Colour::Red}});
    }
    return table.text(coloured);
}

std::string peers_view(const json::value& peers, bool coloured) {
    Table table(
        {"PEER", "AVAILABLE", "PHI", "LIMIT", "LAST RECEIVED", "ROUND TRIP", "SENT", "RECEIVED", "WAITING"});
    for (const json::value& peer : list_at(peers, "peers")) {
        const bool available = flag_at(peer, "available");
        table.add({std::string{short_address(text_at(peer, "node"))},
                   {available ? "yes" : "no", available ? Colour::Green : Colour::Red},
                   fixed(at(peer, "phi")),
                   fixed(at(peer, "threshold")),
                   milliseconds_of(at(peer, "lastSignOfLifeSeconds")),
                   milliseconds_of(at(peer, "roundTripSeconds")),
                   bytes_of(at(peer, "sentBytes")),
                   bytes_of(at(peer, "receivedBytes")),
                   waiting_for(peer)});
    }
    return table.text(coloured);
}

std::string decisions_view(const json::value& decisions, bool coloured) {
    if (list_at(decisions, "decisions").empty())
        return "the resolver has made no decisions yet on this node\n";
    Table table({"ID", "WHEN", "DECISION", "TRIGGER", "DOWN", "RULE"});
    for (const json::value& one : list_at(decisions, "decisions")) {
        const std::int64_t* const when = at(one, "when_ms").if_int64();
        const std::string held_back = text_at(one, "held_back");
        table.add(
            {text_at(one, "number"),
             when ? to_utc(WallTime{*when}) : "",
             {text_at(one, "decision") + (flag_at(one, "dry_run") ? " (dry run)" : ""), Colour::Bold},
             text_at(one, "trigger"),
             addresses(list_at(one, "down")),
             text_at(one, "rule") + (held_back.empty() ? "" : " (no early verdict: " + held_back + ')')});
    }
    return table.text(coloured);
}

std::string config_view(const json::value& config, bool coloured) {
    Table table({"SETTING", "VALUE", "FROM"});
    for (const json::value& one : list_at(config, "settings")) {
        const std::string from = text_at(one, "from");
        table.add({text_at(one, "name"),
                   {text_at(one, "value"), from == "default" ? Colour::None : Colour::Bold},
                   from});
    }
    return table.text(coloured);
}

std::string log_levels_view(const json::value& levels, bool coloured) {
    Table table({"CODES", "LEVEL"});
    table.add({"all", text_at(levels, "level")});
    if (const json::object* const prefixes = at(levels, "prefixes").if_object())
        for (const auto& [prefix, level] : *prefixes) table.add({std::string{prefix} + ".*", text_of(level)});
    return table.text(coloured);
}

std::string event_view(const json::value& event, bool coloured) {
    const json::value& member = at(event, "member");
    const std::string type = text_at(event, "type");
    const bool is_bad = type.starts_with("Unreachable") || type == "MemberDowned";
    std::string about{short_address(text_at(at(member, "uniqueAddress"), "address"))};
    for (const std::string_view name : {"role", "address", "dataCenter", "previousStatus", "converged"})
        if (const std::string value = text_at(event, name); !value.empty())
            about += fmt::format("{}{}", about.empty() ? "" : " ",
                                 name == "previousStatus" ? "was " + value
                                 : name == "address"      ? std::string{short_address(value)}
                                                          : value);
    const std::string name = fmt::format("{:<24}", for_terminal(type));
    return in_colour(name, is_bad ? Colour::Red : Colour::Bold, coloured) + ' ' + for_terminal(about) + '\n';
}

} // namespace muster::tools

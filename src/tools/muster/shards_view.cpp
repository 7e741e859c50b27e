// SPDX-License-Identifier: Apache-2.0
#include "shards_view.hpp"

#include "answers.hpp"
#include "table.hpp"
#include "views.hpp"
#include <fmt/format.h>

namespace muster::tools {
namespace {

Cell warning_unless_zero(const std::string& number) {
    return {number, number == "0" ? Colour::None : Colour::Yellow};
}

std::string shard_type_view(const boost::json::value& type, bool coloured) {
    const std::string count = text_at(type, "count");
    const std::string running = text_at(type, "running");
    const std::string data_center = text_at(type, "dataCenter");
    const std::string title =
        fmt::format("{}{}: {} of {} shards running", text_at(type, "name"),
                    data_center == "default" ? "" : " in " + data_center, running, count);
    Table table({"NODE", "SHARDS", "SUSPENDED", "ENTITIES", "BUFFERED BYTES", "KIND"});
    for (const boost::json::value& node : list_at(type, "nodes")) {
        Cell kind = flag_at(node, "host") ? "host" : "proxy";
        if (const std::string own = text_at(node, "count"); own != count)
            kind = {"started with " + own + " shards", Colour::Red};
        table.add({std::string{short_address(text_at(node, "node"))}, text_at(node, "shards"),
                   warning_unless_zero(text_at(node, "suspended")), text_at(node, "entities"),
                   warning_unless_zero(text_at(node, "bufferedBytes")), kind});
    }
    return in_colour(for_terminal(title), running == count ? Colour::Green : Colour::Red, coloured) + '\n' +
           table.text(coloured);
}

/// `columns` are pairs of a field and its heading.
std::string activity_table(const boost::json::array& rows, bool coloured,
                           std::initializer_list<std::pair<std::string_view, const char*>> columns) {
    std::vector<std::string> heads;
    for (const auto& [field, head] : columns) heads.emplace_back(head);
    Table table(std::move(heads));
    for (const boost::json::value& row : rows) {
        std::vector<Cell> cells;
        for (const auto& [field, head] : columns) {
            std::string text = text_at(row, field);
            if (const double* const number = at(row, field).if_double())
                text = *number < 10 ? fmt::format("{:.2g}", *number) : fmt::format("{:.0f}", *number);
            cells.emplace_back(field == "node" ? std::string{short_address(text)} : text);
        }
        table.add(std::move(cells));
    }
    return rows.empty() ? "" : table.text(coloured) + '\n';
}

std::string unanswered_view(const boost::json::value& survey, bool coloured) {
    std::string text;
    for (const boost::json::value& node : list_at(survey, "unanswered"))
        text += in_colour("no response from " + for_terminal(short_address(text_of(node))), Colour::Red,
                          coloured) +
                '\n';
    return text;
}

} // namespace

std::string shards_view(const boost::json::value& shards, bool coloured) {
    std::string text;
    for (const boost::json::value& type : list_at(shards, "types"))
        text += (text.empty() ? "" : "\n") + shard_type_view(type, coloured);
    if (text.empty()) text = "no member reports shards\n";
    return text + unanswered_view(shards, coloured);
}

std::string owner_view(const boost::json::value& owner, bool coloured) {
    const std::string shard =
        for_terminal(fmt::format("shard {} of {}", text_at(owner, "shard"), text_at(owner, "type")));
    const std::string node = for_terminal(short_address(text_at(owner, "owner")));
    if (node.empty()) return shard + ' ' + in_colour("has no owner", Colour::Red, coloured) + '\n';
    if (flag_at(owner, "reachable")) return shard + " runs on " + node + '\n';
    return shard + " belongs to " + node + ", " + in_colour("which is unreachable", Colour::Red, coloured) +
           '\n';
}

std::string activity_view(const boost::json::value& activity, bool coloured) {
    const auto keys = [&](std::string_view table, const char* head) {
        return activity_table(list_at(activity, table), coloured,
                              {{"key", head},
                               {"name", "TYPE"},
                               {"message", "MESSAGE"},
                               {"turnRate", "TURNS/S"},
                               {"turnMsMax", "MAX MS"},
                               {"waitMsMax", "WAIT MS"},
                               {"node", "HOST"}});
    };
    return activity_table(list_at(activity, "types"), coloured,
                          {{"name", "TYPE"},
                           {"entities", "ENTITIES"},
                           {"turnRate", "TURNS/S"},
                           {"turnMsMax", "MAX MS"},
                           {"waitingLetters", "WAITING"},
                           {"pendingSends", "SENDS"},
                           {"failureRate", "FAILED/S"},
                           {"refusalRate", "REFUSED/S"}}) +
           activity_table(list_at(activity, "stores"), coloured,
                          {{"hosts", "HOSTS"},
                           {"connected", "CONNECTED"},
                           {"commitRate", "COMMITS/S"},
                           {"commitMsMax", "MAX MS"},
                           {"batchMax", "BATCH"},
                           {"waitingCalls", "WAITING"},
                           {"name", "STORE"}}) +
           keys("slowest", "SLOWEST KEY") + keys("busiest", "BUSIEST KEY");
}

} // namespace muster::tools

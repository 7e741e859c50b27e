// SPDX-License-Identifier: Apache-2.0
/// GET /cluster/activity: the problems, types, keys and stores of all members.
#include "base/utf8.hpp"
#include "survey.hpp"
#include "wire/service_path.hpp"
#include "wire/shard_report.hpp"
#include <boost/json/parse.hpp>
#include <map>

namespace muster::management {
namespace {

using ActivityRows = std::vector<boost::json::object>;

/// In a member's report of a queue: 1 if its name has no users' data.
constexpr std::string_view public_name_field = "publicName";

double figure_of(const boost::json::value* value) {
    return value && value->is_number() ? value->to_number<double>() : 0;
}

/// One row for each name. Fields that end in Max take the maximum, and other numbers the sum.
boost::json::array summed(ActivityRows rows) {
    std::map<std::string, boost::json::object> sums;
    for (boost::json::object& row : rows) {
        boost::json::object& sum = sums[serialize(row["name"])];
        sum["name"] = row["name"];
        for (const auto& field : row) {
            if (!field.value().is_number()) continue;
            const double before = figure_of(sum.if_contains(field.key()));
            const double more = figure_of(&field.value());
            sum[field.key()] = field.key().ends_with("Max") ? std::max(before, more) : before + more;
        }
    }
    boost::json::array listed;
    for (auto& [name, sum] : sums) listed.push_back(std::move(sum));
    return listed;
}

/// The highest few by `field`, for each name and cause.
boost::json::array highest(ActivityRows rows, std::string_view field) {
    std::multimap<double, boost::json::object*> ranked;
    for (boost::json::object& row : rows) ranked.emplace(-figure_of(row.if_contains(field)), &row);
    std::map<std::string, std::size_t> counts;
    boost::json::array listed;
    for (const auto& [rank, row] : ranked) {
        const std::string cause = row->contains("cause") ? serialize(row->at("cause")) : "";
        if (++counts[serialize((*row)["name"]) + cause] <= sharding::keys_shown_max)
            listed.push_back(std::move(*row));
    }
    return listed;
}

boost::json::object merge_activity(const std::vector<MemberReport>& reports) {
    std::map<std::string, ActivityRows> tables;
    boost::json::array unanswered;
    for (const auto& [member, text] : reports) {
        if (text && text->empty()) continue;
        const std::string node = to_utf8(member.address().to_string());
        boost::system::error_code malformed;
        const boost::json::value report = boost::json::parse(text.value_or(""), malformed);
        if (!report.is_object()) {
            unanswered.emplace_back(node);
            continue;
        }
        for (const auto& table : report.get_object())
            if (const boost::json::array* const rows = table.value().if_array())
                for (const boost::json::value& row : *rows)
                    if (row.is_object()) tables[table.key()].emplace_back(row.get_object())["node"] = node;
    }
    return {{"problems", highest(std::move(tables["problems"]), "weight")},
            {"types", summed(std::move(tables["types"]))},
            {"busiest", highest(std::move(tables["busiest"]), "turnRate")},
            {"slowest", highest(std::move(tables["slowest"]), "totalMs")},
            {"stores", summed(std::move(tables["stores"]))},
            {"unanswered", std::move(unanswered)}};
}

boost::json::object merge_with_keys(const Address& /*self*/, const std::vector<MemberReport>& reports) {
    boost::json::object all = merge_activity(reports);
    for (boost::json::value& problem : all["problems"].as_array())
        problem.as_object().erase(public_name_field);
    return all;
}

/// Keys and the errors of turns are users' data. So is the name of a queue, unless its node says otherwise.
boost::json::object merge_without_keys(const Address& /*self*/, const std::vector<MemberReport>& reports) {
    boost::json::object all = merge_activity(reports);
    for (boost::json::value& problem : all["problems"].as_array()) {
        boost::json::object& row = problem.as_object();
        const bool is_public = figure_of(row.if_contains(public_name_field)) == 1;
        if (!is_public && !row.contains("waitingBytes"))
            row["text"] = "details need a token";
        else if (!is_public)
            row["name"] = "(its name needs a token)";
        row.erase(public_name_field);
    }
    all["busiest"].emplace_array();
    all["slowest"].emplace_array();
    all["needsToken"] = true;
    return all;
}

} // namespace

void add_activity_route(Router& router, net::Runtime& runtime, ClusterDaemonHandle& daemon, Access& access) {
    const auto handler = [&daemon, &access,
                          whole = std::make_shared<Survey>(runtime, activity_path, merge_with_keys),
                          keyless = std::make_shared<Survey>(runtime, activity_path, merge_without_keys)](
                             const Request& request, const std::string&, Responder answer) {
        const bool shows_keys = access.needs_no_token(request) || !request.authorization.empty();
        (shows_keys ? whole : keyless)->answer(daemon, std::move(answer));
    };
    router.add({Method::Get,
                "/cluster/activity",
                Permission::PartlyUserData,
                "Problems, turns, keys and stores of the last 5 to 10 seconds",
                "Activity",
                {},
                handler});
    router.add_schema("Activity", R"({"type": "object",
      "required": ["problems", "types", "busiest", "slowest", "stores", "unanswered"],
      "properties": {"needsToken": {"const": true},
        "unanswered": {"type": "array", "items": {"$ref": "#/components/schemas/Address"}}},
      "additionalProperties": {"type": "array", "items": {"type": "object", "required": ["name"],
        "patternProperties": {"^(name|node|key|message|cause|text)$": {"type": "string"}},
        "additionalProperties": {"type": "number"}}}})");
}

} // namespace muster::management

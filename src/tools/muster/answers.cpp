// SPDX-License-Identifier: Apache-2.0
#include "answers.hpp"

#include <boost/json/object.hpp>
#include <boost/json/parse.hpp>
#include <map>

namespace muster::tools {
namespace json = boost::json;

json::value parsed(std::string_view body) {
    boost::system::error_code failed;
    return json::parse(body, failed);
}

json::value look(Client& client, std::string_view path, std::string& trouble) {
    return look(client.get(path), trouble);
}

json::value look(const result<Answer>& answer, std::string& trouble) {
    if (!answer) {
        trouble = answer.error().message();
        return nullptr;
    }
    json::value value = parsed(answer->body);
    if (answer->status == 200) return value;
    trouble = text_at(value, "message");
    return nullptr;
}

namespace {

/// Copies these fields from the members that `route` lists.
void add_fields(Client& client, const std::string& route, std::initializer_list<std::string_view> names,
                json::value& members) {
    std::string trouble;
    const json::value reply = look(client, route, trouble);
    const auto incarnation = [](const json::value& one) {
        return text_at(one, "node") + '#' + text_at(one, "nodeUid");
    };
    std::map<std::string, const json::value*> known;
    for (const json::value& one : list_at(reply, "members")) known[incarnation(one)] = &one;
    for (json::value& member : members.at("members").as_array()) {
        const auto found = known.find(incarnation(member));
        if (found == known.end() || !member.is_object()) continue;
        for (const std::string_view name : names) member.as_object()[name] = at(*found->second, name);
    }
}

} // namespace

json::value with_details(Client& client, json::value members) {
    if (list_at(members, "members").empty()) return members;
    add_fields(client, "/cluster/versions", {"musterVersion", "appVersion"}, members);
    add_fields(client, "/cluster/metadata", {"metadata"}, members);
    return members;
}

std::string refusal_text(const Answer& answer) {
    const std::string why = text_at(parsed(answer.body), "message");
    return answer.url + " returned HTTP " + std::to_string(answer.status) + (why.empty() ? "" : ": ") + why;
}

} // namespace muster::tools

// SPDX-License-Identifier: Apache-2.0
#include "entity_command.hpp"

#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <map>

namespace muster::tools {
namespace {

/// Leaves the percent signs as they are.
std::string fully_encoded(std::string_view text) {
    std::string all;
    for (const char byte : text) all += byte == '%' ? "%" : percent_encoded({&byte, 1});
    return all;
}

result<Answer> list_entity_keys(Client& client, const std::string& query, std::string from,
                                std::size_t limit) {
    for (boost::json::array keys;;) {
        auto answer =
            client.get(fmt::format("/cluster/entity-keys?{}&keyFrom={}&limit={}", query, fully_encoded(from),
                                   std::min<std::size_t>(limit - keys.size(), 1000)));
        if (!answer || answer->status != 200) return answer;
        const boost::json::value page = parsed(answer->body);
        for (const auto& key : list_at(page, "keys")) keys.push_back(key);
        const std::string before = std::exchange(from, text_at(page, "next"));
        if (!from.empty() && from != before && keys.size() < limit) continue;
        boost::json::object all{{"keys", std::move(keys)}};
        if (!from.empty()) all["next"] = from;
        answer->body = boost::json::serialize(all);
        return answer;
    }
}

} // namespace

result<Answer> join_failing_pages(const std::function<result<Answer>(const std::string& from)>& get_page,
                                  std::size_t limit) {
    constexpr std::size_t pages_max = 10'000; // each covers up to 1000 rows
    boost::json::array rows;
    std::map<std::pair<std::string, std::string>, std::size_t> places;
    std::string from;
    for (std::size_t pages = 1;; ++pages) {
        auto answer = get_page(from);
        if (!answer || answer->status != 200) return answer;
        const boost::json::value page = parsed(answer->body);
        for (const auto& row : list_at(page, "failing")) {
            // A row that fails again meanwhile moves to a later page.
            const auto [place, is_new] =
                places.try_emplace({text_at(row, "encodedKey"), text_at(row, "id")}, rows.size());
            (is_new ? rows.emplace_back(nullptr) : rows[place->second]) = row;
        }
        const std::string before = std::exchange(from, text_at(page, "next"));
        if (!from.empty() && from != before && rows.size() < limit && pages < pages_max) continue;
        const bool has_more = !from.empty() || rows.size() > limit;
        rows.resize(std::min(rows.size(), limit));
        boost::json::object all{{"failing", std::move(rows)}};
        if (has_more) all["more"] = true;
        answer->body = boost::json::serialize(all);
        return answer;
    }
}

result<Answer> ask_about_entity(Client& client, const MusterOptions& options) {
    const auto& [action, from, limit, is_encoded, id] = options.entity;
    const std::string type = "type=" + percent_encoded(options.argument);
    const auto get_failing = [&client, &type](const std::string& next) {
        return client.get(fmt::format("/cluster/entity-failures?{}&from={}", type, percent_encoded(next)));
    };
    if (action == "failing") return join_failing_pages(get_failing, limit);
    const std::string query = type + (action == "list" ? "&keyPrefix=" : "&key=") +
                              (is_encoded ? fully_encoded(options.key) : percent_encoded(options.key));
    if (action == "list") return list_entity_keys(client, query, from, limit);
    if (action == "show") return client.get("/cluster/entity?" + query);
    return client.put("/cluster/entity", query + "&operation=" + action + (id.empty() ? "" : "&id=" + id));
}

} // namespace muster::tools

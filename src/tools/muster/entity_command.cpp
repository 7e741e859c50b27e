// SPDX-License-Identifier: Apache-2.0
#include "entity_command.hpp"

#include "base/byte_encoding.hpp"
#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <map>
#include <set>

namespace muster::tools {
namespace {

/// Each covers up to 1000 rows.
constexpr std::size_t failing_pages_max = 10'000;
// Of one request. Percent-encoding at most triples the bytes, and a node accepts 64 KiB by default.
constexpr std::size_t retried_together_max = 256;
constexpr std::size_t retried_bytes_max = 16'000;

/// Leaves the percent signs as they are.
std::string fully_encoded(std::string_view text) { return percent_encoded(text, "-._~%"); }

std::int64_t count_at(const boost::json::value& object, std::string_view name) {
    const boost::json::value& count = at(object, name);
    return count.is_int64() ? std::clamp<std::int64_t>(count.get_int64(), 0, retried_together_max) : 0;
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
        if (!from.empty() && from != before && rows.size() < limit && pages < failing_pages_max) continue;
        const bool has_more = !from.empty() || rows.size() > limit;
        rows.resize(std::min(rows.size(), limit));
        boost::json::object all{{"failing", std::move(rows)}};
        if (has_more) all["more"] = true;
        answer->body = boost::json::serialize(all);
        return answer;
    }
}

result<Answer>
retry_all_failing(const std::function<result<Answer>(const std::string& from)>& get_page,
                  const std::function<result<Answer>(const std::string& messages)>& put_messages) {
    std::set<std::pair<std::string, std::string>> failing; // by key, so that a key's messages share a commit
    Answer last;
    std::string from;
    std::size_t pages = 0;
    do {
        auto answer = get_page(from);
        if (!answer || answer->status != 200) return answer;
        last = *std::move(answer);
        const boost::json::value page = parsed(last.body);
        for (const auto& row : list_at(page, "failing"))
            failing.emplace(fully_encoded(text_at(row, "encodedKey")), text_at(row, "id"));
        from = text_at(page, "next");
    } while (!from.empty() && ++pages < failing_pages_max);

    std::int64_t retried = 0;
    std::int64_t unreached = 0;
    std::string error;
    for (auto next = failing.begin(); next != failing.end();) {
        std::string messages;
        for (std::size_t count = 0;
             next != failing.end() && count < retried_together_max && messages.size() < retried_bytes_max;
             ++count, ++next)
            messages += fmt::format("{}{}:{}", count == 0 ? "" : ",", next->second, next->first);
        auto answer = put_messages(messages);
        if (!answer || answer->status != 200) return answer;
        const boost::json::value tally = parsed(answer->body);
        retried += count_at(tally, "retriedCount");
        unreached += count_at(tally, "unreachedCount");
        if (error.empty()) error = text_at(tally, "error");
    }

    boost::json::object outcome{{"retriedCount", retried}};
    if (unreached > 0)
        outcome["message"] =
            fmt::format("{} messages were retried, and {} were not reached: {}", retried, unreached, error);
    else if (!from.empty())
        outcome["message"] = fmt::format("{} messages were retried, but the list has no end after {} pages",
                                         retried, failing_pages_max);
    return Answer{outcome.contains("message") ? 503 : 200, boost::json::serialize(outcome), last.url};
}

result<Answer> ask_about_entity(Client& client, const MusterOptions& options) {
    const auto& [action, from, limit, is_encoded, id, is_forced, takes_all] = options.entity;
    const std::string type = "type=" + percent_encoded(options.argument);
    const auto get_failing = [&client, &type](const std::string& next) {
        return client.get(fmt::format("/cluster/entity-failures?{}&from={}", type, percent_encoded(next)));
    };
    if (action == "failing") return join_failing_pages(get_failing, limit);
    const auto put_failing = [&client, &type](const std::string& messages) {
        return client.put("/cluster/entity-failures", type + "&messages=" + percent_encoded(messages));
    };
    if (takes_all) return retry_all_failing(get_failing, put_failing);
    const std::string query = type + (action == "list" ? "&keyPrefix=" : "&key=") +
                              (is_encoded ? fully_encoded(options.key) : percent_encoded(options.key));
    if (action == "list") return list_entity_keys(client, query, from, limit);
    if (action == "show") return client.get("/cluster/entity?" + query);
    return client.put("/cluster/entity", query + "&operation=" + action + (id.empty() ? "" : "&id=" + id) +
                                             (is_forced ? "&force=true" : ""));
}

} // namespace muster::tools

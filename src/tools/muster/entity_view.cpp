// SPDX-License-Identifier: Apache-2.0
#include "entity_view.hpp"

#include "answers.hpp"
#include "base/json_text.hpp"
#include "table.hpp"
#include <fmt/chrono.h>

namespace muster::tools {
namespace {

/// A key that is not text appears as the arguments that name it.
std::string key_text(const boost::json::value& row, std::string_view text, std::string_view encoded) {
    const std::string key = text_at(row, text);
    const bool is_text =
        for_terminal(key) == key && key.find("\uFFFD") == std::string::npos && !key.starts_with('-');
    return is_text ? key : "--encoded " + text_at(row, encoded);
}

std::string key_list_view(const boost::json::value& page, bool coloured) {
    Table table{{"VERSION", "BYTES", "KEY"}};
    for (const auto& one : list_at(page, "keys"))
        table.add({text_at(one, "version"), text_at(one, "storedBytes"), key_text(one, "key", "encodedKey")});
    const std::string next = for_terminal(text_at(page, "next"));
    return table.text(coloured) + (next.empty() ? "" : "next page: --from " + next + '\n');
}

std::string due_text(const boost::json::value& ms) {
    if (!ms.is_int64()) return {};
    const std::time_t seconds = ms.get_int64() / 1000;
    return fmt::format("{:%F %T} UTC", fmt::gmtime(seconds));
}

/// In the largest unit of which it has two.
std::string age_text(const boost::json::value& ms) {
    if (!ms.is_int64()) return {};
    const std::int64_t seconds = std::max<std::int64_t>(ms.get_int64(), 0) / 1000;
    for (const auto& [unit, length] : {std::pair{"d", 86'400}, {"h", 3600}, {"min", 60}})
        if (seconds / length >= 2) return fmt::format("{} {}", seconds / length, unit);
    return fmt::format("{} s", seconds);
}

/// The type and the key, as `muster entity show` takes them.
std::string sender_text(const boost::json::value& row) {
    const std::string key = key_text(row, "senderKey", "encodedSenderKey");
    return text_at(row, "senderType") + (key.empty() ? "" : " ") + key;
}

std::string fact_line(std::string_view label, std::string_view value) {
    return value.empty() ? "" : fmt::format("{:18}{}\n", label, for_terminal(value));
}

/// An id and an error are too long to share a table's row.
std::string failure_view(const boost::json::value& row) {
    return fact_line("key", key_text(row, "key", "encodedKey")) +
           fact_line("reminder", text_at(row, "name")) + fact_line("sender", sender_text(row)) +
           fact_line("message", text_at(row, "message")) + fact_line("age", age_text(at(row, "ageMs"))) +
           fact_line("attempts", text_at(row, "attempts")) +
           fact_line("next attempt", due_text(at(row, "nextAttemptMs"))) +
           fact_line("last error", text_at(row, "lastError")) + fact_line("id", text_at(row, "id"));
}

std::string failing_list_view(const boost::json::value& list) {
    std::string text;
    for (const auto& row : list_at(list, "failing")) text += (text.empty() ? "" : "\n") + failure_view(row);
    if (flag_at(list, "more")) return text + "\nthere may be more; raise --limit\n";
    return text.empty() ? "no send or reminder is failing\n" : text;
}

std::string stored_messages_view(const boost::json::value& entity, bool coloured) {
    Table reminders{{"REMINDER", "MESSAGE", "ATTEMPTS", "DUE", "PERIOD", "ID"}};
    for (const auto& one : list_at(entity, "reminders"))
        reminders.add({text_at(one, "name"), text_at(one, "message"), text_at(one, "attempts"),
                       due_text(at(one, "dueMs")),
                       at(one, "periodMs") == 0 ? "-" : text_at(one, "periodMs") + " ms",
                       text_at(one, "id")});
    Table sends{{"SENDER", "MESSAGE", "ATTEMPTS", "AGE", "ID"}};
    for (const auto& one : list_at(entity, "sends"))
        sends.add({at(one, "senderType").is_null() ? "(unknown)" : sender_text(one), text_at(one, "message"),
                   text_at(one, "attempts"), age_text(at(one, "ageMs")), text_at(one, "id")});

    std::string text;
    if (!list_at(entity, "reminders").empty()) text += '\n' + reminders.text(coloured);
    if (!list_at(entity, "sends").empty()) text += '\n' + sends.text(coloured);
    for (const std::string_view list : {"reminders", "sends"})
        for (const auto& one : list_at(entity, list))
            if (!text_at(one, "lastError").empty()) text += '\n' + failure_view(one);
    return text;
}

} // namespace

std::string entity_view(std::string_view response, bool coloured) {
    const boost::json::value answer = parsed(response);
    if (at(answer, "keys").is_array()) return key_list_view(answer, coloured);
    if (at(answer, "failing").is_array()) return failing_list_view(answer);
    if (!at(answer, "retriedCount").is_null()) return fact_line("retried", text_at(answer, "retriedCount"));
    std::string text;
    for (const std::string_view name :
         {"key",         "owner",     "shard",       "status",        "turn",        "waitingMessages",
          "memoryBytes", "version",   "storedBytes", "stopped",       "erasedState", "erasedReminders",
          "message",     "retried",   "discarded",   "reminderCount", "sendCount",   "keptReplies",
          "storeError",  "stateError"}) {
        std::string label;
        for (const char letter : name)
            label += letter < 'a' ? std::string{' ', static_cast<char>(letter | 0x20)} : std::string{letter};
        text += fact_line(label, text_at(answer, name));
    }
    text += fact_line("state", json_text::member(json_text::compact(response), "state"));
    return text + stored_messages_view(answer, coloured);
}

} // namespace muster::tools

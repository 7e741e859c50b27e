// SPDX-License-Identifier: Apache-2.0
#include "row_json.hpp"

#include "base/byte_encoding.hpp"
#include "base/utf8.hpp"
#include "entities/store/row_names.hpp"
#include <boost/algorithm/hex.hpp>
#include <boost/json/parse.hpp>

namespace muster::sharding {
namespace {

const StoredMessage* message_in(const StoredRow& row) noexcept {
    if (const auto* const send = std::get_if<SentMessage>(&row)) return send;
    return std::get_if<ReminderMessage>(&row);
}

} // namespace

bool is_failing(const StoredRow& row) noexcept {
    const StoredMessage* const message = message_in(row);
    return message && has_failed(*message);
}

boost::json::object describe_row(const StoredRow& row, WallTime now) {
    const auto* const send = std::get_if<SentMessage>(&row);
    const StoredMessage& message =
        send ? static_cast<const StoredMessage&>(*send) : std::get<ReminderMessage>(row);
    boost::json::object facts{{"id", to_hex(message.name)},
                              {"kind", send ? "send" : "reminder"},
                              {"message", to_utf8(message.manifest)},
                              {"attempts", message.attempts + message.postponements}};
    WallTime since{};
    if (send) {
        since = send->sent_at;
        if (!send->sender_type.empty())
            facts.insert(
                {{"senderType", to_utf8(send->sender_type)}, {"senderKeyHex", to_hex(send->sender_key)}});
    } else {
        const auto& reminder = std::get<ReminderMessage>(row);
        since = reminder.scheduled_at;
        facts.insert({{"name", to_utf8(reminder.name)},
                      {"dueMs", reminder.next_attempt_at.ms},
                      {"periodMs", reminder.period.count()}});
    }
    if (since.ms > 0 && since <= now) facts["ageMs"] = now.ms - since.ms;
    if (!is_failing(row)) return facts;
    facts["nextAttemptMs"] = std::max(message.next_attempt_at, message.postponed_to).ms;
    if (message.unreadable)
        facts["lastError"] = "this release cannot decode its row";
    else if (!message.last_error.empty())
        facts["lastError"] = to_utf8(message.last_error);
    return facts;
}

result<std::string> parse_hex_member(std::string_view json, std::string_view member) try {
    const boost::json::value request = boost::json::parse(json);
    std::string bytes;
    if (const boost::json::value* const text = request.as_object().if_contains(member))
        boost::algorithm::unhex(std::string_view{text->as_string()}, std::back_inserter(bytes));
    return bytes;
} catch (const std::exception&) {
    return Error{Errc::malformed, {}, "the request needs a hexadecimal " + std::string{member}};
}

result<ResolutionRequest> parse_resolution(Resolution::Action action, std::string_view json) try {
    auto key = parse_hex_member(json, "keyHex");
    if (!key) return std::move(key).error();
    const boost::json::object request = boost::json::parse(json).as_object();
    const boost::json::value* const force = request.if_contains("force");
    Resolution resolution{.action = action, .is_forced = force && force->as_bool()};
    const boost::json::array ids = action == Resolution::Action::RetryFailing
                                       ? request.at("ids").as_array()
                                       : boost::json::array(1, request.at("id"));
    if (ids.size() > Resolution::names_max) return Error{Errc::too_large, {}, "give at most 1024 ids"};
    for (const boost::json::value& id : ids) {
        std::string& name = resolution.names.emplace_back();
        boost::algorithm::unhex(std::string_view{id.as_string()}, std::back_inserter(name));
        if (store::is_reply_name(name))
            return Error{
                Errc::invalid_argument, {}, "this is the id of a kept reply, not of a reminder or a send"};
    }
    return ResolutionRequest{*std::move(key), std::move(resolution)};
} catch (const std::exception&) {
    return Error{Errc::malformed, {}, "the request needs a hexadecimal id"};
}

} // namespace muster::sharding

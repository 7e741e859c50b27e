// SPDX-License-Identifier: Apache-2.0
/// The routes of `muster entity`. Each asks the key's owner past its queues, so they work under overload.
#include "base/ascii.hpp"
#include "base/byte_encoding.hpp"
#include "host_replies.hpp"
#include "retry_batch.hpp"
#include "wire/entity_commands.hpp"
#include "wire/service_path.hpp"
#include <charconv>
#include <fmt/format.h>
#include <muster/wire/payload_sink.hpp>
#include <muster/wire/serializer.hpp>

namespace muster::management {
namespace {

std::string encode_query(const sharding::KeyListQuery& query) {
    wire::PayloadSink sink;
    Serializer<sharding::KeyListQuery>::encode(query, sink).value();
    return std::string{sink.finish().text()};
}

std::string field_or(const std::vector<Field>& fields, std::string_view name, const char* otherwise = "") {
    const std::string* const value = find(fields, name);
    return value ? *value : otherwise;
}

/// Why the `id` of a retry or discard is refused. Empty if it is not.
std::string_view problem_of_id(std::string_view id) {
    if (!id.empty() && is_hex(id) && id.size() <= 2 * sharding::command_id_bytes_max) return {};
    return "id must be the hexadecimal id of a send or reminder, as `muster entity failing` and `show` list "
           "it";
}

struct KeyRoutes {
    using Fields = std::vector<Field>;
    /// Less than the timeout of `muster`.
    static constexpr std::chrono::seconds timeout{4};

    void operator()(const Request& request, const std::string& /*argument*/, Responder answer) const {
        (this->*serve)(request.method == Method::Put ? request.form : request.query, std::move(answer));
    }

    void show(const Fields& query, Responder answer) const {
        ask(query, sharding::show_manifest, field_or(query, "key"), std::move(answer));
    }

    void list_keys(const Fields& query, Responder answer) const {
        sharding::KeyListQuery wanted{field_or(query, "keyPrefix"), field_or(query, "keyFrom"), 0};
        const std::string limit = field_or(query, "limit", "100");
        const char* const end = limit.data() + limit.size();
        if (std::from_chars(limit.data(), end, wanted.count_max).ptr != end)
            return answer(message(400, "limit must be a number from 1 to 1000"));
        ask(query, sharding::key_list_manifest, encode_query(wanted), std::move(answer));
    }

    void list_failing(const Fields& query, Responder answer) const {
        const std::string from = field_or(query, "from");
        if (!is_hex(from)) return answer(message(400, "from must be the `next` of the previous page"));
        boost::json::object wanted;
        if (!from.empty()) wanted["from"] = ascii::lower(from);
        ask(query, sharding::failing_manifest, boost::json::serialize(wanted), std::move(answer));
    }

    void change(const Fields& form, Responder answer) const {
        const std::string operation = field_or(form, "operation");
        for (const std::string_view manifest : {sharding::stop_manifest, sharding::erase_manifest}) {
            if (operation != manifest) continue;
            // Somebody who means one message must not lose the state.
            if (find(form, "id")) return answer(message(400, "only retry and discard take an id"));
            if (find(form, "force")) return answer(message(400, "only retry and discard take force"));
            return ask(form, manifest, field_or(form, "key"), std::move(answer));
        }
        for (const std::string_view manifest : {sharding::retry_manifest, sharding::discard_manifest}) {
            if (operation != manifest) continue;
            const std::string id = ascii::lower(field_or(form, "id"));
            if (const auto problem = problem_of_id(id); !problem.empty())
                return answer(message(400, problem));
            const std::string force = field_or(form, "force", "false");
            if (force != "true" && force != "false")
                return answer(message(400, "force must be true or false"));
            const boost::json::object row{
                {"keyHex", to_hex(field_or(form, "key"))}, {"id", id}, {"force", force == "true"}};
            return ask(form, manifest, boost::json::serialize(row), std::move(answer));
        }
        answer(message(400, "operation must be stop, erase, retry or discard"));
    }

    void retry_failing(const Fields& form, Responder answer) const {
        const auto ids_by_key = parse_retry_batch(field_or(form, "messages"));
        if (!ids_by_key) return answer(message(400, ids_by_key.error().advice));
        const auto tally = std::make_shared<RetryTally>(ids_by_key->size(), std::move(answer));
        for (const auto& [key, ids] : *ids_by_key) {
            const boost::json::object rows{{"keyHex", to_hex(key)}, {"ids", ids}};
            ask({{"type", field_or(form, "type")}, {"key", key}}, sharding::retry_failing_manifest,
                boost::json::serialize(rows),
                Responder{[tally, count = ids.size()](const Response& one) { tally->add(count, one); }});
        }
    }

    void ask(const Fields& fields, std::string_view manifest, std::string payload, Responder answer) const {
        const std::string path = fmt::format("{}{}", entity_control_path_front, field_or(fields, "type"));
        auto then = [node = daemon, path, manifest, payload = std::move(payload)](boost::json::object body,
                                                                                  Responder to) {
            const auto* const text = body["owner"].if_string();
            const auto owner = Address::parse(text ? std::string_view{*text} : "");
            if (!owner) return to(message(503, "the shard has no owner now; try again"));
            if (body["reachable"] != true)
                return to(message(503, fmt::format("the owner {} is unreachable", text->c_str())));
            if (manifest == sharding::failing_manifest) body.clear(); // any host answers, for all keys
            auto done = [manifest, body,
                         to = std::make_shared<Responder>(std::move(to))](const result<Answer>& reply) {
                if (!reply) return (*to)(refusal_response(reply.error(), manifest));
                (*to)(manifest == sharding::key_list_manifest ? key_page_response(reply->payload.text())
                                                              : facts_response(body, reply->payload.text()));
            };
            const Tell tell{
                .target_path = path, .manifest = manifest, .payload = payload_of(payload), .priority = true};
            node->async_ask(*owner, tell, timeout, std::move(done));
        };
        find_owner(*daemon, life, fields, std::move(answer), std::move(then));
    }

    ClusterDaemonHandle* daemon = nullptr;
    void (KeyRoutes::*serve)(const Fields&, Responder) const = nullptr;
    std::shared_ptr<void> life = std::make_shared<char>();
};

void add_key_schemas(Router& router) {
    router.add_schema("EntityKeys", R"({"type": "object", "required": ["keys"], "properties": {
      "next": {"type": "string"}, "keys": {"type": "array", "items": {"type": "object", "properties": {
        "key": {"type": "string"}, "encodedKey": {"type": "string"}, "version": {"type": "integer"},
        "storedBytes": {"type": "integer"}}}}}})");
    router.add_schema("Entity", R"({"allOf": [{"$ref": "#/components/schemas/Owner"}], "properties": {
      "status": {"enum": ["stopped", "starting", "running", "stopping", "moving"]},
      "turn": {"type": "string"}, "waitingMessages": {"type": "integer"}, "memoryBytes": {"type": "integer"},
      "version": {"type": "integer"}, "storedBytes": {"type": "integer"}, "keptReplies": {"type": "integer"},
      "reminderCount": {"type": "integer"}, "reminders": {"$ref": "#/components/schemas/StoredMessages"},
      "sendCount": {"type": "integer"}, "sends": {"$ref": "#/components/schemas/StoredMessages"},
      "state": {}, "stateError": {"type": "string"},
      "storeError": {"type": "string"}, "stopped": {"type": "boolean"}, "erasedState": {"type": "boolean"},
      "erasedReminders": {"type": "integer"}, "retried": {"type": "boolean"},
      "discarded": {"type": "boolean"}, "message": {"type": "string"}}})");
    router.add_schema("EntityFailures", R"({"type": "object", "required": ["failing"], "properties": {
      "next": {"type": "string"}, "failing": {"$ref": "#/components/schemas/StoredMessages"}}})");
    router.add_schema("EntityRetries", R"({"type": "object", "required": ["retriedCount", "unreachedCount"],
      "properties": {"retriedCount": {"type": "integer"}, "unreachedCount": {"type": "integer"},
        "error": {"type": "string"}}})");
    router.add_schema("StoredMessages", R"({"type": "array", "items": {"type": "object", "properties": {
      "id": {"type": "string"}, "kind": {"enum": ["send", "reminder"]}, "name": {"type": "string"},
      "key": {"type": "string"}, "encodedKey": {"type": "string"}, "message": {"type": "string"},
      "senderType": {"type": "string"}, "senderKey": {"type": "string"},
      "encodedSenderKey": {"type": "string"}, "ageMs": {"type": "integer"}, "attempts": {"type": "integer"},
      "lastError": {"type": "string"}, "nextAttemptMs": {"type": "integer"}, "dueMs": {"type": "integer"},
      "periodMs": {"type": "integer"}}}})");
}

} // namespace

void add_key_routes(Router& router, ClusterDaemonHandle& daemon) {
    using enum Parameter::In;
    constexpr std::string_view type = "the name of an entity type or singleton";
    constexpr std::string_view key = "the entity's key; none for a singleton";
    router.add(
        {Method::Get,
         "/cluster/entity-keys",
         Permission::UserData,
         "A page of the keys that have a stored state",
         "EntityKeys",
         {{"type", Query, true, type, {}},
          {"keyPrefix", Query, false, "what the keys begin with", {}},
          {"keyFrom", Query, false, "`next` of the previous page, which is percent-encoded already", {}},
          {"limit", Query, false, "1 to 1000; default 100", {}}},
         KeyRoutes{&daemon, &KeyRoutes::list_keys}});
    router.add({Method::Get,
                "/cluster/entity-failures",
                Permission::UserData,
                "A page of the sends and reminders that have failed and will be tried again",
                "EntityFailures",
                {{"type", Query, true, type, {}}, {"from", Query, false, "`next` of the previous page", {}}},
                KeyRoutes{&daemon, &KeyRoutes::list_failing}});
    router.add({Method::Put,
                "/cluster/entity-failures",
                Permission::Write,
                "Retry those of the given sends and reminders that are still failing",
                "EntityRetries",
                {{"type", Form, true, type, {}},
                 {"messages", Form, true, "up to 256 pairs `id:encodedKey`, with commas between them", {}}},
                KeyRoutes{&daemon, &KeyRoutes::retry_failing}});
    router.add({Method::Get,
                "/cluster/entity",
                Permission::UserData,
                "One key, on its owner and in the store",
                "Entity",
                {{"type", Query, true, type, {}}, {"key", Query, false, key, {}}},
                KeyRoutes{&daemon, &KeyRoutes::show}});
    router.add(
        {Method::Put,
         "/cluster/entity",
         Permission::Write,
         "Stop or erase an entity, or retry or discard one of its sends and reminders",
         "Entity",
         {{"operation", Form, true, "what to do", {"stop", "erase", "retry", "discard"}},
          {"type", Form, true, type, {}},
          {"key", Form, false, key, {}},
          {"id", Form, false, "for retry and discard: the send or reminder", {}},
          {"force", Form, false, "for retry and discard: also if it is not failing", {"true", "false"}}},
         KeyRoutes{&daemon, &KeyRoutes::change}});
    add_key_schemas(router);
}

} // namespace muster::management

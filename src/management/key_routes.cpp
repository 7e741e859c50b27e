// SPDX-License-Identifier: Apache-2.0
/// The routes of `muster entity`. Each asks the key's owner past its queues, so they work under overload.
#include "base/utf8.hpp"
#include "routes.hpp"
#include "sharding/actors/common/records.hpp"
#include "wire/service_path.hpp"
#include <boost/json/parse.hpp>
#include <charconv>
#include <fmt/format.h>
#include <muster/sharding/actor/base.hpp>
#include <muster/wire/serializer.hpp>

namespace muster::management {
namespace {

std::string encode_query(const StoredKeyQuery& query) {
    wire::PayloadSink sink;
    Serializer<StoredKeyQuery>::encode(query, sink).value();
    return std::string{sink.finish().text()};
}

result<StoredKeyPage> decode_page(std::string_view bytes) {
    StoredKeyPage page;
    if (auto ok = Serializer<StoredKeyPage>::decode(page, payload_of(bytes)); !ok)
        return std::move(ok).error();
    return page;
}

std::string key_for_url(std::string_view key) {
    std::string text;
    for (const char byte : key) {
        const bool is_plain =
            (byte >= '-' && byte <= ':') || byte == '_' || ((byte | 0x20) >= 'a' && (byte | 0x20) <= 'z');
        // A command line would take a first dash for a flag.
        text += is_plain && !(text.empty() && byte == '-')
                    ? std::string{byte}
                    : fmt::format("%{:02X}", static_cast<unsigned char>(byte));
    }
    return text;
}

std::string field_or(const std::vector<Field>& fields, std::string_view name, const char* otherwise = "") {
    const std::string* const value = find(fields, name);
    return value ? *value : otherwise;
}

Response page_response(std::string_view bytes) {
    const auto page = decode_page(bytes);
    if (!page) return message(503, "the reply of the host is malformed");
    boost::json::object body;
    boost::json::array& keys = body["keys"].emplace_array();
    for (const auto& [key, version, size] : page->keys)
        keys.push_back({{"key", to_utf8(key)},
                        {"encodedKey", key_for_url(key)},
                        {"version", version},
                        {"storedBytes", size}});
    if (page->next) body["next"] = key_for_url(*page->next);
    return json_response(body);
}

Response key_response(boost::json::object body, std::string_view facts) {
    boost::system::error_code failed;
    const boost::json::value more = boost::json::parse(facts, failed);
    if (!more.is_object()) return message(503, "the reply of the host is malformed");
    for (const auto& fact : more.get_object()) body[fact.key()] = fact.value();
    return json_response(body);
}

Response key_refusal(const Error& why, bool is_write) {
    if (why == Errc::not_found) return message(404, "this type is no Actor or DurableActor");
    const std::string text =
        to_utf8(why.advice.empty() || why == Errc::timed_out ? why.message() : why.advice);
    if (why == Errc::invalid_argument || why == Errc::too_large || why == Errc::not_supported)
        return message(400, text);
    return message(503, is_write && why == Errc::timed_out ? text + "; it may still take effect" : text);
}

struct KeyRoutes {
    /// Less than the timeout of `muster`.
    static constexpr std::chrono::seconds timeout{4};

    void operator()(const Request& request, const std::string& /*argument*/, Responder answer) const {
        if (request.method == Method::Put) return change(request.form, std::move(answer));
        if (!lists)
            return ask(request.query, sharding::show_manifest, field_or(request.query, "key"),
                       std::move(answer));
        StoredKeyQuery query{field_or(request.query, "keyPrefix"), field_or(request.query, "keyFrom"), 0};
        const std::string limit = field_or(request.query, "limit", "100");
        const char* const end = limit.data() + limit.size();
        if (std::from_chars(limit.data(), end, query.count_max).ptr != end)
            return answer(message(400, "limit must be a number from 1 to 1000"));
        ask(request.query, detail::list_keys_manifest, encode_query(query), std::move(answer));
    }

    void change(const std::vector<Field>& form, Responder answer) const {
        for (const std::string_view manifest : {sharding::stop_manifest, sharding::erase_manifest})
            if (field_or(form, "operation") == manifest)
                return ask(form, manifest, field_or(form, "key"), std::move(answer));
        answer(message(400, "operation must be stop or erase"));
    }

    void ask(const std::vector<Field>& fields, std::string_view manifest, std::string payload,
             Responder answer) const {
        const std::string path = fmt::format("{}actors/{}", service_path_front, field_or(fields, "type"));
        auto then = [node = daemon, path, manifest, payload = std::move(payload)](boost::json::object body,
                                                                                  Responder to) {
            const auto* const text = body["owner"].if_string();
            const auto owner = Address::parse(text ? std::string_view{*text} : "");
            if (!owner) return to(message(503, "the shard has no owner now; try again"));
            if (body["reachable"] != true)
                return to(message(503, fmt::format("the owner {} is unreachable", text->c_str())));
            auto done = [manifest, body,
                         to = std::make_shared<Responder>(std::move(to))](const result<Answer>& reply) {
                const bool is_list = manifest == detail::list_keys_manifest;
                if (!reply)
                    return (*to)(key_refusal(reply.error(), !is_list && manifest != sharding::show_manifest));
                (*to)(is_list ? page_response(reply->payload.text())
                              : key_response(body, reply->payload.text()));
            };
            const Tell tell{
                .target_path = path, .manifest = manifest, .payload = payload_of(payload), .priority = true};
            node->async_ask(*owner, tell, timeout, std::move(done));
        };
        find_owner(*daemon, life, fields, std::move(answer), std::move(then));
    }

    ClusterDaemonHandle* daemon = nullptr;
    bool lists = false;
    std::shared_ptr<void> life = std::make_shared<char>();
};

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
         KeyRoutes{&daemon, true}});
    router.add({Method::Get,
                "/cluster/entity",
                Permission::UserData,
                "One key, on its owner and in the store",
                "Entity",
                {{"type", Query, true, type, {}}, {"key", Query, false, key, {}}},
                KeyRoutes{&daemon}});
    router.add({Method::Put,
                "/cluster/entity",
                Permission::Write,
                "Stop an entity, or erase its state and reminders",
                "Entity",
                {{"operation", Form, true, "what to do", {"stop", "erase"}},
                 {"type", Form, true, type, {}},
                 {"key", Form, false, key, {}}},
                KeyRoutes{&daemon}});
    router.add_schema("EntityKeys", R"({"type": "object", "required": ["keys"], "properties": {
      "next": {"type": "string"}, "keys": {"type": "array", "items": {"type": "object", "properties": {
        "key": {"type": "string"}, "encodedKey": {"type": "string"}, "version": {"type": "integer"},
        "storedBytes": {"type": "integer"}}}}}})");
    router.add_schema("Entity", R"({"allOf": [{"$ref": "#/components/schemas/Owner"}], "properties": {
      "status": {"enum": ["stopped", "starting", "running", "stopping", "moving"]},
      "turn": {"type": "string"}, "waitingMessages": {"type": "integer"}, "memoryBytes": {"type": "integer"},
      "version": {"type": "integer"}, "storedBytes": {"type": "integer"}, "keptReplies": {"type": "integer"},
      "reminderCount": {"type": "integer"}, "reminders": {"type": "array"}, "sendCount": {"type": "integer"},
      "sends": {"type": "array"}, "state": {}, "stateError": {"type": "string"},
      "storeError": {"type": "string"}, "stopped": {"type": "boolean"}, "erasedState": {"type": "boolean"},
      "erasedReminders": {"type": "integer"}}})");
}

} // namespace muster::management

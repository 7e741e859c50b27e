// SPDX-License-Identifier: Apache-2.0
/// The routes of `muster entity shapes`, `forget-shape` and `assume-shape`. This node answers if it hosts the
/// type, because a refused host owns no shard, and all hosts may be refused. Otherwise an owner does.
#include "host_replies.hpp"
#include "wire/entity_commands.hpp"
#include "wire/service_path.hpp"
#include <boost/algorithm/hex.hpp>
#include <fmt/format.h>

namespace muster::management {
namespace {

/// One request on its way to a host.
struct ShapeAsk {
    using OnFailure = std::function<void(const Error&, Responder)>;
    /// Less than the timeout of `muster`.
    static constexpr std::chrono::seconds timeout{4};

    void ask_this_node(Responder answer) const {
        ask(daemon->snapshot().self().address(), std::move(answer),
            [self = *this](const Error& why, Responder to) {
                const bool is_no_host = why == Errc::not_found || why == Errc::not_supported;
                if (!is_no_host || self.route.expired()) return to(refusal_response(why, self.manifest));
                self.ask_an_owner(std::move(to));
            });
    }

    void ask_an_owner(Responder answer) const {
        auto then = [self = *this](boost::json::object body, Responder to) {
            const auto* const text = body["owner"].if_string();
            const auto owner = Address::parse(text ? std::string_view{*text} : "");
            if (!owner) return to(message(503, "no host runs this type now; ask one of its hosts"));
            self.ask(*owner, std::move(to), [operation = self.manifest](const Error& why, Responder client) {
                client(refusal_response(why, operation));
            });
        };
        find_owner(*daemon, route, {{"type", type}}, std::move(answer), std::move(then));
    }

    void ask(const Address& host, Responder answer, OnFailure on_failure) const {
        const std::string path = fmt::format("{}{}", entity_control_path_front, type);
        const Tell tell{
            .target_path = path, .manifest = manifest, .payload = payload_of(payload), .priority = true};
        const boost::json::object body{{"type", type}, {"answeredBy", host.to_string()}};
        auto done = [body, on_failure = std::move(on_failure),
                     to = std::make_shared<Responder>(std::move(answer))](const result<Answer>& reply) {
            if (!reply) return on_failure(reply.error(), std::move(*to));
            (*to)(facts_response(body, reply->payload.text()));
        };
        daemon->async_ask(host, tell, timeout, std::move(done));
    }

    ClusterDaemonHandle* daemon = nullptr;
    std::weak_ptr<void> route{};
    std::string type{};
    std::string_view manifest{};
    std::string payload{};
};

struct ShapeRoutes {
    void operator()(const Request& request, const std::string& /*argument*/, Responder answer) const {
        const bool is_change = request.method == Method::Put;
        const std::vector<Field>& fields = is_change ? request.form : request.query;
        const auto field = [&fields](std::string_view name) {
            const std::string* const value = find(fields, name);
            return value ? *value : std::string{};
        };
        ShapeAsk ask{daemon, life, field("type")};
        if (ask.type.empty() || !ActorAddress::check_path('/' + ask.type))
            return answer(message(400, "give the name of an entity type or singleton as `type`"));
        if (is_change) {
            for (const std::string_view known :
                 {sharding::forget_shape_manifest, sharding::assume_shape_manifest})
                if (field("operation") == known) ask.manifest = known;
            if (ask.manifest.empty())
                return answer(message(400, "operation must be forget-shape or assume-shape"));
            ask.payload = field("tag");
        } else {
            const std::string from = field("from");
            if (!is_hex(from)) return answer(message(400, "from must be the `next` of the previous page"));
            ask.manifest = sharding::list_shapes_manifest;
            ask.payload = boost::algorithm::unhex(from);
        }
        ask.ask_this_node(std::move(answer));
    }

    ClusterDaemonHandle* daemon = nullptr;
    std::shared_ptr<void> life = std::make_shared<char>();
};

} // namespace

void add_shape_routes(Router& router, ClusterDaemonHandle& daemon) {
    using enum Parameter::In;
    constexpr std::string_view type = "the name of an entity type or singleton";
    router.add({Method::Get,
                "/cluster/entity-shapes",
                Permission::UserData,
                "The shapes of a type's state, with their rows among a page of keys",
                "EntityShapes",
                {{"type", Query, true, type, {}}, {"from", Query, false, "`next` of the previous page", {}}},
                ShapeRoutes{&daemon}});
    router.add({Method::Put,
                "/cluster/entity-shapes",
                Permission::Write,
                "Forget a shape that no row has, or name the shape of the rows without a tag",
                "EntityShapes",
                {{"operation", Form, true, "what to do", {"forget-shape", "assume-shape"}},
                 {"type", Form, true, type, {}},
                 {"tag", Form, true, "the shape", {}}},
                ShapeRoutes{&daemon}});
    router.add_schema("EntityShapes",
                      R"({"type": "object", "required": ["type", "answeredBy"], "properties": {
      "type": {"type": "string"}, "answeredBy": {"$ref": "#/components/schemas/Address"},
      "next": {"type": "string"}, "forgotten": {"type": "string"}, "assumed": {"type": "string"},
      "shapes": {"type": "array", "items": {"type": "object", "properties": {
        "tag": {"type": "string"}, "recorded": {"type": "boolean"}, "own": {"type": "boolean"},
        "rows": {"type": "integer"}, "shape": {"type": "string"}, "misfit": {"type": "string"}}}},
      "untagged": {"type": "object", "properties": {
        "rows": {"type": "integer"}, "tag": {"type": "string"}, "assumed": {"type": "boolean"}}},
      "messages": {"type": "array", "items": {"type": "object", "properties": {
        "manifest": {"type": "string"}, "shape": {"type": "string"}, "replyShape": {"type": "string"}}}}}})");
}

} // namespace muster::management

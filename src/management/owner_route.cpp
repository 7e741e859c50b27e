// SPDX-License-Identifier: Apache-2.0
/// GET /cluster/owner: the shard of a key, and the member that runs it.
#include "base/utf8.hpp"
#include "cluster/state/credibility.hpp"
#include "node/node_internals.hpp"
#include "routes.hpp"
#include "wire/entity_commands.hpp"
#include "wire/shard_report.hpp"
#include <fmt/format.h>

namespace muster::management {
namespace {

/// Asks this node, then one reachable member of its data center after the other, until one runs the type.
/// Any of them knows all owners. Runs on the Runtime's thread.
class OwnerLookup : public std::enable_shared_from_this<OwnerLookup> {
public:
    OwnerLookup(ClusterDaemonHandle& daemon, std::weak_ptr<void> route, std::string type, std::string key,
                Responder responder, std::function<void(boost::json::object, Responder)> then)
        : daemon_(daemon), route_(std::move(route)), type_(std::move(type)), key_(std::move(key)),
          responder_(std::move(responder)), then_(std::move(then)) {
        const NodeInternals node{daemon};
        const auto state = daemon.snapshot().state;
        for (const Member& member : state->members()) {
            const UniqueAddress& its = member.unique_address();
            if (its == state->self || !state->is_own_dc(member)) continue;
            if (!is_credibly_accused(*state, its))
                candidates_.push_back(member.address());
            else
                ++silent_;
        }
        candidates_.push_back(state->self.address());
    }

    void ask_next() {
        if (candidates_.empty() || timeouts_ == timeouts_max) return give_up();
        const std::string question = sharding::encode_owner_question(type_, key_);
        const Tell tell{
            .target_path = sharding::owner_path, .payload = payload_of(question), .priority = true};
        daemon_.async_ask(candidates_.back(), tell, ask_timeout,
                          [self = shared_from_this()](const result<Answer>& reply) {
                              if (!self->route_.expired()) self->on_reply(reply);
                          });
    }

private:
    static constexpr std::chrono::seconds ask_timeout{1};
    static constexpr std::size_t timeouts_max = 3;

    void on_reply(const result<Answer>& reply) {
        if (const auto found = reply ? sharding::decode_owner(reply->payload.text()) : std::nullopt)
            return answer(*found);
        if (!reply && reply.error() != Errc::not_found) ++silent_;
        if (!reply && reply.error() == Errc::timed_out) ++timeouts_;
        candidates_.pop_back();
        ask_next();
    }

    void answer(const sharding::KeyOwner& found) {
        boost::json::object body{{"type", type_},
                                 {"key", to_utf8(key_)},
                                 {"shard", found.shard},
                                 {"answeredBy", to_utf8(candidates_.back().to_string())}};
        if (found.node) {
            body["owner"] = to_utf8(found.node->to_string());
            const DaemonSnapshot cluster = daemon_.snapshot();
            const auto member = cluster.find(*found.node);
            body["reachable"] = member && !is_credibly_accused(*cluster.state, member->unique_address());
        }
        then_(std::move(body), std::move(responder_));
    }

    void give_up() {
        if (silent_ != 0)
            return responder_(message(
                503, fmt::format("no member that responds runs '{}'; {} did not respond", type_, silent_)));
        responder_(message(404, fmt::format("no member of this data center runs '{}'; "
                                            "/cluster/shards lists the types",
                                            type_)));
    }

    ClusterDaemonHandle& daemon_; ///< valid while the route lives
    const std::weak_ptr<void> route_;
    const std::string type_;
    const std::string key_;
    Responder responder_;
    const std::function<void(boost::json::object, Responder)> then_;
    std::vector<Address> candidates_; ///< the last one is asked
    std::size_t silent_ = 0;
    std::size_t timeouts_ = 0;
};

} // namespace

void find_owner(ClusterDaemonHandle& daemon, std::weak_ptr<void> route, const std::vector<Field>& fields,
                Responder answer, std::function<void(boost::json::object, Responder)> then) {
    const std::string* const type = find(fields, "type");
    const std::string* const key = find(fields, "key");
    if (type == nullptr || type->empty() || !ActorAddress::check_path('/' + *type))
        return answer(message(400, "give the name of an entity type or singleton: ?type=NAME&key=KEY"));
    if (key != nullptr && key->size() > sharding::command_key_bytes_max)
        return answer(
            message(400, fmt::format("a key has at most {} bytes", sharding::command_key_bytes_max)));
    std::make_shared<OwnerLookup>(daemon, std::move(route), *type, key != nullptr ? *key : "",
                                  std::move(answer), std::move(then))
        ->ask_next();
}

void add_owner_route(Router& router, ClusterDaemonHandle& daemon) {
    // The server's connection limit and request timeout bound the look-ups that are under way.
    auto look_up = [&daemon, life = std::make_shared<char>()](const Request& request, const std::string&,
                                                              Responder answer) {
        find_owner(daemon, life, request.query, std::move(answer),
                   [](const boost::json::object& body, Responder to) { to(json_response(body)); });
    };
    router.add({Method::Get,
                "/cluster/owner",
                Permission::Read,
                "The shard of a key, and the member that runs it",
                "Owner",
                {{"type", Parameter::In::Query, true, "the name of an entity type or singleton", {}},
                 {"key", Parameter::In::Query, false, "the entity's key; none for a singleton", {}}},
                std::move(look_up)});
    router.add_schema("Owner", R"({"type": "object", "required": ["type", "key", "shard", "answeredBy"],
      "properties": {"type": {"type": "string"}, "key": {"type": "string"}, "shard": {"type": "integer"},
        "answeredBy": {"$ref": "#/components/schemas/Address"},
        "owner": {"$ref": "#/components/schemas/Address"}, "reachable": {"type": "boolean"}}})");
}

} // namespace muster::management

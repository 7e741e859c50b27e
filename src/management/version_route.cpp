// SPDX-License-Identifier: Apache-2.0
/// GET /cluster/versions: each member's muster version and application version.
#include "base/utf8.hpp"
#include "cluster/core/data_center_outage.hpp"
#include "cluster/state/credibility.hpp"
#include "routes.hpp"
#include "wire/service_path.hpp"
#include <boost/json/array.hpp>
#include <map>
#include <muster/version.hpp>

namespace muster::management {
namespace {

/// Gossip does not carry muster's version, so the members are asked. An incarnation keeps its version, and
/// is not asked again once it has replied. Runs on the Runtime's thread.
class VersionSurvey : public std::enable_shared_from_this<VersionSurvey> {
public:
    explicit VersionSurvey(ClusterDaemonHandle& daemon) noexcept : daemon_(daemon) {}

    void answer(Responder responder) {
        if (waiting_.size() == waiting_max)
            return responder(message(503, "too many requests are waiting for versions"));
        waiting_.push_back(std::move(responder));
        if (waiting_.size() == 1) ask_members();
    }

private:
    static constexpr std::chrono::seconds version_timeout{1};
    static constexpr std::size_t waiting_max = 1024;
    static constexpr std::size_t version_bytes_max = 64;

    void ask_members() {
        const auto state = daemon_.snapshot().state;
        std::erase_if(known_, [&](const auto& one) { return !state->latest().has_member(one.first); });
        known_[state->self] = version();
        const std::set<UniqueAddress> out = members_in_outages(*state);
        for (const Member& member : state->members()) {
            const UniqueAddress& node = member.unique_address();
            if (known_.contains(node) || out.contains(node) || is_credibly_accused(*state, node)) continue;
            ++missing_;
            daemon_.async_ask(node.address(), {.target_path = version_path, .priority = true},
                              version_timeout, [weak = weak_from_this(), node](const result<Answer>& reply) {
                                  if (const auto self = weak.lock()) self->on_reply(node, reply);
                              });
        }
        if (missing_ == 0) finish();
    }

    void on_reply(const UniqueAddress& node, const result<Answer>& reply) {
        if (reply && reply->from == node)
            known_[node] = to_utf8(utf8_front(reply->payload.text(), version_bytes_max));
        if (--missing_ == 0) finish();
    }

    void finish() {
        boost::json::array members;
        for (const Member& member : daemon_.snapshot().members()) {
            boost::json::object one{{"node", to_utf8(member.address().to_string())},
                                    {"nodeUid", std::to_string(member.unique_address().uid().value)},
                                    {"appVersion", to_utf8(member.app_version().text())}};
            if (const auto found = known_.find(member.unique_address()); found != known_.end())
                one["musterVersion"] = found->second;
            members.emplace_back(std::move(one));
        }
        const Response response = json_response({{"members", std::move(members)}});
        for (Responder& responder : std::exchange(waiting_, {})) responder(response);
    }

    ClusterDaemonHandle& daemon_;
    std::map<UniqueAddress, std::string> known_; ///< of members
    std::size_t missing_ = 0;
    std::vector<Responder> waiting_;
};

} // namespace

void add_version_route(Router& router, ClusterDaemonHandle& daemon) {
    router.add(
        {Method::Get,
         "/cluster/versions",
         Permission::Read,
         "The muster version and application version of each member",
         "Versions",
         {},
         [survey = std::make_shared<VersionSurvey>(daemon)](
             const Request&, const std::string&, Responder answer) { survey->answer(std::move(answer)); }});
    router.add_schema("Versions", R"({"type": "object", "required": ["members"],
      "properties": {"members": {"type": "array", "items": {"type": "object",
        "required": ["node", "nodeUid", "appVersion"],
        "properties": {"node": {"$ref": "#/components/schemas/Address"}, "nodeUid": {"type": "string"},
          "appVersion": {"type": "string"}, "musterVersion": {"type": "string"}}}}}})");
}

} // namespace muster::management

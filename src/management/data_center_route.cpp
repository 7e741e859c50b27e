// SPDX-License-Identifier: Apache-2.0
/// PUT /cluster/data-centers/NAME: downs the members of a data center that has stopped (protocol.md §13).
#include "base/utf8.hpp"
#include "cluster/core/data_center_outage.hpp"
#include "routes.hpp"
#include "target.hpp"
#include "wire/service_path.hpp"
#include <boost/json/array.hpp>
#include <fmt/format.h>

namespace muster::management {
namespace {

Response downing_refusal(const Error& why) {
    if (why == Errc::not_found) return message(404, to_utf8(why.advice));
    return message(why == Errc::io ? 503 : 409, to_utf8(why.advice));
}

/// Sends the probes of a DataCenterDowning, and downs the members that it names. Runs on the Runtime's
/// thread, one request at a time.
class DataCenterRoute : public std::enable_shared_from_this<DataCenterRoute> {
public:
    explicit DataCenterRoute(ClusterDaemonHandle& daemon) noexcept : daemon_(daemon) {}

    void start(const std::string& data_center, Responder responder) {
        if (missing_ != 0) return responder(message(503, "another request is downing a data center"));
        const auto members = downing_.emplace(data_center).members_to_probe(*daemon_.snapshot().state);
        if (!members) return responder(downing_refusal(members.error()));

        responder_.emplace(std::move(responder));
        missing_ = members->size();
        if (missing_ == 0) return finish();
        for (const Member& member : *members)
            daemon_.async_ask(member.address(), {.target_path = version_path, .priority = true},
                              probe_timeout, [weak = weak_from_this(), member](const result<Answer>& reply) {
                                  if (const auto self = weak.lock()) self->on_reply(member, reply);
                              });
    }

private:
    static constexpr std::chrono::seconds probe_timeout{2};

    void on_reply(const Member& member, const result<Answer>& reply) {
        if (reply)
            downing_->on_reply(member, reply->from);
        else
            downing_->on_failed_probe(member, reply.error());
        if (--missing_ == 0) finish();
    }

    void finish() {
        Responder& responder = *responder_;
        const auto nodes = downing_->members_to_down(*daemon_.snapshot().state);
        if (!nodes) return responder(downing_refusal(nodes.error()));

        boost::json::array downed;
        for (const UniqueAddress& node : *nodes) {
            daemon_.down(node.address());
            downed.emplace_back(to_utf8(node.address().to_string()));
        }
        const std::string text = fmt::format("Downing {} member{} of data center {}", downed.size(),
                                             downed.size() == 1 ? "" : "s", downing_->data_center());
        responder(json_response({{"message", to_utf8(text)}, {"members", std::move(downed)}}));
    }

    ClusterDaemonHandle& daemon_;
    std::optional<DataCenterDowning> downing_;
    std::optional<Responder> responder_;
    std::size_t missing_ = 0; ///< probes under way
};

} // namespace

void add_data_center_route(Router& router, ClusterDaemonHandle& daemon) {
    router.add({Method::Put,
                "/cluster/data-centers/{name}",
                Permission::Write,
                "Downs the members of a data center that has stopped",
                "DownedMembers",
                {{"operation", Parameter::In::Form, true, "in any case", {"down"}}},
                [route = std::make_shared<DataCenterRoute>(daemon)](
                    const Request& request, const std::string& name, Responder answer) {
                    const std::string* const operation = find(request.form, "operation");
                    if (operation == nullptr || !equal_ignoring_case(*operation, "down"))
                        return answer(message(400, "the form field 'operation' must be 'down'"));
                    route->start(name, std::move(answer));
                }});
    router.add_schema("DownedMembers", R"({"type": "object", "required": ["message", "members"],
      "properties": {"message": {"type": "string"},
        "members": {"type": "array", "items": {"$ref": "#/components/schemas/Address"}}}})");
}

} // namespace muster::management

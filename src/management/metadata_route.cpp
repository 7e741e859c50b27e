// SPDX-License-Identifier: Apache-2.0
/// GET /cluster/metadata: each member's metadata.
#include "base/utf8.hpp"
#include "routes.hpp"
#include <boost/json/array.hpp>

namespace muster::management {
namespace {

boost::json::object metadata_json(const ClusterDaemonHandle& daemon) {
    boost::json::array members;
    for (const Member& member : daemon.snapshot().members()) {
        boost::json::object pairs;
        for (const auto& [key, value] : daemon.metadata_of(member.unique_address())) pairs[key] = value;
        members.push_back(
            boost::json::object{{"node", to_utf8(member.address().to_string())},
                                {"nodeUid", std::to_string(member.unique_address().uid().value)},
                                {"metadata", std::move(pairs)}});
    }
    return {{"members", std::move(members)}};
}

} // namespace

void add_metadata_route(Router& router, ClusterDaemonHandle& daemon) {
    router.add({Method::Get,
                "/cluster/metadata",
                Permission::Read,
                "The metadata of each member",
                "Metadata",
                {},
                [&daemon](const Request&, const std::string&, Responder answer) {
                    answer(json_response(metadata_json(daemon)));
                }});
    router.add_schema("Metadata", R"({"type": "object", "required": ["members"],
      "properties": {"members": {"type": "array", "items": {"type": "object",
        "required": ["node", "nodeUid", "metadata"], "additionalProperties": false,
        "properties": {"node": {"$ref": "#/components/schemas/Address"}, "nodeUid": {"type": "string"},
          "metadata": {"type": "object", "additionalProperties": {"type": "string"}}}}}}})");
}

} // namespace muster::management

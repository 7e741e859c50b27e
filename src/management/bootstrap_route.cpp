// SPDX-License-Identifier: Apache-2.0
/// PUT /cluster/bootstrap: forms a cluster without the nodes that are off (protocol.md §5.13). On a joiner
/// whose data center waits for its first electors, it ends that wait (§15.12).
#include "base/address_text.hpp"
#include "base/problem_text.hpp"
#include "base/utf8.hpp"
#include "cluster_json.hpp"
#include "routes.hpp"
#include <fmt/format.h>

namespace muster::management {
namespace {

/// Each `off` field has one address, or several with commas between them.
result<std::vector<Address>> confirmed_nodes(const std::vector<Field>& form, const Address& self) {
    std::vector<Address> nodes;
    for (const Field& field : form) {
        if (field.name != "off") continue;
        for (std::string_view rest = field.value; !rest.empty();) {
            const std::string_view text = rest.substr(0, rest.find(','));
            rest.remove_prefix(std::min(rest.size(), text.size() + 1));
            const auto name = NodeName::parse(text);
            auto address = name ? name->in_cluster_of(self) : name.error();
            if (!address) return address.error();
            nodes.push_back(*std::move(address));
        }
    }
    return nodes;
}

/// Notes permit a bootstrap without the nodes that have just made this one, if they are a majority (§5.15).
std::string success_text(const MembershipState& before, const Address& self) {
    if (!before.members().empty())
        return fmt::format("The data center of {} starts without the missing nodes", self.host_port());
    return fmt::format("Formed a cluster on {}. If at most half of the machines run, delete electors.note in "
                       "the state directory of each other machine before its node starts. Those notes could "
                       "otherwise form a second cluster.",
                       self.host_port());
}

/// 409: another node or operator objects, or the request is wrong. 503: the attempt had no outcome.
Response bootstrap_response(const result<ForcedBootstrap>& outcome, const std::string& success) {
    if (!outcome) {
        const Error& error = outcome.error();
        const bool is_conflict = error == Errc::illegal_transition || error == Errc::invalid_argument;
        const std::string& why = error.advice.empty() ? error.subject : error.advice;
        return message(is_conflict ? 409 : 503, to_utf8("no cluster was formed: " + why));
    }
    if (outcome->is_formed) return message(200, to_utf8(success));
    Response response = json_response(
        {{"message",
          "no cluster was formed: the silent nodes may still run one; make sure that they are off, "
          "and name them in the form field 'off'"},
         {"silent", holds_json(outcome->silent)}});
    response.status = 409;
    return response;
}

} // namespace

void add_bootstrap_route(Router& router, ClusterDaemonHandle& daemon) {
    router.add({Method::Put,
                "/cluster/bootstrap",
                Permission::Write,
                "Starts the cluster or data center of this waiting node; a 409 lists the `silent` nodes "
                "that `off` lacks",
                "Message",
                {{"off", Parameter::In::Form, false, "the comma-separated nodes that are certainly off", {}},
                 {"closedIsOff",
                  Parameter::In::Form,
                  false,
                  "a connection that is closed during the handshake counts as silence",
                  {"true", "false"}}},
                [&daemon](const Request& request, const std::string&, Responder answer) {
                    auto off = confirmed_nodes(request.form, daemon.address());
                    if (!off) return answer(message(400, problem_text(off.error())));
                    const std::string* const given = find(request.form, "closedIsOff");
                    const std::string closed_is_off = given != nullptr ? *given : "false";
                    if (closed_is_off != "true" && closed_is_off != "false")
                        return answer(message(400, "closedIsOff must be true or false"));
                    std::string text = success_text(*daemon.snapshot().state, daemon.address());
                    daemon.force_bootstrap_with({*std::move(off), closed_is_off == "true"},
                                                [success = std::move(text), answer = std::move(answer)](
                                                    const result<ForcedBootstrap>& outcome) mutable {
                                                    answer(bootstrap_response(outcome, success));
                                                });
                }});
}

} // namespace muster::management

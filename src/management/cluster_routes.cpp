// SPDX-License-Identifier: Apache-2.0
#include "base/address_text.hpp"
#include "base/library_callback.hpp"
#include "base/problem_text.hpp"
#include "cluster_json.hpp"
#include "event_stream.hpp"
#include "routes.hpp"
#include "target.hpp"
#include <fmt/format.h>

namespace muster::management {
namespace {

/// The answer of /cluster/members stays as it is until there is another state.
class MembersPage {
public:
    Response response(DaemonSnapshot snapshot) {
        if (snapshot.state == state_ && snapshot.leader == leader_) return whole_;
        Response response = members_response(snapshot.state, snapshot.leader);
        if (response.more) return response; // of many members: made while it is sent
        state_ = std::move(snapshot.state);
        leader_ = std::move(snapshot.leader);
        whole_ = response;
        return response;
    }

private:
    std::shared_ptr<const MembershipState> state_;
    std::optional<UniqueAddress> leader_;
    Response whole_;
};

/// Answers with the member at `address`, or with 404 as Pekko does.
template <class Use>
void with_member(ClusterDaemonHandle& daemon, const std::string& address, Responder answer, Use use) {
    const auto snapshot = daemon.snapshot();
    const Member* const member = find_member(*snapshot.state, address);
    if (member == nullptr) return answer(message(404, fmt::format("Member [{}] not found", address)));
    answer(use(*member));
}

Response leave(ClusterDaemonHandle& daemon, const Member& member) {
    daemon.leave(member.address());
    return message(200, fmt::format("Leaving {}", member.address().to_string()));
}

Response operate(ClusterDaemonHandle& daemon, const Member& member, const std::string& operation) {
    if (equal_ignoring_case(operation, "leave")) return leave(daemon, member);
    if (!equal_ignoring_case(operation, "down")) return message(400, "Operation not supported");
    const auto state = daemon.snapshot().state;
    if (const Member* self = state->latest().find(state->self);
        self && !self->is_voting() && member.is_voting())
        return message(409,
                       "this node does not vote, so it cannot down a voting member; ask a voting member");
    daemon.down(member.address());
    return message(200, fmt::format("Downing {}", member.address().to_string()));
}

Response join(ClusterDaemonHandle& daemon, const std::string& text) {
    const auto name = NodeName::parse(text);
    const auto address = name ? name->in_cluster_of(daemon.address()) : name.error();
    if (!address) return message(400, problem_text(address.error()));
    daemon.join(*address);
    return message(200, fmt::format("Joining {}", address->to_string()));
}

Response stream(ClusterDaemonHandle& daemon, std::vector<std::string> types, std::size_t unread_bytes_max) {
    Response response;
    response.type = "text/event-stream";
    response.events = std::make_shared<EventStream>(unread_bytes_max);
    // The stream owns the subscription, whose callback therefore never outlives it.
    const auto add = [stream = response.events.get(), types = std::move(types)](const ClusterEvent& event) {
        if (wants_event(types, name_of(event))) stream->add(event);
    };
    response.events->feed_by(daemon.events().subscribe(
        EventCategory::Domain, LibraryCallback<ClusterEvent>{add}, ClusterEventBus::InitialState::Events));
    response.events->state_is_complete();
    return response;
}

Parameter form(std::string_view name, std::string_view about, std::vector<std::string_view> values = {}) {
    return {name, Parameter::In::Form, true, about, std::move(values)};
}

/// The value of a required field of the form, or answers 400.
const std::string* required(const Request& request, std::string_view name, Responder& answer) {
    const std::string* const value = find(request.form, name);
    if (value == nullptr) answer(message(400, fmt::format("the form field '{}' is missing", name)));
    return value;
}

} // namespace

void add_cluster_routes(Router& router, ClusterDaemonHandle& daemon, const ManagementOptions& options) {
    router.add({Method::Get,
                "/cluster/members",
                Permission::Read,
                "All members as this node sees them",
                "Members",
                {},
                [&daemon, page = std::make_shared<MembersPage>()](const Request&, const std::string&,
                                                                  Responder answer) {
                    answer(page->response(daemon.snapshot()));
                }});
    router.add({Method::Post,
                "/cluster/members",
                Permission::Write,
                "Joins this node to the cluster of another node",
                "Message",
                {form("address", "the address of a member of that cluster")},
                [&daemon](const Request& request, const std::string&, Responder answer) {
                    if (const auto* address = required(request, "address", answer))
                        answer(join(daemon, *address));
                }});
    router.add({Method::Get,
                "/cluster/members/{address}",
                Permission::Read,
                "One member",
                "Member",
                {},
                [&daemon](const Request&, const std::string& address, Responder answer) {
                    with_member(daemon, address, std::move(answer),
                                [](const Member& member) { return json_response(member_json(member)); });
                }});
    router.add({Method::Put,
                "/cluster/members/{address}",
                Permission::Write,
                "Asks a member to leave, or downs it",
                "Message",
                {form("operation", "in any case", {"leave", "down"})},
                [&daemon](const Request& request, const std::string& address, Responder answer) {
                    if (const auto* operation = required(request, "operation", answer))
                        with_member(daemon, address, std::move(answer), [&](const Member& member) {
                            return operate(daemon, member, *operation);
                        });
                }});
    router.add({Method::Delete,
                "/cluster/members/{address}",
                Permission::Write,
                "Asks a member to leave",
                "Message",
                {},
                [&daemon](const Request&, const std::string& address, Responder answer) {
                    with_member(daemon, address, std::move(answer),
                                [&](const Member& member) { return leave(daemon, member); });
                }});
    router.add({Method::Put,
                "/cluster",
                Permission::Write,
                "Prepares the whole cluster for shutdown",
                "Message",
                {form("operation", "in any case", {"prepare-for-full-shutdown"})},
                [&daemon](const Request& request, const std::string&, Responder answer) {
                    const auto* operation = required(request, "operation", answer);
                    if (!operation) return;
                    if (!equal_ignoring_case(*operation, "prepare-for-full-shutdown"))
                        return answer(message(400, "Operation not supported"));
                    daemon.prepare_for_full_shutdown();
                    answer(message(200, "Preparing for full cluster shutdown"));
                }});
    router.add({Method::Get,
                "/cluster/domain-events",
                Permission::Read,
                "Server-sent events: the current state as events, then every change",
                "text/event-stream",
                {{"type", Parameter::In::Query, false, "an event type or event group; repeatable", {}}},
                [&daemon, bytes = options.stream_bytes_max](const Request& request, const std::string&,
                                                            Responder answer) {
                    std::vector<std::string> types;
                    for (const Field& field : request.query)
                        if (field.name == "type") types.push_back(field.value);
                    answer(stream(daemon, std::move(types), bytes));
                }});
}

} // namespace muster::management

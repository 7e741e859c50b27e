// SPDX-License-Identifier: Apache-2.0
/// PUT /cluster/data-centers/NAME: downs the members of a data center that has stopped (protocol.md §13).
#include "base/utf8.hpp"
#include "cluster/core/data_center_outage.hpp"
#include "routes.hpp"
#include "target.hpp"
#include "wire/service_path.hpp"
#include <algorithm>
#include <boost/json/array.hpp>
#include <fmt/format.h>

namespace muster::management {
namespace {

Response refusal_for(const Member& member, std::string_view reason, int status = 409) {
    return message(status, fmt::format("no member of data center {} was downed: {} {}",
                                       to_utf8(member.data_center()), member.address().host_port(), reason));
}

std::optional<Response> refusal_by_state(const MembershipState& state, const std::string& data_center) {
    if (std::ranges::count(state.latest().members(), data_center, &Member::data_center) == 0)
        return message(404, fmt::format("data center '{}' has no members", to_utf8(data_center)));
    const Member* const self = state.latest().find(state.self);
    if (self == nullptr || !self->is_voting() || self->status() == MemberStatus::Down)
        return message(409, "this node does not vote, so it cannot down a data center; ask a voting member");
    if (const Member* const member = running_old_member(state, data_center))
        return refusal_for(*member, "is still reachable; if it has just stopped, try again later");
    return std::nullopt;
}

/// Other data centers monitor only the oldest members, so each member is probed first. The silent ones are
/// downed, joiners too, unless an old member replies. Runs on the Runtime's thread, one request at a time.
class DataCenterDowning : public std::enable_shared_from_this<DataCenterDowning> {
public:
    explicit DataCenterDowning(ClusterDaemonHandle& daemon) noexcept : daemon_(daemon) {}

    void start(const std::string& data_center, Responder responder) {
        if (missing_ != 0) return responder(message(503, "another request is downing a data center"));
        const auto state = daemon_.snapshot().state;
        if (auto refusal = refusal_by_state(*state, data_center)) return responder(*std::move(refusal));

        data_center_ = data_center;
        responder_.emplace(std::move(responder));
        silent_.clear();
        refusal_.reset();
        for (const Member& member : state->members()) {
            if (member.data_center() != data_center || member.unique_address() == state->self) continue;
            ++missing_;
            daemon_.async_ask(member.address(), {.target_path = version_path, .priority = true},
                              probe_timeout, [weak = weak_from_this(), member](const result<Answer>& reply) {
                                  if (const auto self = weak.lock()) self->on_reply(member, reply);
                              });
        }
        if (missing_ == 0) finish();
    }

private:
    static constexpr std::chrono::seconds probe_timeout{2};

    void on_reply(const Member& member, const result<Answer>& reply) {
        const bool is_silent = reply ? reply->from != member.unique_address()
                                     : reply.error() == Errc::timed_out || reply.error() == Errc::reset ||
                                           reply.error() == Errc::not_found ||
                                           reply.error() == Errc::unreachable;
        if (is_silent)
            silent_.push_back(member.unique_address());
        else if (!reply)
            refusal_ = refusal_for(member, "could not be probed: " + reply.error().message(), 503);
        else if (is_old_member(member))
            refusal_ = refusal_for(member, "has replied to a probe, so it still runs");
        if (--missing_ == 0) finish();
    }

    void finish() {
        Responder& responder = *responder_;
        const auto state = daemon_.snapshot().state;
        if (!refusal_) refusal_ = refusal_by_state(*state, data_center_); // a link may have returned
        if (refusal_) return responder(*refusal_);

        std::ranges::sort(silent_);
        boost::json::array downed;
        for (const UniqueAddress& node : silent_) {
            if (!state->latest().has_member(node)) continue; // its address may have a new member by now
            daemon_.down(node.address());
            downed.emplace_back(to_utf8(node.address().to_string()));
        }
        const std::string text = fmt::format("Downing {} member{} of data center {}", downed.size(),
                                             downed.size() == 1 ? "" : "s", data_center_);
        responder(json_response({{"message", to_utf8(text)}, {"members", std::move(downed)}}));
    }

    ClusterDaemonHandle& daemon_;
    std::string data_center_;
    std::optional<Responder> responder_;
    std::size_t missing_ = 0; ///< probes under way
    std::vector<UniqueAddress> silent_;
    std::optional<Response> refusal_;
};

} // namespace

void add_data_center_route(Router& router, ClusterDaemonHandle& daemon) {
    router.add({Method::Put,
                "/cluster/data-centers/{name}",
                Permission::Write,
                "Downs the members of a data center that has stopped",
                "DownedMembers",
                {{"operation", Parameter::In::Form, true, "in any case", {"down"}}},
                [downing = std::make_shared<DataCenterDowning>(daemon)](
                    const Request& request, const std::string& name, Responder answer) {
                    const std::string* const operation = find(request.form, "operation");
                    if (operation == nullptr || !equal_ignoring_case(*operation, "down"))
                        return answer(message(400, "the form field 'operation' must be 'down'"));
                    downing->start(name, std::move(answer));
                }});
    router.add_schema("DownedMembers", R"({"type": "object", "required": ["message", "members"],
      "properties": {"message": {"type": "string"},
        "members": {"type": "array", "items": {"$ref": "#/components/schemas/Address"}}}})");
}

} // namespace muster::management

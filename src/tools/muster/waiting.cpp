// SPDX-License-Identifier: Apache-2.0
#include "waiting.hpp"

#include "answers.hpp"
#include "base/address_text.hpp"
#include <algorithm>
#include <charconv>
#include <fmt/format.h>
#include <thread>

namespace muster::tools {
namespace json = boost::json;
namespace {

constexpr std::chrono::milliseconds pause{200};

std::string name_of(const Condition& condition) {
    switch (condition.kind) {
    case Condition::Kind::Converged: return "converged";
    case Condition::Kind::Members: return fmt::format("members={}", condition.members);
    case Condition::Kind::Up: return "up=" + condition.address;
    case Condition::Kind::Gone: return "gone=" + condition.address;
    }
    return {};
}

} // namespace

result<Condition> Condition::parse(const std::string& text) {
    const auto equals = text.find('=');
    const std::string name = text.substr(0, equals);
    const std::string value = equals == std::string::npos ? std::string{} : text.substr(equals + 1);
    if (name == "converged" && equals == std::string::npos) return Condition{Kind::Converged, {}, 0};
    if (name == "up" || name == "gone") {
        const auto node = NodeName::parse(value);
        if (!node) return node.error();
        return Condition{name == "up" ? Kind::Up : Kind::Gone, node->to_string(), 0};
    }
    std::size_t members = 0;
    const auto [rest, code] = std::from_chars(value.data(), value.data() + value.size(), members);
    if (name == "members" && !value.empty() && code == std::errc{} && rest == value.data() + value.size())
        return Condition{Kind::Members, {}, members};
    return Error{Errc::invalid_argument,
                 fmt::format("'{}' is not a condition", text),
                 "write converged, members=N, up=ADDRESS or gone=ADDRESS",
                 {}};
}

bool names_node(std::string_view name, std::string_view node) {
    const auto address = Address::parse(node);
    if (!address) return false;
    const auto parsed = NodeName::parse(name);
    return parsed ? parsed->names(*address) : name == node || name == address->host_port();
}

result<void> check_cluster(const Condition& condition, const json::value& members) {
    const auto name = NodeName::parse(condition.address);
    const auto self = Address::parse(text_at(members, "selfNode"));
    if (!name || !self) return {};
    const auto address = name->in_cluster_of(*self);
    if (!address) return address.error();
    return {};
}

bool is_fulfilled(const Condition& condition, const json::value& members, const json::value& why) {
    const json::array& list = list_at(members, "members");
    if (list.empty()) return false; // no answer says nothing of anybody
    const auto is_up = [](const json::value& member) { return text_at(member, "status") == "Up"; };
    const auto is_it = [&](const json::value& member) {
        return names_node(condition.address, text_at(member, "node"));
    };
    switch (condition.kind) {
    case Condition::Kind::Converged: return text_at(why, "converged") == "true";
    case Condition::Kind::Members:
        return list.size() == condition.members && std::ranges::all_of(list, is_up);
    case Condition::Kind::Up:
        return std::ranges::any_of(list,
                                   [&](const json::value& member) { return is_it(member) && is_up(member); });
    case Condition::Kind::Gone: return std::ranges::none_of(list, is_it);
    }
    return false;
}

result<void> wait_for(Client& client, const std::vector<Condition>& conditions,
                      std::chrono::milliseconds timeout) {
    const auto deadline = std::chrono::steady_clock::now() + timeout;
    for (;;) {
        std::string trouble;
        const auto answer = client.get("/cluster/members");
        // Repeating a wrong token would lock this address out, also for clients with the right one.
        if (answer && answer->status == 401)
            return Error{Errc::permission_denied, refusal_text(*answer), {}, {}};
        const json::value members = look(answer, trouble);
        const json::value why = look(client, "/cluster/why", trouble);
        for (const Condition& condition : conditions)
            if (auto ok = check_cluster(condition, members); !ok) return ok;
        const auto missing = std::ranges::find_if_not(
            conditions, [&](const Condition& condition) { return is_fulfilled(condition, members, why); });
        if (missing == conditions.end()) return {};
        if (std::chrono::steady_clock::now() + pause > deadline)
            return Error{Errc::timed_out, fmt::format("waiting for {}", name_of(*missing)), trouble, {}};
        std::this_thread::sleep_for(pause);
    }
}

result<void> wait_until_stopped(Client& client, std::chrono::milliseconds timeout) {
    const auto deadline = std::chrono::steady_clock::now() + timeout;
    for (;;) {
        const auto alive = client.get("/alive");
        if (!alive || alive->status != 200) return {};
        if (std::chrono::steady_clock::now() + pause > deadline)
            return Error{Errc::timed_out, "waiting for the node to stop", "the node is still running", {}};
        std::this_thread::sleep_for(pause);
    }
}

} // namespace muster::tools

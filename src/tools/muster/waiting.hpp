// SPDX-License-Identifier: Apache-2.0
#pragma once
/// --wait and --wait-for: asks again and again until a node sees what somebody waits for.
#include "options.hpp"
#include <boost/json/value.hpp>

namespace muster::tools {

/// Whether `name`, as a person has written it, means the whole address `node`.
bool names_node(std::string_view name, std::string_view node);
/// Errors: invalid_argument if the condition names another cluster, whose nodes would always seem gone.
result<void> check_cluster(const Condition& condition, const boost::json::value& members);
/// Whether a node's members and its /cluster/why fulfil the condition.
bool is_fulfilled(const Condition& condition, const boost::json::value& members,
                  const boost::json::value& why);

/// Waits until all conditions hold at once. Nodes that do not answer meanwhile are asked again: they may be
/// about to start. Errors: timed_out, with what is still missing, permission_denied for a missing or
/// wrong token, and those of check_cluster().
result<void> wait_for(Client& client, const std::vector<Condition>& conditions,
                      std::chrono::milliseconds timeout);
/// Waits until the node that answers has stopped: it says so, or answers no more. Errors: timed_out.
result<void> wait_until_stopped(Client& client, std::chrono::milliseconds timeout);

} // namespace muster::tools

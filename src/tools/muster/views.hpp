// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What the commands print for people, made of the node's JSON.
#include "management/reply_fields.hpp"
#include <boost/json/value.hpp>
#include <string>
#include <string_view>

namespace muster::tools {

using replies::short_address;

std::string members_view(const boost::json::value& members, bool coloured);
std::string status_view(const boost::json::value& members, const boost::json::value& why, bool coloured);
std::string why_view(const boost::json::value& why, bool coloured);
std::string reachability_view(const boost::json::value& rows, bool coloured);
std::string peers_view(const boost::json::value& peers, bool coloured);
std::string decisions_view(const boost::json::value& decisions, bool coloured);
std::string config_view(const boost::json::value& config, bool coloured);
std::string log_levels_view(const boost::json::value& levels, bool coloured);
/// One line for an event.
std::string event_view(const boost::json::value& event, bool coloured);

} // namespace muster::tools

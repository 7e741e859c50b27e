// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The problems that `muster status` names: those that the status page shows in red.
#include <boost/json/array.hpp>
#include <string>

namespace muster::tools {

/// Objects with `cause`, `name` and `text`, from /cluster/activity, /cluster/shards and /cluster/workers.
boost::json::array status_problems(const boost::json::value& activity, const boost::json::value& shards,
                                   const boost::json::value& workers);
/// Puts the data center outages of /cluster/why first, because they explain other problems.
void add_outages(boost::json::array& problems, const boost::json::value& why);
/// Puts the problem "No cluster" first, if /cluster/members has no member.
void add_missing_cluster(boost::json::array& problems, const boost::json::value& members,
                         const boost::json::value& why);
/// Lines that continue status_view().
std::string status_problems_view(const boost::json::array& problems, bool coloured);

} // namespace muster::tools

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The problems that `muster status` and `muster top` name. They are those of the status page.
#include "client.hpp"
#include "management/problems.hpp"
#include <boost/json/array.hpp>
#include <string>

namespace muster::tools {

/// Fetches the shards and workers, which `status` lacks, and lists the problems. `trouble` gets the reason if
/// a request fails.
boost::json::array fetch_problems(Client& client, replies::StatusReplies status, std::string& trouble);
/// Lines that continue status_view().
std::string status_problems_view(const boost::json::array& problems, bool coloured);
/// The first problem of each cause and name, for a screen. Empty without problems.
std::string brief_problems_view(const boost::json::array& problems, bool coloured);

} // namespace muster::tools

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The one list of problems that the status page, `muster status` and `muster top` show.
///
/// It is a function of a node's other replies. The node applies it for /cluster/problems. `muster` applies it
/// to the replies that it has fetched, so it also works with a node that lacks that route.
#include <boost/json/array.hpp>
#include <boost/json/value.hpp>

namespace muster::replies {

/// The replies of the routes with these names under /cluster. One that is missing is null.
struct StatusReplies {
    boost::json::value members{};
    boost::json::value why{};
    boost::json::value activity{};
    boost::json::value shards{};
    boost::json::value workers{};
};

/// Objects with `cause`, `name` and `text`, and with `node` if a member has reported it. A problem that
/// explains others comes before them.
boost::json::array problems_in(const StatusReplies& status);

} // namespace muster::replies

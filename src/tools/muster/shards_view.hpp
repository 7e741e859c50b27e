// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The output of `muster shards`.
#include <boost/json/value.hpp>
#include <string>

namespace muster::tools {

/// One table per shard type, from the answer of /cluster/shards.
std::string shards_view(const boost::json::value& shards, bool coloured);

} // namespace muster::tools

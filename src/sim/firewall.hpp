// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A machine's own packet filter.
#include <muster/sim/runtime.hpp>

namespace muster::sim {

/// While set, no connection to or from the machine opens, as with a full conntrack table. Open ones work.
void set_drops_connects(Network& network, HostId host, bool drops);
/// False while the machine of `process` drops connects, or its name `host` does not resolve.
bool is_dialable(Runtime& process, const std::string& host);

} // namespace muster::sim

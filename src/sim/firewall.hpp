// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Faults of a machine that keep new connections from opening.
#include <muster/sim/runtime.hpp>

namespace muster::sim {

/// While set, no connection to or from the machine opens, as with a full conntrack table. Open ones work.
void set_drops_connects(Network& network, HostId host, bool drops);
/// While set, each dial and accept on the machine fails with Errc::no_descriptors. Peers wait in the backlog.
void set_lacks_descriptors(Network& network, HostId host, bool lacks);
/// False while the machine of `process` has one of these faults, or its name `host` does not resolve.
bool is_dialable(Runtime& process, const std::string& host);

} // namespace muster::sim

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What a transport asks its node before it reacts to a delay (protocol.md §12.9).
#include <muster/cluster/failure/local_health.hpp>

namespace muster {

/// A TransportHandler may implement this too. One that does not counts as punctual, and has no budget.
/// Runtime's thread.
class LocalLoad {
public:
    /// The factor by which the node stretches its waits because it is late itself. At least 1.
    virtual unsigned patience() const noexcept = 0;
    /// Takes one connection from the node's dial budget. False: there is none now, which the node counts.
    virtual bool may_dial_extra(DialPriority priority) = 0;

protected:
    ~LocalLoad() = default;
};

} // namespace muster

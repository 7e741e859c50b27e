// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What a route offers to those who keep a stream at the pace of its link (flow-control.md, Pacing).
#include <muster/transport/transport.hpp>

namespace muster::detail {

/// A call that completes when its last owner lets go of it.
using HeldCall = std::shared_ptr<void>;

/// A target whose ordinary lane has a Pacer. Any thread.
class PacedTarget : public TellRoute::Target {
public:
    /// Null if the route has another kind of target. Valid as long as the route.
    static PacedTarget* of(const TellRoute& route) noexcept;

    /// False if hold() would keep no call. It takes no lock.
    virtual bool may_hold() const noexcept = 0;
    /// Keeps `call` until the link can take the tells that would now precede one to `recipient`, but no
    /// longer than `timeout`. `payload_bytes`: of the call's own tell.
    virtual void hold(HeldCall call, std::string_view recipient, std::size_t payload_bytes,
                      Duration timeout) = 0;
    /// Lets go of the calls that are held.
    virtual void end_holds() = 0;
};

} // namespace muster::detail

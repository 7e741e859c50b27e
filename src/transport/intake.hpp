// SPDX-License-Identifier: Apache-2.0
#pragma once
/// How a node that ends gracefully makes its transport take no new work (protocol.md §17).

namespace muster::transport {

/// The transport's side. The node's loop.
class Intake {
public:
    /// From now on the ordinary tells of peers are neither delivered nor confirmed. Replies, priority tells
    /// and the node's tells to itself go on. I/O loops have followed by IoLoopControl::when_settled().
    virtual void stop_intake() = 0;

protected:
    ~Intake() = default;
};

/// The node's side, which a TransportHandler may implement.
class IntakeUser {
public:
    /// When the transport starts. `intake` lives as long as the transport.
    virtual void attach_intake(Intake& intake) = 0;

protected:
    ~IntakeUser() = default;
};

} // namespace muster::transport

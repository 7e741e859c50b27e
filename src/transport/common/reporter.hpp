// SPDX-License-Identifier: Apache-2.0
#pragma once
/// How the parts of a transport report events to their node, and ask it about peers.
#include "event.hpp"
#include "wire/session_frames.hpp"

namespace muster::transport {

/// The node as one loop sees it: a HandlerAdapter on the node's loop, and a Forwarder on an I/O loop. The
/// queries are those of TransportHandler and NodeHooks.
class ReportTarget {
public:
    virtual void report(Event&& event) = 0;
    virtual bool is_acquainted(const Address& address) const = 0;
    virtual bool is_member(const UniqueAddress& node) const = 0;
    virtual bool keeps_link(const UniqueAddress& peer) const = 0;
    virtual unsigned patience() const noexcept = 0;
    virtual bool may_dial_extra(DialPriority priority) = 0;

protected:
    ~ReportTarget() = default;
};

/// Is open between start() and stop(), and drops events before and after. Runtime's thread.
class Reporter {
public:
    void start(ReportTarget& target) noexcept { target_ = session_target_ = &target; }
    void stop() noexcept { target_ = nullptr; }
    /// Ends of sessions are reported beyond stop(), until this call.
    void finish() noexcept { target_ = session_target_ = nullptr; }
    bool is_open() const noexcept { return target_ != nullptr; }

    void report(Event&& event) {
        if (target_) target_->report(std::move(event));
    }
    /// Reports the result of a handshake. The peer must have answered at its address, because anybody can
    /// send a Hello in a member's name.
    void features(const UniqueAddress& peer, std::uint64_t agreed);
    /// The lane `direction` ("to" or "from") `peer` is full, and has refused so many tells since the last
    /// call.
    void lane_full(wire::Lane lane, std::string_view direction, const Address& peer, std::size_t bytes,
                   std::uint64_t refused);
    /// Keeps `end` for report_sessions(), where the handler may use the transport.
    void note(SessionEnd end) { ended_.push_back(std::move(end)); }
    void report_sessions();

    /// Whether a member or seed has this address.
    bool acquainted(const Address& address) const { return target_ && target_->is_acquainted(address); }
    /// Whether this incarnation is a member.
    bool is_member(const UniqueAddress& node) const { return target_ && target_->is_member(node); }
    /// Whether the link with `peer` stays for gossip alone.
    bool keeps(const UniqueAddress& peer) const { return target_ && target_->keeps_link(peer); }
    /// See NodeHooks. A node that stops has only its own deadline.
    unsigned patience() const noexcept { return target_ ? target_->patience() : 1; }
    bool may_dial_extra(DialPriority priority) { return !target_ || target_->may_dial_extra(priority); }

private:
    ReportTarget* target_ = nullptr;
    ReportTarget* session_target_ = nullptr;
    std::vector<SessionEnd> ended_;
};

} // namespace muster::transport

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// HandlerAdapter turns a transport's events into calls of the node's handler and services. The transport
/// reports values instead of making calls, so that an event can cross from an I/O loop to the node's loop.
#include "reporter.hpp"
#include "service_table.hpp"

namespace muster::transport {

/// Use the adapter on the node's loop.
class HandlerAdapter final : public ReportTarget {
public:
    HandlerAdapter(TransportHandler& handler, const ServiceTable& services) noexcept;
    HandlerAdapter(const HandlerAdapter&) = delete;
    HandlerAdapter& operator=(const HandlerAdapter&) = delete;

    const TransportHandler& handler() const noexcept { return handler_; }
    /// The defaults, if the handler has none.
    NodeHooks& hooks() const noexcept { return *hooks_; }

    void report(Event&& event) override;
    bool is_acquainted(const Address& address) const override { return handler_.is_acquainted(address); }
    bool is_member(const UniqueAddress& node) const override { return handler_.is_member(node); }
    bool keeps_link(const UniqueAddress& peer) const override { return handler_.keeps_link(peer); }
    unsigned patience() const noexcept override { return hooks_->patience(); }
    bool may_dial_extra(DialPriority priority) override { return hooks_->may_dial_extra(priority); }

private:
    struct DefaultHooks final : NodeHooks {};

    TransportHandler& handler_;
    const ServiceTable& services_;
    DefaultHooks default_hooks_;
    NodeHooks* hooks_ = &default_hooks_;
};

} // namespace muster::transport

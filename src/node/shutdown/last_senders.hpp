// SPDX-License-Identifier: Apache-2.0
#pragma once
/// LastSenders is the part of a leave's second round that is outside the node: the tells that peers had
/// accepted when they learned that the node takes no more (internals/leave.md, The second round).
#include "node/leave_steps.hpp"
#include "transport/node_interface.hpp"
#include <atomic>
#include <cstdint>
#include <memory>
#include <string>

namespace muster {

/// The node's loop.
class LastSenders final : public detail::LeaveBacklog {
public:
    /// `transport` must outlive it, and have closed its intake.
    explicit LastSenders(transport::TransportControl& transport) noexcept : transport_(transport) {}

    Instant awaited_until(Instant /*now*/) override {
        take_count();
        if (!count_ && sessions_ != 0) {
            count_ = std::make_shared<Count>();
            transport_.count_last_senders({count_, &count_->sessions});
            transport_.when_settled([count = count_] { count->is_complete = true; });
            take_count();
        }
        return sessions_ == 0 ? finished : as_long_as_possible;
    }
    std::string describe() const override { return "the last tells of other nodes"; }

private:
    /// I/O loops add to it on their threads.
    struct Count {
        std::atomic<std::size_t> sessions{0};
        bool is_complete = false;
    };

    void take_count() {
        if (!count_ || !count_->is_complete) return;
        sessions_ = count_->sessions;
        count_.reset();
    }

    transport::TransportControl& transport_;
    std::shared_ptr<Count> count_;    ///< under way
    std::size_t sessions_ = SIZE_MAX; ///< by the last complete count
};

} // namespace muster

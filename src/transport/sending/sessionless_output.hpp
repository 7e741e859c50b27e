// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Sends tells to a peer without sessions: as bare frames, at most once (wire.md, Credit).
#include "tell_output.hpp"
#include "tell_queues.hpp"
#include "transport/link/credit.hpp"

namespace muster::transport {

class SessionlessOutput final : public TellOutput {
public:
    SessionlessOutput(Context& context, TellQueues& queues, Allowance& credit) noexcept
        : context_(context), queues_(queues), credit_(credit) {}

    std::size_t collect(SendBatch& batch) override;
    void written(bool succeeded) override;
    bool sleep() override { return credit_.is_used_up() || queues_.sleep(); }
    std::optional<Instant> flush_deadline(wire::GoodbyeReason reason) override;
    void detach() override;

private:
    Context& context_;
    TellQueues& queues_;
    Allowance& credit_;
    std::vector<Slice> parts_;
    std::size_t turn_ = 0;
    LaneQueue* lane_ = nullptr; ///< of the send in flight
    LaneQueue::Taken taken_;
    std::optional<Instant> goodbye_at_;
};

} // namespace muster::transport

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Loopback delivers the tells to this node's own address, without a connection.
#include "transport/receiving/receive_budget.hpp"
#include "transport/sending/tell_queues.hpp"

namespace muster::transport {

/// Loopback has the lanes, gates and time budgets of a session, so that local tells get the same backpressure
/// as remote tells. Use the class on the Runtime's thread.
class Loopback {
public:
    Loopback(Context& context, ReceiveBudget& budget, TellQueues& queues) noexcept
        : context_(context), budget_(budget), queues_(queues) {}

    /// Returns when the queues are empty and asleep. `wake` has to be notified of new tells and opened gates.
    net::Task<void> run(net::Notifier& wake);

private:
    struct LaneState {
        FrameReader reader{std::numeric_limits<std::uint32_t>::max()};
        std::vector<Slice> parts; ///< taken from the queue; from `next` on not read yet
        std::size_t next = 0;
        LaneQueue::Taken taken; ///< `tells` counts down
        std::shared_ptr<ReceiveAccount> account;
    };
    /// The texts of `tell` are valid until the lane reads on.
    struct LocalTell {
        Tell tell;
        Slice payload;
        Slice head; ///< keeps the texts before a payload that is not in its frame
    };
    bool deliver_one(wire::Lane lane);
    static std::optional<LocalTell> read_tell(LaneState& lane);
    static bool read_around_payload(LaneState& lane, LocalTell& out);
    void hand_over(const std::optional<LocalTell>& local, const std::shared_ptr<ReceiveAccount>& account);
    bool is_paused(wire::Lane lane) const noexcept { return lanes_[lane].taken.tells != 0; }

    Context& context_;
    ReceiveBudget& budget_;
    TellQueues& queues_;
    wire::PerLane<LaneState> lanes_;
};

} // namespace muster::transport

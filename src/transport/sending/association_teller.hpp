// SPDX-License-Identifier: Apache-2.0
#pragma once
/// One thread's way into an association.
#include "gathering.hpp"
#include <memory>
#include <muster/transport/transport.hpp>

namespace muster::transport {

class LaneQueue;
class TellQueues;

/// Gathers what it can, and hands it over before whatever has to go by itself.
class AssociationTeller final : public Teller {
public:
    explicit AssociationTeller(std::shared_ptr<TellQueues> queues);
    ~AssociationTeller() override;
    TellResult tell(const Tell& tell) override;
    TellResult tell_in_place(const Tell& tell, std::size_t payload_bytes, PayloadWriter write) override;
    void flush() override;

private:
    bool goes_alone(const Tell& tell) const noexcept;
    TellResult make_room(std::size_t payload_bytes);
    void hand_over();

    const std::shared_ptr<TellQueues> queues_;
    LaneQueue& lane_; ///< the ordinary one
    Gathering gathering_;
};

} // namespace muster::transport

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// One thread's way into an association.
#include "addressed_tells.hpp"
#include "base/fork.hpp"
#include "gathering.hpp"
#include "transport/teller.hpp"
#include <memory>
#include <utility>

namespace muster::transport {

class LaneQueue;
class TellQueues;

/// The batcher before an Outbox. It gathers what it can, and hands it over before whatever has to go by
/// itself.
///
/// A batch has one of two forms, by the kind of its targets. Paths given as text are usually few: Gathering
/// remembers their numbers, and encodes the frames outside the Outbox's lock. ActorAddresses may be millions,
/// and only the Outbox knows their numbers: AddressedTells keeps the tells, which are encoded under that
/// lock.
///
/// The lane counts the Tellers that have a batch, so that a peer's leave waits for it (leave.md). No batch
/// begins once the peer leaves.
class AssociationTeller final : public Teller {
public:
    explicit AssociationTeller(std::shared_ptr<TellQueues> queues);
    ~AssociationTeller() override;
    TellResult tell(const Tell& tell) override;
    void flush() override;

private:
    bool goes_alone(const Tell& tell) const noexcept;
    std::optional<TellResult> tell_addressed(const Tell& tell);
    TellResult tell_alone(const Tell& tell);
    TellResult tell_without_room(Outbox::Put refusal, const Tell& tell);
    Outbox::Put make_room(std::size_t payload_bytes);
    /// Call it with nothing gathered. False if the peer leaves.
    bool begin_batch() noexcept;
    void hand_over();
    void hand_over_addressed();
    void report_lost(std::size_t tells);

    const std::shared_ptr<TellQueues> queues_;
    const ForkStamp fork_stamp_{};
    LaneQueue& lane_; ///< the ordinary one
    // At most one of these has tells.
    AddressedTells addressed_;
    Gathering gathering_;
    bool has_batch_ = false;             ///< the lane counts it, until hand_over()
    const char* plain_target_ = nullptr; ///< the last one that was not the view of an address
};

/// The Teller of a route without an association.
class PlainTeller final : public Teller {
public:
    explicit PlainTeller(TellRoute route) noexcept : route_(std::move(route)) {}
    TellResult tell(const Tell& tell) override { return route_.tell(tell); }
    void flush() override {}

private:
    const TellRoute route_;
};

} // namespace muster::transport

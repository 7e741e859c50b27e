// SPDX-License-Identifier: Apache-2.0
#pragma once
/// CellHost: what the cells of one type on one loop share, and what they need from their shards.
#include "ask_expiry.hpp"
#include "entities/runtime/commits/saving.hpp"
#include "entities/runtime/commits/start_queue.hpp"
#include "entities/runtime/commits/verify_queue.hpp"
#include "entities/runtime/durable_messages/send_wakes.hpp"
#include "entities/runtime/turns/turns.hpp"

namespace muster::sharding {

class Cell;

/// For the loop's thread.
class CellHost : public StartQueue::Keys {
public:
    CellHost(const CellHost&) = delete;
    CellHost& operator=(const CellHost&) = delete;

    /// Lets the cell go on, and destroys or returns it when it is done.
    virtual void drive(Cell& cell) = 0;
    /// Null for a key without a cell, also if it is dormant.
    virtual Cell* find(Shard shard, std::string_view key) = 0;
    virtual bool has_borrowed_keys(Shard shard) = 0;
    virtual bool has_lost_states(Shard shard) const = 0;
    virtual KeyFence next_fence(Shard shard) = 0;
    virtual KeyFence sent_floor(Shard shard) const = 0;
    /// Null if this node has not started the type.
    virtual std::shared_ptr<ActorSender> sender_for(const std::type_info& tag) = 0;

    ActorContext& context() const noexcept { return context_; }
    ActorLoop& loop() const noexcept { return *loop_; }
    HostQueue& queue() const noexcept { return context_.group->hosting().queue_of(index_); }
    Turns& turns() noexcept { return turns_; }
    LoopMemory& memory() noexcept { return memory_; }
    TurnMeter& meter() noexcept { return meter_; }
    AskExpiry& expiry() noexcept { return expiry_; }
    SavingServices& saving_services() noexcept { return saving_services_; }

protected:
    /// `index` is the loop's lowest shard.
    CellHost(ActorContext& context, std::shared_ptr<ActorLoop> loop, std::size_t index);
    ~CellHost() = default;

    const StartQueue& starts() const noexcept { return starts_; }

private:
    void on_memory_changed(bool is_full);

    ActorContext& context_;
    const std::shared_ptr<ActorLoop> loop_;
    const std::size_t index_;
    TurnMeter meter_{context_, *loop_, index_};
    LoopMemory memory_{[this](bool is_full) { on_memory_changed(is_full); }};
    AskExpiry expiry_{context_.type.handlers.size()};
    StartQueue starts_{context_, *loop_, *this};
    VerifyQueue verifications_{context_, *loop_};
    SendWakes send_wakes_{context_, *loop_, meter_.activity.sends};
    Turns turns_{context_, loop_, memory_, meter_};
    SavingServices saving_services_;
};

} // namespace muster::sharding

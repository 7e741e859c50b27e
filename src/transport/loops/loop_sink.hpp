// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The sink of one I/O loop, and the start of its detours (io-loops.md, Delivery).
#include "node_side.hpp"
#include <unordered_map>

namespace muster::transport {

/// Gives each batch to the receiver of its lane, and what that leaves to the lane's detour. Whatever the
/// receivers have gathered is flushed before a detour's tells leave, so a tell on a detour overtakes none
/// that came before it. The thread of the I/O loop.
class LoopSink final : public RemoteMessageSink, public std::enable_shared_from_this<LoopSink> {
public:
    /// With so many bytes on its detour a lane pauses until they are delivered.
    static constexpr std::size_t detour_bytes_max = std::size_t{256} << 10;

    /// Without a `receiver` every tell takes the detour.
    LoopSink(Context& loop, std::size_t index, WayToNode node,
             std::unique_ptr<LoopReceiver> receiver) noexcept;
    ~LoopSink() override;
    LoopSink(const LoopSink&) = delete;
    LoopSink& operator=(const LoopSink&) = delete;

    void deliver(std::string_view target_path, std::string_view manifest, const Slice& payload,
                 std::optional<std::string_view> sender_path) override;
    void deliver_batch(std::span<const ReceivedTell> tells) override;

    /// Hands on everything that was delivered so far.
    void flush();
    /// The node's loop may be waiting for a gate that has opened.
    void on_gate_opened() const;
    /// Forgets the lanes that have been idle since the last call.
    void trim();
    /// Flushes, and releases the receiver. Nothing is delivered afterwards.
    void stop();

private:
    class Lane;
    Lane& lane_of(const ReceivedTell& tell);
    void post_flush();

    Context& loop_;
    const std::size_t index_; ///< of that loop
    const WayToNode node_;
    std::unique_ptr<LoopReceiver> receiver_;
    std::unordered_map<const DeliveryGate*, std::unique_ptr<Lane>> lanes_;
    std::vector<DetourBatch> batches_; ///< of this iteration
    bool is_flush_posted_ = false;
    bool is_stopped_ = false;
};

/// For a sink that accepts calls on I/O loops. Each call passes `gate`.
std::unique_ptr<LoopReceiver> receiver_that_calls(std::shared_ptr<RemoteMessageSink> sink,
                                                  std::shared_ptr<RuntimeGate> gate);

} // namespace muster::transport

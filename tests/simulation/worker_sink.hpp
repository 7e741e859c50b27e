// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The recipients of a process in a scenario with workers, and their invariants.
#include <deque>
#include <map>
#include <muster/sim/world.hpp>

namespace muster::sim {

/// Gives each path a mailbox on a worker. Its handler must get exactly the tells that arrived, in their
/// order. `arrivals` sees each tell first, and checks its way through the network.
class WorkerSink final : public RemoteMessageSink {
public:
    /// Each tell keeps its worker busy for `cost`, which must outlive this object.
    WorkerSink(World& world, std::size_t node, const Duration& cost,
               std::shared_ptr<RemoteMessageSink> arrivals)
        : world_(world), node_(node), cost_(cost), arrivals_(std::move(arrivals)) {}

    void deliver(std::string_view target_path, std::string_view manifest, const Slice& payload,
                 std::optional<std::string_view> sender_path) override;
    void deliver_batch(std::span<const ReceivedTell> tells) override;
    /// The tells that have arrived and are not handled yet.
    std::size_t waiting() const noexcept;

private:
    struct Recipient {
        net::Runtime* worker = nullptr;
        std::deque<Hash128> waiting;
        SinkMailbox mailbox;
    };

    Recipient& recipient_at(std::string_view path);
    void handle(Recipient& recipient, const Delivery& tell);

    World& world_;
    std::size_t node_;
    const Duration& cost_;
    std::shared_ptr<RemoteMessageSink> arrivals_;
    std::map<std::string, Recipient, std::less<>> recipients_;
};

/// Runs `action` on the worker `index` (modulo their number) of a running node, unless its process ends
/// first. Without workers it runs at once, as on a thread of the application.
void run_on_worker(World::Node& node, std::size_t index, UniqueFunction<void()> action);

} // namespace muster::sim

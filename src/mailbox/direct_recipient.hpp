// SPDX-License-Identifier: Apache-2.0
#pragma once
/// How a recipient of the library's own takes its tells on an I/O loop (internals/workers.md, Delivery on I/O
/// loops). transport/loop_receiver.hpp defines *detour* and *fence*.
#include "inbox.hpp"
#include <memory>
#include <vector>

namespace muster::detail::mail {

/// One I/O loop's letters for all loops of a node. Loop 0 is the node's own, and loop 1 + i is worker i. Not
/// thread-safe.
class InboxBatches {
public:
    /// `inboxes` is by loop. They outlive this object.
    explicit InboxBatches(const std::vector<Inbox*>& inboxes) {
        batches_.reserve(inboxes.size());
        for (Inbox* const inbox : inboxes) batches_.push_back(std::make_unique<LetterBatch>(*inbox));
    }

    LetterBatch& of(std::size_t loop) const noexcept { return *batches_[loop]; }
    void flush() const noexcept {
        for (const auto& batch : batches_) batch->flush();
    }

private:
    std::vector<std::unique_ptr<LetterBatch>> batches_;
};

/// Thread-safe.
class DirectRecipient {
public:
    enum class Way : std::uint8_t {
        Direct, ///< the recipient has taken the tell
        Detour, ///< the tell needs the node's loop, and it does no harm if a later one overtakes it
        Fence,  ///< the tell needs the node's loop, and the later tells of its lane must follow it
    };

    /// On an I/O loop. `tell` has a sender. It must not block, call the application or end a handler.
    virtual Way take(const ReceivedTell& tell, const Origin& origin, const InboxBatches& batches) = 0;

protected:
    ~DirectRecipient() = default;
};

/// A Dispatcher::Handler whose tells are offered to `recipient` first, if they arrive on an I/O loop.
struct DirectHandler {
    void operator()(const Delivery& tell) const { on_node_loop(tell); }

    Dispatcher::Handler on_node_loop;
    DirectRecipient* recipient = nullptr; ///< on_node_loop keeps it alive
};

} // namespace muster::detail::mail

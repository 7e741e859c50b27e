// SPDX-License-Identifier: Apache-2.0
#pragma once
/// NodeBudgets holds the memory limits and the state that all loops of a node share, so that adding I/O loops
/// does not multiply a limit (io-loops.md, Budgets).
#include "base/once_a_minute.hpp"
#include "retained.hpp"
#include "seen_aliases.hpp"
#include "side_source.hpp"
#include "transport/link/block_pool.hpp"
#include "transport/link/memory_budget.hpp"
#include "transport/session/uplink.hpp"
#include "wire/recipient_gate.hpp"
#include <algorithm>
#include <atomic>
#include <cstdint>
#include <memory>
#include <muster/transport/tcp.hpp>
#include <utility>

namespace muster::wire {
class ShapeDirectory;
}

namespace muster::transport {

inline std::shared_ptr<wire::ExcessBudget> excess_budget_of(const TcpTransportOptions& options,
                                                            wire::SinkBounds::Clock clock) {
    return std::make_shared<wire::ExcessBudget>(
        wire::ExcessLimits{.bytes_max = 4 * std::min(options.retained_bytes_max, SIZE_MAX / 8),
                           .burst_bytes = options.association_bytes_max},
        std::make_unique<wire::SinkBounds>(std::move(clock)));
}

/// Thread-safe.
struct NodeBudgets {
    /// `options` have no limit left at 0 that follows from others.
    NodeBudgets(const TcpTransportOptions& options, wire::SinkBounds::Clock clock)
        : retained(std::make_shared<RetainedBytes>(options.retained_bytes_max)),
          kept(std::make_shared<RetainedBytes>(options.retained_bytes_max)),
          assembly(options.assembly_bytes_max), aside(options.assembly_bytes_max),
          texts(options.interned_bytes_max), text_credits(options.interned_bytes_max),
          excess(excess_budget_of(options, std::move(clock))) {}

    const std::shared_ptr<RetainedBytes> retained;    ///< receive buffers; each counts whole
    const std::shared_ptr<RetainedBytes> kept;        ///< copies and assembled tells that sinks keep
    MemoryBudget assembly;                            ///< for frames of which only a part has arrived
    MemoryBudget aside;                               ///< for what has arrived of stalled tells
    MemoryBudget texts;                               ///< that peers have interned
    MemoryBudget text_credits;                        ///< granted to members for wide numbers
    const std::shared_ptr<wire::ExcessBudget> excess; ///< of held recipients
    const std::shared_ptr<BlockPool> blocks = std::make_shared<BlockPool>();
    /// Rises whenever a lane waits for assembly memory, which a stalled tell on another loop may hold.
    std::atomic<std::uint64_t> assembly_shortages{0};

    // See Context::level_of().
    OnceAMinute quarantine_warning;
    SeenAliases aliases;

    // Sums of a BudgetShare for each loop.
    std::atomic<std::size_t> credit_windows{0};
    std::atomic<std::size_t> receive_accounts{0};
    std::atomic<std::size_t> inbound_links{0};
    std::atomic<std::size_t> stranger_links{0};
    std::atomic<std::size_t> inbound_sessions{0};
    std::atomic<std::size_t> associations{0};

    const std::shared_ptr<Uplink> uplink = std::make_shared<Uplink>();
    SideSource side;
    std::shared_ptr<wire::ShapeDirectory> shapes; ///< set before any connection opens; may stay null
};

/// One owner's part of a sum in NodeBudgets, which it gives back at its end. Loops check a sum and then add
/// to it, so each of them may exceed a limit by one item. One thread at a time.
class BudgetShare {
public:
    using Sum = std::atomic<std::size_t> NodeBudgets::*;

    BudgetShare(const std::shared_ptr<NodeBudgets>& budgets, Sum sum) noexcept
        : sum_(budgets, &(*budgets.*sum)) {}
    ~BudgetShare() { set(0); }
    BudgetShare(const BudgetShare&) = delete;
    BudgetShare& operator=(const BudgetShare&) = delete;

    void set(std::size_t own) noexcept {
        const std::size_t before = std::exchange(own_, own);
        if (own != before) sum_->fetch_add(own - before, std::memory_order_relaxed);
    }
    std::size_t own() const noexcept { return own_; }
    std::size_t total() const noexcept { return sum_->load(std::memory_order_relaxed); }
    std::size_t of_others() const noexcept { return total() - own_; }

private:
    const std::shared_ptr<std::atomic<std::size_t>> sum_;
    std::size_t own_ = 0;
};

} // namespace muster::transport

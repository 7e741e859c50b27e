// SPDX-License-Identifier: Apache-2.0
#pragma once
/// StoreAlarms: what the types of one node notice about their databases. It logs each finding once for all of
/// them. Any thread.
#include "node/node_internals.hpp"
#include <atomic>
#include <map>
#include <muster/sharding/entity_store.hpp>
#include <mutex>
#include <set>

namespace muster::sharding {

class StoreAlarms {
public:
    explicit StoreAlarms(NodeInternals node) : node_(std::move(node)) {}
    static std::shared_ptr<StoreAlarms> of(const NodeInternals& node);

    /// The database has lost commits that were made under this generation.
    void note_rewound(const std::string& type, std::uint64_t generation);
    /// The highest such generation, or 0.
    std::uint64_t rewound_generation() const noexcept { return rewound_generation_; }

    /// This node fetches the type's due rows, or knows the host that does.
    void note_polled(const std::string& type, Instant now);
    /// The poller of `type` has found it.
    void note_overdue(const std::string& type, const OverdueEntityType& overdue, Now now);

private:
    const NodeInternals node_;
    std::atomic<std::uint64_t> rewound_generation_{0};
    std::mutex mutex_;
    std::map<std::string, Instant> silent_until_; ///< by type
};

} // namespace muster::sharding

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// WakeWindow: wakes keys for their reminders, and says how many more their hosts can take.
#include "entities/shards/group/group_impl.hpp"
#include <map>
#include <muster/sharding/entity_store.hpp>
#include <set>

namespace muster::sharding {

/// On the node's loop, while the group has a core. Any thread may destroy it.
class WakeWindow : public std::enable_shared_from_this<WakeWindow> {
public:
    /// Per host. Further keys are left to the store, which offers them again.
    static constexpr std::size_t keys_max = 2048;

    /// `on_room` is called when a host's window has emptied to half.
    WakeWindow(std::shared_ptr<ShardGroup::Impl> group, std::function<void()> on_room) noexcept
        : group_(std::move(group)), on_room_(std::move(on_room)) {}

    /// The slowest host decides, but one that has stalled does not hold up the others.
    std::size_t room(Instant now);
    void wake(std::vector<DueRowName> rows, WallTime due_by, Instant now);

private:
    /// What the store has offered for a key since its last Wake.
    struct Offers {
        std::set<std::string> senders;
        bool has_any = false;
    };
    struct HostWindow {
        std::map<std::string, Offers> keys; ///< each has a Wake under way
        Instant progressed_at{};
        bool has_progressed = false; ///< since the last room()
    };

    NodeId host_of(std::size_t shard) const;
    void note(Offers& offers, std::span<const DueRowName> rows);
    void send(NodeId host, const std::string& key, Offers& offers);
    void on_reply(NodeId host, const std::string& key, bool is_handled);

    const std::shared_ptr<ShardGroup::Impl> group_;
    const std::function<void()> on_room_;
    std::map<NodeId, HostWindow> hosts_; ///< NodeId::None has the keys without an owner
    WallTime due_by_{};
    std::size_t senders_ = 0; ///< of all Offers
};

} // namespace muster::sharding

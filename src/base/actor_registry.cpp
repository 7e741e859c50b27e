// SPDX-License-Identifier: Apache-2.0
#include "actor_registry.hpp"

#include "text_hash.hpp"
#include <boost/unordered/unordered_flat_set.hpp>
#include <memory>
#include <mutex>
#include <optional>
#include <type_traits>
#include <unordered_map>

namespace muster::detail {
namespace {

/// Has the hash of the path, so that a table grows without reading a cell.
struct HashedCell {
    std::size_t hash;
    ActorCell* cell;
};
struct HashedPath {
    std::size_t hash;
    std::string_view path;
};
struct ActorPathHash {
    using is_transparent = void;
    using is_avalanching = std::true_type;
    std::size_t operator()(const auto& key) const noexcept { return key.hash; }
};
struct SameActorPath {
    using is_transparent = void;
    bool operator()(const HashedCell& a, const HashedCell& b) const noexcept { return a.cell == b.cell; }
    bool operator()(const HashedPath& a, const HashedCell& b) const noexcept {
        return a.hash == b.hash && a.path == b.cell->path();
    }
    bool operator()(const HashedCell& a, const HashedPath& b) const noexcept { return (*this)(b, a); }
};

/// False if its last reference is gone, so that another thread is about to free it.
bool try_retain(ActorCell& cell) noexcept {
    std::uint32_t count = cell.references.load(std::memory_order_relaxed);
    while (count != 0)
        if (cell.references.compare_exchange_weak(count, count + 1, std::memory_order_relaxed)) return true;
    return false;
}

/// The addresses of one node. Its functions are called under `mutex()`.
class NodeActors final : public ActorNode {
public:
    NodeActors(const Address& node, std::mutex& mutex)
        : ActorNode{next_serial(), node, node.to_string()}, mutex_(mutex) {}

    ActorCell& add(std::string_view path) {
        const std::size_t hash = hash_of_text(path);
        if (const auto found = by_path_.find(HashedPath{hash, path}); found != by_path_.end()) {
            if (try_retain(*found->cell)) return *found->cell;
            by_path_.erase(found);
        }
        ActorCell& cell = cells_.allocate(*this, path);
        try {
            by_path_.insert(HashedCell{hash, &cell});
        } catch (...) {
            cells_.deallocate(cell);
            throw;
        }
        return cell;
    }
    void remove(ActorCell& cell) noexcept {
        by_path_.erase(HashedCell{hash_of_text(cell.path()), &cell});
        cells_.deallocate(cell);
        if (is_idle() && by_path_.bucket_count() > buckets_kept) by_path_ = Paths{};
    }
    bool is_idle() const noexcept { return cells_.size() == 0; }
    std::mutex& mutex() const noexcept { return mutex_; }

private:
    using Paths = boost::unordered_flat_set<HashedCell, ActorPathHash, SameActorPath>;
    static constexpr std::size_t buckets_kept = 256;

    static std::uint32_t next_serial() noexcept {
        static std::atomic<std::uint32_t> nodes{0};
        return nodes.fetch_add(1, std::memory_order_relaxed);
    }

    std::mutex& mutex_;
    ActorCells cells_;
    Paths by_path_; ///< lacks a cell that is about to be freed, if it has a successor
};

/// Some of the nodes, under one lock. Those without addresses are dropped whenever the number has doubled.
class alignas(64) ActorShard {
public:
    ActorCell& add(const Address& node, std::string_view path) {
        const std::scoped_lock lock{mutex_};
        return actors_of(node).add(path);
    }
    /// Copies of a UniqueAddress share their Address, so that one is recognised by its pointer.
    ActorCell& add(const UniqueAddress& node, std::string_view path) {
        const std::scoped_lock lock{mutex_};
        if (last_incarnation_ && &last_incarnation_->address() == &node.address()) return last_->add(path);
        NodeActors& actors = actors_of(node.address());
        last_incarnation_ = node;
        return actors.add(path);
    }

private:
    static constexpr std::size_t idle_nodes_min = 8;

    NodeActors& actors_of(const Address& node) {
        if (!last_ || last_->address != node) {
            last_incarnation_.reset();
            last_ = &find_or_add(node);
        }
        return *last_;
    }
    NodeActors& find_or_add(const Address& node) {
        if (const auto found = nodes_.find(node); found != nodes_.end()) return *found->second;
        if (nodes_.size() >= sweep_at_) {
            last_ = nullptr;
            std::erase_if(nodes_, [](const auto& entry) { return entry.second->is_idle(); });
            sweep_at_ = 2 * nodes_.size() + idle_nodes_min;
        }
        return *nodes_.emplace(node, std::make_unique<NodeActors>(node, mutex_)).first->second;
    }

    std::mutex mutex_;
    std::unordered_map<Address, std::unique_ptr<NodeActors>> nodes_;
    NodeActors* last_ = nullptr;
    std::optional<UniqueAddress> last_incarnation_; ///< has the address of last_
    std::size_t sweep_at_ = idle_nodes_min;
};

ActorShard& actor_shard_of(const Address& node) {
    // Never destroyed: an ActorAddress may live in a static object that dies later.
    static auto& shards = *new std::array<ActorShard, 64>{};
    const std::size_t hash = (node.host ? hash_of_text(*node.host) : 0) + node.port.value_or(0);
    return shards[hash % shards.size()];
}

} // namespace

ActorCell& register_actor(const Address& node, std::string_view path) {
    return actor_shard_of(node).add(node, path);
}

ActorCell& register_actor(const UniqueAddress& node, std::string_view path) {
    return actor_shard_of(node.address()).add(node, path);
}

void unregister_actor(ActorCell& cell) noexcept {
    auto& node = static_cast<NodeActors&>(*cell.node);
    const std::scoped_lock lock{node.mutex()};
    node.remove(cell);
}

} // namespace muster::detail

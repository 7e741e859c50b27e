// SPDX-License-Identifier: Apache-2.0
#include "storage.hpp"

#include <muster/cluster/protocol/messages.hpp>

namespace muster::sharding {
namespace {

constexpr std::chrono::milliseconds identity_poll_interval{50};

std::shared_ptr<const StoreScope> scope_of(const NodeServices& node, std::string type) {
    const auto state = node.snapshot().state;
    return std::make_shared<const StoreScope>(
        StoreScope{state->self.address().system, state->self_data_center, std::move(type)});
}

} // namespace

Storage::Storage(NodeServices node, std::string type, std::shared_ptr<EntityStore> store)
    : node_(std::move(node)), scope_(scope_of(node_, std::move(type))), store_(std::move(store)) {}

std::shared_ptr<EntityStore> Storage::store() const {
    const std::scoped_lock lock{mutex_};
    return store_;
}

void Storage::stop() {
    std::unique_lock lock{mutex_};
    const auto store = std::move(store_);
    const auto waiting = std::exchange(waiting_, {});
    lock.unlock();
}

void Storage::generation(EntityStore::Done<std::uint64_t> done) {
    std::unique_lock lock{mutex_};
    if (generation_ != 0) {
        lock.unlock();
        return done(known_generation());
    }
    waiting_.push_back(std::move(done));
    if (waiting_.size() > 1) return;
    lock.unlock();
    node_.post([self = shared_from_this()] { self->ask_for_generation(); });
}

/// On the node's loop.
void Storage::ask_for_generation() {
    const auto open = store();
    if (!open) return;
    const std::optional<ClusterId> id = node_.cluster_id();
    if (!id)
        return node_
            .call_after(identity_poll_interval, [self = shared_from_this()] { self->ask_for_generation(); })
            .detach();
    open->generation(scope_->cluster, std::to_string(id->formed_at_ms) + '/' + std::to_string(id->number),
                     [weak = weak_from_this()](const result<std::uint64_t>& generation) {
                         if (const auto self = weak.lock()) self->on_generation(generation);
                     });
}

void Storage::on_generation(const result<std::uint64_t>& generation) {
    std::unique_lock lock{mutex_};
    if (generation) generation_ = *generation;
    auto waiting = std::exchange(waiting_, {});
    lock.unlock();
    for (auto& done : waiting) done(generation);
}

} // namespace muster::sharding

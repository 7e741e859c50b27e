// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Storage: the EntityStore of one type on one node. Any thread.
#include <boost/asio/use_awaitable.hpp>
#include <muster/node/services.hpp>
#include <muster/sharding/entity_store.hpp>
#include <mutex>

namespace muster::sharding {

class Storage : public std::enable_shared_from_this<Storage> {
public:
    Storage(NodeServices node, std::string type, std::shared_ptr<EntityStore> store);

    const std::shared_ptr<const StoreScope>& scope() const noexcept { return scope_; }
    /// Null after stop().
    std::shared_ptr<EntityStore> store() const;
    /// That of this cluster, which the store is asked for until it has replied once.
    void generation(EntityStore::Done<std::uint64_t> done);
    /// 0 until then.
    std::uint64_t known_generation() const noexcept { return generation_; }
    void stop();

    /// Awaits `start(store, done)`.
    template <class T, class Start>
    boost::asio::awaitable<result<T>> call(Start start) {
        return detail::initiate<result<T>>(
            node_.executor(), boost::asio::use_awaitable,
            [this, start = std::move(start)](EntityStore::Done<T> done) mutable {
                if (const auto open = store()) start(*open, std::move(done));
            });
    }

private:
    void ask_for_generation();
    void on_generation(const result<std::uint64_t>& generation);

    const NodeServices node_;
    const std::shared_ptr<const StoreScope> scope_;
    std::atomic<std::uint64_t> generation_{0};
    mutable std::mutex mutex_;
    std::shared_ptr<EntityStore> store_;
    std::vector<EntityStore::Done<std::uint64_t>> waiting_; ///< at most one per starting entity
};

} // namespace muster::sharding

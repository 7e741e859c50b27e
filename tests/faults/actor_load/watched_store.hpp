// SPDX-License-Identifier: Apache-2.0
#pragma once
/// An EntityStore in front of a real one. It records claims and saves, can hold saves back after the node has
/// checked its lease, and can remove the fence.
#include "journal.hpp"
#include <future>
#include <mutex>

namespace actor_load {

class WatchedStore final : public muster::EntityStore {
public:
    WatchedStore(std::shared_ptr<EntityStore> store, const Journal& journal, bool fences)
        : store_(std::move(store)), journal_(journal), fences_(fences) {}

    void hold() {
        const std::scoped_lock lock{mutex_};
        holds_ = true;
    }
    /// Sends the held saves, and waits for their outcomes.
    void release() {
        std::unique_lock lock{mutex_};
        holds_ = false;
        auto held = std::exchange(held_, {});
        lock.unlock();
        for (Save& call : held) {
            const auto finished = std::make_shared<std::promise<void>>();
            const auto future = finished->get_future();
            call.done = [done = std::move(call.done), finished](muster::result<void> outcome) mutable {
                done(std::move(outcome));
                finished->set_value();
            };
            send(std::move(call));
            future.wait();
        }
    }

    void load(muster::KeyClaim claim, Done<muster::StoredState> done) override {
        if (!is_entity(claim)) return store_->load(std::move(claim), std::move(done));
        journal_.add("claim", claim.key, owner_of(claim));
        store_->load(filter(claim),
                     [this, claim, done = std::move(done)](muster::result<muster::StoredState> row) mutable {
                         if (row) journal_.add("claimed", claim.key, owner_of(claim));
                         done(std::move(row));
                     });
    }
    void save(muster::KeyClaim claim, std::uint64_t version, std::string state, Done<void> done) override {
        if (!is_entity(claim))
            return store_->save(std::move(claim), version, std::move(state), std::move(done));
        Save call{std::move(claim), version, std::move(state), std::move(done)};
        std::unique_lock lock{mutex_};
        if (holds_) {
            journal_.add("held", call.claim.key);
            return held_.push_back(std::move(call));
        }
        lock.unlock();
        send(std::move(call));
    }

    void generation(std::string cluster, std::string identity, Done<std::uint64_t> done) override {
        store_->generation(std::move(cluster), std::move(identity), std::move(done));
    }
    void erase(muster::KeyClaim claim, std::uint64_t version, Done<void> done) override {
        store_->erase(filter(claim), version, std::move(done));
    }
    void set_reminder(muster::KeyClaim claim, muster::StoredReminder reminder, Done<void> done) override {
        store_->set_reminder(filter(claim), std::move(reminder), std::move(done));
    }
    void clear_reminder(muster::KeyClaim claim, std::string name, std::uint64_t sequence,
                        Done<void> done) override {
        store_->clear_reminder(filter(claim), std::move(name), sequence, std::move(done));
    }
    void reminders_of(muster::KeyClaim claim, muster::WallTime due_by,
                      Done<std::vector<muster::StoredReminder>> done) override {
        store_->reminders_of(filter(claim), due_by, std::move(done));
    }
    void take_due(std::shared_ptr<const muster::StoreScope> scope, muster::WallTime now,
                  muster::WallTime retry_at, std::size_t count_max,
                  Done<std::vector<std::string>> done) override {
        store_->take_due(std::move(scope), now, retry_at, count_max, std::move(done));
    }

private:
    struct Save {
        muster::KeyClaim claim;
        std::uint64_t version = 0;
        std::string state;
        Done<void> done;
    };

    static bool is_entity(const muster::KeyClaim& claim) { return !claim.scope->type.starts_with("muster."); }

    /// Only a name: the checker does not compare fences.
    static std::string owner_of(const muster::KeyClaim& claim) {
        const muster::KeyFence& fence = claim.fence;
        return std::to_string(fence.token.epoch) + '.' + std::to_string(fence.token.counter) + '.' +
               std::to_string(fence.activation);
    }

    muster::KeyClaim filter(muster::KeyClaim claim) const {
        if (!fences_) claim.fence = {1, {1, 1}, 1};
        return claim;
    }

    void send(Save call) {
        const std::string owner = owner_of(call.claim);
        journal_.add("write", call.claim.key, owner, call.version);
        auto record = [this, key = call.claim.key, owner, version = call.version,
                       done = std::move(call.done)](muster::result<void> outcome) mutable {
            if (outcome)
                journal_.add("written", key, owner, version);
            else if (outcome.error() == muster::Errc::fenced)
                journal_.add("fenced", key, owner, version);
            done(std::move(outcome));
        };
        store_->save(filter(call.claim), call.version, std::move(call.state), std::move(record));
    }

    const std::shared_ptr<EntityStore> store_;
    const Journal& journal_;
    const bool fences_;
    std::mutex mutex_;
    bool holds_ = false;
    std::vector<Save> held_;
};

} // namespace actor_load

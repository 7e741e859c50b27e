// SPDX-License-Identifier: Apache-2.0
#include "support.hpp"

#include "entities/store/row_names.hpp"
#include <algorithm>
#include <condition_variable>
#include <fmt/format.h>
#include <thread>

namespace muster::store::test {

std::shared_ptr<EntityStore> DatabaseSite::open_with(Timeouts timeouts) {
    return open_at(location(), timeouts);
}

std::shared_ptr<EntityStore> open_at(const std::string& location, Timeouts timeouts) {
    return start_store(make_database(location, timeouts).value(), timeouts).value();
}

const std::shared_ptr<const StoreScope>& accounts() {
    static const auto scope = std::make_shared<const StoreScope>(StoreScope{"shop", "eu", "accounts"});
    return scope;
}

std::string key_page(EntityStore& store, StoredKeyQuery query) {
    Later<StoredKeyPage> later;
    store.list_stored_keys(accounts(), std::move(query), later.done());
    const auto page = later.get();
    if (!page) return page.error().message();
    std::string text;
    for (const auto& [key, version, bytes] : page->keys)
        text += key + ':' + std::to_string(version) + ':' + std::to_string(bytes) + ' ';
    return page->next ? text + '>' + *page->next : text;
}

KeyClaim owner(std::uint64_t n, std::string key) { return {accounts(), std::move(key), {1, {2, n}, 4}}; }

Later<StoredState> start_load(EntityStore& store, KeyClaim claim) {
    Later<StoredState> later;
    store.load(std::move(claim), later.done());
    return later;
}

Later<void> start_save(EntityStore& store, KeyClaim claim, std::uint64_t version, std::string state) {
    Later<void> later;
    store.save(std::move(claim), version, std::move(state), later.done());
    return later;
}

Later<void> start_commit(EntityStore& store, KeyClaim claim, std::uint64_t version, TurnChanges changes) {
    Later<void> later;
    store.commit_checked_turns(std::move(claim), version, {.changes = std::move(changes)},
                               [done = later.done()](const result<CommitVerdict>& verdict) mutable {
                                   if (!verdict) return done(verdict.error());
                                   if (*verdict == CommitVerdict::Applied) return done({});
                                   done(Error{Errc::io, "commit", "it was not applied"});
                               });
    return later;
}

ReminderChange send_to(std::string key, std::string name) {
    const WallTime due{is_send_name(name) ? 0 : 1};
    return {accounts(), std::move(key), std::move(name), due, WallTime{30}, "m"};
}

result<std::uint64_t> generation_of(EntityStore& store, std::string cluster, std::string identity) {
    Later<std::uint64_t> later;
    store.generation(std::move(cluster), std::move(identity), later.done());
    return later.get();
}

result<StoredState> load_now(EntityStore& store, KeyClaim claim) {
    return start_load(store, std::move(claim)).get();
}

result<StoredState> load_in(EntityStore& store, KeyClaim claim, std::uint64_t shard) {
    Later<StoredEntityRow> later;
    store.load_entity_row(std::move(claim), shard, later.done());
    const result<StoredEntityRow> row = later.get();
    if (!row) return row.error();
    return row->stored;
}

result<void> release_now(EntityStore& store, KeyClaim claim, std::uint64_t shard) {
    Later<void> later;
    store.release_claim(std::move(claim), shard, later.done());
    return later.get();
}

result<void> save_now(EntityStore& store, KeyClaim claim, std::uint64_t version, std::string state) {
    return start_save(store, std::move(claim), version, std::move(state)).get();
}

result<void> erase_now(EntityStore& store, KeyClaim claim, std::uint64_t version) {
    Later<void> later;
    store.erase(std::move(claim), version, later.done());
    return later.get();
}

result<void> remind(EntityStore& store, KeyClaim claim, std::string name, std::uint64_t sequence,
                    std::int64_t due, std::string message) {
    Later<void> later;
    store.set_reminder(std::move(claim),
                       {"ignored", std::move(name), sequence, WallTime{due}, std::move(message)},
                       later.done());
    return later.get();
}

result<void> forget(EntityStore& store, KeyClaim claim, std::string name, std::uint64_t sequence) {
    Later<void> later;
    store.clear_reminder(std::move(claim), std::move(name), sequence, later.done());
    return later.get();
}

std::vector<std::string> due_keys(EntityStore& store, std::int64_t now, std::int64_t retry_at,
                                  std::size_t count_max, std::shared_ptr<const StoreScope> scope) {
    Later<std::vector<DueRowName>> later;
    store.take_due_rows(std::move(scope), {{now}, {retry_at}, {now}, count_max}, later.done());
    const std::vector<DueRowName> rows = later.get().value();
    std::vector<std::string> keys;
    keys.reserve(rows.size());
    for (const DueRowName& row : rows) keys.push_back(row.key);
    return keys;
}

UnusedRowPage unused_rows(EntityStore& store) {
    Later<UnusedRowPage> later;
    store.list_unused_rows(accounts(), {}, later.done());
    UnusedRowPage page = later.get().value();
    std::ranges::sort(page.rows, {}, &UnusedRow::key);
    return page;
}

PruneOutcome prune_now(EntityStore& store, const UnusedRowPage& listed, std::uint64_t nth_owner) {
    KeyFence floor = owner(nth_owner).fence;
    ++floor.activation;
    Later<PruneOutcome> later;
    store.prune_rows(accounts(), {7, listed.rows, floor, listed.scan.server}, later.done());
    return later.get().value();
}

void claim_keys(EntityStore& store, std::uint64_t nth_owner, int count) {
    std::vector<Later<StoredState>> loads;
    loads.reserve(static_cast<std::size_t>(count));
    for (int key = 0; key < count; ++key)
        loads.push_back(start_load(store, owner(nth_owner, std::to_string(key))));
    for (const auto& load : loads) load.get().value();
}

std::string state_of(EntityStore& store, KeyClaim claim) {
    const auto loaded = load_now(store, std::move(claim));
    if (!loaded) return loaded.error().message();
    return std::to_string(loaded->version) + (loaded->state ? ":" + *loaded->state : "");
}

std::vector<std::string> reminders_at(EntityStore& store, KeyClaim claim, std::int64_t due_by) {
    Later<WaitingRowPage> later;
    store.read_waiting_rows(std::move(claim), {.reminders = {.due_by = {due_by}, .rows_max = 100}},
                            later.done());
    const std::vector<StoredReminder> reminders = later.get().value().rows;
    std::vector<std::string> texts;
    texts.reserve(reminders.size());
    for (const StoredReminder& r : reminders)
        texts.push_back(fmt::format("{}/{}#{}@{}={}", r.key, r.name, r.sequence, r.due.ms, r.message));
    return texts;
}

std::string noise(std::size_t size, std::uint32_t seed) {
    std::string bytes(size, '\0');
    for (char& byte : bytes) {
        seed = seed * 1664525 + 1013904223;
        byte = static_cast<char>(seed >> 24);
    }
    return bytes;
}

void eventually(const std::function<bool()>& condition) {
    for (int attempt = 0; !condition(); ++attempt) {
        if (attempt == 10'000) throw std::runtime_error("the condition never held");
        std::this_thread::sleep_for(5ms);
    }
}

std::shared_ptr<EntityStore> Intercepted::open(const std::string& location, Hook hook, Timeouts timeouts) {
    auto real = make_database(location, timeouts).value();
    return start_store(std::make_unique<Intercepted>(std::move(real), std::move(hook)), timeouts).value();
}

struct HeldStore::Shared {
    std::mutex mutex;
    std::condition_variable changed;
    bool is_held = false;
    std::vector<std::string> batches;
};

HeldStore::HeldStore(const std::string& location, Timeouts timeouts) : shared_(std::make_shared<Shared>()) {
    const auto hook = [shared = shared_](Intercepted::Batch batch, const auto& run) {
        std::string keys;
        for (const Request* request : batch) keys += (keys.empty() ? "" : " ") + request->claim.key;
        const std::scoped_lock lock{shared->mutex};
        shared->batches.push_back(keys);
        return run();
    };
    store = Intercepted::open(location, hook, timeouts);
}

void HeldStore::hold() {
    std::unique_lock lock{shared_->mutex};
    store->generation("held", "held", [shared = shared_](const result<std::uint64_t>& /*outcome*/) {
        std::unique_lock held{shared->mutex};
        shared->is_held = true;
        shared->batches.clear();
        shared->changed.notify_all();
        shared->changed.wait(held, [&shared] { return !shared->is_held; });
    });
    shared_->changed.wait(lock, [this] { return shared_->is_held; });
}

void HeldStore::release() {
    const std::scoped_lock lock{shared_->mutex};
    shared_->is_held = false;
    shared_->changed.notify_all();
}

std::vector<std::string> HeldStore::batches() const {
    const std::scoped_lock lock{shared_->mutex};
    return shared_->batches;
}

} // namespace muster::store::test

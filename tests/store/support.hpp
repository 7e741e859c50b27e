// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What the tests of all entity stores share.
#include "entities/sql/database_store.hpp"
#include <functional>
#include <future>
#include <gmock/gmock.h>

namespace muster {

template <class T>
void PrintTo(const result<T>& outcome, std::ostream* out) { // NOLINT(readability-identifier-naming)
    *out << (outcome ? "success" : outcome.error().message());
}

} // namespace muster

namespace muster::store::test {

using namespace std::chrono_literals;

/// An empty database for one test.
class Site {
public:
    virtual ~Site() = default;
    /// A further client, as another node would have.
    virtual std::shared_ptr<EntityStore> open() = 0;
};

/// For tests that expect no timeout, however slow the machine is.
inline constexpr Timeouts patient{60s, 60s};

class DatabaseSite : public Site {
public:
    std::shared_ptr<EntityStore> open() override { return open_with(patient); }
    std::shared_ptr<EntityStore> open_with(Timeouts timeouts);

    virtual std::string location() = 0;
    /// Runs statements as the administrator. Returns the first value of the last one.
    virtual std::string sql(const std::string& statements) = 0;
    /// An SQL literal.
    virtual std::string bytes_literal(const std::string& hex) = 0;
    /// From now on the database refuses to update the row of the key "bad", with the text "no such luck".
    virtual void reject_bad_key() = 0;
};

template <class Kind>
struct EngineOf {
    std::string name;
    std::function<std::unique_ptr<Kind>()> make;
    friend std::ostream& operator<<(std::ostream& out, const EngineOf& engine) { return out << engine.name; }
};
// Each test program defines these.
std::vector<EngineOf<Site>> all_engines();
std::vector<EngineOf<DatabaseSite>> database_engines();

std::shared_ptr<EntityStore> open_at(const std::string& location, Timeouts timeouts = patient);

const std::shared_ptr<const StoreScope>& accounts();
/// The claim of `key` in accounts() by its nth owner.
KeyClaim owner(std::uint64_t n, std::string key = "alice");

/// The result of a call, which it awaits.
template <class T>
class Later {
public:
    EntityStore::Done<T> done() {
        return [promise = promise_](result<T> outcome) { promise->set_value(std::move(outcome)); };
    }
    bool is_ready() const { return future_.wait_for(0s) == std::future_status::ready; }
    result<T> get() const { return future_.get(); }

private:
    std::shared_ptr<std::promise<result<T>>> promise_ = std::make_shared<std::promise<result<T>>>();
    std::shared_future<result<T>> future_ = promise_->get_future();
};

Later<StoredState> start_load(EntityStore& store, KeyClaim claim);
Later<void> start_save(EntityStore& store, KeyClaim claim, std::uint64_t version, std::string state);
/// Any verdict but Applied is an error.
Later<void> start_commit(EntityStore& store, KeyClaim claim, std::uint64_t version, TurnChanges changes);
/// The message "m" to a key of accounts(), which wakes at 30. It is due at 0 if `name` is that of a send, and
/// otherwise a reminder that is due at 1.
ReminderChange send_to(std::string key, std::string name);

// Calls that block.
result<std::uint64_t> generation_of(EntityStore& store, std::string cluster, std::string identity);
result<StoredState> load_now(EntityStore& store, KeyClaim claim);
result<StoredState> load_in(EntityStore& store, KeyClaim claim, std::uint64_t shard = 7);
result<void> release_now(EntityStore& store, KeyClaim claim, std::uint64_t shard = 7);
result<void> save_now(EntityStore& store, KeyClaim claim, std::uint64_t version, std::string state);
result<void> erase_now(EntityStore& store, KeyClaim claim, std::uint64_t version);
result<void> remind(EntityStore& store, KeyClaim claim, std::string name, std::uint64_t sequence,
                    std::int64_t due, std::string message = "");
result<void> forget(EntityStore& store, KeyClaim claim, std::string name, std::uint64_t sequence);
std::vector<std::string> due_keys(EntityStore& store, std::int64_t now, std::int64_t retry_at,
                                  std::size_t count_max = 100,
                                  std::shared_ptr<const StoreScope> scope = accounts());
/// "KEY:VERSION:BYTES " for each key, and ">NEXT"; or the error's message.
std::string key_page(EntityStore& store, StoredKeyQuery query);
/// The first page of accounts(), sorted by key.
UnusedRowPage unused_rows(EntityStore& store);
/// Of shard 7, as its nth owner would.
PruneOutcome prune_now(EntityStore& store, const UnusedRowPage& listed, std::uint64_t nth_owner = 1);
/// Claims the keys "0" to "count - 1".
void claim_keys(EntityStore& store, std::uint64_t nth_owner, int count);

/// "VERSION:STATE", "VERSION" without a state, or the error's message.
std::string state_of(EntityStore& store, KeyClaim claim);
/// "KEY/NAME#SEQUENCE@DUE=MESSAGE" for each reminder.
std::vector<std::string> reminders_at(EntityStore& store, KeyClaim claim, std::int64_t due_by = 1000);

/// Bytes that do not compress.
std::string noise(std::size_t size, std::uint32_t seed);

/// Returns once `condition` holds, and throws if it never does.
void eventually(const std::function<bool()>& condition);

// NOLINTBEGIN(readability-identifier-naming): matchers are named as those of GoogleTest
MATCHER(Succeeds, "") { return arg.has_value(); }
MATCHER(IsFenced, "") { return !arg && arg.error() == Errc::fenced; }
MATCHER_P2(FailsWith, code, text, "") {
    return !arg && arg.error() == code && arg.error().message().find(text) != std::string::npos;
}
// NOLINTEND(readability-identifier-naming)

/// A Database whose batches a test sees, delays or disturbs.
class Intercepted final : public Database {
public:
    using Batch = std::span<const Request* const>;
    /// `run` passes the batch on.
    using Hook = std::function<BatchResult(Batch, const std::function<BatchResult()>& run)>;

    static std::shared_ptr<EntityStore> open(const std::string& location, Hook hook,
                                             Timeouts timeouts = patient);
    Intercepted(std::unique_ptr<Database> real, Hook hook) : real_(std::move(real)), hook_(std::move(hook)) {}

    const std::string& name() const noexcept override { return real_->name(); }
    std::optional<Failure> connect(const std::stop_token& stop) override { return real_->connect(stop); }
    BatchResult run(Batch batch, const std::stop_token& stop) override {
        return hook_(batch, [&] { return real_->run(batch, stop); });
    }
    /// The hook does not see its batches.
    std::unique_ptr<Database> extra_connection() const override { return real_->extra_connection(); }

private:
    std::unique_ptr<Database> real_;
    Hook hook_;
};

/// A store whose thread can be held, so that the calls made meanwhile form one batch.
class HeldStore {
public:
    explicit HeldStore(const std::string& location, Timeouts timeouts = patient);
    HeldStore(const HeldStore&) = delete;
    HeldStore& operator=(const HeldStore&) = delete;
    ~HeldStore() { release(); }

    /// Occupies the thread with a call of its own.
    void hold();
    void release();
    /// The keys of each batch since hold(), joined with spaces.
    std::vector<std::string> batches() const;

    std::shared_ptr<EntityStore> store;

private:
    struct Shared;
    std::shared_ptr<Shared> shared_;
};

} // namespace muster::store::test

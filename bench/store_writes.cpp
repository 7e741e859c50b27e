// SPDX-License-Identifier: Apache-2.0
/// Durable updates through the entity store and through libpq alone, on the PostgreSQL that
/// MUSTER_ENTITY_STORE names. Prints one line of JSON, with the updates per second of each case and round.
///
///     store_writes [keys=10000] [rounds=3] [window_ms=1000]
#include "plain_sql.hpp"
#include <array>
#include <atomic>
#include <fmt/ranges.h>
#include <latch>
#include <muster/store/open.hpp>
#include <span>
#include <thread>

namespace muster::bench {
namespace {

using Clock = std::chrono::steady_clock;
constexpr const char* program = "store_writes";
constexpr std::size_t state_bytes = 100;

double per_second(long count, Clock::time_point start) {
    return static_cast<double>(count) / std::chrono::duration<double>(Clock::now() - start).count();
}

class StoreWriters {
public:
    StoreWriters(const char* url, long keys) : store_(open_entity_store(url).value()), keys_(keys) {
        std::latch claimed{keys};
        for (long key = 0; key < keys; ++key)
            store_->load(claim_of(key), [&claimed](const result<StoredState>& loaded) {
                if (!loaded) fail(program, loaded.error().message());
                claimed.count_down();
            });
        claimed.wait();
    }

    /// Every key saves again as soon as its last save is committed.
    double batched_rate(Clock::duration window) {
        const auto start = Clock::now();
        const std::uint64_t before = version_;
        std::latch ended{keys_};
        for (long key = 0; key < keys_; ++key) save_until(key, start + window, ended);
        ended.wait();
        return per_second(static_cast<long>(version_ - before), start);
    }

    /// One save at a time. It includes the way to the store's thread and back.
    double single_rate(Clock::duration window) {
        const auto start = Clock::now();
        long saves = 0;
        for (; Clock::now() < start + window; ++saves) {
            std::latch ended{1};
            save_until(saves % keys_, start, ended);
            ended.wait();
        }
        return per_second(saves, start);
    }

private:
    KeyClaim claim_of(long key) const { return {scope_, std::to_string(key), {1, {1, 1}, 1}}; }

    void save_until(long key, Clock::time_point end, std::latch& ended) {
        store_->save(claim_of(key), ++version_, std::string(state_bytes, 's'),
                     [=, this, &ended](const result<void>& saved) {
                         if (!saved) fail(program, saved.error().message());
                         if (Clock::now() < end) return save_until(key, end, ended);
                         ended.count_down();
                     });
    }

    std::shared_ptr<EntityStore> store_;
    long keys_;
    std::shared_ptr<const StoreScope> scope_ =
        std::make_shared<StoreScope>(StoreScope{"bench", "default", "accounts"});
    std::atomic<std::uint64_t> version_ = 0;
};

void run(const Options& options) {
    const char* const url = std::getenv("MUSTER_ENTITY_STORE");
    if (url == nullptr || *url == '\0')
        fail(program, "set MUSTER_ENTITY_STORE to the URL of an empty database");
    const long keys = options.number("keys", 10'000);
    const std::chrono::milliseconds window{options.number("window_ms", 1000)};
    PlainConnection{program, url}.execute(
        fmt::format("CREATE TABLE plain (key bigint PRIMARY KEY, state text) WITH (fillfactor = 70);"
                    "INSERT INTO plain SELECT n, repeat('s', {}) FROM generate_series(0, {} - 1) n",
                    state_bytes, keys));
    std::vector<PlainConnection> plain;
    for (int i = 0; i < 8; ++i)
        plain.emplace_back(program, url).prepare("update", "UPDATE plain SET state = $2 WHERE key = $1");
    const auto update = [state = std::string(state_bytes, 's')](PlainConnection& connection, long key) {
        connection.run("update", std::to_string(key), state);
    };
    StoreWriters writers{url, keys};
    writers.batched_rate({}); // gives each row a state

    std::map<std::string, std::vector<double>> rates;
    for (long round = 0; round < options.number("rounds", 3); ++round) {
        rates["plain-1"].push_back(plain_rate(std::span{plain}.first(1), keys, window, update));
        rates["single"].push_back(writers.single_rate(window));
        rates["plain-8"].push_back(plain_rate(plain, keys, window, update));
        rates["batched"].push_back(writers.batched_rate(window));
    }
    std::string cases;
    for (const auto& [name, values] : rates)
        cases += fmt::format(R"(, "{}": [{:.1f}])", name, fmt::join(values, ", "));
    fmt::print("{{\"keys\": {}{}}}\n", keys, cases);
}

} // namespace
} // namespace muster::bench

int main(int argc, char** argv) { muster::bench::run({muster::bench::program, argc, argv}); }

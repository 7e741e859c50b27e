// SPDX-License-Identifier: Apache-2.0
#pragma once
/// TypeMeter: what one type does on one node, and what goes wrong with it. Any thread.
#include "entities/store/store_meter.hpp"
#include "key_sketch.hpp"
#include "node/node_internals.hpp"
#include <deque>
#include <map>

namespace muster::sharding {

/// One thread at a time changes it, which needs no locked instruction.
class LoopCount {
public:
    void add(std::uint64_t n) noexcept { value_.store(value() + n, std::memory_order_relaxed); }
    void remove(std::uint64_t n) noexcept { value_.store(value() - n, std::memory_order_relaxed); }
    std::uint64_t value() const noexcept { return value_.load(std::memory_order_relaxed); }

private:
    std::atomic<std::uint64_t> value_{0};
};

/// The part that only one loop writes.
struct alignas(64) LoopActivity {
    struct Period {
        /// Adds one timed turn, which stands for `sample.turns`: none if it has not ended. Returns the key's
        /// entry in `by_time`.
        KeySketch::Entry& add_sample(std::size_t hash, std::string_view key, std::string_view manifest,
                                     const TurnTimes& sample);

        TurnTimes all;
        KeySketch by_turns;
        KeySketch by_time;
        std::map<std::size_t, Duration> logged; ///< the time in turns, by the hash of the key
    };

    LoopCount turns;
    LoopCount slow_turns;
    LoopCount letters;
    LoopCount sends;
    std::mutex mutex; ///< for the rest
    Distribution turn_us;
    Distribution wait_us;
    Recent<Period> recent;
};

class TypeMeter {
public:
    enum Mishap : std::uint8_t { FailedTurn, Refusal, LateReminder, FailedAsk };
    /// A reminder or a send that has failed and will be tried again.
    struct Retry {
        std::string error;
        Instant until{};
        std::size_t sends = 0; ///< that wait with it
    };
    /// By key, and "reminder NAME" or "send MANIFEST".
    using Retries = std::map<std::pair<std::string, std::string>, Retry>;
    /// Ordered by how much they matter.
    enum class Finding : std::uint8_t { OversizedState, StrandedRows, RewoundStore };
    /// A problem that is noted seldom, and so stays listed for a while.
    struct Notice {
        Finding finding{};
        std::string subject;  ///< a key, or for StrandedRows a type
        std::uint64_t size{}; ///< the bytes of a state, or the seconds by which rows are overdue
        Instant noted_at{};
    };
    static constexpr std::chrono::minutes notice_lifetime{10};

    struct Reading {
        std::array<FailureTally, 4> mishaps;
        Retries retries;
        std::vector<Notice> notices;
        std::shared_ptr<store::StoreMeter> store;
        std::vector<LoopActivity*> loops; ///< none for a type without turns
    };

    explicit TypeMeter(NodeInternals node) : node_(std::move(node)) {}
    static std::shared_ptr<TypeMeter> of(const NodeInternals& node, const std::string& type);

    LoopActivity& loop(std::size_t index);
    void set_store(std::shared_ptr<store::StoreMeter> store);
    /// `during` is a manifest or a hook. Without it, `key` is ignored.
    void note(Mishap mishap, const Error& why, std::string_view key = {}, std::string_view during = {});
    void note_failed_ask(const Error& why);
    /// Without a `pause` before the next attempt, it has succeeded, or is cancelled or replaced.
    void note_attempt(std::string_view key, std::string_view during, std::optional<Duration> pause);
    /// Only 0 ends the key's failing sends, since one that succeeds may be another sender's.
    void note_blocked_sends(std::string_view key, std::size_t sends);
    /// `key` has a state of that size, which is too large to be written quickly.
    void note_oversized_state(std::string_view key, std::size_t bytes);
    /// This type's database has due reminders or sends of `type`, which no member hosts.
    void note_stranded_rows(std::string_view type, std::chrono::seconds overdue);
    /// The database has lost acknowledged commits, as the row of `key` shows.
    void note_rewound_store(std::string_view key);
    Reading read(Instant now);

private:
    Retry* retry(std::string_view key, std::string_view during, Instant until);
    void add_notice(Finding finding, std::string_view subject, std::uint64_t size);
    void expire_notices(Instant now);

    const NodeInternals node_;
    std::mutex mutex_;
    std::deque<LoopActivity> loops_;
    Reading state_;
    std::atomic<bool> has_retries_{false};
};

/// Instant{} once the node has ended.
Instant time_of(const NodeInternals& node);

} // namespace muster::sharding

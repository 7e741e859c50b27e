// SPDX-License-Identifier: Apache-2.0
#include "type_meter.hpp"

#include "base/failed_asks.hpp"
#include "base/utf8.hpp"
#include "operator_text.hpp"
#include <fmt/format.h>
#include <muster/net/runtime.hpp>

namespace muster::sharding {
namespace {

/// Further ones count only as failed turns.
constexpr std::size_t noted_retries_max = 256;
constexpr std::size_t noted_error_bytes_max = 400;
/// Of one finding. Beyond them the smallest goes; the log and the counters have all.
constexpr std::size_t notices_max = 16;

} // namespace

Instant time_of(const NodeInternals& node) {
    Instant now{};
    node.with_runtime([&now](net::Runtime& runtime) { now = runtime.monotonic_now(); });
    return now;
}

KeySketch::Entry& LoopActivity::Period::add_sample(std::size_t hash, std::string_view key,
                                                   std::string_view manifest, const TurnTimes& sample) {
    all.add(sample);
    if (sample.turns > 0) by_turns.add(hash, key, sample.turns).add_sample(manifest, sample);
    // The weight has the whole estimate, so that a slow key stays in the sketch until its next sample.
    const auto weight = static_cast<std::uint64_t>(std::max(sample.total, sample.longest).count());
    KeySketch::Entry& entry = by_time.add(hash, key, weight);
    entry.add_sample(manifest, sample);
    return entry;
}

std::shared_ptr<TypeMeter> TypeMeter::of(const NodeInternals& node, const std::string& type) {
    return node.shared<TypeMeter>("meter of " + type, [&node] { return std::make_shared<TypeMeter>(node); });
}

LoopActivity& TypeMeter::loop(std::size_t index) {
    const std::scoped_lock lock{mutex_};
    while (loops_.size() <= index) state_.loops.push_back(&loops_.emplace_back());
    return loops_[index];
}

void TypeMeter::set_store(std::shared_ptr<store::StoreMeter> store) {
    const std::scoped_lock lock{mutex_};
    state_.store = std::move(store);
}

void TypeMeter::note(Mishap mishap, const Error& why, std::string_view key, std::string_view during) {
    const Instant now = time_of(node_);
    const auto error = [&why] { return std::string{utf8_front(failure_text(why), noted_error_bytes_max)}; };
    const std::scoped_lock lock{mutex_};
    if (mishap == FailedTurn && (during.starts_with("reminder ") || during.starts_with("send ")))
        if (Retry* const failing = retry(key, during, now)) failing->error = error();
    state_.mishaps[mishap].add(now, [&] {
        return during.empty() ? with_key_as_arguments(error())
                              : fmt::format("key {}, {}: {}", key_as_arguments(key), during, error());
    });
}

void TypeMeter::note_failed_ask(const Error& why) {
    node_.count("sharding.asks.failed");
    if (muster::detail::FailedAsks::is_problem(why)) note(FailedAsk, why);
}

TypeMeter::Retry* TypeMeter::retry(std::string_view key, std::string_view during, Instant until) {
    const Retries::key_type name{key, during};
    if (state_.retries.size() >= noted_retries_max && !state_.retries.contains(name)) return nullptr;
    Retry& failing = state_.retries[name];
    failing.until = until + std::chrono::minutes{2}; // a slow store delays the attempt
    has_retries_ = true;
    return &failing;
}

void TypeMeter::note_attempt(std::string_view key, std::string_view during, std::optional<Duration> pause) {
    if (!pause && !has_retries_) return;
    const Instant now = time_of(node_);
    const std::scoped_lock lock{mutex_};
    if (pause)
        retry(key, during, now + *pause);
    else
        state_.retries.erase(Retries::key_type{key, during});
}

void TypeMeter::note_blocked_sends(std::string_view key, std::size_t sends) {
    if (!has_retries_) return;
    const std::scoped_lock lock{mutex_};
    const auto first = state_.retries.lower_bound(Retries::key_type{key, "send "});
    const auto last =
        std::find_if(first, state_.retries.end(), [key](const auto& one) { return one.first.first != key; });
    if (sends == 0) return static_cast<void>(state_.retries.erase(first, last));
    for (auto at = first; at != last; ++at) at->second.sends = std::exchange(sends, 0);
}

void TypeMeter::note_oversized_state(std::string_view key, std::size_t bytes) {
    add_notice(Finding::OversizedState, key, bytes);
}

void TypeMeter::note_stranded_rows(std::string_view type, std::chrono::seconds overdue) {
    add_notice(Finding::StrandedRows, type, std::max<std::int64_t>(overdue.count(), 0));
}

void TypeMeter::note_rewound_store(std::string_view key) { add_notice(Finding::RewoundStore, key, 0); }

void TypeMeter::add_notice(Finding finding, std::string_view subject, std::uint64_t size) {
    const Instant now = time_of(node_);
    const std::scoped_lock lock{mutex_};
    expire_notices(now);
    std::vector<Notice>& notices = state_.notices;
    std::erase_if(notices, [&](const Notice& old) {
        // Every key of a rewound store tells of the same event.
        return old.finding == finding && (old.subject == subject || finding == Finding::RewoundStore);
    });
    notices.push_back({finding, std::string{subject}, size, now});
    if (std::cmp_less_equal(std::ranges::count(notices, finding, &Notice::finding), notices_max)) return;
    notices.erase(std::ranges::min_element(notices, {}, [finding](const Notice& one) {
        return std::pair{one.finding != finding, one.size};
    }));
}

void TypeMeter::expire_notices(Instant now) {
    std::erase_if(state_.notices, [now](const Notice& one) { return one.noted_at + notice_lifetime < now; });
}

TypeMeter::Reading TypeMeter::read(Instant now) {
    const std::scoped_lock lock{mutex_};
    expire_notices(now);
    std::erase_if(state_.retries, [now](const auto& one) { return one.second.until < now; });
    has_retries_ = !state_.retries.empty();
    return state_;
}

} // namespace muster::sharding

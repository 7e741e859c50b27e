// SPDX-License-Identifier: Apache-2.0
#include "failed_asks.hpp"

#include "incarnation_path.hpp"
#include "utf8.hpp"
#include <fmt/format.h>
#include <span>

namespace muster::detail {
namespace {

/// Of a path, and of an error's advice.
constexpr std::size_t failed_ask_text_bytes_max = 200;

std::string failed_ask_text(std::string_view text) {
    return to_utf8(utf8_front(text, failed_ask_text_bytes_max));
}

/// The codes that muster itself reports have a counter each.
Counter& failed_asks_counter(Metrics& metrics, Errc cause) {
    switch (cause) {
    case Errc::timed_out: return metrics.counter("node.asks.failed.timed_out");
    case Errc::overloaded: return metrics.counter("node.asks.failed.overloaded");
    case Errc::limit_reached: return metrics.counter("node.asks.failed.limit_reached");
    case Errc::unreachable: return metrics.counter("node.asks.failed.unreachable");
    case Errc::refused: return metrics.counter("node.asks.failed.refused");
    case Errc::reset: return metrics.counter("node.asks.failed.reset");
    case Errc::not_found: return metrics.counter("node.asks.failed.not_found");
    case Errc::too_large: return metrics.counter("node.asks.failed.too_large");
    case Errc::closed: return metrics.counter("node.asks.failed.closed");
    case Errc::application: return metrics.counter("node.asks.failed.application");
    default: return metrics.counter("node.asks.failed.other");
    }
}

} // namespace

FailedAsks::Entry& FailedAsks::entry_for(const Address& node, const std::string& path, Instant now) {
    entries_.resize(recipients_max + 1);
    const std::span<Entry> named = std::span{entries_}.first(recipients_max);
    const auto is_free = [now](const Entry& entry) { return entry.kept_until <= now; };
    auto found = std::ranges::find_if(
        named, [&](const Entry& entry) { return entry.path == path && entry.node == node; });
    if (found == named.end()) found = std::ranges::find_if(named, is_free);

    Entry& entry = found == named.end() ? entries_.back() : *found;
    if (is_free(entry)) entry = {.node = node, .path = path};
    entry.kept_until = now + kept_for;
    return entry;
}

void FailedAsks::note(const ActorAddress& to, const Error& why, Instant now, Metrics& metrics, Logger& log) {
    failed_asks_counter(metrics, why.code).add();
    if (!is_problem(why)) return;

    const std::string path = failed_ask_text(without_incarnation(to.path()));
    const auto recipient = [&] { return to_utf8(to.node().host_port()) + path; };
    std::unique_lock lock{mutex_};
    Entry& entry = entry_for(to.node(), path, now);
    entry.failures.add(now, [&] {
        return fmt::format("{}: {}; {}", recipient(), to_string(why.code), failed_ask_text(why.advice));
    });
    ++entry.unlogged;
    if (now < entry.next_record_at) return;

    const bool is_first = entry.failures.total == 1;
    entry.next_record_at = now + (is_first ? warn_after : warning_interval);
    const std::uint64_t failed = std::exchange(entry.unlogged, 0);
    lock.unlock();
    log.write(is_first ? LogLevel::Info : LogLevel::Warning, "node.asks.failing", to.node().to_string(),
              {{"recipient", recipient()},
               {"failed", std::to_string(failed)},
               {"cause", std::string{to_string(why.code)}},
               {"detail", failed_ask_text(why.advice)}});
}

std::vector<FailedAsks::Recipient> FailedAsks::read(Instant now) {
    std::vector<Recipient> recipients;
    const std::scoped_lock lock{mutex_};
    for (std::size_t place = 0; place < entries_.size(); ++place) {
        Entry& entry = entries_[place];
        if (entry.kept_until <= now) continue;
        const bool is_named = place < recipients_max;
        recipients.push_back({.node = is_named ? to_utf8(entry.node.host_port()) : "others",
                              .path = is_named ? entry.path : "",
                              .place = place,
                              .total = entry.failures.total,
                              .recent = entry.failures.recent_count(now),
                              .example = entry.failures.example});
    }
    std::ranges::sort(recipients, [](const Recipient& a, const Recipient& b) {
        return a.recent != b.recent ? a.recent > b.recent : a.place < b.place;
    });
    return recipients;
}

} // namespace muster::detail

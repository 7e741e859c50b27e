// SPDX-License-Identifier: Apache-2.0
#include "backlog_monitor.hpp"

#include "base/utf8.hpp"
#include <array>
#include <fmt/format.h>
#include <iterator>

namespace muster::detail::mail {
namespace {

constexpr std::size_t backlog_name_bytes_max = 512;
constexpr std::string_view deadlock_advice =
    "a recipient that holds a lane must not wait for room; limit its senders with credit instead";
constexpr std::string_view mailbox_deadlock_advice =
    "handlers in a cycle must not all await their tells; limit the messages in the cycle, or let one step "
    "call tell and handle Full";

struct BacklogWords {
    std::string_view noun;
    std::string_view loss; ///< what happens to a message without room
    int weight;            ///< among the problems: above failing sends, and below a slow key
    std::string_view state = "Full";
};

/// Not for the deadlocks, which have their own texts.
const BacklogWords& words_of(Backlog::Kind kind) noexcept {
    static constexpr std::array<BacklogWords, 4> words{{{"mailbox", "dropped", 5},
                                                        {"topic", "dropped", 4},
                                                        {"shard", "refused", 3},
                                                        {"lane", "refused", 2}}};
    static constexpr BacklogWords of_recipient{"recipient", "refused", 2, "Paused"};
    return kind == Backlog::Kind::Recipient ? of_recipient : words[static_cast<std::size_t>(kind)];
}

/// Only the sender knows how many tells to a paused recipient were refused.
bool counts_losses(const Backlog& backlog) noexcept {
    return backlog.kind != Backlog::Kind::Recipient || backlog.dropped != 0;
}

LogFields backlog_fields(const BacklogTable::Entry& entry) {
    const Backlog& backlog = entry.backlog;
    LogFields fields{{std::string{words_of(backlog.kind).noun}, backlog.name},
                     {"for_s", std::to_string(entry.full_for().count())}};
    if (backlog.messages) fields.emplace_back("messages", std::to_string(*backlog.messages));
    fields.emplace_back("bytes", std::to_string(backlog.bytes));
    if (counts_losses(backlog))
        fields.emplace_back(std::string{words_of(backlog.kind).loss}, std::to_string(backlog.dropped));
    return fields;
}

std::string backlog_json_string(std::string_view text) {
    std::string quoted = "\"";
    for (const char c : to_utf8(text.substr(0, backlog_name_bytes_max))) {
        if (c == '"' || c == '\\' || static_cast<unsigned char>(c) < 0x20)
            fmt::format_to(std::back_inserter(quoted), "\\u{:04x}", static_cast<unsigned char>(c));
        else
            quoted += c;
    }
    return quoted + '"';
}

/// The names of the other kinds have a path or a topic, which are users' data.
bool has_public_name(Backlog::Kind kind) noexcept {
    return kind == Backlog::Kind::Shard || kind == Backlog::Kind::Lane || kind == Backlog::Kind::Deadlock;
}

/// One row of the table "problems". `backlog` is one queue, or the sum of several.
std::string backlog_problem(const Backlog& backlog, std::string_view where, double weight) {
    const BacklogWords& words = words_of(backlog.kind);
    const std::string count = backlog.messages ? fmt::format("{} messages, ", *backlog.messages) : "";
    const std::string loss =
        counts_losses(backlog) ? fmt::format(", {} {}", backlog.dropped, words.loss) : "";
    const std::string text =
        fmt::format("{}: {}{} KiB waiting{}", where, count, (backlog.bytes + 1023) / 1024, loss);
    return fmt::format(R"({{"cause":"{} {}","weight":{},"name":{},"text":{},)"
                       R"("waitingBytes":{},"dropped":{},"publicName":{:d}}})",
                       words.state, words.noun, weight, backlog_json_string(backlog.name),
                       backlog_json_string(text), backlog.bytes, backlog.dropped,
                       has_public_name(backlog.kind));
}

bool is_mailbox_deadlock(const BacklogTable::Entry& entry) noexcept {
    return entry.backlog.kind == Backlog::Kind::MailboxDeadlock;
}

bool is_deadlock(const BacklogTable::Entry& entry) noexcept {
    return entry.backlog.kind == Backlog::Kind::Deadlock || is_mailbox_deadlock(entry);
}

std::string deadlock_seconds(const BacklogTable::Entry& entry) {
    const std::chrono::seconds before_samples = is_mailbox_deadlock(entry)
                                                    ? Backlog::mailbox_deadlock_sampled_after
                                                    : Backlog::deadlock_sampled_after;
    return std::to_string((before_samples + entry.full_for()).count());
}

std::string deadlock_text(const BacklogTable::Entry& entry, std::string_view node) {
    if (is_mailbox_deadlock(entry))
        return fmt::format("this mailbox on {} has handled nothing for {} s, while a tell waits for {}; {}",
                           node, deadlock_seconds(entry), entry.backlog.awaited, mailbox_deadlock_advice);
    return fmt::format("{} has held this peer's lane for {} s, while {} KiB wait for the peer; {}", node,
                       deadlock_seconds(entry), (entry.backlog.bytes + 1023) / 1024, deadlock_advice);
}

/// It is the cause of full mailboxes and lanes, so it weighs more than they do.
std::string deadlock_problem(const BacklogTable::Entry& entry, std::string_view node) {
    const std::string text = deadlock_text(entry, node);
    return fmt::format(R"({{"cause":"Likely deadlock","weight":1e9,"name":{},"text":{},)"
                       R"("waitingBytes":{},"publicName":{:d}}})",
                       backlog_json_string(entry.backlog.name), backlog_json_string(text),
                       entry.backlog.bytes, has_public_name(entry.backlog.kind));
}

void log_backlog_due(net::Runtime& runtime, const BacklogTable::Entry& entry) {
    if (!is_deadlock(entry)) return runtime.log().warning("node.backlog.full", {}, backlog_fields(entry));
    if (is_mailbox_deadlock(entry))
        return runtime.log().warning(
            "node.mailbox.deadlock", {},
            {{"reason", "likely deadlock: a full mailbox handles nothing, while an async_tell of this node "
                        "waits for a paused recipient"},
             {"mailbox", entry.backlog.name},
             {"recipient", entry.backlog.awaited},
             {"for_s", deadlock_seconds(entry)},
             {"advice", std::string{mailbox_deadlock_advice}}});
    runtime.log().warning(
        "transport.lane.deadlock", entry.backlog.name,
        {{"reason",
          "likely deadlock: this node holds the peer's lane, and its own queue to the peer is full"},
         {"for_s", deadlock_seconds(entry)},
         {"bytes", std::to_string(entry.backlog.bytes)},
         {"advice", std::string{deadlock_advice}}});
}

void log_backlog_cleared(net::Runtime& runtime, const BacklogTable::Entry& entry) {
    if (!is_deadlock(entry)) return runtime.log().info("node.backlog.cleared", {}, backlog_fields(entry));
    if (is_mailbox_deadlock(entry))
        return runtime.log().info("node.mailbox.deadlock_ended", {},
                                  {{"mailbox", entry.backlog.name}, {"for_s", deadlock_seconds(entry)}});
    runtime.log().info("transport.lane.deadlock_ended", entry.backlog.name,
                       {{"for_s", deadlock_seconds(entry)}});
}

/// Only its text has the path, since a request without a token gets the name. Failing asks are a symptom, so
/// they weigh less than a full queue.
std::string failing_asks_problem(const FailedAsks::Recipient& recipient, std::string_view asker,
                                 Instant now) {
    const std::string text = fmt::format("{} asks of {} in {} s, such as to {}", recipient.recent, asker,
                                         recent_span(now) / std::chrono::seconds{1}, recipient.example);
    return fmt::format(R"({{"cause":"Failing asks","weight":{},"name":{},"text":{}}})",
                       static_cast<double>(recipient.recent) / 1e9, backlog_json_string(recipient.node),
                       backlog_json_string(text));
}

} // namespace

void BacklogMonitor::watch(Probe probe) {
    {
        const std::scoped_lock lock{mutex_};
        added_.push_back(std::move(probe));
    }
    ensure_timer();
}

void BacklogMonitor::add(Backlog sample) {
    node_->pass([&](net::Runtime& runtime) { table_.add(std::move(sample), runtime.monotonic_now()); });
    ensure_timer();
}

void BacklogMonitor::ensure_timer() {
    {
        const std::scoped_lock lock{mutex_};
        if (std::exchange(has_timer_, true)) return;
    }
    schedule_(tick_interval, [weak = weak_from_this()] {
        if (const auto self = weak.lock())
            self->node_->pass([&self](net::Runtime& runtime) { self->tick(runtime); });
    });
}

void BacklogMonitor::tick(net::Runtime& runtime) {
    {
        const std::scoped_lock lock{mutex_};
        std::ranges::move(added_, std::back_inserter(probes_));
        added_.clear();
        has_timer_ = false;
    }
    const Instant now = runtime.monotonic_now();
    for (Probe& probe : std::exchange(probes_, {})) {
        std::optional<Backlog> sample = probe();
        if (!sample) continue;
        table_.add(*std::move(sample), now);
        probes_.push_back(std::move(probe));
    }

    const BacklogTable::Changes changes = table_.tick();
    for (const BacklogTable::Entry& entry : changes.due) log_backlog_due(runtime, entry);
    for (const BacklogTable::Entry& entry : changes.cleared) log_backlog_cleared(runtime, entry);
    if (changes.dropped != 0) runtime.metrics().counter("node.backlog.overflow").add(changes.dropped);
    set_gauges(runtime.metrics());
    if (!table_.empty()) ensure_timer();
}

void BacklogMonitor::set_gauges(Metrics& metrics) {
    std::vector<const BacklogTable::Entry*> lasting = table_.lasting();
    // The queues of a deadlock have entries of their own.
    std::erase_if(lasting, [](const BacklogTable::Entry* entry) { return is_deadlock(*entry); });
    if (lasting.empty() && gauged_queues_ == 0) return;
    std::int64_t bytes = 0;
    for (const BacklogTable::Entry* const entry : lasting)
        bytes += static_cast<std::int64_t>(entry->backlog.bytes);
    const std::int64_t queues = std::ssize(lasting);
    metrics.gauge("node.backlog.queues").add(queues - std::exchange(gauged_queues_, queues));
    metrics.gauge("node.backlog.bytes").add(bytes - std::exchange(gauged_bytes_, bytes));
}

void BacklogMonitor::stop() {
    probes_.clear();
    table_ = {};
    node_->pass([this](net::Runtime& runtime) { set_gauges(runtime.metrics()); });
}

std::string BacklogMonitor::problems_json(FailedAsks& asks) const {
    struct OfKind {
        std::size_t queues = 0;
        Backlog rest; ///< the sum of those beyond shown_max
    };
    std::map<Backlog::Kind, OfKind> kinds;
    std::string rows;
    const auto put = [&rows](const std::string& row) { rows += rows.empty() ? row : ',' + row; };
    std::size_t deadlocks = 0;
    for (const BacklogTable::Entry* const entry : table_.lasting()) {
        if (is_deadlock(*entry)) {
            if (++deadlocks <= shown_max) put(deadlock_problem(*entry, address_));
            continue;
        }
        const Backlog& backlog = entry->backlog;
        OfKind& kind = kinds[backlog.kind];
        if (++kind.queues <= shown_max) {
            put(backlog_problem(backlog, fmt::format("on {} for {} s", address_, entry->full_for().count()),
                                words_of(backlog.kind).weight));
            continue;
        }
        kind.rest.bytes += backlog.bytes;
        kind.rest.dropped += backlog.dropped;
    }
    for (auto& [which, kind] : kinds) {
        if (kind.queues <= shown_max) continue;
        kind.rest.kind = which;
        kind.rest.name = fmt::format("{} more", kind.queues - shown_max);
        put(backlog_problem(kind.rest, "on " + address_, words_of(which).weight - 0.5));
    }
    node_->pass([&](net::Runtime& runtime) {
        const Instant now = runtime.monotonic_now();
        for (const FailedAsks::Recipient& recipient : asks.read(now))
            if (recipient.recent != 0) put(failing_asks_problem(recipient, address_, now));
    });
    if (!dial_problem_.empty()) // a cause, so it weighs as much as a store that is unavailable
        put(fmt::format(R"({{"cause":"New connections fail","weight":1e9,"name":"network","text":{}}})",
                        backlog_json_string(dial_problem_)));
    if (!bootstrap_problem_.empty()) // a risk, so it weighs less than any present trouble
        put(fmt::format(R"({{"cause":"Setting too low","weight":-1e9,"name":"bootstrap-expect",)"
                        R"("text":{},"publicName":1}})",
                        backlog_json_string(bootstrap_problem_)));
    return fmt::format(R"({{"problems":[{}]}})", rows);
}

} // namespace muster::detail::mail

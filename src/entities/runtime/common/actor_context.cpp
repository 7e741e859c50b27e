// SPDX-License-Identifier: Apache-2.0
#include "actor_context.hpp"

#include "base/what_of.hpp"
#include "entities/shards/activity/operator_text.hpp"
#include "entities/shards/group/interruption.hpp"
#include "entities/shards/group/message_subject.hpp"
#include "wire/service_path.hpp"
#include <muster/net/runtime.hpp>

namespace muster::sharding {
namespace {

/// Each write of an oversized state would log. This is the window of the Logger's own limit.
constexpr std::chrono::seconds oversized_log_interval{10};
/// After an outage every key has skipped ticks, which would flood the log without this interval.
constexpr std::chrono::minutes skipped_ticks_log_interval{1};

/// True for one caller in each interval.
bool take_log_slot(std::atomic<Instant>& quiet_until, Instant now, Duration interval) noexcept {
    Instant seen = quiet_until;
    return now >= seen && quiet_until.compare_exchange_strong(seen, now + interval);
}

std::pair<LogLevel, std::string_view> log_entry_of(Trouble trouble) noexcept {
    using enum Trouble;
    switch (trouble) {
    case TurnFailed: return {LogLevel::Warning, "sharding.turn.failed"};
    case TurnTimedOut: return {LogLevel::Error, "sharding.turn.timed_out"};
    case TurnAbandoned: return {LogLevel::Error, "sharding.turn.abandoned"};
    case Rejected: return {LogLevel::Warning, "sharding.turn.rejected"};
    case StartFailed: return {LogLevel::Error, "sharding.key.start_failed"};
    case SaveFailed: return {LogLevel::Error, "sharding.key.save_failed"};
    case KeyLost: return {LogLevel::Error, "sharding.key.lost"};
    case ReminderFailing: return {LogLevel::Warning, "sharding.reminders.repeated"};
    case AskExpired: return {LogLevel::Warning, "sharding.asks.handled_late"};
    case Dropped: break;
    }
    return {LogLevel::Warning, "sharding.key.dropped_message"};
}

} // namespace

void LoanIndex::add(RunningLoan loan) {
    const std::scoped_lock lock{mutex_};
    const std::uint64_t number = loan.loan.number;
    running_.emplace(number, std::move(loan));
}

void LoanIndex::note_returning(std::uint64_t number) {
    ++returning_; // first, so that a leave sees one or the other
    const std::scoped_lock lock{mutex_};
    running_.erase(number);
}

std::vector<RunningLoan> LoanIndex::running() const {
    std::vector<RunningLoan> loans;
    const std::scoped_lock lock{mutex_};
    loans.reserve(running_.size());
    for (const auto& [number, loan] : running_) loans.push_back(loan);
    return loans;
}

bool LoanIndex::has_running() const {
    const std::scoped_lock lock{mutex_};
    return !running_.empty();
}

ActorContext::ActorContext(const ClusterDaemonHandle& daemon, ActorOptions settings,
                           detail::ActorType actor_type)
    : node(daemon), options(std::move(settings)), type(std::move(actor_type)),
      message_path(std::string{shard_path_front} + options.name),
      control_path(control_path_of(options.name)) {
    node.with_runtime([this](net::Runtime& runtime) {
        started_ = &runtime.metrics().counter("sharding.entities.started");
        held_ = &runtime.metrics().gauge("sharding.entities.held");
    });
}

Error ActorContext::unknown(std::string_view manifest) {
    return {Errc::mismatch, "message " + quoted_key(manifest),
            "the entity does not handle it; upgrade every host before you send a new message"};
}

Error ActorContext::lacks_state() const {
    return {Errc::invalid_argument, "entities " + options.name,
            "there is nothing to save; give the entity a public member named `state`"};
}

void ActorContext::report(Trouble trouble, std::string_view key, std::string_view during,
                          const Error& cause) const {
    const auto [level, code] = log_entry_of(trouble);
    node.count(code);
    if (trouble != Trouble::ReminderFailing && trouble != Trouble::AskExpired && trouble != Trouble::Dropped)
        meter->note(TypeMeter::FailedTurn, cause, key, during);
    node.log(level, code,
             {{"name", options.name},
              {"key", std::string{key}},
              {"during", std::string{during}},
              {"error", failure_text(cause)}});
}

Responder ActorContext::responder(const ReturnAddress& asker) const {
    if (asker.empty()) return {};
    if (asker.peer) return asker.as_delivery(node, message_path, std::mem_fn(&Delivery::responder));
    const auto address = ActorAddress::parse(asker.text);
    return address ? node.responder(*address, message_path) : Responder{};
}

void ActorContext::drop(std::string_view key, const EntityLetter& letter, const Error& why) const {
    if (letter.source != EntityLetter::Source::Sender) return;
    if (letter.asker.empty() && letter.manifest == wake_manifest) return;
    if (const std::size_t count = count_unsettled_tells(letter))
        return report_uncommitted_tells(key, count, why);
    if (letter.is_tell()) note_lost_tell(why);
    if (letter.asker.empty()) return report(Trouble::Dropped, key, letter.manifest, why);
    responder(letter.asker).fail(interruption_by(why));
}

void ActorContext::refuse(Responder asker, const char* why) const {
    node.count("sharding.asks.refused.overloaded");
    const Error refusal{Errc::overloaded, {}, std::string{"the ask has not run: "} + why};
    meter->note(TypeMeter::Refusal, refusal);
    asker.fail(refusal);
}

void ActorContext::note_unsaved(const Error& cause) const {
    node.fail_leave(
        {cause.code, "entities " + options.name, "a changed state was not saved: " + cause.message()});
}

void ActorContext::report_uncommitted_tells(std::string_view key, std::size_t count,
                                            const Error& cause) const {
    node.count("sharding.tells.uncommitted", count);
    node.log(LogLevel::Error, "sharding.tells.uncommitted",
             {{"name", options.name},
              {"key", std::string{key}},
              {"tells", std::to_string(count)},
              {"error", failure_text(cause)}});
    note_lost_tell(cause);
}

void ActorContext::note_lost_tell(const Error& cause) const {
    if (!storage || (!is_halted && !node.snapshot().shutdown_reason)) return;
    node.fail_leave(
        {cause.code, "entities " + options.name, "accepted tells may be lost: " + cause.message()});
}

void ActorContext::note_oversized_state(std::string_view key, std::size_t bytes, Instant now) const {
    node.count("sharding.state.oversized");
    meter->note_oversized_state(key, bytes);
    if (!take_log_slot(oversized_quiet_until_, now, oversized_log_interval)) return;
    node.log(LogLevel::Warning, "sharding.state.oversized",
             {{"name", options.name}, {"key", std::string{key}}, {"bytes", std::to_string(bytes)}});
}

void ActorContext::note_skipped_ticks(std::string_view key, std::string_view during, std::uint64_t ticks,
                                      Instant now) const {
    if (!take_log_slot(skipped_quiet_until_, now, skipped_ticks_log_interval)) return;
    node.log(
        LogLevel::Warning, "sharding.reminders.skipped",
        {{"name", options.name},
         {"key", std::string{key}},
         {"during", std::string{during}},
         {"skipped", std::to_string(ticks)},
         {"advice", "one turn has run for several periods; entity_context().ticks() tells it how many"}});
}

void ActorContext::report_sharing(std::string_view advice) const {
    if (!has_reported_sharing_.exchange(true))
        node.log(LogLevel::Warning, "sharding.state.sharing_lost",
                 {{"name", options.name}, {"advice", std::string{advice}}});
}

void ActorContext::report_losses(const wire::ArchiveLosses& losses) const {
    if (losses.has_other_comparator() && !has_reported_comparator_.exchange(true))
        node.log(LogLevel::Warning, "sharding.state.order_lost",
                 {{"name", options.name},
                  {"advice", "a container was written with another comparator, whose state is not stored; "
                             "set it in the constructor of the class that holds the container"}});
}

void ActorContext::add_entities(std::int64_t keys) noexcept {
    entities.fetch_add(static_cast<std::size_t>(keys), std::memory_order_relaxed);
    node.with_runtime([this, keys](net::Runtime&) { held_->add(keys); });
}

void ActorContext::count_start() const {
    node.with_runtime([this](net::Runtime&) { started_->add(); });
}

std::string control_path_of(std::string_view type) {
    return std::string{entity_control_path_front}.append(type);
}

Error error_of_thrown(const std::exception_ptr& thrown) {
    try {
        std::rethrow_exception(thrown);
    } catch (const ErrorException& exception) {
        return exception.error();
    } catch (...) {
        return {Errc::closed, {}, what_of(thrown)};
    }
}

Error for_asker(const Error& error) {
    // A turn passes on the refusal of its own ask, but has run itself.
    if (error == Errc::overloaded)
        return {Errc::limit_reached, {}, "its turn has failed: " + error.message()};
    if (error == Errc::application || (error.subject.empty() && !error.cause && !is_interrupted(error)))
        return error;
    return {error.code, {}, error.message()};
}

Error interruption_by(const Error& error) { return as_interrupted(for_asker(error)); }

} // namespace muster::sharding

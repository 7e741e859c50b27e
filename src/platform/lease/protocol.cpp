// SPDX-License-Identifier: Apache-2.0
#include "protocol.hpp"

#include "platform/support/text.hpp"
#include <algorithm>
#include <utility>

namespace muster::platform {
namespace {

constexpr std::size_t holder_bytes_shown = 1000;

} // namespace

LeaseProtocol::LeaseProtocol(Store& store, LeaseOptions options, std::string writer, RetryClock clock)
    : store_(store), options_(std::move(options)), stamp_prefix_(std::move(writer) + '-'),
      clock_(std::move(clock)) {}

LeaseAnswer LeaseProtocol::run(LeaseOperation operation, Instant deadline) {
    // A release that fails may still take effect later.
    if (operation == LeaseOperation::Release) own_.reset();
    const bool takes = operation == LeaseOperation::Acquire || operation == LeaseOperation::Renew;
    const Grant grant{takes ? options_.owner : std::string{}, stamp_prefix_ + std::to_string(++operations_),
                      options_.time_to_live};
    const Instant started_at = options_.monotonic();
    for (Tries tries{clock_, deadline};;) {
        auto answer = try_once(operation, grant, started_at, tries);
        if (answer) return *std::move(answer);
        // A grant counts from `started_at`, so a later write would be worth nothing.
        if (!tries.retry_after(answer.error()) || options_.monotonic() - started_at >= options_.time_to_live)
            return LeaseAnswer::failed(tries.cause(), is_permanent(tries.cause()));
    }
}

/// Every try reads first, and so finds out whether a write that failed has taken effect. All writes of an
/// operation carry one stamp, so it does not matter which of them does.
result<LeaseAnswer> LeaseProtocol::try_once(LeaseOperation operation, const Grant& grant, Instant started_at,
                                            Tries& tries) {
    const Instant read_at = options_.monotonic();
    auto read = store_.read(tries.begin_request());
    if (!read) return read.error();
    observe(std::move(*read), read_at);
    if (operation == LeaseOperation::Probe && record_.exists()) return finish_probe(tries);
    if (record_.grant.stamp == grant.stamp) return written(grant, started_at);
    if (auto answer = answer_without_write(operation)) return *std::move(answer);

    const Instant write_at = options_.monotonic();
    auto stored = store_.write(record_, grant, tries.begin_request());
    if (!stored) return stored.error();
    observe(std::move(*stored), write_at);
    if (operation == LeaseOperation::Probe) return finish_probe(tries);
    return written(grant, started_at);
}

void LeaseProtocol::observe(Record record, Instant asked_at) {
    const Instant now = options_.monotonic();
    if (record_.exists() && record.identity != record_.identity) {
        // Even a record that was free may have been taken since the last read.
        const std::string& holder = record_.grant.holder;
        vanished_ = Vanished{now, holder.empty() ? "an unknown owner" : printable(holder, holder_bytes_shown),
                             time_to_live_of(record_.grant)};
    }
    if (record.version != record_.version || record.identity != record_.identity)
        watch_ = GrantWatch{now, last_asked_at_};
    last_asked_at_ = asked_at;
    record_ = std::move(record);
}

bool LeaseProtocol::holds(Instant now) const {
    if (!own_ || now - own_->granted_at >= options_.time_to_live) return false;
    const Grant& grant = record_.grant;
    // The others wait out a deleted record, so its holder keeps the lease and writes it again.
    if (grant.holder.empty()) return record_.identity != own_->identity;
    return grant.holder == options_.owner && grant.stamp.starts_with(stamp_prefix_);
}

std::optional<LeaseAnswer> LeaseProtocol::answer_without_write(LeaseOperation operation) const {
    const Instant now = options_.monotonic();
    switch (operation) {
    // A probe creates the record, so that every running node notices when it is deleted.
    case LeaseOperation::Probe: break;
    case LeaseOperation::Check:
        if (holds(now)) return LeaseAnswer{LeaseOutcome::Held};
        // It restores a deleted record for the same reason.
        if (record_.exists() || !vanished_) return LeaseAnswer{LeaseOutcome::NotHeld};
        break;
    case LeaseOperation::Acquire: return refusal_to_acquire(now);
    case LeaseOperation::Renew:
        if (!holds(now)) return LeaseAnswer{LeaseOutcome::NotHeld};
        break;
    case LeaseOperation::Release:
        if (record_.grant.holder != options_.owner) return LeaseAnswer{LeaseOutcome::NotHeld};
        break;
    }
    return std::nullopt;
}

std::optional<LeaseAnswer> LeaseProtocol::refusal_to_acquire(Instant now) const {
    const Grant& grant = record_.grant;
    // A restarted process takes over the grant of its predecessor.
    if (holds(now) || grant.holder == options_.owner) return std::nullopt;
    if (!grant.holder.empty())
        if (auto refusal = watch_.refusal(printable(grant.holder, holder_bytes_shown), time_to_live_of(grant),
                                          options_.time_to_live, now))
            return refusal;
    if (!vanished_) return std::nullopt;
    return GrantWatch{vanished_->noticed_at, std::nullopt}.refusal(vanished_->holder, vanished_->time_to_live,
                                                                   options_.time_to_live, now);
}

result<LeaseAnswer> LeaseProtocol::finish_probe(Tries& tries) {
    if (const auto allowed = store_.check_write_permission(record_, tries.begin_request()); !allowed)
        return allowed.error();
    return LeaseAnswer{holds(options_.monotonic()) ? LeaseOutcome::Held : LeaseOutcome::NotHeld};
}

LeaseAnswer LeaseProtocol::written(const Grant& grant, Instant started_at) {
    if (grant.holder.empty()) return LeaseOutcome::NotHeld;
    own_ = Own{started_at, record_.identity};
    vanished_.reset();
    if (holds(options_.monotonic())) return LeaseOutcome::Held;
    return LeaseAnswer::failed(
        Error{Errc::timed_out, "lease " + options_.name, "the write took longer than the time to live", {}});
}

std::chrono::milliseconds LeaseProtocol::time_to_live_of(const Grant& grant) const {
    return grant.time_to_live.count() > 0 ? grant.time_to_live : options_.time_to_live;
}

} // namespace muster::platform

// SPDX-License-Identifier: Apache-2.0
#include "protocol.hpp"

#include "platform/support/text.hpp"
#include <algorithm>
#include <utility>

namespace muster::platform {
namespace {

constexpr std::size_t holder_bytes_shown = 1000;

LeaseAnswer failure_of(const Error& error) {
    return LeaseAnswer::failed(error, error == Errc::permission_denied || error == Errc::invalid_argument ||
                                          error == Errc::mismatch || error == Errc::not_found);
}

} // namespace

LeaseProtocol::LeaseProtocol(Store& store, LeaseOptions options, std::string writer)
    : store_(store), options_(std::move(options)), stamp_prefix_(std::move(writer) + '-') {}

LeaseAnswer LeaseProtocol::run(LeaseOperation operation, Instant deadline) {
    // A release that fails may still take effect later.
    if (operation == LeaseOperation::Release) own_.reset();
    const bool takes = operation == LeaseOperation::Acquire || operation == LeaseOperation::Renew;
    const Grant grant{takes ? options_.owner : std::string{}, stamp_prefix_ + std::to_string(++operations_),
                      options_.time_to_live};
    const Instant started_at = options_.monotonic();
    std::optional<Error> write_error;
    for (int writes = 0;; ++writes) {
        // After a failed write, this read tells who holds the lease.
        const Instant read_at = options_.monotonic();
        auto read = store_.read(deadline);
        if (!read) return failure_of(read.error());
        observe(std::move(*read), read_at);
        if (operation == LeaseOperation::Probe && record_.exists()) return finish_probe(deadline);
        if (record_.grant.stamp == grant.stamp) return written(grant, started_at);
        if (auto answer = answer_without_write(operation)) return *std::move(answer);
        if (write_error && writes == writes_max) return failure_of(*write_error);

        const Instant write_at = options_.monotonic();
        auto stored = store_.write(record_, grant, deadline);
        if (stored) {
            observe(std::move(*stored), write_at);
            return operation == LeaseOperation::Probe ? finish_probe(deadline) : written(grant, started_at);
        }
        if (LeaseAnswer failure = failure_of(stored.error()); failure.permanent) return failure;
        write_error = stored.error();
    }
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

LeaseAnswer LeaseProtocol::finish_probe(Instant deadline) {
    if (const auto allowed = store_.check_write_permission(record_, deadline); !allowed)
        return failure_of(allowed.error());
    return holds(options_.monotonic()) ? LeaseOutcome::Held : LeaseOutcome::NotHeld;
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

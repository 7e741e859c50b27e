// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The rules of a lease in a Store. The store never expires a grant: every contender times it itself.
#include "node/lease/grant_watch.hpp"
#include "store.hpp"
#include "tries.hpp"
#include <cstdint>
#include <muster/platform/lease.hpp>
#include <optional>
#include <string>

namespace muster::platform {

enum class LeaseOperation : std::uint8_t { Probe, Check, Acquire, Renew, Release };

/// The holder counts its grant from before its write, and a contender from after its read. The holder
/// therefore gives up first. Deterministic, given the store and the clock; not thread-safe.
class LeaseProtocol {
public:
    /// `writer` is unique to this object. `options.monotonic` is set.
    LeaseProtocol(Store& store, LeaseOptions options, std::string writer, RetryClock clock);

    /// Retries after transient failures until `deadline`, which is a time of the RetryClock.
    LeaseAnswer run(LeaseOperation operation, Instant deadline);
    /// Record::id as last seen.
    const std::string& record_id() const noexcept { return record_.id; }

private:
    struct Own {
        Instant granted_at;
        std::string identity; ///< of the record
    };
    /// The record was deleted, which does not prove that its holder has stopped.
    struct Vanished {
        Instant noticed_at;
        std::string holder;
        std::chrono::milliseconds time_to_live;
    };

    result<LeaseAnswer> try_once(LeaseOperation operation, const Grant& grant, Instant started_at,
                                 Tries& tries);
    void observe(Record record, Instant asked_at);
    bool holds(Instant now) const;
    std::optional<LeaseAnswer> answer_without_write(LeaseOperation operation) const;
    std::optional<LeaseAnswer> refusal_to_acquire(Instant now) const;
    result<LeaseAnswer> finish_probe(Tries& tries);
    LeaseAnswer written(const Grant& grant, Instant started_at);
    std::chrono::milliseconds time_to_live_of(const Grant& grant) const;

    Store& store_;
    LeaseOptions options_;
    std::string stamp_prefix_;
    RetryClock clock_;
    std::uint64_t operations_ = 0;
    Record record_; ///< as last seen
    GrantWatch watch_;
    std::optional<Instant> last_asked_at_;
    std::optional<Own> own_;
    std::optional<Vanished> vanished_;
};

} // namespace muster::platform

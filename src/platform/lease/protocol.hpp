// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The rules of a lease in a Store. The store never expires a grant: every contender times it itself.
#include "node/grant_watch.hpp"
#include "store.hpp"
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
    /// Writes of one operation, if each fails or loses a race.
    static constexpr int writes_max = 3;

    /// `writer` is unique to this object. `options.monotonic` is set.
    LeaseProtocol(Store& store, LeaseOptions options, std::string writer);

    LeaseAnswer run(LeaseOperation operation, Instant deadline);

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

    void observe(Record record, Instant asked_at);
    bool holds(Instant now) const;
    std::optional<LeaseAnswer> answer_without_write(LeaseOperation operation) const;
    std::optional<LeaseAnswer> refusal_to_acquire(Instant now) const;
    LeaseAnswer finish_probe(Instant deadline);
    LeaseAnswer written(const Grant& grant, Instant started_at);
    std::chrono::milliseconds time_to_live_of(const Grant& grant) const;

    Store& store_;
    LeaseOptions options_;
    std::string stamp_prefix_;
    std::uint64_t operations_ = 0;
    Record record_; ///< as last seen
    GrantWatch watch_;
    std::optional<Instant> last_asked_at_;
    std::optional<Own> own_;
    std::optional<Vanished> vanished_;
};

} // namespace muster::platform

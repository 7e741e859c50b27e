// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What a lease needs from Kubernetes or etcd: one record with linearizable reads and compare-and-swap.
#include <boost/json/value.hpp>
#include <chrono>
#include <muster/error.hpp>
#include <muster/time.hpp>
#include <string>

namespace muster::platform {

struct Grant {
    std::string holder; ///< empty: the lease is free
    std::string stamp;  ///< unique per operation, so a writer recognises its write and a renewal is a change
    std::chrono::milliseconds time_to_live{}; ///< 0: the record does not say
};

struct Record {
    Grant grant;
    std::string identity;      ///< differs after the record is deleted and created again; empty: no record
    std::string version;       ///< differs after every write
    std::string id;            ///< as `identity`, but it also differs between stores
    boost::json::value object; ///< the store's own form, with the fields that others have added

    bool exists() const noexcept { return !identity.empty(); }
};

/// Every function blocks until `deadline` at most. The errors permission_denied, invalid_argument, mismatch
/// and not_found are permanent. A write that fails may still take effect.
class Store {
public:
    virtual ~Store() = default;

    /// Names the record within the store.
    virtual std::string record_name() const = 0;
    virtual result<Record> read(Instant deadline) = 0;
    /// Replaces `current`, or creates the record. Errors include illegal_transition: `current` is out of
    /// date.
    virtual result<Record> write(const Record& current, const Grant& grant, Instant deadline) = 0;
    /// Whether this client may replace `current`, which exists. Changes nothing.
    virtual result<void> check_write_permission(const Record& current, Instant deadline) = 0;
};

} // namespace muster::platform

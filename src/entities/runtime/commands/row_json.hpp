// SPDX-License-Identifier: Apache-2.0
#pragma once
/// How an operator sees a reminder or a send, and names one (operations/entity-store.md).
#include "entities/runtime/durable_messages/row_tasks.hpp"
#include <boost/json/object.hpp>

namespace muster::sharding {

/// `row` is no kept reply.
boost::json::object describe_row(const StoredRow& row, WallTime now);
/// Its last attempt has failed, or its entity did not start for it.
bool is_failing(const StoredRow& row) noexcept;

struct ResolutionRequest {
    std::string key;
    Resolution resolution; ///< without `done`
};
/// From `{"keyHex": …, "id": …, "force": …}`, which for RetryFailing has a list of `ids`. Errors: malformed,
/// too_large, and invalid_argument for a kept reply.
result<ResolutionRequest> parse_resolution(Resolution::Action action, std::string_view json);
/// The bytes that a member of that JSON object has in hexadecimal, or none. Error: malformed.
result<std::string> parse_hex_member(std::string_view json, std::string_view member);

} // namespace muster::sharding

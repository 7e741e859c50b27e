// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The request and the response of PUT /cluster/entity-failures, which retries messages of many keys.
#include "routes.hpp"
#include <map>
#include <mutex>

namespace muster::management {

/// The ids in `id:encodedKey,…`, by key. Error: invalid_argument.
result<std::map<std::string, boost::json::array>> parse_retry_batch(std::string_view messages);

/// Adds up the responses for the keys of one request, and answers after the last. Any thread.
class RetryTally {
public:
    RetryTally(std::size_t keys, Responder answer) noexcept : keys_left_(keys), answer_(std::move(answer)) {}

    /// `response` is that for a key with so many messages.
    void add(std::size_t messages, const Response& response);

private:
    std::mutex mutex_;
    std::size_t keys_left_;
    Responder answer_;
    std::uint64_t retried_ = 0;
    std::uint64_t unreached_ = 0;
    bool has_reached_key_ = false;
    int refusal_status_ = 0; ///< of the first refusal
    std::string refusal_;
};

} // namespace muster::management

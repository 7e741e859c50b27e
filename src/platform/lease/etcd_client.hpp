// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Calls etcd's JSON gateway, with failover between endpoints and password authentication.
#include "platform/http/client.hpp"
#include "platform/support/blocking_loop.hpp"
#include "platform/support/file_reader.hpp"
#include <boost/json/value.hpp>
#include <muster/platform/lease.hpp>
#include <optional>
#include <string>
#include <vector>

namespace muster::platform {

class EtcdClient {
public:
    static constexpr std::size_t endpoints_max = 16;
    static constexpr std::size_t reply_bytes_max = 1024 * 1024;

    /// Validates the options and reads their files. Blocks. Errors: as make_etcd_lease().
    static result<std::vector<http::Server>> servers_of(const EtcdOptions& options);

    EtcdClient(BlockingLoop& loop, std::vector<http::Server> servers, const EtcdOptions& options);

    /// Posts `body` to each endpoint in turn until one replies, so the request must be safe to repeat.
    /// An endpoint that hangs uses up the time, and the next call begins after it. Blocks. `what` names the
    /// request in errors, which list each endpoint's last failure. An error is_permanent() only if every
    /// endpoint has refused this request.
    result<boost::json::value> call(const std::string& what, const std::string& path,
                                    const boost::json::value& body, Instant deadline);

private:
    Error failure_of_all(const std::string& what, Errc code) const;
    result<boost::json::value> call_endpoint(const std::string& path, const boost::json::value& body,
                                             Instant deadline);
    result<void> log_in(Instant deadline);
    result<http::Reply> post(const std::string& path, const boost::json::value& body, Instant deadline);
    result<boost::json::value> object_of(const result<http::Reply>& reply) const;

    BlockingLoop& loop_;
    std::vector<http::Server> servers_;
    std::size_t current_ = 0;                    ///< moves on only when that endpoint fails
    std::vector<std::optional<Error>> failures_; ///< by endpoint, since the last success
    std::string user_;
    FileReader password_file_;
    std::optional<std::string> token_; ///< of the last login; empty while etcd's authentication is off
};

} // namespace muster::platform

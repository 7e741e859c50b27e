// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The few calls of the Kubernetes API that leases and discovery need, within one namespace.
#include "access.hpp"
#include "platform/support/file_reader.hpp"
#include <boost/json/value.hpp>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

namespace muster::platform::kubernetes {

struct Resource {
    std::string_view api;    ///< path of the group and version
    std::string_view plural; ///< the name in paths and in RBAC rules
};
inline constexpr Resource pods{"/api/v1", "pods"};
inline constexpr Resource leases{"/apis/coordination.k8s.io/v1", "leases"};

enum class DryRun : bool { No, Yes };

/// Runtime's thread only; one call at a time. It must outlive its calls.
///
/// After a 401 it reads the token file again and repeats the request if the token changed. After a 429 it
/// sends nothing until Retry-After has passed, and repeats the request if the deadline allows that.
///
/// The subject of an error names verb, resource, namespace and server. Codes: permission_denied (401, 403),
/// not_found (404), illegal_transition (409: a stale resourceVersion, or the object exists), limit_reached
/// (429), invalid_argument (400, 422), io (any other status), and those of http::Exchange. A host name that
/// does not resolve is unreachable, and a missing token is permission_denied.
class ApiClient {
public:
    using Object = result<boost::json::value>;
    using OnItem = std::function<void(const boost::json::value& item)>;

    static constexpr std::size_t reply_bytes_max = 8 * 1024 * 1024;
    static constexpr std::size_t page_items_max = 50;
    static constexpr std::size_t pages_max = 200;

    ApiClient(net::Runtime& runtime, Access access);

    net::Task<Object> get(Resource resource, std::string name, Instant deadline);
    net::Task<Object> create(Resource resource, boost::json::value object, Instant deadline);
    /// Replaces the object, provided that its metadata.resourceVersion is current.
    net::Task<Object> update(Resource resource, boost::json::value object, DryRun dry_run, Instant deadline);
    /// Calls `on_item` for each object that matches, page by page. After an error the items so far are an
    /// incomplete list. More than `pages_max` pages are too_large.
    net::Task<result<void>> list(Resource resource, std::string label_selector, OnItem on_item,
                                 Instant deadline);

    /// "get leases in namespace default at https://10.0.0.1:443"
    std::string describe(std::string_view verb, Resource resource) const;

private:
    http::Request request_for(std::string method, Resource resource, const std::string& suffix) const;
    net::Task<Object> call(std::string_view verb, Resource resource, http::Request request, Instant deadline);
    net::Task<result<http::Reply>> send(http::Request request, Instant deadline);
    net::Task<result<void>> read_token(Instant deadline);
    Error refusal(std::string_view verb, Resource resource, const http::Reply& reply) const;

    net::Runtime& runtime_;
    Access access_;
    FileReader token_file_;
    std::string token_;
    Instant token_stale_at_ = Instant::min();
    Instant throttled_until_ = Instant::min();
};

} // namespace muster::platform::kubernetes

// SPDX-License-Identifier: Apache-2.0
#include <muster/management/server.hpp>

#include "base/fork.hpp"
#include "http_server.hpp"
#include "net/runtime_gate.hpp"
#include "probes.hpp"
#include "routes.hpp"
#include "tls/connection.hpp"
#include <chrono>
#include <fmt/format.h>
#include <mutex>
#include <utility>

namespace muster::management {
namespace {

HttpLimits limits_of(const ManagementOptions& o) {
    return {{o.header_bytes_max, o.body_bytes_max},
            o.connections_max,
            o.streams_max,
            o.idle_timeout,
            o.request_timeout,
            o.send_timeout};
}

/// Somebody has to be told before clients refuse the certificate.
constexpr std::chrono::days certificate_warning{7};
constexpr std::size_t receive_buffer_bytes = 64 * 1024;
constexpr std::size_t receive_buffers_kept = 4;
/// For who writes http:// where https:// is right.
constexpr std::string_view https_only = "HTTP/1.1 400 Bad Request\r\nContent-Type: application/json\r\n"
                                        "Content-Length: 48\r\nConnection: close\r\n\r\n"
                                        R"({"message":"this port speaks TLS: use https://"})";
static_assert(https_only.substr(https_only.find('{')).size() == 48);

void add_openapi(Router& router) {
    const auto text = std::make_shared<std::string>();
    router.add({Method::Get,
                "/openapi.json",
                Permission::Read,
                "This description",
                "OpenApi",
                {},
                [text](const Request&, const std::string&, Responder answer) {
                    Response response;
                    response.body = *text;
                    answer(std::move(response));
                }});
    *text = router.openapi();
}

} // namespace

struct ManagementServer::Impl : std::enable_shared_from_this<Impl> {
    Impl(net::Runtime& r, ClusterDaemonHandle& daemon, const ManagementOptions& options)
        : runtime(r), options_in_use(options), router(options.base_path), probe_router({}),
          access(options.access, {daemon.address().host.value_or("")}),
          wrong_tokens(r.metrics().counter("management.tokens.wrong")),
          writes(r.metrics().counter("management.writes")), turns(std::make_shared<net::TurnQueue>(r)),
          probes(std::make_shared<Probes>(r, daemon, options)) {
        add_cluster_routes(router, daemon, options);
        add_data_center_route(router, daemon);
        add_bootstrap_route(router, daemon);
        add_node_routes(router, r, daemon, options, access);
        add_activity_route(router, r, daemon, access);
        add_shard_routes(router, r, daemon);
        add_problems_route(router, daemon);
        add_owner_route(router, daemon);
        add_key_routes(router, daemon);
        add_shape_routes(router, daemon);
        add_version_route(router, daemon);
        add_metadata_route(router, daemon);
        for (Router* const with_probes : {&router, &probe_router})
            probes->add_to(*with_probes, [this](const Request& request) {
                return access.may_see_names(request, runtime.monotonic_now());
            });
        add_openapi(router);
    }

    HttpServer::Handler handler_of(const Router& routes) {
        return [weak = weak_from_this(), &routes](const Request& request, Responder answer) {
            if (const auto self = weak.lock()) self->handle(routes, request, std::move(answer));
        };
    }
    /// Nothing once the Runtime is destroyed. `action` may own this object.
    void post(UniqueFunction<void()> action) const {
        std::shared_ptr { alive } -> pass([&](net::Runtime&) { runtime.post(std::move(action)); });
    }
    HttpServer::Decorator decorator();
    void handle(const Router& routes, const Request& request, Responder answer);
    void hold_credentials(std::shared_ptr<const tls::Credentials> credentials);
    void look_at_certificate();
    void end_unauthorized_streams();
    void audit(const Request& request, const std::string& principal);

    net::Runtime& runtime;
    const std::shared_ptr<RuntimeGate> alive = lifetime_gate(runtime);
    ManagementOptions options_in_use;
    Router router;
    Router probe_router;
    Access access;
    Counter& wrong_tokens;
    Counter& writes;
    std::mutex gate; ///< between requests and the end of the ManagementServer, behind which the daemon may go
    bool closed = false;
    std::shared_ptr<tls::Keyring> keyring;      ///< null: there is no TLS
    std::optional<std::chrono::days> days_left; ///< of the certificate, when it was last looked at
    const std::shared_ptr<net::TurnQueue> turns;
    const std::shared_ptr<ChunkPool> receive_buffers =
        ChunkPool::create(receive_buffer_bytes, receive_buffers_kept);
    std::shared_ptr<Probes> probes;
    std::shared_ptr<HttpServer> main_server;
    std::shared_ptr<HttpServer> probe_server;
};

HttpServer::Decorator ManagementServer::Impl::decorator() {
    if (!keyring) return options_in_use.decorate_connection;
    return [weak = weak_from_this(), inner = options_in_use.decorate_connection](
               std::unique_ptr<net::Connection> connection) -> std::unique_ptr<net::Connection> {
        const auto self = weak.lock();
        if (self && inner) connection = inner(std::move(connection));
        if (!self || !connection) return nullptr;
        tls::ConnectionSettings settings{.credentials = self->keyring->credentials(),
                                         .receive_buffers = self->receive_buffers,
                                         .turns = self->turns,
                                         .answer_to_plain = https_only,
                                         .keyring = self->keyring};
        return std::make_unique<tls::Connection>(self->runtime, std::move(connection),
                                                 net::ConnectionRole::Accepted, std::move(settings));
    };
}

void ManagementServer::Impl::hold_credentials(std::shared_ptr<const tls::Credentials> credentials) {
    const auto renewed = [this] {
        const std::scoped_lock lock{gate};
        look_at_certificate();
    };
    const auto distrusted = [this](const net::Endpoint& remote, const Error& why) {
        runtime.metrics().counter("management.tls.distrusted").add();
        runtime.log().warning("management.tls.distrusted", remote.to_string(), {{"error", why.message()}});
    };
    keyring = tls::Keyring::make(runtime, std::move(credentials), nullptr, {renewed, distrusted});
}

void ManagementServer::Impl::end_unauthorized_streams() {
    if (!main_server) return;
    main_server->reset_streams_unless([this](std::string_view authorization) {
        const std::scoped_lock lock{gate};
        return access.may_read(authorization);
    });
}

/// Under `gate`.
void ManagementServer::Impl::look_at_certificate() {
    const auto expires_at = keyring ? keyring->credentials()->expires_at() : std::nullopt;
    if (!expires_at) return;
    runtime.metrics().gauge("management.tls.certificate.expiry_timestamp_seconds").set(expires_at->ms / 1000);
    const std::chrono::milliseconds left{expires_at->ms - runtime.wall_now().ms};
    const auto days = std::chrono::floor<std::chrono::days>(left);
    if (std::exchange(days_left, days) == days) return;
    if (days < certificate_warning)
        runtime.log().warning("management.tls.certificate.expires", {},
                              {{"at", to_utc(*expires_at)}, {"days_left", fmt::to_string(days.count())}});
}

void ManagementServer::Impl::handle(const Router& routes, const Request& request, Responder answer) {
    const std::scoped_lock lock{gate};
    if (closed) return; // the Responder says so
    look_at_certificate();
    auto match = routes.find(request);
    if (match.route == nullptr) return answer(std::move(match.refusal));
    const Permission wanted = match.route->permission;
    const std::uint64_t wrong_before = access.wrong_tokens();
    auto decision = access.judge(request, wanted, runtime.monotonic_now());
    if (access.wrong_tokens() != wrong_before) {
        wrong_tokens.add();
        runtime.log().warning("management.token.wrong", request.remote, {{"path", request.path}});
    }
    if (decision.refusal) return answer(std::move(*decision.refusal));
    if (wanted == Permission::Write) audit(request, decision.principal);
    match.route->handler(request, match.argument, std::move(answer));
}

/// Who changed what: always in the log, which shows warnings unless it is off.
void ManagementServer::Impl::audit(const Request& request, const std::string& principal) {
    writes.add();
    LogFields fields{
        {"principal", principal}, {"method", std::string{to_string(request.method)}}, {"path", request.path}};
    for (const Field& field : request.form)
        fields.push_back({"form." + field.name.substr(0, 64), field.value});
    // A key of its own for each: the log's limit per peer would hide changes, the one per code is higher.
    const std::string key = "write " + std::to_string(writes.value());
    runtime.log().warning("management.write", LogPeer{request.remote, key}, std::move(fields));
}

ManagementServer::ManagementServer(std::shared_ptr<Impl> impl) noexcept : impl_(std::move(impl)) {}
ManagementServer::ManagementServer(ManagementServer&&) noexcept = default;

ManagementServer& ManagementServer::operator=(ManagementServer&& other) noexcept {
    if (this != &other) const ManagementServer old(std::exchange(impl_, std::move(other.impl_)));
    return *this;
}

ManagementServer::~ManagementServer() {
    if (!impl_) return;
    if (impl_->alive->is_orphaned()) {
        keep_for_ever(std::move(impl_));
        return;
    }
    {
        const std::scoped_lock lock{impl_->gate};
        impl_->closed = true;
    }
    if (impl_->keyring) impl_->keyring->stop();
    const Impl& server = *impl_;
    server.post([impl = std::move(impl_)] {
        if (impl->main_server) impl->main_server->stop();
        if (impl->probe_server) impl->probe_server->stop();
    });
}

result<ManagementServer> ManagementServer::start(net::Runtime& runtime, ClusterDaemonHandle& daemon,
                                                 ManagementOptions options) {
    if (auto ok = options.validate(); !ok) return ok.error();
    const auto listen = [&runtime](const std::string& host, std::uint16_t port) {
        return runtime.listen(*net::Endpoint::parse(host, port), {});
    };
    auto listener =
        options.probes_only ? std::unique_ptr<net::Listener>{} : listen(options.host, options.port);
    if (!listener) return listener.error();
    std::unique_ptr<net::Listener> probe_listener;
    if (!options.probe_host.empty()) {
        auto opened = listen(options.probe_host, options.probe_port);
        if (!opened) return opened.error();
        probe_listener = std::move(*opened);
    }
    auto impl = std::make_shared<Impl>(runtime, daemon, options);
    if (options.tls) impl->hold_credentials(options.tls);
    if (*listener)
        impl->main_server = std::make_shared<HttpServer>(runtime, std::move(*listener), limits_of(options),
                                                         impl->handler_of(impl->router), impl->decorator());
    if (probe_listener)
        impl->probe_server =
            std::make_shared<HttpServer>(runtime, std::move(probe_listener), limits_of(options),
                                         impl->handler_of(impl->probe_router), nullptr);
    impl->probes->start();
    impl->look_at_certificate();
    runtime.post([impl] {
        if (impl->main_server) impl->main_server->start();
        if (impl->probe_server) impl->probe_server->start();
    });
    return ManagementServer(std::move(impl));
}

const net::Endpoint& ManagementServer::local() const noexcept {
    return (impl_->main_server ? impl_->main_server : impl_->probe_server)->local();
}

std::optional<net::Endpoint> ManagementServer::probes() const {
    if (!impl_->probe_server) return std::nullopt;
    return impl_->probe_server->local();
}

Tokens ManagementServer::tokens() const {
    const std::scoped_lock lock{impl_->gate};
    return impl_->options_in_use.access.tokens;
}

result<void> ManagementServer::set_tokens(Tokens tokens) {
    const std::scoped_lock lock{impl_->gate};
    ManagementOptions changed = impl_->options_in_use;
    changed.access.tokens = tokens;
    // The old tokens may have been the reason why it may listen there at all.
    if (auto ok = changed.validate(); !ok) return ok;
    impl_->options_in_use = std::move(changed);
    impl_->access.set_tokens(std::move(tokens));
    impl_->post([weak = std::weak_ptr{impl_}] {
        if (const auto self = weak.lock()) self->end_unauthorized_streams();
    });
    return {};
}

result<void> ManagementServer::set_tls(std::shared_ptr<const tls::Credentials> credentials) {
    const std::scoped_lock lock{impl_->gate};
    if (!impl_->keyring || !credentials)
        return Error{Errc::not_supported, "management", "turning TLS on or off requires a restart", {}};
    ManagementOptions changed = impl_->options_in_use;
    changed.tls = credentials;
    if (auto ok = changed.validate(); !ok) return ok;
    impl_->options_in_use = std::move(changed);
    impl_->alive->pass([&](net::Runtime&) {
        impl_->keyring->replace(std::move(credentials));
        impl_->look_at_certificate();
    });
    return {};
}

} // namespace muster::management

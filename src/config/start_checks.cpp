// SPDX-License-Identifier: Apache-2.0
#include "start_checks.hpp"

#include "base/store_location.hpp"
#include "log_output.hpp"
#include "net/congestion.hpp"
#include "net/socket_directory.hpp"
#include "node/common/beyond_loopback.hpp"
#include "transport/common/claim_bounds.hpp"
#include "transport/common/guard.hpp"
#include <cerrno>
#include <dlfcn.h>
#include <filesystem>
#include <future>
#include <muster/cluster/sbr/lease.hpp>
#include <unistd.h>

namespace muster::config {
namespace {

result<void> check_socket_directory(const TcpTransportOptions& transport) {
    if (transport.same_host == SameHost::Off || transport.same_host_directory.empty()) return {};
    const auto directory = net::SocketDirectory::open(transport.same_host_directory);
    if (!directory) return directory.error();
    return {};
}

result<void> check_congestion_control(const std::string& name) {
    if (!net::is_congestion_name(name)) return {};
    const int socket = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (socket < 0) return from_errno(errno, "a TCP socket");
    auto named = net::name_congestion_control(socket, name);
    ::close(socket);
    return named;
}

/// As at a start, only a permanent failure counts.
result<void> check_lease(const DaemonConfig& daemon) {
    if (!daemon.lease || !daemon.sbr) return {};
    const auto promise = std::make_shared<std::promise<LeaseAnswer>>();
    auto future = promise->get_future();
    daemon.lease->probe([promise](LeaseAnswer answer) { promise->set_value(std::move(answer)); });
    if (future.wait_for(daemon.sbr->lease_operation_timeout) != std::future_status::ready) return {};
    const LeaseAnswer answer = future.get();
    if (answer.outcome != LeaseOutcome::Failed || !answer.permanent) return {};
    return answer.error.value_or(Error{Errc::io, "the lease", "its backend reports that it cannot work"});
}

/// SQLite creates its side files in the folder of the store.
result<void> check_sqlite_folder(const std::string& location) {
    const std::filesystem::path file = location.substr(store::sqlite_prefix.size());
    std::error_code unresolved;
    const std::filesystem::path folder =
        std::filesystem::weakly_canonical(file, unresolved).parent_path() / ".";
    if (::access(folder.c_str(), W_OK) == 0) return {};
    return from_errno(errno, "entity store " + location,
                      "use a folder that exists, and that this user may write");
}

/// Only the installed libpq knows its parameters. It is loaded here, so that programs without a store need
/// none.
result<void> check_entity_store(const std::string& location) {
    if (location.empty()) return {};
    if (location.starts_with(store::sqlite_prefix)) return check_sqlite_folder(location);
    static void* const libpq = dlopen("libpq.so.5", RTLD_LAZY);
    if (libpq == nullptr) return {};
    const auto parse = reinterpret_cast<void* (*)(const char*, char**)>(dlsym(libpq, "PQconninfoParse"));
    const auto release = reinterpret_cast<void (*)(void*)>(dlsym(libpq, "PQconninfoFree"));
    if (parse == nullptr || release == nullptr) return {};
    void* const options = parse(store::PostgresUrl{location}.for_libpq.c_str(), nullptr);
    if (options == nullptr) return store::refused_by_libpq(location);
    release(options);
    return {};
}

/// A start only logs this, because a reload can correct it. Until then every peer refuses the node.
result<void> check_own_certificate(const TcpTransportOptions& options) {
    const TlsOptions& tls = options.tls;
    const Address self = advertised_address_of(options);
    const bool lacks_port =
        self.port.value_or(0) == 0 && tls.certificate_uri.find("{port}") != std::string::npos;
    if (tls.mode == Tls::Off || lacks_port) return {};
    for (const auto& credentials : {tls.credentials, tls.also_takes}) {
        if (!credentials || credentials->kind() != tls::Credentials::Kind::Certificates) continue;
        if (const auto why = transport::own_name_objection(tls, *credentials, self))
            return Error{Errc::mismatch, "--tls-cert",
                         *why + "; add that name to it, or set --advertise to a name that it has"};
    }
    return {};
}

} // namespace

bool joins_itself(const Config& config) {
    const DaemonConfig& daemon = config.node.daemon;
    return config.bootstraps_alone && daemon.cluster.seed_nodes.empty() && !daemon.discovery;
}

result<void> check_start(const Config& config) {
    if (auto ok = check_log_output(config.log); !ok) return ok;
    if (auto ok = check_entity_store(config.entity_store); !ok) return ok;
    // Auto falls back to epoll, so only an explicit io_uring can fail where epoll works.
    const auto runtime =
        make_runtime(config.backend == Backend::Uring ? Backend::Uring : Backend::Epoll, config.runtime);
    if (!runtime) return runtime.error();
    const TcpTransportOptions& options = config.node.transport;
    if (auto ok = check_socket_directory(options); !ok) return ok;
    const auto guard = transport::Guard::make(**runtime, options);
    if (!guard) return guard.error();
    if (auto ok = check_own_certificate(options); !ok) return ok;
    if (auto ok = check_congestion_control(options.congestion_control); !ok) return ok;
    return check_lease(config.node.daemon);
}

} // namespace muster::config

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What an application may set of a node's HTTP management (operations.md).
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <muster/error.hpp>
#include <muster/node/coordinated_shutdown.hpp>
#include <muster/sync_function.hpp>
#include <muster/unique_function.hpp>
#include <string>
#include <vector>

namespace muster::net {
class Connection;
}
namespace muster::tls {
class Credentials;
}

namespace muster::management {

/// Secrets of clients, sent as `Authorization: Bearer TOKEN`. At most two of each kind, so that one can be
/// replaced while the other is still in use; 16 to 1024 visible ASCII characters.
struct Tokens {
    std::vector<std::string> read;
    std::vector<std::string> write; ///< may read, too

    /// Errors: invalid_argument.
    result<void> validate() const;
    /// One token a line; empty lines and those that begin with # are skipped. Blocks while it reads: not for
    /// the Runtime's thread once the node runs. Errors: the file's, invalid_argument.
    static result<std::vector<std::string>> from_file(const std::string& path);
};

struct AccessOptions {
    /// Without any, only clients of the node's own user or of root get entities' keys, states and errors.
    Tokens tokens;
    /// Allows routes that change the cluster; they need a write token on loopback, too: other users of the
    /// machine reach it.
    bool writes = false;
    /// Names by which clients may call this node in Host, besides literal addresses and localhost. Others are
    /// refused: a page in somebody's browser could have made its own name point here.
    std::vector<std::string> host_names;
    /// After so many wrong tokens from one network within the window, all tokens from there are refused until
    /// it is over. 1 or more.
    std::uint32_t wrong_tokens_max = 10;
    std::chrono::milliseconds wrong_tokens_window{10'000}; ///< above 0
};

/// The application's own part of a probe. `run`, which must not be empty, is called on the Runtime's thread
/// and must not block; `done` may be called on any thread while the Runtime exists. No answer within a second
/// counts as false, and so does an exception.
struct HealthCheck {
    std::string name; ///< shown to those who have a token
    SyncFunction<void(UniqueFunction<void(bool healthy)> done)> run;
};

struct ManagementOptions {
    std::string host = "127.0.0.1"; ///< a literal address
    std::uint16_t port = 8558;      ///< Pekko Management's; 0: the system chooses
    std::string base_path;          ///< before every route: "" or "/node1"
    AccessOptions access;
    /// Makes it HTTPS: `tls::Credentials::load_https(..).value()`. Not for the probes on a port of their own.
    std::shared_ptr<const tls::Credentials> tls;
    /// Put around every connection before its first byte, as TcpTransportOptions::decorate_connection; `tls`
    /// lies around that. Not around those of the probes. If it throws, the connection is closed.
    std::function<std::unique_ptr<net::Connection>(std::unique_ptr<net::Connection>)> decorate_connection;
    /// Beyond loopback the server needs read tokens, and `tls` or an encrypting `decorate_connection`. This
    /// does without the encryption, for a network that has its own.
    bool cleartext = false;

    /// Probes alone, also on this address and port; empty: on the main one only. They need no token.
    std::string probe_host;
    std::uint16_t probe_port = 8559; ///< 0: the system chooses
    /// /ready answers 500 for so long before anything closes, so that load balancers stop sending. 0 or more,
    /// and less than the timeout of phase before-service-unbind (5 s), which ends it.
    std::chrono::milliseconds drain{0};
    /// /ready also fails while this side would lose if the split that this node sees went on.
    bool ready_needs_quorum = true;
    std::vector<HealthCheck> alive_checks;
    std::vector<HealthCheck> ready_checks;

    std::size_t connections_max = 256; ///< beyond it the connection that has been idle longest is closed
    std::size_t streams_max = 128;     ///< of server-sent events, out of connections_max
    std::size_t stream_bytes_max = 256 * 1024; ///< unread events; beyond it the stream ends
    std::size_t header_bytes_max = 16 * 1024;
    std::size_t body_bytes_max = 64 * 1024;
    std::chrono::milliseconds idle_timeout{60'000};    ///< between requests
    std::chrono::milliseconds request_timeout{10'000}; ///< from a request's first byte to its last
    std::chrono::milliseconds send_timeout{30'000};    ///< for each piece of an answer

    /// Metrics of single peers (phi, round trip), with label `peer`: as many series as this node monitors
    /// peers.
    bool metrics_of_peers = false;
    /// The text of /config, one JSON object; called on the Runtime's thread. Empty: there is no such route.
    /// If it throws, the route answers 500.
    std::function<std::string()> config;
    /// Serves nothing but the probes at probe_host, which is then required. `host` and `port` are not used.
    bool probes_only = false;
    /// /alive passes although the node has stopped, because this process starts another one.
    /// config::run_service() sets it.
    bool alive_when_stopped = false;

    /// Errors: invalid_argument with subject "setting management.<name>".
    result<void> validate() const;
};

} // namespace muster::management

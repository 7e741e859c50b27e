// SPDX-License-Identifier: Apache-2.0
#pragma once
/// The client side of TLS 1.2 and 1.3 for HTTPS, without I/O. Unlike tls/, it verifies servers by host name.
#include <memory>
#include <muster/error.hpp>
#include <string>
#include <string_view>

struct ssl_ctx_st;
struct ssl_st;

namespace muster::platform::http {

/// PEM files.
struct TrustFiles {
    std::string authorities; ///< empty: the system's CAs
    std::string certificate; ///< of the client; empty: none
    std::string key;         ///< empty: in the certificate's file
    /// For the command line: the key may have any mode or be a pipe, and OpenSSL may prompt for its password.
    /// Otherwise the rules for a node's keys apply.
    bool is_interactive = false;
};

/// The settings that error messages recommend.
struct TrustSettingNames {
    std::string authorities;
    std::string certificate; ///< empty: there is no such setting
};

/// The CAs that a client trusts, and its certificate. Immutable; any thread.
struct Trust {
    /// Blocks while it reads. Errors name the file: invalid_argument, and those of tls::read_key().
    static result<std::shared_ptr<const Trust>> load(const TrustFiles& files, TrustSettingNames names);

    std::shared_ptr<ssl_ctx_st> context;
    TrustSettingNames names;
};

/// Frees OpenSSL's state of the calling thread. A detached thread must not leave that to its own end, which
/// may coincide with OpenSSL's cleanup at process exit.
void free_thread_state() noexcept;

/// One session. Errors have no subject; mismatch means that one side refused the other.
class TlsClient {
public:
    /// The server's certificate must be for `host`, a name or an IP address.
    static result<TlsClient> create(std::shared_ptr<const Trust> trust, std::string host);

    /// Accepts bytes from the server.
    result<void> feed(std::string_view bytes);
    /// The bytes for the server since the last call.
    std::string take_output();

    /// Advances the handshake. False: it needs more bytes from the server.
    result<bool> shake_hands();
    result<void> encrypt(std::string_view text);
    /// All text that has arrived in complete records.
    result<std::string> decrypt();
    /// Whether decrypt() has reached the server's close_notify.
    bool closed() const noexcept { return closed_; }

private:
    struct Free {
        void operator()(ssl_st* ssl) const noexcept;
    };
    TlsClient() = default;
    Error failure() const;

    std::shared_ptr<const Trust> trust_;
    std::string host_;
    std::unique_ptr<ssl_st, Free> ssl_;
    bool closed_ = false;
};

} // namespace muster::platform::http

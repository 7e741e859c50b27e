// SPDX-License-Identifier: Apache-2.0
#pragma once
/// Keeps the credentials of a Service in step with their files.
#include <memory>
#include <muster/config/config.hpp>
#include <muster/management/token_files.hpp>
#include <muster/tls/watcher.hpp>
#include <optional>

namespace muster::config {

/// Whether both use TLS with the same kinds of credentials. Only a restart changes these.
bool have_same_kinds(const TlsOptions& a, const TlsOptions& b);

/// Its functions block, so they are not for the Runtime's thread. One thread at a time.
class CredentialReloader {
public:
    /// `server` may be null, and outlives this object.
    CredentialReloader(net::Runtime& runtime, const Config& config, management::ManagementServer* server);

    /// Reads the present files again. The log has the outcome.
    void reload();
    /// Switches to the credentials of a configuration that was read again and may name other files. An error
    /// leaves all of them as they are.
    result<void> adopt(const Config& now);
    const management::TokenFiles& token_files() const noexcept { return tokens_; }

private:
    bool has_other_token_files(const Config& now) const;
    result<void> check_tokens(const Config& now) const;
    result<void> adopt_tokens(const Config& now);

    net::Runtime& runtime_;
    management::ManagementServer* const server_;                ///< null if it serves only the probes
    const std::optional<management::ManagementOptions> served_; ///< as the server was started
    const TlsOptions node_;
    const std::shared_ptr<const tls::Credentials> https_;
    management::TokenFiles tokens_;
    tls::CredentialWatcher watcher_;
};

} // namespace muster::config

// SPDX-License-Identifier: Apache-2.0
#include "credential_reloader.hpp"

#include "tls/succession.hpp"
#include <algorithm>
#include <utility>
#include <vector>

namespace muster::config {
namespace {

bool serves_routes(const Config& config) { return config.management && !config.management->probes_only; }

} // namespace

bool have_same_kinds(const TlsOptions& a, const TlsOptions& b) {
    return a.mode != Tls::Off && b.mode != Tls::Off && a.credentials->kind() == b.credentials->kind() &&
           (a.also_takes == nullptr) == (b.also_takes == nullptr);
}

CredentialReloader::CredentialReloader(net::Runtime& runtime, const Config& config,
                                       management::ManagementServer* server)
    : runtime_(runtime), server_(serves_routes(config) ? server : nullptr), served_(config.management),
      node_(config.node.transport.tls), https_(serves_routes(config) ? config.management->tls : nullptr),
      tokens_{config.files.read_token, config.files.write_token},
      watcher_(runtime, config.files.reload_interval) {
    if (node_.mode != Tls::Off) {
        watcher_.watch(node_.credentials);
        watcher_.watch(node_.also_takes);
    }
    watcher_.watch(https_);
    if (server_ != nullptr) management::watch_tokens(watcher_, *server_, tokens_);
}

void CredentialReloader::reload() { static_cast<void>(watcher_.reload()); }

result<void> CredentialReloader::adopt(const Config& now) {
    using Shared = std::shared_ptr<const tls::Credentials>;
    std::vector<std::pair<Shared, Shared>> renewals;
    if (const TlsOptions& next = now.node.transport.tls; have_same_kinds(node_, next))
        renewals = {{node_.credentials, next.credentials}, {node_.also_takes, next.also_takes}};
    if (serves_routes(now)) renewals.emplace_back(https_, now.management->tls);
    std::erase_if(renewals, [](const auto& one) { return !one.first || !one.second; });
    // A refusal must change nothing. So tokens and times are checked first, and the node's certificate,
    // whose names renew() may refuse, goes before the others.
    if (auto ok = check_tokens(now); !ok) return ok;
    for (const auto& [in_use, next] : renewals)
        if (auto ok = tls::check_time_of_successor(in_use, *next, runtime_.wall_now()); !ok) return ok;
    std::ranges::stable_partition(
        renewals, [](const auto& one) { return one.first->kind() == tls::Credentials::Kind::Certificates; });
    for (const auto& [in_use, next] : renewals) {
        if (auto renewed = tls::renew(in_use, next, runtime_.wall_now()); !renewed) return renewed.error();
    }
    return adopt_tokens(now);
}

bool CredentialReloader::has_other_token_files(const Config& now) const {
    return server_ != nullptr && serves_routes(now) &&
           (now.files.read_token != tokens_.read || now.files.write_token != tokens_.write);
}

/// The settings that need a restart may require a token that the new configuration lacks.
result<void> CredentialReloader::check_tokens(const Config& now) const {
    if (!has_other_token_files(now)) return {};
    management::ManagementOptions changed = *served_;
    changed.access.tokens = now.management->access.tokens;
    return changed.validate();
}

result<void> CredentialReloader::adopt_tokens(const Config& now) {
    if (!has_other_token_files(now)) return {};
    const management::TokenFiles files{now.files.read_token, now.files.write_token};
    // First, so that a poll cannot bring the former files' tokens back.
    management::watch_tokens(watcher_, *server_, files);
    auto ok = server_->set_tokens(now.management->access.tokens);
    if (ok)
        tokens_ = files;
    else
        management::watch_tokens(watcher_, *server_, tokens_);
    return ok;
}

} // namespace muster::config

// SPDX-License-Identifier: Apache-2.0
/// The descriptors of TLS and management, and the loading of their credentials.
#include "draft.hpp"

#include "value_parts.hpp"
#include <fmt/format.h>

namespace muster::config {
namespace {

using namespace std::chrono_literals;

bool has_any(const tls::CertificateFiles& files) {
    return !files.authorities.empty() || !files.chain.empty() || !files.key.empty();
}

Value host_port_or_off(std::string& host, std::uint16_t& port) {
    Value value = host_port(host, port);
    value.type += "|off";
    value.parse = [parse = std::move(value.parse), &host](const Items& items) -> result<Parsed> {
        if (!is_keyword(items.front(), "off")) return parse(items);
        return Parsed{{"off"}, [&host] { host.clear(); }};
    };
    return value;
}

void add_tls(Settings& s, Draft& d) {
    auto& options = d.config.node.transport.tls;
    auto& files = d.config.files;
    const Requirement encrypts{"TLS, which is off", [&options] { return options.mode != Tls::Off; }};
    const Requirement certifies{"TLS with certificates", [&options, &files] {
                                    return options.mode != Tls::Off && has_any(files.certificates);
                                }};
    s.group("TLS", Level::Expert);
    s.add("tls", choice(d.tls_mode, {"off", "accept", "prefer", "require"}),
          "Encryption between nodes. Accept and prefer are migration steps. The default is require with "
          "credentials, otherwise off.");
    s.add("insecure", boolean(options.insecure),
          "Allows listening beyond loopback without requiring TLS. Whoever reaches the port can then join "
          "and down members.")
        .basic();
    s.add("credentials-reload-interval", duration(files.reload_interval),
          "Time between checks for changed certificate, secret and token files. With 0, only SIGHUP reloads "
          "them.");
    s.group("TLS", Level::Basic, encrypts);
    s.add("tls-ca", text(files.certificates.authorities, "FILE"),
          "CA certificates that all nodes trust (PEM).")
        .reloadable();
    s.add("tls-cert", text(files.certificates.chain, "FILE"), "This node's certificate chain (PEM).")
        .reloadable();
    s.add("tls-key", text(files.certificates.key, "FILE"), "This node's private key (PEM).").reloadable();
    s.add("tls-secret", text(files.secret, "FILE"),
          "Shared secrets, one 'ID SECRET' per line, instead of certificates.")
        .reloadable();
    s.group("TLS", Level::Expert, encrypts);
    s.add("tls-reload-grace", duration(options.reload_grace),
          "Time after a reload for which the previous secret or CA still works, so that it can be replaced "
          "in one step.");
    s.add("tls-also-takes", choice(files.also_takes, {"certificates", "secret"}),
          "During a migration, the kind of credentials that is accepted but not presented.");
    s.add("tls-plain-same-host", boolean(options.plain_on_same_host),
          "Skips encryption between authenticated nodes of one host and user.")
        .known_as("tls.plain_on_same_host");
    s.add("tls-records-per-key", integer(options.records_per_key, 1, std::uint64_t{1} << 22U),
          "Records after which a link's key is renewed.");
    s.group("TLS", Level::Expert, certifies);
    s.add(
         "tls-uri", text(options.certificate_uri, "PATTERN"),
         "URI that a certificate needs instead of the node's host. May use {cluster}, {cluster-hash}, {host} "
         "and {port}.")
        .known_as("tls.certificate_uri");
    s.add("tls-role-uri", text(options.role_uri, "PATTERN"),
          "URI that a joiner's certificate needs for each role, such as muster-role:{role}.");
    s.add("tls-dc-uri", text(options.data_center_uri, "PATTERN"),
          "URI that a joiner's certificate needs for its data center, such as muster-dc:{dc}.")
        .known_as("tls.data_center_uri");
    s.add("tls-crl", text(files.trust.crl, "FILE"), "Certificate revocation lists (PEM, or one in DER).")
        .reloadable();
    s.add("tls-wildcards", boolean(files.trust.wildcards),
          "Lets *.example.org in a certificate cover a.example.org.")
        .reloadable();
    s.add("tls-any-name", boolean(options.any_name), "Accepts any certificate of the CAs for any node.");
}

void add_management_access(Settings& s, Draft& d) {
    auto& m = d.management;
    auto& files = d.config.files;
    s.group("Management");
    s.add("management-listen", host_port_or_off(m.host, m.port),
          "Address of the HTTP API. If the default port is taken, a free one is used.")
        .known_as("management.host");
    s.add("management-probe-listen", host_port(m.probe_host, m.probe_port),
          "Serves only /alive, /ready and /startup here, without a token.")
        .known_as("management.probe-host");
    s.group("Management", Level::Expert,
            {"--management-listen, which is off", [&m] { return !m.host.empty(); }});
    s.add("management-read-token-file", text(files.read_token, "FILE"),
          "One or two tokens, one of which readers need.")
        .basic()
        .reloadable();
    s.add("management-write-token-file", text(files.write_token, "FILE"),
          "One or two tokens that allow reading and, with --management-writes, changes.")
        .basic()
        .reloadable();
    s.add("management-writes", boolean(m.access.writes), "Allows changes such as leave and down.").basic();
    s.add("management-tls-cert", text(files.management_certificates.chain, "FILE"),
          "Certificate chain for HTTPS (PEM).")
        .reloadable();
    s.add("management-tls-key", text(files.management_certificates.key, "FILE"),
          "Private key for HTTPS (PEM).")
        .reloadable();
    s.add("management-tls-client-ca", text(files.management_certificates.authorities, "FILE"),
          "Requires client certificates from these CAs (PEM).")
        .reloadable();
    s.add("management-tls-client-crl", text(files.management_trust.crl, "FILE"),
          "Revocation lists for client certificates (PEM, or one in DER).")
        .reloadable()
        .needs({"--management-tls-cert", [&files] { return has_any(files.management_certificates); }});
    s.add("management-cleartext", boolean(m.cleartext), "Allows plain HTTP beyond loopback.");
    s.add("management-host-names", comma_list(m.access.host_names, "NAME"),
          "Names accepted in the Host header, besides IP addresses.");
    s.add("management-base-path", text(m.base_path, "PATH"), "Prefix of every route, such as /node1.");
    s.add("management-metrics-of-peers", boolean(m.metrics_of_peers),
          "Exports metrics for each monitored peer.");
    s.add("management-wrong-tokens-max", integer(m.access.wrong_tokens_max, 1),
          "Wrong tokens after which a network is locked out for the rest of the window.");
    s.add("management-wrong-tokens-window", duration(m.access.wrong_tokens_window, 1ms),
          "Period in which wrong tokens are counted.");
}

void add_management_limits(Settings& s, management::ManagementOptions& m) {
    s.group("Management", Level::Expert, {"--management-listen or --management-probe-listen", [&m] {
                                              return !m.host.empty() || !m.probe_host.empty();
                                          }});
    s.add("management-drain", duration(m.drain),
          "Time for which /ready fails before a node starts to leave.");
    s.add("management-ready-needs-quorum", boolean(m.ready_needs_quorum),
          "Fails /ready while this side of a partition would lose.");
    s.add("management-connections-max", integer(m.connections_max, 1, 65'536), "Maximum HTTP connections.");
    s.add("management-streams-max", integer(m.streams_max), "Maximum event streams.");
    s.add("management-stream-bytes-max", size(m.stream_bytes_max, 4096),
          "Maximum unread bytes per event stream.");
    s.add("management-header-bytes-max", size(m.header_bytes_max, 1024, 1024 * 1024),
          "Maximum size of a request's headers.");
    s.add("management-body-bytes-max", size(m.body_bytes_max, 0, 16 * 1024 * 1024),
          "Maximum size of a request's body.");
    s.add("management-idle-timeout", duration(m.idle_timeout, 1ms),
          "Maximum time between requests on a connection.");
    s.add("management-request-timeout", duration(m.request_timeout, 1ms),
          "Maximum time to receive a request.");
    s.add("management-send-timeout", duration(m.send_timeout, 1ms),
          "Maximum time to send each part of a response.");
}

/// Whether `text` is the content of a secret file, or a secret without its id. No error may repeat that.
bool is_secret(const std::string& text) {
    // A path of letters, digits and slashes can be valid base64.
    if (text.starts_with('/') && text.find_first_of("+= \t") == std::string::npos) return false;
    return tls::Credentials::of_secrets(text) || tls::Credentials::of_secrets("id " + text);
}

result<void> load_node_credentials(const CredentialFiles& files, TlsOptions& options) {
    const bool has_certificates = has_any(files.certificates);
    if (has_certificates && !files.secret.empty() && files.also_takes.empty())
        return refusal("tls-secret",
                       "a cluster uses one kind of credentials, a secret or certificates; to migrate, "
                       "name the kind that is only accepted with --tls-also-takes");
    if (!files.also_takes.empty() && (!has_certificates || files.secret.empty()))
        return refusal("tls-also-takes", "it needs both certificates and --tls-secret");
    if (has_certificates) {
        const auto& named = files.certificates;
        for (const auto& [name, file] :
             {std::pair{"tls-ca", &named.authorities}, {"tls-cert", &named.chain}, {"tls-key", &named.key}})
            if (file->empty())
                return refusal(name, "it is missing; certificates need a CA, a chain and a key");
        auto certificates = tls::load_certificates(named, files.trust);
        if (!certificates) return refusal("tls-cert", certificates.error().message());
        options.credentials = std::move(*certificates);
    }
    if (!files.secret.empty()) {
        auto secrets = tls::Credentials::load_secrets(files.secret);
        if (!secrets)
            return refusal("tls-secret", is_secret(files.secret) ? std::string{content_for_file}
                                                                 : secrets.error().message());
        (has_certificates ? options.also_takes : options.credentials) = std::move(*secrets);
    }
    if (files.also_takes == "certificates") std::swap(options.credentials, options.also_takes);
    return {};
}

result<void> resolve_tls(Draft& draft) {
    TlsOptions& options = draft.config.node.transport.tls;
    if (auto ok = load_node_credentials(draft.config.files, options); !ok) return ok;
    const std::string& mode = draft.tls_mode;
    if (mode == "off" || (mode.empty() && !options.credentials)) return {};
    if (!options.credentials)
        return refusal("tls", "it needs --tls-ca, --tls-cert and --tls-key, or --tls-secret");
    options.mode = mode == "accept" ? Tls::Accept : mode == "prefer" ? Tls::Prefer : Tls::Require;
    return {};
}

result<void> load_tokens(std::string_view setting, const std::string& file,
                         std::vector<std::string>& tokens) {
    if (file.empty()) return {};
    auto found = management::Tokens::from_file(file);
    if (!found) return refusal(setting, found.error().message());
    if (auto ok = management::Tokens{*found, {}}.validate(); !ok)
        return refusal(setting, fmt::format("{} has unusable tokens; {}", file, ok.error().advice));
    tokens = std::move(*found);
    return {};
}

result<void> load_management_credentials(const CredentialFiles& files,
                                         management::ManagementOptions& options) {
    auto& tokens = options.access.tokens;
    if (auto ok = load_tokens("management-read-token-file", files.read_token, tokens.read); !ok) return ok;
    if (auto ok = load_tokens("management-write-token-file", files.write_token, tokens.write); !ok) return ok;
    const auto& named = files.management_certificates;
    if (!has_any(named)) return {};
    if (named.chain.empty() || named.key.empty())
        return refusal(named.chain.empty() ? "management-tls-cert" : "management-tls-key",
                       "it is missing; HTTPS needs a certificate and a key");
    auto certificates = tls::load_https(named, files.management_trust);
    if (!certificates) return refusal("management-tls-cert", certificates.error().message());
    options.tls = std::move(*certificates);
    return {};
}

result<void> resolve_management(Draft& draft) {
    management::ManagementOptions options = draft.management;
    if (options.host.empty()) {
        if (options.probe_host.empty()) return {};
        options.probes_only = true;
        options.access = {};
    } else if (auto ok = load_management_credentials(draft.config.files, options); !ok) {
        return ok;
    }
    draft.config.management = std::move(options);
    return {};
}

} // namespace

void add_security_settings(Settings& settings, Draft& draft) {
    add_tls(settings, draft);
    add_management_access(settings, draft);
    add_management_limits(settings, draft.management);
}

result<void> resolve_security(Draft& draft, const GivenSettings& given) {
    draft.config.management_port_is_default = !given.contains("management-listen");
    if (auto ok = resolve_management(draft); !ok) return ok;
    return resolve_tls(draft);
}

} // namespace muster::config

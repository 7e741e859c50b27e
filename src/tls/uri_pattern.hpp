// SPDX-License-Identifier: Apache-2.0
#pragma once
/// URIs of certificates as settings describe them: "muster://{cluster}/{host}:{port}". Free of OpenSSL's
/// headers.
#include <muster/error.hpp>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace muster::tls {

class Credentials;

/// What stands for a placeholder: "{role}" and "payments".
struct Placeholder {
    std::string_view name;
    std::string text;
};

/// `pattern` with the texts in place of their placeholders. What is put in is not looked at again.
std::string filled(std::string_view pattern, std::span<const Placeholder> placeholders);

/// Errors: invalid_argument with `setting` and the pattern: one that is no URI, that lacks `needed`, or that
/// has a placeholder that is none of `known`.
result<void> check_pattern(std::string_view setting, std::string_view pattern, std::string_view needed,
                           std::span<const std::string_view> known);

/// The SHA-256 of a cluster's name in hexadecimal: `printf %s NAME | sha256sum`.
std::string hash_of_cluster(std::string_view name);

/// The URIs among the names of this node's own certificate, sorted. None for secrets.
std::vector<std::string> uris_of(const Credentials& own);

/// Why this node's own certificate is not for a node with this `uri`, or with this `host` if `uri` is empty.
/// The text lists the names that it has. Nothing for secrets.
std::optional<std::string> missing_name(const Credentials& own, const std::string& host,
                                        const std::string& uri);

} // namespace muster::tls

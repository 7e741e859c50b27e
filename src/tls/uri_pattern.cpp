// SPDX-License-Identifier: Apache-2.0
#include "uri_pattern.hpp"

#include "base/byte_encoding.hpp"
#include "base/ensure.hpp"
#include "certificate_names.hpp"
#include "credentials_impl.hpp"
#include <algorithm>
#include <array>
#include <fmt/format.h>
#include <iterator>
#include <utility>

namespace muster::tls {
namespace {

constexpr std::size_t pattern_bytes_max = 1000;

/// The placeholder at the front, with its braces; empty when there is none.
std::string_view placeholder_of(std::string_view text) noexcept {
    if (!text.starts_with('{')) return {};
    const auto end = text.find('}');
    return end == std::string_view::npos ? std::string_view{} : text.substr(0, end + 1);
}

} // namespace

std::string filled(std::string_view pattern, std::span<const Placeholder> placeholders) {
    std::string uri;
    while (!pattern.empty()) {
        const std::string_view name = placeholder_of(pattern);
        const auto known = std::ranges::find(placeholders, name, &Placeholder::name);
        if (known == placeholders.end()) {
            uri += pattern.front();
            pattern.remove_prefix(1);
        } else {
            uri += known->text;
            pattern.remove_prefix(name.size());
        }
    }
    return uri;
}

result<void> check_pattern(std::string_view setting, std::string_view pattern, std::string_view needed,
                           std::span<const std::string_view> known) {
    const auto wrong = [&](std::string advice) {
        std::string shown{pattern.substr(0, 100)};
        std::ranges::replace_if(
            shown, [](char c) { return c < ' ' || c > '~'; }, '?');
        return Error{
            Errc::invalid_argument, fmt::format("setting {} \"{}\"", setting, shown), std::move(advice), {}};
    };
    if (pattern.size() > pattern_bytes_max)
        return wrong(fmt::format("use at most {} bytes", pattern_bytes_max));
    if (!std::ranges::all_of(pattern, [](char c) { return c > ' ' && c <= '~'; }))
        return wrong("use a URI of ASCII characters without spaces");
    for (std::size_t at = pattern.find_first_of("{}"); at != std::string_view::npos;
         at = pattern.find_first_of("{}", at + 1)) {
        const std::string_view name = placeholder_of(pattern.substr(at));
        if (std::ranges::find(known, name) == known.end() || name.empty()) {
            std::string choices;
            for (const std::string_view choice : known)
                choices.append(choices.empty() ? "" : ", ").append(choice);
            return wrong(fmt::format("{} is not a valid placeholder here: use {}",
                                     name.empty() ? std::string{"an unmatched brace"} : std::string{name},
                                     choices));
        }
        at += name.size() - 1;
    }
    if (pattern.find(needed) == std::string_view::npos)
        return wrong(fmt::format(
            "the pattern has no {}, so every name would have the same URI: add the placeholder", needed));
    return {};
}

std::string hash_of_cluster(std::string_view name) {
    std::array<unsigned char, 32> hash{};
    unsigned int size = 0;
    const bool hashed = EVP_Digest(name.data(), name.size(), hash.data(), &size, EVP_sha256(), nullptr) == 1;
    MUSTER_ENSURE(hashed && size == hash.size(), "OpenSSL has SHA-256");
    return to_hex(hash);
}

std::vector<std::string> uris_of(const Credentials& own) {
    return uris_of(SSL_CTX_get0_certificate(own.impl().context.get()));
}

std::optional<std::string> missing_name(const Credentials& own, const std::string& host,
                                        const std::string& uri) {
    X509* const certificate = SSL_CTX_get0_certificate(own.impl().context.get());
    if (certificate == nullptr) return std::nullopt;
    const bool is_covered = uri.empty() ? covers(certificate, host, own.impl().trust.wildcards)
                                        : std::ranges::binary_search(uris_of(certificate), uri);
    if (is_covered) return std::nullopt;
    const bool needs_wildcards = uri.empty() && covers(certificate, host, true);
    return fmt::format("certificate {} does not cover {}: it has {}{}", own.impl().files.chain,
                       uri.empty() ? host : uri, alternative_names_of(certificate),
                       needs_wildcards ? "; to accept wildcards, set tls-wildcards on all nodes" : "");
}

} // namespace muster::tls

// SPDX-License-Identifier: Apache-2.0
#pragma once
/// What a certificate calls its owner.
#include "openssl.hpp"
#include <string>
#include <vector>

namespace muster::tls {

/// The URIs among its alternative names, sorted. None for null.
std::vector<std::string> uris_of(const X509* certificate);

/// Whether `host` is among its DNS names or IP addresses. The common name does not count. A wildcard is a
/// whole leftmost label, and stands for one label.
bool covers(X509* certificate, const std::string& host, bool wildcards);

/// For messages: "DNS:a.example.org, IP:10.0.0.1", abbreviated if there are many.
std::string alternative_names_of(const X509* certificate);

/// For messages: "CN=node, issued by CN=ca".
std::string subject_and_issuer_of(const X509* certificate);

} // namespace muster::tls

// SPDX-License-Identifier: Apache-2.0
#include "certificate_names.hpp"

#include <algorithm>
#include <arpa/inet.h>
#include <array>
#include <fmt/format.h>

namespace muster::tls {
namespace {

constexpr int names_shown_max = 8;
constexpr std::size_t name_bytes_shown_max = 200;

std::string text_of(const X509_NAME* name) {
    const OwnedBio out{BIO_new(BIO_s_mem())};
    if (name == nullptr || !out || X509_NAME_print_ex(out.get(), name, 0, XN_FLAG_RFC2253) < 0) return {};
    char* text = nullptr;
    const long size = BIO_get_mem_data(out.get(), &text);
    return {text, std::min(static_cast<std::size_t>(std::max(size, 0L)), name_bytes_shown_max)};
}

std::string_view bytes_of(const ASN1_STRING* text) {
    return {reinterpret_cast<const char*>(ASN1_STRING_get0_data(text)),
            static_cast<std::size_t>(ASN1_STRING_length(text))};
}

std::string text_of(const GENERAL_NAME& name) {
    if (name.type == GEN_DNS || name.type == GEN_URI)
        return fmt::format("{}:{}", name.type == GEN_DNS ? "DNS" : "URI",
                           bytes_of(name.d.ia5).substr(0, name_bytes_shown_max));
    const std::string_view address = name.type == GEN_IPADD ? bytes_of(name.d.iPAddress) : "";
    if (address.size() != sizeof(in_addr) && address.size() != sizeof(in6_addr))
        return "a name of another type";
    std::array<char, INET6_ADDRSTRLEN> text{};
    ::inet_ntop(address.size() == sizeof(in_addr) ? AF_INET : AF_INET6, address.data(), text.data(),
                text.size());
    return fmt::format("IP:{}", text.data());
}

Owned<GENERAL_NAMES, GENERAL_NAMES_free> general_names_of(const X509* certificate) {
    if (certificate == nullptr) return nullptr;
    const ErrorScope errors;
    return Owned<GENERAL_NAMES, GENERAL_NAMES_free>{
        static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr))};
}

} // namespace

std::vector<std::string> uris_of(const X509* certificate) {
    std::vector<std::string> uris;
    const auto names = general_names_of(certificate);
    if (!names) return uris;
    for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
        const GENERAL_NAME* const name = sk_GENERAL_NAME_value(names.get(), i);
        if (name->type == GEN_URI) uris.emplace_back(bytes_of(name->d.uniformResourceIdentifier));
    }
    std::ranges::sort(uris);
    return uris;
}

bool covers(X509* certificate, const std::string& host, bool wildcards) {
    // To OpenSSL a leading dot means any subdomain.
    if (certificate == nullptr || host.empty() || host.front() == '.') return false;
    const ErrorScope errors;
    const unsigned int flags =
        X509_CHECK_FLAG_NEVER_CHECK_SUBJECT |
        (wildcards ? X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS : X509_CHECK_FLAG_NO_WILDCARDS);
    const Owned<ASN1_OCTET_STRING, ASN1_OCTET_STRING_free> literal{a2i_IPADDRESS(host.c_str())};
    if (literal) return X509_check_ip_asc(certificate, host.c_str(), flags) == 1;
    const auto has = [&](std::size_t size) {
        return X509_check_host(certificate, host.data(), size, flags, nullptr) == 1;
    };
    // A final dot only keeps the resolver from searching. Names in certificates are absolute without one.
    return has(host.size()) || (host.back() == '.' && has(host.size() - 1));
}

std::string alternative_names_of(const X509* certificate) {
    const auto names = general_names_of(certificate);
    const int count = names ? sk_GENERAL_NAME_num(names.get()) : 0;
    if (count == 0) return "no subject alternative name";
    std::string text;
    for (int i = 0; i < std::min(count, names_shown_max); ++i)
        text += (i == 0 ? "" : ", ") + text_of(*sk_GENERAL_NAME_value(names.get(), i));
    return count > names_shown_max ? fmt::format("{} and {} more", text, count - names_shown_max) : text;
}

std::string subject_and_issuer_of(const X509* certificate) {
    if (certificate == nullptr) return {};
    return fmt::format("{}, issued by {}", text_of(X509_get_subject_name(certificate)),
                       text_of(X509_get_issuer_name(certificate)));
}

} // namespace muster::tls

// SPDX-License-Identifier: Apache-2.0
#include "revocation.hpp"

#include "certificate_names.hpp"
#include <algorithm>
#include <fmt/format.h>
#include <openssl/pem.h>

namespace muster::tls {
namespace {

constexpr std::size_t revocation_lists_max = 256;

bool is_list_of(X509_CRL* list, X509* issuer) {
    const ErrorScope errors;
    return X509_NAME_cmp(X509_CRL_get_issuer(list), X509_get_subject_name(issuer)) == 0 &&
           X509_CRL_verify(list, X509_get0_pubkey(issuer)) == 1;
}

} // namespace

result<RevocationLists> RevocationLists::parse(const std::string& subject, std::string_view bytes) {
    const OwnedBio bio{BIO_new_mem_buf(bytes.data(), static_cast<int>(bytes.size()))};
    if (!bio) return Error{Errc::no_memory, subject, take_errors(), {}};
    const bool is_pem = bytes.find("-----BEGIN ") != std::string_view::npos;
    RevocationLists parsed;
    while (X509_CRL* const list = is_pem ? PEM_read_bio_X509_CRL(bio.get(), nullptr, nullptr, nullptr)
                                         : d2i_X509_CRL_bio(bio.get(), nullptr)) {
        parsed.lists_.emplace_back(list);
        if (parsed.lists_.size() > revocation_lists_max)
            return Error{Errc::too_large,
                         subject,
                         fmt::format("use at most {} revocation lists", revocation_lists_max),
                         {}};
        // Otherwise the first handshake sorts it, on the loop.
        if (auto* const entries = X509_CRL_get_REVOKED(list)) sk_X509_REVOKED_sort(entries);
        if (!is_pem && BIO_ctrl_pending(bio.get()) == 0) return parsed;
    }
    if (is_pem)
        if (auto ok = check_pem_end(subject, bytes); !ok) return ok.error();
    if (is_pem && !parsed.lists_.empty()) return parsed;
    return Error{Errc::malformed, subject, "the file is not a revocation list in PEM or DER format", {}};
}

bool RevocationLists::has_list_of(X509* issuer) const {
    return std::ranges::any_of(lists_, [issuer](const auto& list) { return is_list_of(list.get(), issuer); });
}

/// The signature tells two CAs of one name apart. Without `issuer`, name and serial number decide.
bool RevocationLists::revokes(X509* certificate, X509* issuer) const {
    return std::ranges::any_of(lists_, [&](const auto& list) {
        X509_REVOKED* entry = nullptr;
        return X509_CRL_get0_by_cert(list.get(), &entry, certificate) == 1 &&
               (issuer == nullptr || is_list_of(list.get(), issuer));
    });
}

std::optional<std::string> RevocationLists::objection(const STACK_OF(X509) * chain) const {
    if (lists_.empty()) return std::nullopt;
    const int count = sk_X509_num(chain);
    for (int i = 0; i < count; ++i) {
        X509* const certificate = sk_X509_value(chain, i);
        X509* const root = X509_self_signed(certificate, 0) == 1 ? certificate : nullptr;
        if (revokes(certificate, i + 1 < count ? sk_X509_value(chain, i + 1) : root))
            return fmt::format("certificate revoked ({})", subject_and_issuer_of(certificate));
    }
    return std::nullopt;
}

} // namespace muster::tls

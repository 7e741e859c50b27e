// SPDX-License-Identifier: Apache-2.0
#include "credential_choice.hpp"

#include "credentials_impl.hpp"
#include <algorithm>
#include <utility>

namespace muster::tls {
namespace {

constexpr unsigned char offer_has_more = 1;
constexpr std::size_t offer_head_bytes = 2; // the flags, and the number of issuers

/// `own` is sorted.
bool names_any_of(std::span<const unsigned char> listed, const std::vector<CaFingerprint>& own) noexcept {
    for (CaFingerprint one{}; listed.size() >= one.size(); listed = listed.subspan(one.size())) {
        std::ranges::copy(listed.first(one.size()), one.begin());
        if (std::ranges::binary_search(own, one)) return true;
    }
    return false;
}

bool trust_each_other(std::span<const unsigned char> extension, const Credentials::Impl& own) noexcept {
    if (extension.size() < offer_head_bytes) return false;
    const std::size_t issuer_bytes = extension[1] * sizeof(CaFingerprint);
    const auto listed = extension.subspan(offer_head_bytes);
    return issuer_bytes <= listed.size() && names_any_of(listed.first(issuer_bytes), own.anchors) &&
           names_any_of(listed.subspan(issuer_bytes), own.issuers);
}

} // namespace

bool have_same_trust(const Credentials& a, const Credentials& b) {
    if (a.kind() == Credentials::Kind::Secrets) return a.impl().digest == b.impl().digest;
    return a.impl().issuers == b.impl().issuers && a.impl().anchors == b.impl().anchors;
}

CredentialOffers::CredentialOffers(const std::shared_ptr<const Credentials>& newest,
                                   const CredentialList& previous)
    : attempts_{newest} {
    for (const auto& one : previous)
        if (one->kind() == newest->kind()) attempts_.push_back(one);
    if (attempts_.size() > 1) attempts_.push_back(newest);
    encode();
}

std::shared_ptr<const Credentials> CredentialOffers::next() {
    if (attempt_ + 1 == attempts_.size()) return nullptr;
    ++attempt_;
    encode();
    return attempts_[attempt_];
}

void CredentialOffers::encode() {
    const Credentials::Impl& offered = attempts_[attempt_]->impl();
    extension_.clear();
    extension_.push_back(attempt_ + 1 < attempts_.size() ? offer_has_more : 0);
    extension_.push_back(static_cast<unsigned char>(offered.issuers.size()));
    for (const auto* const list : {&offered.issuers, &offered.anchors})
        for (const CaFingerprint& one : *list)
            for (const unsigned char byte : one) extension_.push_back(byte);
}

bool CredentialChoice::accepts(std::span<const unsigned char> extension, const Credentials& in_use) noexcept {
    client_has_more_ = !extension.empty() && (extension.front() & offer_has_more) != 0;
    if (in_use.kind() == Credentials::Kind::Secrets) return true;
    const auto found = std::ranges::find_if(
        held_, [extension](const auto& one) { return trust_each_other(extension, one->impl()); });
    if (found != held_.end())
        fitting_ = *found;
    else
        fitting_ = client_has_more_ ? nullptr : newest(in_use.kind());
    return fitting_.get() == &in_use;
}

std::shared_ptr<const Credentials> CredentialChoice::instead_of(const Credentials& failed) {
    if (failed.kind() != Credentials::Kind::Secrets) return fitting_.get() == &failed ? nullptr : fitting_;
    // By position, because a rollback may list one object twice.
    std::size_t position = 0;
    ++secrets_failed_;
    for (const auto& one : held_)
        if (one->kind() == Credentials::Kind::Secrets && position++ == secrets_failed_) return one;
    return nullptr;
}

bool CredentialChoice::asks_for_next() noexcept {
    secrets_failed_ = 0;
    return std::exchange(client_has_more_, false) && asked_++ <= previous_credentials_max;
}

std::shared_ptr<const Credentials> CredentialChoice::newest(Credentials::Kind kind) const noexcept {
    const auto found = std::ranges::find(held_, kind, &Credentials::kind);
    return found != held_.end() ? *found : nullptr;
}

} // namespace muster::tls

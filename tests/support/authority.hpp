// SPDX-License-Identifier: Apache-2.0
#pragma once
/// An authority whose certificates exist in memory only: for simulated worlds and fuzzing.
#include <memory>
#include <muster/error.hpp>
#include <muster/time.hpp>
#include <muster/tls/credentials.hpp>
#include <string>

namespace muster::tls {

/// What is in CertificateFiles, in PEM form.
struct CertificateTexts {
    std::string authorities;
    std::string chain;
    std::string key;

    /// Errors: those of Credentials::load().
    result<std::shared_ptr<const Credentials>> load() const;
};

/// Keys are Ed25519, so that every certificate and every handshake has the same size in each run. It is valid
/// from 1970 to the year 2099. One thread.
class Authority {
public:
    explicit Authority(const std::string& name);
    ~Authority();
    Authority(const Authority&) = delete;
    Authority& operator=(const Authority&) = delete;

    /// A node at this literal IP address, who trusts this authority alone. Valid from 1970 to `until`.
    CertificateTexts issue(const std::string& address, WallTime until) const;

private:
    struct Own;
    std::unique_ptr<const Own> own_;
};

} // namespace muster::tls

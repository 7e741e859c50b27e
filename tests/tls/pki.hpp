// SPDX-License-Identifier: Apache-2.0
#pragma once
/// A public key infrastructure for tests, in a folder that goes with it.
#include <filesystem>
#include <memory>
#include <muster/time.hpp>
#include <muster/tls/credentials.hpp>
#include <string>
#include <string_view>
#include <vector>

namespace muster::test {

/// When the tests take place.
inline constexpr WallTime today{1'800'000'000'000};

/// A folder that is deleted with its object.
class Folder {
public:
    Folder();
    ~Folder();
    Folder(const Folder&) = delete;
    Folder& operator=(const Folder&) = delete;
    /// Writes a file that only its owner can read, and returns its path.
    std::string write(const std::string& name, std::string_view content, unsigned mode = 0600) const;
    std::string path(const std::string& name) const { return (root_ / name).string(); }

private:
    std::filesystem::path root_;
};

struct CertificateWish {
    std::vector<std::string> names{"IP:127.0.0.1"}; ///< "DNS:..", "IP:..", "URI:.."
    std::string common_name = "node";
    std::string purposes = "clientAuth,serverAuth";
    WallTime from{0};
    WallTime until{4'000'000'000'000}; ///< the year 2096
};

/// Keys are Ed25519, so that every certificate and every handshake has the same size in each run.
class Authority {
public:
    explicit Authority(const Folder& folder, const std::string& name = "authority",
                       WallTime until = {4'100'000'000'000});
    /// One that `issuer` has made an authority.
    Authority(const Folder& folder, const std::string& name, const Authority& issuer);
    ~Authority();
    /// The files of a node, with a key of its own.
    tls::CertificateFiles issue(const std::string& name, const CertificateWish& wish = {}) const;
    /// Those files, loaded.
    std::shared_ptr<const tls::Credentials> credentials(const std::string& name,
                                                        const CertificateWish& wish = {}) const;
    /// Writes a revocation list of the certificates in these files, long overdue, and returns its path.
    std::string revoke(const std::string& name, const std::vector<std::string>& files,
                       bool is_der = false) const;
    const std::string& file() const noexcept { return file_; }

private:
    struct Keys;
    void certify(const std::string& name, WallTime until, const Keys& issuer);
    const Folder& folder_;
    std::string file_;
    std::unique_ptr<Keys> keys_;
};

std::string content_of(const std::string& file);
/// Credentials of a file with this content, which has to be good.
std::shared_ptr<const tls::Credentials> secrets(const Folder& folder, const std::string& content);
/// 32 bytes in hexadecimal, all the same.
std::string secret_of(char digit);

} // namespace muster::test

// SPDX-License-Identifier: Apache-2.0
#include "incarnation_key.hpp"

#include "base/ensure.hpp"
#include <new>
#include <openssl/crypto.h>
#include <openssl/sha.h>
#include <utility>

namespace muster::tls {
namespace {

const unsigned char* chars_of(std::span<const std::byte> bytes) noexcept {
    return reinterpret_cast<const unsigned char*>(bytes.data());
}

} // namespace

Uid uid_of(const PublicKey& key) {
    std::array<unsigned char, SHA256_DIGEST_LENGTH> digest{};
    const bool made = EVP_Digest(key.data(), key.size(), digest.data(), nullptr, EVP_sha256(), nullptr) == 1;
    MUSTER_ENSURE(made, "every OpenSSL has SHA-256");
    std::uint64_t value = 0;
    for (std::size_t i = 0; i < sizeof(value); ++i) value = value << 8U | digest[i];
    return Uid{static_cast<std::int64_t>(value)};
}

bool is_signed_by(const PublicKey& key, std::span<const std::byte> message, const Signature& signature) {
    const OwnedKey verifier{
        EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, nullptr, chars_of(key), key.size())};
    const OwnedDigest digest{EVP_MD_CTX_new()};
    const bool is_good = verifier && digest &&
                         EVP_DigestVerifyInit(digest.get(), nullptr, nullptr, nullptr, verifier.get()) == 1 &&
                         EVP_DigestVerify(digest.get(), chars_of(signature), signature.size(),
                                          chars_of(message), message.size()) == 1;
    forget_errors();
    return is_good;
}

result<IncarnationKey> IncarnationKey::make(std::span<std::byte, 32> seed) {
    OwnedKey key{EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, nullptr, chars_of(seed), seed.size())};
    OPENSSL_cleanse(seed.data(), seed.size());
    PublicKey public_key{};
    std::size_t size = public_key.size();
    if (!key || EVP_PKEY_get_raw_public_key(key.get(), reinterpret_cast<unsigned char*>(public_key.data()),
                                            &size) != 1)
        return unavailable("Ed25519");
    return IncarnationKey{std::move(key), public_key};
}

IncarnationKey::IncarnationKey(OwnedKey key, const PublicKey& public_key)
    : key_(std::move(key)), public_key_(public_key), uid_(uid_of(public_key)) {}

Signature IncarnationKey::sign(std::span<const std::byte> message) const {
    Signature signature{};
    std::size_t size = signature.size();
    const OwnedDigest digest{EVP_MD_CTX_new()};
    if (!digest) throw std::bad_alloc();
    const bool made = EVP_DigestSignInit(digest.get(), nullptr, nullptr, nullptr, key_.get()) == 1 &&
                      EVP_DigestSign(digest.get(), reinterpret_cast<unsigned char*>(signature.data()), &size,
                                     chars_of(message), message.size()) == 1;
    MUSTER_ENSURE(made && size == signature.size(), "an Ed25519 key signs everything");
    return signature;
}

} // namespace muster::tls

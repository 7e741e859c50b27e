// SPDX-License-Identifier: Apache-2.0
#include "key_file.hpp"

#include "files.hpp"
#include <openssl/pem.h>

namespace muster::tls {
namespace {

constexpr std::size_t key_bytes_max = 64 * 1024;

int refuse_password(char* /*out*/, int /*size*/, int /*writes*/, void* asked) {
    *static_cast<bool*>(asked) = true;
    return -1;
}

} // namespace

result<OwnedKey> read_key(const std::string& path) {
    auto content = read_file("key", path, Readers::Owner, key_bytes_max);
    if (!content) return content.error();
    const std::string subject = "key " + path;
    const OwnedBio bio{BIO_new_mem_buf(content->bytes().data(), static_cast<int>(content->size()))};
    if (!bio) return Error{Errc::no_memory, subject, take_errors(), {}};
    bool is_encrypted = false;
    OwnedKey key{PEM_read_bio_PrivateKey(bio.get(), nullptr, refuse_password, &is_encrypted)};
    if (key) return key;
    const std::string reason = take_errors();
    return Error{Errc::malformed,
                 subject,
                 is_encrypted ? "the key is encrypted, and passwords are not supported: decrypt it with "
                                "openssl pkey, and keep it readable by its owner only"
                              : "the file contains no PEM private key: " + reason,
                 {}};
}

} // namespace muster::tls
